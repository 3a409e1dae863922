// Asks one node by datagram, and repeats what seems lost.
//
// Each exchange has a socket of its own. So the system drops packets from other addresses, and
// reports at once a closed port or a missing route. And a question opens no way through this node's
// firewall to its own port, which would make that seem open to the asked node alone.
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
 * How often a question is sent. The caller is told that the answer is overdue when it is sent for
 * the last time.
 */
const TRIES = 3
/**
 * The pause between two tries is twice the usual round trip, within these bounds. Nobody waits for
 * a test.
 */
const PAUSE_MS = { least: 75, most: 300, test: 1_500 }
/** The weight of a new round trip in the usual one, as in TCP. */
const GAIN = 1 / 8
/**
 * After so many overdue answers in a row, UDP does not seem to pass. Each answer is then overdue at
 * once, until one arrives.
 */
const MISSES = 4

/** The lab takes each socket from here, to emulate distance. */
const SOCKETS = channel('halley.datagram.socket')

export interface Exchange {
  /** The asking node's id. */
  readonly self?: string
  readonly to: Endpoint
  readonly terms: Terms
  /** Absent: the exchange only tests whether the node answers. */
  readonly position?: Uint8Array
  readonly signal: AbortSignal
  readonly onOverdue?: () => void
}

export class Asker {
  #roundTripMs: number | undefined
  #misses = MISSES
  /**
   * The number of pieces of the last report. As many are asked for at once, because the nodes of a
   * network have similar addresses. One odd node adds only one.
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
    const open = new Set<{
      piece: number
      sentAt: number
      readAnswer(packet: Uint8Array): Uint8Array
    }>()
    const answers: Uint8Array[] = []
    let pieces = position === undefined ? 1 : this.#pieces
    let timer: NodeJS.Timeout | undefined
    /**
     * How many more packets are read. Each costs key exchanges, so a question pays only for its
     * answer and one duplicate.
     */
    let credit = 0
    const missing = (): number[] => [...Array(pieces).keys()].filter((piece) => !answers[piece])
    const send = (piece: number): void => {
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
