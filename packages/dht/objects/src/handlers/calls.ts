// Calls: the network operations of handlers (comet.get, comet.put, comet.delete and comet.lookup),
// and the rules for them.
//
// An object may address the nodes that are responsible for its own key. If an operator has signed
// its code, it may also address other objects, as a client would. A forbidden call rejects its
// promise with a code, and the handler continues.
import {
  CALL_DEPTH,
  type Caller,
  type EncodedValue,
  type Failure,
  type InstanceRead,
  type Key,
  type NodeId,
  REPLICAS,
  type Usage
} from '@halley/model'
import type { CallErrorCode } from '../errors.ts'
import type { Invocation } from './invocation.ts'

export interface Call {
  /** Unique among the calls of the handler. */
  readonly id: number
  readonly type: 'get' | 'put' | 'delete' | 'lookup'
  readonly key: Key
  /** The nodes to ask, or to give the object to. */
  readonly nodes?: readonly NodeId[]
  /** A lookup also names the nodes that do not answer this one. */
  readonly withUnreachable?: true
  /** The argument of a get or a delete. */
  readonly payload?: EncodedValue
  /** The value to put. Default: the object itself, as it is after the event. */
  readonly value?: EncodedValue
}

/**
 * `comet.object` and `comet.queries` of a class (../ordered/reads.ts). The key of a query function
 * is the name of its class.
 */
export interface ReadCall extends InstanceRead {
  readonly id: number
  readonly type: 'object' | 'queries'
  readonly method: string
}

/**
 * The answer of one node: the reply of its own copy or, if it was given a copy of the object,
 * whether it keeps that.
 */
export type NodeAnswer =
  | { readonly node: NodeId }
  | { readonly node: NodeId; readonly value: EncodedValue }
  | { readonly node: NodeId; readonly failure: Failure }

/** What the promise is resolved with. */
export type CallAnswer =
  /** The reply of another object. */
  | { readonly value: EncodedValue }
  /** There is no such object. */
  | { readonly absent: true }
  /** The result of a lookup. */
  | { readonly nodes: readonly NodeId[]; readonly unreachable?: readonly NodeId[] }
  /** The answers of the nodes that the call named. */
  | { readonly answers: readonly NodeAnswer[] }

export type CallResult =
  | { readonly id: number; readonly ok: true; readonly answer: CallAnswer }
  /** The promise is rejected with an Error that has the failure's code. */
  | { readonly id: number; readonly ok: false; readonly failure: Failure }

/** The handler waits for the network. What it did so far takes effect only when it has ended. */
export interface Waiting {
  readonly ok: true
  /** The sandbox's name for the suspended handler. */
  readonly chain: string
  /** New calls since the handler last waited. */
  readonly calls: readonly Call[]
  /** New reads of other instances. Absent if there are none. */
  readonly reads?: readonly ReadCall[]
  /**
   * Opaque data from the sandbox's driver, at the first wait of an ordered object's handler. The
   * core only passes it back in `Resumption`.
   */
  readonly begun?: unknown
  /** An operator has signed the code, so it may address other keys. */
  readonly privileged: boolean
  /** The total over all parts of the handler so far. */
  readonly usage: Usage
  /** Measured microseconds of this part. Absent if not measured. */
  readonly micros?: number
}

/** A suspended handler continues, with the results of all its open calls. */
export interface Resumption {
  readonly chain: string
  readonly results: readonly CallResult[]
  /** The invocation that the handler was started with. */
  readonly invocation: Invocation
  /** `Waiting.begun`, unchanged. */
  readonly begun?: unknown
}

/** The handler that makes a call, as far as the rules depend on it. */
export interface CallingHandler {
  /** The key of the object whose handler calls. */
  readonly key: Key
  /** The caller of the event. */
  readonly caller: Caller
  /** Only this replica runs the event. */
  readonly alone: boolean
  /** The event runs for a watcher, and may change nothing. */
  readonly watching?: boolean
  /**
   * The object is an outranked rival (rivals.ts). Its calls could hold up the key's object, or give
   * copies of it away.
   */
  readonly isOutranked?: boolean
  readonly privileged: boolean
}

/** The reason why the call may not be made, or undefined. */
export function callRefusal(call: Call, handler: CallingHandler): Failure | undefined {
  const { key, alone, watching, privileged } = handler
  if (alone)
    return failure(
      'CALLS_NESTED',
      'an object that another replica asks answers for itself, and calls nobody'
    )
  if (handler.isOutranked)
    return failure(
      'FOREIGN_KEY',
      'the key belongs to an earlier object, and its rival may call nobody'
    )
  if (watching && (call.type === 'put' || call.type === 'delete'))
    return failure(
      'WATCHING',
      'the handler runs for a client that watches the object, and may change nothing'
    )
  if (call.key === key) return ownKeyRefusal(call)
  if (!privileged) {
    const message = `comet.${call.type}(${quoted(call.key)}): this object may address only its own key; only code that an operator of the nodes has signed may address others`
    return failure('FOREIGN_KEY', message)
  }
  if (call.nodes !== undefined)
    return failure(
      'FOREIGN_NODES',
      'nodes can be named only for the object’s own key; other objects are asked as a whole'
    )
  const depth = (handler.caller.depth ?? 0) + 1
  if (depth <= CALL_DEPTH) return undefined
  return failure(
    'CALLS_NESTED',
    `${depth} handlers would wait for each other; at most ${CALL_DEPTH} may`
  )
}

/**
 * The operations that the call takes from the object's budget: one, or one for each named node
 * except this one. Looking up the object's own nodes is free, because this node knows them anyway.
 */
export function costOf({ type, key, nodes }: Call, own: Key, self: NodeId): number {
  if (type === 'lookup' && key === own) return 0
  return Math.max(1, nodes?.filter((node) => node !== self).length ?? 1)
}

function ownKeyRefusal({ type, nodes, value }: Call): Failure | undefined {
  if (type === 'lookup') return undefined
  if (type === 'delete') return failure('OWN_KEY', DELETE)
  if (nodes === undefined) return failure('OWN_KEY', type === 'put' ? PUT_WHERE : GET_WHERE)
  if (type === 'put' && value !== undefined) return failure('OWN_KEY', PUT_WHAT)
  if (nodes.length <= REPLICAS) return undefined
  return failure(
    'NODES_INVALID',
    `${nodes.length} nodes; at most ${REPLICAS} may be asked at a time`
  )
}

const DELETE = 'an object deletes itself with comet.deleteSelf(), when its event is released'
const GET_WHERE =
  'the object itself is `this`; name nodes to ask their copies: comet.get(key, nodes)'
const PUT_WHERE =
  'an object is put by changing `this`; name nodes to give them copies: comet.put(key, this, nodes)'
const PUT_WHAT =
  'copies of an object must equal it: comet.put(key, this, nodes), with `this` itself, and nothing else'

function quoted(key: Key): string {
  return JSON.stringify(key.length > 64 ? `${key.slice(0, 64)}…` : key)
}

function failure(code: CallErrorCode, message: string): Failure {
  return { code, message }
}
