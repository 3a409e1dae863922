// Tracks what the clients of an experiment have seen of each object, in order to detect stale reads
// and to supply the context of each put. A context is the version vector that tells Halley which
// versions a put replaces. Used with both whole simulated nodes and real ones.
import { descends, EMPTY_VECTOR, join, type Value, type VersionVector } from '@halley/model'

/** The number of recent puts remembered per object. A get rarely misses more. */
const MAX_RECENT_PUTS = 1_000

interface ObjectHistory {
  /** The join of all contexts that clients have received for the object. */
  context: VersionVector
  /** The context of each acknowledged put, oldest first. */
  readonly puts: VersionVector[]
  /** The number of older puts that are no longer kept. */
  dropped: number
}

export class Users {
  readonly #objects = new Map<string, ObjectHistory>()

  /**
   * The context with which a put supersedes all known versions, as if its client had read the
   * object. Undefined if none is known.
   */
  contextOf(key: string): VersionVector | undefined {
    return this.#objects.get(key)?.context
  }

  /** Acknowledged puts of the object so far. */
  putsOf(key: string): number {
    const { puts, dropped } = this.#known(key)
    return dropped + puts.length
  }

  /** Records the context of a response. */
  observe(kind: 'get' | 'put', key: string, context: VersionVector): void {
    const known = this.#known(key)
    known.context = join(known.context, context)
    if (kind === 'get') return
    known.puts.push(context)
    if (known.puts.length <= MAX_RECENT_PUTS) return
    known.puts.shift()
    known.dropped++
  }

  /** How many of the object's first `before` puts are not covered by the context of an answer. */
  missedBy(context: VersionVector, key: string, before: number): number {
    const { puts, dropped } = this.#known(key)
    return puts.slice(0, Math.max(0, before - dropped)).filter((put) => !descends(context, put))
      .length
  }

  #known(key: string): ObjectHistory {
    return this.#objects.getOrInsertComputed(key, () => ({
      context: EMPTY_VECTOR,
      puts: [],
      dropped: 0
    }))
  }
}

/** Parses a payload as JSON if possible, and otherwise passes it as text. */
export function payloadOf(payload: string): Value {
  try {
    return JSON.parse(payload)
  } catch {
    return payload
  }
}

/** The maximum number of values of a reply that are examined. */
const MAX_EXAMINED_VALUES = 1_000

/**
 * The numbers in what a program answered, and the nodes that it names. Numbers count only as the
 * whole answer or as items of a list. Names of nodes count at any depth.
 */
export function contentOf(
  answer: Value,
  isNode: (text: string) => boolean
): { readonly numbers: number[]; readonly nodes: string[] } {
  const [numbers, nodes]: [number[], Set<string>] = [[], new Set()]
  if (typeof answer === 'number') numbers.push(answer)
  else if (Array.isArray(answer))
    numbers.push(...answer.slice(0, MAX_EXAMINED_VALUES).filter((one) => typeof one === 'number'))
  const open: Value[] = [answer]
  for (let seen = 0; open.length > 0 && seen < MAX_EXAMINED_VALUES; seen++) {
    const value = open.shift()
    if (typeof value === 'string' && isNode(value)) nodes.add(value)
    else if (typeof value === 'object' && value !== null && !(value instanceof Uint8Array))
      open.push(...Object.values(value).slice(0, MAX_EXAMINED_VALUES))
  }
  return { numbers, nodes: [...nodes] }
}
