// Adapts a client's request to a coordinator of an earlier version (docs/wire.md, "New forms").
import { type Failure, FORMS, type Message, OUTCOME_UNKNOWN } from '@halley/model'

type Asking = Message & { readonly type: 'request' }

/**
 * The message as the peer can read it, or the failure to answer with if the peer must not get it.
 *
 * @param lacks whether the peer is known not to read a form. One that was not met yet gets the whole request: without its user or its id,
 * the request would do something else
 */
export function forOlderPeer(message: Asking, lacks: (form: number) => boolean): Asking | Failure {
  if (!lacks(FORMS.attempt)) return message
  const { request } = message
  const { attempt, proof, ...caller } = message.caller
  // The peer would not recognize a retry.
  if (attempt?.elapsedMs) return OUTCOME_UNKNOWN
  if (request.op === 'put' && request.keeps !== undefined) return CANNOT_KEEP
  if (proof === undefined || lacks(FORMS.proof)) return { ...message, caller }
  const signed = { ...message, caller: { ...caller, proof } }
  if (request.op !== 'get') return signed
  // The peer would take this flag for a change of the signed request.
  const { seconded: _, ...get } = request
  return { ...signed, request: get }
}

const CANNOT_KEEP: Failure = {
  code: 'CONDITIONS_UNSUPPORTED',
  message:
    'the node that decides about the object runs an older version of Halley, which cannot keep a lifetime; nothing was written. Update that node'
}
