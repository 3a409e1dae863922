// Opens channels to the peers of one swarm, and exchanges the greetings with which each socket
// begins (greeting.ts). A channel is a stream of bytes on a connection to a peer. swarm.ts uses
// this for new sockets, and moves.ts for sockets that change their channel.
import type { TopicPeer } from '../topics.ts'
import {
  type Greeting,
  type Role,
  readGreeting,
  type Secret,
  sendGreeting,
  VERSION
} from './greeting.ts'
import type { Routes } from './routes.ts'
import { UNREAD_BYTES } from './socket.ts'
import { type After, Wire } from './wire.ts'

export interface DiallerParts {
  readonly self: string
  readonly secret: Secret
  readonly session: number
  readonly isOnRing: boolean
  readonly routes: Routes
  readonly after: After
}

/** What a greeting says besides who sends it. */
type Said = Pick<Greeting, 'count' | 'moves' | 'resumes' | 'isFurther' | 'refusal'>

/** A dial that has no connection by then has failed. */
const DIAL_MS = 40_000

export class Dialler {
  readonly #parts: DiallerParts

  constructor(parts: DiallerParts) {
    this.#parts = parts
  }

  /**
   * Opens a channel to a peer. Resolves to undefined if the peer cannot be reached. That is common,
   * because the announcement of a peer outlasts its crash.
   */
  async connect(
    id: string,
    addresses: TopicPeer['multiaddrs'],
    dial: AbortController,
    withinMs = DIAL_MS
  ): Promise<Wire | undefined> {
    const cancel = this.#parts.after(withinMs, () => dial.abort())
    dial.signal.addEventListener('abort', cancel)
    const [opened] = await Promise.allSettled([this.#parts.routes.open(id, addresses, dial.signal)])
    cancel()
    if (opened.status === 'rejected') return undefined
    if (dial.signal.aborted) return void opened.value.abort()
    // The limit allows for data, which may follow the peer's greeting at once.
    return new Wire(opened.value, UNREAD_BYTES)
  }

  /** Resolves to the peer's answer if that has a valid proof. Otherwise the channel is aborted. */
  async greet(wire: Wire, said: Said, signal: AbortSignal): Promise<Greeting | undefined> {
    const { self, secret, after } = this.#parts
    const abort = (): void => wire.abort()
    signal.addEventListener('abort', abort)
    this.#send(wire, 'dialler', said)
    const answer = await readGreeting(wire, after)
    signal.removeEventListener('abort', abort)
    const isProved =
      answer !== undefined && secret.isProved(answer, 'acceptor', wire.channel.peer, self)
    return isProved && !signal.aborted ? answer : void abort()
  }

  answer(wire: Wire, count: number): void {
    this.#send(wire, 'acceptor', { count })
  }

  /**
   * Tells a peer that has proved that it knows the topic's name why it gets no socket. The peer
   * then aborts the channel.
   */
  refuse(wire: Wire, refusal: string): void {
    this.#send(wire, 'acceptor', { count: 0, refusal })
    wire.channel.close()
    // Whatever else the peer sends ends the channel.
    wire.maxUnreadBytes = 0
  }

  #send(wire: Wire, role: Role, said: Said): void {
    const { self, secret, session, isOnRing } = this.#parts
    const proof = secret.prove(role, self, wire.channel.peer)
    sendGreeting(wire, { topic: secret.topic, proof, isOnRing, session, version: VERSION, ...said })
  }
}
