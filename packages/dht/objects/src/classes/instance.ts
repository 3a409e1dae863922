// Decides the events of an instance of a class (dht/model/src/record/instance.ts). A call runs a
// method, with up to two stages before it:
//
//   no instance      ──[put]──────┐
//   an older version ──[upgrade]──┼──► [merge] ──► [get]: the method ──► one edit for all of it
//   this version, or a later one ─┘
// Brackets are runs in the sandbox; [upgrade] takes three (class-upgrade.ts).
// `terms` names the version of the class that the instance should have, and a mode: `upgrade` and
// `remove` do only that, `call-existing` must not create the instance, and the others are plain
// calls. A step is computed again after each run, from `facts` with the `outcomes` so far
// (../steps/step.ts).
//
// - An instance exists from its first change. If the method changes nothing, what [put] made is
//   dropped.
// - If [upgrade] fails, the instance keeps its version, and the method runs on that.
// - Other events of an instance, such as a tick or a merge, begin with the same [upgrade].
import {
  type ClassVersion,
  type Dot,
  decodeBoxed,
  type EncodedValue,
  type Failure,
  type GetOrCall,
  type InstanceTerms,
  isOrdered,
  JOIN_METHOD,
  parseStub,
  type Sibling,
  sha256,
  stubOf,
  UNSTORED
} from '@halley/model'
import { isCreator } from '../access/creator.ts'
import { IN_CONFLICT, isAnswer, isInConflict } from '../events/conflict.ts'
import { withUpgradedFields } from '../events/crdt.ts'
import { getStep } from '../events/get.ts'
import { afterMerge, storeMergedStep } from '../events/merge.ts'
import { firstTimers, upgradedTimers } from '../events/timers.ts'
import { hasSideEffects, type Succeeded } from '../handlers/invocation.ts'
import { dotsOf, newIncarnation, tombstone } from '../steps/edits.ts'
import {
  contextOnly,
  type EventFacts,
  invoke,
  nextStage,
  refused,
  type Step
} from '../steps/step.ts'
import { deploys, isForWatcher, isRead, type TurnRequest } from '../turns/turn-request.ts'
import { afterUpgrades } from '../versions/distinct-versions.ts'
import { classUpgrade, isTransient } from './class-upgrade.ts'
import { keepsCode, stateToStore } from './runs.ts'

type CallFacts = EventFacts<GetOrCall>

export function isInstance({ code }: Sibling): boolean {
  return parseStub(code?.source) !== undefined
}

/** Whether the event may have to create or upgrade the instance. */
export function isBehind(live: readonly Sibling[], terms: ClassVersion): boolean {
  for (const version of live) if (isOlder(version, terms)) return true
  return live.length === 0
}

function isOlder({ code }: Sibling, { version }: ClassVersion): boolean {
  return (parseStub(code?.source)?.version ?? version) < version
}

/** The next step of a call, or of a get that names an instance. */
export function instanceStep(original: CallFacts, terms: InstanceTerms): Step {
  // A put that reached none of the instance's copies may have left a plain value as a sibling. That
  // value is ignored.
  const facts = original.live.every(isInstance)
    ? original
    : { ...original, live: original.live.filter(isInstance) }
  if (facts.live.length === 0 && original.live.length > 0)
    return { do: 'fail', failure: NOT_AN_INSTANCE }
  if (terms.mode === 'remove') return removeStep(facts, terms)
  return isBehind(facts.live, terms) ? catchUpStep(facts, terms) : methodStep(facts, terms)
}

/** Creates the instance or upgrades its older versions, and then continues with the method. */
function catchUpStep(facts: CallFacts, terms: InstanceTerms): Step {
  if (facts.live.length > 0)
    return upgradeStep(
      facts,
      terms,
      (upgraded) => methodStep(upgraded, terms),
      terms.mode === 'upgrade'
    )
  return terms.mode === 'upgrade' ? storeMergedStep(facts) : createStep(facts, terms)
}

/**
 * Runs an event that is not a call. First upgrades the instance if this node's catalog of classes
 * has a later version (`target`).
 */
export function afterUpgrade(facts: EventFacts, event: (facts: EventFacts) => Step): Step {
  const { target, request } = facts
  return target !== undefined && mayUpgrade(request)
    ? upgradeStep(facts, target, event)
    : event(facts)
}

/**
 * Events at a single replica (`alone`, or a tick that is not `on: 'primary'`) cannot change the
 * state. A get of the `source` and an import (`restored`) run no handler, and a deploy brings its
 * own code.
 */
export function mayUpgrade(request: TurnRequest): boolean {
  switch (request.op) {
    case 'call':
      return !request.alone
    case 'get':
      return !request.alone && !request.source
    case 'put':
      return request.restored === undefined && !deploys(request)
    case 'tick':
      return request.on === 'primary'
    default:
      return request.op === 'merge' || request.op === 'delete'
  }
}

