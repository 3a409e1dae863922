// Tells whether the machine has kept up with its real nodes. The latency emulation (distances.ts)
// knows when each packet is due, and a busy machine delivers it late. The results then measure the
// machine instead of the network.

/** Sums over packets. */
export interface Delays {
  readonly packets: number
  /** The delay that the experiment asks for. */
  readonly delayMs: number
  /** The delay that the machine has added. */
  readonly lateMs: number
}

export const NO_DELAYS: Delays = { packets: 0, delayMs: 0, lateMs: 0 }

/**
 * The machine counts as too busy only if it adds more than this share to the delays, and more than
 * this many milliseconds to each packet. Timers are never exact.
 */
const TOLERATED = { share: 0.1, ms: 3 }

export function sumOf(all: readonly Delays[]): Delays {
  const sum = (name: keyof Delays) => all.reduce((total, one) => total + one[name], 0)
  return { packets: sum('packets'), delayMs: sum('delayMs'), lateMs: sum('lateMs') }
}

/** The warning, or undefined if the machine has kept up. */
export function busyWarning({ packets, delayMs, lateMs }: Delays): string | undefined {
  if (lateMs <= Math.max(TOLERATED.share * delayMs, TOLERATED.ms * packets)) return undefined
  const [late, delay] = [lateMs, delayMs].map((ms) => Math.round(ms / packets))
  return (
    `The machine was too busy: it added ${late} ms on average to packets that should take ${delay} ms, which raises latencies and ` +
    'causes timeouts. Use fewer nodes or requests, a warm-up, or an idle machine.'
  )
}
