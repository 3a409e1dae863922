// Reads JSON text without losing anything silently. JSON.parse reads 9007199254740993 as
// 9007199254740992 and 1e400 as infinity, and if an object has a name twice, it keeps only the last
// value. Here these are errors, which say what to write instead.
//
//   {"id": 9007199254740993}     … has the number 9007199254740993, which would become
//                                9007199254740992; write {"$bigint": "…"}
//   {"value": 1, "value": 2}     … repeats the name "value"
//
// A number with a fraction or an exponent is rounded to the nearest double, as usual, unless the
// caller asks for `exact` fractions.
import { ModelError } from '../errors.ts'
import { endOfString } from './json-outline.ts'

type Fractions = 'rounded' | 'exact'

/**
 * Like JSON.parse, with these checks.
 * @param what the name of the text in an error message, such as "the body"
 * @throws ModelError VALUE_INVALID
 */
export function parseJsonText(
  text: string,
  what: string,
  fractions: Fractions = 'rounded'
): unknown {
  let json: unknown
  try {
    json = JSON.parse(text)
  } catch (error) {
    const cause = causeOf(text)
    throw invalid(
      `${what} is not JSON: ${(error as Error).message}${cause === undefined ? '' : `; ${cause}`}`
    )
  }
  // If the text has more names than the result, one is repeated. Only then are they compared.
  if (checkNumbers(text, what, fractions) !== namesIn(json, 0)) checkNames(text, what)
  return json
}

const [QUOTE, MINUS, ZERO, NINE, COLON] = [0x22, 0x2d, 0x30, 0x39, 0x3a]
const [SPACE, COMMA, CLOSE_ARRAY, CLOSE_OBJECT] = [0x20, 0x2c, 0x5d, 0x7d]

/** A number that a double cannot hold exactly has this many digits, or an exponent. */
const INEXACT_DIGITS = 16

/** @param text valid JSON @returns how many names of properties the text has */
function checkNumbers(text: string, what: string, fractions: Fractions): number {
  let names = 0
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at)
    if (code === QUOTE) at = endOfString(text, at)
    else if (code === COLON) names++
    else if (code === MINUS || (code >= ZERO && code <= NINE)) {
      const start = at
      let hasExponent = false
      while (isInNumber(text.charCodeAt(at + 1))) {
        at++
        // Of the characters in a number, only `e` and `E` come after the digits in ASCII.
        if (text.charCodeAt(at) > NINE) hasExponent = true
      }
      if (hasExponent || at + 1 - start >= INEXACT_DIGITS)
        checkNumber(text.slice(start, at + 1), what, fractions)
    }
  }
  return names
}

function isInNumber(code: number): boolean {
  return code > SPACE && code !== COMMA && code !== CLOSE_ARRAY && code !== CLOSE_OBJECT
}

/** Deeper nesting could exhaust the stack. */
const COUNTED_DEPTH = 100

/**
 * How many properties the parsed JSON has, at all levels. NaN, which equals no count, if
 * `checkNames` has to run in any case.
 */
function namesIn(json: unknown, depth: number): number {
  if (typeof json !== 'object' || json === null) return 0
  if (depth > COUNTED_DEPTH) return Number.NaN
  let names = 0
  if (Array.isArray(json)) for (const item of json) names += namesIn(item, depth + 1)
  else
    for (const name of Object.keys(json))
      names +=
        name === '__proto__' ? Number.NaN : 1 + namesIn(json[name as keyof object], depth + 1)
  return names
}

/** @param text valid JSON */
function checkNames(text: string, what: string): void {
  // The names so far of each object that is open. Only a second name needs a Set.
  const levels: (Set<string> | string | undefined)[] = []
  let [start, end] = [0, 0]
  for (let at = 0; at < text.length; at++) {
    const character = text[at]
    if (character === '{') levels.push(undefined)
    else if (character === '}') levels.pop()
    else if (character === '"') {
      start = at
      end = endOfString(text, start)
      at = end
    } else if (character === ':') {
      const written = text.slice(start + 1, end)
      const name = written.includes('\\') ? (JSON.parse(`"${written}"`) as string) : written
      if (name === '__proto__') throw invalid(`${what} has a property named __proto__`)
      const before = levels.pop()
      const names = typeof before === 'string' ? new Set([before]) : before
      if (names?.has(name))
        throw invalid(`${what} repeats the name ${JSON.stringify(name.slice(0, 100))}`)
      levels.push(names?.add(name) ?? name)
    }
  }
}

function checkNumber(written: string, what: string, fractions: Fractions): void {
  const number = Number(written)
  const prefix = `${what} has the number ${written.length > 100 ? `${written.slice(0, 100)}…` : written}, which`
  if (!Number.isFinite(number))
    throw invalid(
      `${prefix} is larger than JSON numbers can be here; write {"$bigint": "…"} with all its digits`
    )
  if (/^-?\d{16,}$/.test(written)) {
    // A long integer passes only if the double has the same digits. Most ids of 64 bits do not.
    if (digitsOf(written) === digitsOf(number.toExponential().replace(/\.|e.*/g, ''))) return
    throw invalid(`${prefix} would become ${number}; write {"$bigint": "${written}"}`)
  }
  // The text has a digit other than 0, but is too small for a double, such as 1e-400.
  if (number === 0 && /^[^e]*[1-9]/i.test(written))
    throw invalid(`${prefix} would become 0; write it as text`)
  if (fractions === 'exact' && isRounded(written, number))
    throw invalid(`${prefix} would become ${number}; write it as text`)
}

/**
 * Whether the text has other digits than the double, in its shortest form and with 17 digits. Many
 * programs print those 17, so 0.10000000000000001 stands for 0.1.
 */
function isRounded(written: string, number: number): boolean {
  const significant = (text: string) => digitsOf(text.replace(/^[-0.]+|\.|e.*/gi, ''))
  return ![number.toExponential(), number.toExponential(16)]
    .map(significant)
    .includes(significant(written))
}

/** The digits without the sign and without zeros at the end. */
function digitsOf(whole: string): string {
  // Without the lookbehind, a run of zeros inside the number would take quadratic time.
  return whole.replace(/^-|(?<!0)0+$/g, '')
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

/** The likely mistake in a text that is not JSON. The contents of its strings are ignored. */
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
