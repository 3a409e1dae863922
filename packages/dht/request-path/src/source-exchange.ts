// Keeps the source code of objects out of replication messages, which would otherwise repeat it
// with every write. A source that this node has stored is sent as its hash. A receiver that lacks
// it holds the message back, and fetches the source from the sender:
//
//   ── write, with the hash ──►      the receiver's cores get the whole record, so what they
//   ◄── fetch ──                     acknowledge includes the code
//   ── source ──►
//   ◄── stored ──
//
// A source that is not stored here yet is sent whole, since the receiver is unlikely to have it. So
// new code costs no extra round trip.

import type { Deadline, Millis } from '@halley/basics'
import {
  type Code,
  type Failure,
  type Message,
  type NodeId,
  omittedSources,
  SourceCache,
  sha256,
  siblingBytes,
  withoutSources,
  withSources
} from '@halley/model'

/** The sources that a node's disk stores by their hashes. */
export interface StoredSources {
  has(code: Code): boolean
  read(hash: string): string | undefined
}

export const NO_SOURCES: StoredSources = { has: () => false, read: () => undefined }

export interface SourceExchangeInit {
  readonly stored: StoredSources
  readonly send: (to: NodeId, message: Message) => void
  /** Hands a message to the cores. */
  readonly deliver: (from: NodeId, message: Message) => void
}

type WithCopy = Message & { readonly type: 'write' | 'record' }

interface Held {
  readonly from: NodeId
  readonly message: WithCopy
  readonly bytes: number
  readonly since: Millis
  /** The key of the fetch that it waits for. */
  readonly awaits: string
}

/** How long a message waits for a source. By then its RPC has timed out. */
const HOLD_MS = 10_000

/**
 * A source is fetched again for a message that arrives this much later, in case the first fetch was
 * lost.
 */
const REFETCH_MS = 500

/**
 * Beyond these bounds the oldest messages fail, so a peer that never answers cannot block those of
 * the others.
 */
const HELD_MESSAGES = 2_048
const HELD_BYTES = 32 * 1024 * 1024

const NO_SOURCE: Failure = {
  code: 'BUSY',
  message: 'the code of the copy could not be fetched from its sender'
}

export class SourceExchange {
  readonly #init: SourceExchangeInit
  /** Sources that were fetched, or that peers may be about to fetch. */
  readonly #recent = new SourceCache()
  /** The oldest first. */
  readonly #held = new Set<Held>()
  #heldBytes = 0
  /** By peer and hash: the messages that wait, and when the source was last asked for. */
  readonly #fetches = new Map<string, { readonly waiting: Set<Held>; askedAt: Millis }>()

  constructor(init: SourceExchangeInit) {
    this.#init = init
  }

  /** The message as it is sent to a peer. */
  outgoing(message: Message): Message {
    if (!('record' in message) || message.record === undefined) return message
    const { stored } = this.#init
    const record = withoutSources(message.record, (code) => {
      if (!stored.has(code)) return false
      // A deploy may free the stored source before the peer asks for it.
      this.#recent.set(code.hash, code.source)
      return true
    })
    return record === message.record ? message : { ...message, record }
  }

  /** Takes every message of a peer, and delivers it once its records are whole. */
  receive(from: NodeId, message: Message, now: Millis): void {
    const { send, deliver } = this.#init
    switch (message.type) {
      case 'fetch': {
        const source = this.#find(message.hash)
        return send(from, {
          ...message,
          type: 'source',
          ...(source === undefined ? {} : { source })
        })
      }
      case 'source':
        return this.#fetched(from, message, now)
      case 'write':
      case 'record':
        return this.#complete(from, message, now)
      case 'present': {
        // If a source is missing, the summary is delivered without the record. The watcher's node
        // then reads the object.
        const { record: sent, ...summary } = message
        const record = sent && withSources(sent, this.#find)
        const isWhole = record !== undefined && omittedSources(record).length === 0
        return deliver(from, isWhole ? { ...summary, record } : summary)
      }
      default:
        return deliver(from, message)
    }
  }

  deadline(): Deadline | undefined {
    const [oldest] = this.#held
    return oldest && { at: oldest.since + HOLD_MS, reason: 'a source does not arrive' }
  }

  tick(now: Millis): void {
    for (const held of this.#held) {
      if (held.since + HOLD_MS > now) return
      this.#fail(held)
    }
  }

  readonly #find = (hash: string): string | undefined =>
    this.#recent.get(hash) ?? this.#init.stored.read(hash)

  #complete(from: NodeId, sent: WithCopy, now: Millis): void {
    const record = withSources(sent.record, this.#find)
    const [hash] = omittedSources(record)
    if (hash === undefined)
      return this.#init.deliver(from, record === sent.record ? sent : { ...sent, record })
    const bytes = record.siblings.reduce((sum, sibling) => sum + siblingBytes(sibling), 0)
    const name = `${from} ${hash}`
    const held = { from, message: { ...sent, record }, bytes, since: now, awaits: name }
    const pending = this.#fetches.get(name) ?? {
      waiting: new Set(),
      askedAt: Number.NEGATIVE_INFINITY
    }
    this.#fetches.set(name, pending)
    pending.waiting.add(held)
    this.#held.add(held)
    this.#heldBytes += bytes
    if (now - pending.askedAt >= REFETCH_MS) {
      pending.askedAt = now
      this.#init.send(from, { type: 'fetch', id: 0, hash })
    }
    for (const oldest of this.#held) {
      if (this.#held.size <= HELD_MESSAGES && this.#heldBytes <= HELD_BYTES) break
      this.#fail(oldest)
    }
  }

  #fetched(
    from: NodeId,
    { hash, source }: Message & { readonly type: 'source' },
    now: Millis
  ): void {
    this.tick(now)
    const waiting = this.#fetches.get(`${from} ${hash}`)?.waiting
    if (waiting === undefined) return
    const matchesHash = source !== undefined && sha256(source) === hash
    if (matchesHash) this.#recent.set(hash, source)
    for (const held of waiting) {
      if (!matchesHash) this.#fail(held)
      else this.#complete(from, this.#release(held), now)
    }
  }

  #fail(held: Held): void {
    const { type, id } = this.#release(held)
    const { send, deliver } = this.#init
    // The sender of a write waits for the answer. A record is itself an answer, for which this node
    // waits.
    const tell = type === 'write' ? send : deliver
    tell(held.from, { type: 'failed', id, failure: NO_SOURCE })
  }

  #release(held: Held): WithCopy {
    const waiting = this.#fetches.get(held.awaits)?.waiting
    waiting?.delete(held)
    if (waiting?.size === 0) this.#fetches.delete(held.awaits)
    this.#held.delete(held)
    this.#heldBytes -= held.bytes
    return held.message
  }
}
