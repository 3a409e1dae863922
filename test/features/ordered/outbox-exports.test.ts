// Tests exports and imports of objects whose messages and webhooks are in flight. Accounts keep
// sending each other money, so the total shows whether a message was lost or repeated. An export
// reads all objects as of one moment, its "cut".
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ExportedObject, ExportedSend } from 'halley'
import {
  createTestNetwork,
  type TestNetwork,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

/** Each account has a row for each transfer, and pays in the background while its timer runs. */
const ACCOUNT = await classCode(`import { comet, Refusal } from 'halley-dht/object'
  export default class Account {
    static senders = { deposit: ['account'] }
    balance = 1000
    sent = 0
    begin(ids) { this.ids = ids; comet.setTimer('pay', { every: '1s' }) }
    stop() { comet.clearTimer('pay') }
    onTimer() { for (const id of this.ids) this.transfer(id) }
    transfer(to) {
      const amount = 1 + (this.sent % 9)
      this.balance -= amount
      comet.rows.put('to/' + to + '/' + String(++this.sent).padStart(5, '0'), amount)
      comet.send('account/' + to, { context: amount }).deposit(amount, undefined, this.sent)
    }
    deposit(amount, note, number) {
      if (note !== undefined) this.isGarbled = true
      if (amount === 7) throw new Refusal('UNLUCKY')
      const from = 'from/' + comet.caller.object
      if (comet.rows.get(from) >= number) this.isOutOfOrder = true
      comet.rows.put(from, number)
      this.balance += amount
    }
    report() { comet.webhook('auditor', { path: 'a?b', body: { cents: 5 }, context: Uint8Array.of(1) }) }
    onAnswer({ kind, error, context, status }) {
      if (kind === 'webhook') this.reported = [status, context]
      else if (error) this.balance += context
    }
    books() { return { ...this, rows: comet.rows.count({ prefix: 'to/' }) } }
  }`)

const IDS = [...'abcde']

interface Books {
  readonly balance: number
  readonly sent: number
  readonly rows: number
  readonly isOutOfOrder?: true
  readonly isGarbled?: true
  readonly reported?: unknown
}

/** An empty network whose webhook destination answers with this status. */
async function bank(status: number) {
  const requests: unknown[] = []
  const receive = (request: unknown) => {
    requests.push(request)
    return { status }
  }
  const network = await createTestNetwork({
    nodes: 3,
    story: false,
    webhooks: { auditor: { receive } }
  })
  return {
    network,
    requests,
    node: network.nodes[0] as TestNode,
    [Symbol.asyncDispose]: network.close
  }
}

/** A network whose accounts pay each other every second. One webhook keeps being retried. */
async function busyBank() {
  const world = await bank(503)
  await world.node.classes.deploy('account', { code: ACCOUNT })
  for (const id of IDS) {
    await world.node.classes.call('account', id, 'begin', [IDS])
    await world.network.advance(3)
  }
  await world.node.classes.call('account', 'a', 'report', [])
  await world.network.advance('3s')
  return world
}

/** Exports all objects and sends, and runs `between` between two pages. */
async function exported(node: TestNode, between: (page: number) => Promise<unknown>) {
  const [objects, sends]: [ExportedObject[], ExportedSend[]] = [[], []]
  for (
    let [at, page] = [0, await node.ordered.export()];
    ;
    page = await node.ordered.export(page.next)
  ) {
    objects.push(...page.objects)
    sends.push(...JSON.parse(JSON.stringify(page.sends ?? [])))
    if (page.next === undefined) return { objects, sends, flaw: page.flaw }
    await between(at++)
  }
}

/**
 * Imports an export, stops the payments, and checks that all money is there, and that each transfer
 * has its row. Returns the accounts' books.
 */
async function imported(
  network: TestNetwork,
  { objects, sends }: Awaited<ReturnType<typeof exported>>
) {
  const { ordered, classes } = network.nodes[1] as TestNode
  await classes.deploy('account', { code: ACCOUNT })
  const { id } = await ordered.cut({ isImport: true, leaseMs: 60_000 })
  for (const entry of objects) {
    await ordered.import(entry.key, entry.versions, entry)
    await network.advance('1100ms')
  }
  // As a retry would.
  for (let time = 0; time < 2; time++) await ordered.importSends(sends)
  assert.ok((await ordered.cut({ id, isImport: true, leaseMs: 0 })).isIntact)
  for (const id of IDS) await classes.call('account', id, 'stop', [])
  await network.advance('10s')
  const books = await Promise.all(
    IDS.map(
      async (id) => (await classes.call('account', id, 'books', [])).value as unknown as Books
    )
  )
  assert.equal(
    books.reduce((sum, { balance }) => sum + balance, 0),
    1_000 * IDS.length
  )
  assert.ok(
    books.every(
      ({ sent, rows, isOutOfOrder, isGarbled }) => sent === rows && !isOutOfOrder && !isGarbled
    )
  )
  return books
}

test('an export during transfers, through crashes of all nodes, is imported without losing or making money', async () => {
  await using world = await busyBank()
  await using other = await bank(201)
  const { network, node } = world
  const stages = new Set<string>()
  for (let round = 0; round < 4; round++) {
    // Each round takes the cut at another moment of a tick's messages.
    const { sent } = (await node.classes.call('account', 'a', 'books', []))
      .value as unknown as Books
    const sentNow = () =>
      (network.ordered.replicas('account/a')[0]?.versions[0]?.state as unknown as Books)?.sent
    while (!(sentNow() > sent)) await network.advance(2)
    await network.advance(1 + 4 * round)
    const file = await exported(node, async (page) => {
      if (round === 0 && page === 1)
        for (const step of ['crash', 'restart'] as const)
          for (const one of network.nodes) one[step]()
      await network.advance('300ms')
    })
    assert.equal(file.flaw, undefined)
    for (const { kind, answer } of file.sends)
      stages.add(`${kind} ${answer === undefined ? 'waits' : 'answered'}`)
    // From the second round on, this replaces objects that have moved on, and have sends of their
    // own.
    for (const id of round === 0 ? [] : IDS)
      await other.node.classes.call('account', id, 'transfer', ['a'])
    const [first] = await imported(other.network, file)
    assert.deepEqual(first?.reported, [201, Uint8Array.of(1)])
  }
  assert.deepEqual([...stages].sort(), ['message answered', 'message waits', 'webhook waits'])
  assert.deepEqual(other.requests, Array(4).fill(world.requests[0]))
})

test('an export says so if its cut has ended, and the cut leaves nothing behind that stops timers', async () => {
  await using world = await busyBank()
  const { network, node } = world
  for (const id of IDS) await node.classes.call('account', id, 'stop', [])
  const { flaw } = await exported(node, (page) => network.advance(page === 0 ? '11m' : 1))
  assert.match(flaw ?? '', /not read as of one moment/)

  const sent = async () =>
    ((await node.classes.call('account', 'a', 'books', [])).value as unknown as Books).sent
  const { id } = await node.ordered.cut({ isImport: true, leaseMs: 10_000 })
  await node.classes.call('account', 'a', 'begin', [['b']])
  const before = await sent()
  await network.advance('8s')
  assert.equal(await sent(), before)
  await network.advance('5s')
  assert.ok((await sent()) > before)
  assert.equal((await node.ordered.cut({ id, isImport: true, leaseMs: 0 })).isIntact, false)
})

test('a cut is given up for four later ones, and for an event that replaces too much', async () => {
  await using network = await createTestNetwork({ nodes: 1, n: 1, story: false })
  const { ordered } = network.nodes[0] as TestNode
  const code = `export default {
    onUpdate([from, to, size]) { const text = 'x'.repeat(size); while (from < to) comet.rows.put('' + from++, text) }
  }`
  await ordered.deploy('large', { code })
  const fill = (...value: number[]) => ordered.put('large', { value, update: true })
  for (let from = 0; from < 60; from += 15) await fill(from, from + 15, 60_000)
  const ids: string[] = []
  for (let at = 1; at <= 5; at++) ids.push((await ordered.cut({ leaseMs: at * 60_000 })).id)
  const intact = () =>
    Promise.all(ids.map(async (id) => (await ordered.cut({ id, leaseMs: 60_000 })).isIntact))
  assert.deepEqual(await intact(), [false, true, true, true, true])
  await fill(0, 60, 1)
  // Each cut has to save 3.6 MB, and an entry has room for two of them.
  assert.equal((await intact()).filter(Boolean).length, 2)
  assert.equal((await ordered.rows('large')).count, 60)
})

test('an imported send is checked like one that a handler sends', async () => {
  await using world = await busyBank()
  const { sends } = await exported(world.node, async () => {})
  const webhook = sends.find(({ kind }) => kind === 'webhook')
  for (const [change, code] of [
    [{ options: { path: '../admin' } }, 'SEND_INVALID'],
    [{ to: 'http://127.0.0.1/' }, 'SEND_INVALID'],
    [{ send: 'a\r\nb: c' }, 'REQUEST_INVALID'],
    [{ allowance: 1e9 }, 'REQUEST_INVALID'],
    [{ answer: { error: 'x' } }, 'REQUEST_INVALID'],
    [{ from: '' }, 'KEY_INVALID']
  ] as const)
    await assert.rejects(
      world.node.ordered.importSends([{ ...webhook, ...change } as ExportedSend]),
      {
        code
      }
    )
})
