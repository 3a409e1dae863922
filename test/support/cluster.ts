// Whole nodes in the simulator's world, for tests that name each node's role. Every key has the
// same preference list, versions are named after their node (a1, b1), and handlers are plain
// functions. There is no anti-entropy, so a copy arrives only by the path under test.
//
//   const cluster = new Cluster('ABCD')
//   cluster.put('A', 'k', 'x')                 a client of A puts; every key's preference list is
//                                              A, B, C, D
//   cluster.kill('B')                          messages to B are lost, and its peers are told
//   cluster.get('C', 'k')                      → the response
import assert from 'node:assert/strict'
import {
  type Caller,
  type ClientRequest,
  type ClientResponse,
  decodeRecord,
  decodeValue,
  encodeRecord,
  encodeValue,
  isEmptyRecord,
  type Key,
  type Message,
  NO_USAGE,
  type NodeId,
  type ObjectRecord,
  type PutRequest,
  type Value
} from '@halley/model'
import {
  type Input,
  Node,
  type NodeInit,
  type NodeOptions,
  type WatchCursor
} from '@halley/node/cores'
import type { Invocation, Outcome } from '@halley/objects'
import { actor } from '../../packages/dht/model/test/words.ts'
import type { NodeLike } from '../../packages/measuring/simulator/src/world/host.ts'
import { PerfectWorld } from './world.ts'

export interface ClusterOptions extends Partial<NodeOptions> {
  /** Runs a handler. The default accepts everything and answers a get with nothing. */
  readonly handlers?: (invocation: Invocation, node: NodeId) => Partial<Outcome>
}

const UNCHANGED: Outcome = {
  ok: true,
  decision: 'keep',
  state: encodeValue({}),
  stateChanged: false,
  local: encodeValue({}),
  localChanged: false,
  deleteSelf: false,
  handlers: [],
  usage: NO_USAGE
}

export class Cluster {
  /** The preference list of every key. `placementChanged` changes it. */
  list: readonly NodeId[]
  /** How long it takes to find a preference list. */
  lookupMs = 0
  /** Everything that was sent, as `A>B write`. */
  readonly traffic: string[] = []
  /** The values that watchers were shown. */
  readonly seen: Value[] = []
  #lastSeen: WatchCursor | undefined
  readonly #world: PerfectWorld
  readonly #responses = new Map<number, ClientResponse>()
  #nextRequest = 1

