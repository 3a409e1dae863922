// Finds instances of JavaScript classes in a handler's output that serialising would damage. The
// interpreter's serialiser writes an instance as a plain object with its public fields, so a stored
// `Money` comes back without its methods. A URL would become `{}`, so it is written as text
// instead. In the table, "in a class" means in the code of a strict Halley class, and "copied"
// means returned or sent. "Fails" means that the event fails, and "loses" that it gets a warning.
//
//   the instance                      in an object   in a class, copied   in a class, stored
//   has private fields                fails          fails                fails
//   has a toJSON, or only accessors                  loses                loses
//   has methods                                                           loses
//
// A reply may leave out private fields if it has public ones, since it is not stored. The other
// losses keep all data, so they are warnings. They fail the event only in a workflow, and for the
// kinds in NEVER_CONVERTED and subclasses of Date, Map and Set. The first row does not apply to a
// workflow, because its replay must meet the same errors as its first run. So a workflow may copy
// an instance that has private fields beside public ones.
//
// The search (`Walk`) reads the heap directly, so it runs none of the object's code.
import { stepToItem, VALUE_DEPTH } from '../values/value.ts'
import { isPair, URL_STEPS } from '../web/operations.ts'
import { serialiseCollections } from './collections.ts'
import { CLASS, type Heap, type Property } from './heap.ts'
import { readOperands, spend } from './host-functions.ts'
import type { Interpreter, Pointer } from './interpreter.ts'

export interface Strictness {
  /**
   * Whether the code is a class that has asked for the stricter rules: the last two columns of the
   * table above.
   */
  readonly isStrict: boolean
  /** Whether this is a workflow, whose replay has to see the same values as its first run. */
  readonly isRun: boolean
  /** The handler's `this`, whose prototype the sandbox has set itself. */
  readonly self: Pointer
  /** The warnings of the event so far. */
  readonly warnings: string[]
}

/** A part of a handler's output, such as the state or the reply. Messages call it `name`. */
export interface Item {
  readonly name: string
  /** Whether a later event gets it back. */
  readonly isStored: boolean
  /** Whether it goes to the caller. */
  readonly isReply?: boolean
}

export const STATE: readonly Item[] = [{ name: 'the state', isStored: true }]

/**
 * Checks serialised items for losses. Returns the bytes with each URL as text, or an error message
 * that names the first instance that fails the event. A loss that does not fail the event adds a
 * warning, if the event has none yet.
 *
 * @param array an array in the heap
 * @param bytes that array, serialised
 * @param items describes the array's first items. Only these are checked
 */
export function checkedBytes(
  interpreter: Interpreter,
  array: Pointer,
  bytes: Uint8Array,
  items: readonly Item[],
  strictness: Strictness
): Uint8Array | string {
  const { heap, instance } = interpreter
  let walk: Walk | undefined
  for (let index = 0; index < items.length; index++) {
    const item = items[index]!
    const { name } = item
    const object = heap.objectAt(heap.part(heap.objectAt(array), index))
    if (object === 0 || isFlat(interpreter, object, strictness)) continue
    walk ??= new Walk(interpreter, strictness)
    let loss = walk.lossOf(object, item, 0)
    if (loss?.isFatal === false) {
      strictness.warnings.push(`${describe(name, loss)}; use a plain object instead`)
      // The walk has stopped at the warning, and a fatal loss or a URL may follow. A new walk
      // passes over all warnings, and so reaches these.
      walk = new Walk(interpreter, strictness, walk.urls)
      loss = walk.lossOf(object, item, 0)
    }
    if (loss !== undefined) return describe(name, loss)
  }
  return (walk?.urls && serialiseCollections(instance, heap, array, walk.urls)) ?? bytes
}

/**
 * Whether this is a plain object or array without any object inside. Most states and replies are,
 * and need no `Walk`.
 */
function isFlat(
  { heap, ordinaryPrototypes }: Interpreter,
  object: number,
  { self }: Strictness
): boolean {
  if (!heap.isContainer(object)) return false
  if (object !== heap.objectAt(self) && !ordinaryPrototypes.includes(heap.prototypeOf(object)))
    return false
  for (let left = heap.countParts(object); left > 0; left--)
    if (heap.objectAt(heap.part(object, left - 1)) !== 0) return false
  return true
}

function describe(name: string, { path, why }: Loss): string {
  return `${(name + path).slice(0, 200).toWellFormed()} ${why}`
}

interface Loss {
  readonly path: string
  readonly why: string
  readonly isFatal: boolean
}

const PRIVATE_ADVICE =
  'use a plain object with its data, and build the instance from that where you need it'

const URL_KINDS = /^an instance of URL(?:SearchParams)?$/
/** The sandbox's own classes that have nothing public to store. */
const NEVER_CONVERTED =
  /^an instance of (?:CryptoKey|Request|Response|Headers|Blob|File|FormData|Abort(?:Signal|Controller)|(?:Read|Writ)ableStream|TransformStream|(?:DateTime|Number|RelativeTime|List)Format|Collator|PluralRules|Segmenter|Locale)$/

