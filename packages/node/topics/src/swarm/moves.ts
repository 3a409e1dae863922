// Moves the sockets of a swarm from one channel to a better one, without the program noticing. A
// channel is a stream on one connection to the peer. swarm.ts adds each socket here. There are two
// cases:
//
// - A socket that runs through a relay moves as soon as there is a direct connection.
// - A socket whose channel is silent, as when the peer has a new address, resumes on any other
//   channel.
//
// In both, the end that has dialled the socket opens the new channel, and names the socket in its
// greeting (greeting.ts).
import type { TopicPeer } from '../topics.ts'
import type { Dialler } from './dialler.ts'
import type { Greeting } from './greeting.ts'
import type { Routes } from './routes.ts'
import type { Socket } from './socket.ts'
import type { After, Wire } from './wire.ts'

export interface MovesParts {
  readonly dialler: Dialler
  readonly routes: Routes
  readonly after: After
  readonly addressesOf: (id: string) => TopicPeer['multiaddrs']
  /** A socket has fallen silent. */
  readonly onSilent: () => void
}

/** A socket that this class looks after. */
interface Tended {
  readonly socket: Socket
  readonly id: string
  /** The peer's greeting. */
  readonly greeting: Greeting
  /**
   * The count of the greeting with which this node has opened the socket; undefined if the peer has
   * dialled.
   */
  readonly dialled: number | undefined
  wasSilent: boolean
  /**
   * Set during an attempt to move or resume, and during the pause after it. There is one attempt at
   * a time.
   */
  attempt?: AbortController | undefined
}

/**
 * The timeout of a dial that is to resume a socket. It is short, because a dial through a relay
 * that has not yet noticed the peer's loss would hang, and miss the moment when the peer is back.
 */
const RESUME_MS = 8_000
const PAUSE_MS = 1_000

export class Moves {
  readonly #parts: MovesParts
  readonly #tended = new Map<Socket, Tended>()
  #isStopped = false

  constructor(parts: MovesParts) {
    this.#parts = parts
  }

  /** The sockets that still link two peers. */
  get sockets(): Socket[] {
    return [...this.#tended.keys()]
  }

  countWith(id: string): number {
    return [...this.#tended.values()].filter((one) => one.id === id).length
  }

  add(socket: Socket, id: string, greeting: Greeting, dialled: number | undefined): void {
    this.#tended.set(socket, { socket, id, greeting, dialled, wasSilent: false })
  }

  remove(socket: Socket): void {
    this.#tended.get(socket)?.attempt?.abort()
    this.#tended.delete(socket)
  }

  stop(): void {
    this.#isStopped = true
    for (const { attempt } of this.#tended.values()) attempt?.abort()
  }

  /** Starts the moves that are due. */
  update(): void {
    for (const tended of this.#tended.values()) this.#tend(tended)
  }

  /** Accepts a channel whose greeting asks to move or resume a socket that the peer has dialled. */
  accept(wire: Wire, { session, moves, resumes }: Greeting): void {
    const { dialler } = this.#parts
    const isNamed = ({ id, greeting, dialled }: Tended): boolean =>
      id === wire.channel.peer &&
      dialled === undefined &&
      greeting.session === session &&
      greeting.count === moves
    const socket = this.#tended.values().find(isNamed)?.socket
    if (socket === undefined) return resumes ? dialler.refuse(wire, 'gone') : wire.abort()
    dialler.answer(wire, 0)
    if (resumes) socket.resumeOn(wire)
    else socket.move(wire, false)
  }

  #tend(tended: Tended): void {
    const { socket, id, dialled, wasSilent } = tended
    tended.wasSilent = socket.isSilent
    if (socket.isSilent && !wasSilent) this.#parts.onSilent()
    if (tended.attempt !== undefined || this.#isStopped) return
    if (socket.isSilent) void this.#attempt(tended, (attempt) => this.#resume(tended, attempt))
    else if (dialled !== undefined && !socket.isDirect && this.#parts.routes.hasDirect(id))
      void this.#attempt(tended, (attempt) => this.#move(tended, dialled, attempt))
  }

  async #attempt(tended: Tended, act: (attempt: AbortController) => Promise<void>): Promise<void> {
    const isResuming = tended.socket.isSilent
    tended.attempt = new AbortController()
    await act(tended.attempt)
    tended.attempt = undefined
    if (this.#isStopped || !this.#tended.has(tended.socket)) return
    // The socket may have resumed through a relay while the direct connection came back, so it is
    // checked for a move at once.
    if (!tended.socket.isSilent) return isResuming ? this.#tend(tended) : undefined
    // The socket is still silent, so the next attempt follows after a pause. Meanwhile `attempt`
    // holds a controller that only cancels this timer.
    const cancel = this.#parts.after(PAUSE_MS, () => {
      tended.attempt = undefined
      this.#tend(tended)
    })
    tended.attempt = new AbortController()
    tended.attempt.signal.addEventListener('abort', cancel)
  }

  /** If this fails, the next update tries again. */
  async #move({ socket, id }: Tended, count: number, attempt: AbortController): Promise<void> {
    const { dialler } = this.#parts
    const wire = await dialler.connect(id, [], attempt)
    if (wire?.channel.isDirect !== true) return wire?.abort()
    if (await dialler.greet(wire, { count, moves: count }, attempt.signal)) socket.move(wire, true)
  }

  async #resume(
    { socket, id, greeting, dialled: count }: Tended,
    attempt: AbortController
  ): Promise<void> {
    const { dialler, addressesOf } = this.#parts
    if (count === undefined && addressesOf(id).length === 0) return
    const wire = await dialler.connect(id, addressesOf(id), attempt, RESUME_MS)
    // Only the end that has dialled the socket can resume it. The other end's dial is still of use:
    // if the peer has restarted, the new connection ends the old one.
    if (
      wire === undefined ||
      !socket.isSilent ||
      count === undefined ||
      greeting.version === undefined
    )
      return wire?.abort()
    const answer = await dialler.greet(wire, { count, moves: count, resumes: true }, attempt.signal)
    if (answer === undefined) return
    if (answer.refusal === undefined) return socket.resumeOn(wire)
    wire.abort()
    socket.cut('the peer has restarted, or has lost this socket')
  }
}
