// The record of one class in the catalog (catalog.ts), and the pure functions by which deploys,
// rollbacks and imports change it.
//
// A rollout gives the latest version to `percent` of the instances (a canary, or "share"), chosen
// by the hash of their keys. The rest keep the `stable` version. A sweep upgrades idle instances in
// the background (sweep.ts). While a rollout is paused, `stable` is the target of all instances. No
// instance ever goes back, so those that have the latest version keep it.
// Instead of the class's source, an instance stores a "stub" with the version's number and hash.
// A version's `trial` is what its deploy observed when it upgraded copies of some instances. An
// undo (`halley undo`) holds the calls while it restores data.

import { defined } from '@halley/basics'
import { HalleyError, invalidRequest } from '@halley/local-client'
import { type ClassVersion, isInShare, sha256, stubOf } from '@halley/model'
import type { ClassView, FailedUpgrade, Migrating, VersionView } from './api.ts'

export interface ClassRecord
  extends Omit<ClassView, 'name' | 'state' | 'stalled' | 'migrating' | 'newMethods' | 'warnings'> {
  /**
   * A removed class keeps its latest version, so that a new class of that name continues the count.
   */
  readonly state: ClassView['state'] | 'removed'
  /** The instances that the last sweep failed to upgrade. */
  readonly failures: readonly FailedUpgrade[]
  /**
   * The progress of an unfinished sweep. It counts only for the rollout that it names
   * (`rolloutOf`).
   */
  readonly progress?: Progress & { readonly rollout: string }
  readonly stall?: Stall
  /** The migrations that the sweep of the named rollout waits for. */
  readonly migrating?: Migrating & { readonly rollout: string }
  /**
   * Until a rollout to all instances has ended: the version that becomes `stable` again if it is
   * paused.
   */
  readonly former?: number
  /**
   * The code before the last deploy, for the rollback of its release. A stored record may lack it.
   */
  readonly previous?: Running
  /** Counts how often the sweep of this version was begun again (arrivals.ts). */
  readonly round?: number
  /** The sweep of this round waits for an import. */
  readonly isImporting?: boolean
  /**
   * Encrypts the cursors of filtered queries (index-cursors.ts). The first node that needs it adds
   * it.
   */
  readonly cursorSecret?: string
  /** An undo holds back the calls until this time, in milliseconds since 1970. */
  readonly heldUntil?: number
  /**
   * The node that first deployed a class without an owner. A stored record may lack both
   * (../old-data/creators.ts).
   */
  readonly creator?: string
  /**
   * Set on a class with an owner. Nodes of the previous release check the owner of a class that
   * they store, and send its proof, only if this is set.
   */
  readonly isGuarded?: true
  /**
   * The nodes through which the creator imports instances, and until when, in milliseconds
   * since 1970.
   */
  readonly importers?: Readonly<Record<string, number>>
}

/**
 * The code that a class runs: `hash` is its stable code, and `share` the hash of its canary, which
 * `percent` of the instances get.
 */
export interface Running {
  readonly hash: string
  readonly share?: string
  readonly percent?: number
}

/** Why the sweep of a rollout cannot finish. */
export interface Stall {
  readonly rollout: string
  readonly reason: string
}

/** What the passes of some nodes over the instances have found. */
interface Progress {
  readonly nodes: readonly string[]
  /** The nodes or groups that none of them could list. */
  readonly missing: readonly string[]
  /** The versions that instances still have. */
  readonly inUse: readonly number[]
  readonly failures: readonly FailedUpgrade[]
}

export const MAX_REPORTED_FAILURES = 20

/** What the code of a class says about itself. */
export type Description = Pick<ClassView, 'ordered' | 'isWorkflow' | 'methods' | 'queries'> &
  Pick<VersionView, 'indexes' | 'hasGrace'>

/** Versions that stay available for a rollback, although no instance has them. */
const KEPT_VERSIONS = 10

