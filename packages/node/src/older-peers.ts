// Adapts requests, responses and copies to a peer of an earlier version, as they leave this node (docs/internals/wire.md, "New forms"). The
// first column names a protocol level, or form (model/src/peer-version.ts).
//
//   the peer lacks     feature                            substitute
//   clockOff           the failure CLOCK_OFF              STORAGE_FAILED, after which it also asks the next coordinator
//                      the time in a pong                 the pong without it
//   clusterMismatch    the failure CLUSTER_MISMATCH       STORAGE_FAILED as well
//   proof              a signed request                   the request without its user
//   watch              a watcher's get                    a get of its copy alone, which cannot change the object
//   written            details in the answer to a write   the answer without them
//   largeValues        a large value                      none: VALUE_TOO_LARGE
//   largeObjects       large code or state                none: VALUE_TOO_LARGE
//   attempt            a request's id                     the request without it; a retry fails, because the peer would not recognize it
//                      a checked get with a proof         a forwarded get
//                      a put that keeps the lifetime      none: CONDITIONS_UNSUPPORTED
//   GROUP_FORM         the message `ordered`              none: it joins no group. While its version is unknown, see unmet-peers.ts
//   login              a user who has signed in           none: SIGN_IN_UNSUPPORTED
//   classes            the event of an instance           none: CLASS_UNAVAILABLE
//   owned              reads and copies of owned keys     none: it would merge them unverified. Other nodes stand in for it
//   cuts               snapshots, an operator's sends     none: OUTBOX_UNSUPPORTED
//   largeClaims        a user with large claims           none: SIGN_IN_UNSUPPORTED
//   after              the predecessor of a request       none: PRECONDITION_FAILED, after which the client stops pipelining
//   full               the flag `full` of a record        the record without it
//
// Optional features are simply not used with such a peer: see request/plan.ts, and replication/src/watch.
import {
  type Caller,
  type ClientResponse,
  CODE_BYTES,
  carriesLargeObject,
  carriesLargeValue,
  type Failure,
  FORMS,
  isOwned,
  isOwnedRecord,
  type Message,
  type NodeId,
  OUT_OF_TURN,
  OUTCOME_UNKNOWN,
  SMALL_CLAIMS_BYTES,
  toLegacyResponse,
  VALUE_BYTES
} from '@halley/model'
import type { Effect } from './effects.ts'
import type { Input } from './inputs.ts'

/** Nodes with the forms from `ordered` up to this one have groups without rows and outboxes. They would misread notes, and lose sends. */
export const GROUP_FORM = FORMS.codeByHash

type RequestMessage = Message & { readonly type: 'request' }

type Reads = (peer: NodeId, form: number) => boolean

/** The message as the peer can read it, or why the peer must not get it. */
export function adapt(to: NodeId, message: Message, reads: Reads): Message | Failure {
  if (message.type === 'pong' && !reads(to, FORMS.clockOff)) {
    const { wall: _, ...untimed } = message
    return untimed
  }
  if (message.type === 'record' && message.full && !reads(to, FORMS.full)) {
    const { full: _, ...plain } = message
    return adapt(to, plain, reads)
  }
  const adapted =
    message.type === 'request'
      ? adaptRequest(to, message, reads)
      : message.type === 'response'
        ? { ...message, response: adaptResponse(to, message.response, reads) }
        : message
  if ('code' in adapted) return adapted
  if (concernsOwnedKey(adapted) && !reads(to, FORMS.owned)) return withoutOwnedKeys(to)
  const isTooLarge =
    (carriesLargeValue(adapted) && !reads(to, FORMS.largeValues)) ||
    (carriesLargeObject(adapted) && !reads(to, FORMS.largeObjects))
  return isTooLarge ? tooLargeFor(to) : adapted
}

function concernsOwnedKey(message: Message): boolean {
  if (message.type === 'record') return isOwnedRecord(message.record)
  return (message.type === 'read' || message.type === 'write') && isOwned(message.key)
}

