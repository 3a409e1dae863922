// Latency models for experiments: round-trip times between nodes, either generated or from a measured matrix.
//
// The generated world resembles an academic network, with sites in four regions. A round trip is the direct distance between the sites,
// times a detour factor for this pair of sites (log-normal, with σ = 1/8), plus each node's access link (exponential). Because of the detours
// the triangle inequality does not hold, as in real networks.
import type { Prng } from '@halley/model'
import type { Settings } from '../experiment/settings.ts'
import { type Matrix, readMatrix } from './matrix.ts'

export interface Latency {
  /** Places the next node. */
  add(): void
  /** Milliseconds to a node and back, without jitter. */
  roundTrip(from: number, to: number): number
}

const USUAL_MS = 100
const SAMPLES = 20_000

export function createLatency(
  { model, roundTrip, file }: Settings['latency'],
  nodes: number,
  prng: Prng
): Latency {
  switch (model) {
    case 'constant':
      return { add: () => undefined, roundTrip: () => roundTrip ?? USUAL_MS }
    case 'uniform':
      return {
        add: () => undefined,
        roundTrip: (from, to) => 2 * (roundTrip ?? USUAL_MS) * pairShare(from, to)
      }
    case 'plane':
      return new Plane(roundTrip ?? USUAL_MS, prng)
    case 'world':
      return new Sites(generateSites(Math.min(nodes, 1_000), prng), 3, roundTrip ?? USUAL_MS, prng)
    case 'matrix':
      return new Sites(readMatrix(file as string), 0, roundTrip, prng)
  }
}

/** A pseudo-random number from 0 to 1 for a pair of nodes, the same in both directions. */
function pairShare(a: number, b: number): number {
  let mixed = Math.imul(Math.min(a, b) + 1, 0x9e3779b1) ^ Math.imul(Math.max(a, b) + 1, 0x85ebca6b)
  mixed = Math.imul(mixed ^ (mixed >>> 15), 0x2c1b3c6d)
  mixed = Math.imul(mixed ^ (mixed >>> 12), 0x297a2d39)
  return ((mixed ^ (mixed >>> 15)) >>> 0) / 2 ** 32
}

class Plane implements Latency {
  readonly #x: number[] = []
  readonly #y: number[] = []
  readonly #side: number
  readonly #prng: Prng

  constructor(mean: number, prng: Prng) {
    // The mean distance of two points in a square.
    this.#side = mean / 0.521405433
    this.#prng = prng
  }

  add(): void {
    this.#x.push(this.#side * this.#prng.next())
    this.#y.push(this.#side * this.#prng.next())
  }

  roundTrip(from: number, to: number): number {
    const x = (this.#x[from] as number) - (this.#x[to] as number)
    const y = (this.#y[from] as number) - (this.#y[to] as number)
    return Math.sqrt(x * x + y * y)
  }
}

/** Places each node at a random site of a matrix, behind an access link of its own. */
class Sites implements Latency {
  readonly #matrix: Matrix
  readonly #line: number
  readonly #factor: number
  readonly #sites: number[] = []
  readonly #lines: number[] = []
  readonly #prng: Prng

  /** @param line the mean round-trip time of a node's access link, in milliseconds */
  constructor(matrix: Matrix, line: number, mean: number | undefined, prng: Prng) {
    this.#matrix = matrix
    this.#line = line
    this.#prng = prng
    this.#factor = mean === undefined ? 1 : mean / (meanOf(matrix, prng) + 2 * line)
  }

  add(): void {
    this.#sites.push(this.#prng.below(this.#matrix.size))
    this.#lines.push(-this.#line * Math.log(1 - this.#prng.next()))
  }

  roundTrip(from: number, to: number): number {
    const { size, rtt } = this.#matrix
    const between = rtt[(this.#sites[from] as number) * size + (this.#sites[to] as number)] as number
    return this.#factor * (between + (this.#lines[from] as number) + (this.#lines[to] as number))
  }
}

function meanOf({ size, rtt }: Matrix, prng: Prng): number {
  let sum = 0
  for (let sample = 0; sample < SAMPLES; sample++)
    sum += rtt[prng.below(size) * size + prng.below(size)] as number
  return sum / SAMPLES
}

/** The regions: position and width, in milliseconds of light in fibre, and the cumulative share of sites. */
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

/** The extra delay from TCP retransmissions of lost packets. The first comes after a round trip plus 200 ms, and each later one doubles. */
export function retransmitDelay(loss: number, roundTrip: number, prng: Prng): number {
  let ms = 0
  if (loss > 0) for (let timeoutMs = roundTrip + 200; prng.chance(loss); timeoutMs *= 2) ms += timeoutMs
  return ms
}

export function normal(prng: Prng): number {
  return Math.sqrt(-2 * Math.log(1 - prng.next())) * Math.cos(2 * Math.PI * prng.next())
}
