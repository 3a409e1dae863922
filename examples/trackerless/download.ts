// A model of how long a download takes with the peers that a tracker offered. It runs in steps of a
// tenth of a second.
//
// One peer of a hundred has the file, which has 256 pieces of 256 KB. Each peer connects to eight
// random ones of those that it was offered, because clients do not know which are near. A
// connection works in both directions. It sends one piece after the other, chosen at random from
// those that the receiver needs. Two things limit a connection:
//
// - the round-trip time: it carries 56 KB per round trip, like TCP when one packet of a thousand is
//   lost (segment × 1.22 / √loss);
// - the sender's uplink, which is shared by its active connections. What one cannot use, the others
//   can.
import { createPrng } from '@halley/basics'
import { draw } from './random-tracker.ts'
import type { World } from './world.ts'

const STEP_S = 0.1
const PIECES = 256
const PIECE_KB = 256
const CONNECTIONS = 8
const KB_PER_ROUND_TRIP = 56
/** A peer that has not finished by then counts as never finishing. */
const LONGEST_S = 600

interface Connection {
  readonly from: number
  readonly to: number
  /** Largest number of KB per step, by the round-trip time. */
  readonly maxKb: number
  /** The piece that is being sent; -1 if none. */
  piece: number
  sentKb: number
  /**
   * Number of pieces that the sender lacked when it had nothing to send. It need not look again
   * until that changes.
   */
  emptyAt: number
}

/**
 * The download time in seconds of each peer that did not have the file; infinite if it did not get
 * it.
 * @param lineMbits Mbit/s of each peer's line
 */
export function downloadTimes(
  world: World,
  offers: readonly (readonly number[])[],
  lineMbits: number,
  seed: string
): Map<number, number> {
  const prng = createPrng(`${seed}/download`)
  const count = world.peers.length
  const seeds = new Set(draw([...world.peers.keys()], Math.ceil(count / 100), prng.fork('seeds')))
  /** The pieces that each peer has or is being sent. */
  const expected = world.peers.map((_, peer) =>
    new Uint8Array(PIECES).fill(seeds.has(peer) ? 1 : 0)
  )
  const has = expected.map((pieces) => Uint8Array.from(pieces))
  const left = world.peers.map((_, peer) => (seeds.has(peer) ? 0 : PIECES))
  const doneAt = world.peers.map(() => Number.POSITIVE_INFINITY)
  const waysFrom = connect(world, offers, seed)

  const choose = (connection: Connection): void => {
    if (connection.emptyAt === left[connection.from]) return
    const first = prng.below(PIECES)
    for (let at = 0; at < PIECES; at++) {
      const piece = (first + at) % PIECES
      if (has[connection.from]![piece] === 0 || expected[connection.to]![piece] === 1) continue
      connection.piece = piece
      expected[connection.to]![piece] = 1
      return
    }
    connection.emptyAt = left[connection.from]!
  }
  const end = (connection: Connection, seconds: number): void => {
    has[connection.to]![connection.piece] = 1
    connection.piece = -1
    left[connection.to]!--
    if (left[connection.to] === 0) doneAt[connection.to] = seconds
  }

  let open = count - seeds.size
  for (let step = 1; open > 0 && step * STEP_S < LONGEST_S; step++) {
    for (const connections of waysFrom) {
      for (const connection of connections)
        if (connection.piece < 0 && left[connection.to]! > 0) choose(connection)
      // The slowest connections come first, so that the others can share what they leave.
      const sending = connections.filter(({ piece }) => piece >= 0)
      let lineKb = ((lineMbits * 1_000) / 8) * STEP_S
      for (const [at, connection] of sending.entries()) {
        const sentKb = Math.min(connection.maxKb, lineKb / (sending.length - at))
        lineKb -= sentKb
        connection.sentKb += sentKb
        for (; connection.piece >= 0 && connection.sentKb >= PIECE_KB; choose(connection)) {
          connection.sentKb -= PIECE_KB
          end(connection, step * STEP_S)
          if (left[connection.to] === 0) open--
        }
        if (connection.piece < 0) connection.sentKb = 0
      }
    }
  }
  return new Map([...doneAt.entries()].filter(([peer]) => !seeds.has(peer)))
}

/** The connections on which each peer can send, slowest first. */
function connect(
  world: World,
  offers: readonly (readonly number[])[],
  seed: string
): Connection[][] {
  const prng = createPrng(`${seed}/connections`)
  const partners = world.peers.map(() => new Set<number>())
  for (const [peer, offered] of offers.entries())
    for (const other of draw(offered, CONNECTIONS, prng)) {
      partners[peer]!.add(other)
      partners[other]!.add(peer)
    }
  return partners.map((others, from) =>
    [...others]
      .map((to): Connection => {
        const maxKb = (KB_PER_ROUND_TRIP * STEP_S * 1_000) / world.between(from, to)
        return { from, to, maxKb, piece: -1, sentKb: 0, emptyAt: -1 }
      })
      .sort((a, b) => a.maxKb - b.maxKb)
  )
}
