// Creates the host's objects of `Intl`, and caches them, because creating one takes as long as
// fifty uses.
//
// An event pays for each formatter the first time that it uses it, whether or not the thread has it
// already. So the steps of an event do not depend on what other objects have run before.
import { LRUCache } from 'lru-cache'

/**
 * Steps for creating a formatter, including what its first use prepares. A DateTimeFormat takes 130
 * to 300 µs, and PluralRules 100 µs.
 */
const CREATION_STEPS = {
  Collator: 20_000,
  DateTimeFormat: 80_000,
  DisplayNames: 20_000,
  DurationFormat: 30_000,
  ListFormat: 20_000,
  Locale: 20_000,
  NumberFormat: 20_000,
  PluralRules: 50_000,
  RelativeTimeFormat: 20_000,
  Segmenter: 20_000
} as const

export type Kind = keyof typeof CREATION_STEPS

/** For parsing and looking up each locale of a list. */
export const LOCALE_STEPS = 2_000

/** The locale and the time zone of every node, whatever its operating system says. */
const DEFAULT_LOCALE = 'en-US'
const DEFAULT_ZONE = 'UTC'

/**
 * Limits: the characters of one locale or option, the locales in a list, and the characters of all
 * locales and options together.
 */
const TEXT_CHARACTERS = 100
const LOCALES = 32
const KEY_CHARACTERS = 4_096

/**
 * Formatters that a thread keeps, and those that one event may use before it pays for them again.
 * The largest take 50 KB.
 */
const CACHED = 256
const PER_EVENT = 128

/**
 * V8 does not count the memory of ICU, and would let a gigabyte of evicted formatters wait for a
 * collection. It does count a buffer, so each formatter is cached with one. Nothing writes to it.
 */
const BALLAST_BYTES = 131_072

const cache = new LRUCache<string, { formatter: object; ballast: ArrayBuffer }>({ max: CACHED })

export function isKind(name: unknown): name is Kind {
  return typeof name === 'string' && Object.hasOwn(CREATION_STEPS, name)
}

/** The formatters that one event has paid for. */
export class Formatters {
  readonly #paid = new Map<string, object>()
  readonly #spend: (steps: number) => void
  /**
   * The last formatter. A sort asks for the same one each time, and comparing its key is faster
   * than hashing it.
   */
  #last: { kind: Kind; key: string; formatter: object } | undefined

  constructor(spend: (steps: number) => void) {
    this.#spend = spend
  }

  /**
   * @param key `[locales, options]` as JSON
   * @throws RangeError and TypeError, as the constructor does
   */
  get(kind: Kind, key: string): object {
    if (this.#last?.kind !== kind || this.#last.key !== key)
      this.#last = { kind, key, formatter: this.#find(kind, key) }
    return this.#last.formatter
  }

  #find(kind: Kind, key: string): object {
    const name = kind + key
    const paid = this.#paid.get(name)
    if (paid !== undefined) return paid
    const { locales, options } = readKey(key)
    this.#spend(CREATION_STEPS[kind] + LOCALE_STEPS * locales.length)
    const entry = cache.get(name) ?? {
      formatter: create(kind, locales, options),
      ballast: new ArrayBuffer(BALLAST_BYTES)
    }
    cache.set(name, entry)
    if (this.#paid.size === PER_EVENT) this.#paid.clear()
    this.#paid.set(name, entry.formatter)
    return entry.formatter
  }
}

function create(kind: Kind, locales: readonly string[], options: object): object {
  if (kind === 'Locale') return new Intl.Locale(locales[0] ?? '', options)
  return new (constructorOf(kind))(withDefault(locales), { timeZone: DEFAULT_ZONE, ...options })
}

interface Constructor {
  new (locales: string[], options: object): object
  supportedLocalesOf(locales: string[]): string[]
}

export function constructorOf(kind: Kind): Constructor {
  return (Intl as object as Record<Kind, Constructor>)[kind]
}

/**
 * Appends the default locale. Otherwise an unknown locale would fall back on that of the operating
 * system.
 */
export function withDefault(locales: readonly string[]): string[] {
  return [...locales, DEFAULT_LOCALE]
}

/**
 * Parses `[locales, options]`.
 * @throws RangeError if it is too large to pass to ICU, and TypeError if it has another shape
 */
export function readKey(key: string): { locales: string[]; options: object } {
  if (key.length > KEY_CHARACTERS)
    throw new RangeError('the locales and options of Intl are too long')
  const [locales, options]: [unknown[], object] = JSON.parse(key)
  if (locales.length > LOCALES) throw new RangeError(`Intl takes at most ${LOCALES} locales`)
  for (const value of Object.values(options)) shortText(value)
  return { locales: locales.map(shortText), options }
}

/** @throws RangeError */
export function shortText(value: unknown): string {
  const text = String(value)
  if (text.length <= TEXT_CHARACTERS) return text
  throw new RangeError(
    `a locale or an option of Intl has ${text.length} characters, which is too long`
  )
}