/** Decoding a property takes about 0.1 µs, besides its name. */
export const PROPERTY_STEPS = 25

/**
 * A depth-first search for the first loss. In its methods, `object` is an address in the heap, and
 * 0 stands for none.
 */
class Walk {
  /** The text of each URL and URLSearchParams that the walk has met. */
  urls: Map<number, string> | undefined
  readonly #interpreter: Interpreter
  readonly #heap: Heap
  readonly #ordinary: readonly number[]
  readonly #self: number
  readonly #strictness: Strictness
  /**
   * Whether the event had no warning when the walk began. Otherwise the walk reports only fatal
   * losses.
   */
  readonly #mayWarn: boolean
  /** The visited objects that have several references. */
  #shared: Set<number> | undefined
  #members: Map<number, readonly Property[]> | undefined
  #kinds: Map<number, string> | undefined

  constructor(interpreter: Interpreter, strictness: Strictness, urls?: Walk['urls']) {
    const { heap, ordinaryPrototypes } = interpreter
    this.urls = urls
    this.#interpreter = interpreter
    this.#heap = heap
    this.#ordinary = ordinaryPrototypes
    this.#self = heap.objectAt(strictness.self)
    this.#strictness = strictness
    this.#mayWarn = strictness.warnings.length === 0
  }

  lossOf(object: number, item: Item, depth: number): Loss | undefined {
    const heap = this.#heap
    const kind = heap.classOf(object)
    const isCollection = kind === CLASS.map || kind === CLASS.set
    if (depth > VALUE_DEPTH || !(heap.isContainer(object) || isCollection || kind === CLASS.date))
      return undefined
    // Shared parts could expand exponentially.
    if (depth > 0 && heap.isShared(object)) {
      this.#shared ??= new Set()
      if (this.#shared.has(object)) return undefined
      this.#shared.add(object)
    }
    const isOrdinary = object === this.#self || this.#ordinary.includes(heap.prototypeOf(object))
    const own = isOrdinary
      ? undefined
      : this.#ownLoss(object, item, isCollection || kind === CLASS.date)
    if (own !== undefined) return own
    if (isCollection) return this.#lossInItems(object, item, depth)
    const count = kind === CLASS.date ? 0 : heap.countParts(object)
    for (let index = 0; index < count; index++) {
      const part = heap.objectAt(heap.part(object, index))
      const loss = part === 0 ? undefined : this.lossOf(part, item, depth + 1)
      if (loss !== undefined) return { ...loss, path: heap.stepTo(object, index) + loss.path }
    }
    return undefined
  }

  #lossInItems(collection: number, item: Item, depth: number): Loss | undefined {
    const heap = this.#heap
    for (const [index, at] of heap.itemsOf(collection).entries()) {
      const part = heap.objectAt(at)
      const loss = part === 0 ? undefined : this.lossOf(part, item, depth + 1)
      if (loss !== undefined)
        return {
          ...loss,
          path: stepToItem(heap.classOf(collection) === CLASS.map, index) + loss.path
        }
    }
    return undefined
  }

