// Simulated clients. Most send a request, wait for the answer, pause, and send the next one. Each
// put writes a text that no other put writes (check/tags.ts), so that the checkers can follow it.
// Others watch an object.

import { defined, type Millis } from '@halley/basics'
import {
  type ClientRequest,
  type ClientResponse,
  EMPTY_VECTOR,
  encodeValue,
  type Failure,
  type Key,
  type NodeId,
  PLAIN_VALUE_BYTES,
  type PutRequest,
  type VersionVector
} from '@halley/model'
import type { WatchCursor } from '@halley/node/cores'
import type { ClientPlan, ClientStep, KeyPlan, Plan } from '../plan/plan.ts'
import { EPOCH_MS } from '../world/clock.ts'
import { COLLECTING, PASSWORD, REHEARSED, sourceOf } from '../world/programs.ts'
import { sign } from '../world/users.ts'
import type { World } from '../world/world.ts'
import { type Call, callWithRetries } from './retries.ts'

/** Takes the steps of a client's plan, one at a time. */
export abstract class PlannedClient {
  protected readonly own: ClientPlan
  protected readonly world: World
  #next = 0
  #isBusy = false

  constructor(own: ClientPlan, world: World) {
    this.own = own
    this.world = world
  }

  /** Whether all requests were sent and answered. */
  get isDone(): boolean {
    return !this.#isBusy && this.#next >= this.own.steps.length
  }

  /** Takes the next step after its pause, and then all others, until `stop` is called. */
  begin(): void {
    this.#isBusy = false
    const step = this.own.steps[this.#next]
    if (step === undefined) return
    this.world.agenda.after(step.thinkMs, () => {
      if (this.own.steps[this.#next] !== step) return
      const at = this.#next++
      this.#isBusy = true
      this.take(step, `${this.own.name}#${at + 1}`, at)
    })
  }

  stop(): void {
    this.#next = this.own.steps.length
  }

  /**
   * Sends the request of step number `at`, and calls `begin` when it is over. `id` is unique in the
   * run.
   */
  protected abstract take(step: ClientStep, id: string, at: number): void

  /** The step's signature, if it has one. */
  protected proofOf(
    { proof, node, ttlMs }: ClientStep,
    request: ClientRequest,
    id: string
  ): { proof?: string } {
    if (proof === undefined) return {}
    const user = this.own.name
    const at = this.timeAt(node)
    return {
      proof: sign(request, { user, signer: proof === 'forged' ? 'forger' : user, id, at, ttlMs })
    }
  }

  /**
   * The node's wall clock, or the true time if the node has not joined yet. A request to such a
   * node fails, and its retry goes to another one.
   */
  protected timeAt(node: NodeId): Millis {
    return this.world.hosts.get(node)?.reading ?? EPOCH_MS + Math.floor(this.world.agenda.now)
  }
}

/**
 * A client of always-writable objects. It reacts to some failures as a program would, with a second
 * request:
 *
 *   an update finds no object                       it creates the object
 *   an update cannot tell whether there is one      it writes anyway: the code, or else a plain
 *                                                   value
 *   a put of code finds an object                   it updates that
 *   only the creator may delete or deploy           it asks the creator's node
 */
export class Client extends PlannedClient {
  readonly #keys: readonly KeyPlan[]
  readonly #contexts = new Map<Key, VersionVector>()
  /** The keys under which this client's last answer has shown an object. */
  readonly #taken = new Set<Key>()

  constructor(own: ClientPlan, keys: readonly KeyPlan[], world: World) {
    super(own, world)
    this.#keys = keys
  }

  protected take(step: ClientStep, id: string): void {
    const request = this.#request(step)
    this.#send(step, id, request, (response) => {
      const second =
        response?.ok === false ? this.#secondRequest(step, request, response.failure) : undefined
      if (second === undefined) this.begin()
      else this.#send(second.step, `${id}b`, second.request, () => this.begin())
    })
  }

  #send(
    { ttlMs, ...rest }: ClientStep,
    id: string,
    request: ClientRequest,
    then: Call['done']
  ): void {
    const client = this.own.name
    // The step's lifetime goes into the signature and the retries only if this request has one. An
    // update has none.
    const step = 'expiresAt' in request ? { ...rest, ...defined({ ttlMs }) } : rest
    const done = (response?: ClientResponse): void => {
      if (response?.ok && !step.dry) this.#note(step.key, response)
      then(response)
    }
    const signed = this.proofOf(step, request, id)
    if (step.retries !== undefined)
      return callWithRetries(this.world, { client, id, step, request, signed, done })
    const requestOptions = { caller: { id: step.node, ...signed } }
    if (
      !this.world.ask(step.node, client, request, { answered: done, broken: done }, requestOptions)
    )
      done()
  }

