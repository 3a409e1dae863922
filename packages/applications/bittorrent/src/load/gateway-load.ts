// Connects the gateway's sockets and queues (backlog.ts) to the node's measure of load, and reports
// the packets that the kernel has dropped.
import type { Server } from 'node:http'
import { every, KernelQueue, type LoadMeter, steadyMs } from '@halley/clock'
import { showEndpoint } from '@halley/mainline'
import type { BittorrentCounts } from '../counts.ts'
import { BACKLOG, resetWaiting } from '../http.ts'
import { listenUdp } from '../udp.ts'
import type { Load } from './backlog.ts'
import { droppedAt } from './dropped-packets.ts'
import { BEHIND_MS, Intake } from './intake.ts'

/** A gateway counts as overloaded for this long after it has refused a request for lack of CPU. */
const OVERLOADED_MS = 1_000
/** The interval at which the kernel's count of dropped packets is checked. */
const DROPS_MS = 1_000
/** As many announcements as a seedbox may send by DHT when it starts. */
const BURST_PACKETS = 5_000
/**
 * While a gateway stays behind with reading, the kernel's queue is cut to the packets that the
 * gateway reads in `ms`, but no fewer than `minPackets`. The usual 10,000 packets would take a slow
 * gateway many seconds.
 */
const QUEUED = { ms: 700, minPackets: 1_000 }

interface WatchedUdp {
  readonly intake: Intake
  readonly listen: typeof listenUdp
  now(): number
}

export class GatewayLoad implements Load {
  readonly now = steadyMs
  readonly #meter: LoadMeter | undefined
  readonly #counts: BittorrentCounts
  readonly #queues: KernelQueue[] = []
  readonly #backlogs = new Set<() => number>()
  #refusedAt = Number.NEGATIVE_INFINITY

  constructor(meter: LoadMeter | undefined, counts: BittorrentCounts) {
    this.#meter = meter
    this.#counts = counts
  }

  get isBehind(): boolean {
    return this.#queues.some(({ waitMs }) => waitMs >= BEHIND_MS)
  }

  get isOverloaded(): boolean {
    return this.now() - this.#refusedAt < OVERLOADED_MS
  }

  get hasBacklog(): boolean {
    return this.isBehind || this.#backlogs.values().some((waitMs) => waitMs() > 0)
  }

  include(waitMs: () => number): () => void {
    const exclude = this.#meter?.include(waitMs)
    this.#backlogs.add(waitMs)
    return () => {
      exclude?.()
      this.#backlogs.delete(waitMs)
    }
  }

  refused(): void {
    this.#refusedAt = this.now()
    this.#meter?.refused()
  }

  /**
   * Returns the intake for the server's requests. Under overload, connections that have piled up
   * are reset unread: a refusal by HTTP costs nearly as much as an answer.
   */
  watch(server: Server): Intake {
    const queue = new KernelQueue(this.#meter, 'connections', BACKLOG)
    const intake = new Intake(queue, this)
    this.#queues.push(queue)
    queue.watch(server)
    let exclude: (() => void) | undefined
    server.on('close', () => {
      exclude?.()
      exclude = undefined
    })
    server.on('connection', () => {
      exclude ??= this.#meter?.include(() => queue.waitMs)
      if (!intake.isBehind || !intake.refuses([])) return
      resetWaiting(server)
      queue.emptied()
      this.#counts.add('trackerBusy')
      this.#counts.full(
        'HTTP requests',
        'the gateway is short of CPU, and resets the connections that wait'
      )
    })
    return intake
  }

  /** The sockets of one protocol, with the intake for their requests. */
  udp(): WatchedUdp {
    const queue = new KernelQueue(this.#meter, 'packets', BURST_PACKETS)
    this.#queues.push(queue)
    return {
      intake: new Intake(queue, this),
      listen: (...args) => this.#listen(queue, ...args),
      now: this.now
    }
  }

  async #listen(
    queue: KernelQueue,
    ...[at, received, onFault, isDualStack]: Parameters<typeof listenUdp>
  ) {
    const counted: typeof received = (packet, from, via) => {
      queue.count()
      return received(packet, from, via)
    }
    const socket = await listenUdp(at, counted, onFault, isDualStack)
    let reported = 0
    const report = (dropped: number) => {
      if (dropped > reported) {
        this.#counts.overflowed(showEndpoint(socket.local), dropped - reported, dropped)
        this.refused()
      }
      reported = dropped
    }
    // A socket can have overflowed only if a round of the event loop read as many packets as it may
    // (`fullRounds`). So a lightly loaded gateway reads no file.
    let checkedRounds = 0
    const stopChecking = every(DROPS_MS, () => {
      socket.limitQueue?.(limitOf(queue))
      if (queue.fullRounds > checkedRounds) droppedAt(socket.local).then(report).catch(onFault)
      checkedRounds = queue.fullRounds
    })
    const close = () => {
      stopChecking()
      return socket.close()
    }
    return { ...socket, close }
  }
}

/** How many packets the kernel should hold. It drops further ones at no cost to the gateway. */
function limitOf({ waitMs, acceptedInRun }: KernelQueue): number {
  if (waitMs < QUEUED.ms) return Number.POSITIVE_INFINITY
  return Math.max(QUEUED.minPackets, (QUEUED.ms * acceptedInRun) / waitMs)
}
