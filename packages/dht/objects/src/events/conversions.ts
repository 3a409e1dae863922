// Remembers which parts of a state the upgrades have converted. A version keeps only its latest code, so a concurrent write that has missed an earlier
// conversion can be upgraded only if the latest code still converts that part (upgrade.ts), or reads it as it is (old-shapes.ts).
//
//   { list: ['tea'] }  ──►  { items: ['tea'] }              has converted  .list
//   { items: ['tea'] }  ──►  { items: [{ name: 'tea' }] }   has converted  .items[]:string
//
// A part is a path, and with a type it stands only for the values of that type. The shapes of the states only name the suspects. A trial of the upgrade
// decides whether it has converted one, or has merely dropped it.
import {
  areSameBytes,
  CONVERSION_LIMITS,
  type Code,
  type Content,
  type Conversion,
  type EncodedValue,
  encodeValue,
  isPlainObject,
  sha256
} from '@halley/model'
import { propertiesOf, type Step } from '../step.ts'

type State = Pick<Content, 'state'>

/**
 * The parts that an upgrade may have converted: those that are gone or have another type, and then the properties that the new code does not declare.
 * @param declared the initial state of the new code
 */
export function suspectsOf(before: State, after: State, declared: State): string[] {
  const [former, present, initial] = [shapeOf(before), shapeOf(after), shapeOf(declared)]
  const retyped = new Set(
    [...present].flatMap(([part, { path }]) => (part === path || former.has(part) ? [] : path))
  )
  const gone: string[] = []
  const undeclared: string[] = []
  for (const [part, { path, parent }] of former) {
    // What was inside a property that is gone needs no trial of its own.
    const isGone = part === path ? parent === '' || present.has(parent) : retyped.has(path)
    if (!present.has(part) && isGone) gone.push(part)
    else if (part === path && parent === '' && !initial.has(part)) undeclared.push(part)
  }
  return [...gone, ...undeclared].slice(0, CONVERSION_LIMITS.ofDeploy)
}

/** The conversions for the code with this hash, which has upgraded `before` to `after`. */
export function conversionsAfter(
  before: Content,
  after: State,
  { hash, converted }: { readonly hash: string; readonly converted: readonly string[] }
): readonly Conversion[] | undefined {
  const former = before.code?.conversions ?? []
  const shape = former.length === 0 ? undefined : shapeOf(after)
  // A type that the state has again, such as after a rollback, needs no conversion.
  const kept = former.filter(({ part }) => !(TYPE.test(part) && shape?.has(part)))
  const by = hash.slice(0, CONVERSION_LIMITS.hashDigits)
  const all = [...kept, ...converted.map((part) => ({ part, by, was: checksumOf(before, part, by) }))]
  return all.length === 0 ? undefined : all.slice(-CONVERSION_LIMITS.ofObject)
}

/** The parts that `version` still has, although code that it has missed has converted them. @param next the code that upgrades it, which converts its own */
export function missedBy(version: Content, successor: Content | undefined, next: Code): string[] {
  const seen = new Set(version.code?.conversions?.map(({ by }) => by))
  const missed = (successor?.code?.conversions ?? []).filter(
    ({ by }) => !seen.has(by) && !next.hash.startsWith(by)
  )
  if (missed.length === 0) return []
  const shape = shapeOf(version)
  return [...new Set(missed.map(({ part }) => part))].filter((part) => shape.has(part))
}

/** Whether the part still has the values that an upgrade of `successor` has converted, so that the write has added nothing to it. */
export function isUntouched(version: State, successor: Content, part: string): boolean {
  const conversions = successor.code?.conversions ?? []
  return conversions.some((one) => one.part === part && one.was === checksumOf(version, part, one.by))
}

function checksumOf(version: State, part: string, salt: string): string {
  const valuesIn = (value: unknown, path: string): unknown[] => {
    if (part === path || part === `${path}:${typeOf(value)}`) return [value]
    if (!part.startsWith(path)) return []
    return childrenOf(value).flatMap(([step, child]) => valuesIn(child, path + step))
  }
  const values = [salt, ...valuesIn(propertiesOf(version) ?? {}, '')]
  return sha256(encodeValue(values, 'the state', Number.POSITIVE_INFINITY)).slice(
    0,
    CONVERSION_LIMITS.checksumDigits
  )
}

/** A way to find out whether a handler depends on a part of a state. */
type Variation = 'other values' | 'no property'

/** Either alone misses some conversions: a comparison may give the same for another value, and a default may equal the converted one. */
const VARIATIONS: readonly Variation[] = ['other values', 'no property']

/** A handler's run without effect: the step that starts it, or its result, which is undefined if it has failed. */
export type Trial =
  { readonly next: Step } | { readonly result: EncodedValue | undefined; readonly runs: number }

