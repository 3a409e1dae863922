// Long polling: this node's clients that wait for a later reply from an object. A get may carry a
// capability, which is the right to answer this client once. The object may keep it. If the get's
// handler returns nothing, the client waits until the object replies in a later event, at any of
// its replicas.
//
//   asked ──► the response has a value ──► answered at once
//     └─────► the response is empty ───► waiting ──► the first reply ──► answered
//                                           └──► its time is over ──► NO_REPLY
//
// A reply may arrive before the response, because both are sent when the event's write is durable.
// Then it is kept until the response comes.
//
// Replicas may use a capability several times, or forge one. This node's own table decides: each
// capability is accepted once, for the object that it was made for, from a node that is responsible
// for that object.

import {
  type Cancel,
  type Counts,
  type Deadline,
  Deadlines,
  LruMap,
  type Millis
} from '@halley/basics'
import {
  awaitsLateReply,
  type ClientRequest,
  type ClientResponse,
  type EncodedValue,
  type Failure,
  isOrdered,
  issuerOf,
  type Key,
  type Message,
  type NodeId,
  Quota,
  type Reply,
  type Source,
  sourceOf
} from '@halley/model'
import type { ObjectsEffect } from '@halley/objects'
import type { Replication } from '@halley/replication'
import type { REPLY_COUNTS } from '../counts.ts'

export interface RepliesOptions {
  /** Clients of this node that may wait for a later reply at a time. Further ones get BUSY. */
  readonly waitingClients: number
}

export const REPLIES_DEFAULTS: RepliesOptions = { waitingClients: 10_000 }

export interface RepliesInit {
  readonly self: NodeId
  readonly options: RepliesOptions
  readonly replication: Pick<Replication, 'nodesOf'>
  readonly counts: Pick<Counts<keyof typeof REPLY_COUNTS>, 'add'>
  readonly send: (to: NodeId, message: Message) => void
  readonly answer: (client: number, response: ClientResponse) => void
}

/** A client that may get a later reply. */
interface WaitingClient {
  readonly client: number
  readonly source: Source
  readonly key: Key
  readonly capability: string
  /** The response to the get, whose handler returned nothing. */
  response?: ClientResponse
  /** The reply, if it came before the response. */
  data?: EncodedValue
  /** The client's wait has timed out, but the response has not arrived. */
  isOver: boolean
  readonly cancel: Cancel
}

/** Used capabilities that are remembered, to tell a repeated reply from a forged one. */
const USED_REMEMBERED = 10_000

export class Replies {
  readonly #init: RepliesInit
  readonly #quota: Quota
  readonly #byClient = new Map<number, WaitingClient>()
  readonly #byCapability = new Map<string, WaitingClient>()
  readonly #used = new LruMap<string, true>(USED_REMEMBERED)
  readonly #deadlines = new Deadlines<number>()

  constructor(init: RepliesInit) {
    this.#init = init
    this.#quota = new Quota(init.options.waitingClients)
  }

  /**
   * A client sends a get, and may wait for a later reply. Returns the failure to answer with if too
   * many wait.
   */
  expect(
    client: number,
    { key }: ClientRequest,
    capability: string,
    until: Millis,
    address?: string
  ): Failure | undefined {
    const { waitingClients } = this.#init.options
    const source = sourceOf(address)
    if (!this.#quota.admits(source)) {
      const message = `${this.#byClient.size} clients wait for replies at this node; try again later`
      return { code: 'BUSY', message, details: { allowed: waitingClients } }
    }
    const cancel = this.#deadlines.set(until, 'a client waits for a reply', client)
    const waiter: WaitingClient = { client, source, key, capability, isOver: false, cancel }
    this.#quota.add(source, 1)
    this.#byClient.set(client, waiter)
    this.#byCapability.set(capability, waiter)
    return undefined
  }

  /**
   * The response to a request. Returns what to answer the client; undefined if it waits for a later
   * reply.
   */
  responded(client: number, response: ClientResponse): ClientResponse | undefined {
    const waiter = this.#byClient.get(client)
    if (waiter === undefined) return response
    if (!awaitsLateReply(response)) return this.#end(waiter, response)
    if (waiter.data !== undefined) return this.#end(waiter, withReply(response, waiter.data))
    if (waiter.isOver) return this.#endWithoutReply(waiter)
    waiter.response = response
    return undefined
  }

  /**
   * An event at this node replies to earlier callers. Each reply goes to the node whose client it
   * is for.
   */
  send({ key, replies }: ObjectsEffect & { type: 'reply' }, now: Millis): void {
    const { self, send } = this.#init
    for (const { capability, data } of replies) {
      const issuer = issuerOf(capability)
      this.#init.counts.add('repliesSent')
      if (issuer === self) this.#accept(key, capability, data)
      else if (issuer === undefined) this.#init.counts.add('repliesUnknown')
      else send(issuer, { type: 'reply', id: now, key, capability, data })
    }
  }

  /** An object at another node replies to a client of this node. */
  received(
    from: NodeId,
    { key, capability, data }: Message & { type: 'reply' },
    now: Millis
  ): void {
    // The leader of an ordered object need not be among the key's nodes. Only the object has been
    // given the capability.
    if (!this.#byCapability.has(capability) || isOrdered(key))
      return this.#accept(key, capability, data)
    this.#init.replication.nodesOf(key, now, (list) => {
      if (list.includes(from)) this.#accept(key, capability, data)
      else this.#init.counts.add('repliesForeign')
    })
  }

  deadline(): Deadline | undefined {
    return this.#deadlines.next()
  }

  tick(now: Millis): void {
    for (const client of this.#deadlines.due(now)) {
      const waiter = this.#byClient.get(client)
      if (waiter === undefined) continue
      waiter.isOver = true
      if (waiter.response !== undefined) this.#init.answer(client, this.#endWithoutReply(waiter))
    }
  }

  #accept(key: Key, capability: string, data: EncodedValue): void {
    const { counts, answer } = this.#init
    const waiter = this.#byCapability.get(capability)
    if (waiter === undefined) {
      const isUsed = this.#used.get(capability) === true
      return counts.add(isUsed ? 'repliesRepeated' : 'repliesUnknown')
    }
    if (waiter.key !== key) return counts.add('repliesForeign')
    if (waiter.data !== undefined) return counts.add('repliesRepeated')
    counts.add('repliesTaken')
    waiter.data = data
    const { response, client } = waiter
    if (response !== undefined) answer(client, this.#end(waiter, withReply(response, data)))
  }

  #endWithoutReply(waiter: WaitingClient): ClientResponse {
    this.#init.counts.add('repliesMissed')
    return this.#end(waiter, NO_REPLY)
  }

  #end(waiter: WaitingClient, response: ClientResponse): ClientResponse {
    const { client, capability, cancel } = waiter
    cancel()
    if (this.#byClient.delete(client)) this.#quota.add(waiter.source, -1)
    this.#byCapability.delete(capability)
    this.#used.set(capability, true)
    return response
  }
}

function withReply(response: ClientResponse, value: EncodedValue): ClientResponse {
  if (!response.ok || response.op !== 'get') return response
  const { dot } = response.replies.at(-1) as Reply
  return { ...response, replies: [{ value, dot }] }
}

const NO_REPLY: ClientResponse = {
  ok: false,
  failure: {
    code: 'NO_REPLY',
    message: 'the object took the get, and sent no reply within the waiting time'
  }
}
