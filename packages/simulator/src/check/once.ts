// A call with an id has at most one effect, however often it is retried (docs/client.md, "Retries").
//
// The ledger (world/programs.ts) counts how often each call has changed it, and names the call that made each version. The manual has one
// exception that applies to it: two coordinators that do not see each other's write may both carry out the call.
import { decodeValue, type Millis, type NodeId, type ObjectRecord } from '@halley/model'
import { LEDGER } from '../plan/draw/retries.ts'
import { type Properties, runsIn } from '../world/programs.ts'
import { type Checker, type Story, successOf, type Violation } from './story.ts'
import { nameOf } from './versions.ts'

export const once: Checker = (story) => [...ledgerRuns(story), ...blindDeletes(story)]

function ledgerRuns({ events }: Story): Violation[] {
  const violations = new Map<string, Violation>()
  const seen = new Set<string>()
  /** The record in which a node first showed a version that a call had made, by `node call`. */
  const made = new Map<string, ObjectRecord>()
  const look = (node: NodeId, record: ObjectRecord, at: Millis): void => {
    for (const { dot, state, kind } of record.siblings) {
      const name = nameOf(LEDGER, dot)
      if (kind !== 'value' || seen.has(name)) continue
      seen.add(name)
      const ledger = decodeValue(state) as Properties
      const call = ledger.last
      if (typeof call !== 'string') continue
      // One run may make several versions: one for each sibling.
      const isAgain = (made.get(`${node} ${call}`) ?? record) !== record
      made.set(`${node} ${call}`, record)
      if (violations.has(call) || (!isAgain && runsIn(ledger)[call] === 1)) continue
      violations.set(call, { check: 'once', message: `${node} carries out ${call} again, as ${name}`, at })
    }
  }
  // The node that first sends or stores a version has made it.
  for (const event of events) {
    const written = event.type === 'sent' && event.message.type === 'write' ? event.message : undefined
    const { key, record } = event.type === 'stored' ? event : (written ?? {})
    if (key === LEDGER && record !== undefined) look(event.node, record, event.at)
  }
  return [...violations.values()]
}

/** A delete without a context removes whatever is there, so its second run would remove later writes. */
function blindDeletes({ byCall }: Story): Violation[] {
  const tombstones = new Map<string, string>()
  return [...byCall.values()].flatMap((attempt): Violation[] => {
    const { id, request, call, askedAt } = attempt
    const success = successOf(attempt)
    if (id === undefined || success?.op !== 'delete' || 'context' in request) return []
    const made = success.dots.map((dot) => nameOf(request.key, dot)).join()
    if (made === '') return []
    const first = tombstones.get(`${success.coordinator} ${id}`) ?? made
    tombstones.set(`${success.coordinator} ${id}`, first)
    const message = `call ${call} deletes as ${made}, though an earlier attempt has deleted as ${first}`
    return made === first ? [] : [{ check: 'once', message, at: askedAt }]
  })
}
