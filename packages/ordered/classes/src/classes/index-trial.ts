// Before a deploy takes effect, tries its upgrade on copies of real instances, to observe which
// indexed fields its onUpgrade changes. The catalog keeps the result with the version. If the
// fields stay as they are, queries of a large class copy only the instances that they return.
//
// A shape (shapes.ts) is what is known about the states of one version. Its `origin` is the version
// that first had its code, so a rollback has an old one. `reader` is the shape of the new version,
// whose queries meet instances of the `replaced` versions until all are upgraded. A misfit is the
// reason why these queries cannot use the stored entries of an index, such as "adds the field
// rank".
import { HalleyError } from '@halley/local-client'
import {
  areSameBytes,
  decodeValue,
  type EncodedValue,
  encodeValue,
  FieldReader,
  type Value
} from '@halley/model'
import { Upgrade } from '../dry-run/upgrade.ts'
import type { UpgradeTrial } from './api.ts'
import { instancesIn, upgradedCopy } from './index-copies.ts'
import { definitionsOf } from './index-variants.ts'
import { scan } from './parts.ts'
import { type ClassRecord, latestOf } from './record.ts'
import type { ShapeChecks } from './shape-checks.ts'
import { fitOf, has, indexedFields, LARGE_CLASS, type Shape } from './shapes.ts'
import type { SourceParts } from './sources.ts'

/**
 * How long a trial may take: `longest` at first, and only `large` once it has tried as many
 * instances as make a class large (`LARGE_CLASS`).
 */
const TRIAL_MS = { large: 3_000, longest: 10_000 }

/** The most instances that a trial upgrades. */
const TRIED = 10_000

export interface Deploy {
  readonly name: string
  readonly before: ClassRecord
  /**
   * The record as the deploy would leave it, and the code of its latest version, which need not be
   * stored yet.
   */
  readonly after: ClassRecord
  readonly code: string
}

/**
 * Runs the trial, and returns its result with warnings. There is no trial if queries can read all
 * instances as they are stored.
 */
export async function tryIndexes(
  parts: SourceParts,
  shapes: ShapeChecks,
  deploy: Deploy
): Promise<{ readonly trial?: UpgradeTrial; readonly warnings: string[] }> {
  const { before, after, code } = deploy
  const next = latestOf(after)
  if (next.indexes === undefined || next.hash === latestOf(before).hash) return { warnings: [] }
  try {
    const reader = await shapes.shapeOf(after, next, code)
    const versions = before.versions.filter(
      ({ version, hash }) => version >= before.stable && hash !== next.hash
    )
    const replaced = await Promise.all(versions.map((version) => shapes.shapeOf(before, version)))
    const warnings = rollbackWarnings(reader, replaced)
    if (misfitsOf(reader, replaced).length === 0) return { warnings }
    const { trial, failed, isComplete } = await observe(parts, shapes, deploy, reader)
    const misfits = misfitsOf({ ...reader, trial }, replaced)
    const advice = replaced.some(({ origin }) => origin > reader.origin)
      ? 'These keep the newer code, so queries may be provisional; deploy that code again, or use "halley undo"'
      : 'Queries leave these out; correct onUpgrade, or roll back'
    if (failed.length > 0)
      warnings.push(
        `the upgrade fails for ${failed.length} of ${trial.instances + failed.length} instances that were tried, such as ${failed[0]}. ${advice}`
      )
    const until =
      after.percent < 100 ? 'while only a share is upgraded' : 'until all instances are upgraded'
    // A small class is cheap to copy, so its queries stay exact, and need no such warning.
    const isSmall = isComplete && trial.instances < LARGE_CLASS.instances
    for (const [index, misfit] of isSmall ? [] : misfits)
      warnings.push(
        `queries of the index ${index} are slow ${until}, and may miss instances if the class is large, because this version ${misfit}; to avoid that, fill a new field in one deploy, and index it in the next`
      )
    if (!isComplete && misfits.length === 0)
      warnings.push(
        `counts above 1,000 may be too low ${until}, because the class is large and has an onUpgrade; remove that once it has done its work`
      )
    return { trial, warnings }
  } catch (error) {
    // Code that is lost, or a group that is down, must not block the deploy that may be the remedy.
    if (!(error instanceof HalleyError)) throw error
    return {
      warnings: [`the effect of the upgrade on indexes could not be tried: ${error.message}`]
    }
  }
}

