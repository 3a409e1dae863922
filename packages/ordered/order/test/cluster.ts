// A cluster of Order cores in memory (three by default), with perfect links and disks, for tests
// that need to reach between them. Faults and timing are the simulator's subject. A stand-in for
// the objects core stores each put as it is, and counts messages.

import assert from 'node:assert/strict'
import type { ClockSample } from '@halley/basics'
import {
  type ClientRequest,
  type ClientResponse,
  type Code,
  encodeValue,
  type Failure,
  NO_USAGE,
  type NodeId,
  orderedKey,
  type Sending,
  type Span
} from '@halley/model'
import type { Change, Disk, Pair } from '../src/disk/journal.ts'
import type { GroupSet } from '../src/disk/layout.ts'
import type { GroupMessage } from '../src/group-messages.ts'
import type { IndexCatalog } from '../src/indexes/format.ts'
import type { OrderedEvent } from '../src/objects/run.ts'
import { ORDER_DEFAULTS, type OrderOptions } from '../src/options.ts'
import { Order } from '../src/order.ts'
import { decodePacket, encodePackets } from '../src/wire/group-messages.ts'
import { plainMessage } from './plain-entries.ts'

/**
 * The limits of packages/dht/storage, which this package may not import. A key needs room for the
 * node's prefix.
 */
const STORAGE = { changes: 10_000, keyBytes: 1_500, valueBytes: 9 * 1024 * 1024 }

export class MapDisk implements Disk {
  readonly values = new Map<string, Uint8Array>()
  /** Keys that scans leave out. */
  hidden: RegExp | undefined

  read(key: string): Uint8Array | undefined {
    return this.values.get(key)
  }

  scan({ after, before, reverse = false }: Span): Pair[] {
    return [...this.values]
      .filter(([key]) => key > after && key < before && !this.hidden?.test(key))
      .sort(([a], [b]) => (a < b === reverse ? 1 : -1))
  }

  /** Fails on a write that the storage would reject. */
  apply(changes: readonly Change[]): void {
    assert.ok(changes.length <= STORAGE.changes)
    for (const [key, value] of changes) {
      assert.ok(
        key.length < STORAGE.keyBytes && Buffer.from(key, 'latin1').toString('latin1') === key,
        key
      )
      assert.ok(value === null || (value.length > 0 && value.length <= STORAGE.valueBytes))
      if (value === null) this.values.delete(key)
      else this.values.set(key, value)
    }
  }
}

export const NODES: readonly NodeId[] = ['a', 'b', 'c']

export const BORN = '0'.repeat(16)

/** Each put of this key sends a webhook. */
export const SENDER = orderedKey('sender')

const SENDING: Sending = {
  sends: [{ kind: 'webhook', to: 'shop', method: 'GET', content: encodeValue({ path: '' }) }],
  isInstance: false,
  wantsAnswers: false,
  allowance: 0
}

const OPTIONS: OrderOptions = {
  ...ORDER_DEFAULTS,
  orderedGroups: 1,
  placement: 'xor',
  quorum: { n: 3, r: 2, w: 2 },
  requestTimeoutMs: 8_000,
  ownerStorageBytes: 1e9,
  storageBytes: 1e9
}

/** Far more messages and writes than one moment has, unless the nodes keep each other busy. */
const STEPS_AT_ONCE = 20_000