export function isClassRecord(value: unknown): value is ClassRecord {
  const record = { ...(value as Partial<ClassRecord>) }
  const {
    ordered,
    versions,
    percent,
    stable,
    methods,
    state,
    failures,
    progress,
    stall,
    migrating
  } = record
  const {
    queries = [],
    owner = '',
    cursorSecret = '',
    firstVersion = 1,
    round = 1,
    heldUntil = 0
  } = record
  const isList = <T>(
    list: readonly T[] | undefined,
    isItem: (item: Partial<T>) => boolean
  ): boolean => Array.isArray(list) && list.every((item) => isItem({ ...item }))
  const isNumber = (number: unknown): boolean =>
    Number.isInteger(number) && Number(number) >= 1 && Number(number) < 2 ** 40
  const isVersion = ({ version, hash, trial }: Partial<VersionView>): boolean =>
    isNumber(version) &&
    typeof hash === 'string' &&
    /^[0-9a-f]{64}$/.test(hash) &&
    (trial === undefined || [trial?.from, trial?.changes].every(Array.isArray))
  return (
    typeof ordered === 'boolean' &&
    typeof owner === 'string' &&
    typeof (record.creator ?? '') === 'string' &&
    typeof cursorSecret === 'string' &&
    typeof heldUntil === 'number' &&
    [percent, stable, firstVersion, round, versions?.length].every(isNumber) &&
    (!stall || typeof stall.reason === 'string') &&
    (!migrating || [migrating.instances, migrating.failing].every(Number.isInteger)) &&
    ['current', 'upgrading', 'removing', 'removed'].some((known) => known === state) &&
    isList(versions, isVersion) &&
    [methods, queries].every((list) =>
      isList(list, ({ name, parameters }) => typeof name === 'string' && Array.isArray(parameters))
    ) &&
    [failures, ...(progress ? [progress.failures] : [])].every((list) =>
      isList(list, ({ id }) => typeof id === 'string')
    ) &&
    (!progress || [progress.nodes, progress.missing, progress.inUse].every(Array.isArray))
  )
}

export function latestOf({ versions }: Pick<ClassView, 'versions'>): VersionView {
  return versions.at(-1) as VersionView
}

/** The latest version and, during a rollout to a share, the stable one. */
export function servingVersionsOf(record: ClassRecord): VersionView[] {
  return record.versions.filter((one) => one === latestOf(record) || one.version === record.stable)
}

export function runningOf(view: Pick<ClassView, 'versions' | 'stable' | 'percent'>): Running {
  const { versions, stable, percent } = view
  const hash = versions.find(({ version }) => version === stable)?.hash ?? ''
  return percent < 100 ? { hash, share: latestOf({ versions }).hash, percent } : { hash }
}

/** Whether the sweep has offered the latest version to every instance. */
export function isSwept({ state, percent, isPaused }: ClassRecord): boolean {
  return state === 'current' && percent === 100 && !isPaused
}

/**
 * The hold on calls (`heldUntil`), to copy into a new record. A hold outlasts the deploys and
 * imports of its undo, and is never taken from an imported file.
 */
function holdOf(record: ClassRecord | undefined): Pick<ClassRecord, 'heldUntil'> {
  return defined({ heldUntil: record?.heldUntil })
}

export function lapsedHold(name: string): HalleyError {
  return new HalleyError(
    'CONFLICT',
    `the hold on the calls of ${name} has run out, so it may have new writes`
  )
}

export function takesCalls(
  record: ClassRecord | undefined
): record is ClassRecord & { state: 'current' | 'upgrading' } {
  return record?.state === 'current' || record?.state === 'upgrading'
}

/** Undefined if the name is free. */
export function unlessRemoved(record: ClassRecord | undefined): ClassRecord | undefined {
  return record?.state === 'removed' ? undefined : record
}

/** The version that an instance should have at least. */
export function targetOf(record: ClassRecord, key: string): ClassVersion {
  const { versions, percent, stable, isPaused } = record
  const getsLatest = !isPaused && isInShare(key, percent)
  const { version, hash } =
    (getsLatest ? undefined : versions.find((one) => one.version === stable)) ?? latestOf(record)
  return { version, hash }
}

/**
 * Returns a function that finds an instance's version from the hashes of its stubs, or undefined if
 * the object is not an instance. An always-writable instance has a stub for each of its siblings,
 * and the lowest version counts.
 */
export function versionReader(
  record: ClassRecord
): (codeHashes: readonly string[]) => number | undefined {
  const byStub = new Map(
    record.versions.map((version) => [sha256(stubOf(version)), version.version])
  )
  return (codeHashes) => {
    const found = codeHashes.flatMap((hash) => byStub.get(hash) ?? [])
    return found.length === 0 ? undefined : Math.min(...found)
  }
}

