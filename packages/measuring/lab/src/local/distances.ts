// Emulates wide-area latency for experiments with real nodes on one machine (run.ts), by delaying
// their TCP traffic (datagrams.ts has UDP). A node that has left without notice goes silent, like a
// machine without power. Otherwise the kernel would close its connections, and its peers would
// notice at once.
//
// The dialling end delays both directions, because only it knows both nodes. A test measures the
// resulting round-trip times.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import { createPrng, type Mutable, type Prng } from '@halley/basics'
import { steadyMs } from '@halley/clock'
import type { PeerId, Transport, Upgrader } from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import type { Settings } from '../experiment/settings.ts'
import { createLatency, type Latency, retransmitDelay } from '../overlay/latency.ts'
import { NO_DELAYS, sumOf } from './delays.ts'

interface OnlineNode {
  readonly number: number
  /** Changes each time that the node rejoins. */
  readonly incarnation: number
  /** Whether others can dial the node. */
  readonly isOpen: boolean
}

export interface Traffic {
  readonly sent: number
  readonly received: number
}

/**
 * What the emulation of one process knows about the nodes of all processes, and what it has
 * counted. Nodes are identified by peer id.
 */
export class Distances {
  readonly online = new Map<string, OnlineNode>()
  /** The node that listens on each port, once that is known. */
  readonly ports = new Map<number, string>()
  /** The bytes of each node, over the connections that this process has dialled. */
  readonly traffic = new Map<string, Mutable<Traffic>>()
  readonly latency: Latency
  /** Off at first, so that the initial nodes join quickly. */
  hasLatency = false
  delays = NO_DELAYS
  readonly #settings: Settings
  readonly #jitter: Prng

  constructor(settings: Settings, seed: number) {
    const prng = createPrng(`lab ${seed}`)
    this.#settings = settings
    this.latency = createLatency(settings, prng.fork('latency'))
    this.#jitter = prng.fork('jitter')
  }

  /**
   * The one-way delay of TCP in milliseconds, including retransmissions. It is 0 while a node is
   * unknown (undefined), as it is until its port is registered.
   */
  delayMs(from: string | undefined, to: string | undefined): number {
    const roundTrip = this.#roundTrip(from, to)
    if (roundTrip === undefined) return 0
    return this.#oneWay(roundTrip) + retransmitDelay(this.#settings.loss, roundTrip, this.#jitter)
  }

  /** Calls `arrive` after the one-way delay, unless the datagram is lost. */
  carryDatagram(from: string, to: string, arrive: () => void): void {
    const roundTrip = this.#roundTrip(from, to)
    if (roundTrip === undefined) arrive()
    else if (!this.#jitter.chance(this.#settings.loss))
      delayLine(
        () => this.#oneWay(roundTrip),
        () => false,
        this
      )(arrive)
  }

  count(from: string | undefined, to: string | undefined, bytes: number): void {
    if (from === undefined || to === undefined) return
    this.#trafficOf(from).sent += bytes
    this.#trafficOf(to).received += bytes
  }

  #roundTrip(from: string | undefined, to: string | undefined): number | undefined {
    const [a, b] = [this.online.get(from ?? ''), this.online.get(to ?? '')]
    return this.hasLatency && a && b ? this.latency.roundTrip(a.number, b.number) : undefined
  }

  #oneWay(roundTrip: number): number {
    return (roundTrip / 2) * (1 + this.#settings.latency.jitter * (2 * this.#jitter.next() - 1))
  }

  #trafficOf(node: string): Mutable<Traffic> {
    const traffic = this.traffic.get(node) ?? { sent: 0, received: 0 }
    this.traffic.set(node, traffic)
    return traffic
  }
}

/** The factory of a libp2p transport. */
export type Tcp = (
  components: Parameters<ReturnType<typeof tcp>>[0] & { peerId: PeerId }
) => Transport

/** Node.js publishes each socket on this diagnostics channel while `net.connect` creates it. */
const NEW_SOCKETS = 'net.client.socket'

