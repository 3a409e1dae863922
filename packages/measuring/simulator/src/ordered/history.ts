// Checks that the history which the simulated clients of ordered objects have recorded is
// linearizable, object by object. Each call is turned into an operation on a sequential model, and
// linearizable.ts searches for a valid order. Further checks cover revisions, retries and failures.
//
// A call's `step` is what its plan asks for (../plan/plan.ts). Its `tag` is the unique text that it
// writes, and becomes an item of the model's state. `expected` is the tag that a conditional write
// expects to find, or '' for no object. The model leaves out the calls that can have no effect:
// those with a `flaw`, which are planned to fail, and those whose attempts were all refused with
// the promise that nothing was done (`isVoid`).

import type { Millis } from '@halley/basics'
import { bareKey, type ClientResponse, encodeMessage, isOrdered } from '@halley/model'
import type { Violation } from '../check/story.ts'
import { type KeyPlan, leaversOf, type Plan } from '../plan/plan.ts'
import { CLASS } from '../world/programs.ts'
import { type Call, isDecision, itemsOf } from './clients.ts'
import { findAnomaly, IMPOSSIBLE, type Operation, type State } from './linearizable.ts'
import { isTick } from './programs.ts'

/**
 * @param recoveredAt when an operator first forced a recovery of the key's group. That may lose
 *   writes, so only earlier calls count.
 */
export function checkHistory(
  plan: Plan,
  history: readonly Call[],
  recoveredAt: (key: string) => Millis
): Violation[] {
  return plan.keys.flatMap((key) => {
    if (!isOrdered(key.key)) return []
    const until = recoveredAt(key.key)
    const all = history.filter(({ step }) => step.key === key.key)
    // A call that had not ended by the recovery counts as one whose outcome is unknown.
    const calls = all
      .filter(({ start }) => start < until)
      .map((call) => (call.end < until ? call : { ...call, end: Number.POSITIVE_INFINITY }))
    const found = {
      linearizable: findAnomaly(operationsOf(calls, key, clockSlack(plan))),
      revisions: checkRevisions(calls.filter(isDecided)),
      'one story': checkLists(calls.filter(isDecided)),
      'first answer': until === Number.POSITIVE_INFINITY ? checkRepeats(calls) : undefined,
      answers: checkFailures(all, plan)
    }
    return Object.entries(found).flatMap(([check, message]) =>
      message === undefined
        ? []
        : [{ check, message: `${bareKey(key.key).slice(-20)}: ${message}` }]
    )
  })
}

/** Whether the client has learned the call's outcome. */
function isDecided({ end }: Call): boolean {
  return Number.isFinite(end)
}

// ── the model ──

/**
 * Turns calls into operations of the model. An object with code is a list to which calls append
 * (programs.ts); any other holds one value.
 */
function operationsOf(calls: readonly Call[], { program }: KeyPlan, slackMs: Millis): Operation[] {
  const decided = calls.filter(isDecided)
  /** For each item that a client has seen, the items before it. */
  const seen = new Map(
    decided.flatMap(({ response }) => {
      const items = itemsOf(response)?.filter((item) => !isTick(item)) ?? []
      return items.map((item, at) => [item, items.slice(0, at).join()] as const)
    })
  )
  return calls.flatMap((call): Operation[] => {
    const { id, step, start, end, response } = call
    const shown = itemsOf(response)?.filter((item) => !isTick(item))
    const result = isDecided(call) ? resultOf(response as ClientResponse, shown) : 'unknown'
    const name = `${id} (${step.op} ${step.tag ?? ''} from ${start.toFixed(1)} to ${end.toFixed(1)}: ${result})`
    // A call with an unknown outcome need not have taken effect, unless a client has seen its item.
    const isOptional = !isDecided(call) && !seen.has(step.tag ?? '')
    const common = { name, start, end, isOptional }
    const read: Operation['apply'] = (state) =>
      state?.items.join() === shown?.join() ? state : IMPOSSIBLE
    if (call.isVoid || step.flaw !== undefined) return []
    if (step.op === 'get' && step.tag === undefined)
      return isDecided(call) ? [{ ...common, apply: read }] : []
    if (program === undefined || step.op === 'delete')
      return [{ ...common, apply: (state) => write(call, state, isOptional, slackMs) }]
    // A put that is `absent` needs a free key, and the call of an instance takes either. All others
    // need a list.
    const isPossible = (state: State | undefined): boolean =>
      (program === CLASS && step.op === 'put') || (state === undefined) === (step.absent === true)
    // A refusal changes nothing, and is right only in a state in which the call was not possible.
    if (isDecided(call) && !response?.ok)
      return [{ ...common, apply: (state) => (isPossible(state) ? IMPOSSIBLE : state) }]
    // An append has to follow the items that clients saw before its own.
    const append: Operation['apply'] = (state) => {
      const [items, tag] = [state?.items ?? [], step.tag ?? '']
      const fits = (seen.get(tag) ?? items.join()) === items.join() && isPossible(state)
      return fits ? { items: [...items, tag] } : IMPOSSIBLE
    }
    // Without an answer, nothing is known of the list after the append.
    if (!isDecided(call)) return [{ ...common, apply: append }]
    // A successful answer without a list has found no object, and so has appended nothing.
    if (shown === undefined) return [{ ...common, apply: read }]
    // A later reply shows the list as it was at some later moment of the call.
    if (step.waitMs !== undefined) return [append, read].map((apply) => ({ ...common, apply }))
    // An immediate reply shows the list just after the append, so both are one step.
    const apply: Operation['apply'] = (state) => {
      const after = append(state)
      return after === IMPOSSIBLE ? after : read(after)
    }
    return [{ ...common, apply }]
  })
}

