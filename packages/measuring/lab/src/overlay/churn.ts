// Churn models for experiments: how long a node stays online (a session) and offline (an absence). The lengths are drawn from a
// distribution here, or read from a trace (trace.ts).
import type { Prng } from '@halley/model'
import type { Settings } from '../experiment/settings.ts'
import { exponential, normal } from './latency.ts'

/** A distribution of times. Workloads use the same ones for the sizes of values. */
type Distribution = Settings['churn']['sessions']

/** Draws a time in milliseconds, or a size in bytes. */
export interface Draw {
  (prng: Prng): number
  /** Infinite for a sufficiently heavy tail. */
  readonly mean: number
}

/** Draws the times of one setting of `churn`, in milliseconds. */
export interface Churn {
  /** Infinity if nobody leaves. */
  session(): number
  absence(): number
  /** The initial nodes, online and offline. On average, as many are online as the settings specify. */
  firstNodes(): FirstNode[]
}

export function createChurn(churn: Settings['churn'], nodes: number, prng: Prng): Churn {
  const { rate, sessions, absences, start } = churn
  const session = createDraw(
    rate === undefined
      ? sessions
      : { ...sessions, distribution: 'exponential', mean: (1_000 * nodes) / rate, scale: undefined }
  )
  const absence = createDraw(absences)
  return {
    session: () => session?.(prng) ?? Number.POSITIVE_INFINITY,
    absence: () => absence?.(prng) ?? 0,
    firstNodes: () => {
      if (session === undefined)
        return Array.from({ length: nodes }, () => ({ isOnline: true, left: Number.POSITIVE_INFINITY }))
      const stay = meanOf(session, prng)
      const away = absence === undefined ? 0 : meanOf(absence, prng)
      return Array.from({ length: Math.round(nodes * (1 + away / stay)) }, (_, node) => {
        if (start === 'steady') return drawSteady(session, absence, stay + away, prng)
        const isOnline = node < nodes
        return { isOnline, left: (isOnline ? session : (absence ?? session))(prng) }
      })
    }
  }
}

/** Undefined if the distribution is `none`. */
export function createDraw({ distribution, mean, median, scale, shape = 1 }: Distribution): Draw | undefined {
  /** Finds the scale that gives the requested mean or median, from those at scale 1. `draw` draws at that scale. */
  const scaled = (meanOfOne: number, medianOfOne: number, draw: (length: number, prng: Prng) => number) => {
    const length = scale ?? (mean === undefined ? (median as number) / medianOfOne : mean / meanOfOne)
    return Object.assign((prng: Prng) => draw(length, prng), { mean: length * meanOfOne })
  }
  switch (distribution) {
    case 'none':
      return undefined
    case 'constant':
      return scaled(1, 1, (length) => length)
    case 'exponential':
      return scaled(1, Math.LN2, (length, prng) => length * exponential(prng))
    case 'weibull': {
      const power = 1 / shape
      return scaled(
        gamma(1 + power),
        Math.LN2 ** power,
        (length, prng) => length * exponential(prng) ** power
      )
    }
    case 'pareto': {
      // The scale is the minimum.
      const meanOfOne = shape > 1 ? shape / (shape - 1) : Number.POSITIVE_INFINITY
      return scaled(meanOfOne, 2 ** (1 / shape), (length, prng) => length / (1 - prng.next()) ** (1 / shape))
    }
    case 'lognormal':
      return scaled(Math.exp(shape ** 2 / 2), 1, (length, prng) => length * Math.exp(shape * normal(prng)))
  }
}

/** Lanczos' approximation, accurate to 15 digits above 0.5. */
function gamma(value: number): number {
  const terms = [
    676.5203681218851, -1259.1392167224028, 771.32342877765313, -176.61502916214059, 12.507343278686905,
    -0.13857109526572012, 9.9843695780195716e-6, 1.5056327351493116e-7
  ]
  const x = value - 1
  const sum = terms.reduce((total, term, at) => total + term / (x + at + 1), 0.99999999999980993)
  const base = x + terms.length - 0.5
  return Math.sqrt(2 * Math.PI) * base ** (x + 0.5) * Math.exp(-base) * sum
}

/** To reach a steady state, this many mean sessions of history are simulated. */
const PAST = 30

interface FirstNode {
  readonly isOnline: boolean
  /** The remaining time of its session or absence. */
  readonly left: number
}

/** Draws a node's state, and the time remaining in it, for a network in steady state. */
function drawSteady(session: Draw, absence: Draw | undefined, length: number, prng: Prng): FirstNode {
  // The history starts at a random time, so that constant-length sessions do not all end together.
  let at = -PAST * length * (1 + prng.next())
  for (;;) {
    at += session(prng)
    if (at > 0) return { isOnline: true, left: at }
    if (absence === undefined) continue
    at += absence(prng)
    if (at > 0) return { isOnline: false, left: at }
  }
}

/** The mean. If it is infinite, a sample mean instead, as a network of finite age would show. */
function meanOf(draw: Draw, prng: Prng): number {
  if (Number.isFinite(draw.mean)) return draw.mean
  let sum = 0
  for (let at = 0; at < 10_000; at++) sum += draw(prng)
  return sum / 10_000
}
