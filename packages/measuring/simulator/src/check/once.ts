// Checks that a simulated client's call with an idempotency key has at most one effect, however
// often it is retried (docs/internals/replication.md, "Retries").
//
// The test object is the ledger (world/programs.ts). It counts how often each call has changed it,
// and names the call that made each version. As the manual says, a call may still run twice if two
// coordinators do not see each other's write. That includes an "overtaken" attempt, which was still
// in flight when its retry was sent, if it does not find the retry's receipt. A receipt is the
// record that a call has run, and is an entry of the object's version vector.

import type { Millis } from '@halley/basics'
import {
  compareDots,
  decodeValue,
  type NodeId,
  type ObjectRecord,
  REMEMBERED_MS,
  receiptsIn,
  type VersionVector
} from '@halley/model'
import { LEDGER, type Plan } from '../plan/plan.ts'
import { type Properties, runsIn } from '../world/programs.ts'
import {
  type Checker,
  endOf,
  type Operation,
  type Story,
  successOf,
  type Violation
} from './story.ts'
import { tagOf } from './tags.ts'
import { derivedVersions, maxClockSkew, mayResurrect, nameOf } from './versions.ts'

export const once: Checker = (story, plan) => [...ledgerRuns(story, plan), ...blindDeletes(story)]

/** A first attempt that was still in flight when the last retry of its call was sent. */
export interface Overtaken {
  readonly first: Operation
  readonly retry: Operation
}

/**
 * Overtaken attempts whose coordinator may not remember the retry: it is another node, or has
 * restarted since.
 */
export function overtaken({ byCall, starts }: Story): Overtaken[] {
  const attempts = [...byCall.values()].filter(({ id }) => id !== undefined)
  return [...Map.groupBy(attempts, ({ id }) => id).values()].flatMap(
    ([first, ...retries]): Overtaken[] => {
      const retry = retries.at(-1)
      if (first === undefined || retry === undefined) return []
      const endedAt = endOf(first)
      const servedBy = successOf(first)?.coordinator
      const sentAt = (retries[0] as Operation).askedAt
      const isRemembered =
        servedBy !== undefined &&
        servedBy === successOf(retry)?.coordinator &&
        !starts.some(({ node, at }) => node === servedBy && at > sentAt && at < endedAt)
      return sentAt < endedAt && !isRemembered ? [{ first, retry }] : []
    }
  )
}

/**
 * Whether an overtaken attempt that wrote a record with `vector` could not find the receipt of its
 * retry. There are three causes: its coordinator had not seen the retry's write, later receipts had
 * displaced the retry's, or a wrong clock made that expire. False if the retry left no receipt.
 *
 * @param written the vector that the retry wrote, whose latest receipt is its own
 */
export function missesReceipt(vector: VersionVector, written: VersionVector, plan: Plan): boolean {
  const receipt = receiptsIn(written).sort(compareDots).at(-1)
  if (receipt === undefined) return false
  return (
    vector[receipt.actor] !== receipt.counter ||
    maxClockSkew(plan) > REMEMBERED_MS / 2 ||
    mayResurrect(plan)
  )
}

/**
 * Clocks that differ by more than this can make another coordinator's write look older than it is.
 */
const SKEW_MS = 60_000

/**
 * Whether a coordinator may overlook another one's write: a wrong clock dates it before the call,
 * or it was pruned from the vector.
 */
export function missesOtherWriters(plan: Plan): boolean {
  return maxClockSkew(plan) > SKEW_MS || mayResurrect(plan)
}

/** Reports each call that has changed the ledger again without one of the excuses above. */
function ledgerRuns(story: Story, plan: Plan): Violation[] {
  const missesOthers = missesOtherWriters(plan)
  const late = overtaken(story)
  const isOvertaken = (call: string, node: NodeId): boolean =>
    late.some(
      ({ first }) => callOf(first) === call && (successOf(first)?.coordinator ?? node) === node
    )
  /** The vector of the record in which a call first took effect. */
  const firstRuns = new Map<string, VersionVector>()
  const violations = new Map<string, Violation>()
  // The versions that need no check. At first these are the ones that nodes have derived by
  // themselves: a stored merge without onMerge repeats a state, including the name of its last
  // call, but runs nothing.
  const seen = derivedVersions(story.only('sent', 'stored'))
  /** The record in which a node first showed a version that a call had made, by `node call`. */
  const made = new Map<string, { readonly record: ObjectRecord; readonly at: Millis }>()
  const checkRecord = (node: NodeId, record: ObjectRecord, at: Millis): void => {
    for (const { dot, state, kind } of record.siblings) {
      const name = nameOf(LEDGER, dot)
      if (kind !== 'value' || seen.has(name)) continue
      seen.add(name)
      const ledger = decodeValue(state) as Properties
      const call = ledger.last
      if (typeof call !== 'string') continue
      // One run may make several versions: one for each sibling.
      const before = made.get(`${node} ${call}`) ?? { record, at }
      made.set(`${node} ${call}`, { record, at })
      const firstRun = firstRuns.get(call) ?? record.context
      firstRuns.set(call, firstRun)
      const isAgainHere = before.record !== record
      // A node's first run of a call is wrong only if the ledger shows an earlier run, which the
      // node had to notice.
      const isFirstRunAllowed = missesOthers || runsIn(ledger)[call] === 1
      if (violations.has(call) || (!isAgainHere && isFirstRunAllowed)) continue
      const hasRestarted = story.starts.some(
        (start) => start.node === node && start.at > before.at && start.at <= at
      )
      const isUnaware =
        (!isAgainHere || hasRestarted) && missesReceipt(record.context, firstRun, plan)
      if (isUnaware && isOvertaken(call, node)) continue
      violations.set(call, {
        check: 'once',
        message: `${node} carries out ${call} again, as ${name}`,
        at
      })
    }
  }
  // The node that first sends or stores a version has made it.
  for (const event of story.only('sent', 'stored')) {
    const written =
      event.type === 'sent' && event.message.type === 'write' ? event.message : undefined
    const { key, record } = event.type === 'stored' ? event : (written ?? {})
    if (key === LEDGER && record !== undefined) checkRecord(event.node, record, event.at)
  }
  return [...violations.values()]
}

/** The name under which the ledger counts a call: the payload of a get, or the tag of a put. */
function callOf({ request }: Operation): unknown {
  return request.op === 'get' ? request.payload && decodeValue(request.payload) : tagOf(request)
}

/**
 * Reports deletes without a context that ran twice. Such a delete removes whatever is there, so its
 * second run would remove later writes.
 */
function* blindDeletes({ byCall }: Story): Iterable<Violation> {
  const tombstones = new Map<string, string>()
  for (const attempt of byCall.values()) {
    const { id, request, call, askedAt } = attempt
    const success = successOf(attempt)
    if (id === undefined || success?.op !== 'delete' || 'context' in request) continue
    const made = success.dots.map((dot) => nameOf(request.key, dot)).join()
    if (made === '') continue
    const first = tombstones.get(`${success.coordinator} ${id}`) ?? made
    tombstones.set(`${success.coordinator} ${id}`, first)
    const message = `call ${call} deletes as ${made}, though an earlier attempt has deleted as ${first}`
    if (made !== first) yield { check: 'once', message, at: askedAt }
  }
}
