// Asks one node by UDP for its "report": the nodes that it knows near a position. A report may be
// too large for one packet, so it comes in pieces (packets.ts). Each question asks for one piece,
// and its answer carries that piece. A question is repeated if no answer comes. datagrams.ts also
// uses this to test whether a node answers at all.
//
// Each exchange has a socket of its own, for two reasons:
//   - The system drops packets from other addresses, and reports a closed port or a missing route
//     at once.
//   - A question from the node's listening port would open the firewall for the asked node. The
//     port would then seem open to that node, although it is closed to all others.
import { createSocket } from 'node:dgram'
import { channel } from 'node:diagnostics_channel'
import { isIPv6 } from 'node:net'
import { steadyMs } from '@halley/clock'
import type { Endpoint } from '../reach/messages.ts'
import { type Terms, writeQuestion } from './noise.ts'
import {
  encodeQuestion,
  MAX_PIECES,
  PACKET_BYTES,
  piecesOf,
  unlessThrown,
  withHeader
} from './packets.ts'

/**
 * How often a question is sent. The caller is told that the report is overdue when it is sent for
 * the last time.
 */
const TRIES = 3
/**
 * The pause between two tries is twice the usual round trip, within these bounds. A test pauses
 * longer, because no request waits for it.
 */
const PAUSE_MS = { least: 75, most: 300, test: 1_500 }
/** The weight of a new round trip in the usual one, as in TCP. */
const GAIN = 1 / 8
/**
 * After this many overdue reports in a row, UDP is probably blocked. Each report then counts as
 * overdue at once, until an answer arrives. A new node begins in that state.
 */
const MISSES = 4

/** The lab takes each socket from here, to emulate distance. */
const SOCKETS = channel('halley.datagram.socket')

export interface Exchange {
  /** The asking node's id. */
  readonly self?: string
  readonly to: Endpoint
  readonly terms: Terms
  /**
   * The position whose nearest nodes are wanted. If absent, the exchange only tests whether the
   * node answers.
   */
  readonly position?: Uint8Array
  readonly signal: AbortSignal
  /** Called when the caller should try a connection too. The report may still arrive. */
  readonly onOverdue?: () => void
}

export class Asker {
  #roundTripMs: number | undefined
  #misses = MISSES
  /**
   * How many pieces an exchange asks for at once. This follows the size of the last report, because
   * the nodes of a network have similar addresses, and so similar reports. It grows by at most one
   * at a time, so that a single unusual node has little effect.
   */
  #pieces = 1

  /**
   * Resolves to the answers that make up the node's report, or to undefined if they have not
   * arrived. Never rejects.
   */
  async ask({
    self,
    to,
    terms,
    position,
    signal,
    onOverdue
  }: Exchange): Promise<Uint8Array[] | undefined> {
    const { promise, resolve } = Promise.withResolvers<Uint8Array[] | undefined>()
    const fail = (): void => resolve(undefined)
    const socket = createSocket(isIPv6(to.host) ? 'udp6' : 'udp4').on('error', fail)
    if (SOCKETS.hasSubscribers) SOCKETS.publish({ socket, self, port: to.port })
    /** The questions that were sent and not answered yet. */
    const open = new Set<{
      piece: number
      sentAt: number
      readAnswer(packet: Uint8Array): Uint8Array
    }>()
    const answers: Uint8Array[] = []
    let pieces = position === undefined ? 1 : this.#pieces
    let timer: NodeJS.Timeout | undefined
    /**
     * How many more packets are read. Reading one costs key exchanges, so each question allows only
     * two: its answer and one duplicate.
     */
    let credit = 0
    const missing = (): number[] => [...Array(pieces).keys()].filter((piece) => !answers[piece])
    const send = (piece: number): void => {
      // A test asks for a piece that no report has, so the node need not compose one.
      const question =
        position === undefined
          ? { piece: MAX_PIECES, position: new Uint8Array() }
          : { piece, position }
      const written = unlessThrown(() => writeQuestion(terms, encodeQuestion(question)))
      if (written === undefined) return fail()
      open.add({ piece, sentAt: steadyMs(), readAnswer: written.readAnswer })
      credit += 2
      socket.send(withHeader(terms, written.message), (error) => error && fail())
    }
    const attempt = (tries: number): void => {
      missing().forEach(send)
      if (tries < TRIES)
        timer = setTimeout(
          attempt,
          position === undefined ? PAUSE_MS.test : this.#pauseMs,
          tries + 1
        )
      else if (position !== undefined) this.#misses++
      if (tries === TRIES || this.#misses >= MISSES) onOverdue?.()
    }
    socket.on('message', (packet) => {
      if (packet.length !== PACKET_BYTES || credit === 0) return
      credit--
      for (const question of open) {
        const answer = unlessThrown(() => question.readAnswer(packet))
        if (answer === undefined) continue
        open.delete(question)
        this.#heard(steadyMs() - question.sentAt)
        // The first answer tells how many pieces the report has, and those beyond the first `asked`
        // are requested now. This has to precede storing the answer: `missing()` must still list
        // every piece, or `slice` would skip one that was never requested.
        if (answers.length === 0) {
          const asked = pieces
          pieces = piecesOf(answer)
          if (pieces > 0) this.#pieces = Math.min(pieces, this.#pieces + 1)
          missing().slice(asked).forEach(send)
        }
        answers[question.piece] = answer
        if (missing().length === 0) resolve(answers.slice(0, pieces))
        return
      }
    })
    signal.addEventListener('abort', fail)
    socket.once('connect', () => attempt(1)).connect(to.port, to.host)
    return promise.finally(() => {
      clearTimeout(timer)
      signal.removeEventListener('abort', fail)
      socket.close()
    })
  }

  get #pauseMs(): number {
    const { least, most } = PAUSE_MS
    return Math.max(least, Math.min(2 * (this.#roundTripMs ?? most), most))
  }

  #heard(afterMs: number): void {
    this.#misses = 0
    this.#roundTripMs = GAIN * afterMs + (1 - GAIN) * (this.#roundTripMs ?? afterMs)
  }
}
