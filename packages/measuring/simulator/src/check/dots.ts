// Checks that no two writes of a simulated run share an id (a dot: writer and counter). A dot must
// have the same content on all disks and in all messages, before and after every crash. Only an
// expired value may turn into a tombstone, which shrinking.ts checks.
import type { Key, ObjectRecord, Sibling } from '@halley/model'
import type { TraceEvent } from '../world/trace.ts'
import type { Checker, Story } from './story.ts'
import { nameOf } from './versions.ts'

export const dots: Checker = function* (story) {
  /** The content that each dot had when it was first seen. */
  const contents = new Map<string, string>()
  /** The dots that were seen as a value. A tombstone with such a dot is that value, expired. */
  const values = new Set<string>()
  const seen = new WeakSet<Sibling>()
  for (const [{ node, at }, key, record] of recordsIn(story))
    for (const sibling of record.siblings) {
      if (seen.has(sibling)) continue
      seen.add(sibling)
      const name = nameOf(key, sibling.dot)
      if (sibling.kind === 'value') values.add(name)
      else if (values.has(name)) continue
      const content = contentOf(sibling)
      if (!contents.has(name)) contents.set(name, content)
      else if (contents.get(name) !== content)
        yield { check: 'dots', message: `${node}: the event ${name} names two contents`, at }
    }
}

/** Each record that a node has stored or sent. */
function* recordsIn({ only }: Story): Iterable<[TraceEvent, Key, ObjectRecord]> {
  // The answer to a read does not contain the key, so the key of the read is kept.
  const asked = new Map<string, Key>()
  for (const event of only('stored', 'sent')) {
    if (event.type === 'stored' && event.record !== undefined)
      yield [event, event.key, event.record]
    if (event.type !== 'sent') continue
    const { message, node, to } = event
    if (message.type === 'read') asked.set(`${node}>${to} ${message.id}`, message.key)
    else if (message.type === 'write') yield [event, message.key, message.record]
    else if (message.type === 'record') {
      const key = asked.get(`${to}>${node} ${message.id}`)
      if (key !== undefined) yield [event, key, message.record]
    }
  }
}

function contentOf({ kind, code, state, writtenAt, expiresAt, quorum }: Sibling): string {
  const bytes = Buffer.from(state.buffer, state.byteOffset, state.byteLength).toString('latin1')
  return [kind, code?.hash, bytes, writtenAt, expiresAt, quorum?.n].join(' ')
}
