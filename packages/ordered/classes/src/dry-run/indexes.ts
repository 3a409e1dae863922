// Finds the instances that the indexes of a new version cannot hold. A deploy does not fail for them: they would be missing from queries.
import {
  declaredTypes,
  INDEX_LIMITS,
  type IndexDefinition,
  type IndexDefinitions,
  type Indexed,
  Indexer
} from '@halley/class-model'
import type { EncodedValue } from '@halley/model'

export class TriedIndexes {
  readonly #indexes: readonly { name: string; definition: IndexDefinition; indexer: Indexer }[]

  constructor(definitions: IndexDefinitions = {}) {
    this.#indexes = Object.entries(definitions).map(([name, definition]) => {
      return { name, definition, indexer: new Indexer(definition) }
    })
  }

  /** Why an instance with this state does not fit, by the name of the index. */
  obstacles(id: string, state: EncodedValue): Map<string, string> {
    const found = new Map<string, string>()
    let [entries, bytes] = [0, 0]
    for (const { name, definition, indexer } of this.#indexes) {
      const indexed = indexer.of(id, state, undefined)
      entries += indexed.entries.size
      bytes += indexed.bytes
      const reason = faultOf(definition, indexed) ?? excess(entries, bytes)
      if (reason !== undefined) found.set(name, reason)
    }
    return found
  }
}

/** Why the index cannot hold the instance, if so. */
export function faultOf(definition: IndexDefinition, { types, failure }: Indexed): string | undefined {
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