/** The record after a deploy. @throws HalleyError CODE_INVALID, REQUEST_INVALID */
export function deployed(
  before: ClassRecord | undefined,
  { ordered, isWorkflow, methods, queries, indexes, hasGrace }: Description,
  given: Pick<VersionView, 'hash' | 'deployedAt' | 'trial'>,
  percent: number
): ClassRecord {
  const version = before === undefined ? 1 : latestOf(before).version + 1
  const added = { version, ...given, ...defined({ indexes, hasGrace }) }
  const described = { ...holdOf(before), ordered, methods, ...defined({ isWorkflow, queries }) }
  if (before === undefined || before.state === 'removed')
    return {
      ...described,
      ...(before && { firstVersion: version }),
      versions: [added],
      percent: 100,
      stable: version,
      state: 'current',
      failures: []
    }
  if (before.state === 'removing')
    throw invalidRequest('the class is being removed; deploy it when it is gone')
  if (before.isWorkflow !== isWorkflow)
    throw new HalleyError(
      'CODE_INVALID',
      `this is the name of a ${isWorkflow ? 'class' : 'workflow'}; deploy the ${isWorkflow ? 'workflow' : 'class'} under another name`
    )
  if (before.ordered !== ordered) {
    const message = `the instances of this class are ${before.ordered ? 'ordered' : 'always-writable'}, and cannot change their kind. Add "static ordered = ${before.ordered}" to the class, or deploy it under another name`
    throw new HalleyError('CODE_INVALID', message)
  }
  const isKnownVersion = latestOf(before).hash === given.hash
  // Deploying the same code can only widen its canary, because no instance goes back. A paused
  // version spreads only after a resume.
  if (isKnownVersion && (percent <= before.percent || before.isPaused)) return before
  // A canary that is replaced keeps its share in `percent`, so that a rollback can skip it.
  const replaced = { ...latestOf(before), ...(before.percent < 100 && { percent: before.percent }) }
  const versions = isKnownVersion
    ? before.versions
    : [...before.versions.slice(0, -1), replaced, added]
  const stable = percent === 100 ? latestOf({ versions }).version : before.stable
  const { owner, creator, cursorSecret, firstVersion } = before
  return {
    ...described,
    ...defined({ owner, creator, cursorSecret, firstVersion }),
    versions,
    percent,
    stable,
    ...(percent === 100 && { former: formerOf(before) ?? before.stable }),
    // A later rollback must not bring back a canary that is paused, or whose code is the very code
    // that it rolls back. Such a canary is left out of `previous`.
    previous: runningOf(before.isPaused || isKnownVersion ? { ...before, percent: 100 } : before),
    state: 'upgrading',
    failures: []
  }
}

/**
 * The version before a rollout that has not reached all instances. Undefined if there is no such
 * rollout.
 */
function formerOf({ percent, isPaused, stable, state, former }: ClassRecord): number | undefined {
  if (percent < 100 || isPaused) return stable
  return state === 'upgrading' ? former : undefined
}

/** The record with its rollout paused. @throws HalleyError REQUEST_INVALID */
export function paused(name: string, record: ClassRecord): ClassRecord {
  if (record.isPaused) return record
  const stable = formerOf(record)
  if (stable !== undefined) return { ...record, stable, isPaused: true }
  const message = `the class ${name} has no rollout in progress; "halley undo" and "halley class rollback" take back one that has ended`
  throw invalidRequest(message)
}

export function resumed(record: ClassRecord): ClassRecord {
  const { isPaused, ...rest } = record
  if (!isPaused) return record
  // A rollout to all instances makes the latest version `stable` again, which undoes `paused`.
  const whole = record.percent === 100 && {
    stable: latestOf(record).version,
    former: record.stable
  }
  return reopened({ ...rest, ...whole }, false)
}

/**
 * The version that a rollback goes to by default. Skipping those that were rolled back keeps a
 * second rollback from undoing the first.
 */
