// Real nodes start on the data folders that two networks of f6bb5149 (0.4.0) left: `private` was
// killed, and `open` was stopped. They must serve all that the archive's expected.json lists, and
// finish what was pending. No check changes what another reads, so all run at once.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import type { ClassStatus } from '@halley/classes'
import { createTestNetwork } from '@halley/testing'
import { Refusal } from 'halley-dht/object'
import { serveSteps } from 'halley-dht/steps/server'
import { eventually } from '../../support/wait.ts'
import { PENDING_MS, unpack } from './archive.ts'
import { checkDocument } from './checks.ts'
import { type Network, openNetwork } from './f6bb5149-nodes.ts'
import { checkRuns } from './f6bb5149-runs.ts'
import { withNamedRules } from './programs/old-workflows.ts'

type Ticks = Record<string, { readonly due: number; readonly missed: number }>

describe('the networks of f6bb5149', { concurrency: true }, () => {
  test('private', { concurrency: true }, async (t) => {
    const network = await openNetwork(t, 'private')
    assert.equal(await network.servingGroups(), network.expected.groups)
    await Promise.all([
      ...checkCommon(t, network),
      ...checkRuns(t, network),
      t.test('lets a class read another', () => checkReads(network)),
      t.test('has its Yjs document, and takes an offline edit', (t) => checkDocument(t, network)),
      t.test('gives a deployed object the limits of deployed code', async () => {
        assert.equal((await network.client.get('heavy')).value, (300_000 * 299_999) / 2)
      })
    ])
  })

  test('open', { concurrency: true }, async (t) => {
    const network = await openNetwork(t, 'open')
    assert.equal(await network.servingGroups(), network.expected.groups)
    await Promise.all([
      ...checkCommon(t, network),
      t.test('knows the owners of its classes', () => checkOwners(network))
    ])
  })

  test(
    "a new network takes that release's bundles, and serves the steps of its workflow",
    checkBundles
  )
})

/** What both networks have. */
function checkCommon(t: TestContext, network: Network): Promise<void>[] {
  return [
    t.test('has its instances, unique keys and cursors', () => checkUsers(network)),
    t.test('remembers the fields that an instance has lost', () => checkProfiles(network)),
    ...Object.keys(network.expected.timers).map((key) =>
      t.test(`retries the timers of ${key}`, () => checkTimers(network, key))
    ),
    t.test('ends the default timer when a handler sets another', () => checkDefaultTimer(network)),
    t.test('delivers the sends that wait, and has kept the failed ones', () => checkSends(network))
  ]
}

async function checkUsers(network: Network): Promise<void> {
  const { client } = network
  const { users, pages } = network.expected
  const check = async (edition: number): Promise<void> => {
    const user = (id: string) => client.object('user', id)
    for (const [id, shown] of Object.entries(users))
      await eventually(async () => assert.deepEqual(await user(id).show!(), { ...shown, edition }))

    const page = (...after: string[]) =>
      eventually(() => client.queries('user').labelled!(...pages.args, ...after))
    assert.partialDeepStrictEqual(await page(), { ids: pages.first.ids })
    assert.partialDeepStrictEqual(await page(pages.first.next), { ids: pages.second })

    for (const { email, team, rank } of Object.values(users))
      for (const taken of [{ email }, { team, rank }]) {
        const wanted = { email: 'new@example.org', team: 'green', rank: 0, labels: [], ...taken }
        await assert.rejects(user('new').create!(wanted), { code: 'UNIQUE_TAKEN' })
      }
  }
  await check(2)
  await client.object('user', 'heir').setEmail!('gone@example.org')
  await network.upgrade('user')
  await check(3)
}

async function checkProfiles({ ask, show, upgrade }: Network): Promise<void> {
  const ann = { edition: 2, name: 'Ann' }
  assert.deepEqual(await show('profile', 'ann'), ann)
  await upgrade('profile')
  await eventually(async () => {
    const { failures } = await ask<ClassStatus>('/v1/classes/profile')
    assert.deepEqual(
      failures.map(({ id }) => id),
      ['ann']
    )
  }, PENDING_MS)
  assert.deepEqual(await show('profile', 'ann'), ann)
  assert.partialDeepStrictEqual(await show('profile', 'bob'), { edition: 3 })
}

async function checkTimers({ expected, show, upgrade }: Network, key: string): Promise<void> {
  const [name, id] = key.split('/') as [string, string]
  assert.deepEqual(await show(name, id), {})
  await upgrade(name)
  const { again } = await eventually(async () => {
    const ticks = await show<Ticks>(name, id)
    assert.deepEqual(Object.keys(ticks).sort(), ['again', 'once'])
    return ticks
  }, PENDING_MS)
  assert.equal(again?.due, expected.timers[key])
  assert.ok(again!.missed > 0)
}

