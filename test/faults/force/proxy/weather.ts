// The link conditions, or "weather", of one direction between two nodes: delays, losses and cuts.
//
// TCP hides a loss from its users, who only notice a delay. So a loss is simulated as the time
// until TCP retransmits. All bytes after the lost ones wait as well.
import type { Prng } from '@halley/basics'

export interface Weather {
  /** Whether the link is cut. Bytes and new connections wait until it is not. */
  readonly cut: boolean
  /** The shortest delay, in milliseconds. */
  readonly delayMs: number
  /** The most that is added to it at random. */
  readonly jitterMs: number
  /** The probability that a piece of data is lost, and has to be sent again. */
  readonly loss: number
}

export const FAIR: Weather = { cut: false, delayMs: 0, jitterMs: 0, loss: 0 }

/** Linux waits at least this long before it sends again, and doubles the time after each loss. */
const RESEND_MS = 200

/** Draws the delay of one piece. */
export function wayMs({ delayMs, jitterMs, loss }: Weather, prng: Prng): number {
  let ms = delayMs + jitterMs * prng.next()
  for (let pause = RESEND_MS; pause < 5_000 && prng.chance(loss); pause *= 2) ms += pause
  return ms
}
