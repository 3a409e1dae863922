// Parses the quantities of an experiment file, with their units: `1000 s`, `30 min`, `5 %`,
// `20 bytes`, `10 /s`. A number without a unit is refused, because 1000 may be seconds in one paper
// and milliseconds in the next.

/**
 * The parsed value, or a hint at what is wrong. The hint is empty if the list of allowed values,
 * which the caller adds, says enough.
 */
export type Outcome<T> = { readonly value: T } | { readonly wrong: string }

type Units = Readonly<Record<string, number>>

const TIMES = units({
  'ns nanosecond nanoseconds': 0.000_001,
  'us µs μs microsecond microseconds': 0.001,
  'ms msec msecs millisecond milliseconds': 1,
  's sec secs second seconds': 1_000,
  'min mins minute minutes': 60_000,
  'h hr hrs hour hours': 3_600_000,
  'd day days': 86_400_000,
  'w week weeks': 604_800_000
})
const SHARES = units({ '% percent': 0.01 })
const SIZES = units({
  'B byte bytes': 1,
  'kB KB': 1_000,
  KiB: 1_024,
  MB: 1e6,
  MiB: 1_048_576
})
/** Events per second: `/s`, `per minute`. */
const RATES: Units = {
  ...Object.fromEntries(Object.entries(TIMES).map(([unit, ms]) => [`/${unit}`, 1_000 / ms])),
  hz: 1
}
/** Bytes per second. */
const SPEEDS = units({
  'bit/s bps': 1 / 8,
  'kbit/s kbps Kbit/s Kbps kb/s Kb/s': 125,
  'Mbit/s Mbps Mb/s': 125_000,
  'Gbit/s Gbps Gb/s': 125_000_000,
  'B/s bytes/s': 1,
  'kB/s KB/s': 1_000,
  'MB/s': 1e6
})
const COUNTS = units({ 'k K': 1_000, M: 1e6 })

/** Maps each name of a unit to its factor. */
function units(names: Units): Units {
  return Object.fromEntries(
    Object.entries(names).flatMap(([same, factor]) => same.split(' ').map((name) => [name, factor]))
  )
}

/** Milliseconds. */
export const readTime = (written: string): Outcome<number> =>
  read(written, TIMES, ['ms', 's', 'min', 'h', 'd'])
/** A fraction from 0 to 1. */
export const readShare = (written: string): Outcome<number> => read(written, SHARES, ['%'])
/** Bytes. */
export const readSize = (written: string): Outcome<number> =>
  read(written, SIZES, ['bytes', 'kB', 'KiB', 'MB'])
/** Events per second. */
export const readRate = (written: string): Outcome<number> =>
  read(written, RATES, ['/s', '/min', '/h'])
/** Bytes per second. */
export const readSpeed = (written: string): Outcome<number> =>
  read(written, SPEEDS, ['kbit/s', 'Mbit/s', 'MB/s'])
/** A number that has no unit. */
export const readNumber = (written: string): Outcome<number> => read(written, {}, [])
/**
 * A count: `5000`, `10k`. Thousands separators are refused, because `50,000` and `50.000` could be
 * misread as fifty.
 */
export function readCount(written: string): Outcome<number> {
  const text = written.trim()
  if (/^\d{1,3}(?:[.,'’ ]\d{3})+$/.test(text))
    return { wrong: `write ${text.replace(/\D/g, '')} without separators` }
  const [, digits = '', unit = ''] = /^([\d.]+)\s*([kKM])$/.exec(text) ?? []
  const outcome = readNumber(digits || text)
  if ('wrong' in outcome) return outcome
  const value = exact(outcome.value * (COUNTS[unit] ?? 1))
  return Number.isInteger(value) ? { value } : { wrong: '' }
}
/**
 * Any of these, in its base unit: metrics are milliseconds, shares from 0 to 1, bytes, or plain
 * numbers.
 */
export const readAny = (written: string): Outcome<number> =>
  read(written, { '': 1, ...TIMES, ...SHARES, ...SIZES, ...RATES }, ['ms', 's', '%', 'bytes', 'kB'])

const NUMBER = /^([+-]?(?:\d[\d_]*)?(?:\.\d+)?(?:e[+-]?\d+)?)\s*(.*)$/i

/**
 * Parses a number with one of the `units`. `usual` lists the units that a hint suggests. It is
 * empty for a number that has no unit.
 */
function read(written: string, units: Units, usual: readonly string[]): Outcome<number> {
  const text = written.trim()
  const [, digits = '', unit = ''] = NUMBER.exec(text) ?? []
  const comma = /^([+-]?\d+),(\d+)(.*)$/.exec(text)
  if (comma !== null) {
    const [, whole = '', rest = '', end = ''] = comma
    const thousands =
      rest.length === 3 ? `, or ${whole}${rest}${end} if the comma separates thousands` : ''
    return { wrong: `a comma is not allowed in a number: write ${whole}.${rest}${end}${thousands}` }
  }
  const number = Number(digits.replaceAll('_', ''))
  if (!/\d/.test(digits) || !Number.isFinite(number)) return { wrong: 'it is not a number' }
  const name = unit.replace(/^(?:per|\/)\s+/i, '/')
  const known = [name, name.toLowerCase()].find((one) => Object.hasOwn(units, one))
  if (known !== undefined) return { value: exact(number * (units[known] as number)) }
  if (usual.length === 0)
    return unit === '' ? { value: number } : { wrong: `it has no unit: write ${digits}` }
  if (unit === '' && number === 0) return { value: 0 }
  // In papers, a bare 0.2 usually means 20 %.
  if (unit === '' && units === SHARES && number > 0 && number < 1)
    return {
      wrong: `it has no unit: write ${exact(100 * number)} %, or ${digits} % if that is meant`
    }
  const examples = usual.map((one) => `${digits}${one.startsWith('/') ? '' : ' '}${one}`)
  if (unit === '') return { wrong: `it has no unit: write ${joinWithOr(examples)}` }
  return { wrong: `'${unit}' is not one of its units: write ${joinWithOr(examples)}` }
}

/** Removes the noise of floating point, as in 0.07000000000000001. */
function exact(value: number): number {
  return Number(value.toPrecision(15))
}

/** `1 h`, in the largest unit that gives an integer. */
export function showTime(ms: number): string {
  const unit =
    ['h', 'min', 's'].find((one) => ms !== 0 && ms % (TIMES[one] as number) === 0) ?? 'ms'
  return ms === 0 ? '0' : `${ms / (TIMES[unit] as number)} ${unit}`
}

/** `a, b or c` */
export function joinWithOr(words: readonly string[]): string {
  return words.length < 2 ? words.join('') : `${words.slice(0, -1).join(', ')} or ${words.at(-1)}`
}