/**
 * Applies a plain put or a delete to the model. IMPOSSIBLE if the call would have had another
 * result in this state.
 */
function write(
  call: Call,
  state: State | undefined,
  isOptional: boolean,
  slackMs: Millis
): ReturnType<Operation['apply']> {
  const { step, expected, start, end, response } = call
  // If there is no object, `If-Match` always fails. A context fails too, unless it expects no
  // object, or the call is a delete.
  const fitsAbsent = !step.matching && (expected === '' || step.op === 'delete')
  const isExpected =
    expected === undefined || (state === undefined ? fitsAbsent : state.items[0] === expected)
  const isAllowed = step.absent ? state === undefined : isExpected
  // A refusal changes nothing, and is right only in a state that fails the call's condition.
  if (isDecided(call) && !response?.ok) return isAllowed ? IMPOSSIBLE : state
  if (!isAllowed) return IMPOSSIBLE
  if (step.op === 'delete') {
    // A delete answers with a version exactly if it has found an object. Afterwards there is none.
    const hasFound = response?.ok && response.op === 'delete' && response.dots.length > 0
    return isOptional || hasFound === (state !== undefined) ? undefined : IMPOSSIBLE
  }
  const { tag = '', ttlMs } = step
  return {
    items: [tag],
    expires: ttlMs === undefined ? undefined : [start + ttlMs - slackMs, end + ttlMs + slackMs]
  }
}

/** Whether every group has more right clocks than wrong ones, whichever nodes its members are. */
export function areMostClocksRight(plan: Plan): boolean {
  const { faults, founders, world } = plan
  const wrong = new Set(faults.flatMap((step) => (step.do === 'clock' ? [step.node] : [])))
  return (
    wrong.size === 0 ||
    2 * wrong.size < Math.min(founders - leaversOf(plan).length, world.node.quorum.n)
  )
}

/** By how much the times of two leaders may differ. */
function clockSlack(plan: Plan): Millis {
  const { clocks, faults } = plan
  // A group cannot tell a clock that is wrong by less than a second from a right one.
  const most = areMostClocksRight(plan) ? 500 : Number.POSITIVE_INFINITY
  const steps = faults.reduce(
    (sum, step) => sum + (step.do === 'clock' ? Math.min(most, Math.abs(step.byMs)) : 0),
    0
  )
  // Twice the error of one clock, because two leaders may err in opposite directions.
  return 2 * (steps + Math.max(...clocks.map(({ offsetMs }) => Math.abs(offsetMs)))) + DRIFT_MS
}

/** The most that clocks drift apart within a run. */
const DRIFT_MS = 300

function resultOf(response: ClientResponse, shown: readonly string[] | undefined): string {
  if (!response.ok) return response.failure.code
  return shown === undefined ? (response.op === 'get' ? 'absent' : 'done') : `[${shown.join(' ')}]`
}

// ── what the model leaves out ──

/** The revision in an answer. The context of an ordered object has it as its only entry. */
export function revisionOf(response: ClientResponse | undefined): number | undefined {
  return response?.ok ? Object.values(response.context)[0] : undefined
}

