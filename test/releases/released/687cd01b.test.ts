// Real nodes start on the data folders that two networks of 687cd01b left: `xor` was stopped, and
// `ring` was killed. They must serve all that the archive's expected.json lists, and finish what
// was pending.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import { createClient, createUser } from '@halley/client'
import type { Value } from '@halley/model'
import { acquainted, Processes } from '../../faults/force/processes.ts'
import { eventually } from '../../support/wait.ts'
import { PENDING_MS, PLACEMENTS, type Placement, unpack, withShiftedClock } from './archive.ts'

interface Expected {
  readonly values: Record<string, Value>
  readonly gets: number
  readonly tally: Value
  readonly siblings: readonly string[]
  readonly deleted: readonly string[]
  readonly lasting: string
  readonly tickets: number
  readonly owned: Record<'ownerSecret' | 'owner' | 'guest' | 'secret' | 'note' | 'book', string> & {
    readonly profile: Value
  }
  readonly rows: { readonly written: number; readonly deleted: string }
  readonly timer: readonly string[]
  readonly message: {
    readonly ann: number
    readonly bob: number
    readonly answers: readonly string[]
  }
  readonly networks: Record<Placement, ExpectedOfNetwork>
}

interface ExpectedOfNetwork {
  readonly port: number
  readonly openAt: number
  readonly revisions: Record<string, number>
  readonly accounts: Record<string, Account>
  readonly likes: Record<string, { readonly edition: number; readonly by: readonly string[] }>
  readonly webhook: { readonly id: string; readonly path: string; readonly body: Value }
  readonly receipt: { path: string; args: number[]; key: string; value: number; revision: number }
}

interface Account {
  readonly edition: number
  readonly balance: number
  readonly rung: readonly string[]
  readonly answers: readonly string[]
}

/** The parts of answers that the tests look at. */
interface Body {
  readonly value?: unknown
  readonly revision?: number
  readonly rows?: readonly { readonly key: string; readonly value: unknown }[]
  readonly next?: string
  readonly versions?: readonly {
    readonly expiresAt?: number
    readonly timers?: readonly { readonly name: string; readonly every?: number }[]
  }[]
}

const DAY_MS = 86_400_000