/** Runs the constructor, and then the method on the new instance. */
function createStep(facts: CallFacts, terms: InstanceTerms): Step {
  const { record, caller, now } = facts
  const [created, called] = facts.outcomes
  const code = codeOf(terms)
  if (created === undefined) return invoke(facts, code, 'put', {})
  if (!created.ok) return { do: 'fail', failure: created.failure }
  if (created.decision === 'refuse') return refused('onPut')
  const { handlers, timers } = created
  const instance: Sibling = {
    dot: UNSTORED,
    kind: 'value',
    code: { ...code, handlers },
    ...firstTimers({ ...code, handlers }, timers, facts),
    state: stateToStore(created, terms),
    born: newIncarnation(facts),
    owner: caller.id,
    writtenAt: now
  }
  // The new instance is stored only if its method has changed something, and not for a watcher.
  const isStored = called?.ok === true && hasSideEffects(called) && !isForWatcher(facts.request)
  if (isStored && terms.mode === 'call-existing') return { do: 'fail', failure: MAY_NOT_CREATE }
  // A version in `made` is written with the event, and supersedes these dots: here, those of
  // tombstones and expired versions.
  const made = new Map(isStored ? [[instance, record.siblings.map(({ dot }) => dot)]] : [])
  return nextStage({ ...facts, live: [instance], made }, 1, (rest) => methodStep(rest, terms))
}

/**
 * Upgrades each older version, except a workflow's run that `keepsCode`, and then runs `event`.
 * @param isRequired the event fails if the upgrade does
 */
function upgradeStep<C extends EventFacts>(
  facts: C,
  terms: ClassVersion,
  event: (facts: C) => Step,
  isRequired = false
): Step {
  const { live } = facts
  const older = live.filter(
    (version) => isOlder(version, terms) && !keepsCode(version, facts.request)
  )
  if (older.length === 0) return event(facts)
  const made = new Map<Sibling, readonly Dot[]>()
  const after = [...live]
  let runs = 0
  for (const version of older) {
    const upgrade = classUpgrade(facts, version, codeOf(terms), runs)
    if ('next' in upgrade) return upgrade.next
    runs += upgrade.runs
    const outcome = withUpgradedFields(facts.key, version, upgrade.outcome)
    if (!outcome.ok || outcome.decision === 'refuse') {
      const failure = outcome.ok ? NOT_UPGRADED : outcome.failure
      if (isRequired || isTransient(failure)) return { do: 'fail', failure }
      // This version keeps its former code.
      continue
    }
    const upgraded = upgradedVersion(facts, version, outcome, terms)
    after[live.indexOf(version)] = upgraded
    made.set(upgraded, dotsOf(facts, version))
  }
  const step = nextStage(afterUpgrades(facts, after, made), runs, event)
  const [first] = made.keys()
  return step.do === 'commit' && first !== undefined
    ? { ...step, upgradedState: first.state }
    : step
}

function upgradedVersion(
  facts: EventFacts,
  { timers, ...version }: Sibling,
  outcome: Succeeded,
  terms: ClassVersion
): Sibling {
  const [{ handlers, removed }, state] = [outcome, stateToStore(outcome, terms)]
  const code = { ...codeOf(terms), handlers, ...(removed && { removed }) }
  // Siblings keep their times, by which a merge may choose the latest write.
  const writtenAt = isOrdered(facts.key) ? facts.now : version.writtenAt
  const schedule = upgradedTimers(code, outcome.timers, { code: version.code, timers }, facts)
  return { ...version, ...schedule, code, state, writtenAt }
}

/** Merges the instance's concurrent versions, if it has any, and then runs the method. */
function methodStep(facts: CallFacts, terms: InstanceTerms): Step {
  if (facts.live.length < 2) return callStep(facts, terms)
  // The merge may end the instance's lifetime.
  return afterMerge(facts, (merged) =>
    (merged.live.length === 0 ? catchUpStep : callStep)(merged, terms)
  )
}

/**
 * Runs the method. Fails if a method writes although it is watched, read by another instance or
 * emitted, or if it would answer from one of several conflicting versions.
 */
