// Computes what a visitor's request costs, in milliseconds of CPU, for the fair shares of
// shares.ts. Like the price of a handler (dht/objects/src/budgets/price.ts) it is computed from
// counts, because a clock would also show pauses of the garbage collector and other programs on the
// machine.
import { priceOfWork, type Usage } from '@halley/model'
import { HalleyError } from 'halley'
import type { Call } from '../call.ts'
import { JsonText } from '../json-text.ts'

/** The flat price of any request, and the price of each byte that is read or written. */
const REQUEST_MS = 0.15
const BYTE_MS = 0.000_02

/**
 * The price of a value in a request, which is parsed, checked, encoded, and decoded for the
 * sandbox. This is the price of the worst case: objects whose property names all differ. A number
 * really costs a tenth of it.
 */
const VALUE_IN_MS = 0.004
const VALUE_OUT_MS = 0.002

/** An entry of an owned key has seven values and a signature, whose check takes 0.15 ms. */
const ENTRY_VALUE_MS = 0.025

/**
 * The flat price of a costly failure, whose error shows neither the size of the owned key that was
 * read nor how long a handler ran at another node.
 */
const FAILURE_MS = 10
/**
 * The price of a step in a run that has failed. The failure shows the run's steps, but not the
 * instructions among them.
 */
const FAILED_STEP_MS = 8e-6
const EXCEEDED_LIMIT = /^(?:STEPS|WALL_CLOCK)_EXCEEDED$/
const REFUSED_ENTRY = /^(?:SIGNATURE_INVALID|NOT_A_WRITER|REFUSED|RECORD_FULL|SUPERSEDED)$/

/** Failures that the request itself has caused, not the node or the application. */
const WRONG_REQUEST = /_INVALID$|_UNKNOWN$|_TOO_LARGE$|^NOT_A_WRITER$/

/** The price of reading a request. @param values the number of JSON values in its body and query */
export function priceOfInput({ about, body, query }: Call, values: number): number {
  const bytes = (body?.text.length ?? 0) + query.length
  return (
    REQUEST_MS + bytes * BYTE_MS + values * (about.isForOwnedKeys ? ENTRY_VALUE_MS : VALUE_IN_MS)
  )
}

/** The price of decoding a result, and writing it as JSON. */
export function priceOfOutput(json: unknown): number {
  if (typeof json === 'string') return VALUE_OUT_MS + json.length * BYTE_MS
  if (typeof json !== 'object' || json === null) return VALUE_OUT_MS
  if (json instanceof JsonText) return json.values * VALUE_OUT_MS + json.length * BYTE_MS
  let price = VALUE_OUT_MS
  for (const part of Array.isArray(json) ? json : Object.values(json)) price += priceOfOutput(part)
  return price
}

/**
 * A lower bound of what the handler cost, from the `usage` in its answer. There, `steps` is rounded
 * up to a power of two.
 */
export function priceOfUsage({ usage }: { readonly usage?: Usage }): number {
  return usage === undefined ? 0 : priceOfWork(usage)
}

/** The price of the work that a failed request has caused, as far as its error shows that. */
export function priceOfFailure({ about }: Call, error: unknown): number {
  const steps = error instanceof HalleyError ? error.details.steps : undefined
  if (typeof steps === 'number') return steps * FAILED_STEP_MS
  return (about.isForOwnedKeys ? REFUSED_ENTRY : EXCEEDED_LIMIT).test(ownCodeOf(error))
    ? FAILURE_MS
    : 0
}

/** Whether the visitor could have avoided the failure, for example by sending valid arguments. */
export function isWrongRequest(error: unknown): boolean {
  // The sandbox checks these two just before the method runs, so they look as if the method had
  // thrown them.
  if (error instanceof HalleyError && /^(?:ARGUMENTS_INVALID|METHOD_UNKNOWN)$/.test(error.code))
    return true
  return WRONG_REQUEST.test(ownCodeOf(error))
}

/**
 * The code of an error that Halley has raised. Empty if a method has thrown the error, because a
 * method can choose any code.
 */
function ownCodeOf(error: unknown): string {
  if (error instanceof HalleyError && error.details.method !== undefined) return ''
  return error instanceof Error && 'code' in error ? String(error.code) : ''
}
