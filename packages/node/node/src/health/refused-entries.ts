// Logs the entries of owned keys that the node refuses (packages/dht/replication/src/owned).

import { LruMap, TokenBucket } from '@halley/basics'
import { signedKey } from '@halley/model'
import type { Effect } from '../cores/index.ts'
import type { UntimedEvent } from './event-monitor.ts'

type Refusal = Extract<Effect, { readonly type: 'owned.refused' }>

/**
 * Anyone can create new ids and addresses, so the total of lines is limited as well: ten at once,
 * and then one in ten seconds.
 */
const LINES = { size: 10, gain: 1, everyMs: 10_000 }
const SOURCES = 4_096

/**
 * Logs each kind of refusal once for each node or client. The counters have the rest.
 * @param now the monotonic clock
 */
export function refusalLog(
  log: (event: UntimedEvent) => void,
  now: () => number
): (refusal: Refusal) => void {
  const logged = new LruMap<string, true>(SOURCES)
  const lines = new TokenBucket(LINES)
  return ({ key, from = 'this program', failure: { code, message } }) => {
    if (logged.get(`${from} ${code}`) || !lines.take(now())) return
    logged.set(`${from} ${code}`, true)
    // An honest node can be behind, and an honest client can break a rule. But neither sends a
    // forged signature, so only that is a warning.
    const isLie = code === 'SIGNATURE_INVALID'
    log({
      level: isLie ? 'warn' : 'info',
      event: 'entry-refused',
      message: `refused an entry of ${JSON.stringify(signedKey(key))} from ${from}; further ones like it are only counted`,
      cause: message,
      ...(isLie && {
        remedy:
          'If that is a node, it is dishonest or its disk is damaged. --secret-file keeps strangers out'
      }),
      details: { key: signedKey(key), from, code }
    })
  }
}
