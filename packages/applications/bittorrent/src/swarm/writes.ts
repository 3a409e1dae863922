// Batches the announcements of BitTorrent peers, and writes each batch to the swarm's object with one put. A popular swarm therefore costs
// at most ten puts per second, however many peers announce themselves.
//
// A batch collects while the last put to its object is in progress, and for at least a tenth of a second (up to a second if the swarm is
// split). Each announcement resolves when the put of its batch is durable.
//
//   add ─► batch ─(enough time, or 250 announcements)─► queue ─(at most 16 at once)─► put ─► the announcements resolve
import { BittorrentError } from '../errors.ts'
import { BATCH_PEERS, GATHER_MS, MAX_CONCURRENT_PUTS, MAX_PENDING } from './limits.ts'

/** The announcements of one put. A peer occurs once, with its latest announcement. */
export interface Batch {
  /** The record of each peer by its name; undefined for a peer that has gone. */
  readonly peers: Map<string, Uint8Array | undefined>
  /** Names of the peers that have completed their downloads. */
  readonly completed: Set<string>
  /** Resolved once the announcements are durable. */
  readonly done: PromiseWithResolvers<void>
}

/** The batches for one object. */
export class Outbox {
  /** Only the last batch takes more announcements. Those before it are full. */
  readonly batches: Batch[] = []
  putting = false
  timer: NodeJS.Timeout | undefined
  lastPutAt = Number.NEGATIVE_INFINITY
}

/** `To` is one object of a swarm. Its `level` is 0 for the first object, and one more for each split into branches (swarm.ts). */
export class Writes<To extends { readonly outbox: Outbox; readonly level: number }> {
  readonly #put: (to: To, batch: Batch) => Promise<void>
  readonly #now: () => number
  /** Objects whose first batch is ready to be put. */
  readonly #queue: To[] = []
  #putting = 0
  #pending = 0
  #isHeld = false
  /** The callers of `settle` that wait. */
  readonly #settling: (() => void)[] = []

  /** @param put writes a batch, and then settles its `done`. It may also add the announcements to other batches before it resolves. */
  constructor(put: (to: To, batch: Batch) => Promise<void>, now: () => number) {
    this.#put = put
    this.#now = now
  }

  /** Resolves when no announcement is pending. */
  async settle(): Promise<void> {
    if (this.#pending > 0) await new Promise<void>((resolve) => this.#settling.push(resolve))
  }

  /** Resolves when the announcement is durable. @throws BittorrentError SWARM_BUSY */
  add(to: To, name: string, record: Uint8Array | undefined, completed: boolean): Promise<void> {
    const { batches } = to.outbox
    let batch = batches.at(-1)
    if (batch === undefined || batch.peers.size >= BATCH_PEERS) {
      batch = { peers: new Map(), completed: new Set(), done: Promise.withResolvers() }
      // A failure reaches everybody who waits for the batch. If nobody does, it must not end the process as an unhandled rejection.
      batch.done.promise.catch(() => {})
      batches.push(batch)
    }
    if (!batch.peers.has(name)) {
      if (this.#pending >= MAX_PENDING) throw busy()
      this.#pending++
    }
    batch.peers.set(name, record)
    if (completed) batch.completed.add(name)
    this.#schedule(to)
    return batch.done.promise
  }

  /** Begins no put until `add` has returned, so that its announcements share their batches. */
  together(add: () => void): void {
    this.#isHeld = true
    try {
      add()
    } finally {
      this.#isHeld = false
      this.#next()
    }
  }

  #schedule(to: To): void {
    const { outbox } = to
    const first = outbox.batches[0]
    if (first === undefined || outbox.putting) return
    const waitMs = outbox.lastPutAt + GATHER_MS[to.level]! - this.#now()
    if (waitMs <= 0 || first.peers.size >= BATCH_PEERS) this.#begin(to)
    else outbox.timer ??= setTimeout(() => this.#begin(to), waitMs)
  }

  #begin(to: To): void {
    clearTimeout(to.outbox.timer)
    to.outbox.timer = undefined
    to.outbox.putting = true
    this.#queue.push(to)
    this.#next()
  }

  #next(): void {
    while (!this.#isHeld && this.#putting < MAX_CONCURRENT_PUTS) {
      const to = this.#queue.shift()
      if (to === undefined) return
      this.#putting++
      void this.#send(to)
    }
  }

  async #send(to: To): Promise<void> {
    const { outbox } = to
    const batch = outbox.batches.shift() as Batch
    outbox.lastPutAt = this.#now()
    try {
      await this.#put(to, batch)
    } finally {
      this.#pending -= batch.peers.size
      if (this.#pending === 0) for (const resolve of this.#settling.splice(0)) resolve()
      this.#putting--
      outbox.putting = false
      this.#schedule(to)
      this.#next()
    }
  }
}

function busy(): BittorrentError {
  return new BittorrentError('SWARM_BUSY', `${MAX_PENDING} announcements are pending; try again later`, {
    allowed: MAX_PENDING
  })
}