for (const placement of PLACEMENTS)
  test(`the ${placement} network of 687cd01b`, async (t) => {
    const { expected, urls, webhooks } = await open(t, placement)
    const { revisions, accounts, likes, receipt, webhook, openAt } = expected.networks[placement]
    const client = createClient({ nodes: urls, user: await createUser(expected.owned.ownerSecret) })
    t.after(() => client.close())
    const show = (id: string) => client.object<{ show(): Account }>('account', id).show()
    const ask = async (path: string, init?: RequestInit): Promise<Body> => {
      const answer = await fetch(urls[1] + path, init)
      assert.equal(answer.status, 200, `${path}: ${await answer.clone().text()}`)
      return (await answer.json()) as Body
    }
    const inspect = async (path: string) => (await ask(`/v1/${path}/inspect`)).versions?.[0]

    // The keys are in all groups. This waits for their elections.
    for (const key of Object.keys(revisions)) await eventually(() => client.ordered.get(key))

    await t.test('answers a repeated call from its receipt', async () => {
      const { value, revision } = await ask(receipt.path, {
        method: 'POST',
        headers: { 'content-type': 'application/json', 'idempotency-key': receipt.key },
        body: JSON.stringify(receipt.args)
      })
      assert.deepEqual([value, revision], [receipt.value, receipt.revision])
      assert.equal((await show('once')).balance, receipt.value)
    })

    await t.test('has its values in both key spaces, and their revisions', async () => {
      for (const [key, value] of Object.entries(expected.values)) {
        assert.deepEqual((await client.get(key)).value, value, key)
        const found = await client.ordered.get(key)
        assert.deepEqual([found.value, found.revision], [value, revisions[key]], key)
      }
    })

    await t.test('gives later writes higher revisions', async () => {
      for (const [key, before] of Object.entries(revisions))
        assert.ok((await client.ordered.put(key, { value: 'new' })).revision! > before, key)
    })

    await t.test('has its siblings, deletions and lifetimes', async () => {
      const { siblings = [] } = await client.get('two')
      assert.deepEqual(siblings.map(({ value }) => value).sort(), expected.siblings)
      for (const [store, path] of [
        [client, 'objects'],
        [client.ordered, 'ordered']
      ] as const) {
        for (const key of expected.deleted) assert.equal((await store.get(key)).found, false, key)
        assert.equal((await store.get('lasting')).value, expected.lasting)
        const expiresAt = (await inspect(`${path}/lasting`))?.expiresAt
        assert.equal(Math.round((expiresAt! - openAt) / DAY_MS), 3_000, path)
      }
    })

    await t.test('runs its objects with code', async () => {
      assert.deepEqual((await client.get('greeting')).value, {
        value: 'Hello world!',
        gets: expected.gets + 1
      })
      assert.deepEqual((await client.get('tally')).value, expected.tally)
      assert.equal((await inspect('objects/tally'))?.timers?.length, 1)
      for (const more of [0, 1])
        assert.equal(
          (await client.ordered.put('tickets', { value: 0, update: true })).value,
          expected.tickets + more
        )
    })

    await t.test('keeps each instance at its version of its class', async () => {
      for (const [name, instances] of Object.entries({ account: accounts, likes }))
        for (const [id, shown] of Object.entries(instances))
          assert.deepEqual(
            await client.object<{ show(): Value }>(name, id).show(),
            shown,
            `${name}/${id}`
          )
    })

    await t.test('has its rows', async () => {
      const rows: unknown[] = []
      for (let after: string | undefined = ''; after !== undefined;) {
        const page = await ask(
          `/v1/ordered/account%2Fbook/rows?limit=500${after && `&after=${after}`}`
        )
        rows.push(...page.rows!)
        after = page.next
      }
      const kept = Array.from({ length: expected.rows.written }, (_, i) => ({
        key: `note/${String(i).padStart(4, '0')}`,
        value: { i, text: `Notiz ü ${i}` }
      })).filter(({ key }) => key !== expected.rows.deleted)
      assert.deepEqual(rows, kept)
      const notes = await client.object<{ notes(): Value }>('account', 'book').notes()
      assert.deepEqual(notes, { count: kept.length, last: kept.at(-1)?.key })
    })

    await t.test('fires the timer that came due, and keeps the other', async () => {
      await eventually(
        async () => assert.deepEqual((await show('alarm')).rung, expected.timer),
        PENDING_MS
      )
      const timers = (await inspect('ordered/account%2Falarm'))?.timers
      assert.deepEqual(
        timers?.map(({ name, every }) => [name, every]),
        [['monthly', 30 * DAY_MS]]
      )
    })

    await t.test('delivers the message that waited', async () => {
      await eventually(
        async () => assert.deepEqual((await show('ann')).answers, expected.message.answers),
        PENDING_MS
      )
      assert.equal((await show('ann')).balance, expected.message.ann)
      assert.equal((await show('bob')).balance, expected.message.bob)
    })

    await t.test('repeats the webhook that had failed, with its id', async () => {
      await eventually(async () => assert.deepEqual((await show('buyer')).answers, ['charge']))
      assert.notEqual(webhooks.length, 0)
      for (const received of webhooks) assert.deepEqual(received, webhook)
    })

    await t.test('has its owned keys, and enforces their rules', async (t) => {
      const { owner, guest, secret, profile, note, book } = expected.owned
      assert.deepEqual((await client.owned.get(`${owner}/profile`)).value, profile)
      assert.equal((await client.owned.get(`${owner}/note`, { secret })).value, note)
      const { entries } = await client.owned.get(`${owner}/book`)
      assert.deepEqual(
        entries.map(({ author, value }) => [author, value]),
        [[guest, book]]
      )
      // These puts are idempotent. On a busy machine, a replica may miss the deadline of one.
      await eventually(() => client.owned.put(`${owner}/profile`, 'new'))
      assert.equal((await client.owned.get(`${owner}/profile`)).value, 'new')
      const stranger = createClient({ nodes: urls, user: await createUser() })
      t.after(() => stranger.close())
      await eventually(() => stranger.owned.put(`${owner}/book`, 'x'.repeat(20), { name: 'mine' }))
      await assert.rejects(stranger.owned.add(`${owner}/book`, 'x'.repeat(21)), { code: 'REFUSED' })
    })
  })

/**
 * Unpacks a network and starts its nodes. All clocks are shifted to two minutes after the nodes
 * ended. `webhooks` has what the shop receives.
 */
async function open(t: TestContext, placement: Placement) {
  const folder = unpack(t, '687cd01b')
  const expected = JSON.parse(readFileSync(join(folder, 'expected.json'), 'utf8')) as Expected
  const { port, openAt } = expected.networks[placement]

  const webhooks: unknown[] = []
  const shop = createServer(async (request, response) => {
    webhooks.push({
      id: request.headers['webhook-id'],
      path: request.url,
      body: await json(request)
    })
    response.end()
  }).listen(0, '127.0.0.1')
  t.after(() => shop.close().closeAllConnections())
  await once(shop, 'listening')
  const destinations = join(folder, 'webhooks.json')
  const url = `http://127.0.0.1:${(shop.address() as AddressInfo).port}/`
  writeFileSync(destinations, JSON.stringify({ shop: { url, classes: ['account'] } }))

  // The clients sign their requests, so they need the nodes' time.
  const trueNow = Date.now
  const shiftMs = openAt - trueNow()
  t.mock.method(Date, 'now', () => trueNow() + shiftMs)
  const within = withShiftedClock(shiftMs)

  const processes = await Processes.create()
  t.after(() => processes.close())
  const flags = ['--placement', placement, '--moved', '--webhooks', destinations]
  const nodes = await Promise.all(
    ['n0', 'n1', 'n2'].map((name, at) => {
      renameSync(join(folder, placement, name), processes.folderOf(name))
      // There is no bootstrap address: the nodes remember each other at these ports.
      return processes.start(name, [], flags, { listen: `/ip4/127.0.0.1/tcp/${port + at}`, within })
    })
  )
  await acquainted(nodes)
  return { expected, urls: nodes.map(({ http }) => http), webhooks }
}
