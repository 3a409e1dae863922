// Fails the deploy of a single object whose onUpgrade overlooks that `this` begins as the old
// state, in two cases in which that would corrupt data:
//
// - It converts a field without deleting it, and so converts it again at the next deploy.
// - It fills a field as if that had its initial value, but the old one is of another kind.
//
// The handler is read from the text, so what it does through other functions goes unnoticed.
import { isPlainObject, type Sibling } from '@halley/model'
import type { Outcome, Succeeded } from '../handlers/invocation.ts'
import { tokensOf } from '../handlers/misspelt-code.ts'
import { propertiesOf } from '../steps/step.ts'
import { areEqual } from './replication-choice.ts'

type Fields = Readonly<Record<string, unknown>>

/** This bounds the work, because the code may be a stranger's. */
const HANDLER_TEXT_CHARACTERS = 8_192

/**
 * The outcome of an upgrade, or a failure in its place.
 * @param loaded the outcome of loading the new code, whose state has the initial values
 */
export function unlessMisreadingState(
  version: Sibling,
  outcome: Outcome,
  loaded: Succeeded,
  source: string
): Outcome {
  if (!loaded.handlers.includes('onUpgrade') || version.code?.source === source) return outcome
  const [before, initial] = [propertiesOf(version) ?? {}, propertiesOf(loaded) ?? {}]
  const named = namesInUpgrade(source)
  const ofOtherKind = Object.keys(initial).filter(
    (name) => named.has(name) && differInKind(before[name], initial[name])
  )

  if (!outcome.ok) {
    const [name] = ofOtherKind
    if (name === undefined || outcome.failure.code !== 'HANDLER_THREW') return outcome
    const message = `${outcome.failure.message}; ${assignFirst(name)}`
    return { ...outcome, failure: { ...outcome.failure, message } }
  }
  if (outcome.decision === 'refuse') return outcome

  const after = propertiesOf(outcome) ?? {}
  // Properties that are assigned to an array are not stored, and nothing throws.
  const unconverted = ofOtherKind.find(
    (name) => isPlainObject(initial[name]) && Array.isArray(after[name])
  )
  if (unconverted !== undefined)
    return failed(outcome, `onUpgrade has left an array for an object; ${assignFirst(unconverted)}`)

  const changed = Object.keys(before).find(
    (name) => Object.hasOwn(after, name) && !areEqual(before[name], after[name])
  )
  const namedBefore = namesInUpgrade(version.code?.source ?? '')
  const converted = [...named.intersection(namedBefore)].find(
    (name) => !Object.hasOwn(initial, name) && isKept(name, before, after) && !isUsed(name, source)
  )
  if (changed === undefined || converted === undefined) return outcome
  return failed(
    outcome,
    `onUpgrade would change ${changed} while it reads ${converted} again, which an earlier deploy has left in the state. It runs at every deploy, so remove that conversion, and delete this[${JSON.stringify(converted)}]`
  )
}

function assignFirst(name: string): string {
  return `this.${name} begins as the old value, which is of another kind than the initial one, so assign the new value to it before you fill it`
}

function failed({ usage }: Succeeded, message: string): Outcome {
  return { ok: false, failure: { code: 'VALUE_INVALID', message }, usage }
}

/** Whether the values are objects of different kinds, such as an array and a map. */
function differInKind(a: unknown, b: unknown): boolean {
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false
  return Object.getPrototypeOf(a) !== Object.getPrototypeOf(b)
}

function isKept(name: string, before: Fields, after: Fields): boolean {
  return Object.hasOwn(before, name) && areEqual(before[name], after[name])
}

/** Whether the code uses the field, which may come from the put instead of an initial value. */
function isUsed(name: string, source: string): boolean {
  return new RegExp(String.raw`\bthis\.${RegExp.escape(name)}(?![\w$])`).test(source)
}

/** The names of the properties that onUpgrade reads or writes, and the words of its parameters. */
function namesInUpgrade(source: string): Set<string> {
  const names = new Set<string>()
  const start = source.search(/\bonUpgrade\s*[(:]/)
  if (start === -1) return names
  const tokens = tokensOf(source.slice(start, start + HANDLER_TEXT_CHARACTERS))
  let depth = 0
  let isInParameters = true
  for (const [at, token] of tokens.entries()) {
    if (/^[([{]$/.test(token)) depth++
    if (/^[)\]}]$/.test(token)) depth--
    const hasEnded = depth < 0 || (depth === 0 && token === ',')
    if (hasEnded) break
    if (depth === 0 && /^[)>]$/.test(token)) isInParameters = false
    if (isInParameters || tokens[at - 1] === '.') names.add(token)
  }
  return names
}
