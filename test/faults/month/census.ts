// Measures all tables in a node's memory without a list of them, so that a table which is added
// later cannot be forgotten.
//
// The census follows every reference from the node's parts: properties, private fields, the entries
// of collections, the results of promises, and the variables of closures and modules. JavaScript
// hides private fields and variables, so it asks V8's inspector for those. It sees neither the
// entries of a WeakMap, which end with their keys, nor the local variables of an `async` function
// that waits.
import { type Runtime, Session } from 'node:inspector'
import { LruMap } from '@halley/basics'

/**
 * The number of values in each table, at any depth. A table is named by the last two fields or
 * variables on the way to it.
 */
export type Census = ReadonlyMap<string, number>

/** A text or a buffer counts as one more value for each of these. */
const BYTES_PER_VALUE = 64

/** A value, with the name of its field or variable. An entry of a collection has none. */
type Member = readonly [name: string | undefined, value: unknown]

interface Visit {
  readonly object: object
  readonly path: readonly string[]
  /**
   * The weight with which each value below this object is counted. It is less than 1 inside an
   * LruMap.
   */
  readonly weight: number
}

/**
 * @param isOutside whether an object belongs to the surroundings, whose references are not followed
 */
export function takeCensus(
  roots: object,
  isOutside: (value: object) => boolean = () => false
): Census {
  using inspector = new Inspector()
  const census = new Map<string, number>()
  const seen = new Set<object>([roots, globalThis, process])
  const isNew = (value: unknown): value is object =>
    isObject(value) && !seen.has(value) && !isOutside(value)
  // Breadth first, so that an object which several tables share counts for the one that is nearest
  // to the roots.
  const queue: Visit[] = [{ object: roots, path: [], weight: 1 }]
  for (const visit of queue) {
    const { object } = visit
    // An LruMap is bounded, but under this small load it may fill all month. So it is counted as
    // one entry of average size, which must not grow.
    const weight = object instanceof LruMap ? visit.weight / Math.max(1, object.size) : visit.weight
    const members =
      typeof object === 'function'
        ? inspector.variablesOf(object).filter(([, value]) => isNew(value))
        : membersOf(object, inspector)
    for (const [name, value] of members) {
      const path = name === undefined ? visit.path : [...visit.path.slice(-1), name]
      const table = path.join(' > ')
      census.set(
        table,
        (census.get(table) ?? 0) + weight * (1 + Math.floor(bytesOf(value) / BYTES_PER_VALUE))
      )
      if (!isNew(value)) continue
      seen.add(value)
      queue.push({ object: value, path, weight })
    }
  }
  return census
}

function isObject(value: unknown): value is object {
  return typeof value === 'function' || (typeof value === 'object' && value !== null)
}

function bytesOf(value: unknown): number {
  if (typeof value === 'string') return value.length
  return ArrayBuffer.isView(value) || value instanceof ArrayBuffer ? value.byteLength : 0
}

function membersOf(object: object, inspector: Inspector): Member[] {
  const unnamed = (values: Iterable<unknown>) =>
    Array.from(values, (value): Member => [undefined, value])
  if (ArrayBuffer.isView(object)) return []
  if (object instanceof Map) return unnamed([...object.keys(), ...object.values()])
  if (object instanceof Set) return unnamed(object)
  if (Array.isArray(object)) return unnamed(Object.values(object))
  if (object instanceof Promise) return unnamed(inspector.internalOf(object, '[[PromiseResult]]'))
  if (object instanceof LruMap)
    return unnamed(inspector.privateFieldsOf(object).map(([, value]) => value))
  // Getters are not called, because they may compute anything.
  const properties = Object.entries(Object.getOwnPropertyDescriptors(object)).map(
    ([name, { value }]): Member => [name, value]
  )
  const kind = Object.getPrototypeOf(object)?.constructor
  if (kind === undefined || kind === Object) return unnamed(properties.map(([, value]) => value))
  const fields = [...properties, ...inspector.privateFieldsOf(object)]
  // The class leads to the variables of its module.
  return [
    ...fields.map(([name, value]): Member => [`${kind.name}.${name}`, value]),
    [undefined, kind]
  ]
}

/** Node's types lack the private fields. */
interface Description extends Runtime.GetPropertiesReturnType {
  readonly privateProperties?: readonly Runtime.InternalPropertyDescriptor[]
}

interface Scope {
  readonly description: string
  readonly object: object
}

/** The inspector names objects by ids. Values pass between it and this module through `#tray`. */
class Inspector implements Disposable {
  readonly #session = new Session()
  readonly #tray: { value?: unknown } = {}
  readonly #trayId: string

  constructor() {
    this.#session.connect()
    Reflect.set(globalThis, 'censusTray', this.#tray)
    this.#trayId = this.#ask('Runtime.evaluate', { expression: 'censusTray' }).result.objectId
    Reflect.deleteProperty(globalThis, 'censusTray')
  }

  privateFieldsOf(object: object): Member[] {
    // Private getters have no value.
    const fields = (this.#describe(object).privateProperties ?? []).filter(
      ({ value }) => value !== undefined
    )
    const values = this.#valuesOf(fields.map(({ value }) => value as Runtime.RemoteObject))
    return fields.map(({ name }, at) => [name, values[at]])
  }

  /** The value of an internal slot, if the object has that slot. */
  internalOf(object: object, slot: string): unknown[] {
    const slots = this.#describe(object).internalProperties ?? []
    return this.#valuesOf(
      slots.flatMap(({ name, value }) => (name === slot && value !== undefined ? value : []))
    )
  }

  /**
   * The variables that a function can read, except the global ones. Each is named after the
   * function that declares it.
   */
  variablesOf(closure: object): Member[] {
    const [scopes = []] = this.internalOf(closure, '[[Scopes]]') as ArrayLike<Scope>[]
    const all = Array.from(scopes)
    // All of Halley is in ES modules, and Node.js itself is not.
    if (!all.some(({ description }) => description === 'Module')) return []
    return all.flatMap(({ description, object }) => {
      if (description === 'Global') return []
      const owner = description.match(/^Closure \((.+)\)$/)?.[1]
      return Object.entries(object).map(
        ([name, value]): Member => [owner ? `${owner}.${name}` : name, value]
      )
    })
  }

  [Symbol.dispose](): void {
    this.#session.disconnect()
  }

  #describe(object: object): Description {
    this.#tray.value = object
    const { objectId } = this.#onTray('function () { return this.value }').result
    return this.#ask('Runtime.getProperties', { objectId, ownProperties: true })
  }

  #valuesOf(remote: readonly Runtime.RemoteObject[]): unknown[] {
    if (remote.length === 0) return []
    const given = remote.map(({ objectId, value }) =>
      objectId === undefined ? { value } : { objectId }
    )
    this.#onTray('function (...values) { this.value = values }', given)
    return this.#tray.value as unknown[]
  }

  #onTray(functionDeclaration: string, given: readonly object[] = []) {
    return this.#ask('Runtime.callFunctionOn', {
      objectId: this.#trayId,
      functionDeclaration,
      arguments: given
    })
  }

  /** A session in the same thread answers before `post` returns. */
  #ask<Answer = { result: { objectId: string } }>(method: string, parameters: object): Answer {
    let answer: Answer | Error = new Error(`the inspector has not answered ${method}`)
    this.#session.post(method, parameters, (error, result) => {
      answer = error ?? (result as Answer)
    })
    if (answer instanceof Error) throw answer
    return answer
  }
}
