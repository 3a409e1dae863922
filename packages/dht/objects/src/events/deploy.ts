// A deploy: an object gets new code and keeps its state, its lifetime, its quorum and its
// replica-local state (`local`).
//
//   no live version:  as a put: [put]
//   live versions:    [load] ──► [upgrade], or [load] with the old state ──► one edit for each
//
// Brackets are runs in the sandbox: [load] evaluates the new code, and the others run the handler
// of that name.
//
// - Only the object's creator may deploy (../access/creator.ts), because the new code sees the
//   whole state. The old code is not asked, so a deploy can repair any handler.
// - On an open network, a stranger's object under the same key (a rival, ../versions/rivals.ts)
//   stays as it is. A plain value may be a stranger's too, so it cannot be deployed to.
// - The old state overrides the new code's initial data. The new code's onUpgrade, if it has one,
//   continues from there.
// - A class upgrades as it does for its instances (class-upgrade.ts).
// - A version that has this code already stays as it is. So a deploy that is repeated does not
//   upgrade the state twice.
// - The old onMerge never runs, because it may be the handler that the deploy fixes. The new one
//   runs in the next event, or at once (deploy-merge.ts).

import { defined } from '@halley/basics'
import {
  type Code,
  type Content,
  DEPLOYER_CLAIMS_BYTES,
  type Edit,
  type Failure,
  isOrdered,
  latestOwnership,
  type PutRequest,
  type Sibling
} from '@halley/model'
import { isCreator, notCreator } from '../access/creator.ts'
import { asClaimed, changesHands, deployRefusal, needsAdoption } from '../access/owners.ts'
import { trustOf } from '../budgets/trust.ts'
import { isClass } from '../classes/class-upgrade.ts'
import type { Succeeded } from '../handlers/invocation.ts'
import { dotsOf } from '../steps/edits.ts'
import {
  type EventFacts,
  failDeploy,
  handles,
  invoke,
  localChange,
  propertiesOf,
  type Step
} from '../steps/step.ts'
import { withUpgradedFields } from './crdt.ts'
import { afterDeployMerge } from './deploy-merge.ts'
import { unlessReverting } from './leftovers.ts'
import { fieldsOfOtherHandlers, unlessMisreadingState } from './old-state.ts'
import { handlersInvalid, newCodeInvalid, putStep } from './put.ts'
import { codeOf, commitPut } from './put-commit.ts'
import { upgradedTimers } from './timers.ts'
import { upgrade } from './upgrade.ts'

export function deployStep(facts: EventFacts<PutRequest>): Step {
  const { request, outcomes } = facts
  const live = reachedVersions(facts)
  if ('code' in live) return { do: 'fail', failure: live }
  // `holders` have the object's present code. `behind` have older code, and are upgraded too.
  const holders = live.length > 0 ? live : endedHolders(facts)
  const behind = leftBehind(facts, holders)
  if (live.length === 0 && behind.length === 0) return putStep(facts)
  const code = codeOf(request)
  // The outcomes come in this order: [load], and the upgrade of each version that is replaced.
  const [loaded] = outcomes
  if (loaded === undefined) return invoke(facts, code, 'load', {})
  if (!loaded.ok) return failDeploy(loaded)
  const isStored = holders.some((version) => version.code?.hash === code.hash)
  const invalid =
    handlersInvalid(loaded, request) ?? (isStored ? undefined : newCodeInvalid(code.source, loaded))
  if (invalid !== undefined) return { do: 'fail', failure: invalid }

  const newCode = { ...code, handlers: loaded.handlers, ...trustOf(facts, loaded.handlers) }
  const former = [...behind, ...live].filter((version) =>
    isReplaced(version, live, newCode, request)
  )
  const upgrades: Succeeded[] = []
  const edits: Edit[] = []
  // So far only the load has used an outcome.
  let usedOutcomes = 1
  for (const version of former) {
    const upgraded = upgrade(facts, version, newCode, usedOutcomes, loaded)
    if ('next' in upgraded) return upgraded.next
    // An onUpgrade that the former code had too may repeat a rename (leftovers.ts). For a class,
    // class-upgrade.ts has checked that.
    const isRepeated = handles(version, 'onUpgrade') && !isClass(code)
    const checked = isRepeated
      ? unlessReverting(version, upgraded.outcome, {
          declared: [
            ...Object.keys(propertiesOf(loaded) ?? {}),
            ...fieldsOfOtherHandlers(code.source)
          ],
          source: code.source
        })
      : upgraded.outcome
    const sound = isClass(code)
      ? checked
      : unlessMisreadingState(version, checked, loaded, code.source)
    const outcome = withUpgradedFields(facts.key, version, sound)
    if (!outcome.ok) return failDeploy(outcome)
    usedOutcomes += upgraded.runs
    upgrades.push(outcome)
    edits.push({
      supersedes: dotsOf(facts, version),
      basis: { version, siblings: facts.record.siblings, isDeploy: true },
      content: asClaimed(
        request,
        contentOf(facts, version, outcome),
        latestOwnership(holders, version)
      )
    })
  }
  if (upgrades.some(({ decision }) => decision === 'refuse'))
    return { do: 'fail', failure: NOT_UPGRADED }
  const decided = { ...facts, outcomes: [loaded, ...upgrades] }
  const commit = (final: readonly Edit[]): Step =>
    commitPut(decided, final, { ...localChange(decided), quorum: facts.quorum })
  return afterDeployMerge({ ...facts, live, outcomes: outcomes.slice(usedOutcomes) }, edits, commit)
}

