// Upgrades one version of an object to the code of a class, in three runs of the sandbox:
//
//   [trial of the former code] ──► [trial of the new code] ──► [upgrade]
//
// A trial runs the constructor, to learn the fields and their initial values. Its rows, timers and
// sends are dropped, because they happened when the instance was created.
// dht/objects/src/classes/upgrade-plan.ts decides from both trials which fields are new.
import {
  type Code,
  classNameOf,
  encodeValue,
  type Failure,
  HEDGE_DECLINED,
  hasRunHandlers,
  NOT_THE_HANDLERS_FAULT,
  parseStub,
  plainStateOf,
  type Sibling
} from '@halley/model'
import { unlessReverting } from '../events/leftovers.ts'
import { declarationOfVersion, withNewNames } from '../events/renames.ts'
import type { Invocation, Outcome } from '../handlers/invocation.ts'
import { stateToUpgrade } from '../old-data/lost-progress.ts'
import { type EventFacts, invoke, orFailure, propertiesOf, type Step } from '../steps/step.ts'
import { MIGRATIONS_FIELD } from './migration-progress.ts'
import { restoreDroppedMigrations } from './migrations.ts'
import {
  type ClassFields,
  classFieldsOf,
  planUpgrade,
  TRIAL_PAYLOAD,
  upgradeInput
} from './upgrade-plan.ts'

export interface Upgraded {
  readonly outcome: Outcome
  /** How many of the event's outcomes the upgrade has used. */
  readonly runs: number
}

const TRIAL = {
  isTrial: true,
  payload: encodeValue(TRIAL_PAYLOAD),
  incoming: encodeValue({})
} as const

/**
 * The next run of the upgrade as a step of the event, or the upgrade's result.
 * @param from the index of the upgrade's first outcome
 */
export function classUpgrade(
  facts: EventFacts,
  version: Sibling,
  code: Omit<Code, 'handlers'>,
  from: number
): { readonly next: Step } | Upgraded {
  const step = nextUpgradeRun(facts.outcomes.slice(from), version, code)
  return 'outcome' in step ? step : { next: invoke(facts, step.code, 'upgrade', step.parts) }
}

/**
 * The run that follows those with these outcomes, or the result. A dry run of a deploy takes the
 * same steps, outside of any event. There are up to three runs, in this order:
 *
 * 1. `former`: a trial of the former code, if that is a class. It reports the former fields.
 * 2. `trial`: a trial of the new code. It reports the new fields and their initial values.
 * 3. `upgrade`: the new code upgrades the state, by a plan that compares the two.
 */
