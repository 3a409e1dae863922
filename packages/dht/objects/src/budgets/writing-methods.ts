// Remembers which methods of classes change their instances. Calls of these methods are paid from
// the budgets of writes, and other calls from those of gets. Otherwise readers could use up what
// writers need.

import { LruMap } from '@halley/basics'
import { decodeBoxed, PAYLOAD_BYTES, unlessInvalid } from '@halley/model'
import type { TurnRequest } from '../turns/turn-request.ts'

const METHODS = 10_000

/** Longer names are not remembered. */
const NAME_CHARACTERS = 200

export class WritingMethods {
  readonly #names = new LruMap<string, true>(METHODS)

  /** The request has changed its object. */
  note(request: TurnRequest): void {
    const name = nameOf(request)
    if (name !== undefined) this.#names.set(name, true)
  }

  has(request: TurnRequest): boolean {
    return this.#names.size > 0 && this.#names.get(nameOf(request) ?? '') === true
  }
}

function nameOf(request: TurnRequest): string | undefined {
  if (request.op !== 'call') return undefined
  const { instance, payload } = request
  // The sandbox adapter refuses an invalid payload.
  const call = unlessInvalid(() => decodeBoxed(payload, 'the payload', PAYLOAD_BYTES))
  const method = Array.isArray(call) ? call[0] : undefined
  if (typeof method !== 'string' || method.length > NAME_CHARACTERS) return undefined
  return `${instance.hash} ${method}`
}
