// Gets the JWTs of a client from the application, and tells its watches when the user changes. Each
// request carries its own JWT, so a connection belongs to no user.
import { VOLATILE_CLAIMS } from '@halley/aso/recovery'
import { HalleyError } from './errors.ts'
import { fromBase64Url } from './values.ts'

/**
 * A JWT, or a function that returns the current one, or nothing while nobody is signed in. It is
 * called for each request, and once a second while there are watches. `refresh` is true if a node
 * has just found its last result expired.
 */
export type JwtSource =
  | string
  | ((options: {
      /** Whether a node has just found the last result expired. */
      refresh: boolean
    }) => string | null | undefined | Promise<string | null | undefined>)

/** A result of the application's function `jwt`. */
export interface Login {
  readonly jwt?: string | undefined
  /**
   * The JWT's claims without those that change at each renewal, so it tells whether the user has
   * changed. Undefined if the function has failed.
   */
  readonly identity: string | undefined
  readonly error?: unknown
}

/**
 * The function is polled at this interval, because an application need not make a request after a
 * sign-out, and watches have to notice it.
 */
const POLL_MS = 1_000

/**
 * The property under which a client exposes its `Jwts` to React's hooks. The hooks are in another
 * bundle, so they cannot share a variable with it.
 */
export const JWTS = Symbol.for('halley.jwts')

const shared = new WeakMap<Exclude<JwtSource, string>, Jwts>()

/**
 * Calls the application's function `jwt`, and keeps its latest result. A fixed JWT is treated as a
 * function that always returns it.
 */
export class Jwts {
  /** The result of the last call of the function that has returned. */
  latest: Login = { identity: undefined }
  /** The application has given a function, not a fixed JWT. */
  readonly isRenewable: boolean
  readonly #source: Exclude<JwtSource, string>
  readonly #listeners = new Set<() => void>()
  /** The calls of the function are numbered. `latest` comes from the call `#latestCall`. */
  #calls = 0
  #latestCall = 0
  #poll: ReturnType<typeof setInterval> | undefined

  /**
   * All callers with the same function share one instance, so that any request tells all watches
   * who the user is.
   */
  static of(source: JwtSource | undefined): Jwts | undefined {
    if (typeof source !== 'function') return source == null ? undefined : new Jwts(source)
    if (!shared.has(source)) shared.set(source, new Jwts(source))
    return shared.get(source)
  }

  private constructor(source: JwtSource) {
    this.isRenewable = typeof source !== 'string'
    this.#source = typeof source === 'string' ? () => source : source
  }

  /**
   * The JWT for a request. The function is called at once, so that the request is made by the user
   * who is signed in at that moment.
   * @param refresh a node has found the last JWT expired
   * @param ms how long to wait for the function
   */
  get(refresh: boolean, ms: number, signal?: AbortSignal): Promise<string | undefined> {
    return inTime(this.#call(refresh), ms, signal)
  }

  /** Calls the application's function, and records its result or its failure in `latest`. */
  #call(refresh: boolean): Promise<string | undefined> {
    const call = ++this.#calls
    const jwt = (async () => (await this.#source({ refresh })) ?? undefined)()
    jwt.then(
      (jwt) =>
        this.#note(call, {
          jwt,
          identity: jwt === this.latest.jwt && jwt ? this.latest.identity : identityOf(jwt)
        }),
      (error) => this.#note(call, { identity: undefined, error })
    )
    return jwt
  }

  /**
   * Calls `listener` when `latest` gets another identity, until the returned function is called.
   */
  follow(listener: () => void): () => void {
    this.#listeners.add(listener)
    // A call that hangs must not delay the next one, which may report a sign-out.
    if (this.isRenewable) this.#poll ??= setInterval(() => this.#call(false), POLL_MS)
    return () => {
      this.#listeners.delete(listener)
      if (this.#listeners.size > 0) return
      clearInterval(this.#poll)
      this.#poll = undefined
    }
  }

  #note(call: number, login: Login): void {
    // A slow call may return the user who has signed out since.
    if (call < this.#latestCall) return
    const isOther = login.identity !== this.latest.identity
    this.#latestCall = call
    this.latest = login
    if (isOther) for (const listener of this.#listeners) listener()
  }
}

/** Whether both JWTs name a user, and not the same one. */
export function areOfTwoUsers(one: string | undefined, other: string | undefined): boolean {
  const [first, second] = [subjectOf(one), subjectOf(other)]
  return first !== undefined && second !== undefined && first !== second
}

/** Whether the first JWT names a user, and the second names another one, or none. */
export function hasSignedOut(before: string | undefined, after: string | undefined): boolean {
  const subject = subjectOf(before)
  return subject !== undefined && subject !== subjectOf(after)
}

function subjectOf(jwt: string | undefined): string | undefined {
  return /"sub"\s*:\s*("(?:[^"\\]|\\.)*")/.exec(identityOf(jwt))?.[1]
}

/**
 * The JWT's claims without those that change at each renewal. They stay text, because parsing would
 * round large ids. Without a JWT, the text is empty.
 */
export function identityOf(jwt: string | undefined): string {
  if (jwt === undefined) return ''
  try {
    return new TextDecoder()
      .decode(fromBase64Url(jwt.split('.')[1] ?? '?'))
      .replace(VOLATILE_CLAIMS, '')
  } catch {
    // The JWT is malformed. The node will say what is wrong with it.
    return String(jwt)
  }
}

/**
 * Limits the wait for the application's function, which may be waiting for a provider that is down.
 */
function inTime<T>(result: Promise<T>, ms: number, signal: AbortSignal | undefined): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<T>()
  const abort = () => reject(signal?.reason)
  const late = () =>
    reject(
      new HalleyError('TIMEOUT', 'the function `jwt` did not return in time; nothing was done')
    )
  // A longer timer would overflow, and fire at once.
  const timer = ms < 2 ** 31 ? setTimeout(late, ms) : undefined
  if (signal?.aborted) abort()
  signal?.addEventListener('abort', abort)
  result.then(resolve, reject)
  return promise.finally(() => {
    clearTimeout(timer)
    signal?.removeEventListener('abort', abort)
  })
}
