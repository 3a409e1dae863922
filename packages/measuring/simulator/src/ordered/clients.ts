// The simulated clients of ordered (linearizable) objects, and the history that they record for
// history.ts: when each call began and ended, and what its client learned. A client retries with
// the same id through the next node, as packages/interfaces/client does.
//
// A step is one planned request (../plan/plan.ts). Its `tag` is a text that no other step writes,
// and each object holds the tags that were written to it, its `items`. A step that is `knowing`
// sends the context that the client last saw, and one that is `matching` makes that context a
// condition. A put to an object with code (programs.ts) is an update, which appends its tag. If
// that finds no object, the client creates one in a further call, which has the condition that
// there is none (`absent`).

import type { Millis } from '@halley/basics'
import {
  bareKey,
  type ClientRequest,
  type ClientResponse,
  capabilityOf,
  decodeValue,
  encodeValue,
  type Failure,
  isOrdered,
  isTemporary,
  type Key,
  NO_USAGE,
  type NodeId,
  Numbering,
  PLAIN_VALUE_BYTES,
  sha256,
  type VersionVector
} from '@halley/model'
import { groupOf } from '@halley/node/cores'
import type { ClientPlan, ClientStep, Plan } from '../plan/plan.ts'
import { PlannedClient } from '../run/clients.ts'
import { CLASS, sourceOf } from '../world/programs.ts'
import type { Report, World } from '../world/world.ts'

/** One request of a client, with all its attempts. */
export interface Call {
  readonly id: string
  readonly step: ClientStep
  /**
   * For a conditional write: the unique text (tag) of the version that it expects. Empty if it
   * expects no object.
   */
  readonly expected?: string | undefined
  readonly start: Millis
  /** Infinite while the client does not know the outcome. */
  end: Millis
  /** The last answer that the client got. */
  response?: ClientResponse | undefined
  /** Whether all attempts were refused with the promise that nothing was done. */
  isVoid: boolean
  /** The answers to all attempts, also those that did not reach the client. */
  readonly answers: { readonly attempt: number; readonly response: ClientResponse }[]
}

/** How long a client waits for the answer to one attempt. */
const ATTEMPT_TIMEOUT_MS = 7_000
const BACKOFF_MS = 200

/** Marks a request as a call of the only simulated class. */
export const TERMS = { version: 1, hash: sha256(CLASS), mode: 'call' } as const

/** What all attempts at a call send. */
interface Sent {
  readonly request: ClientRequest
  readonly signed: { readonly proof?: string }
  /** The id that nodes get, if any. */
  readonly sentId: string | undefined
}

export class OrderedClient extends PlannedClient {
  readonly #plan: Plan
  readonly #history: Call[]
  /** What the client last saw of each plain value. */
  readonly #known = new Map<Key, { readonly context: VersionVector; readonly tag: string }>()
  readonly #session: Numbering
  /**
   * The numbers of the calls that the client has not yet declared finished in its session
   * (dht/model/src/requests/sessions.ts). It declares them finished every `markEvery` calls.
   */
  readonly #numbers: number[] = []

  constructor(own: ClientPlan, plan: Plan, world: World, history: Call[]) {
    super(own, world)
    this.#plan = plan
    this.#history = history
    this.#session = new Numbering(sha256(own.name).slice(0, 32))
  }

