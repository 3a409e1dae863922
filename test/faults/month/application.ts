// The application that a cluster serves for a month. A beat is one request of each kind. Every beat
// does the same work under new keys, and everything that it creates ends within four days, so the
// cluster has no reason to grow. The ledger (ledger.ts) records what the cluster has acknowledged.
// month.ts explains shifts, and calendar.ts stages.
import type { Prng } from '@halley/basics'
import { HalleyError } from 'halley'
import type { TestNetwork, TestNode } from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'
import { HOUR, MINUTE, STAGE } from './calendar.ts'
import type { Ledger, Read } from './ledger.ts'

/**
 * The lifetimes of sessions. Some end within the same shift, some in a later one, and some between
 * two shifts.
 */
const LIFETIMES = [3 * MINUTE, 7 * HOUR, STAGE / 2, STAGE]

/** The number of keys and instances that are written again and again. */
const REGULARS = 8

/** A timer must have run at most this long after it was due, even if a fault delayed it. */
const LATE_MS = 20 * MINUTE

export const VALUE_BYTES = 100

export const WEBHOOKS = { mail: { receive: () => {} } }

// The timers have no jitter. Jitter would keep the Raft groups awake, and so double the cost of a
// shift.
const NEXT_STAGE = `{ at: Date.now() + ${STAGE} }`

const REMINDER = `export default {
  onPut() { comet.setTimer('end', { after: '2d' }) },
  onGet: () => 'waiting',
  onTimer() { comet.deleteSelf() }
}`

const IMPORTS = "import { comet, indexes } from 'halley-dht/object'"

const CLASSES = {
  // Ordered, and never deleted. It takes calls, and messages from tickets. One instance has a
  // repeating timer.
  account: `${IMPORTS}
  export default class Account {
    static senders = { credit: ['ticket'] }
    calls = 0
    credits = 0
    ticks = 0
    add() { if (this.calls === 0 && comet.id === '0') comet.setTimer('regular', { every: '2d' }); return ++this.calls }
    credit() { this.credits++ }
    read() { return { calls: this.calls, credits: this.credits } }
    onTimer() { this.ticks++ }
  }`,
  // Ordered and indexed. It stores a row, sends a message and a webhook, and deletes itself after
  // two days.
  ticket: `${IMPORTS}
  export default class Ticket {
    static indexes = indexes({ byAccount: { key: ['account'] } })
    account = ''
    open(account: string) {
      this.account = account
      comet.rows.put('opened', Date.now())
      comet.webhook('mail', { body: account })
      comet.send('account/' + account).credit()
      comet.setTimer('close', ${NEXT_STAGE})
    }
    read() { return this.account || undefined }
    onTimer() { comet.deleteSelf() }
  }`,
  // Always-writable.
  gauge: `export default class Gauge {
    highest = 0
    raise(to: number) { this.highest = Math.max(this.highest, to) }
    read() { return this.highest }
    onMerge(siblings) { this.highest = Math.max(...siblings.map(({ state }) => state.highest)) }
  }`
}

// By default a run is kept for 30 days, so their number would still be rising at the end of the
// month.
const WORKFLOW = `${IMPORTS}
export const retention = '2d'
export default async function delivery(account: string) {
  await comet.object('account', account).read()
  await comet.sleep('2d')
  return account
}`

interface Account {
  add(): number
  read(): { calls: number; credits: number }
}
interface Ticket {
  open(account: string): void
  read(): string | undefined
}
interface Gauge {
  raise(to: number): void
  read(): number
}

export interface ApplicationInit {
  readonly network: TestNetwork
  readonly ledger: Ledger
  readonly prng: Prng
  /** Workflows need a private cluster. */
  readonly hasWorkflows: boolean
}

export class Application {
  readonly #init: ApplicationInit
  /** The orders that have yet to be deleted, the oldest first. */
  readonly #orders: { readonly key: string; readonly at: number }[] = []
  #topics: readonly string[] = []
  #beat = 0

  constructor(init: ApplicationInit) {
    this.#init = init
  }

