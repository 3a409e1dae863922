// When the requests of an experiment's workload arrive, and which objects they ask for. The overlay
// simulation (overlay/workload.ts) and the other runners (script.ts) both use this.
import type { Prng } from '@halley/basics'
import type { Phase } from './experiment/settings.ts'

/** The requests of one phase. */
export interface Demand {
  /**
   * The time of the next request, or undefined if there are no more. Called at the start of the
   * phase, and once after each request.
   */
  nextAt(now: number, nodesOnline: number): number | undefined
  /** Maps a uniform number from 0 to 1 to an object. */
  objectFor(draw: number): number
}

/** Requests are evenly spaced if their number is given, and otherwise a Poisson process. */
export function createDemand(phase: Phase, beganAt: number, objects: number, random: Prng): Demand {
  const { lookups, rate, every, popularity } = phase.workload
  let planned = 0
  const nextAt = (now: number, nodesOnline: number): number | undefined => {
    if (lookups !== undefined)
      return planned < lookups
        ? beganAt + ((planned++ + 0.5) * phase.duration) / lookups
        : undefined
    const perMs = rate === undefined ? Math.max(1, nodesOnline) / every : rate / 1_000
    const next = now - Math.log(1 - random.next()) / perMs
    return next < beganAt + phase.duration ? next : undefined
  }
  return { nextAt, objectFor: zipf(objects, popularity) }
}

/**
 * Chooses the i-th object in proportion to 1 / i^exponent. An exponent of 0 gives a uniform
 * distribution.
 */
function zipf(objects: number, exponent: number): (draw: number) => number {
  if (exponent === 0) return (draw) => Math.floor(draw * objects)
  const sums = new Float64Array(objects)
  let sum = 0
  for (let object = 0; object < objects; object++) {
    sum += (object + 1) ** -exponent
    sums[object] = sum
  }
  return (draw) => {
    let [low, high] = [0, objects - 1]
    while (low < high) {
      const middle = (low + high) >> 1
      if ((sums[middle] as number) > draw * sum) high = middle
      else low = middle + 1
    }
    return low
  }
}