  /**
   * What the instance itself would lose, apart from its parts.
   * @param isSubclass whether it extends Date, Map or Set
   */
  #ownLoss(object: number, { isStored, isReply }: Item, isSubclass: boolean): Loss | undefined {
    const isAnyLossFatal = this.#strictness.isRun || isSubclass
    const kind = this.#kindOf(this.#heap.prototypeOf(object))
    if (!isAnyLossFatal && URL_KINDS.test(kind) && this.#recordUrl(object)) {
      const why = `is ${kind}, which becomes text`
      return isStored && this.#mayWarn ? { path: '', why, isFatal: false } : undefined
    }
    const hasBuiltInName = NEVER_CONVERTED.test(kind)
    const own = this.#propertiesOf(object)
    // Whether anything of the instance is serialised: it has a public field, or it extends Array,
    // Date, Map or Set.
    const hasData = this.#heap.classOf(object) !== CLASS.object || own.some(({ isData }) => isData)
    // An instance with data is of the author's own class, which only has the name of a built-in
    // one.
    const isFatal = isAnyLossFatal || (hasBuiltInName && !hasData)
    // The first row of the table at the top. A reply, or a value of a workflow, may do without its
    // private fields if it has other data.
    const needsPrivates = !hasData || !(isReply || this.#strictness.isRun)
    if (!isFatal && needsPrivates && own.some(({ isPrivateField }) => isPrivateField))
      return {
        path: '',
        why: `is ${kind}, which would lose its private fields; ${PRIVATE_ADVICE}`,
        isFatal: true
      }
    if (!(isFatal || this.#mayWarn)) return undefined
    const lost = this.#lostOf(object, own, hasData, isStored)
    if (lost === undefined) return undefined
    return {
      path: '',
      why: `is ${kind}, which ${isFatal ? 'would lose' : 'loses'} ${lost}`,
      isFatal
    }
  }

  /**
   * Adds a URL or URLSearchParams to `urls`. Returns false for an author's class of the same name.
   */
  #recordUrl(object: number): boolean {
    const text = this.#textOf(object)
    if (text === undefined) return false
    this.urls ??= new Map()
    this.urls.set(object, text)
    return true
  }

  /**
   * The text of a URL or URLSearchParams. The private fields that hold objects are identified by
   * their order in ../guest/web/url.js: a URLSearchParams begins with the array `#pairs`, and a URL
   * with `#parts`, followed by `#params` once `searchParams` has been used.
   *
   * @param isNested whether the object is a URL's `#params`, and so may not be a URL itself
   */
  #textOf(object: number, isNested = false): string | undefined {
    const heap = this.#heap
    const [first, params] = this.#propertiesOf(object).filter(
      (one) => one.isPrivate && heap.objectAt(one.value)
    )
    if (first === undefined) return undefined
    const held = heap.objectAt(first.value)
    if (heap.isArray(held)) {
      const pairs = readOperands(this.#interpreter, first.value)
      return pairs && this.#paid(new URLSearchParams(pairs.filter(isPair)).toString())
    }
    const href = heap.textAt(
      this.#propertiesOf(held).find(({ name }) => name === 'href')?.value ?? 0
    )
    if (href === undefined || isNested) return undefined
    // Changes of `searchParams` reach `href` only when that is read.
    const query = params && this.#textOf(heap.objectAt(params.value), true)
    const [, start, written, hash] = /^([^?#]*)([^#]*)(.*)$/s.exec(this.#paid(href)) as string[]
    const isCurrent = query === undefined || query === new URLSearchParams(written).toString()
    return isCurrent ? href : `${start}${query && `?${query}`}${hash}`
  }

  /** Charges steps for the text of a URL, and returns the text. */
  #paid(text: string): string {
    spend(this.#interpreter, URL_STEPS * text.length)
    return text
  }

  /** What the instance would lose, in words for the message. Undefined if nothing. */
  #lostOf(
    object: number,
    own: readonly Property[],
    hasData: boolean,
    isStored: boolean
  ): string | undefined {
    const { isStrict } = this.#strictness
    // Private members count if the instance has nothing else, or if a strict class stores it. The
    // further checks are the last two rows of the table at the top.
    if (own.some(({ isPrivate }) => isPrivate) && (!hasData || (isStrict && isStored)))
      return 'its private fields'
    if (!isStrict) return undefined
    const members = this.#membersOf(this.#heap.prototypeOf(object))
    if (isStored)
      return members.length === 0 ? undefined : 'its methods and all else that it inherits'
    if (members.some(({ name }) => name === 'toJSON')) return 'its toJSON()'
    return !hasData && members.length > 0
      ? 'all that it has, because it has no public fields'
      : undefined
  }

  /**
   * A sample of the properties that instances inherit, apart from constructors: the first of each
   * prototype, and any `toJSON`.
   */
  #membersOf(prototype: number): readonly Property[] {
    const heap = this.#heap
    this.#members ??= new Map()
    let members = this.#members.get(prototype)
    if (members !== undefined) return members
    members = []
    for (
      let at = prototype, depth = 0;
      !this.#ordinary.includes(at) && depth < VALUE_DEPTH;
      depth++
    ) {
      // `#lostOf` asks only whether there is any member, and whether there is a `toJSON`.
      const own = this.#propertiesOf(at).filter(
        ({ name, isPrivate }) => name !== 'constructor' && !isPrivate
      )
      members = [...members, ...own.filter(({ name }, index) => index === 0 || name === 'toJSON')]
      at = heap.prototypeOf(at)
    }
    this.#members.set(prototype, members)
    return members
  }

  // Charges steps for reading properties. The rest of the walk reads only what the serialiser was
  // paid for, which does not include prototypes.
  #propertiesOf(object: number): Property[] {
    const properties = this.#heap.propertiesOf(object)
    const steps = properties.reduce(
      (sum, { name = '' }) => sum + PROPERTY_STEPS + (name.length >>> 4),
      0
    )
    spend(this.#interpreter, steps)
    return properties
  }

  /** How messages name an object with this prototype, such as "an instance of Money". */
  #kindOf(prototype: number): string {
    this.#kinds ??= new Map()
    const known = this.#kinds.get(prototype)
    if (known !== undefined) return known
    const heap = this.#heap
    const propertyOf = (holder: number, key: string): Pointer =>
      holder === 0 ? 0 : (this.#propertiesOf(holder).find(({ name }) => name === key)?.value ?? 0)
    const name = heap.textAt(
      propertyOf(heap.objectAt(propertyOf(prototype, 'constructor')), 'name')
    )
    const kind = name
      ? `an instance of ${name.slice(0, 64).toWellFormed()}`
      : 'an object with a prototype of its own'
    this.#kinds.set(prototype, kind)
    return kind
  }
}