  async deploy(node: TestNode): Promise<void> {
    const sources = { ...CLASSES, ...(this.#init.hasWorkflows && { delivery: WORKFLOW }) }
    for (const [name, source] of Object.entries(sources))
      await node.classes.deploy(name, { code: await classCode(source) })
  }

  /** Makes one request of each kind, all at once, each at one of these nodes. */
  async beat(nodes: readonly TestNode[]): Promise<void> {
    const { prng, hasWorkflows } = this.#init
    const beat = this.#beat++
    const kinds = [
      this.#session,
      this.#lease,
      this.#order,
      this.#profile,
      this.#reminder,
      this.#call,
      this.#ticket
    ]
    kinds.push(this.#gauge, ...(hasWorkflows ? [this.#delivery] : []))
    await Promise.all(kinds.map((kind) => kind.call(this, prng.pick(nodes), beat)))
  }

  /** Lets every node announce a lasting topic, and a new one. */
  async announce(nodes: readonly TestNode[]): Promise<void> {
    this.#topics = ['lobby', `meeting ${this.#beat}`]
    for (const topic of this.#topics)
      for (const node of nodes)
        await this.#init.ledger.attempt(topic, () => node.topics.announce(topic))
  }

  /** Checks that the nodes find each other, and withdraws their announcements. */
  async withdraw(nodes: readonly TestNode[]): Promise<void> {
    const { ledger, prng } = this.#init
    const expect = (topic: string, peers: readonly TestNode[]) =>
      ledger.attempt(topic, async () => {
        const found = await prng.pick(nodes).topics.find(topic, { includeSelf: true })
        const ids = (list: readonly { id: string }[]) =>
          list.length === 0 ? undefined : list.map(({ id }) => id).sort()
        if (ledger.isCalm) ledger.compare(`the list of peers in ${topic}`, ids(found), ids(peers))
      })
    for (const topic of this.#topics) {
      await expect(topic, nodes)
      for (const node of nodes) await ledger.attempt(topic, () => node.topics.withdraw(topic))
      await expect(topic, [])
    }
  }

  async #session(node: TestNode, beat: number): Promise<void> {
    const { network, ledger } = this.#init
    const [key, ttl] = [`session/${beat}`, LIFETIMES[beat % LIFETIMES.length] as number]
    const value = padded(beat)
    const from = network.now
    if (
      await ledger.attempt(key, () =>
        node.as(`user ${beat}`).put(key, { value, ttl, address: addressOf(beat) })
      )
    )
      ledger.expect(key, valueAt(key), { value, until: from + ttl, goneAt: network.now + ttl })
  }

  /** Like a session, but ordered. */
  async #lease(node: TestNode, beat: number): Promise<void> {
    const { network, ledger } = this.#init
    const [key, value] = [`lease/${beat}`, padded(beat)]
    const read = async (at: TestNode) => (await at.ordered.get(key)).value
    const from = network.now
    if (await ledger.attempt(key, () => node.ordered.put(key, { value, ttl: STAGE })))
      ledger.expect(key, read, { value, until: from + STAGE, goneAt: network.now + STAGE + 1_000 })
  }

  /** Writes an order, and deletes those that are two days old. */
  async #order(node: TestNode, beat: number): Promise<void> {
    const { network, ledger } = this.#init
    const [key, value] = [`order/${beat}`, padded(beat)]
    this.#orders.push({ key, at: network.now })
    if (await ledger.attempt(key, () => node.put(key, { value })))
      ledger.expect(key, valueAt(key), { value })
    for (
      let old = this.#orders[0];
      old !== undefined && old.at <= network.now - STAGE;
      old = this.#orders[0]
    ) {
      const { key } = old
      ledger.forget(key)
      if (!(await ledger.attempt(key, () => node.delete(key)))) return
      ledger.expect(key, valueAt(key), { value: undefined })
      this.#orders.shift()
    }
  }

  /** Overwrites a key, and now and then deletes it. */
  async #profile(node: TestNode, beat: number): Promise<void> {
    const { ledger } = this.#init
    const key = `profile/${beat % REGULARS}`
    const value = beat % 5 === 0 ? undefined : padded(beat)
    ledger.forget(key)
    const isDone = await ledger.attempt(key, () =>
      value === undefined ? node.delete(key) : node.set(key, value)
    )
    // A write on the other side of a partition is concurrent with this one, and may outlive it.
    if (isDone && ledger.isCalm) ledger.expect(key, valueAt(key), { value })
  }

