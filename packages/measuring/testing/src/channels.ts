// Simulates the byte streams (channels) over which the peers of a swarm (`node.topics.join`) talk
// in a test network. network.ts gives each node its `Channels`. The streams behave like those of
// real nodes: bytes wait while a link is cut or a node is paused, and a long silence ends the
// stream.

import type { Channel, ChannelListener, Channels } from '@halley/network'
import type { Simulation } from '@halley/simulator'
import type { Time } from './time.ts'

/** How long a real stream outlasts a silence, and how long a real dial waits for a silent peer. */
const SILENCE_MS = 50_000
const DIAL_MS = 5_000
const CHECK_MS = 500

/** One direction of a channel. */
interface Lane {
  readonly from: string
  readonly to: string
  /** What is in flight, in order. */
  readonly events: { readonly at: number; readonly arrive: () => void }[]
  /** Ends the stream at its reader, after a long silence. */
  readonly cut: () => void
  /** Since when nothing could be delivered. Undefined while the link works. */
  silentSince: number | undefined
}

export class TestChannels {
  readonly #simulation: Simulation
  readonly #time: Time
  readonly #latencyMs: (from: string, to: string) => number
  readonly #listeners = new Map<string, ChannelListener>()
  readonly #lanes = new Set<Lane>()
  /** The times for which a delivery is planned. */
  readonly #planned = new Set<number>()
  #isWatching = false

  constructor(simulation: Simulation, time: Time, latencyMs: (from: string, to: string) => number) {
    this.#simulation = simulation
    this.#time = time
    this.#latencyMs = latencyMs
  }

  of(self: string): Channels {
    return {
      listen: async (listener) => void this.#listeners.set(self, listener),
      open: async (peer) => {
        const waitMs = this.#connects(self, peer) ? 2 * this.#latencyMs(self, peer) : DIAL_MS
        await this.#time.waitInBackground(() => false, this.#simulation.now + waitMs)
        const listener = this.#listeners.get(peer)
        if (listener === undefined || !this.#connects(self, peer))
          throw new Error(`${peer} does not answer`)
        const [near, far] = this.#pair(self, peer)
        listener.onChannel(far)
        return near
      },
      hasDirect: () => true
    }
  }

  /** Whether bytes from `from` can reach `to` now. */
  #connects(from: string, to: string): boolean {
    const simulation = this.#simulation
    // The bytes of a node that has crashed still arrive, and so does the reset.
    const isHeard = !simulation.machine(from).isUp || simulation.answers(to, from)
    return simulation.nodes.includes(to) && simulation.answers(from, to) && isHeard
  }

  #pair(one: string, other: string): [Channel, Channel] {
    const [first, second] = [new End(other), new End(one)]
    this.#join(first, second)
    this.#join(second, first)
    if (!this.#isWatching) void this.#watch()
    return [first, second]
  }

  #join(writer: End, reader: End): void {
    // An end's `peer` is the node at the other end, so the reader's peer is the writing node.
    const [from, to] = [reader.peer, writer.peer]
    const lane: Lane = { from, to, events: [], cut: () => reader.end(), silentSince: undefined }
    this.#lanes.add(lane)
    writer.transmit = (bytes) => {
      const at = this.#simulation.now + this.#latencyMs(from, to)
      const end = (): void => {
        this.#lanes.delete(lane)
        reader.end()
      }
      if (!this.#lanes.has(lane)) return
      lane.events.push({ at, arrive: bytes === undefined ? end : () => reader.receive(bytes) })
      this.#plan(at)
    }
  }

  /**
   * Schedules a delivery. Its wait makes time pass while bytes are in flight, so a test can simply
   * await a read.
   */
  #plan(at: number): void {
    if (this.#planned.has(at)) return
    this.#planned.add(at)
    void this.#time
      .wait(() => false, at)
      .then(() => {
        this.#planned.delete(at)
        for (const lane of this.#lanes) if (lane.events.length > 0) this.#deliver(lane)
      })
  }

  #deliver(lane: Lane): void {
    const { now } = this.#simulation
    if (!this.#connects(lane.from, lane.to)) {
      lane.silentSince ??= now
      if (now - lane.silentSince < SILENCE_MS) return
      this.#lanes.delete(lane)
      lane.cut()
      return
    }
    lane.silentSince = undefined
    while (lane.events[0] !== undefined && lane.events[0].at <= now) lane.events.shift()?.arrive()
  }

  /** Checks all lanes at intervals, to deliver what has waited and to end silent streams. */
  async #watch(): Promise<void> {
    this.#isWatching = true
    while (this.#lanes.size > 0) {
      await this.#time.waitInBackground(() => false, this.#simulation.now + CHECK_MS)
      for (const lane of this.#lanes) this.#deliver(lane)
    }
    this.#isWatching = false
  }
}

/** One end of a channel. `#join` sets `transmit`, and the reader sets `receive` and `end`. */
class End implements Channel {
  readonly peer: string
  readonly isDirect = true
  /** Here the reset of a crash always arrives. */
  readonly isSilent = false
  /** Sends bytes to the other end. Without any, it sends the end of the stream. */
  transmit = (_bytes?: Uint8Array): void => {}
  receive = (_bytes: Uint8Array): void => {}
  end = (): void => {}

  constructor(peer: string) {
    this.peer = peer
  }

  read(onBytes: (bytes: Uint8Array) => void, onEnd: () => void): void {
    this.receive = onBytes
    this.end = onEnd
  }

  send(bytes: Uint8Array): void {
    this.transmit(Buffer.from(bytes))
  }

  async drained(): Promise<void> {}

  close(): void {
    this.transmit()
  }

  abort(): void {
    this.transmit()
  }
}