interface Experiment {
  /** The state that the handler has got. */
  readonly given: State
  /** Whether a result is the one for that state, although the part has been varied. */
  readonly isUnaffected: (result: EncodedValue, part: string, variation: Variation) => boolean
  /** @param at the index of the trial's first outcome */
  readonly tryOn: (state: EncodedValue, at: number) => Trial
}

/** The next trial, or the parts on which a handler's result depends. `end` is the index after the last trial's outcome. */
export function tryParts(
  { given, isUnaffected, tryOn }: Experiment,
  parts: readonly string[],
  at: number
): { readonly next: Step } | { readonly used: readonly string[]; readonly end: number } {
  const used: string[] = []
  let end = at
  for (const part of parts)
    for (const variation of VARIATIONS) {
      const trial = tryOn(varied(given, part, variation), end)
      if ('next' in trial) return trial
      end += trial.runs
      if (trial.result !== undefined && isUnaffected(trial.result, part, variation)) continue
      used.push(part)
      break
    }
  return { used, end }
}

/** The test for a handler that returns a state: it has dropped the part, or has only carried it along. */
export function unlessConverted(real: State): Experiment['isUnaffected'] {
  return (result, part, variation) =>
    areSameBytes(result, real.state) || areSameBytes(result, varied(real, part, variation))
}

/** The state with other values of the same types in this part, or without it if it is a property. */
function varied(version: State, part: string, variation: Variation): EncodedValue {
  const visit = (value: unknown, path: string): unknown => {
    if (part === path) return variation === 'no property' ? undefined : otherThan(value)
    if (part === `${path}:${typeOf(value)}`) return otherThan(value)
    if (!part.startsWith(path)) return value
    return mapChildren(value, (child, step) => visit(child, path + step))
  }
  return encodeValue(visit(propertiesOf(version) ?? {}, ''), 'the state', Number.POSITIVE_INFINITY)
}

export function hasPart(version: State, part: string): boolean {
  return shapeOf(version).has(part)
}

/** Whether the part stands for the values of one type, and not for a whole property. */
export function isTyped(part: string): boolean {
  return TYPE.test(part)
}

/** A part as an author would write it. */
export function showPart(part: string): string {
  return part.slice(1).replace(TYPE, '')
}

const TYPE = /:\w+$/

// ── shapes ──

/** Each part of a state, with the path of the object or array that it is in. */
type Shape = Map<string, { readonly path: string; readonly parent: string }>

function shapeOf(version: State): Shape {
  const shape: Shape = new Map()
  const visit = (container: unknown, parent: string): void => {
    for (const [step, value] of childrenOf(container)) {
      const path = parent + step
      const typed = `${path}:${typeOf(value)}`
      if (Buffer.byteLength(typed) > CONVERSION_LIMITS.partBytes) continue
      // An array that was emptied has not lost a property, and null may stand for a value of any type.
      if (step !== ITEM) shape.set(path, { path, parent })
      if (value !== null) shape.set(typed, { path, parent })
      visit(value, path)
    }
  }
  visit(propertiesOf(version), '')
  return shape
}

// ── values ──

/** The step of a path from an array to each of its items. */
const ITEM = '[]'

function childrenOf(value: unknown): (readonly [step: string, child: unknown])[] {
  if (Array.isArray(value)) return value.map((item) => [ITEM, item])
  return isPlainObject(value) ? Object.entries(value).map(([name, child]) => [`.${name}`, child]) : []
}

/** @param change returns undefined to remove a property */
function mapChildren(value: unknown, change: (child: unknown, step: string) => unknown): unknown {
  if (Array.isArray(value)) return value.map((item) => change(item, ITEM))
  if (!isPlainObject(value)) return value
  const entries = Object.entries(value).map(([name, child]) => [name, change(child, `.${name}`)])
  return Object.fromEntries(entries.filter(([, child]) => child !== undefined))
}

function typeOf(value: unknown): string {
  if (typeof value !== 'object') return typeof value
  return Object.prototype.toString.call(value).slice('[object '.length, -1).toLowerCase()
}

const MARK = '?'

function otherThan(value: unknown): unknown {
  if (typeof value === 'string') return MARK + value
  // A zero could make an onUpgrade that steps by this value loop until its limit.
  if (typeof value === 'number') return 2 * value || 1
  if (typeof value === 'bigint') return 2n * value || 1n
  if (typeof value === 'boolean') return !value
  if (value instanceof Uint8Array) return Uint8Array.from([...value, 0])
  if (value instanceof Set) return new Set([...value, MARK])
  if (value instanceof Map) return new Map([...value, [MARK, MARK]])
  if (Array.isArray(value)) return [...value.map(otherThan), MARK]
  return isPlainObject(value) ? { ...(mapChildren(value, otherThan) as object), [MARK]: MARK } : MARK
}
