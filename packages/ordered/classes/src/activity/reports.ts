// What nodes ask each other about a class, and their answers: JSON in the messages `inquiry` and
// `report`. A peer may send anything, so each field is checked, and unknown ones are dropped.
import { isClassName, isPlainObject } from '@halley/model'
import type { FailureGroup, InstanceLine } from './api.ts'
import { type Counts, type MethodCounts, TALLY_LIMITS } from './tally.ts'

/**
 * - `{}` asks for the node's free disk space
 * - `{ name }` asks for the counts of that class's calls and failures (tally.ts)
 * - `{ name, after }` asks for its log lines with a higher `seq`, and with `id` only for those of
 *   one instance. `lost` reports that some were dropped
 */
export interface Inquiry {
  readonly name?: string
  readonly after?: number
  readonly id?: string
}

export interface Report extends Counts {
  readonly lines: readonly Omit<InstanceLine, 'node'>[]
  readonly hasMore: boolean
  readonly lost: boolean
  readonly freeBytes?: number | undefined
}

/**
 * The lines in one report, and their characters. JSON may take six bytes for a character, and a
 * report has to fit into a frame.
 */
export const PAGE = { lines: 1_000, characters: 150_000 }

type Check = (value: unknown) => boolean
type Shape<T> = { readonly [Field in keyof T]-?: Check }

const isText: Check = (value) => typeof value === 'string'
const isFlag: Check = (value) => typeof value === 'boolean'
const isAmount: Check = (value) =>
  typeof value === 'number' && value >= 0 && value <= Number.MAX_SAFE_INTEGER
/** At most what a Date can hold. */
const isTime: Check = (value) => isAmount(value) && Number(value) <= 8.64e15
const optional =
  (check: Check): Check =>
  (value) =>
    value === undefined || check(value)
const listOf =
  (max: number, check: Check): Check =>
  (value) =>
    Array.isArray(value) && value.length <= max && value.every(check)
/**
 * Checks an object against a shape. It also deletes the fields that the shape lacks, so that they
 * never reach a client.
 */
const fits =
  <T>(shape: Shape<T>): Check =>
  (value) =>
    isPlainObject(value) &&
    Object.keys(value).every(
      (field) => Object.hasOwn(shape, field) || delete (value as Record<string, unknown>)[field]
    ) &&
    Object.entries<Check>(shape).every(([field, check]) => check(value[field]))

const isInquiry = fits<Inquiry>({
  name: optional(isClassName),
  after: optional(isAmount),
  id: optional(isText)
})

const isLine = fits<Report['lines'][number]>({
  ...{ seq: isAmount, at: isTime, id: isText, event: isText, text: isText },
  ...{ method: optional(isText), failed: optional(isFlag) }
})

const isMethod = fits<MethodCounts>({
  name: isText,
  errors: isAmount,
  ms: isAmount,
  buckets: listOf(64, isAmount)
})

const isShort: Check = (value) =>
  typeof value === 'string' && value.length <= TALLY_LIMITS.characters

const isGroup = fits<FailureGroup>({
  ...{
    code: isShort,
    message: isShort,
    file: optional(isShort),
    line: optional(isAmount),
    source: isText
  },
  ...{ id: isText, count: isAmount, firstAt: isTime, lastAt: isTime, isMixed: optional(isFlag) }
})

const isReport = fits<Report>({
  lines: listOf(PAGE.lines, isLine),
  methods: listOf(TALLY_LIMITS.methods, isMethod),
  failures: listOf(TALLY_LIMITS.groups, isGroup),
  hasMore: isFlag,
  lost: isFlag,
  freeBytes: optional(isAmount)
})

export function encodeJson(value: object | null): Uint8Array {
  return Buffer.from(JSON.stringify(value))
}

export function readInquiry(body: Uint8Array): Inquiry | undefined {
  return read(body, isInquiry)
}

export function readReport(body: Uint8Array): Report | undefined {
  return read(body, isReport)
}

/**
 * For each node, the number of its last line that was read.
 * @returns undefined if the text is no cursor
 */
export function readCursor(text: string): Record<string, number> | undefined {
  return read(
    Buffer.from(text, 'base64url'),
    (value) => isPlainObject(value) && Object.values(value).every(isAmount)
  )
}

function read<T>(body: Uint8Array, check: Check): T | undefined {
  try {
    const value = JSON.parse(Buffer.from(body).toString())
    return check(value) ? value : undefined
  } catch (error) {
    if (error instanceof SyntaxError) return undefined
    throw error
  }
}