function callStep(facts: CallFacts, { mode }: InstanceTerms): Step {
  const { outcomes, request } = facts
  if (
    isForWatcher(request) &&
    outcomes.some((one) => one.ok && (hasSideEffects(one) || one.broadcasts))
  ) {
    const failure = isRead(request) ? READ_WRITES : METHOD_WRITES
    return { do: 'fail', failure, violation: failure }
  }
  if (
    facts.caller.connection?.event === 'emit' &&
    outcomes.some((one) => one.ok && hasSideEffects(one))
  ) {
    // A gateway checks a connection's access with a dry run of its join, and expects this failure
    // (ordered/classes/src/rooms/access.ts). So that is not logged as a violation.
    const [method] = decodeBoxed(request.payload as EncodedValue) as unknown[]
    return {
      do: 'fail',
      failure: EMIT_WRITES,
      ...(method !== JOIN_METHOD && { violation: EMIT_WRITES })
    }
  }
  // The mode `upgrade` has no method to run. It only stores what the earlier stages have made,
  // upgraded or merged.
  if (mode === 'upgrade') return storeMergedStep(facts)
  const step = getStep(facts)
  if (step.do === 'invoke' || !isInConflict(facts)) return step
  // In a conflict, only a write that tells its caller nothing may succeed (../events/conflict.ts).
  const hasOnlyRead = outcomes.every((one) => one.ok && !hasSideEffects(one))
  return hasOnlyRead || outcomes.some(isAnswer) ? { do: 'fail', failure: IN_CONFLICT } : step
}

/**
 * Deletes an instance of a removed class. A later version belongs to a new class of the same name,
 * and is left alone.
 */
function removeStep(facts: CallFacts, terms: InstanceTerms): Step {
  const { now, quorum } = facts
  // Older than the next version means: up to and including the removed one.
  const live = facts.live.filter((version) =>
    isOlder(version, { ...terms, version: terms.version + 1 })
  )
  const supersedes = live.flatMap((version) => dotsOf(facts, version))
  const edits = live.slice(-1).map((version) => ({ supersedes, content: tombstone(now, version) }))
  return { do: 'commit', edits, quorum, answer: contextOnly }
}

function codeOf(terms: ClassVersion): { readonly source: string; readonly hash: string } {
  const source = stubOf(terms)
  return { source, hash: sha256(source) }
}

const NOT_AN_INSTANCE: Failure = {
  code: 'NOT_AN_INSTANCE',
  message:
    'the key of this instance is taken by an object that does not belong to the class. Delete that object; if it was imported before the class was deployed, import it again'
}

const KEY_OF_A_CLASS: Failure = {
  code: 'REFUSED',
  message:
    'the key is that of an instance of a class, which only its methods create and only a deploy of the class gives code. Call a method, or use a key that does not begin with the name of the class and a slash'
}

const NOT_AN_OPERATOR: Failure = {
  code: 'NOT_OWNER',
  message:
    'only the creator of its class may force the deletion of an instance, or a node that the homes of the key name with --allow-export'
}

const MAY_NOT_CREATE: Failure = {
  code: 'TOO_MANY_INSTANCES',
  message:
    'the call would create an instance, and this client has created too many lately; nothing was done'
}

const METHOD_WRITES: Failure = {
  code: 'METHOD_WRITES',
  message: 'the method changes its instance, so it cannot be watched; nothing was changed'
}

const READ_WRITES: Failure = {
  code: 'METHOD_WRITES',
  message:
    'the method changes its instance, so another class cannot read it; nothing was changed. Send it a message with comet.send'
}

const EMIT_WRITES: Failure = {
  code: 'METHOD_WRITES',
  message:
    'the method changes its instance, so it must be called, not emitted; nothing was changed or broadcast'
}

export const NOT_UPGRADED: Failure = {
  code: 'REFUSED',
  message: 'the new version refused the state of the instance: its onUpgrade returned null',
  details: { handler: 'onUpgrade' }
}

/**
 * Refuses requests that would bypass a class: a raw get or put cannot run a method, create an
 * instance, or replace an instance's code.
 */
export function bypassFailure(facts: EventFacts): Failure | undefined {
  const { request, live, caller, target, stranger, guard } = facts
  const guarded = guard?.(request, live, caller.id, stranger === true)
  if (guarded !== undefined) return guarded
  // On an open network (`guard`), a home may import a single object, and so may force its deletion.
  // It may do neither to an instance, unless it is the creator of the class.
  if (request.op === 'delete' && request.force && guard !== undefined)
    if (live.some((version) => isInstance(version) && !isCreator(facts, version, live)))
      return NOT_AN_OPERATOR
  if (request.op === 'put' && parseStub(request.code) !== undefined)
    return {
      code: 'CODE_INVALID',
      message: 'this is the code of an instance, which only a call can create'
    }
  // Except in an import, a put may neither create an object under a free key of a class (`target`),
  // nor bring code to an instance other than by a deploy.
  if (request.op === 'put' && request.restored === undefined) {
    if (target !== undefined && live.length === 0 && !request.update) return KEY_OF_A_CLASS
    if (request.code !== undefined && !deploys(request) && live.some(isInstance))
      return KEY_OF_A_CLASS
  }
  const isRaw =
    request.op === 'get' && request.payload !== undefined && request.instance === undefined
  if (!isRaw || !live.some(isInstance)) return undefined
  return {
    code: 'REFUSED',
    message: 'an instance of a class takes no payload; call one of its methods'
  }
}
