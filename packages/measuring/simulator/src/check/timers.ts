// Checks that the timers of objects fire when they should in a simulated run. A timer belongs
// either to the object or to each replica.
//
// 1. An event of the object (on: 'primary') takes effect even if its node crashes. In a run without
//    faults it runs once, at one node. There are two exceptions. The first home has lent its lock
//    of the key to another home, for that home's put. Or the clocks differ by about as long as the
//    next home waits before it takes a timer over.
// 2. An event of a replica (on: 'replica') does not run again once its result is durable.

import type { Millis } from '@halley/basics'
import {
  decodeValue,
  type EncodedValue,
  type Key,
  type NodeId,
  type ObjectRecord,
  ownQuorum,
  reconciledSiblings,
  type Sibling,
  unpackLocal,
  type Value,
  withoutOutranked
} from '@halley/model'
import { isCalm, isScarce, lacksRoom, type Plan, quorumOf } from '../plan/plan.ts'
import { BEATS, programOf, TICKING } from '../world/programs.ts'
import { type Checker, hasComparedClock, type Story, type Violation } from './story.ts'
import { EVER_MS, hasClockJump, mayResurrect, nameOf } from './versions.ts'

const check = 'timers'

export const timers: Checker = (story, plan) => [
  // An event may run again if a storage quota refuses its result, or if the version before it comes
  // back.
  ...(isCalm(plan) && !lacksRoom(plan) && !mayResurrect(plan) ? runTwice(story, plan) : []),
  ...repeated(story),
  ...(isScarce(plan) ? [] : overdue(story, plan)),
  ...lostTimers(story)
]

/** Events of objects that ran twice, in a run without faults. */
function* runTwice({ only }: Story, plan: Plan): Iterable<Violation> {
  // These objects are skipped. Any put may add a sibling to them, and each sibling runs the tick
  // that clears its timer.
  const withSiblings = plan.keys
    .filter(({ program = '' }) => TICKING.has(program))
    .map(({ key }) => key)
  // Keys whose lock a home has borrowed (dht/request-path/src/request/locks.ts) are skipped too. A
  // tick takes no lock, so it may run concurrently with that home's put. The put then wins, and the
  // tick runs again.
  const lent = new Set(
    only('sent').flatMap(({ message }) => (message.type === 'lock' ? message.key : []))
  )
  const mayRunAtEachHome = mayTakeOverEarly(plan)
  const ran = new Set<string>()
  for (const event of only('invoking')) {
    if (event.tick?.on !== 'primary' || withSiblings.includes(event.key) || lent.has(event.key))
      continue
    const { key, node, at, tick } = event
    const name = `the timer event of ${key} that was due at ${tick.due}`
    const run = mayRunAtEachHome ? `${name} at ${node}` : name
    if (ran.has(run)) yield { check, message: `${name} runs again, at ${node}`, at }
    ran.add(run)
  }
}

/**
 * Whether a home whose clock is ahead may stop waiting before the first home has recorded its tick.
 */
function mayTakeOverEarly({ clocks, world: { node } }: Plan): boolean {
  const offsets = clocks.map(({ offsetMs }) => offsetMs)
  const skewMs = Math.max(...offsets) - Math.min(...offsets)
  return skewMs + node.replicaTimeoutMs >= node.timerPatienceMs
}

/** Events of replicas that ran again, although their result was durable. */
function* repeated({ only }: Story): Iterable<Violation> {
  for (const event of only('stored')) {
    if (event.local === undefined || event.local === null) continue
    const ticks = ticksIn(event.local)
    const again = ticks.find((due, index) => index > 0 && due <= (ticks[index - 1] as number))
    if (again === undefined) continue
    const message = `${event.node} runs the timer event of its replica of ${event.key} again that was due at ${again}`
    yield { check, message, at: event.at }
  }
}

/**
 * Reports timers that a wrong clock has set far into the future, and timers that have been long
 * overdue at the end although enough nodes are left for a quorum.
 */
function* overdue(story: Story, plan: Plan): Iterable<Violation> {
  const trusted = story.clocks.latestTrusted(story.endedAt)
  for (const node of story.live) {
    const earliestNow = Math.min(story.clocks.earliest(node, story.endedAt, story.endedAt), trusted)
    for (const [key, copies] of story.held) {
      const copy = copies.get(node)
      if (copy === undefined || !canRunTimers(story, plan, node, key, copy)) continue
      // An outranked rival runs no timers, and a version none that its sibling has cleared.
      const timers = reconciledSiblings(withoutOutranked(copy)).at(-1)?.timers ?? []
      for (const { name, due } of timers.filter(({ on }) => on === 'primary')) {
        const isFarAhead = due > trusted + EVER_MS / 2
        if (isFarAhead && !wasSetInIsolation(story, key, due))
          yield { check, message: `"${name}" of ${key} was set by a wrong clock` }
        if (due > earliestNow - LATE_MS) continue
        yield { check, message: `${node} knows that "${name}" of ${key} has been due since ${due}` }
      }
    }
  }
}

/** Whether nothing keeps the timers in a node's copy from running at the end of the run. */
function canRunTimers(
  story: Story,
  plan: Plan,
  node: NodeId,
  key: Key,
  copy: ObjectRecord
): boolean {
  // A handler may have changed the quorum.
  const { n, r, w } = ownQuorum(copy) ?? quorumOf(plan, key)
  if (story.damages.has(`${node} ${key}`) || story.live.length < Math.max(r, w)) return false
  // Only homes run timers, and one with a wrong clock runs none. So an object with a single home
  // depends on that home's clock.
  return n !== 1 || !(hasClockJump(plan) || story.clocks.mayBeWrong(node, story.endedAt))
}

/**
 * Whether the node that set a timer had heard no peer's time since it started. It could not tell
 * that its clock was wrong.
 */
function wasSetInIsolation(story: Story, key: Key, due: Millis): boolean {
  const hasTimer = ({ timers = [] }: Sibling): boolean => timers.some((timer) => timer.due === due)
  const first = story.stores.find(
    (store) => store.key === key && store.record.siblings.some(hasTimer)
  )
  const version = first?.record.siblings.find(hasTimer)
  if (first === undefined || version === undefined) return false
  const author = story.authors.get(nameOf(key, version.dot))
  return author !== undefined && !hasComparedClock(story, author, first.askedAt)
}

/**
 * Versions of the test object `clock` (world/programs.ts) that lost their timer before it had run
 * BEATS times.
 */
function* lostTimers({ held }: Story): Iterable<Violation> {
  const hasLostTimer = ({ code, state, timers = [] }: Sibling): boolean =>
    code !== undefined &&
    programOf(code.source) === 'clock' &&
    ticksOf(state).length < BEATS &&
    !timers.some(({ name }) => name === 'beat')
  for (const [key, copies] of held)
    for (const [node, { siblings }] of copies)
      if (siblings.some(hasLostTimer))
        yield { check, message: `${node} holds a version of ${key} that has lost its timer` }
}

/** This covers the time that a home waits for the homes before it, and the difference of clocks. */
const LATE_MS = 60_000

/**
 * The due times of the events that a replica's local state records. The packed state begins with
 * its incarnation, which `unpackLocal` asks for.
 */
function ticksIn(packed: Uint8Array): number[] {
  const incarnation = Buffer.from(packed.subarray(0, 16)).toString('latin1')
  const local = unpackLocal([incarnation], packed)
  return local === null ? [] : ticksOf(local)
}

function ticksOf(state: EncodedValue): number[] {
  const value = decodeValue(state) as { readonly ticks?: Value } | null
  return Array.isArray(value?.ticks) ? value.ticks.map(Number) : []
}