export class Cluster {
  now = 0
  /** Added to the wall clocks of all nodes. */
  aheadMs = 1_900_000_000_000
  /** Added to the wall clocks of single nodes. */
  readonly skews = new Map<NodeId, number>()
  groupSet: GroupSet | undefined
  /** The indexes that the classes declare, as all nodes see them. */
  indexes: IndexCatalog | undefined
  /** The nodes that do not notice time passing. */
  readonly paused = new Set<NodeId>()
  /** The nodes that have left the ring. */
  readonly left = new Set<NodeId>()
  /** The nodes that have not yet proved that they are likely to stay. */
  readonly unproved = new Set<NodeId>()
  /** The nodes whose settings differ from those of most others. */
  readonly misfits = new Set<NodeId>()
  /** The nodes that may have lost a pledge, because their database has been replaced. */
  readonly forgetful = new Set<NodeId>()
  /** The nodes whose disks refuse every write. */
  readonly readOnly = new Set<NodeId>()
  /** Whether the nodes are strangers to each other. */
  isOpen = false
  /** The nodes that consider themselves trusted, as one with modified code would. */
  modified: readonly NodeId[] = []
  /** The nodes that every `--allow-export` names. */
  named: readonly NodeId[] = []
  listOf: (group: number) => NodeId[] = () => this.list
  /** Whether a message is lost. */
  isCut: (from: NodeId, to: NodeId, messages: readonly GroupMessage[]) => boolean = () => false
  /** Whether events wait for ever, as behind a long queue. */
  isStuck = false
  /** Stands in for the handlers of requests. */
  run = run
  /** Why the event of a message or an answer fails, if it does. */
  mailFailure: (argument: Uint8Array) => Failure | undefined = () => undefined
  /** All messages that the nodes have sent. */
  readonly sent: { readonly from: NodeId; readonly to: NodeId; readonly message: GroupMessage }[] =
    []
  readonly disks: Map<NodeId, MapDisk>
  readonly #cores = new Map<NodeId, Order>()
  readonly #options: OrderOptions
  #steps: (() => void)[] = []
  #starts = 0
  #messages = 0

  constructor(options: Partial<OrderOptions> = {}, nodes = NODES) {
    this.#options = { ...OPTIONS, ...options }
    this.disks = new Map(nodes.map((node) => [node, new MapDisk()]))
    for (const node of nodes) this.start(node)
  }

  /** The preference list of every group. */
  get list(): NodeId[] {
    return [...this.disks.keys()].filter((node) => !this.left.has(node))
  }

  /** Starts the node on its disk, in place of its earlier process. */
  start(self: NodeId, options: Partial<OrderOptions> = {}): void {
    const disk = this.disks.get(self) as MapDisk
    const samples = new Map<NodeId, ClockSample>()
    const core: Order = new Order({
      self,
      boot: 1e6 * ++this.#starts,
      secret: `${this.#starts}`,
      options: { ...this.#options, ...options },
      disk,
      placement: {
        list: (group, found) => found(this.listOf(group)),
        hasLeft: (node) => this.left.has(node),
        hasProved: (node) => !this.unproved.has(node),
        isMisfit: () => this.misfits.has(self)
      },
      electorate: () => ({ nodes: this.list, mayHaveForgotten: this.forgetful.has(self) }),
      now: () => this.now,
      wall: () => this.wall(self),
      clocks: {
        own: () => this.wall(self),
        samples,
        measure: (peer) =>
          this.#later(peer, () =>
            samples.set(peer, { wall: this.wall(peer), askedAt: this.now, heardAt: this.now })
          )
      },
      broken: assert.fail,
      indexes: () => this.indexes,
      prove: (_, caller) => caller,
      mayExport: (node) =>
        !this.isOpen ||
        this.named.includes(node) ||
        (node === self && this.modified.includes(self)),
      run: (event) => this.#later(self, () => this.#run(event)),
      onChange: () => {},
      emit: (effect) => {
        if (effect.type === 'message.send')
          this.#send(self, effect.to, effect.message.type === 'ordered' && effect.message.body)
        if (effect.type !== 'order.write') return
        this.#later(self, () => {
          if (this.readOnly.has(self)) return core.unwritten()
          disk.apply(effect.changes)
          core.written()
        })
      }
    })
    core.creationFacts = { creator: 'a', isAlone: false }
    this.#cores.set(self, core)
  }

  wall(node: NodeId): number {
    return this.now + this.aheadMs + (this.skews.get(node) ?? 0)
  }

  stop(node: NodeId): void {
    this.#cores.delete(node)
  }

  /** Gives a node an input, and lets all that follows at once happen. */
  at(node: NodeId, input: (core: Order) => void): void {
    this.#later(node, input)
    for (let count = 0; count < this.#steps.length; count++) {
      assert.ok(count < STEPS_AT_ONCE, 'the nodes do not come to rest')
      this.#steps[count]?.()
    }
    this.#steps = []
  }

  inject(from: NodeId, to: NodeId, message: GroupMessage): void {
    for (const body of encodePackets({ groupSet: this.groupSet, messages: [message] }))
      this.at(to, (core) => core.receive(from, body))
  }

  /** Lets `ms` pass in ticks of 50 ms, or less if `isDone` becomes true first. */
  pass(ms: number, isDone = (): boolean => false): void {
    for (const until = this.now + ms; this.now < until && !isDone(); this.now += 50)
      for (const node of this.disks.keys())
        if (!this.paused.has(node)) this.at(node, (core) => core.tick(this.now))
  }

  /** Waits for the answer to a question at a node. */
  answer<T>(node: NodeId, ask: (core: Order, done: (answer: T) => void) => void): T {
    const answers: T[] = []
    this.at(node, (core) => ask(core, (answer) => answers.push(answer)))
    this.pass(20_000, () => answers.length > 0)
    assert.equal(answers.length, 1)
    return answers[0] as T
  }

  /** @param id makes it a retry of an earlier request with this id, if there was one */
  request(node: NodeId, request: ClientRequest, id?: string): ClientResponse {
    const caller = {
      id: node,
      ...(id === undefined ? {} : { attempt: { id, scope: '', elapsedMs: 1 } })
    }
    return this.answer(node, (core, done) => core.request(request, caller, done))
  }

  #run(event: OrderedEvent): void {
    if (this.isStuck) return
    if (!('mail' in event.request)) return this.run(event)
    const failure = event.request.mail && this.mailFailure(event.request.mail.argument)
    if (failure !== undefined) return event.end({ ok: false, failure })
    const replies = [{ value: encodeValue(++this.#messages), dot: { actor: BORN, counter: 1 } }]
    event.end({ ok: true, op: 'get', coordinator: 'a', usage: NO_USAGE, context: {}, replies })
  }

  #send(from: NodeId, to: NodeId, body: Uint8Array | false): void {
    assert.ok(body)
    const { groupSet, messages } =
      decodePacket(body) ??
      assert.fail(
        `${from} has sent what cannot be read: ${Buffer.from(body).toString('hex', 0, 200)}`
      )
    this.groupSet ??= groupSet
    for (const message of messages) this.sent.push({ from, to, message: plainMessage(message) })
    if (!this.isCut(from, to, messages)) this.#later(to, (core) => core.receive(from, body))
  }

  #later(node: NodeId, input: (core: Order) => void): void {
    this.#steps.push(() => {
      const core = this.#cores.get(node)
      if (core === undefined) return
      input(core)
      core.flush()
    })
  }
}

