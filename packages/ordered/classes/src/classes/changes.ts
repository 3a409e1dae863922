// Computes what a deploy tells its author: the methods that clients can now call, and warnings
// about the step from one version to the next.
//
// The node compares the versions, because only it has the former code. It runs their constructors
// as trials, whose effects are dropped (dht/objects/src/classes/class-upgrade.ts). A constructor
// that fails there, for example without a signed-in caller, shows nothing.
import { withCurrentUpgrade } from '@halley/aso/construction'
import {
  decodeValue,
  encodeValue,
  type Failure,
  hasReads,
  NO_ATTACHMENTS,
  orderedKey,
  PLAIN_VALUE_BYTES,
  sha256,
  unlessInvalid,
  warningsIn
} from '@halley/model'
import {
  type ClassFields,
  classFieldsOf,
  hasMigrations,
  type Invocation,
  migrationProgressOf,
  planUpgrade,
  type Succeeded,
  TRIAL_PAYLOAD,
  type UpgradePlan,
  upgradeInput,
  withNewNames
} from '@halley/objects'
import type { ClassView } from './api.ts'
import type { ClassParts } from './parts.ts'
import type { Description } from './record.ts'

export interface Version extends Description {
  /** Undefined if the cluster cannot supply it. */
  readonly code: string | undefined
}

/** A version whose constructor has run. */
interface Tried {
  readonly outcome: Succeeded
  /**
   * The `valued` fields get an initial value, the `empty` ones are declared without one, and the
   * `optional` ones may be absent.
   */
  readonly fields: ClassFields
  upgrade(given: Partial<Invocation>): Promise<Succeeded | Failure | undefined>
}

/** @param former undefined for a new class */
export async function changesOf(
  parts: ClassParts,
  name: string,
  former: Version | undefined,
  next: Version & { readonly code: string }
): Promise<Pick<ClassView, 'newMethods' | 'warnings'>> {
  const methodsOf = ({ methods, queries = [] }: Version) =>
    [...methods, ...queries].map((method) => method.name)
  const newMethods = without(methodsOf(next), methodsOf(former ?? next))
  const closed = without(methodsOf(former ?? next), methodsOf(next))
  // The author has already had the bundler's warnings about the former version.
  const warnings = without(warningsIn(next.code), warningsIn(former?.code ?? ''))
  if (next.code.includes('.webhook(') && !former?.code?.includes('.webhook('))
    warnings.push(...(parts.closedPaths?.(name) ?? []))
  if (!next.ordered && hasReads(next.code))
    warnings.push(
      'comet.object fails in an always-writable class; only ordered ones can read other instances'
    )
  if (closed.length > 0)
    warnings.push(
      `clients can no longer call ${closed.join(', ')}; if some still do, or runs that have begun, deploy the code that has ${closed.length === 1 ? 'it' : 'them'} again`
    )
  if (former === undefined || former.code === next.code) return { newMethods, warnings }
  const [before, after] = [await tried(parts, name, former), await tried(parts, name, next)]
  if (before !== undefined && after !== undefined)
    warnings.push(
      ...addedEffects(before.outcome, after.outcome),
      ...removedHandlers(ownHandlers(before.outcome, former), ownHandlers(after.outcome, next)),
      ...removedMigrations(before.outcome, after.outcome),
      ...(await fieldWarnings(before, after))
    )
  return { newMethods, warnings }
}

/**
 * Warns of new methods in a canary. A client, or an upgraded instance, may call them on an instance
 * outside the canary, which lacks them. Only reads use an upgraded copy.
 */
export function shareWarnings(
  newMethods: readonly string[] = [],
  { percent, methods, isWorkflow }: Pick<ClassView, 'percent' | 'methods' | 'isWorkflow'>
): string[] {
  const added = newMethods.filter((name) => methods.some((method) => method.name === name))
  if (percent === 100 || isWorkflow || added.length === 0) return []
  return [
    `instances outside the share lack ${added.join(', ')}, so calls and messages that use that fail for them; deploy new methods to all instances before the code that uses them`
  ]
}

/**
 * Runs the constructor of a version. Undefined if its code is gone, or does not tell its fields.
 */
export async function tried(
  { self, wall, evaluate, isPrivate }: ClassParts,
  name: string,
  { code, ordered }: Pick<Version, 'code' | 'ordered'>
): Promise<Tried | undefined> {
  if (code === undefined) return undefined
  const source = withCurrentUpgrade(code)
  const key = `${name}/trial`
  const upgrade: Tried['upgrade'] = async (given) => {
    const outcome = await evaluate({
      ...(isPrivate && { isDeployed: true }),
      ...(ordered ? { key: orderedKey(key), attachments: NO_ATTACHMENTS } : { key }),
      ...{ source, hash: sha256(source), event: 'upgrade', isTrial: true, caller: { id: self } },
      ...{ time: wall(), seed: () => name, ...given }
    })
    if (!outcome.ok) return outcome.failure
    return 'chain' in outcome ? undefined : outcome
  }
  const outcome = await upgrade({ payload: encodeValue(TRIAL_PAYLOAD), incoming: encodeValue({}) })
  if (outcome === undefined || !('ok' in outcome)) return undefined
  const fields = classFieldsOf(outcome.reply)
  return fields && { outcome, fields, upgrade }
}

