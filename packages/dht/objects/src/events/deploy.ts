// A deploy: an object gets new code and keeps its state, its lifetime, its quorum and its replica-local state (`local`).
//
//   no live version:  as a put: [put]
//   live versions:    [load] ──► [update] by the old code ──► [upgrade], or [load] with the old state ──► one edit for each version
//
// Brackets are runs in the sandbox: [load] evaluates the new code, and the others run the handler of that name.
//
// - If the object has an owner's key, only that key may deploy (../owners.ts), and the next three points do not apply.
// - For the owning node, which put the current code, onUpdate is skipped. So an object with a faulty onUpdate can be repaired.
// - In a cluster with a secret, every node counts as owning it, so that an object can still be repaired when its owning node is gone.
// - For anybody else, the old code has to accept the new one by its onUpdate, as for a put. That comes first, because the new code sees the
//   whole state.
// - If an independently created object (a rival, ../rivals.ts) has the same key, a deploy through the owning node leaves the rival as it is.
// - The new code computes the new state in its onUpgrade. Without one, the old state overrides the new code's initial data.
// - A class upgrades as it does for its instances (class-upgrade.ts).
// - A version that has this code already stays as it is. So a deploy that is repeated does not upgrade the state twice.
// - The old onMerge never runs, because it may be the handler that the deploy fixes. The new one runs in the next event, or at once (deploy-merge.ts).

import {
  type Code,
  type Content,
  type Dot,
  defined,
  type Edit,
  type Failure,
  isOrdered,
  lastStateChange,
  latestOwnership,
  type PutRequest,
  type Sibling,
  type UpgradeInputs
} from '@halley/model'
import { trustOf } from '../budgets/trust.ts'
import { dotsOf } from '../edits.ts'
import type { Failed, Succeeded } from '../invocation.ts'
import { asClaimed, changesHands, deployRefusal, hasOwner, needsAdoption } from '../owners.ts'
import { hasRivals } from '../rivals.ts'
import { type EventFacts, failPut, handles, invoke, localChange, type Step } from '../step.ts'
import { actsAsOwner } from '../turn-request.ts'
import { conversionsAfter, missedBy } from './conversions.ts'
import { stateParts, withUpgradedFields } from './crdt.ts'
import { afterDeployMerge } from './deploy-merge.ts'
import { handlersInvalid, putStep } from './put.ts'
import { codeOf, commitPut } from './put-commit.ts'
import { upgradedTimers } from './timers.ts'
import { freshInputs, upgradeForDeploy } from './upgrade.ts'

export function deployStep(facts: EventFacts<PutRequest>): Step {
  const { request, outcomes } = facts
  const isOwn = (version: Sibling): boolean => !hasOwner(version) && actsAsOwner(facts, version.owner)
  const own = hasRivals(facts) && !request.claim ? facts.live.filter((one) => isOwn(one) && one.code) : []
  const live = own.length > 0 ? own : facts.live
  const holders = live.length > 0 ? live : endedHolders(facts)
  const behind = leftBehind(facts, holders)
  if (live.length === 0 && behind.length === 0) return putStep(facts)
  const refusal = deployRefusal(request, live)
  if (refusal !== undefined) return { do: 'fail', failure: refusal }
  const code = codeOf(request)
  const deciders = live.filter(
    (version) => handles(version, 'onUpdate') && !isOwn(version) && !latestOwnership(live, version)
  )
  // The outcomes come in this order: [load], one [update] for each version whose onUpdate is asked (`deciders`), and the upgrade of each version that is
  // replaced.
  const failedAt = outcomes.slice(0, 1 + deciders.length).findIndex(({ ok }) => !ok)
  // Undefined if [load] has failed, which is the new code's fault.
  const failing = deciders[failedAt - 1]
  if (failedAt >= 0) {
    const failStep = failPut(outcomes[failedAt] as Failed, failing === undefined ? 'new' : 'stored')
    return failStep.failure.details?.whose === 'stored'
      ? rejectedByOldCode(failing as Sibling, failStep.failure)
      : failStep
  }

  const [loaded, ...laterOutcomes] = outcomes as readonly Succeeded[]
  if (loaded === undefined) return invoke(facts, code, 'load', {})
  const invalid = handlersInvalid(loaded, request)
  if (invalid !== undefined) return { do: 'fail', failure: invalid }
  const refusing = deciders.find(
    (_, at) => laterOutcomes[at] !== undefined && laterOutcomes[at].decision !== 'accept'
  )
  if (refusing !== undefined) return rejectedByOldCode(refusing)
  const decider = deciders[laterOutcomes.length]
  if (decider?.code !== undefined)
    return invoke(facts, decider.code, 'update', {
      ...stateParts(facts.key, decider),
      incoming: loaded.state
    })

  const newCode = { ...code, handlers: loaded.handlers, ...trustOf(facts, loaded.handlers) }
  const former = [...behind, ...live].filter((version) => isReplaced(version, live, newCode, request))
  const upgrades: Succeeded[] = []
  const edits: Edit[] = []
  let unconverted: Failure | undefined
  let at = 1 + deciders.length
  for (const version of former) {
    const inputs = freshInputs(facts, at)
    const missed = missedBy(version, successorOf(facts, version), newCode)
    const declared = isOrdered(request.key) ? undefined : loaded
    const upgraded = upgradeForDeploy(facts, { code: newCode, version, inputs, missed }, declared, at)
    if ('next' in upgraded) return upgraded.next
    const outcome = withUpgradedFields(facts.key, version, upgraded.outcome)
    if (!outcome.ok) return failPut(outcome, 'new')
    at += upgraded.runs
    unconverted ??= upgraded.unconverted
    // That version stays behind, so that it does not keep the owner from deploying to the others.
    if (upgraded.unconverted !== undefined) continue
    upgrades.push(outcome)
    edits.push({
      supersedes: dotsOf(facts, version),
      basis: { version, siblings: facts.record.siblings, sets: ['code'] },
      content: asClaimed(
        request,
        contentOf(facts, version, outcome, {
          inputs,
          converted: upgraded.converted ?? [],
          from: lastStateChange(version)
        }),
        latestOwnership(holders, version)
      )
    })
  }
  if (upgrades.some(({ decision }) => decision === 'refuse')) return { do: 'fail', failure: NOT_UPGRADED }
  if (unconverted !== undefined && edits.length + live.length === 0)
    return { do: 'fail', failure: unconverted }
  const decided = { ...facts, outcomes: [...outcomes.slice(0, 1 + deciders.length), ...upgrades] }
  const commit = (final: readonly Edit[]): Step =>
    commitPut(decided, final, { ...localChange(decided), quorum: facts.quorum })
  return afterDeployMerge({ ...facts, live, outcomes: outcomes.slice(at) }, edits, commit)
}

