// The cores of a few nodes, with disks in memory and a network that a test controls message by
// message. A key's preference list begins with the node that the key's first letter names.
import assert from 'node:assert/strict'
import { OLDEST_PEER, ownPeerVersion } from '@halley/membership'
import {
  type ClientRequest,
  type ClientResponse,
  decodeMessage,
  decodeValue,
  EMPTY_RECORD,
  encodeMessage,
  type Failure,
  type Message,
  type ObjectRecord
} from '@halley/model'
import type { Effect } from '../../src/cores/effects.ts'
import type { Input } from '../../src/cores/inputs.ts'
import { Node, type NodeInit } from '../../src/cores/node.ts'
import { NODE_DEFAULTS, type NodeOptions } from '../../src/cores/options.ts'

export interface Sent {
  readonly from: string
  readonly to: string
  readonly message: Message
}

export interface SetUp extends Pick<NodeInit, 'classOf'> {
  readonly options?: Partial<NodeOptions>
  /** The node that announces the protocol level of the previous release. */
  readonly older?: string
  /** The disks at the start. Their indexes are empty. */
  readonly disks?: Readonly<Record<string, Record<string, ObjectRecord>>>
  /** Whether the nodes believe that their indexes have missed no copy. Default: yes. */
  readonly isIndexWhole?: boolean
}

const IDS = ['A', 'B', 'C', 'D', 'E']

const DISK_FULL: Failure = { code: 'STORAGE_FAILED', message: 'the disk is full' }

export class SmallCluster {
  readonly sent: Sent[] = []
  /** The messages that `holds` has kept back. */
  readonly held: Sent[] = []
  holds: (sent: Sent) => boolean = () => false
  readonly fullDisks = new Set<string>()
  /** Each hint that was stored: the node, the home and the key. */
  readonly hints: string[] = []
  readonly #nodes = new Map<string, Node>()
  readonly #disks = new Map<string, Map<string, ObjectRecord>>()
  readonly #responses = new Map<number, ClientResponse>()
  readonly #queue: [string, Input][] = []
  #now = 1_000
  #nextId = 1

  constructor({ options, older, disks, classOf, isIndexWhole = true }: SetUp = {}) {
    for (const self of IDS) {
      const init = { self, actor: self.toLowerCase().repeat(16), boot: 4_096, secret: self }
      const own = { ...NODE_DEFAULTS, isPrivate: true, ...options }
      this.#nodes.set(self, new Node({ ...init, ...(classOf && { classOf }), options: own }))
      this.#disks.set(self, new Map(Object.entries(disks?.[self] ?? {})))
      this.feed(self, { type: 'storage.indexed', entries: [], last: true, isWhole: isIndexWhole })
    }
    for (const self of IDS)
      for (const peer of IDS.filter((id) => id !== self)) {
        const version = peer === older ? OLDEST_PEER : ownPeerVersion('1.0.0')
        this.#queue.push([self, { type: 'peer.connected', peer, version }])
      }
    this.#settle()
    this.sent.length = 0
  }

  feed(node: string, input: Input): void {
    this.#queue.push([node, input])
    this.#settle()
  }

  /** Makes the requests together. The function returns their outcomes so far: `ok`, or a code. */
  request(node: string, requests: readonly ClientRequest[]): () => (string | undefined)[] {
    const inputs = requests.map(
      (request) =>
        ({ type: 'client.request', id: this.#nextId++, request, caller: { id: node } }) as const
    )
    this.feed(node, { type: 'batch', inputs })
    const outcomeOf = (response?: ClientResponse) => (response?.ok ? 'ok' : response?.failure.code)
    return () => inputs.map(({ id }) => outcomeOf(this.#responses.get(id)))
  }

  /** Delivers the messages that were kept back, and keeps no more. */
  release(): void {
    this.holds = () => false
    for (const { from, to, message } of this.held.splice(0))
      this.feed(to, { type: 'message.received', from, message })
  }

  /** The node ends for good, and the others lose their connections to it. */
  crash(node: string): void {
    this.#nodes.delete(node)
    for (const other of this.#nodes.keys())
      this.#queue.push([other, { type: 'peer.lost', peer: node, isDisconnected: true }])
    this.#settle()
  }

  wait(ms: number): void {
    for (const end = this.#now + ms; this.#now < end;) {
      this.#now += 100
      for (const node of this.#nodes.keys()) this.feed(node, { type: 'time.reached' })
    }
  }

  count(type: Message['type']): number {
    return this.sent.filter(({ message }) => message.type === type).length
  }

  recordAt(node: string, key: string): ObjectRecord {
    return this.#disks.get(node)?.get(key) ?? EMPTY_RECORD
  }

  /** The values of the key on each disk that has it, as in `A=x B=x+y`. */
  copies(key: string): string {
    const valuesAt = (node: string) =>
      this.recordAt(node, key).siblings.map(({ state }) => decodeValue(state, 'the state'))
    const holders = IDS.filter((node) => valuesAt(node).length > 0)
    return holders.map((node) => `${node}=${valuesAt(node).join('+')}`).join(' ')
  }

  // As in the driver, a node flushes its batches when it has no more inputs.
  #settle(): void {
    for (let next = this.#queue.shift(); next !== undefined; next = this.#queue.shift()) {
      const [id, input] = next
      const isFollowed = this.#queue.some(([other]) => other === id)
      const effects = this.#nodes.get(id)?.step(input, this.#now, this.#now, isFollowed) ?? []
      for (const effect of effects) this.#perform(id, effect)
    }
  }

  #perform(node: string, effect: Effect): void {
    const answer = (input: Input) => void this.#queue.push([node, input])
    switch (effect.type) {
      case 'invariant.broken':
        return assert.fail(effect.message)
      case 'client.respond':
        assert.ok(!this.#responses.has(effect.id), 'a client is answered twice')
        return void this.#responses.set(effect.id, effect.response)
      case 'placement.find': {
        const first = IDS.indexOf(effect.key.charAt(0).toUpperCase())
        const list = [...IDS.slice(first), ...IDS.slice(0, first)]
        return answer({ type: 'placement.found', key: effect.key, list })
      }
      case 'storage.load': {
        const copy = { record: this.recordAt(node, effect.key), local: null }
        return answer({ type: 'storage.loaded', key: effect.key, copy })
      }
      case 'storage.store': {
        const { id, store } = effect
        if (this.fullDisks.has(node))
          return answer({ type: 'storage.unwritten', id, failure: DISK_FULL })
        if (store.record) this.#disks.get(node)?.set(store.key, store.record)
        this.hints.push(...store.hints.map((home) => `${node} ${home} ${store.key}`))
        return answer({ type: 'storage.written', id })
      }
      case 'message.send': {
        const message = decodeMessage(encodeMessage(effect.message).slice())
        const sent = { from: node, to: effect.to, message }
        this.sent.push(sent)
        if (this.holds(sent)) this.held.push(sent)
        else this.#queue.push([sent.to, { type: 'message.received', from: node, message }])
      }
    }
  }
}