  constructor(names: string, { handlers, ...options }: ClusterOptions = {}) {
    this.list = [...names]
    this.#world = new PerfectWorld({
      options,
      time: 1_000,
      build: (init) => this.#build(init),
      handle: (node, asked, yielded) =>
        yielded({ ...UNCHANGED, ...handlers?.(asked as Invocation, node) } as Outcome),
      onEvent: (event) => {
        if (event.type === 'sent')
          this.traffic.push(`${event.node}>${event.to} ${event.message.type}`)
        if (event.type !== 'answered') return
        assert.ok(!this.#responses.has(event.call), 'a request is answered once')
        this.#responses.set(event.call, event.response)
      }
    })
    this.#world.addAll(names)
    this.settle()
    // Nodes ask for each other's time when they connect.
    this.traffic.length = 0
  }

  // ── clients ──

  put(
    at: NodeId,
    key: Key,
    value: Value,
    options: Partial<Omit<PutRequest, 'op' | 'key' | 'value'>> = {}
  ): ClientResponse {
    return this.request(at, { op: 'put', key, value: encodeValue(value), ...options })
  }

  get(at: NodeId, key: Key): ClientResponse {
    return this.request(at, { op: 'get', key })
  }

  delete(at: NodeId, key: Key): ClientResponse {
    return this.request(at, { op: 'delete', key })
  }

  /** Returns the response. Time passes only if the request has to wait. */
  request(at: NodeId, request: ClientRequest, caller?: Caller): ClientResponse {
    const id = this.begin(at, request, caller)
    this.#world.pass(60_000, () => this.#responses.has(id))
    return this.response(id)
  }

  /** Queues the request, and returns its id for `response`. */
  begin(at: NodeId, request: ClientRequest, caller: Caller = { id: at }): number {
    const id = this.#nextRequest++
    this.feed(at, { type: 'client.request', id, request, caller })
    return id
  }

  /**
   * A client waits for a state of the object that it has not seen. What it gets is added to `seen`.
   */
  watch(at: NodeId, key: Key): void {
    this.#world.watch(at, { op: 'get', key }, this.#lastSeen, {
      shown: (seen) => {
        this.#lastSeen = seen
        const { response } = seen
        if (response.ok && response.op === 'get')
          this.seen.push(...response.replies.map(({ value }) => decodeValue(value)))
      },
      broken: () => {}
    })
  }

  response(id: number): ClientResponse {
    return this.#responses.get(id) ?? assert.fail(`request ${id} was not answered`)
  }

  // ── faults and time ──

  /** Delivers a message that the sender's node did not make. */
  forge(from: NodeId, to: NodeId, message: Message): void {
    this.feed(to, { type: 'message.received', from, message })
    this.settle()
  }

  kill(name: NodeId): void {
    this.#world.crash(name)
    this.settle()
  }

  /** The node comes back with its disk and nothing else. */
  restart(name: NodeId): void {
    this.#world.crash(name)
    this.#world.start(name)
    this.settle()
  }

  /** The node's inputs wait for this long. */
  pause(name: NodeId, ms: number): void {
    this.#world.host(name).stall(ms)
  }

  /** No message passes between the two, and neither is told. */
  cut(a: NodeId, b: NodeId): void {
    this.#world.links.cut(a, b)
    this.#world.links.cut(b, a)
  }

  /** No message passes in this direction, and neither is told. */
  mute(from: NodeId, to: NodeId): void {
    this.#world.links.cut(from, to)
  }

  /** The two connect again. */
  heal(a: NodeId, b: NodeId): void {
    this.#world.heal(a, b)
    this.#world.heal(b, a)
    this.settle()
  }

  breakDisk(name: NodeId, broken = true): void {
    this.#world.host(name).disk.isFull = broken
  }

  placementChanged(list: string): void {
    this.list = [...list]
    for (const name of this.#world.hosts.keys()) this.feed(name, { type: 'placement.changed' })
    this.settle()
  }

  get now(): number {
    return this.#world.now
  }

  rest(ms: number): void {
    this.#world.pass(ms)
  }

  feed(to: NodeId, input: Input, afterMs = 0): void {
    this.#world.agenda.after(afterMs, () => this.#world.host(to).take(input))
  }

  settle(): void {
    this.#world.settle()
  }

  // ── disks and load ──

  /** The record on the node's disk. @throws ModelError if a real disk could not read it back */
  held(name: NodeId, key: Key): ObjectRecord {
    return readBack(this.#world.host(name).disk.copy(key).record)
  }

  /** Record and local state on the node's disk, in hex. */
  bytes(name: NodeId, key: Key): string {
    const { record, local } = this.#world.host(name).disk.copy(key)
    const parts = [isEmptyRecord(record) ? null : encodeRecord(record), local]
    return parts.map((part) => Buffer.from(part ?? []).toString('hex')).join('/')
  }

  /** Hints on the node's disk, as `home key`. */
  hints(name: NodeId): string[] {
    const hints = this.#world.host(name).disk.hints()
    return [...hints].flatMap(([home, keys]) => [...keys].map((key) => `${home} ${key}`))
  }

  /** Operations in flight at all nodes. */
  get open(): number {
    return [...this.#world.hosts.values()]
      .flatMap(({ load }) => load ?? [])
      .reduce(
        (sum, load) => sum + load.reads + load.writes + load.routes + load.questions + load.turns,
        0
      )
  }

  #build({ self, boot, secret, options }: NodeInit): NodeLike {
    const node = new Node({ self, actor: actor(self.toLowerCase()), boot, secret, options })
    return {
      step: (input, now, wall) => {
        // A node that has no index does no anti-entropy.
        if (input.type === 'storage.indexed' || input.type === 'placement.neighbours') return []
        if (input.type === 'storage.loaded') readBack(input.copy.record)
        const effects = node.step(input, now, wall)
        for (const effect of effects)
          if (effect.type === 'placement.find')
            this.feed(
              self,
              { type: 'placement.found', key: effect.key, list: this.list },
              this.lookupMs
            )
        return effects.filter(({ type }) => type !== 'placement.find')
      },
      deadline: () => node.deadline(),
      get load() {
        return node.load
      }
    }
  }
}

function readBack(record: ObjectRecord): ObjectRecord {
  return decodeRecord(encodeRecord(record))
}
