// The host's side of the web globals (globals.ts): the implementations of URLs, encodings and
// base64, and random bytes.
//
// The operands come from a handler, so they are untrusted and may have any type. The handler pays
// in advance, in steps of its budget. A step represents 4 to 5 ns.
import { hash } from 'node:crypto'
import { unknownName } from '@halley/basics/spelling'
import { WARNING_PREFIX } from '@halley/model'
import type { Value } from '../values/value.ts'
import { fromBase64, fromHex } from './byte-text.ts'
import { parseMultipart, parseUrlencoded } from './forms.ts'
import { intl } from './intl.ts'
import { operateForRun } from './runs.ts'
import { FAILURE_STEPS, type Services, settled } from './services.ts'
import { subtle } from './subtle.ts'

/**
 * Per character of a URL or query. Escaping may turn one character into nine, and the result holds
 * each part up to three times.
 */
export const URL_STEPS = 60
/** Per pair of a query. */
const PAIR_STEPS = 200
/** Per byte of other conversions, on top of the price of reading the operands. */
const BYTE_STEPS = 4
/** Per SHA-256 of a seed, which gives 32 random bytes. */
const BLOCK_STEPS = 600
/** Per known option that is compared with an unknown one. Sorting compares it several times. */
const OPTION_STEPS = 20_000

const URL_PARTS = [
  'href',
  'origin',
  'protocol',
  'username',
  'password',
  'host',
  'hostname',
  'port',
  'pathname',
  'search',
  'hash'
] as const

/**
 * The result of an operation, or null if its input is invalid. The overloads of `host` in
 * ../guest/host.d.ts name each operation's operands.
 */
export function operate([name, ...operands]: readonly Value[], services: Services): Value {
  const [first, second, third, fourth] = operands
  const text = typeof first === 'string' ? first : ''
  const { spend } = services
  const orNull = (convert: () => Value): Value => {
    try {
      return convert()
    } catch {
      spend(FAILURE_STEPS)
      return null
    }
  }
  spend(BYTE_STEPS * (first instanceof Uint8Array ? first.length : text.length))
  switch (name) {
    case 'atob':
      return orNull(() => atob(text))
    case 'btoa':
      return orNull(() => btoa(text))
    case 'toBase64': {
      const alphabet = second === true ? 'base64url' : 'base64'
      return first instanceof Uint8Array
        ? first.toBase64({ alphabet, omitPadding: third === true })
        : null
    }
    case 'toHex':
      return first instanceof Uint8Array ? first.toHex() : null
    case 'fromBase64':
      return fromBase64(text, countOf(second), third === true, fourth)
    case 'fromHex':
      return fromHex(text, countOf(second))
    case 'unknownOption': {
      const known = Array.isArray(third) ? third.filter((one) => typeof one === 'string') : []
      spend(OPTION_STEPS * known.length)
      const message = unknownName(text, typeof second === 'string' ? second : '', known)
      return [message, WARNING_PREFIX + message]
    }
    case 'encode':
      return new TextEncoder().encode(text)
    case 'encodeInto': {
      // A UTF-16 code unit takes at most three bytes of UTF-8.
      const bytes = new Uint8Array(Math.min(countOf(second), 3 * text.length))
      const { read, written } = new TextEncoder().encodeInto(text, bytes)
      return [read, bytes.subarray(0, written)]
    }
    case 'encoding':
      return orNull(
        () => ENCODINGS.find((known) => known === new TextDecoder(text).encoding) ?? null
      )
    case 'decode':
      return first instanceof Uint8Array
        ? orNull(() => decode(first, second === 'utf-8', third === true, fourth === true))
        : null
    case 'parseUrl': {
      const base = typeof second === 'string' ? second : undefined
      spend(urlSteps(text) + urlSteps(base ?? ''))
      return orNull(() => partsOf(new URL(text, base)))
    }
    case 'changeUrl': {
      const part = URL_PARTS.find((known) => known === second)
      if (part === undefined || typeof third !== 'string') return null
      spend(urlSteps(text) + urlSteps(third))
      return orNull(() => partsOf(Object.assign(new URL(text), { [part]: third })))
    }
    case 'parseQuery':
      spend(URL_STEPS * text.length)
      spend(PAIR_STEPS * text.split('&').length)
      return [...new URLSearchParams(text)]
    case 'parseUrlencoded':
      return first instanceof Uint8Array ? parseUrlencoded(first, services) : null
    case 'parseMultipart':
      return second instanceof Uint8Array ? parseMultipart(text, second, services) : null
    case 'writeQuery': {
      const pairs = Array.isArray(first) ? first.filter(isPair) : []
      spend(
        pairs.reduce(
          (sum, [key, value]) => sum + PAIR_STEPS + URL_STEPS * (key.length + value.length),
          0
        )
      )
      return new URLSearchParams(pairs).toString()
    }
    case 'intl':
      return settled(() => intl(operands, services), services)
    case 'subtle':
      return settled(() => subtle(operands, services), services)
    case 'random':
      // In a workflow's turn the host numbers the draws. Otherwise the guest passes the number.
      return randomBytes(countOf(first), services.nextDraw() ?? countOf(second), services)
    default:
      return operateForRun(name, operands, services)
  }
}

