// How long a room, a watch or a React hook pauses after a node has refused it, before it tries
// again. The backoff depends on the error. A sign-in or a renewed JWT cuts the pause short.
import { type Failed, recoveryPauseMs } from '@halley/aso/recovery'
import { sleep } from './connection.ts'
import { retryAfterMs } from './errors.ts'
import type { Jwts, Login } from './jwt.ts'

/**
 * How often a pause checks whether the JWT has changed. So a client whose function `jwt` returns a
 * different JWT each time makes at most one attempt in this interval.
 */
const CHECK_MS = 250

export interface Refused {
  readonly error: Failed
  /** Attempts in a row that have failed before this one. */
  readonly failures: number
  readonly jwts: Jwts | undefined
  /** The JWT and the user that the refused attempt was made with. Default: the latest. */
  readonly login?: Login | undefined
}

/** Ends early if the signal aborts. */
export async function pauseAfter(
  { error, failures, jwts, login = jwts?.latest }: Refused,
  signal: AbortSignal
): Promise<void> {
  if (signal.aborted) return
  const cured = new AbortController()
  const check = (): void => {
    const { jwt, identity } = jwts?.latest ?? {}
    const isRenewed = error.code === 'JWT_EXPIRED' && jwt !== login?.jwt
    if (identity !== undefined && (identity !== login?.identity || isRenewed)) cured.abort()
  }
  // The function `jwt` is polled only while somebody follows it.
  const unfollow = jwts?.follow(() => {})
  const checking = jwts?.isRenewable ? setInterval(check, CHECK_MS) : undefined
  // Jitter keeps the pages that one deploy has broken from returning together.
  const backoffMs = recoveryPauseMs(error, failures) * (1 - Math.random() / 2)
  await sleep(Math.max(backoffMs, retryAfterMs(error)), AbortSignal.any([signal, cured.signal]))
  clearInterval(checking)
  unfollow?.()
}
