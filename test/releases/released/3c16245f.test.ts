// Real nodes start on the data folders that three networks of 3c16245f (0.5.0) left, which hold
// what was new in that release. They must serve all that the archive's expected.json lists, and
// finish what was pending.
import assert from 'node:assert/strict'
import { basename, join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { eventually } from '../../support/wait.ts'
import { PENDING_MS } from './archive.ts'
import { checkDocument, cleansUp, ended, hasStatus, type WithRuns } from './checks.ts'
import { halley, openStored, type Stored } from './stored-network.ts'

interface Private extends WithRuns {
  readonly groups: number
  readonly canary: readonly string[]
  readonly releases: readonly object[]
  readonly traffic: object
  readonly classes: Record<string, object>
  readonly shapes: object
}

interface Open {
  readonly groups: number
  readonly owner: string
  readonly setAside: string
}

const WORKFLOWS = ['rental', 'marked', 'legacy']

const open = <Expected>(
  t: TestContext,
  name: string,
  first?: string[]
): Promise<Stored<Expected>> => openStored(t, '3c16245f', name, WORKFLOWS, first)

describe('the networks of 3c16245f', { concurrency: true }, () => {
  test('private', { concurrency: true }, async (t) => {
    const network = await open<Private>(t, 'private')
    assert.equal(await network.servingGroups(), network.expected.groups)
    await Promise.all([
      ...Object.keys(network.expected.runs).map((key) =>
        t.test(`has the run ${key}`, () => checkRun(network, key))
      ),
      t.test('has its Yjs document, and takes an offline edit', (t) => checkDocument(t, network)),
      t.test('has its classes, and a hold that has run out', () => checkClasses(network))
    ])
    await t.test('rolls back to the first canary', () => checkReleases(network))
    await t.test('counts its messages, and undoes a deploy', () => checkUndo(network))
  })

  test('open', async (t) => {
    const network = await open<Open>(t, 'open')
    assert.equal(await network.servingGroups(), network.expected.groups)
    await t.test('has both rivals, each with its local', () => checkRivals(network))
    await t.test('guards its class', () => checkOwner(network))
    await t.test('restores the groups that were set aside', () => checkSetAside(network))
  })

  test('bereft', async (t) => {
    const { expected, ask, client, start } = await open<Record<'held' | 'missing', string[]>>(
      t,
      'bereft',
      ['node-1']
    )
    const has = (key: string) =>
      eventually(async () => assert.equal((await client.get(key)).value, key), PENDING_MS)
    await Promise.all(expected.held.map(has))
    const create = { method: 'PUT', headers: { 'if-none-match': '*' }, body: '{"value":1}' }
    for (const init of [{}, create])
      await Promise.all(
        expected.missing.map((key) =>
          assert.rejects(ask(`/v1/objects/${key}`, init), /READ_QUORUM_UNMET/)
        )
      )
    await start('node-2')
    await Promise.all(expected.missing.map(has))
  })
})

async function checkRun(network: Stored<Private>, key: string): Promise<void> {
  const [name, id] = key.split('/') as [string, string]
  const run = network.client.workflow(name, id)
  const { status } = network.expected.runs[key]!
  if (status.endedAt !== undefined) return hasStatus(run, status)
  if (id !== 'asleep' && id !== 'signals')
    return cleansUp(network, name, id, id === 'declined' ? 'failed' : 'cancelled')

  if (id === 'signals') await run.signal('approve', 'two')
  const signalled = name === 'rental' ? ['given up', ['two', 'one']] : [['one', 'two']]
  assert.deepEqual((await ended(run)).result, {
    edition: 1,
    seen: status.progress,
    got: id === 'signals' ? signalled : []
  })
  assert.deepEqual(await network.show('till', `${name}-${id}`), ['booked', 'confirmed'])
}

async function checkClasses({ expected, ask }: Stored<Private>): Promise<void> {
  const statusOf = (name: string) => eventually(() => ask(`/v1/classes/${name}`))
  assert.partialDeepStrictEqual(await statusOf('wallet'), { versions: [expected.classes.wallet] })
  assert.partialDeepStrictEqual(await statusOf('ghost'), expected.classes.ghost)
  const body = JSON.stringify({ leaseMs: 1_000, isRenewal: true })
  await assert.rejects(ask('/v1/classes/ghost/hold', { method: 'POST', body }), /CONFLICT/)
}

async function checkReleases(network: Stored<Private>): Promise<void> {
  const { expected, ask, client } = network
  assert.partialDeepStrictEqual(await ask('/v1/releases'), { releases: expected.releases })
  const { code, err } = await halley(network, 'rollback')
  assert.equal(code, 0, err)
  for (const id of Array.from({ length: 8 }, (_, at) => `s${at}`))
    assert.equal(
      await client.object('sign', id).touch!(),
      expected.canary.includes(id) ? 'first canary' : 'stable'
    )
}

async function checkUndo(network: Stored<Private>): Promise<void> {
  const { expected, ask, folder, show } = network
  assert.partialDeepStrictEqual(await ask('/v1/sends/traffic'), { counts: expected.traffic })
  const undo = ['undo', '--yes', '--saves', join(folder, 'private/saves')]
  assert.match((await halley(network, ...undo)).err, /UNDO_UNSAFE/)
  const { code, err } = await halley(network, ...undo, '--all')
  assert.equal(code, 0, err)
  assert.deepEqual([await show('wallet', 'ann'), await show('store', 'one')], [7, [3]])
}

async function checkRivals({ client }: Stored<Open>): Promise<void> {
  const answers = async () =>
    new Set((await client.get('name')).siblings?.map(({ value }) => value))
  const expected = (text: string, count: number) =>
    new Set([
      { who: 'ann', text, count },
      { who: 'eve', text: 'of eve', count: 100 * count }
    ])
  assert.deepEqual(await answers(), expected('of ann', 4))
  await client.put('name', { value: { password: 'ann', text: 'changed' }, update: true })
  assert.deepEqual(await answers(), expected('changed', 5))
}

async function checkOwner({ expected, ask, text, deploy }: Stored<Open>): Promise<void> {
  const body = text('compiled/till.js')
  const init = { method: 'PUT', headers: { 'content-type': 'text/javascript' }, body }
  await eventually(() => assert.rejects(ask('/v1/classes/sign', init), /NOT_OWNER/))
  assert.equal((await deploy('sign', body)).owner, expected.owner)
}

async function checkSetAside(network: Stored<Open>): Promise<void> {
  const { expected, processes, client } = network
  const name = basename(expected.setAside)
  assert.match((await halley(network, 'health')).out, new RegExp(name))
  const { code, err } = await halley(
    network,
    'restore',
    join(processes.folderOf('node-1'), name),
    'aside'
  )
  assert.equal(code, 0, err)
  assert.equal((await client.ordered.get('aside')).value, 'kept')
  assert.equal((await client.ordered.get('first')).value, 1)
}
