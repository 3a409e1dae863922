// Swarms over channels in memory, in the virtual time of world.ts. A test chooses the latency and
// the route of each channel, and can play a peer by hand.
import { setImmediate as settled } from 'node:timers/promises'
import { createPrng } from '@halley/basics'
import type { Channel, ChannelListener } from '@halley/network'
import type { SwarmOptions, SwarmSocket } from '../src/swarm/api.ts'
import {
  type Greeting,
  type Role,
  readGreeting,
  Secret,
  sendGreeting
} from '../src/swarm/greeting.ts'
import { type SwarmParts, Swarms } from '../src/swarm/swarms.ts'
import { Wire } from '../src/swarm/wire.ts'
import { World } from './world.ts'

export const SECRET = new Secret('photos')

export interface End extends Channel {
  readonly owner: string
  readonly isDialler: boolean
  sentBytes: number
  /** Whether it has closed or aborted its direction. */
  isClosed: boolean
  /** What it sends from now on is lost. */
  isSilent: boolean
}

export class SwarmWorld extends World {
  /** The latency of the next channel, and the time that its dial takes. */
  routeMs = (_from: string, _to: string): number => 10
  dialMs = (_from: string, _to: string): number => 10
  isDirect = true
  /**
   * Both ends of each channel, in the order of opening: first the dialler's, then the acceptor's.
   */
  readonly ends: End[] = []
  readonly dials: { from: string; to: string; at: number }[] = []
  readonly listeners = new Map<string, ChannelListener>()
  /** The timers of swarms that have neither run nor been cancelled. */
  readonly timers = new Set<object>()
  readonly #prng

  constructor(seed = 'swarms') {
    super()
    this.#prng = createPrng(seed)
  }

  readonly timer = (ms: number, then: () => void): (() => void) => {
    const timer = {}
    this.timers.add(timer)
    void this.sleep(ms).then(() => this.timers.delete(timer) && then())
    return () => void this.timers.delete(timer)
  }

  async node(self: string, parts: Partial<SwarmParts> = {}): Promise<Swarms> {
    const open = async (to: string, _: unknown, signal: AbortSignal): Promise<Channel> => {
      this.dials.push({ from: self, to, at: this.now })
      await new Promise((resolve, reject) => {
        signal.addEventListener('abort', reject)
        void this.sleep(this.dialMs(self, to)).then(resolve)
      })
      return this.open(self, to)
    }
    return new Swarms({
      self,
      topics: await this.peer(self),
      channels: {
        listen: async (listener) => void this.listeners.set(self, listener),
        open,
        hasDirect: () => this.isDirect
      },
      now: () => this.now,
      after: this.timer,
      random: () => this.#prng.next(),
      warn: ({ message }) => this.warnings.push(message),
      ...parts
    })
  }

  /** Starts a node that joins `photos`, and keeps its sockets. */
  async join(self: string, options?: SwarmOptions, parts?: Partial<SwarmParts>) {
    const node = await this.node(self, parts)
    const swarm = await node.join('photos', options)
    const sockets: SwarmSocket[] = []
    swarm.on('peer', (socket) => sockets.push(socket))
    return Object.assign(swarm, { sockets, node })
  }

  /**
   * Connects ann, who only dials, to ben, who only accepts. `near` is ann's socket, and `far`
   * ben's. Their channel has the ends 0 and 1.
   */
  async pair() {
    const [ann, ben] = [
      await this.join('ann', { accept: false }),
      await this.join('ben', { dial: false })
    ]
    await this.pass(5_000, () => ann.sockets.length > 0)
    return { ann, ben, near: ann.sockets[0]!, far: ben.sockets[0]! }
  }

  becomeDirect(): void {
    this.isDirect = true
    for (const listener of this.listeners.values()) listener.onChange()
  }

  /** @throws Error if the node has not joined anything */
  open(from: string, to: string): End {
    const listener = this.listeners.get(to)
    if (listener === undefined) throw new Error('nobody listens')
    const ms = this.routeMs(from, to)
    const readers = new Map<string, (bytes?: Uint8Array) => void>()
    const end = (owner: string, peer: string): End => {
      const transmit = (bytes?: Uint8Array): void => {
        if (!one.isClosed && !one.isSilent)
          void this.sleep(ms).then(() => readers.get(peer)?.(bytes))
        one.sentBytes += bytes?.length ?? 0
        one.isClosed ||= bytes === undefined
      }
      const one: End = {
        ...{
          owner,
          peer,
          isDialler: owner === from,
          isDirect: this.isDirect,
          sentBytes: 0,
          isClosed: false,
          isSilent: false
        },
        read: (onBytes, onEnd) =>
          void readers.set(owner, (bytes) => (bytes ? onBytes(bytes) : onEnd())),
        send: (bytes) => transmit(Buffer.from(bytes)),
        drained: async () => {},
        close: () => transmit(),
        abort: () => transmit()
      }
      this.ends.push(one)
      return one
    }
    const near = end(from, to)
    listener.onChannel(end(to, from))
    return near
  }

  /** Dials by hand, as a peer that knows the name. */
  async greet(from: string, to: string, changed: Partial<Greeting> = {}) {
    const end = this.open(from, to)
    const wire = new Wire(end, Number.POSITIVE_INFINITY)
    sendGreeting(wire, { ...greetingOf('dialler', from, to), ...changed })
    const answered = readGreeting(wire, this.timer)
    await this.outcome(answered)
    await settled()
    return { end, wire, answer: await answered }
  }

  get openEnds(): End[] {
    return this.ends.filter(({ isClosed }) => !isClosed)
  }
}

export function greetingOf(role: Role, from: string, to: string): Greeting {
  return {
    topic: SECRET.topic,
    proof: SECRET.prove(role, from, to),
    isOnRing: false,
    session: 1,
    count: 1
  }
}

/** Reads a socket until it closes. */
export function record(socket: SwarmSocket) {
  const chunks: Buffer[] = []
  socket.on('data', (chunk) => chunks.push(chunk))
  return { bytes: () => Buffer.concat(chunks) }
}

/** `open`, `closed` or the error's message; after `ended, ` if the socket has read a clean end. */
export function stateOf({ closed, errored, readableEnded }: SwarmSocket): string {
  return `${readableEnded ? 'ended, ' : ''}${closed ? (errored?.message ?? 'closed') : 'open'}`
}
