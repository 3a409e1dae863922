// Churn models for experiments: how long a node stays online (a session) and offline (an absence).
// The lengths are drawn from a distribution here, or read from a trace (trace.ts).
import type { Prng } from '@halley/basics'
import type { Settings } from '../experiment/settings.ts'
import { exponential, normal } from './latency.ts'

/** A distribution of times. Workloads use the same ones for the sizes of values. */
type Distribution = Settings['churn']['sessions']

/** Draws a time in milliseconds, or a size in bytes. */
export interface Draw {
  (prng: Prng): number
  /** Infinite for a sufficiently heavy tail. */
  readonly mean: number
  /**
   * Draws the length of the period into which a random moment falls. Long periods are more likely,
   * in proportion to their length. Needs a finite mean.
   */
  lengthBiased(prng: Prng): number
}

/** Draws the times of one setting of `churn`, in milliseconds. */
export interface Churn {
  /** Infinity if nobody leaves. */
  session(): number
  absence(): number
  /** What is left of a session that is in progress when this setting takes effect. */
  firstSession(): number
  /** The initial nodes, online and offline. As many are online as the settings specify. */
  firstNodes(): FirstNode[]
}

export function createChurn(churn: Settings['churn'], nodes: number, prng: Prng): Churn {
  const { session, absence } = drawsOf(churn, nodes)
  const isSteady = churn.start === 'steady' && hasSteadyState(churn, nodes)
  // In a steady state, the run starts at a random moment within a period, which is more likely to
  // be a long one. The rest of that period is the residual lifetime of renewal theory.
  const first = (draw: Draw) =>
    isSteady ? (1 - prng.next()) * draw.lengthBiased(prng) : draw(prng)
  return {
    firstSession: () => (session === undefined ? Number.POSITIVE_INFINITY : first(session)),
    session: () => session?.(prng) ?? Number.POSITIVE_INFINITY,
    absence: () => absence?.(prng) ?? 0,
    firstNodes: () => {
      if (session === undefined)
        return Array.from({ length: nodes }, () => ({
          isOnline: true,
          left: Number.POSITIVE_INFINITY
        }))
      // A node is online for stay / (stay + away) of the time. So it takes nodes × (1 + away /
      // stay) nodes in all to have `nodes` online on average.
      const stay = meanOf(session, prng)
      const away = absence === undefined ? 0 : meanOf(absence, prng)
      return Array.from({ length: Math.round(nodes * (1 + away / stay)) }, (_, node) => {
        const isOnline = node < nodes
        return { isOnline, left: first(isOnline ? session : (absence ?? session)) }
      })
    }
  }
}

/**
 * Whether the churn can start in a steady state. If sessions or absences have no finite mean, churn
 * slows down forever, and `start: steady` acts like `fresh`.
 */
export function hasSteadyState(churn: Settings['churn'], nodes: number): boolean {
  const { session, absence } = drawsOf(churn, nodes)
  return session === undefined || Number.isFinite(session.mean + (absence?.mean ?? 0))
}

/**
 * The distributions of sessions and absences. A `rate` of departures per second replaces the
 * sessions by exponential ones, whose mean is `nodes / rate` seconds.
 */
function drawsOf({ rate, sessions, absences }: Settings['churn'], nodes: number) {
  const session = createDraw(
    rate === undefined
      ? sessions
      : { ...sessions, distribution: 'exponential', mean: (1_000 * nodes) / rate, scale: undefined }
  )
  return { session, absence: createDraw(absences) }
}

/** Undefined if the distribution is `none`. */
export function createDraw({
  distribution,
  mean,
  median,
  scale,
  shape = 1
}: Distribution): Draw | undefined {
  if (distribution === 'none') return undefined
  const standard = STANDARD[distribution](shape)
  // The factor for the standard distribution: `scale`, or else the one that gives it the requested
  // mean or median.
  const length =
    scale ?? (mean === undefined ? (median as number) / standard.median : mean / standard.mean)
  return Object.assign((prng: Prng) => length * standard.draw(prng), {
    mean: length * standard.mean,
    lengthBiased: (prng: Prng) => length * standard.lengthBiased(prng)
  })
}

/** A distribution at scale 1. */
interface Standard extends Pick<Draw, 'mean' | 'lengthBiased'> {
  readonly median: number
  draw(prng: Prng): number
}

const STANDARD: Record<
  Exclude<Distribution['distribution'], 'none'>,
  (shape: number) => Standard
> = {
  constant: () => ({ mean: 1, median: 1, draw: () => 1, lengthBiased: () => 1 }),
  exponential: () => ({
    mean: 1,
    median: Math.LN2,
    draw: exponential,
    lengthBiased: (prng) => drawGamma(2, prng)
  }),
  weibull: (shape) => ({
    mean: gamma(1 + 1 / shape),
    median: Math.LN2 ** (1 / shape),
    draw: (prng) => exponential(prng) ** (1 / shape),
    lengthBiased: (prng) => drawGamma(1 + 1 / shape, prng) ** (1 / shape)
  }),
  // The scale is the minimum.
  pareto: (shape) => ({
    mean: shape > 1 ? shape / (shape - 1) : Number.POSITIVE_INFINITY,
    median: 2 ** (1 / shape),
    draw: (prng) => (1 - prng.next()) ** (-1 / shape),
    lengthBiased: (prng) => (1 - prng.next()) ** (-1 / (shape - 1))
  }),
  lognormal: (sigma) => ({
    mean: Math.exp(sigma ** 2 / 2),
    median: 1,
    draw: (prng) => Math.exp(sigma * normal(prng)),
    lengthBiased: (prng) => Math.exp(sigma ** 2 + sigma * normal(prng))
  })
}

/**
 * Draws from a gamma distribution with a shape of at least 1, by the method of Marsaglia and Tsang.
 */
function drawGamma(shape: number, prng: Prng): number {
  const d = shape - 1 / 3
  for (;;) {
    const x = normal(prng)
    const v = (1 + x / Math.sqrt(9 * d)) ** 3
    if (v > 0 && -exponential(prng) < x ** 2 / 2 + d * (1 - v + Math.log(v))) return d * v
  }
}

/** Lanczos' approximation, accurate to 15 digits above 0.5. */
function gamma(value: number): number {
  const terms = [
    676.5203681218851, -1259.1392167224028, 771.32342877765313, -176.61502916214059,
    12.507343278686905, -0.13857109526572012, 9.9843695780195716e-6, 1.5056327351493116e-7
  ]
  const x = value - 1
  const sum = terms.reduce((total, term, at) => total + term / (x + at + 1), 0.99999999999980993)
  const base = x + terms.length - 0.5
  return Math.sqrt(2 * Math.PI) * base ** (x + 0.5) * Math.exp(-base) * sum
}

interface FirstNode {
  readonly isOnline: boolean
  /** The remaining time of its session or absence. */
  readonly left: number
}

/** The mean. If it is infinite, a sample mean instead, as a network of finite age would show. */
function meanOf(draw: Draw, prng: Prng): number {
  if (Number.isFinite(draw.mean)) return draw.mean
  let sum = 0
  for (let at = 0; at < 10_000; at++) sum += draw(prng)
  return sum / 10_000
}
