// Checks whether a query's code can read the index entries of all versions that a class's instances
// have, by the rule of shapes.ts. A node learns the shape (the fields) of a version by running its
// constructor. It does that once, and only when it meets two different codes. If the entries fit,
// `missing` has the values of added fields that the reader must fill in, and `isPresumed` says that
// the fit rests on a sample of upgrades.

import { LruMap } from '@halley/basics'
import { type ClassVersion, decodeValue, FieldReader, type Value } from '@halley/model'
import { upgradeNotesOf } from '../old-data/upgrade-notes.ts'
import type { VersionView } from './api.ts'
import { tried } from './changes.ts'
import { definitionsOf } from './index-variants.ts'
import type { ClassRecord } from './record.ts'
import { type Fit, fitOf, type Shape } from './shapes.ts'
import type { SourceParts } from './sources.ts'

/**
 * Why the entries of one version cannot be read. Unlike in shapes.ts, `misfit` is a whole clause.
 */
export interface Misfit {
  readonly misfit: string
  readonly version: number
}

/**
 * Whether a query's code may use the stored entries: `{ missing, isPresumed }` if it may (`Fit` in
 * shapes.ts), and otherwise a `Misfit`.
 */
export type Verdict = Exclude<Fit, { misfit: string }> | Misfit

type CodeShape = Pick<Shape, 'fields' | 'initial' | 'notes'>

const UNKNOWN: CodeShape = { fields: undefined, initial: new Map() }

const CACHED_SHAPES = 256

/**
 * A constructor runs twice, this far apart, to find the initial values that do not depend on the
 * time. Every part of the date differs.
 */
const TRIALS_APART_MS = 400 * 86_400_000 + 3_661_001

export class ShapeChecks {
  readonly #parts: SourceParts
  /** By the hash of the code. */
  readonly #shapes = new LruMap<string, Promise<CodeShape>>(CACHED_SHAPES)

  constructor(parts: SourceParts) {
    this.#parts = parts
  }

  /**
   * Whether the code of `reader` may read the index.
   * @param present the versions that the instances have. Default: those that the record suggests
   */
  async check(
    record: ClassRecord,
    index: string,
    reader: VersionView,
    present: readonly ClassVersion[] = presumedVersions(record),
    rule = fitOf
  ): Promise<Verdict> {
    const missing = {}
    let isPresumed = false
    for (const { version, hash } of present) {
      if (hash === reader.hash) continue
      const instance = await this.shapeOf(record, { version, hash })
      const fit = rule(await this.shapeOf(record, reader), index, instance)
      const later = Math.max(version, reader.version)
      if ('misfit' in fit)
        return {
          misfit: `some instances have version ${version}, and version ${later} ${fit.misfit}`,
          version
        }
      Object.assign(missing, fit.missing)
      isPresumed ||= fit.isPresumed === true
    }
    return { missing, isPresumed }
  }

  /**
   * The shape of a version.
   * @param code its code, if that is not stored yet
   */
  async shapeOf(
    record: ClassRecord,
    given: ClassVersion & Pick<VersionView, 'indexes'>,
    code?: string
  ): Promise<Shape> {
    const { version, hash } = given
    const first = record.versions.find((one) => one.hash === hash) ?? given
    const reading = this.#shapes.getOrInsertComputed(hash, () => this.#read(hash, code))
    let shape = UNKNOWN
    try {
      shape = await reading
      const trial = record.versions.find(
        (one) => one.version === version && one.hash === hash
      )?.trial
      return {
        ...shape,
        version,
        hash,
        origin: first.version,
        indexes: definitionsOf(first),
        trial
      }
    } finally {
      // An unknown shape is not cached: an import may still bring the code, and a trial may have
      // failed under load.
      if (shape.fields === undefined) this.#shapes.delete(hash)
    }
  }

  async #read(hash: string, given: string | undefined): Promise<CodeShape> {
    const code = given ?? (await this.#parts.sources.getIfKept(hash))
    if (code === undefined) return UNKNOWN
    const version = { code, ordered: true }
    const later = { ...this.#parts, wall: () => this.#parts.wall() + TRIALS_APART_MS }
    const [first, second] = [
      await tried(this.#parts, 'one', version),
      await tried(later, 'other', version)
    ]
    if (first === undefined || second === undefined) return UNKNOWN
    const { fields, outcome } = first
    const initial = new Map<string, Value>()
    for (const field of fields.valued) {
      const reader = new FieldReader([field])
      const [value] = reader.encoded(outcome.state)
      if (value !== undefined && reader.isSame(outcome.state, second.outcome.state))
        initial.set(field, decodeValue(value, field))
    }
    return { fields, initial, notes: upgradeNotesOf(code) }
  }
}

/**
 * Guesses the instances' versions from the class's record, if groups have not counted them by
 * version.
 */
function presumedVersions(record: ClassRecord): readonly ClassVersion[] {
  const { versions, stable, percent, state, failures, round } = record
  // `stable` is the version outside a canary, and otherwise the latest. After a sweep without
  // failures, no instance has an earlier one.
  const current = versions.filter(({ version }) => version >= stable)
  if (state === 'current' && failures.length === 0) return current
  // A further round of the sweep follows an import or a recovery, which may bring any version.
  if (round !== undefined) return versions
  return percent < 100 ? current : versions.slice(-2)
}
