// Executes the network calls that handlers make (comet.get, put, delete and lookup). A call
// addresses one of three things:
//
//   lookup                  which nodes are responsible for a key
//   the object itself       its replicas, each of which answers for its own copy, or nodes that are
//                           to keep a copy
//   another object          a request through its coordinator, as a client of this node would send
//                           it
//
// dht/objects/src/handlers/calls.ts has already decided that the handler may make the call. The
// objects core ignores an answer that arrives after the call has timed out.

import { defined, type Millis } from '@halley/basics'
import {
  type Caller,
  type ClientRequest,
  type ClientResponse,
  encodeContext,
  encodeValue,
  type Failure,
  isConflict,
  type Key,
  type NodeId,
  REPLICAS,
  VALUE_BYTES
} from '@halley/model'
import { conflictAt } from '@halley/model/conflict'
import {
  type CallAnswer,
  type CallEffect,
  type CallResult,
  type NodeAnswer,
  type ObjectsEffect,
  tooLargeForHandlers
} from '@halley/objects'
import type { ExtraCopies, Replication } from '@halley/replication'
import type { Origin } from './request/origin.ts'

export interface CallsInit {
  readonly self: NodeId
  readonly replication: Pick<Replication, 'nodesOf' | 'copies'>
  readonly isDown: (node: NodeId) => boolean
  /** Adds the nodes that would be on a key's list if they answered this node. */
  readonly withSilent: (key: Key, list: readonly NodeId[]) => readonly NodeId[]
  readonly now: () => Millis
  readonly origin: Pick<Origin, 'start'>
  /** Reports the bytes of the object that were sent to nodes that its handlers named. */
  readonly sent: (key: Key, bytes: number) => void
  /** Gives the waiting handler its result. `turn` is the objects core's number for the event. */
  readonly called: (turn: number, result: CallResult) => void
}

export class Calls {
  readonly #init: CallsInit
  /**
   * Calls that wait for a response, by the id of their request. These ids are negative; those of
   * clients are positive.
   */
  readonly #open = new Map<number, CallEffect>()
  #next = -1

  constructor(init: CallsInit) {
    this.#init = init
  }

  /** Executes one call. The handler gets its result through `called`. */
  make(effect: CallEffect, now: Millis): void {
    const { key, call } = effect
    const { replication } = this.#init
    const lookedUp = (list: readonly NodeId[]): void =>
      this.#done(effect, this.#lookedUp(effect, list))
    if (call.type === 'lookup') return replication.nodesOf(call.key, now, lookedUp, true)
    if (call.key === key)
      return replication.nodesOf(key, now, (list) => this.#askNodes(effect, list))
    const id = this.#next--
    this.#open.set(id, effect)
    this.#init.origin.start(id, requestOf(effect), this.#callerOf(effect))
  }

  /** Takes the response to a request. Returns false if the request was not a handler's call. */
  answered(id: number, response: ClientResponse): boolean {
    const effect = this.#open.get(id)
    if (effect === undefined) return false
    this.#open.delete(id)
    const failure = failureOf(effect.call.key, response) ?? tooLargeForHandlers(replyOf(response))
    if (failure === undefined) this.#done(effect, answerTo(response))
    else this.#failed(effect, failure)
    return true
  }

  /**
   * Sends extra copies: to the nodes that have accepted leases during an event (`spread`), or that
   * the object has chosen (`place`).
   */
  copy({ type, key, nodes }: ObjectsEffect & { type: 'spread' | 'place' }, now: Millis): void {
    const { replication, sent } = this.#init
    replication.copies(now)[type](key, nodes, (bytes) => sent(key, bytes))
  }

  #lookedUp({ call }: CallEffect, list: readonly NodeId[]): CallAnswer {
    if (!call.withUnreachable) return { nodes: list.slice(0, REPLICAS) }
    const { withSilent, isDown } = this.#init
    const nodes = withSilent(call.key, list).slice(0, REPLICAS)
    return { nodes, unreachable: nodes.filter((node) => !list.includes(node) || isDown(node)) }
  }

  /** A get or a put of the object's own key at named nodes, which must be on the key's `list`. */
  #askNodes(effect: CallEffect, list: readonly NodeId[]): void {
    const { key, call } = effect
    const nodes = [...new Set(call.nodes)]
    const unlisted = nodes.filter((node) => !list.includes(node))
    // A get may name all nodes of a lookup, also the unreachable ones.
    const foreignNode = unlisted.find(
      (node) => call.type !== 'get' || !this.#init.withSilent(key, list).includes(node)
    )
    if (foreignNode !== undefined) {
      const message = `${foreignNode.slice(0, 128)} is not responsible for this object; comet.lookup() tells who is`
      return this.#failed(effect, { code: 'NODE_FOREIGN', message })
    }
    const copies = this.#init.replication.copies(this.#init.now())
    if (call.type === 'get') this.#gather(effect, nodes, unlisted, copies)
    else copies.give(key, nodes, (answers) => this.#done(effect, { answers }))
  }

