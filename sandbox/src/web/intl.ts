// The host's side of `Intl` (../guest/web/intl.js): runs the methods of formatters, and charges for
// them. The operands are untrusted, as in operations.ts. The prices are the slowest measured cost,
// at 5 ns a step.
// A request is `[kind, key, method, operands]`. `kind` names a constructor, such as `NumberFormat`,
// and `key` is its `[locales, options]` as JSON, by which formatters.ts caches the formatter. The
// method `check` only creates the formatter, so that wrong options throw.
import type { Value } from '../values/value.ts'
import {
  constructorOf,
  isKind,
  type Kind,
  LOCALE_STEPS,
  readKey,
  shortText,
  withDefault
} from './formatters.ts'
import type { Services } from './services.ts'

/** The methods that the formatters offer as they are, with their steps. */
const METHOD_STEPS: Readonly<Record<Kind, Readonly<Record<string, number>>>> = {
  Collator: {},
  DateTimeFormat: {
    format: 1_000,
    formatToParts: 1_000,
    formatRange: 10_000,
    formatRangeToParts: 10_000
  },
  DisplayNames: { of: 3_000 },
  DurationFormat: { format: 25_000, formatToParts: 25_000 },
  ListFormat: { format: 500, formatToParts: 500 },
  Locale: {},
  NumberFormat: {
    format: 300,
    formatToParts: 300,
    formatRange: 12_000,
    formatRangeToParts: 12_000
  },
  PluralRules: { select: 500, selectRange: 12_000 },
  RelativeTimeFormat: { format: 500, formatToParts: 500 },
  Segmenter: {}
}

/** Calendars that follow the moon are up to this many times slower than the Gregorian one. */
const CALENDAR_FACTOR = 8
const NAMES_CALENDAR = /"calendar"|-ca-/i

/** Steps for an item of a list, and for a part or a property of a result. */
const PART_STEPS = 300
/** Per character of a text that is segmented or changes its case, or of a number. */
const CHARACTER_STEPS = 50
/** Steps for the lists that ICU compiles on request, such as its time zones: up to 220 µs. */
const LIST_STEPS = 50_000
/** Steps for a comparison: 0.6 µs with the call, and 5 ns per character. */
const COMPARISON_STEPS = 120

const LOCALE_PARTS =
  'baseName language script region calendar caseFirst collation hourCycle numberingSystem numeric'.split(
    ' '
  )

/**
 * @returns `{ value }`, or `{}` for undefined
 * @throws RangeError and TypeError, which are meant for the handler
 */
export function intl([kind, key, method, operands]: readonly Value[], services: Services): Value {
  if (typeof key !== 'string' || typeof method !== 'string' || !Array.isArray(operands))
    throw new TypeError('Intl cannot read this argument')
  const value = isKind(kind)
    ? use(kind, key, method, operands, services)
    : ofLocales(key, method, operands, services)
  if (typeof value === 'object' && value !== null)
    services.spend(PART_STEPS * Object.keys(value).length)
  return value === undefined ? {} : { value: value as Value }
}

/** Calls a method of a formatter, and charges for it. */
function use(
  kind: Kind,
  key: string,
  method: string,
  operands: readonly Value[],
  services: Services
): unknown {
  const { spend, formatters } = services
  const [first, second] = operands
  if (method === 'compare') return collate(key, String(first), String(second), services)
  const formatter = formatters.get(kind, key)
  if (method === 'check') return undefined
  if (formatter instanceof Intl.Locale) return ofLocale(formatter, method, String(first), spend)
  if (method === 'resolvedOptions')
    return Reflect.apply(Reflect.get(formatter, method), formatter, [])
  if (formatter instanceof Intl.Segmenter) return segment(formatter, String(first), spend)
  const steps = Object.hasOwn(METHOD_STEPS[kind], method) ? METHOD_STEPS[kind][method] : undefined
  if (steps === undefined) throw new TypeError(`Intl.${kind} has no method ${method}`)
  spend(kind === 'DateTimeFormat' && NAMES_CALENDAR.test(key) ? CALENDAR_FACTOR * steps : steps)
  if (kind === 'DisplayNames') shortText(first)
  for (const operand of operands) {
    if (typeof operand === 'string') spend(CHARACTER_STEPS * operand.length)
    // ICU copies what it has joined for each further item.
    if (Array.isArray(operand)) spend(operand.length * (PART_STEPS + operand.join().length / 1_000))
  }
  return Reflect.apply(Reflect.get(formatter, method), formatter, operands)
}

