// Reads a value as people type it, at the prompt of `halley dev` and for `halley set`: JSON, a
// JavaScript literal, or plain text.
//
//   5   "5"   {"add": 2}   {add: 2}   ['a', 5n]   new Set([1])   hello there
//
// A literal is rewritten as JSON, and then checked like any JSON. It is never evaluated: that would
// round numbers, keep the last of two equal names, and turn the date in {day: 2026-01-01}
// into 2024.
import { ModelError, parseJson, type Value } from '@halley/model'

/**
 * @returns undefined if nothing was typed
 * @throws ModelError VALUE_INVALID if the text begins like a literal, but is invalid or would lose
 *   information
 */
export function typedValue(text: string): Value | undefined {
  if (text === '') return undefined
  const trimmed = text.trim()
  if (/^(?:[[{"'`]|new (?:Date|Map|Set)\()/.test(text))
    return exactJson(asJson(trimmed), 'the value')
  try {
    return exactJson(trimmed, 'the value')
  } catch (error) {
    // What is not JSON is plain text, and so is a bare number that would lose digits. The exception
    // is an object or array after a leading space: if it is JSON with an invalid value, it is
    // refused, as it would be without the space.
    const isRefusedJson = /^[[{]/.test(trimmed) && !(error as Error).message.includes('is not JSON')
    if (!(error instanceof ModelError) || isRefusedJson) throw error
    return text
  }
}

/**
 * Like `parseJson`, but also refuses a fraction with more digits than a number can hold.
 * @throws ModelError VALUE_INVALID
 */
export function exactJson(text: string, what: string): Value {
  const value = parseJson(text, what)
  for (const [token] of text.matchAll(TOKEN)) {
    if (!/^\d.*[.e]/i.test(token) || isExact(token)) continue
    const message = `${what} has the number ${token.slice(0, 100)}, which would become ${Number(token)}; put it in double quotes`
    throw new ModelError('VALUE_INVALID', message)
  }
  return value
}

/**
 * Whether these digits survive a round trip through a number, in its shortest form or at the same
 * precision.
 */
function isExact(written: string): boolean {
  const digitsOf = (number: string) => number.replace(/e.*|\./gi, '').replace(/^0+|0+$/g, '')
  const [digits, number] = [digitsOf(written), Number(written)]
  return (
    digits === digitsOf(String(number)) ||
    digits === digitsOf(number.toPrecision(Math.min(100, digits.length)))
  )
}

/**
 * A string, a number without its sign, a name before a colon, a comma before a closing bracket, or
 * either end of `new Set(…)`.
 */
const TOKEN =
  /(["'`])(?:(?!\1)[^\\]|\\.)*\1|\bnew (?:Date|Map|Set)\((?:\s*\))?|\)|-?\d+n\b|\.?\d(?:[eE][-+]|[\w.])*|(?<![\p{ID_Continue}$])[\p{ID_Start}$_][\p{ID_Continue}$]*(?=\s*:)|(?<![[{,]\s*),(?=\s*[\]}])/gsu

/**
 * `{a: new Set([5n])}` becomes `{"a": {"$object":["Set",[{"$bigint":"5"}]]}}`. Anything that is no
 * literal stays, and is then refused as JSON.
 */
function asJson(text: string): string {
  return text.replace(TOKEN, (token: string, quote: string | undefined, at: number) => {
    if (quote !== undefined) return stringAsJson(token)
    if (token === ',') return ''
    if (token === ')') return ']}'
    // `new Set(` opens the JSON form, which `)` closes. `new Set()` is one token, and gets an empty
    // list.
    if (token.startsWith('new '))
      return `{"$object":["${/\w+(?=\()/.exec(token)}",${token.endsWith(')') ? '[]]}' : ''}`
    const isName = /^\s*:/.test(text.slice(at + token.length))
    if (isName) return `"${token}"`
    if (/^-?(?:0|[1-9]\d*)n$/.test(token)) return `{"$bigint":"${token.slice(0, -1)}"}`
    if (/^0(?:x[\da-f]+|o[0-7]+|b[01]+)$/i.test(token)) return String(BigInt(token))
    // `1_000` becomes `1000`, and `.5` becomes `0.5`.
    return token.replace(/(?<=\d)_(?=\d)/g, '').replace(/^\./, '0.')
  })
}

/**
 * Rewrites what JSON lacks in a string: other quotes, `\x41`, `\u{41}`, raw tabs and line ends. A
 * template with `${` stays, to be refused.
 */
function stringAsJson(literal: string): string {
  if (literal.startsWith('`') && literal.includes('${')) return literal
  const inner = literal
    .slice(1, -1)
    .replace(
      /\\(?:x(\p{AHex}{2})|u\{(\p{AHex}{1,5})\}|.)|["\t\n]/gsu,
      (part, byte?: string, point?: string) => {
        const hex = byte ?? point
        // The character of a hex escape, of `\'` or an escaped backtick, or a raw one. Any other
        // escape is left to JSON.
        const character =
          hex === undefined
            ? /^\\(['`])$|^([^\\])$/.exec(part)?.[0].at(-1)
            : String.fromCodePoint(Number.parseInt(hex, 16))
        return character === undefined ? part : JSON.stringify(character).slice(1, -1)
      }
    )
  return `"${inner}"`
}
