// The digest of a run: a hash of all messages, stores and answers, with their times. Everything is
// hashed in its wire format, so the digest does not depend on the names or shapes of types. A
// change that only moves or renames code leaves it unchanged.
import { createHash } from 'node:crypto'
import { encodeMessage } from '@halley/model'
import type { TraceEvent } from './trace.ts'

export function digestRun(events: readonly TraceEvent[]): string {
  const hash = createHash('sha256')
  for (const event of events) {
    const parts = observable(event)
    if (parts.length === 0) continue
    hash.update(`${event.at} ${event.node} ${event.type}`)
    for (const part of parts) hash.update(` ${part.length} `).update(part)
  }
  return hash.digest('hex').slice(0, 16)
}

/** What a peer, a disk or a client sees of the event. */
function observable(event: TraceEvent): (string | Uint8Array)[] {
  switch (event.type) {
    case 'sent':
      return [event.to, encodeMessage(event.message)]
    case 'answered':
      return [encodeMessage({ type: 'response', id: event.call, response: event.response })]
    case 'shown':
      return [event.watcher, encodeMessage({ type: 'response', id: 0, response: event.response })]
    case 'stored': {
      const { key, record, local, forgotten, hints, unhints } = event
      const copy = record === undefined ? '' : encodeMessage({ type: 'record', id: 0, record })
      return [key, copy, local ?? String(local), String(forgotten), hints.join(), unhints.join()]
    }
    default:
      return []
  }
}
