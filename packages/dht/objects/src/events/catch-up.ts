// Upgrades the versions that have missed a deploy. A write that was concurrent with a deploy leaves
// a sibling that still has the old code. The code calls that sibling `replaced`, and a version with
// the new code its `successor`. next-step.ts wraps each event of an always-writable object in this:
//
//   1. [upgrade], a run in the sandbox, for each version with replaced code
//   2. the event
//   3. one commit of the event's edits, and of those that the other versions need
//
// - The upgrade is an ordinary one, and its caller is the client that deployed.
// - A version whose upgrade fails is kept with the reason. It is a conflict (conflict.ts), until a
//   later deploy upgrades it, or the object is deleted.
// - A version may get settings from a sibling (model/src/record/reconcile.ts). Before that sibling
//   ticks or is removed, the version is stored with these settings.

import { defined } from '@halley/basics'
import {
  type Code,
  type Content,
  type Dot,
  type Edit,
  endedSiblings,
  type Failure,
  hasFailedUpgrade,
  includesDot,
  type Replaced,
  type Sibling,
  UPGRADE_FAILURE_CHARACTERS,
  withCodeOf
} from '@halley/model'
import { hasOwner, needsAdoption } from '../access/owners.ts'
import { isTransient } from '../classes/class-upgrade.ts'
import { mayUpgrade } from '../classes/instance.ts'
import type { Outcome } from '../handlers/invocation.ts'
import { dotsOf, isUnstored, storingEdit } from '../steps/edits.ts'
import { type CommitStep, type EventFacts, handles, nextStage, type Step } from '../steps/step.ts'
import { isBackground } from '../turns/turn-request.ts'
import { afterUpgrades } from '../versions/distinct-versions.ts'
import { decidingVersions, type Rivalry } from '../versions/rivals.ts'
import { withUpgradedFields } from './crdt.ts'
import { timersFull, upgradedTimers } from './timers.ts'
import { upgrade } from './upgrade.ts'

/** The versions that have yet to try their object's new code. */
export function awaitingUpgrade({ rivalry }: EventFacts): readonly Replaced[] {
  return (
    rivalry?.replaced?.filter(({ version, successor }) => !hasFailedUpgrade(version, successor)) ??
    []
  )
}

/** The next step of `event`, preceded by the upgrades that are due. */
export function withCatchUp(facts: EventFacts, event: (facts: EventFacts) => Step): Step {
  const { request, record, live } = facts
  // A deploy or an import needs no upgrade (`mayUpgrade`). But if it finds no live version, the
  // upgrade may yield one, and the key must not be taken for free.
  const mayCreate = request.op === 'put' && live.length === 0
  if (record.siblings.length < 2 || !(mayUpgrade(request) || mayCreate)) return event(facts)
  // `upgraded` has each new version with the dot that it replaces. `runs` counts the outcomes that
  // the upgrades have used, and the event's own come after them.
  const upgraded = new Map<Sibling, readonly Dot[]>()
  const failures: Edit[] = []
  let runs = 0
  for (const replaced of awaitingUpgrade(facts)) {
    if (needsAdoption(replaced)) {
      failures.push(failureEdit(replaced, NOT_ADOPTED))
      continue
    }
    const result = upgradeAsDeployer(facts, replaced, runs)
    if ('next' in result) return result.next
    runs += result.runs
    const outcome = withUpgradedFields(facts.key, replaced.version, result.outcome)
    if (!outcome.ok && isTransient(outcome.failure)) return { do: 'fail', failure: outcome.failure }
    const after = upgradedVersion(facts, replaced, outcome)
    if ('failure' in after) failures.push(failureEdit(replaced, after.failure))
    else upgraded.set(after.version, [replaced.version.dot])
  }
  const caughtUp = upgraded.size === 0 ? facts : withUpgraded(facts, upgraded)
  const step = runs === 0 ? event(caughtUp) : nextStage(caughtUp, runs, event)
  return step.do === 'commit' ? withOtherVersions(caughtUp, step, failures) : step
}

/**
 * Upgrades a version in the name of the client that deployed the new code. The client of the
 * present request must not appear as the caller, because an onUpgrade may grant its caller rights.
 */
function upgradeAsDeployer(
  facts: EventFacts,
  { version, successor }: Replaced,
  at: number
): ReturnType<typeof upgrade> {
  const code = successor.code as Code
  const { deployer: user, deployerClaims: claims } = code
  const login = user && claims && { user, claims }
  const caller = { id: successor.owner ?? '', ...defined({ user }), ...(login && { login }) }
  const request = { op: 'merge', key: facts.key } as const
  const result = upgrade({ ...facts, request, caller }, version, code, at)
  if (!('next' in result) || result.next.do !== 'invoke') return result
  // An error message could reveal what onGet hides, so it stays out of the log. The owner gets it
  // from an inspection.
  if (!hasOwner(successor) || !handles(successor, 'onGet')) return result
  return { next: { do: 'invoke', invocation: { ...result.next.invocation, isConfidential: true } } }
}

