// Plans the upgrade of an instance to a new version of its class: which fields are new, renamed or
// lost. The node makes the plan, and the compiled class applies it. This file also has the types
// that the two exchange.
//
// A field that is absent from a state may be new, and need its initial value. Or it may be "used
// up": a method has deleted it, or set it to undefined, so it must stay absent. The state cannot
// tell which. So the node learns the fields of both versions from a dry run of each constructor (a
// "trial").
//
// An instance also remembers the fields that earlier upgrades took out of its class (`removed`).
// Example: version 1 has `balance = 100`, version 2 drops the field, and version 3 declares it
// again. Treating `balance` as new would silently reset it to 100, so the plan lists it as `lost`.
//
// An instance remembers its last 2,000 removed fields. If its old code is missing, as after an
// import from another cluster, fields that a method has cleared get their initial values again,
// unless they are optional. If an instance has no rows and the edit removes no field, a former
// accessor or a returning field gets its initial value, with a warning.
import {
  decodeValue,
  type EncodedValue,
  encodeValue,
  HIGHEST_OBJECT_LIMITS,
  mayHave,
  PLAIN_VALUE_BYTES,
  REMOVED_FIELDS,
  type RemovedFields
} from '@halley/model'

/** The payload of an upgrade that only runs the constructor. Its reply is the ClassFields. */
export const TRIAL_PAYLOAD = 'halley.construct'

export interface ClassFields {
  /** The fields that get an initial value. */
  readonly valued: readonly string[]
  /** The fields that are declared without an initial value. */
  readonly empty: readonly string[]
  /** The fields that may be absent, according to the source of the class. */
  readonly optional: readonly string[]
  /** The accessors that have a setter. They keep a value somewhere else, such as in a row. */
  readonly setters?: readonly string[]
  /** Whether the author has written an onUpgrade or a migration. */
  readonly hasOnUpgrade?: boolean
  /** The beginning of that onUpgrade's text (../events/leftovers.ts). */
  readonly upgradeSource?: string
  /** The fields that other methods assign to. They are in use even if they are not declared. */
  readonly assigned?: readonly string[]
  /** Why the trial yielded no initial values, if it failed. */
  readonly failure?: string
}

/** The payload of the upgrade itself. */
export type UpgradePlan = {
  /** All fields of the new version. */
  readonly fields: string[]
  /** The new fields, which get their initial values. */
  readonly added: string[]
  readonly renamed: [from: string, to: string][]
  /**
   * The fields that are declared again after an earlier upgrade removed their values. The upgrade
   * fails unless onUpgrade sets them.
   */
  readonly lost: string[]
  /**
   * The fields that were accessors in the former version. The upgrade fails unless onUpgrade sets
   * them.
   */
  readonly converted: string[]
  /**
   * The fields in `lost` and `converted` whose old value cannot have moved to another field,
   * because no field leaves the class. If the instance has no rows either, these do not fail the
   * upgrade: they get their initial values, with a warning.
   */
  readonly unkept: string[]
}

/** Undefined if the reply is not that of a trial. */
export function classFieldsOf(reply: EncodedValue | undefined): ClassFields | undefined {
  const given = { ...(reply && (decodeValue(reply, 'the reply') as object)) } as ClassFields
  const { valued, empty, optional, setters = [], hasOnUpgrade, upgradeSource, failure } = given
  const isNames = (list: unknown): boolean =>
    Array.isArray(list) && list.every((name) => typeof name === 'string')
  if (![valued, empty, optional, setters].every(isNames)) return undefined
  return {
    valued,
    empty,
    optional,
    setters,
    hasOnUpgrade: hasOnUpgrade === true,
    ...(typeof upgradeSource === 'string' && { upgradeSource }),
    ...(given.assigned && isNames(given.assigned) && { assigned: given.assigned }),
    ...(typeof failure === 'string' ? { failure } : {})
  }
}