  /** Asks each node for its own copy's answer to a get. The call is done when all have answered. */
  #gather(
    effect: CallEffect,
    nodes: readonly NodeId[],
    silent: readonly NodeId[],
    copies: ExtraCopies
  ): void {
    const { key, call } = effect
    const answers = new Map<NodeId, NodeAnswer>()
    const onAnswer = (answer: NodeAnswer): void => {
      answers.set(answer.node, answer)
      if (answers.size < nodes.length) return
      this.#done(effect, {
        answers: limitTotalSize(nodes.map((node) => answers.get(node) as NodeAnswer))
      })
    }
    if (nodes.length === 0) this.#done(effect, { answers: [] })
    const request: ClientRequest = {
      op: 'get',
      key,
      ...defined({ payload: call.payload }),
      alone: true
    }
    for (const node of nodes) {
      if (node === this.#init.self) onAnswer({ node, failure: OWN_NODE })
      else if (silent.includes(node)) onAnswer({ node, failure: SILENT })
      else
        copies.ask(node, request, this.#callerOf(effect), (response) =>
          onAnswer(answerOf(node, key, response))
        )
    }
  }

  #callerOf({ key, depth }: CallEffect): Caller {
    return { id: this.#init.self, object: key, depth }
  }

  #done({ turn, call }: CallEffect, answer: CallAnswer): void {
    this.#init.called(turn, { id: call.id, ok: true, answer })
  }

  #failed({ turn, call }: CallEffect, failure: Failure): void {
    this.#init.called(turn, { id: call.id, ok: false, failure })
  }
}

function requestOf({ call }: CallEffect): ClientRequest {
  const { type, key, payload, value = NOTHING } = call
  // A handler cannot send code. If there were no object, its put would create a plain value that no
  // handler ever sees. So the put only updates.
  if (type === 'put') return { op: 'put', key, value, update: true }
  return {
    op: type === 'delete' ? type : 'get',
    key,
    ...(payload === undefined ? {} : { payload })
  }
}

function answerTo(response: ClientResponse): CallAnswer {
  if (!response.ok || response.op === 'inspect') return { value: NOTHING }
  if (response.op === 'put') return { value: response.value ?? NOTHING }
  if (response.op === 'delete') return { value: response.dots.length === 0 ? NO : YES }
  const value = replyOf(response)
  return value === undefined ? { absent: true } : { value }
}

/** The latest version's reply. Undefined if there is no object. */
function replyOf(response: ClientResponse): Uint8Array | undefined {
  return response.ok && response.op === 'get' ? response.replies.at(-1)?.value : undefined
}

/**
 * The response's failure, if any. Conflicting versions count as a failure too, because a handler
 * can receive only one value.
 */
function failureOf(key: Key, response: ClientResponse): Failure | undefined {
  if (!response.ok) return response.failure
  const hasNoValue = response.op === 'get' && isConflict(response.replies)
  return hasNoValue ? conflictAt(encodeContext(key, response.context)) : undefined
}

function answerOf(node: NodeId, key: Key, response: ClientResponse): NodeAnswer {
  const failure = failureOf(key, response)
  if (failure !== undefined) return { node, failure }
  const value = replyOf(response)
  return value === undefined ? { node, failure: NO_COPY } : { node, value }
}

/**
 * The handler gets all answers as one value, so together they must not exceed the size limit of a
 * value.
 */
function limitTotalSize(answers: readonly NodeAnswer[]): NodeAnswer[] {
  let bytesLeft = VALUE_BYTES
  return answers.map((answer) => {
    if (!('value' in answer)) return answer
    bytesLeft -= answer.value.length
    return bytesLeft >= 0 ? answer : { node: answer.node, failure: ANSWERS_TOO_LARGE }
  })
}

const NOTHING = encodeValue(null)
const YES = encodeValue(true)
const NO = encodeValue(false)

const OWN_NODE: Failure = {
  code: 'OWN_NODE',
  message: 'this node runs the handler, which has `local`'
}
const SILENT: Failure = {
  code: 'TIMEOUT',
  message: 'the node has not answered lately, and was not asked'
}
const NO_COPY: Failure = { code: 'NOT_FOUND', message: 'the node has no copy of the object' }
const ANSWERS_TOO_LARGE: Failure = {
  code: 'VALUE_TOO_LARGE',
  message: `the answers of all nodes together take more than ${VALUE_BYTES} bytes`
}
