// Sends requests with the JWT of an identity provider. Each request carries its own, so a connection belongs to no user.
import { steadyMs } from '@halley/clock'
import type { HttpRequest, Reply, RequestOptions, Transport } from './connection.ts'
import { errorOf, HalleyError } from './errors.ts'

/**
 * A JWT, or a function that returns the current one, or nothing while nobody is signed in. It is called for each request. `refresh` is true
 * if a node has just found its last result expired.
 */
export type JwtSource =
  | string
  | ((options: { refresh: boolean }) => string | null | undefined | Promise<string | null | undefined>)

/** If the JWT has expired, the request is sent once more with a fresh one. A watch that has begun is resumed by its caller. */
export async function askWithJwt(
  connection: Transport,
  source: JwtSource,
  http: HttpRequest,
  terms: RequestOptions
): Promise<Reply> {
  const endMs = steadyMs() + terms.timeoutMs
  let hasBegun = false
  const onPart = (reply: Reply) => {
    hasBegun = true
    terms.onPart?.(reply)
  }
  const ask = async (refresh: boolean) => {
    const jwt =
      typeof source === 'string'
        ? source
        : await inTime(source({ refresh }), endMs - steadyMs(), terms.signal)
    const headers = { ...http.headers, ...(jwt != null && { 'halley-jwt': jwt }) }
    const timeoutMs = endMs - steadyMs()
    return connection.ask({ ...http, headers }, { ...terms, timeoutMs, ...(terms.onPart && { onPart }) })
  }
  const reply = await ask(false)
  const isExpired = reply.status === 403 && errorOf(reply).code === 'JWT_EXPIRED'
  return isExpired && !hasBegun && typeof source !== 'string' ? ask(true) : reply
}

/** The application's function may wait for a provider that is down. */
function inTime<T>(result: T | Promise<T>, ms: number, signal: AbortSignal | undefined): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<T>()
  const abort = () => reject(signal?.reason)
  const late = () =>
    reject(new HalleyError('TIMEOUT', 'the function `jwt` did not return in time; nothing was done'))
  // A longer timer would overflow, and fire at once.
  const timer = ms < 2 ** 31 ? setTimeout(late, ms) : undefined
  if (signal?.aborted) abort()
  signal?.addEventListener('abort', abort)
  Promise.resolve(result).then(resolve, reject)
  return promise.finally(() => {
    clearTimeout(timer)
    signal?.removeEventListener('abort', abort)
  })
}
