// Real nodes start on the data folders that four networks of ec452fce (0.6.0) left, which hold what
// was new in that release. They must serve all that the archive's expected.json lists, and finish
// what was pending.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import type { RunStatus } from '@halley/client'
import { readResults } from 'halley-dht/lab'
import { rawClient } from '../../../packages/applications/bittorrent/test/mainline/clients.ts'
import {
  announcePath,
  httpGet
} from '../../../packages/applications/bittorrent/test/tracker/client.ts'
import { classCode } from '../../support/class-code.ts'
import { eventually } from '../../support/wait.ts'
import { PENDING_MS, startShifted, unpack } from './archive.ts'
import { ended, hasStatus } from './checks.ts'
import { readJson } from './nodes.ts'
import { halley, openStored, type Stored } from './stored-network.ts'

interface Private {
  readonly groups: number
  readonly keeper: string
  readonly runs: Record<
    string,
    { readonly status: RunStatus; readonly failed?: string; readonly request?: string }
  >
}

interface Open {
  readonly groups: number
  readonly pin: string
}

type Tracker = Record<'keys' | 'revoked' | 'missing' | 'deferred', readonly string[]>

const open = <Expected>(
  t: TestContext,
  name: string,
  first?: string[]
): Promise<Stored<Expected>> => openStored(t, 'ec452fce', name, ['payout'], first)

describe('the networks of ec452fce', { concurrency: true }, () => {
  test('private', async (t) => {
    const network = await open<Private>(t, 'private')
    assert.equal(await network.servingGroups(), network.expected.groups)
    await t.test('continues its runs', () => checkRuns(network))
    await t.test('lists its failed cleanups, and resumes them', () => checkFailedCleanups(network))
    await t.test('has the peers that its tracker object keeps', async () => {
      const offered = await eventually(() =>
        portsOffered(network.expected.keeper, '', 'kept', 7005)
      )
      assert.deepEqual(offered, [7001, 7003])
    })
    await t.test('undoes an import', () => checkUndo(network))
  })

  test('open', async (t) => {
    const network = await open<Open>(t, 'open')
    assert.equal(await network.servingGroups(), network.expected.groups)
    await t.test('has the votes among its rivals', () => checkRivals(network))
    await t.test('has its topics, and lets one visitor query', async (t) => {
      const words = [network.nodes[0]!.addresses[0]!, join(network.folder, 'expected.json')]
      const visitors = join(import.meta.dirname, 'ec452fce-visitors.ts')
      await startShifted(t, network.shiftMs, visitors, ...words).succeeds()
    })
  })

  test('tracker', async (t) => {
    const network = await open<Tracker>(t, 'tracker', ['node-1'])
    await t.test('serves its saved lists without the other gateway', () => checkSavedLists(network))
    await network.start('node-2')
    await t.test('has its swarm with a round trip, and the deferred peers', (t) =>
      checkSwarms(t, network)
    )
  })

  test('lone', async (t) => {
    const { client, servingGroups, expected } = await open<{ groups: number }>(t, 'lone', [
      'node-1'
    ])
    assert.equal(await servingGroups(), expected.groups)
    assert.equal((await client.ordered.get('first')).value, 1)
  })

  test('lab', async (t) => {
    const folder = unpack(t, 'ec452fce')
    for (const [name, expected] of Object.entries(readJson(folder, 'expected.json').networks.lab)) {
      const { variants, nodes } = await readResults(join(folder, 'lab', name))
      assert.deepEqual(
        { metrics: variants[0]?.runs[0]?.metrics, nodes: await Array.fromAsync(nodes()) },
        expected
      )
    }
  })
})

/** The idempotency keys of a run's requests. A new leader may repeat a request. */
function keysOf({ requestsTo }: Stored<Private>, path: string, id: string): unknown[] {
  const own = requestsTo(path).filter(({ body }) => isDeepStrictEqual(body, { run: id, heard: [] }))
  return [...new Set(own.map(({ key }) => key))]
}

async function hasCleanedUp({ client, show }: Stored<Private>, id: string): Promise<void> {
  await eventually(async () => {
    const { state, cleanupError } = await ended(client.workflow('payout', id))
    assert.deepEqual({ state, cleanupError }, { state: 'cancelled', cleanupError: undefined })
    assert.deepEqual(await show('till', id), ['booked', 'released', 'refunded'])
  }, PENDING_MS)
}

async function checkRuns(network: Stored<Private>): Promise<void> {
  const { client, expected } = network
  const run = (id: string) => client.workflow('payout', id)
  for (const [id, { status }] of Object.entries(expected.runs))
    if (id !== 'settling') await hasStatus(run(id), status)

  await run('again').signal('close')
  await Promise.all([hasCleanedUp(network, 'again'), hasCleanedUp(network, 'settling')])
  assert.deepEqual(keysOf(network, '/slow', 'settling'), [expected.runs.settling!.request])
  const refunds = ['again', 'settling'].map((id) => keysOf(network, '/refunds', id).length)
  assert.deepEqual(refunds, [0, 1])

  const heard = { doubt: [], listeners: ['first true', 'handler', 'dependent', 'disposed'] }
  for (const [id, result] of Object.entries(heard)) {
    await run(id).signal('confirm')
    assert.deepEqual((await ended(run(id))).result, result)
  }
}