/**
 * The `this` of the upgrade: the initial values of the new fields, and for an onUpgrade a copy of
 * the previous state. The node makes that copy, because the sandbox does not charge for its input.
 * A handler that copied a large state would run out of instructions.
 */
export function upgradeInput(
  previous: Readonly<Record<string, unknown>>,
  initial: EncodedValue,
  { added, unkept }: UpgradePlan,
  { hasOnUpgrade }: ClassFields
): EncodedValue {
  const values = Object.entries(decodeValue(initial, 'the state', PLAIN_VALUE_BYTES) ?? {})
  const fresh = Object.fromEntries(
    values.filter(([field]) => [...added, ...unkept].includes(field))
  )
  const encoded = (state: object) => encodeValue(state, 'the state', Number.POSITIVE_INFINITY)
  const both = hasOnUpgrade ? encoded({ ...previous, ...fresh }) : undefined
  // The sandbox accepts no larger state. The handler then has to make the copy.
  return both !== undefined && both.length <= HIGHEST_OBJECT_LIMITS.stateBytes
    ? both
    : encoded(fresh)
}

/** The name without the `#` or `_` that marks it as private. */
const bare = (field: string): string => field.replace(/^[#_]/, '')

/**
 * The fields that have only changed their visibility, as from `count` to `#count` or `_count`. They
 * keep their values. A value moves to one name only: the last of `next` that fits.
 */
export function renamedFields(
  former: readonly string[],
  next: readonly string[]
): UpgradePlan['renamed'] {
  // The fields that only the first list has, by their bare names.
  const only = (these: readonly string[], others: readonly string[]) =>
    new Map(these.filter((field) => !others.includes(field)).map((field) => [bare(field), field]))
  const gone = only(former, next)
  return [...only(next, former)].flatMap(([name, to]): UpgradePlan['renamed'] => {
    const from = gone.get(name)
    return from === undefined ? [] : [[from, to]]
  })
}

/**
 * The values of an instance that move to another name: to a field, or to a new setter.
 * @param wasKnown whether the instance has had a field of this name
 */
function renamedValues(
  stored: readonly string[],
  former: ClassFields | undefined,
  next: ClassFields,
  wasKnown: (field: string) => boolean
): UpgradePlan['renamed'] {
  const fields = [...next.valued, ...next.empty]
  const formerFields = former === undefined ? stored : [...former.valued, ...former.empty]
  // If a renamed value fits two names, `renamedFields` takes the later. So names that the instance
  // has had come first, and keep their own values.
  const targets = [...fields.filter(wasKnown), ...fields.filter((field) => !wasKnown(field))]
  const toFields = renamedFields(formerFields, targets).filter(
    ([from]) => stored.includes(from) || former?.valued.includes(from)
  )
  // A stored field may also be renamed to a new setter, as from `_count` to `set count`.
  const unmoved = formerFields.filter(
    (field) => stored.includes(field) && !toFields.some(([from]) => from === field)
  )
  const newSetters = (next.setters ?? []).filter((name) => !former?.setters?.includes(name))
  const toSetters = renamedFields(unmoved, [...fields, ...newSetters]).filter(([, to]) =>
    newSetters.includes(to)
  )
  return [...toFields, ...toSetters]
}

/**
 * Returns the plan, and the removed fields that the instance remembers afterwards. Three phases:
 * find the renamed fields; classify each other field that has an initial value as added, lost,
 * converted or left alone; then update the list of removed fields.
 * @param stored the names in the instance's state
 * @param former the fields of the instance's present version. Undefined if the code of that version
 *   is gone. A field then counts as new unless it is optional.
 */
export function planUpgrade(
  stored: readonly string[],
  removed: RemovedFields | undefined,
  former: ClassFields | undefined,
  next: ClassFields
): { readonly plan: UpgradePlan; readonly removed: RemovedFields | undefined } {
  // For each removed field: whether it had a value when it left the class, or was used up.
  const hadValues = new Map(removed?.fields.map(({ name, hadValue }) => [name, hadValue]))
  const fields = [...next.valued, ...next.empty]
  const formerFields = former === undefined ? stored : [...former.valued, ...former.empty]
  // Phase 1: find the renamed fields.
  const wasKnown = (field: string): boolean => stored.includes(field) || hadValues.has(field)
  const renamed = renamedValues(stored, former, next, wasKnown)
  const isRenamedTo = (field: string): boolean => renamed.some(([, to]) => to === field)
  const goneSetters = (former?.setters ?? [])
    .filter((name) => !next.setters?.includes(name))
    .map(bare)
  const plan: UpgradePlan = { fields, added: [], renamed, lost: [], converted: [], unkept: [] }
  // A field that leaves the class may hold the value of one that returns. Example: an onUpgrade
  // moved `name` to `title`, and this upgrade rolls that back.
  const isAnyLeaving =
    former === undefined ||
    [...stored, ...formerFields].some(
      (name) => !fields.includes(name) && !renamed.some(([from]) => from === name)
    )
  /**
   * Lists a field that has lost its value. It is `unkept` if no other field can hold that value.
   */
  const listIn = (list: string[], field: string): void => {
    list.push(field)
    if (!isAnyLeaving) plan.unkept.push(field)
  }
  /** The names that a field may have had, with any visibility. */
  const namesOf = (field: string): string[] => [
    field,
    ...['', '#', '_'].map((prefix) => prefix + bare(field)).filter((name) => !fields.includes(name))
  ]
  // Phase 2: classify the fields that have an initial value, but no value in this instance:
  //   it had a value when an earlier version removed it   `lost`, unless the class allows it to be
  //                                                       empty
  //   it was removed while it was empty                   it stays empty
  //   it replaces a setter                                `converted`
  //   otherwise                                           `added`
  for (const field of next.valued) {
    const isPresent = formerFields.includes(field) || stored.includes(field) || isRenamedTo(field)
    // The name under which the field may have been removed earlier.
    const oldName = isPresent
      ? field
      : (namesOf(field).find((name) => hadValues.has(name)) ?? field)
    // The state still has the value under that earlier name, so it moves to the field.
    if (oldName !== field && stored.includes(oldName)) renamed.push([oldName, field])
    // Undefined if the field was never removed.
    const hadValue = hadValues.get(oldName)
    hadValues.delete(oldName)
    // The field keeps its value, or stays used up.
    if (stored.includes(field) || former?.valued.includes(field) || isRenamedTo(field)) continue
    const isOptional = next.optional.includes(field)
    // Undefined if the former version is unknown.
    const wasDeclared = former?.empty.some((name) => namesOf(field).includes(name))
    if (hadValue && !isOptional && !wasDeclared) listIn(plan.lost, field)
    // A field that was removed earlier is not new. Nor is an optional one, unless the former
    // version is known to have lacked it.
    const isNew = hadValue === undefined && (!isOptional || wasDeclared === false)
    if (!isNew) continue
    if (goneSetters.includes(bare(field))) listIn(plan.converted, field)
    // Stored code may have further removed names only in a Bloom filter. A match may be a false
    // positive, so the field is listed as `lost`, and the author decides in onUpgrade.
    else if (mayHave(removed?.filter, field)) plan.lost.push(field)
    else plan.added.push(field)
  }
  // Phase 3: remember the fields that lose their initial value or leave the class.
  const moved = new Map(renamed)
  for (const from of moved.keys()) hadValues.delete(from)
  for (const field of former?.valued ?? []) {
    const name = moved.get(field) ?? field
    if (!next.valued.includes(name)) hadValues.set(name, stored.includes(field))
  }
  const remembered = Array.from(hadValues, ([name, hadValue]) => ({ name, hadValue })).slice(
    -REMOVED_FIELDS
  )
  const isEmpty = remembered.length === 0 && removed?.filter === undefined
  return { plan, removed: isEmpty ? undefined : { ...removed, fields: remembered } }
}