export function rollbackTarget(record: ClassRecord): number | undefined {
  const { versions, percent, stable, isPaused } = record
  if (percent < 100 || isPaused) return stable
  // A version that only a canary had must not reach all instances through a rollback.
  return versions.findLast(
    (one) => one.hash !== latestOf(record).hash && !one.isRolledBack && one.percent === undefined
  )?.version
}

/**
 * The record with the latest code marked as rolled back. If the rollback asks for that very code,
 * it only ends a pause.
 */
export function rolledBack(record: ClassRecord, wantedHash: string): ClassRecord {
  const { hash } = latestOf(record)
  if (hash === wantedHash) return resumed(record)
  return {
    ...record,
    versions: record.versions.map((one) =>
      one.hash === hash ? { ...one, isRolledBack: true } : one
    )
  }
}

/**
 * The record with this earlier code for all instances, as the first half of a rollback that
 * restores a canary. No instance goes back to a lower version, so those that leave the canary need
 * the stable code under a new number.
 */
export function withStableCode(
  record: ClassRecord,
  { hash, indexes, hasGrace }: VersionView,
  deployedAt: number
): ClassRecord {
  const description = { ...record, ...defined({ indexes, hasGrace }) }
  return deployed(rolledBack(record, hash), description, { hash, deployedAt }, 100)
}

/**
 * The record after an import. A class that exists keeps its code, because instances may have states
 * that only this code knows. It learns the versions that the imported instances have, and continues
 * above all of them.
 * @throws HalleyError CONFLICT
 */
export function imported(
  name: string,
  own: ClassRecord | undefined,
  { progress: _, heldUntil: __, importers: ___, ...given }: ClassRecord
): ClassRecord | undefined {
  const other = { ...given, ...holdOf(own) }
  if (other.state === 'removed' || other.state === 'removing') return own
  if (own === undefined) return other
  const wasRemoved = own.state === 'removed'
  const isOtherKind = own.ordered !== other.ordered || own.isWorkflow !== other.isWorkflow
  if (own.state === 'removing' || (!wasRemoved && isOtherKind)) {
    const why = own.state === 'removing' ? 'is being removed' : 'is of the other kind here'
    throw new HalleyError('CONFLICT', `the class ${name} ${why}; import it when it is gone`)
  }
  // `kept` is the record whose code stays in use. `past` only contributes version numbers.
  const [kept, past] = wasRemoved ? [other, own] : [own, other]
  const isKnownVersion = ({ version, hash }: VersionView): boolean =>
    kept.versions.some((one) => one.version === version && one.hash === hash)
  const added = wasRemoved ? [] : past.versions.filter((one) => !isKnownVersion(one))
  const versions = [...added, ...kept.versions].sort((a, b) => a.version - b.version)
  const last = latestOf(past)
  // The code in use needs the highest number. If it has 3 and `past` ends with 5, or with another
  // 3, the same code is added again as 6, or as 4.
  if (last.version < latestOf(kept).version || (!wasRemoved && isKnownVersion(last)))
    return { ...kept, versions }
  const version = last.version + 1
  const continued = { ...kept, versions: [...versions, { ...latestOf(kept), version }] }
  // Paused code must not become stable, so the imported instances keep their versions until the
  // pause ends.
  return kept.isPaused ? continued : { ...continued, percent: 100, stable: version }
}

/**
 * The record after a sweep has found an instance with a version that the catalog has lost or never
 * had. The class's code gets a version number above that one.
 */
export function withUnknownVersion(
  name: string,
  record: ClassRecord,
  version: VersionView,
  isOpenNetwork: boolean
): ClassRecord {
  const isKnown = record.versions.some(
    (one) => one.version === version.version && one.hash === version.hash
  )
  const lead = version.version - latestOf(record).version
  if (isKnown || lead < 0 || lead > MAX_LEAD || !takesCalls(record)) return record
  // This is treated as the import of a class that has only that version: `imported` lists it, and
  // adds the class's own code again above it.
  const continued = imported(name, record, { ...record, versions: [version] }) ?? record
  if (!isOpenNetwork) return continued
  // On an open network, only the creator may add code to a class, or widen its rollout.
  if (record.percent < 100 || record.isPaused) return record
  return { ...continued, versions: continued.versions.filter((one) => one !== version) }
}

/**
 * How far an unknown version may be ahead of the latest. A forged one must not use up the version
 * numbers.
 */