function countOf(operand: Value | undefined): number {
  return typeof operand === 'number' && Number.isSafeInteger(operand) && operand > 0 ? operand : 0
}

export function isPair(pair: unknown): pair is [string, string] {
  return Array.isArray(pair) && pair.length === 2 && pair.every((part) => typeof part === 'string')
}

/** Other encodings depend on how Node.js was built, and replicas must agree. */
const ENCODINGS = ['utf-8', 'utf-16le']

/**
 * Returns the text, which keeps any byte order mark, and how many bytes were read. A stream leaves
 * an incomplete character for the next chunk.
 */
function decode(bytes: Uint8Array, isUtf8: boolean, fatal: boolean, isStream: boolean): Value {
  const end = bytes.length - (isStream ? (isUtf8 ? incompleteUtf8 : incompleteUtf16)(bytes) : 0)
  const decoder = new TextDecoder(isUtf8 ? 'utf-8' : 'utf-16le', { fatal, ignoreBOM: true })
  return [decoder.decode(bytes.subarray(0, end)), end]
}

/** How many bytes at the end belong to a character that is not complete yet. */
function incompleteUtf8(bytes: Uint8Array): number {
  for (let back = 1; back <= 3; back++) {
    const byte = bytes.at(-back) ?? 0
    // The leading ones of a character's first byte count its bytes. A continuation byte has one.
    const ones = Math.clz32(~byte << 24)
    if (ones !== 1) return ones > back && ones <= 4 ? back : 0
  }
  return 0
}

function incompleteUtf16(bytes: Uint8Array): number {
  const odd = bytes.length % 2
  const endsInHighSurrogate = ((bytes.at(-1 - odd) ?? 0) & 0xfc) === 0xd8
  return endsInHighSurrogate ? odd + 2 : odd
}

// Punycode and normalisation take quadratic time in the length of an international host name.
function urlSteps(url: string): number {
  // This takes the scheme and the host, without the tabs and line ends that a URL parser ignores. A
  // host is international if it has more than printable ASCII, an escape, or Punycode (`xn--`).
  const [authority = ''] = /^[^/?#]*[/\\]*[^/?#]*/.exec(url.replace(/[\t\n\r]/g, '')) ?? []
  const isInternational = /[^ -~]|%|xn--/i.test(authority)
  return URL_STEPS * url.length + (isInternational ? 10 * authority.length ** 2 : 0)
}

function partsOf(url: URL): Value {
  return Object.fromEntries(URL_PARTS.map((part) => [part, url[part]]))
}

// Random bytes are SHA-256 of the whole seed, in counter mode. `draw` numbers the handler's
// requests for them. Math.random is no source for this: it has 64 bits of state, which its results
// reveal.
function randomBytes(length: number, draw: number, { spend, seed }: Services): Uint8Array {
  const count = Math.ceil(length / 32)
  spend(BLOCK_STEPS * count)
  const secret = seed()
  const blocks = Array.from({ length: count }, (_, block) =>
    hash('sha256', `random ${draw} ${block} ${secret}`, 'buffer')
  )
  return new Uint8Array(Buffer.concat(blocks, length))
}
