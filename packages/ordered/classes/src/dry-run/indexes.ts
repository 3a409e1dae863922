// Tries instances against the indexes of a new version. It finds two problems that a deploy itself
// accepts:
//
// - An index cannot hold an instance. Queries would leave that instance out.
// - Two instances would share a key of a unique index. Both would keep working.
import {
  declaredTypes,
  INDEX_LIMITS,
  type IndexDefinition,
  type IndexDefinitions,
  type Indexed,
  Indexer,
  uniqueKeyAt
} from '@halley/class-model'
import { type EncodedValue, sha256 } from '@halley/model'

/**
 * The most keys that are remembered, which take about 30 MB. Later instances are compared only with
 * these.
 */
const REMEMBERED_KEYS = 200_000

export type TriedIndexes = readonly {
  name: string
  definition: IndexDefinition
  indexer: Indexer
}[]

export function triedIndexes(definitions: IndexDefinitions = {}): TriedIndexes {
  return Object.entries(definitions).map(([name, definition]) => {
    return { name, definition, indexer: new Indexer(definition) }
  })
}

/** Why an instance with this state does not fit, by the name of the index. */
export function obstaclesIn(
  indexes: TriedIndexes,
  id: string,
  state: EncodedValue
): Map<string, string> {
  const found = new Map<string, string>()
  let [entries, bytes] = [0, 0]
  for (const { name, definition, indexer } of indexes) {
    const indexed = indexer.of(id, state, undefined)
    entries += indexed.entries.size
    bytes += indexed.bytes
    const reason = faultOf(definition, indexed) ?? excess(entries, bytes)
    if (reason !== undefined) found.set(name, reason)
  }
  return found
}

/** Why the index cannot hold the instance, if so. */
export function faultOf(
  definition: IndexDefinition,
  { types, failure }: Indexed
): string | undefined {
  if (failure !== undefined) return failure
  for (const [at, declared] of declaredTypes(definition).entries()) {
    const [field, type] = [definition.key[at], types[at]]
    if (type !== undefined && type !== (declared ?? type))
      return `${field} must be a ${declared}, and is a ${type}`
  }
  return undefined
}

function excess(entries: number, bytes: number): string | undefined {
  const { allEntries, allEntriesBytes } = INDEX_LIMITS
  if (entries <= allEntries && bytes <= allEntriesBytes) return undefined
  return `all indexes together allow an instance ${allEntries} entries with ${allEntriesBytes} bytes`
}

/** The unique keys of one dry run. It lasts from page to page. */
export class TriedKeys {
  readonly #indexes: TriedIndexes
  /** The first instance with each key, by a hash of the index and the key. */
  readonly #holders = new Map<string, string>()

  constructor(definitions?: IndexDefinitions) {
    this.#indexes = triedIndexes(definitions).filter(({ definition }) => definition.unique)
  }

  /**
   * Notes the keys of an instance. Returns an earlier instance with one of them, by the name of the
   * index.
   */
  add(id: string, state: EncodedValue): Map<string, string> {
    const rivals = new Map<string, string>()
    for (const { name, definition, indexer } of this.#indexes)
      for (const position of indexer.of(id, state, undefined).entries.keys()) {
        const key = uniqueKeyAt(definition, position)
        if (key === undefined) continue
        const hash = sha256(`${name} ${key}`)
        const holder = this.#holders.get(hash)
        if (holder === undefined && this.#holders.size < REMEMBERED_KEYS)
          this.#holders.set(hash, id)
        if (holder !== undefined && holder !== id) rivals.set(name, holder)
      }
    return rivals
  }
}