// A peer that has not been met yet gets the user and the id: without them, the request would do something else.
function adaptRequest(to: NodeId, original: RequestMessage, reads: Reads): RequestMessage | Failure {
  const failure = loginRefusal(to, original.caller, reads)
  if (failure !== undefined) return failure
  if ('instance' in original.request && !reads(to, FORMS.classes)) return withoutClasses(to)
  if (original.caller.attempt?.after !== undefined && !reads(to, FORMS.after)) return OUT_OF_TURN
  const message =
    'watching' in original.request && !reads(to, FORMS.watch) ? withoutWatching(original) : original
  if (reads(to, FORMS.attempt)) return message
  const { attempt, proof, ...caller } = message.caller
  if (attempt?.elapsedMs) return OUTCOME_UNKNOWN
  if ('keeps' in message.request) return CANNOT_KEEP
  if (proof === undefined || !reads(to, FORMS.proof)) return { ...message, caller }
  // The peer would take the flag of a checked get for a change to the signed request.
  const { via: _, ...forwarded } = message
  return { ...forwarded, caller: { ...caller, proof } }
}

/** A request with a login is not sent to a peer that cannot read it. Without its user, it would run as an anonymous one. */
function loginRefusal(to: NodeId, caller: Caller, reads: Reads): Failure | undefined {
  if (caller.login === undefined) return undefined
  if (reads(to, FORMS.login))
    return claimsRefusal(caller, () => (reads(to, FORMS.largeClaims) ? undefined : to))
  const message = `${to} decides about the object, and runs a version of Halley below protocol level ${FORMS.login}, which would not see the user; nothing was done. Update that node`
  return { code: 'SIGN_IN_UNSUPPORTED', message }
}

/** @param findOlder returns a node that may get the request and cannot read large claims */
export function claimsRefusal({ login }: Caller, findOlder: () => NodeId | undefined): Failure | undefined {
  if ((login?.claims?.length ?? 0) <= SMALL_CLAIMS_BYTES) return undefined
  const older = findOlder()
  if (older === undefined) return undefined
  const message = `the user's claims take more than ${SMALL_CLAIMS_BYTES} bytes, which ${older} cannot read, because it runs a version of Halley below protocol level ${FORMS.largeClaims}; nothing was done. Update that node`
  return { code: 'SIGN_IN_UNSUPPORTED', message }
}

function withoutWatching(message: RequestMessage): RequestMessage {
  if (message.request.op !== 'get') return message
  const { watching: _, ...get } = message.request
  return { ...message, request: { ...get, alone: true } }
}

const FORM_OF_FAILURE = new Map<string, number>([
  ['CLOCK_OFF', FORMS.clockOff],
  ['CLUSTER_MISMATCH', FORMS.clusterMismatch]
])

function adaptResponse(to: NodeId, response: ClientResponse, reads: Reads): ClientResponse {
  if (!response.ok) {
    const form = FORM_OF_FAILURE.get(response.failure.code)
    if (form !== undefined && !reads(to, form))
      return { ok: false, failure: { ...response.failure, code: 'STORAGE_FAILED' } }
  }
  return reads(to, FORMS.written) ? response : toLegacyResponse(response)
}

/**
 * Replaces a message that cannot be sent with a failure, so that nobody waits for a timeout. If the message is an answer, the peer gets the
 * failure. If it starts an RPC, this node does.
 */
export function undeliverable(
  to: NodeId,
  { type, id }: Message,
  failure: Failure
): (Effect & { type: 'message.send' }) | Input {
  const message: Message =
    type === 'response' || type === 'request'
      ? { type: 'response', id, response: { ok: false, failure } }
      : { type: 'failed', id, failure }
  if (type === 'response' || type === 'record') return { type: 'message.send', to, message }
  if (type === 'request' || type === 'write' || type === 'read')
    return { type: 'message.received', from: to, message }
  return { type: 'peer.lost', peer: to }
}

function tooLargeFor(node: NodeId): Failure {
  const message = `the value takes more than ${VALUE_BYTES} bytes encoded, or the code more than ${CODE_BYTES}, which ${node} cannot read, because it runs an earlier version. Update that node to protocol level ${FORMS.largeObjects} or above`
  return { code: 'VALUE_TOO_LARGE', message, details: { allowed: VALUE_BYTES } }
}

function withoutClasses(node: NodeId): Failure {
  return {
    code: 'CLASS_UNAVAILABLE',
    message: `${node} runs a version without classes; nothing was done. Update that node`
  }
}

function withoutOwnedKeys(node: NodeId): Failure {
  return { code: 'NO_REPLICA', message: `${node} runs a version without owned keys. Update that node` }
}

const CANNOT_KEEP: Failure = {
  code: 'CONDITIONS_UNSUPPORTED',
  message: `the node that decides about the object runs a version of Halley below protocol level ${FORMS.attempt}, which cannot keep a lifetime; nothing was written. Update that node`
}
