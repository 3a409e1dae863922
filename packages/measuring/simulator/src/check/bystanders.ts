// Checks, in a simulated run, that "bystanders" do not undo what clients have written. Bystanders
// are events that are not a client's accepted write: ticks of timers, merges, refused puts and dry
// runs. The other checkers treat every version that a node stores as a legitimate write. This one
// counts only clients' puts, and follows them by their unique texts, the tags (tags.ts).
//
// 1. A tick or a stored merge does not bring back a put that a client has superseded. The exception
//    is a "remnant" (dht/model/src/record/lineage.ts): a state that a tick or a rival has changed
//    may stay, without its timers, as a sibling of the same object.
// 2. A merge takes no timer from an outranked rival: an object that was created independently under
//    the same key, and has lost against the other one.
// 3. Puts that are refused do not use up their object's budget.
// 4. A dry run stores nothing.
import { type Dot, decodeValue, type Key, type ObjectRecord, type Sibling } from '@halley/model'
import type { Plan } from '../plan/plan.ts'
import { programOf, REHEARSED, TICKING } from '../world/programs.ts'
import { type Checker, type Story, successOf, type Violation } from './story.ts'
import { tagOf, tagsIn } from './tags.ts'
import { EVER_MS, forgetsWithin, holds, knows, nameOf } from './versions.ts'

const check = 'bystanders'

export const bystanders: Checker = function* (story, plan) {
  const programs = new Map(plan.keys.map(({ key, program }) => [key, program ?? '']))
  const isSuperseded = supersededTags(story, plan)
  /** How a stored version breaks rule 1, 2 or 4, if it does. */
  const faultOf = (key: Key, version: Sibling, record: ObjectRecord): string | undefined => {
    const program = programOf(version.code?.source ?? '')
    if (program === REHEARSED) return 'has the code of a dry run'
    if (program === 'lease' && hasRivalsTimer(version)) return 'has the timer of an outranked rival'
    if (!TICKING.has(program) || mayBeRemnant(version, record, plan)) return undefined
    const tags = tagsIn(version.state)
    if (!tags.every((tag) => isSuperseded(key, tag, record))) return undefined
    return `brings back ${tags.join(' ')}, which a client has superseded`
  }
  /** Each version is reported once. */
  const reported = new Set<string>()
  for (const { node, key, record, at } of story.stores)
    for (const version of record.siblings) {
      const fault = faultOf(key, version, record)
      const name = nameOf(key, version.dot)
      if (fault === undefined || reported.has(name)) continue
      reported.add(name)
      yield { check, message: `${node} holds ${name}, which ${fault}`, at }
    }
  for (const [key, program] of programs)
    if (program === 'stubborn') yield* lockedOut(story, plan, key)
}

/**
 * Returns a test for a key, a tag and a record. It is true if an acknowledged request has
 * superseded the put with that tag, and the record's version vector covers that request.
 */
function supersededTags(story: Story, plan: Plan) {
  // Nothing is checked if this run prunes version vectors, because they may then forget the put.
  if (forgetsWithin(EVER_MS, plan)) return () => false
  const { puts, writes } = acknowledgedWrites(story)
  const times = timesOfPuts(story)
  return (key: Key, tag: string, { context }: ObjectRecord): boolean => {
    const put = puts.get(`${key} ${tag}`)
    // Such a put is not judged: two coordinators have carried it out, and its client knows only one
    // of the versions.
    const hasRunTwice = (times.get(`${key} ${tag}`)?.size ?? 0) > 1
    if (put === undefined || hasRunTwice) return false
    return (writes.get(key) ?? []).some(
      ({ dot, seen, left }) => knows(seen, put) && knows(context, dot) && !left.includes(tag)
    )
  }
}

/** An acknowledged put or delete. */
interface Write {
  readonly dot: Dot
  /** What it was meant to supersede. */
  readonly seen: ObjectRecord['context']
  /** The tags that its record still held. */
  readonly left: readonly string[]
}

function acknowledgedWrites({ operations, stores }: Story) {
  /** The version of each put, by `key tag`. */
  const puts = new Map<string, Dot>()
  const writes = new Map<Key, Write[]>()
  for (const operation of operations) {
    const { request } = operation
    const success = successOf(operation)
    if (request.op !== 'put' && request.op !== 'delete') continue
    const dot = success?.op === request.op ? success.dots.at(-1) : undefined
    if (success === undefined || dot === undefined) continue
    puts.set(`${request.key} ${tagOf(request)}`, dot)
    const seen = request.context ?? (request.op === 'delete' ? success.context : {})
    // An update leaves rivals and siblings alone unless it resolves them, even if its client has
    // seen them.
    const { record } = stores.find((one) => one.key === request.key && holds(one.record, dot)) ?? {}
    const left =
      request.op === 'put' ? (record?.siblings ?? []).flatMap(({ state }) => tagsIn(state)) : []
    writes.getOrInsert(request.key, []).push({ dot, seen, left })
  }
  return { puts, writes }
}

/** The times at which each put to a ticking object was written, by `key tag`. */
function timesOfPuts({ stores }: Story): Map<string, Set<number>> {
  const times = new Map<string, Set<number>>()
  for (const { key, record } of stores)
    for (const version of record.siblings) {
      if (!TICKING.has(programOf(version.code?.source ?? ''))) continue
      const { tag, ticks } = stateOf(version)
      // A state that has ticked was written by a timer, and not by the put.
      if (ticks === undefined)
        times.getOrInsertComputed(`${key} ${tag}`, () => new Set()).add(version.writtenAt)
    }
  return times
}

/** Whether the exception of rule 1 may apply. `born` identifies an object since its creation. */
function mayBeRemnant(version: Sibling, { siblings }: ObjectRecord, plan: Plan): boolean {
  const { ticks, items } = stateOf(version)
  const isChanged =
    ticks !== undefined || (items !== undefined && plan.world.node.isOpenNetwork === true)
  const isSameObject = (other: Sibling): boolean =>
    other !== version && other.born === version.born && other.code?.hash === version.code?.hash
  return isChanged && version.timers === undefined && siblings.some(isSameObject)
}

/** A `lease` (world/programs.ts) lists the timers that are its own. */
function hasRivalsTimer(version: Sibling): boolean {
  const { own = [] } = stateOf(version)
  return version.timers?.some(({ name }) => !own.includes(name)) === true
}

/** More than the handlers of one simulated put cost, in microseconds. */
const PUT_MICROS = 100

/**
 * Rule 3, for the test object `stubborn`, which refuses every update. Reports each request that
 * finds its CPU budget used up, although the puts that made its versions cost less than the budget.
 */
function* lockedOut({ only, authors }: Story, { world }: Plan, key: Key): Iterable<Violation> {
  const versions = [...authors.keys()].filter((name) => name.startsWith(`${key} `))
  if (versions.length * PUT_MICROS >= world.node.objectCpuMs * 1_000) return
  const calls = new Set(
    only('asked').flatMap(({ call, request }) => (request.key === key ? call : []))
  )
  for (const { call, response, at } of only('answered'))
    if (
      calls.has(call) &&
      !response.ok &&
      response.failure.message.includes('the handlers of this object')
    )
      yield {
        check,
        message: `call ${call} finds the budget of ${key} used up by puts that were refused`,
        at
      }
}

function stateOf({ state }: Sibling) {
  return decodeValue(state) as { tag?: string; ticks?: number; items?: string[]; own?: string[] }
}
