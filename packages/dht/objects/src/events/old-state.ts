// Fails the deploy of a single object whose onUpgrade overlooks that `this` begins as the old
// state, in two cases in which that would corrupt data:
//
// - It converts a field that the former code has converted without deleting it.
// - It fills a field as if that had its initial value, but the old one is of another kind.
//
// The handler is read from the text, so what it does through other functions goes unnoticed.
import { isPlainObject, type Sibling } from '@halley/model'
import type { Outcome, Succeeded } from '../handlers/invocation.ts'
import { tokensOf } from '../handlers/misspelt-code.ts'
import { propertiesOf } from '../steps/step.ts'
import { areEqual } from './replication-choice.ts'

/** This bounds the work, because the code may be a stranger's. */
const HANDLER_TEXT_CHARACTERS = 8_192

const UPGRADE = /\bonUpgrade\s*[(:]/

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
  const handler = upgradeIn(source)
  const named = namesIn(handler)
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
  const formerSource = version.code?.source ?? ''
  const readBefore = readFromPrevious(upgradeIn(formerSource))
  const keeps = keptFields(source)
  const keptBefore = keptFields(formerSource).union(wordsOutsideUpgrade(formerSource))
  // If this upgrade deletes the field, only the former code shows whether it was still in use.
  const isLeftover = (name: string): boolean =>
    Object.hasOwn(after, name)
      ? areEqual(before[name], after[name]) && !keeps.has(name)
      : !keptBefore.has(name)
  const converted = [...readFromPrevious(handler).intersection(readBefore)].find(
    (name) => Object.hasOwn(before, name) && !Object.hasOwn(initial, name) && isLeftover(name)
  )
  if (changed === undefined || converted === undefined) return outcome
  return failed(
    outcome,
    `onUpgrade would change ${changed} while it reads ${converted} again, which the code does not declare. It runs at every deploy, so if it converts ${converted}, remove that conversion, which has run already, and delete this[${JSON.stringify(converted)}]. To keep ${converted}, give it an initial value`
  )
}

/** The fields that only the code outside onUpgrade uses. No rename has left such a field behind. */
export function fieldsOfOtherHandlers(source: string): Set<string> {
  const { parameters, body } = upgradeIn(source)
  return usedFields(source).difference(new Set([...parameters, ...body]))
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

function keptFields(source: string): Set<string> {
  return usedFields(source).union(keysOfLiterals(upgradeIn(source).body))
}

function wordsOutsideUpgrade(source: string): Set<string> {
  const { parameters, body } = upgradeIn(source)
  const start = source.search(UPGRADE)
  const rest = tokensOf(source.slice(start)).slice(parameters.length + body.length)
  return new Set([...tokensOf(source.slice(0, start)), ...rest])
}

/** The fields that the code takes from `this`. They may come from the put, and be undeclared. */
function usedFields(source: string): Set<string> {
  const uses = source.matchAll(/\bthis\.([\w$]+)|\{([^{}]{1,256})\}\s?=\s?this\b(?![.[])/g)
  return new Set(uses.flatMap(([, name, pattern = '']) => (name ? [name] : tokensOf(pattern))))
}

/** The tokens of onUpgrade. There are none if the code has no such handler. */
interface Handler {
  readonly parameters: readonly string[]
  readonly body: readonly string[]
}

function upgradeIn(source: string): Handler {
  const [parameters, body]: [string[], string[]] = [[], []]
  const start = source.search(UPGRADE)
  if (start === -1) return { parameters, body }
  let depth = 0
  let part = parameters
  for (const token of tokensOf(source.slice(start, start + HANDLER_TEXT_CHARACTERS))) {
    if (/^[([{]$/.test(token)) depth++
    if (/^[)\]}]$/.test(token)) depth--
    const hasEnded = depth < 0 || (depth === 0 && token === ',')
    if (hasEnded) break
    if (depth === 0 && /^[)>]$/.test(token)) part = body
    part.push(token)
  }
  return { parameters, body }
}

/** The properties that the handler reads or writes, and the words of its parameters. */
function namesIn({ parameters, body }: Handler): Set<string> {
  return new Set([...parameters, ...body.filter((_, at) => body[at - 1] === '.')])
}

/** The words of the parameters, and the properties that are read from these or their aliases. */
function readFromPrevious({ parameters, body }: Handler): Set<string> {
  const names = new Set(parameters)
  const variables = new Set(parameters.filter((token) => /^[\w$]/.test(token)))
  for (const [at, token] of body.entries()) {
    if (!variables.has(token)) continue
    const dot = body[at + 1] === '?' ? at + 2 : at + 1
    if (body[dot] === '.') names.add(body[dot + 1] ?? '')
    else if (body[at - 1] === '=') variables.add(body[at - 2] ?? '')
  }
  return names
}

/** A field that is the key of a literal is carried over, as in `return { title: old.title }`. */
function keysOfLiterals(body: readonly string[]): Set<string> {
  const keys = new Set<string>()
  const open: string[] = []
  for (const [at, token] of body.entries()) {
    const isKey = /^[{,]$/.test(body[at - 1] ?? '') && /^[:,}]$/.test(body[at + 1] ?? '')
    if (isKey && open.at(-1) === '{') keys.add(token)
    if (/^[([{]$/.test(token)) open.push(token)
    if (/^[)\]}]$/.test(token)) open.pop()
  }
  return keys
}
