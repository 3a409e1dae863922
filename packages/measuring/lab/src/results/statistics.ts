// The statistics of the lab's reports: means, percentiles, and confidence intervals and
// significance tests for small samples.
//
// Intervals and comparisons are across runs with different seeds. The lookups of one run share a
// network, so they are not independent of each other: their number would make every interval too
// narrow.

/**
 * The mean of several runs, and the half width of its 95 % confidence interval. A single run has no
 * interval.
 */
export interface Estimate {
  /** The mean over the runs. */
  readonly mean: number
  /** Half the width of the 95 % confidence interval. Absent for a single run. */
  readonly within?: number
}

export interface Difference extends Estimate {
  /** The p-value. Undefined for a single pair. */
  readonly chance?: number
}

export function sum(numbers: Iterable<number>): number {
  let total = 0
  for (const one of numbers) total += one
  return total
}

export function mean(numbers: readonly number[] | Float64Array): number {
  return sum(numbers) / numbers.length
}

/** The sample standard deviation. */
export function deviation(numbers: readonly number[] | Float64Array): number {
  const middle = mean(numbers)
  return Math.sqrt(sum(numbers.map((one) => (one - middle) ** 2)) / (numbers.length - 1))
}

/** The quantile, interpolated linearly as numpy and pandas do. */
export function quantile(sorted: ArrayLike<number>, share: number): number {
  const place = (sorted.length - 1) * share
  const low = sorted[Math.floor(place)] as number
  return low + ((sorted[Math.ceil(place)] as number) - low) * (place % 1)
}

export function estimate(runs: readonly number[]): Estimate {
  if (runs.length < 2) return { mean: mean(runs) }
  // Equal values are returned as they are, because summing would round: the mean of 0.1, 0.1 and
  // 0.1 comes out above 0.1.
  if (runs.every((one) => one === runs[0])) return { mean: runs[0] as number, within: 0 }
  return { mean: mean(runs), within: halfWidth(deviation(runs), runs.length) }
}

/**
 * How many runs with the same deviation give an interval whose half width is below `margin`.
 * Undefined if `most` are too few.
 */
export function runsNeeded(
  runs: readonly number[],
  margin: number,
  most: number
): number | undefined {
  const spread = deviation(runs)
  let [few, enough] = [runs.length, most]
  if (few >= enough || halfWidth(spread, enough) >= margin) return undefined
  while (enough - few > 1) {
    const middle = Math.floor((few + enough) / 2)
    if (halfWidth(spread, middle) < margin) enough = middle
    else few = middle
  }
  return enough
}

function halfWidth(spread: number, runs: number): number {
  return (spread / Math.sqrt(runs)) * studentBound(runs - 1)
}

/** A paired t-test of `ours` against `theirs`. Runs at the same index have the same seed. */
export function pairedDifference(ours: readonly number[], theirs: readonly number[]): Difference {
  const differences = ours.map((one, at) => one - (theirs[at] as number))
  const found = estimate(differences)
  if (found.within === undefined) return found
  const error = deviation(differences) / Math.sqrt(differences.length)
  if (error === 0) return { ...found, chance: found.mean === 0 ? 1 : 0 }
  return {
    ...found,
    chance: 1 - studentWithin(Math.abs(found.mean) / error, differences.length - 1)
  }
}

/**
 * Which differences are significant at a family-wise level of 5 % (Holm's method). Testing each at
 * 5 % would give one false positive in twenty.
 */
export function significant(differences: readonly Difference[]): ReadonlySet<Difference> {
  const tested = differences
    .filter((one): one is Difference & { chance: number } => one.chance !== undefined)
    .sort((a, b) => a.chance - b.chance)
  const end = tested.findIndex(({ chance }, rank) => chance > 0.05 / (tested.length - rank))
  return new Set(end === -1 ? tested : tested.slice(0, end))
}

/** The two-sided 95 % critical value of Student's t-distribution. */
function studentBound(freedom: number): number {
  // Found by bisection. The largest value is 12.7, for one degree of freedom.
  let [low, high] = [0, 13]
  for (let halving = 0; halving < 50; halving++) {
    const middle = (low + high) / 2
    if (studentWithin(middle, freedom) < 0.95) low = middle
    else high = middle
  }
  return high
}

/**
 * The share of Student's distribution between -t and t, for whole degrees of freedom (Abramowitz
 * and Stegun, 26.7.3 and 26.7.4).
 */
function studentWithin(t: number, freedom: number): number {
  const angle = Math.atan(t / Math.sqrt(freedom))
  const odd = freedom % 2
  let term = odd === 1 ? Math.cos(angle) : 1
  let sum = freedom === 1 ? 0 : term
  for (let step = 2 + odd; step <= freedom - 2; step += 2) {
    term *= ((step - 1) / step) * Math.cos(angle) ** 2
    sum += term
  }
  const share = Math.sin(angle) * sum
  return odd === 1 ? (2 / Math.PI) * (angle + share) : share
}