export function nextUpgradeRun(
  outcomes: readonly Outcome[],
  stored: Pick<Sibling, 'code' | 'state' | 'timers'>,
  code: Omit<Code, 'handlers'>
): { readonly code: Omit<Code, 'handlers'>; readonly parts: Partial<Invocation> } | Upgraded {
  const version = { ...stored, state: plainStateOf(stored) }
  const { code: formerCode } = version
  const hasFormer = formerCode !== undefined && isClass(formerCode)
  const [former, trial, upgrade] = hasFormer ? outcomes : [undefined, ...outcomes]
  // The parameter `runs` counts the runs of the new code. The former code's trial is added.
  const ended = (outcome: Outcome, runs: number): Upgraded => ({
    outcome,
    runs: runs + Number(hasFormer)
  })

  if (hasFormer && former === undefined) return { code: formerCode, parts: TRIAL }
  // The former code's trial ends the upgrade only if it failed for a temporary reason. Faulty or
  // missing former code must not block its replacement.
  if (
    former?.ok === false &&
    isTransient(former.failure) &&
    former.failure.details?.source !== 'gone'
  )
    return ended(former, 0)
  // Only the version's number changes.
  if (former?.ok && former.decision !== 'refuse' && formerCode && isSameCode(formerCode, code)) {
    // The state stays as it is, so the new code need not run at all.
    const { removed } = formerCode
    return ended({ ...former, state: version.state, ...(removed && { removed }) }, 0)
  }
  if (trial === undefined) return { code, parts: TRIAL }
  if (!trial.ok) return ended(trial, 1)

  // Both trials are over. Fields that `crdt.renamed` has renamed get their new names first
  // (../events/renames.ts), so that the plan counts them neither as new nor as removed.
  const fields = classFieldsOf(trial.reply)
  const before = former?.ok
    ? { fields: classFieldsOf(former.reply), declaration: former.declaration }
    : { fields: undefined, declaration: declarationOfVersion(stored) }
  const renamed = orFailure(() =>
    withNewNames(version.state, before, { fields, declaration: trial.declaration })
  )
  if ('code' in renamed) return ended({ ok: false, failure: renamed, usage: trial.usage }, 1)
  const { state: renamedState, fields: formerFields } = renamed
  const incoming = stateToUpgrade({ ...version, state: renamedState }, former)
  // A class that an older release has compiled may report no fields. Such a class plans the upgrade
  // itself.
  if (fields === undefined)
    return upgrade === undefined ? { code, parts: { incoming } } : ended(upgrade, 2)
  // The hidden progress of migrations is no field of the class, so the plan leaves it out.
  const { [MIGRATIONS_FIELD]: _, ...previous } = propertiesOf(renamed) ?? {}
  const { plan, removed } = planUpgrade(
    Object.keys(previous),
    formerCode?.removed,
    formerFields,
    fields
  )
  if (fields.failure !== undefined && plan.added.length > 0) {
    const message = `the new field ${plan.added[0]} has no initial value, because ${fields.failure}`
    return ended({ ok: false, failure: { code: 'HANDLER_THREW', message }, usage: trial.usage }, 1)
  }
  if (upgrade === undefined) {
    const state = upgradeInput(previous, trial.state, plan, fields)
    return { code, parts: { incoming, state, payload: encodeValue(plan) } }
  }
  // An onUpgrade that the former code had too may repeat a rename (../events/leftovers.ts).
  const isRepeated = formerFields?.hasOnUpgrade && fields.hasOnUpgrade
  const checked = isRepeated
    ? unlessReverting(renamed, upgrade, upgradeCodeOf(fields), upgradeCodeOf(formerFields))
    : upgrade
  return ended(
    restoreDroppedMigrations(incoming, checked.ok && removed ? { ...checked, removed } : checked),
    2
  )
}

function upgradeCodeOf({ valued, empty, assigned = [], upgradeSource = '' }: ClassFields) {
  return { declared: [...valued, ...empty, ...assigned], source: upgradeSource }
}

/**
 * Whether only the version's number changes, so that onUpgrade must not run again. That happens in
 * a rollback, for an instance that the bad version has not reached. Never true for a workflow's
 * run, because a run restarts and resumes through its upgrade.
 */
function isSameCode(former: Code, { source }: Pick<Code, 'source'>): boolean {
  const hash = parseStub(source)?.hash
  return (
    hash !== undefined &&
    hash === parseStub(former.source)?.hash &&
    !hasRunHandlers(former.handlers)
  )
}

export function isClass({ source }: Pick<Code, 'source'>): boolean {
  return (parseStub(source) ?? classNameOf(source)) !== undefined
}

/** Whether the failure is the node's or the cluster's, and not the code's. */
export function isTransient({ code }: Failure): boolean {
  return NOT_THE_HANDLERS_FAULT.has(code) || code === HEDGE_DECLINED
}

/**
 * The outcome without its effects, if it is that of a trial, or of an upgrade that was refused. The
 * event continues after both.
 */
export function withoutVoidEffects(
  { event, isTrial, local }: Invocation,
  outcome: Outcome
): Outcome {
  if (!outcome.ok) return outcome
  const isRefused = event === 'upgrade' && outcome.decision === 'refuse'
  if (isTrial !== true && !isRefused) return outcome
  const { replies, attached, sends, broadcasts, timers, ...quiet } = outcome
  return { ...quiet, deleteSelf: false, local: local ?? NO_LOCAL_STATE, localChanged: false }
}

const NO_LOCAL_STATE = encodeValue({})
