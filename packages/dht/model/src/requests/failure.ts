// Failures: why a request failed. A failure is sent between nodes and to clients. It has a stable
// code, a human-readable message, and the numbers behind the message.
import { retryOf } from './retries.ts'

/**
 * The codes that a client may get. If a handler failed, it may also get a code of the sandbox.
 * docs/reference/errors.md is generated from this table and that of retries.ts.
 */
export const FAILURES = {
  // the network
  READ_QUORUM_UNMET: {
    means:
      'fewer than R of the nodes that hold the object answered, or those that answered cannot tell whether it exists; details: need, got, and if all homes have stopped: missing (how many), nodes (their ids), waitMs (the longest wait)',
    advice:
      '`halley peers` shows which nodes are down. If all homes of the key are permanently lost, `halley recover` frees it. Start a node that is alone with `--n 1 --r 1 --w 1`.'
  },
  OWN_COPY_UNAVAILABLE: {
    means:
      'this node cannot answer a get with `ownCopy` (`--own-copy`) from its own copy, although the object may exist; details: reason (`absent`: the node has no live copy; `changes`: the get would change the object)',
    advice:
      'Ask another node. With `ownCopy`, an `onGet` cannot call other nodes, and gets no `payload`.'
  },
  WRITE_QUORUM_UNMET: {
    means:
      'fewer than W nodes made a durable copy; the write may still become visible; details: need, got',
    advice:
      '`halley peers` shows which nodes are down. Get the object before you repeat a write that must not happen twice.'
  },
  NO_REPLICA: {
    means:
      'no node that may coordinate the request can be reached, or the nodes do not agree yet on which one does',
    advice: 'If it persists, `halley peers` shows which nodes are down.'
  },
  TIMEOUT: {
    means:
      'no coordinator answered in time. With the detail `outcome`, a retry was not carried out, because an earlier attempt may have been; details: allowed (milliseconds), tried',
    advice: 'Get the object before you repeat a write that must not happen twice.'
  },
  BUSY: {
    means:
      'the node, or the object, has reached its limit of requests or handlers in flight; details: allowed, and sometimes retryAfterMs',
    advice: 'If it persists, add nodes or spread the load over more objects.'
  },
  STOPPING: {
    means: 'the node is shutting down, or is leaving the ring',
    advice: 'Ask another node.'
  },
  STORAGE_FAILED: {
    means:
      'the disk of the responsible node cannot be read or written, or the node was away for a long time and does not know yet whether its copy is valid; details: reason, an error code of the disk',
    advice:
      'Check whether the disks are [full or broken](../operate/failures.md#a-full-or-broken-disk).'
  },
  CLOCK_OFF: {
    means:
      'the node’s clock is more than a minute from those of most nodes, so it runs no handlers, and serves no objects with lifetimes or timers; details: aheadMs',
    advice:
      'Set the clock, preferably with NTP. Other nodes do that work meanwhile, but with N = 1, timers wait. A node that cannot reach most others also distrusts its clock, for a minute after its start, or up to ten minutes after the clock jumps.'
  },
  CLUSTER_MISMATCH: {
    means:
      'the node was refused by the cluster that it should be in, or has another quorum than most of its nodes, so others would not see what it writes',
    advice: 'Do what the log of the node says, or ask another node.'
  },
  // classes
  CLASS_UNAVAILABLE: {
    means: 'the node that has to run the instance cannot get the code of its class',
    advice: '`halley health` names the nodes that are down.'
  },
  NOT_AN_INSTANCE: {
    means: 'an object that does not belong to the class is stored under the key `CLASS/ID`',
    advice: 'Delete that object, or use another id.'
  },
  METHOD_WRITES: {
    means:
      'code that may only read has tried to write, send or set a timer. That applies to query functions, and to an `onGet` or a method while it is watched, or read by another instance',
    advice: 'An `onGet` can leave its changes out if `caller.watching` is true.'
  },
  QUERY_MISPLACED: {
    means: 'a method or a handler has called `query`, `count` or `comet.queries`',
    advice: 'Query in a query function, and pass the result to the method.'
  },
  READ_UNSUPPORTED: {
    means:
      'a constructor, an upgrade or a migration [reads another instance](../build/reads.md), one of the two classes is always-writable, or the cluster is open',
    advice: 'The message says which. Read in a method of an ordered class, in a private cluster.'
  },
  INSTANCE_UNREACHABLE: {
    means:
      'an instance that the method or the query function reads has not answered; nothing was changed',
    advice: '`halley health` names the nodes that are down.'
  },
  TOO_MANY_INSTANCES: {
    means: 'a client with the scope `call` creates instances too fast; details: retryAfterMs',
    advice: 'Wait, or create the instances with a token that has the scope `write`.'
  },
  // rooms
  NOT_A_ROOM: {
    means: 'the class does not extend `Room`, so its instances cannot be joined',
    advice: 'Extend `Room` from `halley-dht/object`, and deploy the class again.'
  },
  ROOM_FULL: {
    means: 'the room has as many connections as its class allows',
    advice: 'Join another instance, or raise `maxConnections` in `static roomOptions`.'
  },
  NOT_JOINED: {
    means: 'the connection has left its room, or was lost; a call that fails with this has not run',
    advice: 'Make the call again when the status of the room is `joined`.'
  },
  DISCONNECTED: {
    means: 'the class has ended the connection, or its instance was deleted',
    advice:
      'The message is the one that the class has given. The client does not join again by itself.'
  },
  ROOMS_UNSUPPORTED: {
    means: 'the node was assembled without rooms',
    advice: 'Use a node that `createNode` or the command line has started.',
    isInternal: true
  },
  // ordered objects
  NO_MAJORITY: {
    means:
      'the group of an ordered object has no leader with a majority that the node can reach; details: group, allowed (milliseconds), and `outcome` if the request may still take effect',
    advice:
      'Retry with the same `Idempotency-Key`. `halley health` names the members that are down.'
  },
  FOUNDER_UNREACHABLE: {
    means:
      'the cluster has no groups for ordered objects yet, and too few nodes are up to create them',
    advice:
      'Start the nodes that [the creation needs](../internals/ordered.md#group-creation). If they are permanently lost, `halley recover` creates the groups.'
  },
  ORDERED_UNSUPPORTED: {
    means:
      'an ordered object uses `local`, calls to other objects, its own N, R and W, chosen copies, or a timer at each replica',
    advice: 'The message names the alternative. Or keep the object among the always-writable ones.'
  },
  ROWS_UNAVAILABLE: {
    means: 'a handler of an always-writable object uses `comet.rows`',
    advice: 'Deploy it with `--ordered`, or as a class that is ordered.'
  },
  ROW_TOO_LARGE: {
    means: 'the value of a row takes more than 64 KiB',
    advice: 'Split it into several rows.'
  },
  ROWS_EXCEEDED: {
    means: 'a handler read or wrote more rows than the limit allows',
    advice: 'Work a page at a time, and continue in another call or in a timer.'
  },
  ROWS_FULL: {
    means: 'the rows of an object would take more than 1 GiB; details: used, allowed (bytes)',
    advice: 'Delete rows, or spread them over several objects.'
  },
  // indexes
  INDEX_UNKNOWN: {
    means: 'the class has no index of this name'
  },
  INDEX_KEY_INVALID: {
    means:
      'the call would give the instance a state that an index cannot hold, such as a key that is too long or of another type, or too long a list; nothing was changed; details: index'
  },
  SCAN_EXCEEDED: {
    means:
      'a count with a filter would have to scan more entries than one query may; details: allowed',
    advice: 'Put the fields of the filter into the key of an index, and select them with `where`.'
  },
  UNIQUE_TAKEN: {
    means:
      'the call would give the instance a key of a [unique index](../build/indexes.md#unique-keys) that another instance has; nothing was changed; details: index',
    advice:
      'Use another value. If the key is a field’s initial value, such as empty text, make that `null` instead.'
  },
  INDEX_BUILDING: {
    means:
      'some groups have not built the index yet, or the result would miss instances that have yet to [upgrade](../build/indexes.md#changing-an-indexed-field); details: ready and groups, or version',
    advice: '`halley class status` shows the progress of the build and the upgrades.'
  },
  INDEX_UNSUPPORTED: {
    means: 'the node was assembled without indexes',
    advice: 'Use a node that `createNode` or the command line has started.',
    isInternal: true
  },
  // messages and webhooks
  SEND_INVALID: {
    means: 'a handler gave `comet.send` or `comet.webhook` something that cannot be sent'
  },
  OUTBOX_UNSUPPORTED: {
    means: 'an always-writable object sent a message or a webhook, or was sent a message',
    advice: 'Make the object or its class ordered.'
  },
  OUTBOX_FULL: {
    means:
      'too many messages and webhooks of the object, or of its group, are waiting; details: used, allowed',
    advice: '`halley inspect KEY --ordered` shows what they are waiting for.'
  },
  SENDS_EXCEEDED: {
    means: 'one request or tick has caused too many messages and webhooks; details: used, allowed',
    advice:
      'Look for a loop, or continue in a timer. A request may cause 10,000 sends, directly or not, and each event divides the remaining allowance among its own sends. A sender with an `onAnswer` keeps half for that handler, so a chain of such senders ends after 13 messages.'
  },
  DESTINATION_UNKNOWN: {
    means:
      'a webhook or a `fetch` names a destination that the node does not have, or not for this class or workflow',
    advice:
      'An operator names [destinations](../build/outbox.md#destinations) with `--webhooks`, at every node.'
  },
  // the ring
  RING_ABSENT: {
    means: 'the node is in no ring',
    advice: 'To retire a node of the overlay, run it with `--leave-on-stop` and stop it.'
  },
  MEMBER_UNKNOWN: {
    means: 'the ring has no such member, or it has left already',
    advice: '`halley ring` lists the members.'
  },
  LAST_MEMBER: {
    means:
      'no other member of the ring could take over the objects of this one, or its place in the groups of ordered objects',
    advice: 'Let another node join first. Or stop this one, and remove it at another member.'
  },
  // the object
  REFUSED: {
    means:
      'a handler refused the request, or only the [creator](../operate/trust.md#the-creator) may make it, or the object does not show its source. A put is also refused if it brings code to a key that is taken, or a value without `update` to an object with code; details: handler, or owner (the creator’s node)',
    advice: 'If a handler has refused, `halley logs KEY` shows what it logged.'
  },
  NOT_FOUND: {
    means: 'there is no object under the key; for `source`, none with code',
    advice: 'To create the object, put it without `update`.'
  },
  CONFLICT: {
    means:
      'concurrent writes have left several versions that [conflict](../build/objects/concurrent.md#conflicts); details: context. A delete, or a put to an ordered object, also fails this way if its context is out of date',
    advice:
      'Get the object, and send the context of that response with your write. For a plain value, combine the `siblings`, and put the result. For an object with code, send an update as its creator, or deploy an `onMerge`.'
  },
  PIN_MISMATCH: {
    means: 'the object’s code does not match the pin, and no handler ran; details: pin, found',
    advice: 'Look at the new code (`halley source KEY`), then use its hash as the pin.'
  },
  OWNER_MISMATCH: {
    means:
      'the object does not belong to the [key](../build/objects/guarding.md#an-owner) that `ownedBy` names, and no handler ran; details: ownedBy, found',
    advice: 'The object may have changed hands, or a stranger may have taken its key.'
  },
  PRECONDITION_FAILED: {
    means: 'a condition of the request does not hold, and nothing was written; details: found',
    advice: 'Get the object again, and decide from its current state.'
  },
  SIBLINGS_FULL: {
    means:
      'the object has too many concurrent versions, or they take too many bytes; details: used, allowed',
    advice:
      '[Resolve the conflict](../build/objects/concurrent.md#conflicts) with the context of a get. If the object has an `onMerge`, its log says why that fails. To remove plain values that are siblings of code, send an update without a context.'
  },
  RECORD_FULL: {
    means:
      'the object’s concurrent versions together are too large, or its version vector names too many writers. It can also mean that an [owned key](../build/owned.md#defending-a-guest-book) has no room for the entry',
    advice:
      'Put a smaller value with the context of a get. If the object has code, give it `crdt` fields or an `onMerge`. If that does not help, use a new key.'
  },
  CONTEXT_AHEAD: {
    means:
      'the context names versions that no reachable node knows, or it is so old that they have forgotten it',
    advice: 'If it persists, get the object and use the new context.'
  },
  CHAIN_TIMEOUT: {
    means: 'a handler kept calling other nodes after its time limit',
    advice: 'Make fewer calls in one event.'
  },
  BUDGET_EXCEEDED: {
    means:
      'the handlers of the object, or of all objects of its [account](glossary.md), have used up their CPU or bytes for this minute. Puts and deletes that write nothing are charged to their sender, whose budget can run out too; details: allowed, penalty, retryAfterMs, payer',
    advice:
      'Wait as long as `retryAfterMs` says. An operator can raise the [budgets](../operate/resources.md#budgets). If the object runs out again within ten minutes, its budget is halved, down to a sixteenth.'
  },
  STORAGE_EXCEEDED: {
    means:
      'the objects of one [account](glossary.md), or all, have reached their storage limit; details: used, allowed (bytes)',
    advice:
      'Delete or shrink objects, or raise `--owner-storage` and `--storage`. A deleted always-writable object keeps about 300 bytes until it is purged. If a retry on such an object fails in this way, the first attempt may still take effect.'
  },
  NO_REPLY: {
    means: 'the object accepted a get with `wait`, but sent no reply in that time',
    advice: 'The reply of an ordered object is also lost if its leader dies before sending it.'
  },
  // the input
  REQUEST_INVALID: {
    means: 'a part of the request is unknown, missing, or contradicts another one'
  },
  IDEMPOTENCY_KEY_REUSED: {
    means: 'another request has used the same `Idempotency-Key`; nothing was done',
    advice:
      'Give each request a key of its own, and send a retry exactly as the first attempt. Among ordered objects, the mistake is noticed only within one group.'
  },
  PROOF_INVALID: {
    means:
      'the user’s signature does not match the request, was made for another cluster, or reuses the id of another request',
    advice:
      'A signature is valid only in the cluster that the client’s option `cluster` names, or else the one that its node reports. Clusters differ by their id, name or required secret.'
  },
  PROOF_EXPIRED: {
    means: 'the user signed the request too long ago, or in the future; details: seconds, allowed',
    advice: 'Set the clock of the client.'
  },
  JWT_INVALID: {
    means:
      'the JWT is malformed or too long, or has the wrong signature, issuer or audience; details: claim',
    advice:
      'The signature must be RSA, ECDSA or Ed25519. `iss` must equal `--jwt-issuer` exactly, and there must be a `sub` and an `exp`. `aud` must include a `--jwt-audience`; if there is no `aud`, or it has Keycloak’s `account`, then `azp` or `client_id` counts too. `nbf` may be up to a minute ahead.'
  },
  JWT_EXPIRED: {
    means: 'the JWT has expired; details: seconds',
    advice:
      'Get a fresh one. The [client](../build/client.md#signing-in) does that if `jwt` is a function.'
  },
  JWT_KEYS_UNAVAILABLE: {
    means:
      'the node does not have the key of this JWT, and cannot reach the identity provider; nothing was done',
    advice: 'The log of the node has the cause.'
  },
  SIGN_IN_UNSUPPORTED: {
    means:
      'the node has no identity provider, or the network is open and so takes no logins; nothing was done',
    advice: 'Start the node with [`--jwt-keys`](../build/client.md#signing-in) and a secret.'
  },
  CALLER_UNPROVEN: {
    means:
      'a node passed on a request in the name of another node, or of an object that it does not run'
  },
  TIMER_INVALID: {
    means: 'a handler set a timer that is not allowed, or too many; details: used, allowed'
  },
  STATE_NOT_REPLICAS: {
    means:
      "`onTimer` of a timer with `on: 'replica'` changed the object; it may change only `local`",
    advice: "Change `local`, or use a timer with `on: 'primary'`."
  },
  SIGNATURE_INVALID: {
    means:
      'an entry of an [owned key](../build/owned.md) is malformed, or is not signed by its author for this key',
    advice:
      'If a get or watch reports it, the node that the client asked has altered the entry: ask another one.'
  },
  NOT_A_HOME: {
    means:
      'a node without a secret lists, shows and accepts copies only if the asking node is one of [their homes](../internals/open-network.md#what-a-peer-gets)',
    advice:
      'Give the cluster a secret, or name the asking node in the others’ `--allow-export`, or in `--allow-query` for indexes.'
  },
  NOT_A_WRITER: {
    means: 'the rules of an owned key do not let this user write the entry, or no longer do',
    advice:
      'Ask the owner to [share](../build/owned.md#sharing-an-owned-key) the key. Guests can write only named entries.'
  },
  SUPERSEDED: {
    means: 'an owned key already has an entry with the same author and name, and a higher `seq`',
    advice: 'Sign the entry again with a higher `seq`, as the client does.'
  },
  VALUE_TOO_LARGE: {
    means: 'a value, a payload or a reply is larger than the limit'
  }
} as const

