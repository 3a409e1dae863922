// The documented differences between Halley and plain Node.js, which reference.ts imitates. Each is
// named by the anchor of its entry in docs/build/packages.md. This file also implements one of
// them: how values are copied.

export const DIFFERENCES = [
  'transaction',
  'rejection',
  'copies',
  'values',
  'result',
  'types',
  'errors',
  'module',
  'creation',
  'deploy'
] as const

export type Difference = (typeof DIFFERENCES)[number]

/** The call fails with this code. Only Halley knows its message. */
export class Refused extends Error {
  readonly code: string

  constructor(code: string) {
    super()
    this.code = code
  }
}

/** `given` is for the arguments of a call, and `made` for fields, rows, results and sends. */
export type Use = 'made' | 'given'

/** The copy that docs/build/objects/values.md describes. @throws Refused if it is not a value */
export function copyOf(value: unknown, use: Use, depth = 0): unknown {
  const refuse = (): never => {
    throw new Refused('VALUE_INVALID')
  }
  if (typeof value === 'number') return Number.isFinite(value) ? value + 0 : refuse()
  if (typeof value === 'string') return value.isWellFormed() ? value : refuse()
  if (typeof value === 'function') return refuse()
  if (typeof value !== 'object' || value === null) return value
  if (value instanceof Uint8Array) return Uint8Array.from(value)
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? refuse() : new Date(value)
  if (depth >= 64) return refuse()
  const items = (list: Iterable<unknown>) => copyOf([...list], use, depth) as unknown[]
  if (value instanceof Set) return new Set(items(value))
  if (value instanceof Map)
    return new Map(Array.from(value, (entry) => items(entry) as [unknown, unknown]))
  if (Array.isArray(value))
    return Array.from(value, (item) =>
      item === undefined ? refuse() : copyOf(item, use, depth + 1)
    )
  const kind = Object.getPrototypeOf(value)?.constructor.name ?? 'Object'
  if (kind === 'URL' && use === 'made') return String(value)
  if (kind !== 'Object' && (use === 'given' || !CONVERTED.includes(kind))) return refuse()
  const entries = Object.entries(value).filter(([, part]) => part !== undefined)
  return Object.fromEntries(entries.map(([key, part]) => [key, copyOf(part, use, depth + 1)]))
}

/** The classes whose instances a method may keep or pass, as plain objects. */
const CONVERTED = ['Point', 'Money']
