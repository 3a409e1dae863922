// Latency models for experiments: round-trip times between nodes, either generated or from a
// measured matrix.
//
// The generated world resembles an academic network, with sites in four regions. A round trip is
// the direct distance between the sites, times a detour factor for this pair of sites (log-normal,
// with σ = 1/8), plus each node's access link (exponential). Because of the detours the triangle
// inequality does not hold, as in real networks.
import type { Prng } from '@halley/basics'
import { hasTrace } from '../experiment/limits.ts'
import type { Settings } from '../experiment/settings.ts'
import type { DataLog } from './data-file.ts'
import type { Matrix } from './matrix.ts'
import { matrixFor } from './matrix-fit.ts'

export interface Latency {
  /** Gives a position in the model to each node up to this number that has none yet. */
  place(node: number): void
  /** Milliseconds to a node and back, without jitter. */
  roundTrip(from: number, to: number): number
}

const USUAL_MS = 100
const MAX_SITES = 1_000
const SAMPLES = 20_000

export function createLatency(settings: Settings, prng: Prng, log?: DataLog): Latency {
  const { model, roundTrip } = settings.latency
  switch (model) {
    case 'constant':
      return { place: () => {}, roundTrip: () => roundTrip ?? USUAL_MS }
    case 'uniform':
      return {
        place: () => {},
        roundTrip: (from, to) => 2 * (roundTrip ?? USUAL_MS) * pairShare(from, to)
      }
    case 'plane':
      return onPlane(roundTrip ?? USUAL_MS, prng)
    case 'world': {
      const sites = hasTrace(settings) ? MAX_SITES : Math.min(settings.nodes, MAX_SITES)
      return atSites(generateSites(sites, prng), 3, roundTrip ?? USUAL_MS, prng)
    }
    case 'matrix':
      return atSites(matrixFor(settings, log), 0, roundTrip, prng)
  }
}

/** A pseudo-random number from 0 to 1 for a pair of nodes, the same in both directions. */
function pairShare(a: number, b: number): number {
  let mixed = Math.imul(Math.min(a, b) + 1, 0x9e3779b1) ^ Math.imul(Math.max(a, b) + 1, 0x85ebca6b)
  mixed = Math.imul(mixed ^ (mixed >>> 15), 0x2c1b3c6d)
  mixed = Math.imul(mixed ^ (mixed >>> 12), 0x297a2d39)
  return ((mixed ^ (mixed >>> 15)) >>> 0) / 2 ** 32
}

function onPlane(mean: number, prng: Prng): Latency {
  // The divisor is the mean distance of two points in a unit square.
  const side = mean / 0.521405433
  const xs: number[] = []
  const ys: number[] = []
  return {
    place: (node) => {
      while (xs.length <= node) {
        xs.push(side * prng.next())
        ys.push(side * prng.next())
      }
    },
    roundTrip: (from, to) => {
      const x = (xs[from] as number) - (xs[to] as number)
      const y = (ys[from] as number) - (ys[to] as number)
      return Math.sqrt(x * x + y * y)
    }
  }
}

/**
 * Places each node at a random site of a matrix, behind an access link of its own.
 * @param linkMs the mean round-trip time of such a link
 */
function atSites(matrix: Matrix, linkMs: number, mean: number | undefined, prng: Prng): Latency {
  const { size, rtt } = matrix
  const factor = mean === undefined ? 1 : mean / (meanOf(matrix, prng) + 2 * linkMs)
  const sites: number[] = []
  const links: number[] = []
  return {
    place: (node) => {
      while (sites.length <= node) {
        sites.push(prng.below(size))
        links.push(linkMs * exponential(prng))
      }
    },
    roundTrip: (from, to) => {
      const between = rtt[(sites[from] as number) * size + (sites[to] as number)] as number
      return factor * (between + (links[from] as number) + (links[to] as number))
    }
  }
}

function meanOf({ size, rtt }: Matrix, prng: Prng): number {
  let sum = 0
  for (let sample = 0; sample < SAMPLES; sample++)
    sum += rtt[prng.below(size) * size + prng.below(size)] as number
  return sum / SAMPLES
}

/**
 * The regions: position and width, in milliseconds of light in fibre, and the cumulative share of
 * sites.
 */
const REGIONS = [
  { x: 0, y: 0, upTo: 0.4, width: 30 },
  { x: 95, y: 20, upTo: 0.75, width: 12 },
  { x: 200, y: -10, upTo: 0.95, width: 30 },
  { x: 40, y: -110, upTo: 1, width: 15 }
] as const

function generateSites(size: number, prng: Prng): Matrix {
  const places = Array.from({ length: size }, () => {
    const drawn = prng.next()
    const region = REGIONS.find(({ upTo }) => drawn < upTo) ?? REGIONS[0]
    return { x: region.x + region.width * normal(prng), y: region.y + region.width * normal(prng) }
  })
  const rtt = new Float32Array(size * size)
  for (const [from, a] of places.entries())
    for (let to = 0; to <= from; to++) {
      const b = places[to] as (typeof places)[0]
      const ms = 0.2 + Math.exp(0.125 * normal(prng)) * Math.hypot(a.x - b.x, a.y - b.y)
      rtt[from * size + to] = ms
      rtt[to * size + from] = ms
    }
  return { size, rtt }
}

/**
 * The extra delay from TCP retransmissions of lost packets. The first comes after a round trip plus
 * 200 ms, and each later one doubles.
 */
export function retransmitDelay(loss: number, roundTrip: number, prng: Prng): number {
  let ms = 0
  if (loss > 0)
    for (let timeoutMs = roundTrip + 200; prng.chance(loss); timeoutMs *= 2) ms += timeoutMs
  return ms
}

/** Draws from the exponential distribution with a mean of 1. */
export function exponential(prng: Prng): number {
  return -Math.log(1 - prng.next())
}

/** Draws from the standard normal distribution, by the method of Box and Muller. */
export function normal(prng: Prng): number {
  return Math.sqrt(2 * exponential(prng)) * Math.cos(2 * Math.PI * prng.next())
}
