// A helper for checkers. Each put of a simulated client writes a unique text, its tag. The checkers
// follow the put by this tag, however an object transforms the value.

import type { Millis } from '@halley/basics'
import {
  type ClientRequest,
  type Dot,
  decodeValue,
  type EncodedValue,
  type Key,
  type NodeId,
  type ObjectRecord,
  PLAIN_VALUE_BYTES,
  type Sibling,
  type Value,
  type VersionVector
} from '@halley/model'
import { type Operation, type Story, successOf } from './story.ts'
import { knows, nameOf } from './versions.ts'

const known = new WeakMap<EncodedValue, readonly string[]>()

/** The tags in a state or a reply. */
export function tagsIn(encoded: EncodedValue): readonly string[] {
  return known.getOrInsertComputed(encoded, () =>
    encoded.length === 0 ? [] : tagsOf(decodeValue(encoded, 'the value', PLAIN_VALUE_BYTES))
  )
}

/** The tag that a put writes. */
export function tagOf(request: ClientRequest): string | undefined {
  return request.op === 'put' && request.value !== undefined ? tagsIn(request.value)[0] : undefined
}

function tagsOf(value: Value | undefined): readonly string[] {
  if (typeof value === 'string') return [value]
  if (Array.isArray(value)) return value.flatMap(tagsOf)
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return []
  const { tag, items } = value as { tag?: Value; items?: Value }
  return [...tagsOf(tag), ...tagsOf(items)]
}

/** A version, with the record in which it was first stored. */
export interface FirstStored {
  readonly version: Sibling
  readonly record: ObjectRecord
}

/** What the trace says about each tag. */
export class TagHistory {
  /** Tags that the final read (the "last look") returned, as `key tag`. */
  readonly #readable = new Set<string>()
  /** Keys that the final read could read. */
  readonly #keysRead = new Set<Key>()
  /** Tags that a disk holds at the end, as `key tag`. */
  readonly #held = new Set<string>()
  /** The versions that ever contained the tag, by `key tag` and their names. */
  readonly #versions = new Map<string, Map<string, FirstStored>>()
  /** When a client first saw a tag, by `client key tag`. */
  readonly #seen = new Map<string, Millis>()
  /** The same, for gets that returned several concurrent versions. */
  readonly #seenAsSibling = new Map<string, Millis>()
  /** The contexts of all tombstones of a key. */
  readonly #tombstones = new Map<Key, VersionVector[]>()
  readonly #only: Story['only']

  constructor({ only, operations, stores, held }: Story) {
    this.#only = only
    for (const operation of operations) this.#noteSeen(operation)
    const known = new WeakSet<ObjectRecord>()
    for (const { key, record } of stores) {
      if (known.has(record)) continue
      known.add(record)
      this.#noteRecord(key, record)
    }
    for (const [key, copies] of held)
      for (const { siblings } of copies.values())
        for (const { state } of siblings)
          for (const tag of tagsIn(state)) this.#held.add(`${key} ${tag}`)
  }

  /**
   * Whether the final read returned the tag. If it could not read the key, a disk that holds the
   * tag suffices.
   */
  isReadable(key: Key, tag: string): boolean {
    return (
      this.#readable.has(`${key} ${tag}`) || (!this.#keysRead.has(key) && this.isHeld(key, tag))
    )
  }

  isHeld(key: Key, tag: string): boolean {
    return this.#held.has(`${key} ${tag}`)
  }

  /**
   * The dots of the versions that ever contained the tag. Several coordinators may have carried out
   * the same put.
   */
  dotsOf(key: Key, tag: string): Dot[] {
    return this.versionsOf(key, tag).map(({ version }) => version.dot)
  }

  /** Those versions, in the order in which they were first stored. */
  versionsOf(key: Key, tag: string): FirstStored[] {
    return [...(this.#versions.get(`${key} ${tag}`)?.values() ?? [])]
  }

  hadSeen(client: string, key: Key, tag: string, at: Millis): boolean {
    return (this.#seen.get(`${client} ${key} ${tag}`) ?? Number.POSITIVE_INFINITY) <= at
  }

  hadSeenAsSibling(client: string, key: Key, tag: string, at: Millis): boolean {
    return (this.#seenAsSibling.get(`${client} ${key} ${tag}`) ?? Number.POSITIVE_INFINITY) <= at
  }

  /** The context of the first record with a tombstone that covers this write. */
  burialOf(key: Key, dot: Dot): VersionVector | undefined {
    return this.#tombstones.get(key)?.find((vector) => knows(vector, dot))
  }

  /**
   * When the last disk that held the tag gave it up: Infinity if one still holds it, and undefined
   * if none ever did.
   */
  heldUntil(key: Key, tag: string): Millis | undefined {
    const holders = new Set<NodeId>()
    let until: Millis | undefined
    for (const { node, key: stored, record, forgotten, at } of this.#only('stored')) {
      if (stored !== key || (record === undefined && forgotten !== true)) continue
      if (record?.siblings.some(({ state }) => tagsIn(state).includes(tag))) holders.add(node)
      else if (holders.delete(node)) until = at
    }
    return holders.size > 0 ? Number.POSITIVE_INFINITY : until
  }

  #noteSeen(operation: Operation): void {
    const { client, request, askedAt, phase } = operation
    const { key } = request
    const written = tagOf(request)
    if (written !== undefined) this.#see(`${client} ${key} ${written}`, askedAt)
    const success = successOf(operation)
    if (success?.op !== 'get') return
    const at = operation.answers[0]?.at ?? askedAt
    for (const tag of success.replies.flatMap(({ value }) => tagsIn(value))) {
      this.#see(`${client} ${key} ${tag}`, at)
      if (success.replies.length > 1) this.#seenAsSibling.getOrInsert(`${client} ${key} ${tag}`, at)
      if (phase === 'last look') this.#readable.add(`${key} ${tag}`)
    }
    if (phase === 'last look') this.#keysRead.add(key)
  }

  #see(what: string, at: Millis): void {
    if (!this.#seen.has(what)) this.#seen.set(what, at)
  }

  #noteRecord(key: Key, record: ObjectRecord): void {
    for (const version of record.siblings) {
      if (version.kind === 'tombstone') this.#tombstones.getOrInsert(key, []).push(record.context)
      for (const tag of tagsIn(version.state))
        this.#versions
          .getOrInsertComputed(`${key} ${tag}`, () => new Map())
          .getOrInsert(nameOf(key, version.dot), { version, record })
    }
  }
}
