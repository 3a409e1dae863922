// Checks that what only stands by changes nothing in a simulated run. The other checkers take every
// version that a node has written for a write. This one gives credit only to clients, and follows
// their puts by their tags (tags.ts).
//
// 1. Ticks and stored merges keep no put alive that a client has superseded. Only a state that a
//    tick or a rival has changed may stay, without timers, and beside the same object.
// 2. A merge takes no timer from an outranked rival.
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
  /** Each version is reported once. */
  const reported = new Set<string>()
  for (const { node, key, record, at } of story.stores)
    for (const version of record.siblings) {
      const program = programOf(version.code?.source ?? '')
      let fault: string | undefined
      if (program === REHEARSED) fault = 'has the code of a dry run'
      else if (program === 'lease' && hasRivalsTimer(version))
        fault = 'has the timer of an outranked rival'
      else if (TICKING.has(program) && !mayBeRemnant(version, record, plan))
        if (tagsIn(version.state).every((tag) => isSuperseded(key, tag, record)))
          fault = `brings back ${tagsIn(version.state).join(' ')}, which a client has superseded`
      const name = nameOf(key, version.dot)
      if (fault === undefined || reported.has(name)) continue
      reported.add(name)
      yield { check, message: `${node} holds ${name}, which ${fault}`, at }
    }
  for (const [key, program] of programs)
    if (program === 'stubborn') yield* lockedOut(story, plan, key)
}

/**
 * Returns a test of whether a record knows an acknowledged request that has superseded the put with
 * this tag.
 */
function supersededTags({ operations, stores }: Story, plan: Plan) {
  // A vector that was pruned no longer knows the put.
  if (forgetsWithin(EVER_MS, plan)) return () => false
  const puts = new Map<string, Dot>()
  const writes = new Map<Key, { dot: Dot; seen: ObjectRecord['context']; left: string[] }[]>()
  for (const operation of operations) {
    const [{ request }, success] = [operation, successOf(operation)]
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
  // A put that two coordinators have carried out has a second version, which its client does not
  // know.
  const times = new Map<string, Set<number>>()
  for (const { key, record } of stores)
    for (const version of record.siblings)
      if (
        TICKING.has(programOf(version.code?.source ?? '')) &&
        stateOf(version).ticks === undefined
      )
        times
          .getOrInsertComputed(`${key} ${stateOf(version).tag}`, () => new Set())
          .add(version.writtenAt)
  return (key: Key, tag: string, { context }: ObjectRecord): boolean => {
    const put = puts.get(`${key} ${tag}`)
    if (put === undefined || times.getOrInsertComputed(`${key} ${tag}`, () => new Set()).size > 1)
      return false
    return writes
      .getOrInsert(key, [])
      .some(({ dot, seen, left }) => knows(seen, put) && knows(context, dot) && !left.includes(tag))
  }
}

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
 * Refusals for the budget of an object that takes no update, although all its versions together
 * cost less.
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
