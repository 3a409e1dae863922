// Mutates valid messages into odd ones. Random bytes fail at the first check of a protocol, so most
// mutations change one field and leave the rest intact: the field is missing, repeated, of another
// type, or at a boundary.
import type { Prng } from '@halley/basics'

const NUMBERS = [
  ...[
    0, 1, 2, 3, 7, 20, 21, 127, 128, 255, 256, 1_000, 4_096, 65_535, 65_536, 1e6, 86_400_000, 1.9e12
  ],
  ...[31, 32, 40, 48, 53].flatMap((bits) => [2 ** bits - 1, 2 ** bits]),
  ...[8.64e15 + 1, 2 ** 63, 2 ** 64, 1e308, -1, -0, -(2 ** 31), -(2 ** 53), 0.5, 1e-320],
  ...[Number.NaN, Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY]
]

const TEXTS = [
  ...[
    '',
    ' ',
    '0',
    '-1',
    '1e999',
    'NaN',
    'null',
    'true',
    'undefined',
    '*',
    '.',
    '..',
    '/',
    '%',
    '%00',
    '%ff'
  ],
  ...['__proto__', 'constructor', 'toString', 'length', '{}', '[]', '"', '\\', '<', '&#0;', '$&'],
  ...[
    '\0',
    '\n',
    '\r\n',
    '\u001b[2J',
    '\ufeffk',
    '\u2028',
    '\ud800',
    '\udc00x',
    '\uffff',
    'ä',
    '💫',
    'İ'
  ],
  ...[
    '0.0.0.0',
    '255.255.255.255',
    '224.0.0.1',
    '::',
    '::1',
    '::ffff:127.0.0.1',
    'fe80::1%lo',
    'localhost'
  ],
  ...[
    '/ip4/0.0.0.0/tcp/0',
    '/ip4/127.0.0.1/tcp/65536',
    '/ip6/::1/udp/1',
    '/p2p-circuit',
    '/p2p/x',
    '/unix/x'
  ],
  ...['/dns4/localhost/tcp/1', '/dnsaddr/x.invalid', '/ip4/127.0.0.1', '/tcp/1/tcp/2']
]

const LENGTHS = [1, 2, 8, 19, 20, 21, 32, 64, 65, 100, 129, 255, 256, 512, 1_000, 1_025, 4_097]
const HUGE = [65_000, 65_537, 102_401, 300_000, 1_048_600]

const OTHERS: readonly unknown[] = [
  ...[null, true, false, [], [null], [[]], {}],
  // `String` and `Number` throw for these.
  ...[{ toString: 0, valueOf: 0 }, [{ toString: 0, valueOf: 0 }]],
  ...[{ length: 2 ** 32 }, JSON.parse('{"__proto__":{"polluted":true}}')]
]

export function bytes(random: Prng, length: number): Buffer {
  const drawn = Buffer.from(
    Array.from({ length: Math.min(length, 1_024) }, () => random.below(256))
  )
  return length === 0 ? drawn : Buffer.alloc(length, drawn)
}

export function oddNumber(random: Prng): number {
  return random.pick(NUMBERS)
}

export function oddText(random: Prng): string {
  return random.chance(0.8)
    ? random.pick(TEXTS)
    : random.pick(['a', 'f', '9', 'ä']).repeat(oddLength(random))
}

function oddLength(random: Prng): number {
  return random.pick(random.chance(0.1) ? HUGE : LENGTHS)
}

/**
 * A copy of the value with up to three mutations. One in five is left valid, so that conversations
 * get beyond their first message.
 * @param keepsTypes for formats that cannot express a field of another type
 */
export function odd<T>(random: Prng, value: T, keepsTypes = false): T {
  let result: unknown = value
  for (let count = random.pick([0, 1, 1, 1, 3]); count > 0; count--)
    result = mutated(random, result, keepsTypes)
  return result as T
}

