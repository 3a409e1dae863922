// `halley lab compare`: compares two result folders variant by variant, pairing the runs that have
// the same seed.

import about from '../../package.json' with { type: 'json' }
import { LabError } from '../errors.ts'
import { flatSettings, type Manifest, type ManifestVariant, readManifest } from './manifest.ts'
import { type Difference, type Estimate, significant } from './statistics.ts'
import { differenceOf, estimateOf, metricsOf } from './summary.ts'
import { notesOf } from './warnings.ts'

export interface Comparison {
  /** Whether all results are the same to the last byte. */
  readonly isSame: boolean
  readonly variants: readonly ComparedVariant[]
  /** Variants that only one of the folders has. */
  readonly unpaired: readonly string[]
  /** Why simulated and real local nodes may differ, if these are compared. */
  readonly notes: readonly string[]
}

export interface ComparedVariant {
  readonly name: string
  /** Seeds that both have. */
  readonly seeds: number
  readonly metrics: readonly ComparedMetric[]
  /**
   * The settings that differ between the folders, including where they ran (`on`) and the version
   * (`halley`).
   */
  readonly changed: readonly ChangedSetting[]
}

interface ChangedSetting {
  readonly setting: string
  readonly before: string | undefined
  readonly after: string | undefined
}

export interface ComparedMetric {
  readonly metric: string
  readonly before: Estimate
  readonly after: Estimate
  /** From the first folder to the second. */
  readonly difference: Difference
  /**
   * Whether the difference is significant, at a family-wise level of 5 % over all metrics and
   * variants.
   */
  readonly isBeyondChance: boolean
}

/** @throws LabError if a folder has no results, or the folders have no variant in common */
export async function compareFolders(before: string, after: string): Promise<Comparison> {
  const [first, second] = [await readManifest(before), await readManifest(after)]
  const pairs = pairsOf(first, second)
  if (pairs.length === 0) {
    const names = ({ variants }: Manifest) => variants.map(({ name }) => name).join(', ')
    throw new LabError(
      'RESULTS_INVALID',
      `no variant is in both folders: ${before} has ${names(first)}; ${after} has ${names(second)}`,
      { folder: after }
    )
  }
  const variants = pairs.map(([one, other]) => ({
    name: one.name === other.name ? one.name : `${one.name} → ${other.name}`,
    seeds: sharedRuns(one, other).length,
    metrics: compareRuns(sharedRuns(one, other), sharedRuns(other, one)),
    changed: changesOf(settingsOf(first, one), settingsOf(second, other))
  }))
  const beyond = significant(
    variants.flatMap(({ metrics }) => metrics.map(({ difference }) => difference))
  )
  const paired = new Set(pairs.flat())
  return {
    isSame: JSON.stringify(first.results) === JSON.stringify(second.results),
    variants: variants.map((variant) => ({
      ...variant,
      metrics: variant.metrics.map((one) => ({
        ...one,
        isBeyondChance: beyond.has(one.difference)
      }))
    })),
    notes:
      first.on === second.on
        ? []
        : [first, second].filter(({ halley }) => halley === about.version).flatMap(notesOf),
    unpaired: [...first.variants, ...second.variants]
      .filter((one) => !paired.has(one))
      .map(({ name }) => name)
  }
}

/** Only seeds that were run in both folders can be paired. */
function sharedRuns(ours: ManifestVariant, theirs: ManifestVariant): ManifestVariant['runs'] {
  return ours.runs.filter(({ seed }) => theirs.runs.some((run) => run.seed === seed))
}

function compareRuns(earlier: ManifestVariant['runs'], later: ManifestVariant['runs']) {
  return metricsOf(earlier).flatMap((metric) => {
    const difference = differenceOf(later, earlier, metric)
    if (difference === undefined) return []
    const [before, after] = [earlier, later].map((results) => estimateOf({ results }, metric))
    return [{ metric, before: before as Estimate, after: after as Estimate, difference }]
  })
}

function settingsOf({ on, halley }: Manifest, { settings }: ManifestVariant): Map<string, string> {
  return flatSettings({ on, halley, ...settings })
}

function changesOf(before: Map<string, string>, after: Map<string, string>): ChangedSetting[] {
  return [...new Set([...before.keys(), ...after.keys()])]
    .map((setting) => ({ setting, before: before.get(setting), after: after.get(setting) }))
    .filter((one) => one.before !== one.after)
}

/** Variants with the same name, or the only one of each. */
function pairsOf({ variants: ones }: Manifest, { variants: others }: Manifest) {
  const [one, other] = [ones[0], others[0]]
  if (ones.length === 1 && others.length === 1 && one && other) return [[one, other] as const]
  return ones.flatMap((one) => {
    const other = others.find(({ name }) => name === one.name)
    return other === undefined ? [] : [[one, other] as const]
  })
}