function addedEffects(before: Succeeded, after: Succeeded): string[] {
  const timersOf = ({ timers = [] }: Succeeded) =>
    timers.flatMap(({ type, name }) => (type === 'set' ? `the timer ${name}` : []))
  const hasMore = (kind: 'attached' | 'sends') =>
    (after[kind]?.length ?? 0) > (before[kind]?.length ?? 0)
  const added = [
    ...without(timersOf(after), timersOf(before)),
    ...(hasMore('attached') ? ['rows'] : []),
    ...(hasMore('sends') ? ['messages or webhooks'] : [])
  ]
  if (added.length === 0) return []
  return [
    `what the constructor now adds (${added.join(', ')}) reaches only new instances; for existing ones, add it in onUpgrade`
  ]
}

/**
 * The handlers that the author has written. A class with migrations gets an onTimer for their
 * timer, which is left out: an upgrade clears that timer when the migrations are gone.
 */
function ownHandlers({ handlers }: Succeeded, { code = '' }: Version): readonly string[] {
  return hasMigrations(code) && !/\bonTimer\(/.test(code)
    ? without(handlers, ['onTimer'])
    : handlers
}

function removedHandlers(before: readonly string[], after: readonly string[]): string[] {
  const advice: Record<string, string> = {
    onTimer:
      'timers that are set keep failing; clear them in onUpgrade with comet.clearTimer(name)',
    onAnswer: 'answers to earlier sends fail; keep an empty onAnswer until they have arrived'
  }
  return without(before, after).flatMap((handler) =>
    handler in advice ? `${handler} is gone, so ${advice[handler]}` : []
  )
}

function removedMigrations(before: Succeeded, after: Succeeded): string[] {
  const namesIn = ({ state }: Succeeded) => Object.keys(migrationProgressOf(state) ?? {})
  return without(namesIn(before), namesIn(after)).map(
    (name) =>
      `the migration ${name} is gone, and the rows that it has changed stay so; if it returns it takes no row again, so rows that get the old shape meanwhile need a migration with another name`
  )
}

async function fieldWarnings(former: Tried, after: Tried): Promise<string[]> {
  const declared = ({ fields, outcome }: Tried) => ({ fields, declaration: outcome.declaration })
  // The former version's fields first get the names that `crdt.renamed()` gives them, so that such
  // a field does not look like one removed and one added.
  const renamed = unlessInvalid(() =>
    withNewNames(former.outcome.state, declared(former), declared(after))
  )
  if (renamed?.fields === undefined)
    return ['crdt.renamed() would replace a field that instances have, so their upgrades fail']
  const before = {
    ...former,
    fields: renamed.fields,
    outcome: { ...former.outcome, state: renamed.state }
  }
  const { plan } = planUpgrade(before.fields.valued, undefined, before.fields, after.fields)
  const optional = plan.added.filter((field) => after.fields.optional.includes(field))
  const { deleted = [], mistake } = await lossesOf(before, after, plan)
  return [
    ...(mistake ? [`an instance with the initial values keeps its version: ${mistake}`] : []),
    ...optional.map(
      (field) =>
        `existing instances get the initial value of the new optional field ${field}; if they should not, delete it in onUpgrade`
    ),
    ...deleted.map((field) =>
      plan.fields.includes(field)
        ? `onUpgrade leaves instances without the field ${field}; if it should, declare the field as optional`
        : `${causeOfLoss(field, plan, after.fields)}, so a rollback would fail or reset it for upgraded instances; to go back, deploy the earlier code with an onUpgrade that sets it`
    )
  ]
}

function causeOfLoss(
  field: string,
  plan: UpgradePlan,
  { hasOnUpgrade, setters }: ClassFields
): string {
  return hasOnUpgrade && !setters?.includes(new Map(plan.renamed).get(field) ?? field)
    ? `onUpgrade deletes the field ${field}`
    : `the field ${field} is now an accessor`
}

/**
 * The fields that a new instance of `from` needs, and loses in the upgrade to `to`, or the mistake
 * for which that is refused. The upgrade is run only if the declarations leave some at risk.
 */
async function lossesOf(
  from: Tried,
  to: Tried,
  plan: UpgradePlan
): Promise<{ deleted?: string[]; mistake?: string }> {
  const moved = plan.renamed
    .filter(([, name]) => plan.fields.includes(name))
    .map(([field]) => field)
  // A field that both versions declare can only be lost through an onUpgrade.
  const safe = to.fields.hasOnUpgrade
    ? [...to.fields.empty, ...to.fields.optional.filter((field) => plan.fields.includes(field))]
    : plan.fields
  const atRisk = without(from.fields.valued, [...safe, ...moved, ...from.fields.optional])
  if (atRisk.length === 0) return {}
  const upgraded = await to.upgrade({
    incoming: from.outcome.state,
    state: upgradeInput({}, to.outcome.state, plan, to.fields),
    payload: encodeValue(plan)
  })
  if (upgraded === undefined) return {}
  if (!('ok' in upgraded)) {
    // An onUpgrade that throws may only have missed the data of a real instance.
    const message = String(upgraded.details?.thrownMessage)
    return /^onUpgrade (?:left|returned) /.test(message) ? { mistake: message } : {}
  }
  const state = decodeValue(upgraded.state, 'the state', PLAIN_VALUE_BYTES)
  return { deleted: without(atRisk, Object.keys(state ?? {})) }
}

function without(names: readonly string[], others: readonly string[]): string[] {
  return names.filter((name) => !others.includes(name))
}
