// Formats the result of `halley try` as text: the handler's decision, the object's state before and
// after, the calls and actions of the handler, and how much of each limit it used.

import { aligned, CliError, grouped, nearestLimit, printableLine } from '@halley/cli-kit'
import { refuserOf, toJson, type Value } from '@halley/model'
import type { Failed, Finished } from '@halley/sandbox'
import type { AnsweredCall, Share, Warning } from '@halley/testing/trial'
import type { HalleyError } from 'halley'
import { fileOf, showWarning } from './warnings.ts'

export interface TrialResult {
  readonly outcome: Finished
  readonly calls: readonly AnsweredCall[]
  /** All rows, if the handler has changed some. */
  readonly rows: object | undefined
  readonly shares: readonly Share[]
  readonly warnings: readonly Warning[]
  readonly wallClockMs: number
}

export function show(
  file: string,
  event: string,
  { outcome, calls, rows, shares, warnings, wallClockMs }: TrialResult,
  method?: string
): string {
  const { decision, state, stateChanged, local, reply, actions, handlers, usage } = outcome
  const handler =
    event === 'select' ? 'selectReplicas' : `on${event[0]?.toUpperCase()}${event.slice(1)}`
  const ran = handlers.includes(handler)
    ? ''
    : ` (the object has no ${handler}, so the default applies)`
  const changed = event !== 'put' && event !== 'upgrade' && stateChanged ? ' (changed)' : ''
  return [
    `${method ?? event} of ${file}${ran}`,
    aligned([
      ['decision', method === undefined ? `${decision}: ${MEANINGS[decision]}` : undefined],
      ['reply', reply === undefined ? undefined : showValue(reply)],
      ['state', `${showValue(state)}${changed}`],
      ['rows', rows && `${showValue(rows)} (changed)`],
      ['local', method !== undefined && showValue(local) === '{}' ? undefined : showValue(local)],
      ...calls.map((answered) => ['called', called(answered)] as const),
      ...actions.map((action) => ['action', asked(action)] as const),
      ...warnings.map((warning) => ['note', showWarning(file, warning)] as const),
      ['used', used(shares, { instructions: 'instructions', steps: 'steps', memory: 'bytes' })],
      ['sizes', used(shares, { state: 'bytes of state', local: 'of local', code: 'of code' })],
      ['nearest', nearestLimit(shares)],
      ['time', `${grouped(usage.microseconds / 1_000)} of ${grouped(wallClockMs)} ms in this run`]
    ])
  ].join('\n')
}

/**
 * The error for a failed handler, with its place in the author's files.
 * @param main the file that the command was given
 */
export function failure(main: string, failed: Failed): CliError {
  const { error, logs, usage } = failed
  const refuser = refuserOf(error)
  if (refuser !== undefined) return methodFailure(main, failed, refuser)
  const { code, message, ...details } = error
  const { line, column } = details
  const file = fileOf(main, details.file)
  const place =
    line === undefined ? file : `${file}:${line}${column === undefined ? '' : `:${column}`}`
  const text = `${place}: ${withoutOrigin(message, details)}`
  return new CliError(code, text, { ...details, file, usage, ...(logs && { logs }) })
}

/** The error for a failed handler of a class. As on a node, a code that it has thrown is kept. */
export function classFailure(main: string, failed: Failed): CliError {
  const { thrown, handler } = failed.error
  return thrown === undefined || handler === undefined
    ? failure(main, failed)
    : methodFailure(main, failed, handler)
}

/**
 * The error as the caller of the method would get it from a node.
 * @param uncoded the error code to use if the thrown exception has none
 */
export function methodFailure(
  file: string,
  failed: Failed,
  method: string,
  uncoded = 'METHOD_THREW'
): CliError {
  const { error, logs, usage } = failed
  if (error.code !== 'HANDLER_THREW') {
    // A method runs inside a generated onGet or onMessage, which the sandbox's message names
    // instead.
    const message = error.message.replace(/(?<=^|^what )on(?:Get|Message)\b/, () => method)
    return failure(file, { ...failed, error: { ...error, message, handler: method } })
  }
  const {
    code: _,
    handler: __,
    message,
    thrown = uncoded,
    thrownMessage = message,
    ...details
  } = error
  return new CliError(thrown, thrownMessage, { ...details, method, usage, ...(logs && { logs }) })
}

/** The same error with its position in the file, if it comes from the code of the object. */
export function errorIn(main: string, error: unknown): unknown {
  const { code, message, details = {} } = error as HalleyError
  const { line, column } = details
  if (line === undefined) return error
  const file = fileOf(main, details.file)
  // A node does not know the file, and names the position in the message.
  const what = withoutOrigin(message, details).replace(
    /, (?:at line \d+, column \d+|near object\.aso\.js:\d+:\d+)/,
    ''
  )
  return new CliError(code, `${file}:${line}:${column}: ${what}`, { ...details, file }, error)
}

/**
 * Removes `, at FILE:LINE:COLUMN` from the message of an error in a bundle. Callers show that place
 * in front of the message instead.
 */
function withoutOrigin(
  message: string,
  { file, line, column }: Readonly<Record<string, unknown>>
): string {
  const origin = `${file}:${line}:${column}`
  return message.replace(`, at ${origin}`, '').replace(`, near ${origin}`, '')
}

const MEANINGS = {
  keep: 'the event takes effect',
  refuse: 'nothing changes, and the client gets an error'
} as const

function asked({ type, ...rest }: Finished['actions'][number]): string {
  if ('text' in rest) return `${type} ${printableLine(rest.text)}`
  return Object.keys(rest).length === 0 ? type : `${type} ${showValue(rest)}`
}

function called({ call, result }: AnsweredCall): string {
  const { id: _, type, key, ...rest } = call
  const more = Object.keys(rest).length === 0 ? '' : `, ${showValue(rest)}`
  const answer = result.ok
    ? showValue(result.value ?? null)
    : `rejected with ${result.error.code}: ${result.error.message}`
  return `${type} ${JSON.stringify(key)}${more} → ${answer}`
}

/** A value as one line of JSON that is safe to print. */
export function showValue(value: unknown): string {
  return printableLine(JSON.stringify(toJson(value as Value)))
}

/** @param units of the limits to show, in their order */
function used(shares: readonly Share[], units: Partial<Record<Share['limit'], string>>): string {
  return Object.entries(units)
    .flatMap(([name, unit]) =>
      shares
        .filter(({ limit }) => limit === name)
        .map(({ used, allowed }) => `${grouped(used)} of ${grouped(allowed)} ${unit}`)
    )
    .join(', ')
}