  async #reminder(node: TestNode, beat: number): Promise<void> {
    const key = `reminder/${beat}`
    await this.#endsAfter(
      STAGE,
      key,
      () => node.put(key, { code: REMINDER }),
      valueAt(key),
      'waiting'
    )
  }

  async #call(node: TestNode, beat: number): Promise<void> {
    const { ledger } = this.#init
    const id = String(beat % REGULARS)
    const read = async (at: TestNode) => (await at.object<Account>('account', id).read()).calls
    const account = node
      .as(`user ${beat}`)
      .object<Account>('account', id, { address: addressOf(beat) })
    const isDone = await ledger.attempt(`account/${id}`, () => account.add())
    ledger.count(`the calls of account/${id}`, read, isDone)
  }

  async #ticket(node: TestNode, beat: number): Promise<void> {
    // All tickets send to one account. A group keeps a record for each pair of receiver and sending
    // group. With many receivers, the number of these records would take months to level off.
    const account = '0'
    const ticket = (at: TestNode) => at.object<Ticket>('ticket', String(beat))
    const credits = async (at: TestNode) =>
      (await at.object<Account>('account', account).read()).credits
    const read = async (at: TestNode) => (await ticket(at).read()) ?? undefined
    const isDone = await this.#endsAfter(
      STAGE,
      `ticket/${beat}`,
      () => ticket(node).open(account),
      read,
      account
    )
    this.#init.ledger.count(`the credits of account/${account}`, credits, isDone)
  }

  async #gauge(node: TestNode, beat: number): Promise<void> {
    const { ledger } = this.#init
    const id = String(beat % REGULARS)
    const gauge = (at: TestNode) => at.object<Gauge>('gauge', id)
    ledger.forget(`gauge/${id}`)
    if (await ledger.attempt(`gauge/${id}`, () => gauge(node).raise(beat)))
      ledger.expect(`gauge/${id}`, (at) => gauge(at).read(), { value: beat })
  }

  async #delivery(node: TestNode, beat: number): Promise<void> {
    const { network, ledger } = this.#init
    const [name, account] = [`delivery/${beat}`, String(beat % REGULARS)]
    const run = (at: TestNode) => at.workflow('delivery', String(beat))
    const from = network.now
    if (!(await ledger.attempt(name, () => run(node).start(account)))) return
    const read = (at: TestNode) =>
      run(at)
        .status()
        .then(({ state }) => state, unlessUnknown)
    const times = {
      since: network.now + STAGE + LATE_MS,
      until: from + 2 * STAGE,
      goneAt: network.now + 2 * STAGE + 2 * LATE_MS
    }
    ledger.expect(name, read, { value: 'completed', ...times })
  }

  /** Creates something that a timer deletes. */
  async #endsAfter(
    ms: number,
    name: string,
    create: () => Promise<unknown>,
    read: Read,
    value: string
  ) {
    const { network, ledger } = this.#init
    const from = network.now
    const isDone = await ledger.attempt(name, create)
    if (isDone)
      ledger.expect(name, read, { value, until: from + ms, goneAt: network.now + ms + LATE_MS })
    return isDone
  }
}

function unlessUnknown(error: unknown): undefined {
  if (!(error instanceof HalleyError && error.code === 'RUN_UNKNOWN')) throw error
}

/** Each beat has a client address that no node has seen before. */
function addressOf(beat: number): string {
  return `172.16.${(beat >> 8) & 255}.${beat & 255}`
}

function padded(beat: number): string {
  return String(beat).padStart(VALUE_BYTES, '0')
}

function valueAt(key: string): Read {
  return async (node) => {
    const { value, siblings } = await node.get(key)
    return siblings === undefined ? value : siblings.map((sibling) => sibling.value)
  }
}