/** Stands in for the objects core: stores a put's value, and treats other requests as gets. */
export function run(event: OrderedEvent): void {
  const { request } = event
  const found = event.read()
  if (request.op === 'tick') return event.end(undefined)
  if ('code' in found) return event.end({ ok: false, failure: found })
  const answered = { ok: true, coordinator: 'a', usage: NO_USAGE } as const
  const { record, quorum, at: writtenAt = 0 } = found
  if (request.op !== 'put' || request.value === undefined) {
    const replies = record.siblings.map(({ state, dot }) => ({ value: state, dot }))
    return event.end({ ...answered, op: 'get', context: record.context, replies })
  }
  const { key, value: state, expiresAt } = request
  const content = {
    kind: 'value',
    state,
    born: BORN,
    owner: 'a',
    writtenAt,
    ...(expiresAt === undefined ? {} : { expiresAt })
  } as const
  const written = event.commit({
    key,
    base: record,
    edits: [{ supersedes: [], content }],
    at: writtenAt,
    quorum,
    ...(key === SENDER && { sending: SENDING })
  })
  if ('until' in written) return written.until(() => run(event))
  if ('code' in written) return event.end({ ok: false, failure: written })
  event.end({ ...answered, op: 'put', context: written.record.context, dots: written.dots })
}

/** The event with some of its members replaced. */
export function altered(event: OrderedEvent, members: Partial<OrderedEvent>): OrderedEvent {
  return {
    request: event.request,
    caller: event.caller,
    read: () => event.read(),
    commit: (commit) => event.commit(commit),
    afterwards: (action) => event.afterwards(action),
    isBatchSound: () => event.isBatchSound(),
    end: (response) => event.end(response),
    ...members
  }
}

/** The event, with this code in every version that it writes. */
export function withCode(event: OrderedEvent, code: Code): OrderedEvent {
  return altered(event, {
    commit: ({ edits, ...rest }) =>
      event.commit({
        ...rest,
        edits: edits.map((edit) => ({ ...edit, content: { ...edit.content!, code } }))
      })
  })
}