const MAX_LEAD = 2 ** 20

/** The record with a new sweep for its rollout. */
export function reopened(record: ClassRecord, isImporting: boolean): ClassRecord {
  if (!takesCalls(record)) return record
  return { ...record, state: 'upgrading', round: (record.round ?? 0) + 1, isImporting }
}

export function withFailure(record: ClassRecord, failure: FailedUpgrade): ClassRecord {
  const { failures } = record
  if (failures.length >= MAX_REPORTED_FAILURES || failures.some(({ id }) => id === failure.id))
    return record
  return { ...record, failures: [...failures, failure] }
}

/** Why the sweep cannot finish. A stall that was noted for an earlier rollout does not count. */
export function stallOf(record: ClassRecord, stall = record.stall): string | undefined {
  return stall?.rollout === rolloutOf(record) ? stall.reason : undefined
}

export function migratingOf(record: ClassRecord): Migrating | undefined {
  const { migrating } = record
  if (migrating?.rollout !== rolloutOf(record)) return undefined
  return { instances: migrating.instances, failing: migrating.failing }
}

export function progressOf(record: ClassRecord): Progress | undefined {
  return record.progress?.rollout === rolloutOf(record) ? record.progress : undefined
}

/**
 * The record after one more pass. A node or group stays `missing` only while every pass has missed
 * it, and the sweep is complete when none is.
 */
export function swept(before: ClassRecord, pass: Progress): ClassRecord {
  const { progress: _, stall: __, migrating: ___, ...record } = before
  const earlier = progressOf(before)
  const missing = pass.missing.filter((part) => earlier?.missing.includes(part) ?? true)
  const nodes = [...new Set([...(earlier?.nodes ?? []), ...pass.nodes])]
  const inUse = new Set([...(earlier?.inUse ?? []), ...pass.inUse])
  const byId = new Map([...(earlier?.failures ?? []), ...pass.failures].map((one) => [one.id, one]))
  const failures = [...byId.values()].slice(0, MAX_REPORTED_FAILURES)
  // A pass that brings nothing new leaves the catalog alone.
  if (missing.length === earlier?.missing.length && nodes.length === earlier.nodes.length)
    return before
  if (missing.length > 0)
    return {
      ...record,
      progress: { rollout: rolloutOf(record), nodes, missing, inUse: [...inUse], failures }
    }
  if (record.state === 'removing')
    return { ...record, versions: [latestOf(record)], methods: [], state: 'removed', failures: [] }
  const versions = record.versions.filter(
    ({ version }, at, all) =>
      at >= all.length - KEPT_VERSIONS || version === record.stable || inUse.has(version)
  )
  const { former: _former, ...ended } = record
  return { ...ended, versions, state: 'current', failures }
}

/** Whether both ask for the same sweep. */
export function isSameRollout(a: ClassRecord, b: ClassRecord | undefined): boolean {
  return b !== undefined && rolloutOf(a) === rolloutOf(b)
}

/** Names a rollout and its round. The name changes whenever the sweep has to begin again. */
export function rolloutOf(record: ClassRecord): string {
  return `${record.state} ${record.percent} ${latestOf(record).version} ${record.round ?? 0}${record.isPaused ? ' paused' : ''}`
}

/**
 * The public view of a record.
 * @param own why this node's sweep is stalled, which the node may have been unable to write into
 *   the catalog
 */
export function viewOf(name: string, record: ClassRecord, own?: Stall): ClassView {
  const { ordered, methods, queries, versions, percent, stable, state } = record
  const stalled = stallOf(record) ?? stallOf(record, own)
  return {
    ...{ name, ordered, methods, versions, percent, stable },
    ...(record.isWorkflow && { isWorkflow: true }),
    ...(record.owner && { owner: record.owner }),
    ...(record.firstVersion && { firstVersion: record.firstVersion }),
    ...(record.isPaused && { isPaused: true }),
    ...(queries && { queries }),
    state: state === 'removed' ? 'removing' : state,
    ...defined({ migrating: migratingOf(record), stalled })
  }
}

export function beingUndone(name: string): HalleyError {
  const message = `an undo or a restore of the class ${name} is in progress; nothing was done, so try again in a moment`
  return new HalleyError('BUSY', message)
}
