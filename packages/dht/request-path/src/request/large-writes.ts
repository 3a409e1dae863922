// Limits the memory that large values take. A write needs several times the size of its value until
// all copies have been sent. So only a few run at a time, and the others queue. When the queue is
// full, further ones are refused, because they would wait too long.
import { type ClientRequest, type Failure, VALUE_BYTES } from '@halley/model'

const MIB = 1024 * 1024
/** The total size of the large values that are being written, and of those that wait. */
const RUNNING_BYTES = 4 * MIB
const QUEUED_BYTES = 64 * MIB

export class LargeWrites {
  readonly #refuse: (id: number, failure: Failure) => void
  /** The size of each write in flight. */
  readonly #running = new Map<number, number>()
  /** In order of arrival. */
  readonly #queue = new Map<number, { readonly bytes: number; readonly begin: () => void }>()
  #runningBytes = 0
  #queuedBytes = 0

  constructor(refuse: (id: number, failure: Failure) => void) {
    this.#refuse = refuse
  }

  /**
   * Calls `begin` when there is room for the request: at once, unless it has a large value. `ended`
   * has to follow.
   */
  enter(id: number, request: ClientRequest, begin: () => void): void {
    const bytes = valueBytes(request)
    if (bytes <= VALUE_BYTES) return begin()
    if (this.#queuedBytes + bytes > QUEUED_BYTES) return this.#refuse(id, FULL)
    this.#queue.set(id, { bytes, begin })
    this.#queuedBytes += bytes
    this.#beginNext()
  }

  ended(id: number): void {
    const bytes = this.#running.get(id)
    if (bytes === undefined) return
    this.#running.delete(id)
    this.#runningBytes -= bytes
    this.#beginNext()
  }

  /** The client has disconnected. Its write is dropped if it is still queued. */
  abandon(id: number): void {
    const queued = this.#queue.get(id)
    if (queued === undefined) return
    this.#queue.delete(id)
    this.#queuedBytes -= queued.bytes
    this.#refuse(id, GONE)
    this.#beginNext()
  }

  #beginNext(): void {
    for (const [id, { bytes, begin }] of this.#queue) {
      // A value above the limit may still run alone.
      if (this.#runningBytes > 0 && this.#runningBytes + bytes > RUNNING_BYTES) return
      this.#queue.delete(id)
      this.#queuedBytes -= bytes
      this.#running.set(id, bytes)
      this.#runningBytes += bytes
      begin()
    }
  }
}

function valueBytes(request: ClientRequest): number {
  if (request.op !== 'put') return 0
  const { value, restored } = request
  return restored?.siblings.reduce((sum, { state }) => sum + state.length, 0) ?? value?.length ?? 0
}

const FULL: Failure = {
  code: 'BUSY',
  message: 'the queue of large writes at this node is full; try again in a moment',
  details: { allowed: QUEUED_BYTES, retryAfterMs: 1_000 }
}

const GONE: Failure = {
  code: 'TIMEOUT',
  message: 'the client has stopped waiting; nothing was written'
}
