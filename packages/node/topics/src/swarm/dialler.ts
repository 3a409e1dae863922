// Opens the channels of one swarm, and exchanges the greetings on them (greeting.ts).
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
   * Undefined if the peer cannot be reached. That is common, because the announcement of a peer
   * outlasts its crash.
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
    // Data may follow the peer's greeting at once.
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

  /** Tells a peer that knows the name why it gets no socket. It aborts the channel then. */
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