function upgradedVersion(
  facts: EventFacts,
  { version, successor }: Replaced,
  outcome: Outcome
): { readonly version: Sibling } | { readonly failure: Failure } {
  if (!outcome.ok) return outcome
  if (outcome.decision === 'refuse') return { failure: NOT_UPGRADED }
  const { timers, timerFailures, ...rest } = withCodeOf(version, successor)
  const schedule = upgradedTimers(
    successor.code as Code,
    outcome.timers,
    { code: version.code, timers },
    facts
  )
  const upgraded = { ...rest, ...schedule, state: outcome.state }
  const failure = timersFull(upgraded.timers)
  return failure === undefined ? { version: upgraded } : { failure }
}

/**
 * The facts with the upgraded versions among the live ones: after the outranked rivals, and before
 * those that had the code already.
 */
function withUpgraded(facts: EventFacts, upgraded: EventFacts['made']): EventFacts {
  const { outranked, passedOver, replaced = [] } = facts.rivalry as Rivalry
  const dots = [...upgraded.values()].flat()
  const rivalry = {
    outranked,
    passedOver: passedOver.filter(({ dot }) => !includesDot(dots, dot)),
    replaced: replaced.filter(({ version }) => !includesDot(dots, version.dot))
  }
  const rivals = facts.live.filter(({ born }) => outranked.has(born))
  return afterUpgrades(
    { ...facts, rivalry },
    [...rivals, ...upgraded.keys(), ...decidingVersions(facts)],
    upgraded
  )
}

/**
 * The edit that notes why a version was not upgraded. Its basis has no siblings, so that its code
 * still counts as replaced.
 */
function failureEdit({ version, successor }: Replaced, { code, message }: Failure): Edit {
  const { dot, ...content } = version
  const failure = {
    codeHash: (successor.code as Code).hash,
    code,
    message: message.slice(0, UPGRADE_FAILURE_CHARACTERS).toWellFormed()
  }
  return {
    supersedes: [dot],
    content: { ...content, upgradeFailure: { of: (version.code as Code).hash, failure } },
    basis: { version },
    derived: 'unchanged'
  }
}

/**
 * The step, with the edits for the versions that its event has left alone. They come first, so that
 * the event's own version stays the last.
 */
function withOtherVersions(facts: EventFacts, step: CommitStep, failures: readonly Edit[]): Step {
  const { request } = facts
  // Three things are added to the step: the notes of failed upgrades, the `unstored` versions, and
  // the dots of the `orphans`, which the event's own edits supersede too.
  const superseded = step.edits.flatMap(({ supersedes }) => supersedes)
  const untouched = decidingVersions(facts).filter(
    (one) => !dotsOf(facts, one).some((dot) => includesDot(superseded, dot))
  )
  const deletes = step.edits.some(({ content }) => content?.kind === 'tombstone')
  const ticks = request.op === 'tick' && step.edits.length > 0
  const dropsCode = endedSiblings(facts.record, facts.now).some(
    ({ code, dot }) => code !== undefined && includesDot(superseded, dot)
  )
  // An untouched version may have settings, such as timers, that are stored only in a sibling. If
  // this event ticks or removes a sibling, such a version is stored with them first.
  const unstored =
    deletes || ticks || dropsCode ? untouched.filter((one) => isUnstored(facts, one)) : []
  const written = step.edits.flatMap(({ content }) => (content?.kind === 'value' ? content : []))
  const orphans = step.edits.length === 0 ? [] : orphansOf(facts, [...untouched, ...written])
  const others = [
    // Only a background event stores why an upgrade has failed, and not for versions that it
    // deletes.
    ...(isBackground(request) && orphans.length === 0 ? failures : []),
    ...unstored.map((version) => storingEdit(facts, version))
  ]
  const own = step.edits.map((edit) => ({ ...edit, supersedes: [...edit.supersedes, ...orphans] }))
  return {
    ...step,
    edits: [...others, ...own],
    answer: (record, dots) => step.answer(record, dots.slice(others.length))
  }
}

/**
 * The versions that could not be upgraded, if the event deletes or replaces the last one that has
 * their new code. They are deleted together with their object.
 */
function orphansOf({ rivalry }: EventFacts, remaining: readonly Content[]): Dot[] {
  return (rivalry?.replaced ?? [])
    .filter(({ successor }) => !remaining.some(({ code }) => code?.hash === successor.code?.hash))
    .map(({ version }) => version.dot)
}

const NOT_UPGRADED: Failure = { code: 'REFUSED', message: 'onUpgrade returned null' }

const NOT_ADOPTED: Failure = {
  code: 'NOT_OWNER',
  message: 'the code of a former owner has made this state. If you trust it, deploy with "adopt"'
}