/** libp2p's TCP, with the delays of `distances`. */
export function delayedTcp(distances: Distances): Tcp {
  return (components) => {
    const transport = tcp()(components)
    const [self, dial] = [components.peerId.toString(), transport.dial.bind(transport)]
    transport.dial = async (address, options) => {
      const { signal } = options
      const named = /\/p2p\/(\w+)$/.exec(address.toString())?.[1]
      const port = Number(/\/tcp\/(\d+)/.exec(address.toString())?.[1])
      // Halley's reachability test dials without a peer id, and may keep that connection.
      const peer = () => named ?? distances.ports.get(port)
      // The node is offline or behind NAT, so the dial hangs until the caller aborts it.
      if (named !== undefined && !distances.online.get(named)?.isOpen) {
        if (!signal.aborted) await once(signal, 'abort')
        signal.throwIfAborted()
      }
      let socket: Socket
      const take = (message: unknown): void => {
        socket = (message as { socket: Socket }).socket
      }
      const upgradeOutbound: Upgrader['upgradeOutbound'] = async (connection, upgrade) => {
        const { there, back } = delay(socket, self, peer, distances)
        // The round trip of TCP's own handshake, which has just happened without delay.
        await setTimeout(there() + back(), undefined, { signal })
        return options.upgrader.upgradeOutbound(connection, upgrade)
      }
      // libp2p does not expose the socket. `dial` creates it synchronously, so the socket that is
      // published during the call is the right one.
      subscribe(NEW_SOCKETS, take)
      const dialled = dial(address, { ...options, upgrader: { upgradeOutbound } as Upgrader })
      unsubscribe(NEW_SOCKETS, take)
      return dialled
    }
    return transport
  }
}

/**
 * Patches the socket so that its traffic is delayed in both directions.
 * @returns a function for each direction's delay
 */
function delay(socket: Socket, self: string, peer: () => string | undefined, distances: Distances) {
  const incarnations = new Map<string, number | undefined>()
  /** Whether the node has left or rejoined since the connection began. */
  const isGone = (node: string | undefined): boolean => {
    if (node === undefined) return false
    const incarnation = distances.online.get(node)?.incarnation
    if (!incarnations.has(node)) incarnations.set(node, incarnation)
    return incarnations.get(node) !== incarnation
  }
  const isSilent = (): boolean => [self, peer()].some(isGone)
  // The first call records the incarnations with which the connection begins.
  isSilent()
  const ways = {
    there: () => distances.delayMs(self, peer()),
    back: () => distances.delayMs(peer(), self)
  }
  const carryThere = delayLine(ways.there, isSilent, distances)
  const carryBack = delayLine(ways.back, isSilent, distances)
  // Incoming bytes pass through `push`, and outgoing ones through `write`. A close travels like
  // data.
  const { push, write, destroySoon, resetAndDestroy } = socket
  socket.push = (chunk: Buffer | null) => {
    distances.count(peer(), self, chunk?.length ?? 0)
    carryBack(() => {
      if (socket.destroyed) return
      push.call(socket, chunk)
      // Otherwise an idle stream would not notice that it has ended.
      if (chunk === null) socket.read(0)
    })
    return true
  }
  socket.write = (chunk: Uint8Array | string) => {
    distances.count(self, peer(), chunk.length)
    carryThere(() => socket.writable && write.call(socket, chunk))
    return true
  }
  socket.destroySoon = () => carryThere(() => destroySoon.call(socket))
  socket.resetAndDestroy = () => {
    carryThere(() => resetAndDestroy.call(socket))
    return socket
  }
  return ways
}

/**
 * One direction of a connection. Returns a function that carries a packet: it calls `arrive` after
 * the delay, and preserves order.
 */
function delayLine(nextDelayMs: () => number, isSilent: () => boolean, distances: Distances) {
  /** Oldest first. */
  const inFlight: { readonly at: number; readonly delayMs: number; readonly arrive: () => void }[] =
    []
  let lastAt = 0
  const wait = (): void => {
    const [next] = inFlight
    if (next !== undefined) globalThis.setTimeout(deliver, Math.max(0, next.at - steadyMs()))
  }
  const deliver = (): void => {
    // Timers have a resolution of one millisecond.
    const now = steadyMs() + 0.5
    for (let due = inFlight[0]; due !== undefined && due.at <= now; due = inFlight[0]) {
      inFlight.shift()
      const packet = { packets: 1, delayMs: due.delayMs, lateMs: steadyMs() - due.at }
      distances.delays = sumOf([distances.delays, packet])
      if (!isSilent()) due.arrive()
    }
    wait()
  }
  return (arrive: () => void): void => {
    const delayMs = nextDelayMs()
    lastAt = Math.max(lastAt, steadyMs() + delayMs)
    inFlight.push({ at: lastAt, delayMs, arrive })
    if (inFlight.length === 1) wait()
  }
}