/**
 * Upgrades copies until all instances are tried or the time is up, and notes which indexed fields
 * change. A new field that gets its initial value counts as unchanged.
 */
async function observe(parts: SourceParts, shapes: ShapeChecks, deploy: Deploy, reader: Shape) {
  const { name, before, after, code } = deploy
  // The class is ordered (`true`), and the copies run no further batches of migrations (`0`).
  const upgrade = new Upgrade(parts, true, code, 0)
  const fields = indexedFields(
    after.versions.flatMap((version) => Object.values(definitionsOf(version)))
  )
  const bytesOf = new FieldReader(fields)
  /** The hashes of the code that the tried instances had. */
  const from = new Set<string>()
  const changes = new Set<string>()
  const failed: string[] = []
  const since = parts.steady()
  let instances = 0
  const ended = (isComplete: boolean) => {
    return { trial: { from: [...from], changes: [...changes], instances }, failed, isComplete }
  }
  /** @param copy the upgraded state. If the upgrade deletes the instance, all fields change */
  const noteChanges = (state: EncodedValue, copy: EncodedValue | undefined, former: Shape) => {
    const was = bytesOf.encoded(state)
    const is = copy && bytesOf.encoded(copy)
    for (const [at, field] of fields.entries()) {
      const isNew = was[at] === undefined && !has(former, field)
      const expected = isNew ? reader.initial.get(field) : valueIn(was[at])
      if (is === undefined || !isSameValue(valueIn(is[at]), expected)) changes.add(field)
    }
  }
  // The scan's last argument, `withTimers`, also brings the instances' states.
  for await (const { objects } of scan(parts.scanOrdered, name, undefined, true))
    for (const instance of instancesIn(name, objects)) {
      if (instance.stub.hash === upgrade.hash) continue
      const allowedMs = instances < LARGE_CLASS.instances ? TRIAL_MS.longest : TRIAL_MS.large
      if (instances + failed.length >= TRIED || parts.steady() - since > allowedMs)
        return ended(false)
      const copy = await upgradedCopy(name, instance, upgrade)
      if (copy !== undefined && 'code' in copy) {
        failed.push(instance.id)
        continue
      }
      instances++
      from.add(instance.stub.hash)
      noteChanges(instance.stored.state, copy, await shapes.shapeOf(before, instance.stub))
    }
  return ended(true)
}

function valueIn(bytes: EncodedValue | undefined) {
  return bytes && decodeValue(bytes, 'the field')
}

function isSameValue(a: Value | undefined, b: Value | undefined): boolean {
  return a === undefined || b === undefined ? a === b : areSameBytes(encodeValue(a), encodeValue(b))
}

/** The indexes whose stored entries the reader cannot use, with the reasons. */
function misfitsOf(reader: Shape, replaced: readonly Shape[]): [index: string, misfit: string][] {
  return Object.keys(reader.indexes).flatMap((index) => {
    const fit = replaced
      .map((instance) => fitOf(reader, index, instance))
      .find((one) => 'misfit' in one)
    return fit === undefined ? [] : [[index, fit.misfit]]
  })
}

function rollbackWarnings(reader: Shape, replaced: readonly Shape[]): string[] {
  const converted = replaced.flatMap(
    ({ origin, trial }) => (origin > reader.origin && trial?.changes) || []
  )
  const fields = indexedFields(Object.values(reader.indexes)).filter((field) =>
    converted.includes(field)
  )
  if (fields.length === 0) return []
  return [
    `this code is from before an onUpgrade changed ${fields.join(', ')}; to bring back the earlier states too, use "halley undo"`
  ]
}
