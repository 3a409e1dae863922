// A model of how long a download takes with the peers that a tracker offered. It runs in steps of a tenth of a second.
//
// One peer of a hundred has the file, which has 256 pieces of 256 KB. Each peer connects to eight random ones of those that it was offered,
// because clients do not know that the first are the nearest. A connection works in both directions. It sends one piece after the other,
// chosen at random from those that the receiver needs. Two things limit a connection:
//
// - the round-trip time: it carries 56 KB per round trip, like TCP when one packet of a thousand is lost (segment × 1.22 / √loss);
// - the sender's uplink, which is shared by its active connections. What one cannot use, the others can.
import { createPrng } from '@halley/model'
import { draw } from './trackers.ts'
import type { World } from './world.ts'

const STEP_S = 0.1
const PIECES = 256
const PIECE_KB = 256
const CONNECTIONS = 8
const KB_PER_ROUND_TRIP = 56
/** A peer that has not finished by then counts as never finishing. */
const LONGEST_S = 600

interface Way {
  readonly from: number
  readonly to: number
  /** Largest number of KB per step, by the round-trip time. */
  readonly most: number
  /** The piece that is being sent; -1 if none. */
  piece: number
  sentKb: number
  /** Number of pieces that the sender lacked when it had nothing to send. It need not look again until that changes. */
  emptyAt: number
}

/**
 * The download time in seconds of each peer that did not have the file; infinite if it did not get it.
 * @param lineMbits Mbit/s of each peer's line
 */
export function downloadTimes(
  world: World,
  offers: readonly (readonly number[])[],
  lineMbits: number,
  seed: string
): number[] {
  const prng = createPrng(`${seed}/download`)
  const count = world.peers.length
  const seeds = new Set(draw([...world.peers.keys()], Math.ceil(count / 100), prng.fork('seeds')))
  /** The pieces that each peer has or is being sent. */
  const expected = world.peers.map((_, peer) => new Uint8Array(PIECES).fill(seeds.has(peer) ? 1 : 0))
  const has = expected.map((pieces) => Uint8Array.from(pieces))
  const left = world.peers.map((_, peer) => (seeds.has(peer) ? 0 : PIECES))
  const doneAt = world.peers.map(() => Number.POSITIVE_INFINITY)
  const waysFrom = connect(world, offers, seed)

  const choose = (way: Way): void => {
    if (way.emptyAt === left[way.from]) return
    const first = prng.below(PIECES)
    for (let at = 0; at < PIECES; at++) {
      const piece = (first + at) % PIECES
      if (has[way.from]![piece] === 0 || expected[way.to]![piece] === 1) continue
      way.piece = piece
      expected[way.to]![piece] = 1
      return
    }
    way.emptyAt = left[way.from]!
  }
  const end = (way: Way, seconds: number): void => {
    has[way.to]![way.piece] = 1
    way.piece = -1
    left[way.to]!--
    if (left[way.to] === 0) doneAt[way.to] = seconds
  }

  let open = count - seeds.size
  for (let step = 1; open > 0 && step * STEP_S < LONGEST_S; step++) {
    for (const ways of waysFrom) {
      for (const way of ways) if (way.piece < 0 && left[way.to]! > 0) choose(way)
      // The slowest connections come first, so that the others can share what they leave.
      const sending = ways.filter(({ piece }) => piece >= 0)
      let lineKb = ((lineMbits * 1_000) / 8) * STEP_S
      for (const [at, way] of sending.entries()) {
        const sentKb = Math.min(way.most, lineKb / (sending.length - at))
        lineKb -= sentKb
        way.sentKb += sentKb
        for (; way.piece >= 0 && way.sentKb >= PIECE_KB; choose(way)) {
          way.sentKb -= PIECE_KB
          end(way, step * STEP_S)
          if (left[way.to] === 0) open--
        }
        if (way.piece < 0) way.sentKb = 0
      }
    }
  }
  return doneAt.filter((_, peer) => !seeds.has(peer))
}

/** The connections on which each peer can send, slowest first. */
function connect(world: World, offers: readonly (readonly number[])[], seed: string): Way[][] {
  const prng = createPrng(`${seed}/connections`)
  const partners = world.peers.map(() => new Set<number>())
  for (const [peer, offered] of offers.entries())
    for (const other of draw(offered, CONNECTIONS, prng)) {
      partners[peer]!.add(other)
      partners[other]!.add(peer)
    }
  return partners.map((others, from) =>
    [...others]
      .map((to): Way => {
        const most = (KB_PER_ROUND_TRIP * STEP_S * 1_000) / world.between(from, to)
        return { from, to, most, piece: -1, sentKb: 0, emptyAt: -1 }
      })
      .sort((a, b) => a.most - b.most)
  )
}