/** The live versions that the caller deploys to, or why it may not. */
function reachedVersions(facts: EventFacts<PutRequest>): readonly Sibling[] | Failure {
  const { request, live, options } = facts
  const withCode = live.filter(({ code }) => code !== undefined)
  const last = withCode.at(-1)
  if (last === undefined)
    return options.isOpenNetwork && live.length > 0
      ? OVER_PLAIN_VALUE
      : (deployRefusal(request, live) ?? live)
  const own = withCode.filter((version) => isCreator(facts, version, live))
  if (own.length === 0) return notCreator(facts, last, live, 'deploy to')
  const reached = options.isOpenNetwork && own.length < withCode.length ? own : live
  return deployRefusal(request, reached) ?? reached
}

/**
 * The deleted or expired versions whose code has failed to upgrade a concurrent write, if the
 * caller is their creator.
 */
function endedHolders(facts: EventFacts<PutRequest>): Sibling[] {
  return (facts.rivalry?.replaced ?? [])
    .map(({ successor }) => successor)
    .filter((ended) => isCreator(facts, ended, [ended]))
    .filter((ended) => deployRefusal(facts.request, [ended]) === undefined)
}

/** The versions that an earlier deploy has not reached, or could not upgrade (catch-up.ts). */
function leftBehind(
  { request, rivalry }: EventFacts<PutRequest>,
  holders: readonly Sibling[]
): Sibling[] {
  return (rivalry?.replaced ?? [])
    .filter(({ successor }) => holders.some(({ born }) => born === successor.born))
    .filter((replaced) => request.claim?.adopt === true || !needsAdoption(replaced))
    .map(({ version }) => version)
}

/**
 * Whether the version gets the new code. A plain value beside versions with code does not: a client
 * meant it as an update for them.
 */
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

function contentOf(
  facts: EventFacts<PutRequest>,
  { dot: _, timers, timerFailures, upgradeFailure, ...version }: Sibling,
  outcome: Succeeded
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
    ...upgradedTimers({ ...code, handlers }, outcome.timers, { code: version.code, timers }, facts),
    code: {
      ...code,
      handlers,
      ...trustOf(facts, handlers),
      ...defined({ removed }),
      ...(!isOrdered(request.key) &&
        deployerOf(facts, isSameCode ? version.code : undefined, handlers))
    },
    state,
    owner: caller.id,
    writtenAt: now
  }
}

/**
 * The user and the login claims that are stored with the code. They are the caller when the code
 * later upgrades a concurrent write (catch-up.ts).
 * @param same the stored code, if only its signature changes
 */
function deployerOf(
  { caller }: EventFacts,
  same: Code | undefined,
  handlers: readonly string[]
): Partial<Code> {
  if (same !== undefined)
    return defined({ deployer: same.deployer, deployerClaims: same.deployerClaims })
  if (!handlers.includes('onUpgrade')) return {}
  const claims = caller.login?.claims
  const deployerClaims = claims && claims.length <= DEPLOYER_CLAIMS_BYTES ? claims : undefined
  return defined({ deployer: caller.user, deployerClaims })
}

const OVER_PLAIN_VALUE: Failure = {
  code: 'REFUSED',
  message:
    'the key has a plain value, which on an open network anybody may have put, so it cannot become the state of your code. Delete the value first, or use another key'
}

const NOT_UPGRADED: Failure = {
  code: 'REFUSED',
  message:
    'the new code refused the state of the object: its onUpgrade returned null. Nothing was changed',
  details: { handler: 'onUpgrade' }
}