/** Revisions do not go back, and each write has a new one. So they can serve as fencing tokens. */
function checkRevisions(calls: readonly Call[]): string | undefined {
  const answered = calls.flatMap((call) => {
    const revision = revisionOf(call.response)
    return revision === undefined ? [] : [{ ...call, revision }]
  })
  for (const later of answered) {
    const isWrite =
      later.step.op === 'put' ||
      (later.step.tag !== undefined && itemsOf(later.response) !== undefined)
    // A read may repeat the revision of a call that ended before it. A write has to exceed it.
    const earlier = answered.find(
      ({ end, revision }) => end < later.start && revision + Number(isWrite) > later.revision
    )
    const twin =
      later.step.op === 'put' &&
      answered.find(
        (one) => one !== later && one.step.op === 'put' && one.revision === later.revision
      )
    if (twin) return `${later.id} and ${twin.id} have both written revision ${later.revision}`
    if (earlier !== undefined)
      return `${later.id} has revision ${later.revision}, although ${earlier.id} had ended with ${earlier.revision}`
  }
  return undefined
}

/**
 * Lists with the same beginning agree on what follows, timer events included, and no timer event
 * occurs twice. So no client saw the result of a handler run that was discarded.
 */
function checkLists(calls: readonly Call[]): string | undefined {
  const longest = new Map<string | undefined, readonly string[]>()
  for (const { id, response } of calls) {
    const items = itemsOf(response) ?? []
    const other = longest.get(items[0]) ?? []
    if (new Set(items).size < items.length) return `${id} saw an item twice in [${items.join(' ')}]`
    if (items.some((item, at) => item !== (other[at] ?? item)))
      return `${id} saw [${items.join(' ')}], and another call [${other.join(' ')}]`
    if (items.length > other.length) longest.set(items[0], items)
  }
  return undefined
}

/**
 * The answers to the attempts at a write that are decisions (`isDecision`). A get with a tag is a
 * write too, because it appends. But if its first attempt finds no list, that attempt was a read.
 */
export function decisionsOf({ step, answers }: Call): ClientResponse[] {
  const isWrite = step.op !== 'get' || (step.tag !== undefined && step.waitMs === undefined)
  return answers.flatMap(({ attempt, response }) => {
    const isRead = attempt === 0 && step.op === 'get' && itemsOf(response) === undefined
    return isWrite && !isRead && isDecision(response) ? [response] : []
  })
}

/** All attempts at one write must get the same answer, because a retry must not run it again. */
function checkRepeats(calls: readonly Call[]): string | undefined {
  const text = (response: ClientResponse): string =>
    encodeMessage({ type: 'response', id: 0, response }).join()
  const call = calls.find(
    (one) => one.answers.length > 1 && new Set(decisionsOf(one).map(text)).size > 1
  )
  return call && `the attempts at ${call.id} got different answers`
}

const FAILURE_OF = { throws: 'HANDLER_THREW', refused: 'ORDERED_UNSUPPORTED' }

const OUTAGES = ['NO_MAJORITY', 'FOUNDER_UNREACHABLE', 'TIMEOUT', 'BUSY', 'NO_REPLY']

/** A request fails only for a reason that the world has given it, and a forged one always fails. */
function checkFailures(calls: readonly Call[], plan: Plan): string | undefined {
  for (const { id, step, answers } of calls)
    for (const { response } of answers) {
      if (step.proof === 'forged' && isDecision(response)) return `${id} was forged, and was run`
      if (step.flaw !== undefined && response.ok) return `${id} had to fail, and did not`
      if (response.ok || isDecision(response)) continue
      const { code, message } = response.failure
      if (!hasReason(code, step, plan)) return `${id} failed with ${code}: ${message}`
    }
  return undefined
}

/** Whether the request itself or the plan's faults explain a failure with this code. */
function hasReason(code: string, step: Call['step'], { faults, world }: Plan): boolean {
  const has = (fault: string): boolean => faults.some((one) => one.do === fault)
  if (OUTAGES.includes(code)) return true
  if (step.flaw !== undefined && code === FAILURE_OF[step.flaw]) return true
  if (code.startsWith('PROOF_')) return step.proof === 'forged' || has('clock')
  if (code === 'STORAGE_FAILED')
    return world.disk.storeFails > 0 || ['damage', 'full-disk', 'broken-disk'].some(has)
  return false
}
