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

/** A first attempt that was still in flight when its client began to retry. */
export interface Overtaken {
  readonly first: Operation
  /** The last retry of the call. */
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
      const retriedAt = (retries[0] as Operation).askedAt
      const isRemembered =
        servedBy !== undefined &&
        servedBy === successOf(retry)?.coordinator &&
        !starts.some(({ node, at }) => node === servedBy && at > retriedAt && at < endedAt)
      return retriedAt < endedAt && !isRemembered ? [{ first, retry }] : []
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

/** A version of the ledger that a call has made, with the record in which it first appeared. */
interface LedgerVersion {
  readonly name: string
  /** The name of the call (`callOf`). */
  readonly call: string
  readonly ledger: Properties
  /** The node that ran the call. */
  readonly node: NodeId
  readonly record: ObjectRecord
  readonly at: Millis
}

/**
 * Reports each call that has changed the ledger again. A run is a repeat if its node has run the
 * call before, or if the ledger itself shows an earlier run. A repeat is excused only if it is an
 * overtaken attempt, at a node that neither remembers an earlier run nor can find its receipt.
 */
function* ledgerRuns(story: Story, plan: Plan): Iterable<Violation> {
  const seesOtherWriters = !missesOtherWriters(plan)
  const overtakenAttempts = overtaken(story).map(({ first }) => first)
  /** The first version that each call has made, at any node. */
  const firstAnywhere = new Map<string, LedgerVersion>()
  /** The latest version that each call has made at each node. The key names the node and call. */
  const latestAtNode = new Map<string, LedgerVersion>()
  const reported = new Set<string>()
  for (const version of ledgerVersions(story)) {
    const { name, call, ledger, node, record, at } = version
    const first = firstAnywhere.getOrInsert(call, version)
    const previous = latestAtNode.get(`${node} ${call}`)
    latestAtNode.set(`${node} ${call}`, version)

    // Versions in the same record come from one run, which makes a version for each sibling.
    const hasRunHere = previous !== undefined && previous.record !== record
    const showsEarlierRun = seesOtherWriters && runsIn(ledger)[call] !== 1
    const isRepeat = hasRunHere || showsEarlierRun
    if (!isRepeat || reported.has(call)) continue

    const remembersRun = hasRunHere && !hasRestarted(story, node, previous.at, at)
    const isExcused =
      !remembersRun &&
      missesReceipt(record.context, first.record.context, plan) &&
      overtakenAttempts.some((attempt) => callOf(attempt) === call && mayHaveRunAt(attempt, node))
    if (isExcused) continue
    reported.add(call)
    yield { check: 'once', message: `${node} carries out ${call} again, as ${name}`, at }
  }
}

/** The versions that calls have made. The node that first sends or stores one has made it. */
function* ledgerVersions({ only }: Story): Iterable<LedgerVersion> {
  // The versions to skip. At first these are the ones that nodes have derived by themselves: a
  // stored merge without onMerge repeats a state, including the name of its last call, but runs
  // nothing.
  const seen = derivedVersions(only('sent', 'stored'))
  for (const event of only('sent', 'stored')) {
    const written =
      event.type === 'sent' && event.message.type === 'write' ? event.message : undefined
    const { key, record } = event.type === 'stored' ? event : (written ?? {})
    if (key !== LEDGER || record === undefined) continue
    for (const { dot, state, kind } of record.siblings) {
      const name = nameOf(LEDGER, dot)
      if (kind !== 'value' || seen.has(name)) continue
      seen.add(name)
      const ledger = decodeValue(state) as Properties
      const call = ledger.last
      if (typeof call === 'string')
        yield { name, call, ledger, node: event.node, record, at: event.at }
    }
  }
}

function hasRestarted({ starts }: Story, node: NodeId, after: Millis, until: Millis): boolean {
  return starts.some((start) => start.node === node && start.at > after && start.at <= until)
}

/** Only a successful answer names its coordinator. Any other attempt may have run at any node. */
function mayHaveRunAt(attempt: Operation, node: NodeId): boolean {
  const coordinator = successOf(attempt)?.coordinator
  return coordinator === undefined || coordinator === node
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