export type FailureCode = keyof typeof FAILURES

/**
 * Whether the same request may succeed later. A failure of a handler in the sandbox never counts as
 * temporary here.
 */
export function isTemporary(code: string): boolean {
  return Object.hasOwn(FAILURES, code) && retryOf({ code }) !== 'no'
}

/**
 * A node that is not the coordinator, or not the only one, answers a get with this code if handlers
 * would have to run or to change the object. Two coordinators that run handlers at the same time
 * would not see each other's changes. Clients never get this code.
 */
export const HEDGE_DECLINED = 'HEDGE_DECLINED'

/**
 * The answer to a retry that is not executed, because an earlier attempt may have taken effect.
 * Further retries get the same answer. Other nodes recognise it by its message, so that must not
 * change.
 */
export const OUTCOME_UNKNOWN: Failure = {
  code: 'TIMEOUT',
  message:
    'an earlier attempt at this request may or may not have taken effect, so it was not carried out again; get the object before you repeat it',
  details: { outcome: 'unknown' }
}

/** Marks a failure after which the request may have taken effect nevertheless, or still may. */
export function withUnknownOutcome(failure: Failure): Failure {
  return { ...failure, details: { ...failure.details, outcome: 'unknown' } }
}

/** Failures of the node or the cluster, not of the handler. */
export const NOT_THE_HANDLERS_FAULT: ReadonlySet<string> = new Set([
  'BUSY',
  'CLOSED',
  'CHAIN_LOST',
  'CLASS_UNAVAILABLE',
  'INSTANCE_UNREACHABLE',
  'SANDBOX_FAULT'
])

export interface Failure {
  /** A FailureCode, or a code of the sandbox if a handler failed. */
  readonly code: FailureCode | (string & {})
  readonly message: string
  /** The numbers behind the message, such as `need` and `got`, or `used` and `allowed`. */
  readonly details?: Readonly<Record<string, string | number>>
}

/**
 * What may keep a node from working although it answers: a disk that hangs, or a sandbox that does
 * not answer.
 */
export type StalledPart = 'disk' | 'sandbox'

/**
 * The handler that has thrown a `Refusal`, if that is the failure. Only the message names the class
 * of the error.
 */
export function refuserOf({
  code,
  message
}: Pick<Failure, 'code' | 'message'>): string | undefined {
  if (code !== 'HANDLER_THREW') return undefined
  return /^(?:the constructor or )?(\w+) threw Refusal \[/.exec(message)?.[1]
}
