// Observes a queue in the kernel: the connections that this process has yet to accept, or the
// packets that it has yet to read.
//
// In one round of the event loop, Node.js accepts one connection (libuv/libuv#3696) and reads at
// most 32 packets of a socket. A round that reaches this limit is "full". Node.js cannot tell how
// many more wait, but a round that is not full shows that the queue is empty. So nothing has waited
// longer than the current "run" of consecutive full rounds. Servers use that bound to notice
// overload.
import { steadyMs } from './clocks.ts'
import type { LoadMeter } from './load.ts'

const FULL_ROUND = { connections: 1, packets: 32 }
/** The default `backlog` of `server.listen`, and the one more that Linux allows. */
const BURST = 512

/** The consecutive rounds in which one socket has been full. */
interface Run {
  /** When its first entry may have arrived. Undefined until a round is full. */
  since: number | undefined
  /** The value of `accepted` when the run began. */
  readonly acceptedBefore: number
  inThisRound: number
}

export class KernelQueue {
  /** Connections or packets so far. */
  accepted = 0
  /** The rounds so far that may have left something in the queue. */
  fullRounds = 0
  readonly #load: LoadMeter | undefined
  readonly #fullRound: number
  readonly #burst: number
  /** By socket, the oldest first. */
  readonly #runs = new Map<unknown, Run>()

  /** @param burst how many entries may have arrived at once */
  constructor(
    load: LoadMeter | undefined,
    of: keyof typeof FULL_ROUND = 'connections',
    burst = BURST
  ) {
    this.#burst = burst
    this.#load = load
    this.#fullRound = FULL_ROUND[of]
  }

  /** How long the next entry has waited at most. */
  get waitMs(): number {
    const since = this.#oldestRun?.since
    return since === undefined ? 0 : steadyMs() - since
  }

  /** Connections or packets since the oldest run began. */
  get acceptedInRun(): number {
    return this.accepted - (this.#oldestRun?.acceptedBefore ?? this.accepted)
  }

  /** Whether the kernel may have held all connections of the oldest run from its start. */
  get mayBeBurst(): boolean {
    return this.acceptedInRun <= this.#burst
  }

  watch(server: { on(event: 'connection', listener: () => void): unknown }): void {
    server.on('connection', () => this.count(server))
  }

  /**
   * Counts a connection or a packet that the kernel has handed over.
   * @param socket the one that has received it, if there are several
   */
  count(socket?: object): void {
    if (this.#runs.size === 0) setImmediate(this.#endRound)
    const run = this.#runs.get(socket) ?? {
      since: undefined,
      acceptedBefore: this.accepted,
      inThisRound: 0
    }
    this.#runs.set(socket, run)
    this.accepted++
    run.inThisRound++
    if (run.inThisRound >= this.#fullRound) run.since ??= steadyMs() - (this.#load?.unreadMs ?? 0)
  }

  /** The kernel has discarded all that waited. */
  emptied(): void {
    for (const run of this.#runs.values()) run.since = steadyMs()
  }

  get #oldestRun(): Run | undefined {
    return this.#runs.values().next().value
  }

  readonly #endRound = (): void => {
    for (const [socket, run] of this.#runs) {
      if (run.inThisRound < this.#fullRound) this.#runs.delete(socket)
      run.inThisRound = 0
    }
    if (this.#runs.size === 0) return
    this.fullRounds++
    // A lone connection fills a round too, and should not wake the meter of an idle node.
    if (this.acceptedInRun > 1) this.#load?.wake()
    setImmediate(this.#endRound)
  }
}
