// Connects the gateway's sockets and queues (backlog.ts) to the node's measure of load, and reports the packets that the kernel has dropped.
//
// In one round of the event loop, Node.js reads at most 32 packets of a socket, and accepts one connection. A round with fewer shows that the kernel's
// queue is empty. So no request has lain unread for longer than the current run of full rounds.
import type { Server } from 'node:net'
import { every, type LoadMeter, steadyMs } from '@halley/clock'
import { showEndpoint } from '../addresses.ts'
import type { BittorrentCounts } from '../counts.ts'
import { listenUdp } from '../udp.ts'
import type { Load } from './backlog.ts'
import { droppedAt } from './dropped-packets.ts'

const FULL_ROUND = { packets: 32, connections: 1 }
/** The kernel holds 511 connections, which 5,000 a second fill in this time. */
const BEHIND_MS = 100
const DROPS_MS = 1_000

export class GatewayLoad implements Load {
  readonly now = steadyMs
  readonly #meter: LoadMeter | undefined
  readonly #counts: BittorrentCounts
  readonly #queues: KernelQueue[] = []

  constructor(meter: LoadMeter | undefined, counts: BittorrentCounts) {
    this.#meter = meter
    this.#counts = counts
  }

  get isBehind(): boolean {
    return this.#queues.some(({ waitMs }) => waitMs >= BEHIND_MS)
  }

  include(waitMs: () => number): () => void {
    return this.#meter?.include(waitMs) ?? (() => {})
  }

  refused(): void {
    this.#meter?.refused()
  }

  watch(server: Server): void {
    const queue = new KernelQueue(FULL_ROUND.connections, this.#meter)
    this.#queues.push(queue)
    server.on('connection', () => queue.read())
  }

  /** Opens a socket that is watched. */
  readonly listen: typeof listenUdp = async (at, received, onFault, isDualStack) => {
    const queue = new KernelQueue(FULL_ROUND.packets, this.#meter)
    const counted: typeof received = (packet, from, via) => {
      queue.read()
      return received(packet, from, via)
    }
    const socket = await listenUdp(at, counted, onFault, isDualStack)
    this.#queues.push(queue)
    let reported = 0
    const report = (dropped: number) => {
      if (dropped > reported) {
        this.#counts.overflowed(showEndpoint(socket.local), dropped - reported, dropped)
        this.refused()
      }
      reported = dropped
    }
    // Only a socket that had a full round can have overflowed, so a lightly loaded gateway reads no file.
    const stopChecking = every(DROPS_MS, () => {
      if (queue.hadFullRound) droppedAt(socket.local).then(report).catch(onFault)
      queue.hadFullRound = false
    })
    const close = () => {
      stopChecking()
      return socket.close()
    }
    return { ...socket, close }
  }
}

class KernelQueue {
  hadFullRound = false
  readonly #fullRound: number
  readonly #meter: LoadMeter | undefined
  #readInRound = 0
  #isWatching = false
  /** When the first request of the current run of full rounds may have arrived. */
  #since: number | undefined

  constructor(fullRound: number, meter: LoadMeter | undefined) {
    this.#fullRound = fullRound
    this.#meter = meter
  }

  get waitMs(): number {
    return this.#since === undefined ? 0 : steadyMs() - this.#since
  }

  read(): void {
    this.#readInRound++
    if (this.#isWatching) return
    this.#isWatching = true
    setImmediate(this.#endRound)
  }

  readonly #endRound = (): void => {
    const isFull = this.#readInRound >= this.#fullRound
    this.#readInRound = 0
    if (isFull) {
      this.hadFullRound = true
      this.#since ??= steadyMs() - (this.#meter?.unreadMs ?? 0)
      this.#meter?.wake()
      setImmediate(this.#endRound)
    } else {
      this.#isWatching = false
      this.#since = undefined
    }
  }
}
