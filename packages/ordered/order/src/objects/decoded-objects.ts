// Cache of the decoded objects that a leader has used lately, so that a call need not read and
// decode its instance.

import { LruMap } from '@halley/basics'
import { bareKey, type Key, type Sibling, textKey, VALUE_BYTES } from '@halley/model'
import { KEYS } from './format.ts'

/** The size of the caches of all groups together. Each may hold FEW_OBJECTS in any case. */
const ALL_GROUPS_BYTES = 16 * 1024 * 1024
const FEW_OBJECTS = 64

/** About what an object takes in memory besides its state. */
const OBJECT_BYTES = 1_024

export class DecodedObjects {
  readonly #objects = new LruMap<Key, { readonly name: string; version: Sibling | undefined }>(
    Number.POSITIVE_INFINITY
  )
  readonly #maxBytes: number
  #bytes = 0

  constructor(groups: number) {
    this.#maxBytes = ALL_GROUPS_BYTES / groups
  }

  /** `version` is undefined for an object that is known to be absent. */
  get(key: Key): { readonly version: Sibling | undefined } | undefined {
    return this.#objects.get(key)
  }

  /**
   * The object's key in the group's state. It is cached, because a Map finds a string faster if it
   * is the very same one.
   */
  nameOf(key: Key): string {
    return this.#objects.peek(key)?.name ?? nameOf(key)
  }

  set(key: Key, version: Sibling | undefined): void {
    if ((version?.state.length ?? 0) > VALUE_BYTES) return this.delete(key)
    const known = this.#objects.get(key)
    this.#bytes += bytesOf(version) - (known === undefined ? 0 : bytesOf(known.version))
    if (known === undefined) this.#objects.set(key, { name: nameOf(key), version })
    else known.version = version
    while (this.#bytes > this.#maxBytes && this.#objects.size > FEW_OBJECTS)
      this.#bytes -= bytesOf(this.#objects.shift()?.[1].version)
  }

  delete(key: Key): void {
    const known = this.#objects.take(key)
    if (known !== undefined) this.#bytes -= bytesOf(known.version)
  }
}

function nameOf(key: Key): string {
  return KEYS.object + textKey(bareKey(key))
}

function bytesOf(version: Sibling | undefined): number {
  return OBJECT_BYTES + (version?.state.length ?? 0)
}
