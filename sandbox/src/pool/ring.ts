// A single-producer, single-consumer ring buffer in shared memory, which carries jobs to a worker
// thread and replies back. postMessage costs as much as running a handler; a record here costs a
// few memory writes.
//
//   control | record 0 | record 1 | …          record: up to 16 numbers, then bytes
//
// The writer fills the next record and increments the count, which publishes it. There is no check
// for space: at most RECORDS jobs are in flight, and a job only counts as done once its reply has
// been read.
//
// Data that is too large for a record, or is not bytes, is sent as a "parcel" through a message
// port. A record says whether it has a parcel. The parcel is posted first, so the reader finds it
// immediately.
import { type MessagePort, receiveMessageOnPort } from 'node:worker_threads'
import { SANDBOX_LIMITS } from '../limits.ts'

/** What one end of a ring needs; it can be sent to another thread. */
export interface RingEnds {
  readonly memory: SharedArrayBuffer
  /** For the parcels; each thread has one end of a channel. */
  readonly port: MessagePort
}

/** A power of two, so that the count of records may overflow. */
const RECORDS = SANDBOX_LIMITS.aheadPerWorker
const RECORD_BYTES = 16_384
const HEAD_BYTES = 128
const CONTROL_BYTES = 64

/** Bytes that fit into a record beside its numbers. */
export const INLINE_BYTES = RECORD_BYTES - HEAD_BYTES

/**
 * Words of the control block: records written so far, and whether the reader is asleep or has been
 * notified.
 */
const WRITTEN = 0
const SIGNAL = 1

/** Only the pages that records touch are ever resident. */
export function ringMemory(): SharedArrayBuffer {
  return new SharedArrayBuffer(CONTROL_BYTES + RECORDS * RECORD_BYTES)
}

class Ring {
  readonly numbers: Float64Array
  /** The shared memory, viewed as 64-bit integers. */
  readonly integers: BigUint64Array
  readonly bytes: Uint8Array
  protected readonly control: Int32Array
  protected readonly port: MessagePort
  protected count = 0

  constructor({ memory, port }: RingEnds) {
    this.numbers = new Float64Array(memory)
    this.integers = new BigUint64Array(memory)
    this.bytes = new Uint8Array(memory)
    this.control = new Int32Array(memory)
    this.port = port
  }

  /** Where the current record's numbers start in `numbers`. */
  get at(): number {
    return (CONTROL_BYTES + ((this.count >>> 0) % RECORDS) * RECORD_BYTES) / 8
  }

  /** Where the current record's bytes start in `bytes`. */
  get bytesAt(): number {
    return 8 * this.at + HEAD_BYTES
  }
}

export class RingWriter<Parcel> extends Ring {
  /** Sends a parcel that belongs to the current record. */
  protected post(parcel: Parcel, transferred: ArrayBuffer[] = []): void {
    this.port.postMessage(parcel, transferred)
  }

  /** The current record is complete; the next becomes current. */
  publish(): void {
    this.count = (this.count + 1) | 0
    Atomics.store(this.control, WRITTEN, this.count)
  }

  /** Wakes a reader that sleeps. */
  wake(): void {
    if (Atomics.load(this.control, SIGNAL) !== 0) Atomics.notify(this.control, WRITTEN)
  }

  /**
   * Whether the reader needs a notification: true for the first call since the reader last called
   * `rearm`.
   */
  needsNotify(): boolean {
    return Atomics.exchange(this.control, SIGNAL, 1) === 0
  }
}

export class RingReader<Parcel> extends Ring {
  /** Is there a record to read? */
  get ready(): boolean {
    return Atomics.load(this.control, WRITTEN) !== this.count
  }

  /** Are there more records after the current one? */
  get waiting(): boolean {
    return Atomics.load(this.control, WRITTEN) !== ((this.count + 1) | 0)
  }

  /** The parcel that belongs to the current record. */
  protected parcel(): Parcel {
    return receiveMessageOnPort(this.port)?.message as Parcel
  }

  /** The current record was read and may be overwritten. */
  done(): void {
    this.count = (this.count + 1) | 0
  }

  /** Blocks the thread until there is a record to read. */
  sleep(): void {
    Atomics.store(this.control, SIGNAL, 1)
    // A wake-up for a record that was already read may arrive late.
    while (!this.ready) Atomics.wait(this.control, WRITTEN, this.count)
    Atomics.store(this.control, SIGNAL, 0)
  }

  /** The reader is about to read. Records written from now on trigger a new notification. */
  rearm(): void {
    Atomics.store(this.control, SIGNAL, 0)
  }
}