async function checkFailedCleanups(network: Stored<Private>): Promise<void> {
  const { ask, deploy, expected, folder } = network
  const { runs } = await ask<{ runs: { id: string }[] }>(
    '/v1/workflows/payout?state=cleanup-failed'
  )
  assert.deepEqual(runs.map(({ id }) => id).sort(), ['down', 'typo'])

  const source: string = readJson(folder, 'expected.json').sources['payout.ts']
  await succeeds(network, 'run', 'resume', 'payout', 'down', '--retry')
  await deploy('payout', await classCode(source.replace(/.*'TYPO'.*\n/, '')))
  await succeeds(network, 'run', 'resume', 'payout', 'typo')
  for (const id of ['down', 'typo']) {
    await hasCleanedUp(network, id)
    const keys = keysOf(network, '/refunds', id)
    assert.equal(keys.length, 1)
    assert.notEqual(keys[0], expected.runs[id]!.failed)
  }
}

async function succeeds(network: Stored<unknown>, ...words: string[]): Promise<void> {
  const { code, err } = await halley(network, ...words)
  assert.equal(code, 0, err)
}

async function checkUndo(network: Stored<Private>): Promise<void> {
  const balances = () => Promise.all(['ann', 'ben'].map((id) => network.show('account', id)))
  assert.deepEqual(await balances(), [100, 100])
  await succeeds(network, 'undo', '--yes', '--saves', join(network.folder, 'private/saves'))
  await eventually(async () => assert.deepEqual(await balances(), [95, 105]), PENDING_MS)
}

async function checkRivals({ client, expected }: Stored<Open>): Promise<void> {
  // The answers also have a count from `local`, which depends on the home that is asked.
  assert.partialDeepStrictEqual((await eventually(() => client.get('name'))).siblings, [
    { value: { who: 'eve', text: 'of eve' } },
    { value: { who: 'ann', text: 'of ann' } }
  ])
  const value = { password: 'eve', text: 'changed' }
  await assert.rejects(client.put('name', { value, update: true }), { code: 'REFUSED' })
  await client.put('name', { value, update: true, pin: expected.pin })
  assert.equal((await client.get('freed')).found, false)
}

const hashOf = (torrent: string): Buffer => Buffer.from(torrent.padEnd(20, '-'))

const portsOf = (peers: Buffer): number[] =>
  Array.from({ length: peers.length / 6 }, (_, at) => peers.readUInt16BE(6 * at + 4)).sort()

/** @throws Error with the tracker's reason for a refusal */
async function portsOffered(
  tracker: string,
  key: string,
  torrent: string,
  port: number
): Promise<number[]> {
  const path = announcePath(hashOf(torrent), port, '&left=1&compact=1')
  const { answer } = await httpGet(tracker, `${key && `/${key}`}${path}`)
  const bytesOf = (name: string) => Buffer.from(answer.get(name) as Uint8Array)
  if (answer.has('failure reason')) throw new Error(bytesOf('failure reason').toString())
  return portsOf(bytesOf('peers'))
}

const settingsOf = ({ folder }: Stored<Tracker>) => readJson(folder, 'tracker/node-1/node.json')

async function checkSavedLists(network: Stored<Tracker>): Promise<void> {
  const { expected, ask } = network
  const { tracker } = settingsOf(network)
  // Without a quorum, a gateway refuses an announcement until it has peers to offer. The object
  // hides the port 7003.
  await eventually(async () => {
    await Promise.allSettled(
      [7001, 7003].map((port) => portsOffered(tracker, expected.keys[0]!, 'new', port))
    )
    assert.deepEqual(await portsOffered(tracker, expected.keys[0]!, 'new', 7002), [7001])
  })
  for (const key of expected.keys)
    assert.deepEqual(await portsOffered(tracker, key, 'new', 7002), [7001])
  for (const key of expected.revoked)
    await assert.rejects(portsOffered(tracker, key, 'new', 7002), /key|not available/)
  await assert.rejects(portsOffered(tracker, expected.keys[0]!, 'banned', 7001), /torrent/)
  await Promise.all(
    expected.missing.map((key) => assert.rejects(ask(`/v1/objects/${key}`), /READ_QUORUM_UNMET/))
  )
}

async function checkSwarms(t: TestContext, network: Stored<Tracker>): Promise<void> {
  const { keys, deferred } = network.expected
  const { tracker, bittorrent } = settingsOf(network)
  const offers = (port: number, ports: readonly number[]) =>
    eventually(
      async () => assert.deepEqual(await portsOffered(tracker, keys[0]!, 'film', port), ports),
      PENDING_MS
    )
  await offers(7013, [7001, 7002, 7004])
  // The object offers this port only the peers whose round trip is known.
  await offers(7999, [7001])

  const dht = await rawClient(bittorrent)
  t.after(() => dht.close())
  for (const torrent of deferred)
    await eventually(async () => {
      const { r } = await dht.ask('get_peers', { info_hash: hashOf(torrent) })
      assert.deepEqual(portsOf(Buffer.concat(r.values)), [7005])
    })
}
