// Batches the announcements of BitTorrent peers, and writes each batch to the swarm's object with one put. A popular swarm therefore costs
// at most ten puts per second, however many peers announce themselves.
//
// A batch collects while the last put to its object is in progress, and for at least a tenth of a second (up to a second if the swarm is
// split). Each announcement resolves when the put of its batch is durable.
//
//   add ─► batch ─(enough time, or 250 announcements)─► queue ─(at most 16 at once)─► put ─► the announcements resolve
import { BittorrentError } from '../errors.ts'
import { BATCH_PEERS, MAX_CONCURRENT_PUTS, MAX_PENDING } from './limits.ts'

/** The announcements of one put. A peer occurs once, with its latest announcement. */
export class Batch {
  /** The record of each peer by its name; undefined for a peer that has gone. */
  readonly peers = new Map<string, Uint8Array | undefined>()
  /** Names of the peers that have completed their downloads. */
  readonly completed = new Set<string>()
  readonly #done = Promise.withResolvers<void>()

  get done(): Promise<void> {
    return this.#done.promise
  }

  /** Resolves the announcements, once they are durable. */
  end(): void {
    this.#done.resolve()
  }

  fail(error: unknown): void {
    this.#done.reject(error)
  }
}

/** The batches for one object. */
export class Outbox {
  /** Only the last batch takes more announcements. Those before it are full. */
  readonly batches: Batch[] = []
  putting = false
  timer: NodeJS.Timeout | undefined
  lastPutAt = Number.NEGATIVE_INFINITY
  readonly gatherMs: number

  /** @param gatherMs time between the starts of two puts, unless a batch is full */
  constructor(gatherMs: number) {
    this.gatherMs = gatherMs
  }
}

export class Writes<To extends { readonly outbox: Outbox }> {
  readonly #put: (to: To, batch: Batch) => Promise<void>
  readonly #now: () => number
  /** Objects whose first batch is ready to be put. */
  readonly #queue: To[] = []
  #putting = 0
  /** The number of pending announcements. */
  #pending = 0
  #settled: PromiseWithResolvers<void> | undefined

  /**
   * @param put writes a batch, and then calls its `end` or `fail`. It may also add the announcements to other batches before it resolves.
   */
  constructor(put: (to: To, batch: Batch) => Promise<void>, now: () => number) {
    this.#put = put
    this.#now = now
  }

  /** Resolves when no announcement is pending. */
  async settle(): Promise<void> {
    if (this.#pending === 0) return
    this.#settled ??= Promise.withResolvers()
    await this.#settled.promise
  }

  /** Resolves when the announcement is durable. @throws BittorrentError SWARM_BUSY */
  add(to: To, name: string, record: Uint8Array | undefined, completed: boolean): Promise<void> {
    const { batches } = to.outbox
    let batch = batches.at(-1)
    if (batch === undefined || batch.peers.size >= BATCH_PEERS) {
      batch = new Batch()
      // A failure reaches everybody who waits for the batch. If nobody does, it must not end the process as an unhandled rejection.
      batch.done.catch(() => {})
      batches.push(batch)
    }
    if (!batch.peers.has(name)) {
      if (this.#pending >= MAX_PENDING) throw busy()
      this.#pending++
    }
    batch.peers.set(name, record)
    if (completed) batch.completed.add(name)
    this.#schedule(to)
    return batch.done
  }

  #schedule(to: To): void {
    const { outbox } = to
    const first = outbox.batches[0]
    if (first === undefined || outbox.putting) return
    const waitMs = outbox.lastPutAt + outbox.gatherMs - this.#now()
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
    while (this.#putting < MAX_CONCURRENT_PUTS) {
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
      if (this.#pending === 0) this.#settled?.resolve()
      if (this.#pending === 0) this.#settled = undefined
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
