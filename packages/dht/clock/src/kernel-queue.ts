// Observes a queue in the kernel: the connections that this process has yet to accept, or the packets that it has yet to read.
//
// In one round of the event loop, Node.js accepts one connection (libuv/libuv#3696) and reads at most 32 packets of a socket. It cannot tell how many
// more wait, but a round with fewer shows that the queue is empty. So nothing has waited longer than the current run of full rounds.
import { steadyMs } from './clocks.ts'
import type { LoadMeter } from './load.ts'

const FULL_ROUND = { connections: 1, packets: 32 }
/** The default `backlog` of `server.listen`, and the one more that Linux allows. */
const BURST = 512

export class KernelQueue {
  /** Connections or packets so far. */
  accepted = 0
  /** The rounds so far that may have left something in the queue. */
  fullRounds = 0
  readonly #load: LoadMeter | undefined
  readonly #fullRound: number
  /** When the first entry of the current run may have arrived. Undefined while the queue is empty. */
  #since: number | undefined
  #isWatching = false
  #acceptedBeforeRun = 0
  #acceptedByLastRound = 0

  constructor(load: LoadMeter | undefined, of: keyof typeof FULL_ROUND = 'connections') {
    this.#load = load
    this.#fullRound = FULL_ROUND[of]
  }

  /** How long the next entry has waited at most. */
  get waitMs(): number {
    return this.#since === undefined ? 0 : steadyMs() - this.#since
  }

  /** Connections or packets of the current run. */
  get acceptedInRun(): number {
    return this.accepted - this.#acceptedBeforeRun
  }

  /** Whether the kernel may have held all connections of the current run from its start. */
  get mayBeBurst(): boolean {
    return this.acceptedInRun <= BURST
  }

  watch(server: { on(event: 'connection', listener: () => void): unknown }): void {
    server.on('connection', () => this.count())
  }

  /** Counts a connection or a packet that the kernel has handed over. */
  count(): void {
    if (!this.#isWatching) {
      this.#isWatching = true
      this.#acceptedBeforeRun = this.accepted
      setImmediate(this.#endRound)
    }
    this.accepted++
    if (this.#isRoundFull) this.#since ??= steadyMs() - (this.#load?.unreadMs ?? 0)
  }

  /** The kernel has discarded all that waited. */
  emptied(): void {
    this.#since = steadyMs()
  }

  get #isRoundFull(): boolean {
    return this.accepted - this.#acceptedByLastRound >= this.#fullRound
  }

  readonly #endRound = (): void => {
    if (this.#isRoundFull) {
      this.fullRounds++
      // A lone connection fills a round too, and should not wake the meter of an idle node.
      if (this.acceptedInRun > 1) this.#load?.wake()
      setImmediate(this.#endRound)
    } else {
      this.#isWatching = false
      this.#since = undefined
    }
    this.#acceptedByLastRound = this.accepted
  }
}