function mutated(random: Prng, value: unknown, keepsTypes = false): unknown {
  if (Array.isArray(value) && value.length > 0 && random.chance(0.7)) {
    const at = random.below(value.length)
    return value.with(at, mutated(random, value[at], keepsTypes))
  }
  if (isRecord(value) && Object.keys(value).length > 0 && random.chance(0.95)) {
    const name = random.pick(Object.keys(value))
    const { [name]: field, ...rest } = value
    if (random.chance(0.85)) return { ...value, [name]: mutated(random, field, keepsTypes) }
    return random.chance(0.7) ? rest : { ...value, [oddText(random)]: field }
  }
  return keepsTypes || (value !== null && random.chance(0.7))
    ? alike(random, value)
    : anything(random)
}

/** Another value of the same type. */
function alike(random: Prng, value: unknown): unknown {
  if (typeof value === 'number')
    return random.chance(0.2) ? value + random.pick([-1, 1]) : oddNumber(random)
  if (typeof value === 'boolean') return !value
  if (typeof value === 'string') {
    const text = oddText(random)
    return random.pick([text, text, value + text, value.slice(0, -1), value.toUpperCase()])
  }
  if (value instanceof Uint8Array)
    return random.chance(0.6)
      ? damaged(random, value)
      : bytes(random, random.pick([0, oddLength(random)]))
  if (!Array.isArray(value)) return {}
  const many = Array.from({ length: random.pick([5, 17, 257]) }, () => value[0])
  return random.pick([[], [...value, ...value], value.toReversed(), value.slice(1), many])
}

function anything(random: Prng): unknown {
  if (random.chance(0.5)) return random.pick(OTHERS)
  if (random.chance(0.1)) return JSON.parse(`${'['.repeat(500)}${']'.repeat(500)}`)
  return random.chance(0.5) ? oddNumber(random) : oddText(random)
}

/** The bytes with one change: they are cut, extended or repeated, or one of them is replaced. */
export function damaged(random: Prng, intact: Uint8Array): Buffer {
  const at = random.below(intact.length + 1)
  const [before, after] = [intact.subarray(0, at), intact.subarray(at)]
  const byte = Buffer.of(random.pick([0, 1, 0x7f, 0x80, 0xff, random.below(256)]))
  return Buffer.concat(
    random.pick([
      [before],
      [before, byte, after.subarray(1)],
      [before, byte, after.subarray(1)],
      [before, Buffer.alloc(8, byte), after.subarray(8)],
      [before, bytes(random, 1 + random.below(16)), after],
      [intact, after]
    ])
  )
}

export function rarelyDamaged(random: Prng, intact: Uint8Array): Buffer {
  return random.chance(0.07) ? damaged(random, intact) : Buffer.from(intact)
}

/** The fields of an object. Now and then one appears twice, with different values. */
export function fieldsOf(random: Prng, value: object): [string, unknown][] {
  const fields = Object.entries(value).filter(([, field]) => field !== undefined)
  if (fields.length === 0 || !random.chance(0.02)) return fields
  const [name, field] = random.pick(fields)
  return [...fields, [name, mutated(random, field)]]
}

/**
 * JSON that `JSON.stringify` would not write: with repeated names, -0, and numbers that parse as
 * Infinity.
 */
export function json(random: Prng, value: unknown): string {
  if (Array.isArray(value)) return `[${value.map((item) => json(random, item))}]`
  if (isRecord(value))
    return `{${fieldsOf(random, value).map(([name, field]) => `${JSON.stringify(name)}:${json(random, field)}`)}}`
  if (Object.is(value, -0)) return '-0'
  if (typeof value === 'number' && !Number.isFinite(value)) return value < 0 ? '-1e999' : '1e999'
  return JSON.stringify(value) ?? 'null'
}

/** A field of a text protocol, whatever a mutation has made of it. */
export function textOf(value: unknown): string {
  return typeof value === 'object' ? JSON.stringify(value) : String(value)
}

export function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return (
    typeof value === 'object' &&
    value !== null &&
    !Array.isArray(value) &&
    !(value instanceof Uint8Array)
  )
}
