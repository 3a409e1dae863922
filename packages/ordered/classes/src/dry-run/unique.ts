// Finds the instances that would share a key of a unique index after a deploy. The deploy does not fail for them, and they keep working.

import { type IndexDefinitions, Indexer, uniqueKeyAt } from '@halley/class-model'
import { type EncodedValue, sha256 } from '@halley/model'

/** The most keys that are remembered, which take about 30 MB. Later instances are compared only with these. */
const REMEMBERED_KEYS = 200_000

/** The keys of one dry run. It lasts from page to page. */
export class TriedKeys {
  readonly #indexes
  /** The first instance with each key, by a hash of the index and the key. */
  readonly #holders = new Map<string, string>()

  constructor(definitions: IndexDefinitions = {}) {
    this.#indexes = Object.entries(definitions).flatMap(([name, definition]) =>
      definition.unique ? { name, definition, indexer: new Indexer(definition) } : []
    )
  }

  /** Notes the keys of an instance. Returns an earlier instance with one of them, by the name of the index. */
  add(id: string, state: EncodedValue): Map<string, string> {
    const rivals = new Map<string, string>()
    for (const { name, definition, indexer } of this.#indexes)
      for (const position of indexer.of(id, state, undefined).entries.keys()) {
        const key = uniqueKeyAt(definition, position)
        if (key === undefined) continue
        const hash = sha256(`${name} ${key}`)
        const holder = this.#holders.get(hash)
        if (holder === undefined && this.#holders.size < REMEMBERED_KEYS) this.#holders.set(hash, id)
        if (holder !== undefined && holder !== id) rivals.set(name, holder)
      }
    return rivals
  }
}