/** The order of two texts. */
export function collate(
  key: string,
  a: string,
  b: string,
  { formatters, spend }: Services
): number {
  spend(COMPARISON_STEPS + key.length / 4 + comparisonSteps(a) + comparisonSteps(b))
  return (formatters.get('Collator', key) as Intl.Collator).compare(a, b)
}

// ICU sorts a run of combining marks by insertion, so 40,000 of them take a second.
function comparisonSteps(text: string): number {
  if (text.length < 32) return text.length
  let steps = 4 * text.length
  for (const [marks] of text.matchAll(/\p{M}+/gu)) steps += 20 + marks.length ** 2 / 4
  return steps
}

function segment(segmenter: Intl.Segmenter, text: string, spend: Services['spend']): Value {
  // Older versions of V8 copy the whole text for each segment.
  spend(text.length * (2 * CHARACTER_STEPS + text.length / 200))
  const [starts, words]: [number[], boolean[]] = [[], []]
  for (const { index, isWordLike } of segmenter.segment(text)) {
    starts.push(index)
    if (isWordLike !== undefined) words.push(isWordLike)
  }
  return { starts, words }
}

/**
 * For the method `parts`, all properties of the locale. Otherwise the result of its method
 * `get<name>`, such as `getWeekInfo`.
 */
function ofLocale(
  locale: Intl.Locale,
  method: string,
  name: string,
  spend: Services['spend']
): unknown {
  if (method === 'parts') {
    const parts = LOCALE_PARTS.map((part) => [part, Reflect.get(locale, part)]).filter(
      ([, value]) => value !== undefined
    )
    spend(2 * LOCALE_STEPS)
    return {
      ...Object.fromEntries(parts),
      tag: `${locale}`,
      maximized: `${locale.maximize()}`,
      minimized: `${locale.minimize()}`
    }
  }
  spend(LIST_STEPS)
  const asked = /^(?:Collations|HourCycles|NumberingSystems)$/.test(name)
    ? nearestKnown(locale)
    : locale
  return Reflect.get(asked, `get${name}`)?.call(asked)
}

/**
 * The nearest locale that ICU has. ICU never forgets a locale whose lists it has looked up, so
 * made-up ones would fill the node's memory.
 */
function nearestKnown({
  baseName,
  collation,
  hourCycle,
  numberingSystem
}: Intl.Locale): Intl.Locale {
  const { locale } = new Intl.NumberFormat(withDefault([baseName])).resolvedOptions()
  return new Intl.Locale(locale, { collation, hourCycle, numberingSystem } as Intl.LocaleOptions)
}

/** The functions that need no formatter. */
function ofLocales(
  key: string,
  method: string,
  [operand]: readonly Value[],
  { spend }: Services
): unknown {
  const { locales } = readKey(key)
  const text = String(operand)
  spend(LOCALE_STEPS * (1 + locales.length) + CHARACTER_STEPS * text.length)
  switch (method) {
    case 'getCanonicalLocales':
      return Intl.getCanonicalLocales(locales)
    case 'supportedLocalesOf':
      return isKind(text) ? constructorOf(text).supportedLocalesOf(locales) : []
    case 'supportedValuesOf':
      spend(LIST_STEPS)
      return Intl.supportedValuesOf(shortText(text) as 'timeZone')
    case 'toLocaleLowerCase':
    case 'toLocaleUpperCase':
      return text[method](withDefault(locales))
    default:
      throw new TypeError(`Intl has no function ${method}`)
  }
}