async function checkDefaultTimer({ ask, client }: Network): Promise<void> {
  const hasOnly = (timer: string) =>
    eventually(async () => {
      const { versions } = await ask<{ versions: { timers: { name: string }[] }[] }>(
        '/v1/objects/ticker/inspect'
      )
      const names = versions.flatMap(({ timers }) => timers.map(({ name }) => name))
      assert.deepEqual(new Set(names), new Set([timer]))
    })
  await hasOnly('tick')
  await eventually(() => client.put('ticker', { value: 1, update: true }))
  await hasOnly('own')
}

async function checkSends({
  expected,
  ask,
  client,
  show,
  upgrade,
  requestsTo
}: Network): Promise<void> {
  const haveNotes = async (...ids: string[]) => {
    for (const id of ids)
      await eventually(
        async () => assert.deepEqual(await show('till', id), expected.notes[id], id),
        PENDING_MS
      )
  }
  await haveNotes('busy', 'twice')
  assert.deepEqual(requestsTo('/declined'), [])
  assert.deepEqual(await show('till', 'large'), [])

  await client.object('till', 'payee').open!()
  for (const key of ['till/declined', 'till/payer'])
    await eventually(() =>
      ask('/v1/sends/failed/resend', { method: 'POST', body: JSON.stringify({ key, force: true }) })
    )
  await upgrade('till')
  await haveNotes(...Object.keys(expected.notes))

  const { large, ...repeated } = expected.sends
  assert.deepEqual(requestsTo(large!.path), [])
  for (const send of Object.values(repeated)) {
    assert.notEqual(requestsTo(send.path).length, 0)
    for (const request of requestsTo(send.path)) assert.deepEqual(request, send)
  }
}

async function checkReads({ client }: Network): Promise<void> {
  const site = client.object('project', 'site')
  assert.deepEqual(await site.list!('ann'), ['paint'])
  await assert.rejects(site.list!('eve'), { code: 'FORBIDDEN' })
  assert.deepEqual(await eventually(() => client.queries('project').of!('bob')), ['site'])
}

async function checkOwners({ expected, ask, text, deploy }: Network<'open'>): Promise<void> {
  const statusOf = (name: string) => eventually(() => ask<ClassStatus>(`/v1/classes/${name}`))
  for (const name of ['user', 'profile', 'alarm', 'bell', 'till'])
    assert.equal((await statusOf(name)).owner, expected.owner, name)

  const bundle = text('compiled/profile.js')
  for (const [path, init] of [
    ['profile', { method: 'PUT', headers: { 'content-type': 'text/javascript' }, body: bundle }],
    ['profile/rollback', { method: 'POST', body: '{}' }],
    ['profile', { method: 'DELETE' }]
  ] as const)
    await eventually(() => assert.rejects(ask(`/v1/classes/${path}`, init), /NOT_OWNER/))

  await deploy('free', bundle)
  assert.equal((await statusOf('free')).owner, undefined)
}

/**
 * The stored networks run these bundles already. A test network shows that they can still be
 * deployed, and has a server of steps.
 */
async function checkBundles(t: TestContext): Promise<void> {
  const compiled = join(unpack(t, 'f6bb5149'), 'compiled')
  const secret = `whsec_${Buffer.alloc(32).toString('base64')}`
  const addUser = (email: string, more: unknown) => {
    if (!email.includes('@')) throw new Refusal('EMAIL_INVALID')
    return [email, more]
  }
  const errors: unknown[] = []
  const { fetch } = serveSteps(
    { addUser },
    { secret, onError: (error) => errors.push((error as { code?: string }).code) }
  )
  const servers = { 'https://steps.example': { fetch, secret } }
  const network = await createTestNetwork({ nodes: 1, n: 1, r: 1, w: 1, story: false, servers })
  t.after(network.close)
  const node = network.nodes[0]!
  for (const file of readdirSync(compiled).filter((file) => file.endsWith('.js')))
    await node.classes.deploy(basename(file, '.js'), {
      code: withNamedRules(readFileSync(join(compiled, file), 'utf8'))
    })

  assert.deepEqual(await node.object('dice', 'one').show!(), [])
  const run = node.workflow('signup', 'ann')
  await run.start('ann@example.org')
  await run.signal('confirm')
  assert.deepEqual(await run.result(), {
    added: ['ann@example.org', new Map([[new Date(0), new Set([1n])]])],
    others: [
      ['EMAIL_INVALID', false],
      ['STEP_UNKNOWN', true]
    ]
  })
  assert.deepEqual(errors, ['STEP_UNKNOWN'])
}
