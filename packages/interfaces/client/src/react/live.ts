// Keeps the value of a React hook current. A loop over a watch ends at an error such as
// CLASS_UNKNOWN, but a component stays on the screen until a deploy fixes that. So the hook's
// source (its watch, or the `whoami` of `useUser`) is run again after every error, with a backoff.
// The value is dropped when its user signs out.
import { hasSignedOut, JWTS, type Jwts } from '../jwt.ts'
import { pauseAfter } from '../recovery.ts'
import type { Subscription } from './shared.ts'

export type LiveError = Error & { readonly code?: string }

export interface Live<T> {
  /**
   * The latest result. It stays while there is an error, but not after its user has signed out, or
   * if the method has thrown after it read other instances.
   */
  readonly value?: T
  /**
   * The result of a query function may miss instances, because of a deploy. The complete one
   * follows.
   */
  readonly isProvisional?: true
  /** What the method has thrown, or why it cannot be reached. The hook keeps trying. */
  readonly error?: LiveError
  /** There is neither a result nor an error yet. */
  readonly isLoading: boolean
}

export const LOADING = { isLoading: true } as const

interface Result<T> {
  readonly value?: T | undefined
  readonly isProvisional?: true
  readonly error?: LiveError | undefined
}

export interface Source<T> {
  /** Shows results until it ends, fails, or the signal aborts. */
  run(show: (result: Result<T>) => void, signal: AbortSignal): Promise<void>
  /** The source follows a change of user by itself, as a watch does. */
  readonly followsUser: boolean
}

/**
 * Returns the `start` function of a subscription (shared.ts) that keeps running `source`.
 * @param client its JWTs, if any, tell when the user changes
 */
export function keepLive<T>(client: object, source: Source<T>): Subscription<Live<T>>['start'] {
  const jwts: Jwts | undefined = Reflect.get(client, JWTS)
  return (show) => {
    /** The last value, which is shown together with an error. */
    let last: Pick<Live<T>, 'value' | 'isProvisional'> = {}
    /** The last login whose user was known. */
    let known = jwts?.latest
    let running = new AbortController()
    let failures = 0
    let isPaused = false

    const run = async (): Promise<void> => {
      running.abort()
      running = new AbortController()
      isPaused = false
      const { signal } = running
      try {
        await source.run(({ value, error, isProvisional }) => {
          if (signal.aborted) return
          if (error === undefined) failures = 0
          last = value === undefined ? {} : { value, ...(isProvisional && { isProvisional }) }
          show({ ...last, ...(error && { error }), isLoading: false })
        }, signal)
      } catch (thrown) {
        if (signal.aborted) return
        const error = (thrown ?? new Error('the function `jwt` has failed')) as LiveError
        isPaused = true
        show({ ...last, error, isLoading: false })
        await pauseAfter({ error, failures: failures++, jwts }, signal)
        if (!signal.aborted) void run()
      }
    }

    const unfollow = jwts?.follow(() => {
      const { jwt, identity } = jwts.latest
      // While the function fails, it is not known who the user is.
      if (identity !== undefined) {
        if (identity !== known?.identity) last = {}
        if (hasSignedOut(known?.jwt, jwt)) show(LOADING)
        known = jwts.latest
      }
      if (!source.followsUser) void run()
    })
    void run()
    return {
      handle: undefined,
      retry: () => isPaused && run(),
      stop() {
        unfollow?.()
        running.abort()
      }
    }
  }
}