  protected take(step: ClientStep, id: string): void {
    if (step.listed !== undefined && isOrdered(step.key))
      return this.#readPage(step, id, step.listed)
    const { agenda, hosts } = this.world
    const known = step.knowing || step.matching ? this.#known.get(step.key) : undefined
    // A lifetime counts from the time that the nodes agree on. A node that has yet to join has no
    // host, so `timeAt` gives the true time.
    const now = hosts.get(step.node)?.agreedTime ?? this.timeAt(step.node)
    const request = this.#request(step, known?.context, now)
    const end = Number.POSITIVE_INFINITY
    const call: Call = {
      id,
      step,
      expected: known?.tag,
      start: agenda.now,
      end,
      isVoid: true,
      answers: []
    }
    this.#history.push(call)
    const sent = { request, signed: this.proofOf(step, request, id), sentId: this.#idFor(call) }
    this.#attempt(call, sent, step.node, 0)
  }

  /**
   * The id for retries. A client with `markEvery` numbers its ordered calls in a session, and gives
   * no id to one without retries or a signature.
   */
  #idFor({ id, step }: Call): string | undefined {
    const { markEvery } = this.own
    if (markEvery === undefined || !isOrdered(step.key)) return id
    if (!step.retries && step.proof === undefined) return undefined
    if (this.#numbers.length === markEvery)
      for (const number of this.#numbers.splice(0)) this.#session.finish(number)
    const numbered = this.#session.begin()
    this.#numbers.push(numbered.number)
    return numbered.id
  }

  /** Sends one attempt to `node`. A transient failure or a lost answer leads to the next node. */
  #attempt(call: Call, sent: Sent, node: NodeId, attempt: number): void {
    const [world, { name }] = [this.world, this.own]
    const { request, signed, sentId } = sent
    const { id, step, start } = call
    const { retries = 0, lostMs, ttlMs, waitMs } = step
    // The connection of the first attempt may break, so that its answer is recorded but does not
    // reach the client.
    const isLost = attempt === 0 && lostMs !== undefined
    let isOver = false
    const endAttempt = (response?: ClientResponse, wasSent = true): void => {
      if (isOver) return
      isOver = true
      call.response = response
      const didNothing = !wasSent || (response?.ok === false && !mayHaveRun(response.failure))
      if (!didNothing) call.isVoid = false
      const isFinalAnswer = response !== undefined && !isTransient(response)
      if (isFinalAnswer || attempt >= retries) return this.#done(call)
      const nodes = this.#plan.nodes
      const next = nodes[(nodes.indexOf(node) + 1) % nodes.length] as NodeId
      world.agenda.after(attempt * BACKOFF_MS, () => this.#attempt(call, sent, next, attempt + 1))
    }
    const answered = (response: ClientResponse): void => {
      call.answers.push({ attempt, response })
      if (!isLost) endAttempt(response)
    }
    // To a node, 0 means a first attempt. So a retry adds 1, even if no simulated time has passed.
    const elapsedMs = attempt === 0 ? 0 : Math.ceil(world.agenda.now - start) + 1
    // A request that waits for a later reply (`waitMs`) has a capability, the address for that
    // reply.
    const caller = {
      id: node,
      ...(sentId && {
        attempt: { id: sentId, scope: name, elapsedMs, ...(ttlMs === undefined ? {} : { ttlMs }) }
      }),
      ...signed,
      ...(waitMs === undefined
        ? {}
        : { capability: capabilityOf(node, sha256(id + attempt).slice(0, 32)) })
    }
    const requestOptions = { caller, ...(waitMs === undefined ? {} : { waitMs }) }
    if (!world.ask(node, name, request, { answered, broken: endAttempt }, requestOptions))
      endAttempt(undefined, false)
    else world.agenda.after(isLost ? lostMs : ATTEMPT_TIMEOUT_MS, endAttempt)
  }

  #done(call: Call): void {
    const { step, response } = call
    if (response !== undefined && isDecision(response)) call.end = this.world.agenda.now
    if (response?.ok) {
      const tag = response.op === 'get' ? itemsOf(response)?.[0] : step.tag
      this.#known.set(step.key, { context: response.context, tag: tag ?? '' })
    }
    const foundNoObject =
      response?.ok === false && response.failure.code === 'NOT_FOUND' && step.op === 'put'
    if (foundNoObject) this.take({ ...step, tag: `${step.tag}b`, absent: true }, `${call.id}b`)
    else this.begin()
  }

  #request(step: ClientStep, context: VersionVector | undefined, at: Millis): ClientRequest {
    const { op, key, tag = '', padding, ttlMs } = step
    if (op === 'get') return tag === '' ? { op, key } : { op, key, payload: encodeValue(tag) }
    const condition =
      context && (step.matching ? { conditions: { match: [context] } } : { context })
    if (op === 'delete') return { op, key, ...condition }
    const program = this.#plan.keys.find((one) => one.key === key)?.program
    if (program === CLASS)
      return {
        op: 'call',
        key,
        payload: encodeValue(step.flaw ? [tag, step.flaw] : [tag]),
        instance: TERMS
      }
    const value = {
      items: [tag],
      ...(padding === undefined ? {} : { padding: new Uint8Array(padding) })
    }
    return {
      op,
      key,
      value: encodeValue(value, 'the value', PLAIN_VALUE_BYTES),
      ...(program !== undefined && (step.absent ? { code: sourceOf(program) } : { update: true })),
      ...(step.absent ? { conditions: { noneMatch: '*' } } : condition),
      ...(ttlMs === undefined ? {} : { expiresAt: at + ttlMs })
    }
  }

