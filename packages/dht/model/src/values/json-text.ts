// Reads JSON text without losing anything silently. JSON.parse reads 9007199254740993 as 9007199254740992 and 1e400 as infinity, and if an
// object has a name twice, it keeps only the last value. Here these are errors, which say what to write instead.
//
//   {"id": 9007199254740993}     … has the number 9007199254740993, which would become 9007199254740992; write {"$bigint": "…"}
//   {"value": 1, "value": 2}     … repeats the name "value"
//
// A number with a fraction or an exponent is rounded to the nearest double, as usual, unless the caller asks for `exact` fractions.
import { ModelError } from '../errors.ts'

type Fractions = 'rounded' | 'exact'

/**
 * Like JSON.parse, with these checks.
 * @param what the name of the text in an error message, such as "the body"
 * @throws ModelError VALUE_INVALID
 */
export function parseJsonText(text: string, what: string, fractions: Fractions = 'rounded'): unknown {
  let json: unknown
  try {
    json = JSON.parse(text)
  } catch (error) {
    const cause = causeOf(text)
    throw invalid(
      `${what} is not JSON: ${(error as Error).message}${cause === undefined ? '' : `; ${cause}`}`
    )
  }
  checkLosses(text, what, fractions)
  return json
}

/** One level of nesting: the names of the object so far, and whether a name comes next. Only a second name needs a Set. */
interface Level {
  readonly isObject: boolean
  names: Set<string> | string | undefined
  nameIsNext: boolean
}

/** A number that a double cannot hold exactly has 16 digits, or an exponent. */
const MAY_LOSE_PRECISION = /[\d.]{16}|\d[eE]/

// The text is valid JSON, so only strings, brackets and numbers need to be checked.
function checkLosses(text: string, what: string, fractions: Fractions): void {
  const mayLosePrecision = MAY_LOSE_PRECISION.test(text)
  if (!mayLosePrecision && !text.includes('{')) return
  const levels: Level[] = []
  for (let at = 0; at < text.length; at++) {
    const top = levels.at(-1)
    const character = text[at] as string
    switch (character) {
      case '{':
      case '[':
        levels.push({ isObject: character === '{', names: undefined, nameIsNext: character === '{' })
        break
      case '}':
      case ']':
        levels.pop()
        break
      case ',':
        if (top !== undefined) top.nameIsNext = top.isObject
        break
      case '"': {
        const end = endOfString(text, at)
        if (top?.nameIsNext === true) {
          const written = text.slice(at + 1, end)
          const name = written.includes('\\') ? (JSON.parse(`"${written}"`) as string) : written
          checkName(name, top, what)
          top.nameIsNext = false
        }
        at = end
        break
      }
      default:
        if (mayLosePrecision && (character === '-' || (character >= '0' && character <= '9'))) {
          const number = numberAt(text, at)
          if (MAY_LOSE_PRECISION.test(number)) checkNumber(number, what, fractions)
          at += number.length - 1
        }
    }
  }
}

const NUMBER = /[-+.\deE]+/y

function numberAt(text: string, start: number): string {
  NUMBER.lastIndex = start
  NUMBER.test(text)
  return text.slice(start, NUMBER.lastIndex)
}

function checkName(name: string, level: Level, what: string): void {
  if (name === '__proto__') throw invalid(`${what} has a property named __proto__`)
  const names = typeof level.names === 'string' ? new Set<string>().add(level.names) : level.names
  if (names?.has(name)) throw invalid(`${what} repeats the name ${JSON.stringify(name.slice(0, 100))}`)
  level.names = names?.add(name) ?? name
}

function checkNumber(written: string, what: string, fractions: Fractions): void {
  const number = Number(written)
  const prefix = `${what} has the number ${written.length > 100 ? `${written.slice(0, 100)}…` : written}, which`
  if (!Number.isFinite(number))
    throw invalid(
      `${prefix} is larger than JSON numbers can be here; write {"$bigint": "…"} with all its digits`
    )
  if (/^-?\d{16,}$/.test(written)) {
    // An id of 64 bits, for example, would change.
    if (digitsOf(written) === digitsOf(number.toExponential().replace(/\.|e.*/g, ''))) return
    throw invalid(`${prefix} would become ${number}; write {"$bigint": "${written}"}`)
  }
  if (number === 0 && /^[^e]*[1-9]/i.test(written))
    throw invalid(`${prefix} would become 0; write it as text`)
  if (fractions === 'exact' && isRounded(written, number))
    throw invalid(`${prefix} would become ${number}; write it as text`)
}

/** Many programs print a double with 17 digits, so 0.10000000000000001 stands for 0.1. */
function isRounded(written: string, number: number): boolean {
  const significant = (text: string) => digitsOf(text.replace(/^[-0.]+|\.|e.*/gi, ''))
  return ![number.toExponential(), number.toExponential(16)].map(significant).includes(significant(written))
}

/** The digits without the sign and without zeros at the end. */
function digitsOf(whole: string): string {
  // Without the lookbehind, a run of zeros inside the number would take quadratic time.
  return whole.replace(/^-|(?<!0)0+$/g, '')
}

function endOfString(text: string, start: number): number {
  for (let end = start; ;) {
    end = text.indexOf('"', end + 1)
    if (end < 0) return text.length
    // A quote is a part of the string if the number of backslashes before it is odd.
    let from = end
    while (text[from - 1] === '\\') from--
    if ((end - from) % 2 === 0) return end
  }
}

/** Frequent mistakes outside of strings: a pattern for each, and the explanation. */
const CAUSES: readonly (readonly [sign: RegExp, cause: string])[] = [
  [/[“”„‟«»‘’‚‛]/, 'it has typographic quotes, and JSON only has the straight "'],
  [/`/, 'it has `, which belongs to the page that it was copied from'],
  [/\/[/*]|^[ \t]*#/m, 'JSON has no comments'],
  [/'/, 'it has the quote \', and JSON only has "'],
  [/[‐-―−]/, 'it has a dash that is not the plain -'],
  [/,\s*(?:[}\]]|$)/, 'there is a comma after the last item'],
  [/\b(?:NaN|Infinity)\b/, 'write {"$number": "NaN"}, and Infinity likewise'],
  [/\b(?:True|False|None|undefined)\b/, 'JSON has true, false and null'],
  [
    /[\u00a0\u2000-\u200f\u202f\u2060\u3000\ufeff]/,
    'it has a no-break or invisible space outside of its strings'
  ]
]

function causeOf(text: string): string | undefined {
  if (text.trim() === '') return 'it is empty'
  const outside: string[] = []
  for (let at = 0; at < text.length;) {
    const next = text.indexOf('"', at)
    outside.push(text.slice(at, next < 0 ? text.length : next))
    at = next < 0 ? text.length : endOfString(text, next) + 1
  }
  const rest = outside.join('""')
  return CAUSES.find(([sign]) => sign.test(rest))?.[1]
}

function invalid(message: string): ModelError {
  return new ModelError('VALUE_INVALID', message)
}
