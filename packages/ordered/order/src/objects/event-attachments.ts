// The attachments of an ordered object (keyed values beside its state, such as rows), as the
// handlers of one event read them. Handlers run between two steps of the core, so reading changes
// nothing and never throws. It only records what it has read, and any damage. event-reader.ts
// checks that record when the event ends.
import {
  type Attachment,
  type Attachments,
  NO_TOTALS,
  type Sibling,
  type Span,
  type Totals
} from '@halley/model'
import { Damaged } from '../disk/layout.ts'

export interface Reading {
  /**
   * The id (`born`) of the object whose attachments the event has read, and the damage that it
   * found there.
   */
  readLife?: string | undefined
  damage?: Damaged | undefined
}

/** Returns undefined once the leader's term is over. */
type Source = (version: Sibling | undefined) => Attachments | undefined

export class EventAttachments implements Attachments {
  readonly #reading: Reading
  readonly #version: Sibling | undefined
  readonly #source: Source

  constructor(reading: Reading, version: Sibling | undefined, source: Source) {
    this.#reading = reading
    this.#version = version
    this.#source = source
  }

  get(name: string): Uint8Array | undefined {
    return this.#read((stored) => stored.get(name))
  }

  totals(table: string): Totals {
    return this.#read((stored) => stored.totals(table)) ?? NO_TOTALS
  }

  *scan(span: Span): Iterable<Attachment> {
    const pairs = this.#read((stored) => stored.scan(span)[Symbol.iterator]())
    const step = () => this.#read(() => pairs?.next())
    for (let next = step(); next && !next.done; next = step()) yield next.value
  }

  #read<T>(read: (stored: Attachments) => T): T | undefined {
    this.#reading.readLife = this.#version?.born
    try {
      const stored = this.#source(this.#version)
      return stored && read(stored)
    } catch (error) {
      if (!(error instanceof Damaged)) throw error
      this.#reading.damage = error
      return undefined
    }
  }
}
