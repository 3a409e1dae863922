// An instance remembers the names of the fields that were removed from its class. Release 0.3.0
// keeps the names that it has no room for (code.ts) in this Bloom filter. A leading `#` or `_` is
// ignored. The names cannot be recovered, so an instance that has a filter keeps it.
import { sha256 } from '../record/key.ts'

/**
 * Each character holds six bits, and each name sets four. False positives: one in 7,000 with 100
 * names in the filter, and one in 140 with 300.
 */
export const FILTER_CHARACTERS = 590
const DIGITS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'

/** Whether the name may be in the filter. False is certain. */
export function mayHave(filter: string | undefined, name: string): boolean {
  return !!filter && bitsOf(name).every(([at, bit]) => DIGITS.indexOf(filter.charAt(at)) & bit)
}

/** The filter with these names added. */
export function withNames(filter: string | undefined, names: readonly string[]): string {
  const digits = Array.from({ length: FILTER_CHARACTERS }, (_, at) =>
    Math.max(0, DIGITS.indexOf(filter?.charAt(at) ?? ''))
  )
  for (const [at, bit] of names.flatMap(bitsOf)) digits[at]! |= bit
  return digits.map((digit) => DIGITS[digit]).join('')
}

function bitsOf(name: string): [character: number, bit: number][] {
  const hash = sha256(encodeURIComponent(name.replace(/^[#_]/, '')))
  return [0, 8, 16, 24].map((from) => {
    const number = Number.parseInt(hash.slice(from, from + 8), 16)
    return [Math.floor(number / 6) % FILTER_CHARACTERS, 1 << (number % 6)]
  })
}