  /**
   * Lists a page of the objects in the key's group. The page goes into the history as a read of
   * each key that it covers.
   */
  #readPage(step: ClientStep, id: string, limit: number): void {
    const world = this.world
    if (!world.hosts.has(step.node)) return this.begin()
    const groups = this.#plan.world.node.orderedGroups
    const group = groupOf(step.key, groups)
    const start = world.agenda.now
    const question = {
      kind: 'list',
      group,
      prefix: '',
      after: '',
      limit,
      withRecords: true
    } as const
    const told = (report: Report): void => {
      if (report.type !== 'operator.answered' || !('objects' in report.answer)) return this.begin()
      // A key that the page covers but does not list counts as read and absent. The page says
      // nothing about the keys in `unread`, or about those after `next`.
      const { objects, unread, next } = report.answer
      for (const { key } of this.#plan.keys) {
        if (!isOrdered(key) || groupOf(key, groups) !== group || unread.includes(bareKey(key)))
          continue
        const isBeyondPage =
          next !== undefined && Buffer.compare(Buffer.from(bareKey(key)), Buffer.from(next)) > 0
        if (isBeyondPage) continue
        const { context = {}, siblings = [] } =
          objects.find((one) => one.key === bareKey(key))?.record ?? {}
        const replies = siblings.map(({ state, dot }) => ({ value: state, dot }))
        const response = {
          ok: true,
          op: 'get',
          coordinator: '',
          usage: NO_USAGE,
          context,
          replies
        } as const
        this.#history.push(readCall(id, { ...step, key }, start, world.agenda.now, response))
      }
      this.begin()
    }
    world.question(step.node, { type: 'order.ask', question }, { told, broken: () => this.begin() })
  }
}

/** What a listing or a watcher has shown, as a get. */
export function readCall(
  id: string,
  { node, key }: Pick<ClientStep, 'node' | 'key'>,
  start: Millis,
  end: Millis,
  response: ClientResponse
): Call {
  const step = { thinkMs: 0, node, op: 'get', key, knowing: false } as const
  return { id, step, start, end, response, isVoid: false, answers: [] }
}

/** The items in the answer. Undefined if it shows no object. */
export function itemsOf(response: ClientResponse | undefined): readonly string[] | undefined {
  if (!response?.ok || response.op === 'inspect') return undefined
  const reply = response.op === 'get' ? response.replies[0] : response
  const state = reply?.value && decodeValue(reply.value, 'the reply', PLAIN_VALUE_BYTES)
  return (state as { readonly items?: string[] } | null | undefined)?.items
}

const REJECTIONS = ['PRECONDITION_FAILED', 'CONFLICT', 'NOT_FOUND']

/** Whether the object has decided on the request, for or against it. */
export function isDecision(response: ClientResponse): boolean {
  return response.ok || REJECTIONS.includes(response.failure.code)
}

/**
 * A node sets `details.outcome` (to 'unknown') if the request may have taken effect, or still may.
 */
function mayHaveRun({ code, details }: Failure): boolean {
  return details?.outcome !== undefined || ['TIMEOUT', 'NO_REPLY', ...REJECTIONS].includes(code)
}

/**
 * Whether a retry may get another answer. A TIMEOUT with `details.outcome` is final: the node has
 * refused to run a retry, because an earlier attempt may have run (OUTCOME_UNKNOWN in
 * dht/model/src/requests/failure.ts).
 */
function isTransient(response: ClientResponse): boolean {
  if (response.ok || response.failure.code === 'NO_REPLY') return false
  const { code, details } = response.failure
  return code === 'TIMEOUT' ? details?.outcome === undefined : isTemporary(code)
}
