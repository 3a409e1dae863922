// Simulated clients. Most send a request, wait for the answer, pause, and send the next one. Each put writes a text that no other put
// writes (check/tags.ts), so that the checkers can follow it. Others watch an object.
import {
  type ClientRequest,
  type ClientResponse,
  encodeValue,
  type Key,
  type Millis,
  type NodeId,
  PLAIN_VALUE_BYTES,
  type PutRequest,
  type VersionVector
} from '@halley/model'
import type { WatchCursor } from '@halley/request-path'
import type { ClientPlan, ClientStep, KeyPlan, WatcherPlan } from '../plan/plan.ts'
import { EPOCH_MS } from '../world/clock.ts'
import { COLLECTING, PASSWORD, sourceOf } from '../world/programs.ts'
import { sign } from '../world/users.ts'
import type { World } from '../world/world.ts'
import { callWithRetries } from './retries.ts'

export class Client {
  readonly #plan: ClientPlan
  readonly #keys: ReadonlyMap<Key, KeyPlan>
  readonly #world: World
  readonly #contexts = new Map<Key, VersionVector>()
  #next = 0
  #busy = false

  constructor(plan: ClientPlan, keys: readonly KeyPlan[], world: World) {
    this.#plan = plan
    this.#keys = new Map(keys.map((key) => [key.key, key]))
    this.#world = world
  }

  /** Whether all requests were sent and answered. */
  get isDone(): boolean {
    return !this.#busy && this.#next >= this.#plan.steps.length
  }

  /** Sends the next request after its pause, and then all others, until `stop` is called. */
  begin(): void {
    const step = this.#plan.steps[this.#next]
    if (step !== undefined) this.#world.agenda.after(step.thinkMs, () => this.#take(step))
  }

  stop(): void {
    this.#next = this.#plan.steps.length
  }

  #take(step: ClientStep): void {
    if (this.#plan.steps[this.#next] !== step) return
    this.#next++
    this.#busy = true
    const client = this.#plan.name
    const request = this.#request(step)
    const done = (response?: ClientResponse): void => this.#done(step.key, response)
    const id = `${client}#${this.#next}`
    const signed = this.#sign(step, request, id)
    if (step.retries !== undefined)
      return callWithRetries(this.#world, { client, id, step, request, signed, done })
    const requestOptions = { caller: { id: step.node, ...signed } }
    if (!this.#world.ask(step.node, client, request, { answered: done, broken: done }, requestOptions)) done()
  }

  #sign({ proof, node, ttlMs }: ClientStep, request: ClientRequest, id: string): { proof?: string } {
    if (proof === undefined) return {}
    const user = this.#plan.name
    const at = this.#timeAt(node)
    return { proof: sign(request, { user, signer: proof === 'forged' ? 'forger' : user, id, at, ttlMs }) }
  }

  #done(key: Key, response: ClientResponse | undefined): void {
    if (response?.ok) this.#contexts.set(key, response.context)
    this.#busy = false
    this.begin()
  }

  #request(step: ClientStep): ClientRequest {
    const { op, key, knowing, tag } = step
    if (op === 'get') return tag === undefined ? { op, key } : { op, key, payload: encodeValue(tag) }
    const known = knowing ? this.#contexts.get(key) : undefined
    const context = known === undefined ? {} : { context: known }
    if (op === 'put') return { ...this.#put(step), ...context }
    // A client that knows the object also knows the password that the test object `veto` requires for a delete (../world/programs.ts).
    return { op, key, ...context, ...(knowing ? { payload: encodeValue(PASSWORD) } : {}) }
  }

  #put({ key, node, tag = '', padding, code = false, absent = false, ttlMs }: ClientStep): PutRequest {
    const { program, quorum } = this.#keys.get(key) ?? {}
    const plain = padding === undefined ? tag : [tag, new Uint8Array(padding)]
    const state = program === undefined ? plain : COLLECTING.has(program) ? { items: [tag] } : { tag }
    return {
      op: 'put',
      key,
      value: encodeValue(state, 'the value', PLAIN_VALUE_BYTES),
      ...(code && program !== undefined ? { code: sourceOf(program) } : {}),
      ...(quorum === undefined ? {} : { quorum }),
      ...(absent ? { conditions: { noneMatch: '*' } } : {}),
      ...(ttlMs === undefined ? {} : { expiresAt: this.#timeAt(node) + ttlMs })
    }
  }

  /** The node's wall clock. If the node has not joined yet, a retry takes the request to another one. */
  #timeAt(node: NodeId): Millis {
    return this.#world.hosts.get(node)?.reading ?? EPOCH_MS + Math.floor(this.#world.agenda.now)
  }
}

/** A client that watches an object at one node, and reconnects when the node is back. */
export class Watching {
  readonly #plan: WatcherPlan
  readonly #world: World
  readonly #name: string
  #seen: WatchCursor | undefined

  constructor(plan: WatcherPlan, name: string, world: World) {
    this.#plan = plan
    this.#name = name
    this.#world = world
  }

  begin(): void {
    const { node, key } = this.#plan
    const { trace, agenda } = this.#world
    const again = (): void => {
      // A new connection begins with an ordinary get.
      this.#seen = undefined
      agenda.after(RECONNECT_MS, () => this.begin())
    }
    const shown = (seen: WatchCursor): void => {
      trace.add(node, { type: 'shown', watcher: this.#name, key, response: seen.response })
      this.#seen = seen
      this.begin()
    }
    const id = this.#world.watch(node, { op: 'get', key }, this.#seen, { shown, broken: again })
    if (id === undefined) again()
  }
}

const RECONNECT_MS = 1_000
