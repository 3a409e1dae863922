// Holds back the incoming messages of background work, such as repair, and feeds them to the cores
// a few milliseconds at a time (slices.ts). The messages of clients' requests thus overtake them.
//
// A node that is being refilled has up to 1,536 copies in flight, and they may all arrive in one
// read of a socket. Taken at once, they would block the event loop for hundreds of milliseconds.

import type { Message, NodeId } from '@halley/model'
import type { Input } from '../cores/index.ts'
import { Slices } from './slices.ts'

/**
 * Beyond this, the oldest messages are fed at once. It is about twice the bytes that a repair has
 * in flight, so only a peer that floods this node reaches it.
 */
export const MAX_HELD_BYTES = 8 * 1024 * 1024

/** The memory that a decoded message takes besides its frame. */
const OVERHEAD_BYTES = 1_024

type Received = Extract<Input, { type: 'message.received' }>

export class BackgroundInbox {
  readonly #feed: (input: Received) => void
  readonly #slices = new Slices()
  /** In the order of arrival, each with its bytes. */
  readonly #held = new Map<Received, number>()
  #heldBytes = 0

  constructor(feed: (input: Received) => void) {
    this.#feed = feed
  }

  /** @param frameBytes the size of the message as it has arrived */
  add(input: Received, frameBytes: number): void {
    this.#held.set(input, frameBytes + OVERHEAD_BYTES)
    this.#heldBytes += frameBytes + OVERHEAD_BYTES
    if (this.#held.size === 1) this.#slices.defer(this.#feedNext)
    while (this.#heldBytes > MAX_HELD_BYTES) this.#release(this.#held.keys().next().value!)
  }

  /** Feeds the peer's messages now, before an input that must not overtake them. */
  flush(peer: NodeId): void {
    for (const input of this.#held.keys()) if (input.from === peer) this.#release(input)
  }

  stop(): void {
    this.#slices.stop()
  }

  readonly #feedNext = (): void => {
    const [oldest] = this.#held.keys()
    if (this.#held.size > 1) this.#slices.defer(this.#feedNext)
    if (oldest !== undefined) this.#release(oldest)
  }

  #release(input: Received): void {
    this.#heldBytes -= this.#held.get(input)!
    this.#held.delete(input)
    this.#feed(input)
  }
}

/**
 * Whether the message belongs to background work, so that it may wait.
 * @param isAwaited whether a request waits for an answer with the message's id
 */
export function isBackground(message: Message, isAwaited: boolean): boolean {
  switch (message.type) {
    case 'read':
    case 'write':
      return message.background === true
    case 'record':
    case 'stored':
      return !isAwaited
    default:
      return BULK_TYPES.has(message.type)
  }
}

const BULK_TYPES: ReadonlySet<Message['type']> = new Set([
  'versions',
  'known',
  'list',
  'listing',
  'sums',
  'read-many',
  'import-many',
  'probe-many',
  'write-many',
  'records'
])
