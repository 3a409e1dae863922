// Upgrades one version of a single object to new code, for a deploy (deploy.ts) or for a write that
// was concurrent with one (catch-up.ts). It runs onUpgrade, or else loads the code with the old
// state.
import {
  type Code,
  CRDT_MARK,
  type Failure,
  NO_USAGE,
  plainStateOf,
  renamedState,
  type Sibling
} from '@halley/model'
import { hasDeployedLimits } from '../budgets/trust.ts'
import { classUpgrade, isClass, type Upgraded } from '../classes/class-upgrade.ts'
import type { Outcome } from '../handlers/invocation.ts'
import { tooLargeForHandlers } from '../steps/size-limits.ts'
import { type EventFacts, invoke, orFailure, propertiesOf, type Step } from '../steps/step.ts'
import { declarationOfVersion } from './renames.ts'

/**
 * The next run, or the result.
 * @param at the index of the upgrade's first outcome
 * @param loaded the outcome of loading the code, if the event has it already
 */
export function upgrade(
  facts: EventFacts,
  version: Sibling,
  code: Code,
  at: number,
  loaded?: Outcome
): { readonly next: Step } | Upgraded {
  const plain = plainStateOf(version)
  const former = version.code
  // With the same code, the deploy only adds a signature or the mark `isDeployed`, so no upgrade
  // runs.
  const isSameCode = former?.hash === code.hash
  const { limits, deployedLimits } = facts.options
  const { stateBytes } = (hasDeployedLimits(facts, code.source) && deployedLimits) || limits
  // A plain value that gets code may be larger than a handler's state may be.
  const failure = former === undefined ? tooLargeForHandlers(plain, stateBytes) : undefined
  if (failure !== undefined) return { next: { do: 'fail', failure } }
  if (isClass(code) && !isSameCode) return classUpgrade(facts, version, code, at)
  // Only loading the code shows its crdt types, which may rename fields.
  const needsLoad = loaded === undefined && code.handlers.includes(CRDT_MARK)
  // The number of runs before the upgrade's own.
  const loads = needsLoad ? 1 : 0
  const types = needsLoad ? facts.outcomes[at] : loaded
  if (needsLoad && types === undefined) return { next: invoke(facts, code, 'load', {}) }
  if (types?.ok === false) return { outcome: types, runs: loads }
  const outcome = facts.outcomes[at + loads]
  if (outcome !== undefined) return { outcome, runs: loads + 1 }
  const state = orFailure(() =>
    renamedState(plain, declarationOfVersion(version), types?.declaration)
  )
  if ('code' in state)
    return { outcome: { ok: false, failure: state, usage: NO_USAGE }, runs: loads }
  const hasProperties = propertiesOf({ state }) !== undefined
  // The sandbox lays `state` over the code's initial data, so `this` begins as it would without an
  // onUpgrade.
  if (code.handlers.includes('onUpgrade') && !isSameCode)
    return {
      next: invoke(facts, code, 'upgrade', { incoming: state, ...(hasProperties && { state }) })
    }
  if (former === undefined && !hasProperties)
    return { next: { do: 'fail', failure: STATE_NOT_AN_OBJECT } }
  return { next: invoke(facts, code, 'load', { state }) }
}

const STATE_NOT_AN_OBJECT: Failure = {
  code: 'CODE_INVALID',
  message:
    'there is a value without named properties, which cannot be the state of an object: give the new code an onUpgrade(previous) that makes one of it'
}