  #note(key: Key, response: ClientResponse & { ok: true }): void {
    this.#contexts.set(key, response.context)
    const isTaken = response.op === 'get' ? response.replies.length > 0 : response.op === 'put'
    if (isTaken) this.#taken.add(key)
    else this.#taken.delete(key)
  }

  #request(step: ClientStep): ClientRequest {
    const { op, key, knowing, tag } = step
    if (op === 'get')
      return tag === undefined ? { op, key } : { op, key, payload: encodeValue(tag) }
    if (step.dry)
      return { op: 'put', key, over: 'rehearse', conditions: {}, code: sourceOf(REHEARSED) }
    if (step.deploys !== undefined)
      return {
        op: 'put',
        key,
        over: 'deploy',
        update: true,
        conditions: {},
        code: sourceOf(step.deploys)
      }
    if (op === 'put') return this.#put(step, this.#firstKindOf(step))
    const context = knowing ? this.#contexts.get(key) : undefined
    // A client that knows the object also knows the password that the test object `veto` requires
    // for a delete (../world/programs.ts).
    return {
      op,
      key,
      ...defined({ context }),
      ...(knowing ? { payload: encodeValue(PASSWORD) } : {})
    }
  }

  #firstKindOf({ key, code, absent }: ClientStep): PutKind {
    if (this.#planOf(key).program === undefined) return 'value'
    if (absent) return code ? 'code' : 'value'
    return code && !this.#taken.has(key) ? 'code' : 'update'
  }

  /** The reaction to a failure, by the table above the class. Undefined if there is none. */
  #secondRequest(
    step: ClientStep,
    first: ClientRequest,
    { code, details }: Failure
  ): { step: ClientStep; request: ClientRequest } | undefined {
    if (first.op === 'delete' || (first.op === 'put' && first.over !== undefined)) {
      const creator = code === 'REFUSED' ? details?.owner : undefined
      return typeof creator === 'string'
        ? { step: { ...step, node: creator }, request: { ...first } }
        : undefined
    }
    if (first.op !== 'put') return undefined
    // The first request may still take effect, so this one has a tag of its own.
    const put = (kind: PutKind) => ({
      step,
      request: this.#put({ ...step, tag: `${step.tag}b` }, kind)
    })
    if (first.update && code === 'NOT_FOUND') return put('code')
    if (first.update && code === 'READ_QUORUM_UNMET') return put(step.code ? 'code' : 'value')
    // A refusal that names no handler is the node's own: the key has an object already.
    const isTaken = first.code !== undefined && code === 'REFUSED' && details?.handler === undefined
    return isTaken ? put('update') : undefined
  }

  #put(
    { key, node, tag = '', padding, knowing, replaces, absent, ttlMs }: ClientStep,
    kind: PutKind
  ): PutRequest {
    const { program, quorum } = this.#planOf(key)
    const plain = padding === undefined ? tag : [tag, new Uint8Array(padding)]
    const state =
      program === undefined ? plain : COLLECTING.has(program) ? { items: [tag] } : { tag }
    const known = knowing ? this.#contexts.get(key) : undefined
    // Dynamo's put has a context, even if its client knows nothing.
    const context = replaces ? undefined : kind === 'value' ? (known ?? EMPTY_VECTOR) : known
    return {
      op: 'put',
      key,
      value: encodeValue(state, 'the value', PLAIN_VALUE_BYTES),
      ...defined({ quorum, context }),
      ...(kind === 'code' && program !== undefined && { code: sourceOf(program) }),
      ...(kind === 'update' && { update: true }),
      ...(absent && { conditions: { noneMatch: '*' } }),
      // An update cannot change the object's lifetime.
      ...(ttlMs !== undefined && kind !== 'update' && { expiresAt: this.timeAt(node) + ttlMs })
    }
  }

  #planOf(key: Key): KeyPlan {
    return this.#keys.find((one) => one.key === key) ?? { key }
  }
}

/**
 * What a put brings: a plain value, the code and the first state of an object, or a value for its
 * onUpdate.
 */
type PutKind = 'value' | 'code' | 'update'

const RECONNECT_MS = 1_000

/**
 * Starts the plan's watchers, w0, w1 and so on. Each watches an object at one node, and reconnects
 * when the node is back.
 */
export function beginWatching({ watchers }: Plan, world: World): void {
  for (const [at, { node, key }] of watchers.entries()) {
    const watch = (seen?: WatchCursor): void => {
      if (world.watch(node, { op: 'get', key }, seen, { shown, broken }) === undefined) broken()
    }
    const shown = (seen: WatchCursor): void => {
      world.trace.add(node, { type: 'shown', watcher: `w${at}`, key, response: seen.response })
      watch(seen)
    }
    // After a reconnect the watcher passes no last state, so it is shown the current one.
    const broken = (): void => void world.agenda.after(RECONNECT_MS, watch)
    watch()
  }
}
