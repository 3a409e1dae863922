// Logs the errors that peers can cause: their protocol violations, names that DNS does not resolve,
// and failures in the libp2p handlers of a program. A peer can cause thousands a second, so the log
// gets one line of each kind in ten seconds, with the number of suppressed ones.
import type { NetworkEvents } from '@halley/network'
import type { UntimedEvent } from './event-monitor.ts'

const QUIET_MS = 10_000

type Log = (entry: UntimedEvent) => void
type Report = NonNullable<NetworkEvents['onFault']>

/** @param now the monotonic clock */
export function faultLog(log: Log, now: () => number): Report {
  return throttled(log, now, ({ message, peer, details }) => ({
    level: 'warn',
    event: 'peer-fault',
    message: `closed the connection to ${peer}`,
    cause: `${details.protocol}: ${message}`,
    remedy:
      'If that is not a node of yours, keep it out with --secret-file. Otherwise please report this'
  }))
}

/** @param now the monotonic clock */
export function handlerLog(log: Log, now: () => number): Report {
  return throttled(log, now, ({ message }) => ({
    level: 'error',
    event: 'libp2p-handler-failed',
    message
  }))
}

/** @param now the monotonic clock */
export function nameLog(log: Log, now: () => number): (failure: Error) => void {
  return throttled(log, now, ({ message }: Error) => ({
    level: 'warn',
    event: 'dns-lookup-failed',
    message,
    remedy:
      'Check the DNS resolver, or use the IP address. Without it, connections to peers behind NAT may stay relayed'
  }))
}

/** Returns a function that logs an error, and then only counts further ones for QUIET_MS. */
function throttled<Failure extends Error & { readonly code?: string; readonly details?: object }>(
  log: Log,
  now: () => number,
  lineOf: (error: Failure) => UntimedEvent
): (error: Failure) => void {
  let quietUntil = Number.NEGATIVE_INFINITY
  let unlogged = 0
  return (error) => {
    if (now() < quietUntil) {
      unlogged++
      return
    }
    const line = lineOf(error)
    const others = unlogged === 0 ? '' : ` (and ${unlogged} more since the last such line)`
    log({
      ...line,
      message: line.message + others,
      details: { ...error.details, code: error.code, unlogged }
    })
    quietUntil = now() + QUIET_MS
    unlogged = 0
  }
}