function successorOf({ rivalry }: EventFacts, version: Sibling): Sibling | undefined {
  return rivalry?.replaced?.find((replaced) => replaced.version === version)?.successor
}

/** The deleted or expired versions whose code has failed to upgrade a concurrent write, if the caller may deploy to them without asking an onUpdate. */
function endedHolders(facts: EventFacts<PutRequest>): Sibling[] {
  return (facts.rivalry?.replaced ?? [])
    .map(({ successor }) => successor)
    .filter((ended) => hasOwner(ended) || actsAsOwner(facts, ended.owner))
    .filter((ended) => deployRefusal(facts.request, [ended]) === undefined)
}

/** The versions that an earlier deploy has not reached, or could not upgrade (catch-up.ts). Their code is not asked. */
function leftBehind({ request, rivalry }: EventFacts<PutRequest>, holders: readonly Sibling[]): Sibling[] {
  return (rivalry?.replaced ?? [])
    .filter(({ successor }) => holders.some(({ born }) => born === successor.born))
    .filter((replaced) => request.claim?.adopt === true || !needsAdoption(replaced))
    .map(({ version }) => version)
}

/** Whether the version gets the new code. A plain value beside versions with code does not: a client meant it as an update for them. */
function isReplaced(
  { code, ownership }: Sibling,
  live: readonly Sibling[],
  newCode: Code,
  { claim }: PutRequest
): boolean {
  if (code === undefined) return !live.some((other) => other.code !== undefined)
  if (claim !== undefined && changesHands(claim, ownership)) return true
  const gainsTrust = newCode.isDeployed === true && !code.isDeployed
  return code.hash !== newCode.hash || code.signature !== newCode.signature || gainsTrust
}

/** What an upgrade has seen, and the parts of the state that it has converted. */
interface Observed {
  readonly inputs: UpgradeInputs
  readonly converted: readonly string[]
  readonly from: Dot | undefined
}

function contentOf(
  facts: EventFacts<PutRequest>,
  { dot: _, timers, timerFailures, upgradeFailure, ...version }: Sibling,
  outcome: Succeeded,
  observed: Observed
): Content {
  const { request, caller, now } = facts
  const { handlers, state } = outcome
  const code = codeOf(request)
  // The same code with a new signature does not upgrade the object.
  const isSameCode = code.hash === version.code?.hash
  const removed = isSameCode ? version.code?.removed : outcome.removed
  return {
    ...version,
    ...(isSameCode && timerFailures && { timerFailures }),
    ...upgradedTimers(outcome, { timers, handlers: version.code?.handlers ?? [] }, facts),
    code: {
      ...code,
      handlers,
      ...trustOf(facts, handlers),
      ...defined({ removed }),
      ...(!isOrdered(request.key) && forConcurrentWrites(facts, version, outcome, observed))
    },
    state,
    owner: caller.id,
    writtenAt: now
  }
}

/** What the new code needs to upgrade a concurrent write as the deploy would have (catch-up.ts). */
function forConcurrentWrites(
  { request, caller }: EventFacts<PutRequest>,
  version: Content,
  outcome: Succeeded,
  { inputs, converted, from }: Observed
): Partial<Code> {
  if (version.code?.source === request.code) {
    const { deployer, upgradeInputs, conversions } = version.code as Code
    return defined({ deployer, upgradeInputs, conversions })
  }
  // A random value in `local` may be a secret, which a repeated run could put into the state.
  const upgradeInputs = { ...inputs, ...(!outcome.localChanged && defined({ from })) }
  const hasUpgrade = outcome.handlers.includes('onUpgrade')
  return defined({
    ...(hasUpgrade && { deployer: caller.user, upgradeInputs }),
    conversions: conversionsAfter(version, outcome, { hash: codeOf(request).hash, converted })
  })
}

function rejectedByOldCode(
  { owner = 'the node that made it' }: Sibling,
  failure: Failure = NOT_ACCEPTED
): Step {
  const message = `${failure.message}. Deploy through ${owner}, which put the current code: there the object is not asked. In a cluster with a secret, any node will do`
  return { do: 'fail', failure: { ...failure, message, details: { ...failure.details, owner } } }
}

const NOT_ACCEPTED: Failure = {
  code: 'REFUSED',
  message: 'the object did not take the new code: its onUpdate did not return it',
  details: { handler: 'onUpdate' }
}

const NOT_UPGRADED: Failure = {
  code: 'REFUSED',
  message: 'the new code refused the state of the object: its onUpgrade returned null. Nothing was changed',
  details: { handler: 'onUpgrade' }
}
