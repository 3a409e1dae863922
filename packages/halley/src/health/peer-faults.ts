// Logs the protocol violations of peers. A peer can cause thousands a second, so the log gets one line in ten seconds, with the number of
// suppressed ones.
import type { NetworkEvents } from '@halley/network'
import type { UntimedEvent } from './event-monitor.ts'

const QUIET_MS = 10_000

/** @param now the monotonic clock */
export function faultLog(
  log: (entry: UntimedEvent) => void,
  now: () => number
): NonNullable<NetworkEvents['onFault']> {
  let quietUntil = Number.NEGATIVE_INFINITY
  let unlogged = 0
  return ({ code, message, peer, details }) => {
    if (now() < quietUntil) {
      unlogged++
      return
    }
    const others = unlogged === 0 ? '' : ` (and ${unlogged} more since the last such line)`
    log({
      level: 'warn',
      event: 'peer-fault',
      message: `closed the connection to ${peer}${others}`,
      cause: `${details.protocol}: ${message}`,
      remedy: 'If that is not a node of yours, keep it out with --secret-file. Otherwise please report this',
      details: { ...details, code, unlogged }
    })
    quietUntil = now() + QUIET_MS
    unlogged = 0
  }
}
