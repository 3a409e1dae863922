// Real nodes start on the data folders that two networks of a33835a3 (0.7.0) left, which hold what
// was new in that release. They must serve all that the archive's expected.json lists. Its backups
// must be restored and replaced, and its series of crawls continued.
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import type { RunStatus } from '@halley/client'
import {
  announcePath,
  httpGet
} from '../../../packages/applications/bittorrent/test/tracker/client.ts'
import { Processes } from '../../faults/force/processes.ts'
import { LAUNCHER } from '../../support/program.ts'
import { eventually, until } from '../../support/wait.ts'
import { guardsOwnedObjects, hasOwnedObjects, proofOf, type WithOwners } from './a33835a3-owners.ts'
import { PENDING_MS, startShifted, unpack } from './archive.ts'
import { ended, hasStatus } from './checks.ts'
import { readJson, restoreInEmpty, startStored } from './nodes.ts'
import { openStored, type Stored } from './stored-network.ts'

interface TimerFailure {
  readonly timer: string
  readonly message: string
}

interface Open extends WithOwners {
  readonly apart: Record<string, string | null>
  readonly topic: readonly string[]
  readonly failure: TimerFailure
}

interface Private extends WithOwners {
  readonly tracker: string
  readonly runs: Record<string, RunStatus>
  readonly backups: Record<string, Record<string, string | null>>
}

const open = <Expected>(t: TestContext, name: string): Promise<Stored<Expected>> =>
  openStored(t, 'a33835a3', name, ['payout'])

describe('the networks of a33835a3', { concurrency: true }, () => {
  test('open', async (t) => {
    const network = await open<Open>(t, 'open')
    await t.test('has its topic, for visitors that come by WebSocket', async (t) => {
      const address = network.nodes[0]!.addresses.find((one) => one.includes('/ws/'))!
      const visitors = join(import.meta.dirname, 'a33835a3-visitors.ts')
      await startShifted(
        t,
        network.shiftMs,
        visitors,
        address,
        ...network.expected.topic
      ).succeeds()
    })
    await t.test('lets no timer of the lone node undo a write', () => checkReunion(network))
    await t.test('has its owned objects', () =>
      hasOwnedObjects(network, network.expected, 'objects')
    )
    await t.test('guards them', () => guardsOwnedObjects(network, 'objects'))
    await t.test('has the failures of its timers', () => checkTimerFailures(network))
  })

  test('private', async (t) => {
    const network = await open<Private>(t, 'private')
    await network.servingGroups()
    await t.test('has its tracker object and its swarm', () => checkTracker(network.expected))
    await t.test('has its owned objects', () =>
      hasOwnedObjects(network, network.expected, 'ordered')
    )
    await t.test('guards them', () => guardsOwnedObjects(network, 'ordered'))
    await t.test('keeps its failed cleanups until they are resumed or deleted', () =>
      checkRuns(network)
    )
    for (const name of Object.keys(network.expected.backups))
      await t.test(`restores the backup ${name}`, (t) => checkRestore(t, network, name))
    for (const name of ['nightly', 'drafted', 'planned'])
      await t.test(`replaces the backup ${name}`, (t) => checkNewBackup(t, network, name))
  })

  test('lab', checkSeries)
})

async function checkReunion({ ask, client, expected }: Stored<Open>): Promise<void> {
  const versionsOf = async (key: string) => {
    const read = await client.get<{ says: string; ticks: number }>(key)
    return read.found ? (read.siblings ?? [read]).map(({ value }) => value) : []
  }
  for (const [key, says] of Object.entries(expected.apart))
    await eventually(async () => {
      const { replicas } = await ask<{ replicas: { versions: string[] }[] }>(
        `/v1/objects/${key}/inspect`
      )
      const held = replicas.map(({ versions }) => versions.toSorted())
      assert.deepEqual(held, Array(3).fill(held[0]))
      const versions = await versionsOf(key)
      assert.equal(versions.at(-1)?.says ?? null, says)
      assert.equal(versions.length > 1, key === 'counted')
    }, PENDING_MS)

  const before = (await eventually(() => versionsOf('counted'))).at(-1)!
  await eventually(async () => {
    const { says, ticks } = (await versionsOf('counted')).at(-1)!
    assert.equal(says, expected.apart.counted)
    assert.ok(ticks > before.ticks)
  })
}

async function checkTimerFailures(network: Stored<Open>): Promise<void> {
  const { ask, client, expected } = network
  const failures = async (query = '', headers = {}) => {
    const { versions } = await eventually(() =>
      ask<{ versions: { timerFailures: TimerFailure[] }[] }>(`/v1/objects/alarm/inspect${query}`, {
        headers
      })
    )
    return Object.fromEntries(versions.at(-1)!.timerFailures.map((one) => [one.timer, one]))
  }
  const { message, ...shown } = expected.failure
  const ofOwner = () =>
    failures('?owned=true', proofOf(network, 'ann', { action: 'inspect', key: 'alarm' }))
  const { once, often } = await ofOwner()
  assert.deepEqual(once, { ...shown, message: once!.message })
  assert.match(once!.message, new RegExp(message))
  assert.ok(often)

  await client.put('alarm', { value: 1, update: true })
  await eventually(async () => assert.deepEqual(await ofOwner(), { once }), PENDING_MS)
  const [ofStranger] = Object.values(await failures())
  assert.match(ofStranger!.timer, /^\(hidden/)
  assert.deepEqual({ ...ofStranger, timer: shown.timer }, shown)
}

async function checkTracker({ tracker }: Private): Promise<void> {
  const hash = Buffer.from('film'.padEnd(20, '-'))
  const announce = async (port: number) =>
    (await httpGet(tracker, announcePath(hash, port, '&left=1&compact=1'))).answer
  await eventually(async () => {
    const answer = await announce(7100)
    const offered = (answer.get('peers') as Uint8Array).length / 6
    const others = Number(answer.get('complete')) + Number(answer.get('incomplete')) - 1
    assert.deepEqual(
      { offered, others, interval: answer.get('interval') },
      { offered: 3, others: 5, interval: 77 }
    )
  })
  const refusal = (await announce(7666)).get('failure reason') as Uint8Array
  assert.equal(Buffer.from(refusal).toString(), 'not you')
}

async function hasRuns(
  { client }: Pick<Stored<unknown>, 'client'>,
  { runs }: Private
): Promise<void> {
  for (const [id, status] of Object.entries(runs))
    await hasStatus(client.workflow('payout', id), status)
}

async function checkRuns(network: Stored<Private>): Promise<void> {
  const { ask, client, expected, requestsTo } = network
  const run = (id: string) => client.workflow('payout', id)
  const lists = (ids: readonly string[]) =>
    eventually(async () => {
      const { runs } = await ask<{ runs: { id: string }[] }>(
        '/v1/workflows/payout?state=cleanup-failed'
      )
      assert.deepEqual(runs.map(({ id }) => id).sort(), ids)
      const { workflows } = await ask<{ workflows: { failedCleanups?: number }[] }>('/v1/workflows')
      assert.equal(workflows[0]!.failedCleanups ?? 0, ids.length)
    })
  await eventually(
    () => assert.rejects(run('refunded').status(), { code: 'RUN_UNKNOWN' }),
    PENDING_MS
  )
  await hasRuns(network, expected)
  await lists(Object.keys(expected.runs))

  await run('failed').resume({ retry: true })
  const { error, cleanupError } = await ended(run('failed'))
  assert.deepEqual([error?.code, cleanupError], ['NOT_DELIVERED', undefined])
  // A new leader may repeat a request, so requests are told apart by their keys.
  assert.equal(new Set(requestsTo('/refunds').map(({ key }) => key)).size, 1)
  const others = ['completed', 'restarted']
  await lists(others)
  for (const id of others) {
    await assert.rejects(run(id).resume({ retry: true }), { code: 'RUN_NOT_FAILED' })
    await client.ordered.delete(`payout/${id}`)
  }
  await lists([])
}

async function checkRestore(
  t: TestContext,
  { expected, folder, shiftMs }: Stored<Private>,
  name: string
): Promise<void> {
  const restored = await restoreInEmpty(t, shiftMs, join(folder, 'backups', name))
  for (const [key, value] of Object.entries(expected.backups[name]!))
    assert.equal((await restored.client.get(key)).value ?? null, value)
  // This one is of another cluster.
  if (name.includes('/earlier-')) return
  await hasOwnedObjects(restored, expected, 'ordered')
  await hasRuns(restored, expected)
}

async function checkNewBackup(
  t: TestContext,
  { folder, options, shiftMs, text }: Stored<Private>,
  name: string
): Promise<void> {
  const notes = text(`backups/${name}/notes.txt`)
  const cut = text(`backups/${name}/CUT`)
  const target = [...options.nodes.flatMap((url) => ['--node', url]), '--token', options.token!]
  await startShifted(
    t,
    shiftMs,
    LAUNCHER,
    'backup',
    join(folder, 'backups', name),
    ...target
  ).succeeds()
  assert.notEqual(text(`backups/${name}/CUT`), cut)
  assert.equal(text(`backups/${name}/notes.txt`), notes)
}

async function checkSeries(t: TestContext): Promise<void> {
  const processes = await Processes.create()
  t.after(() => processes.close())
  const folder = unpack(t, 'a33835a3')
  const { crawls, sessions, openAt } = readJson(folder, 'expected.json').networks.lab
  const series = join(folder, 'lab/series')
  const crawl = (...words: string[]) =>
    startShifted(t, openAt - Date.now(), LAUNCHER, 'lab', 'crawl', ...words)
  const table = (name: string) => rowsOf(join(series, `${name}.csv`))

  for (const name of ['crawls', 'sessions']) rmSync(join(series, `${name}.csv`))
  await crawl('--report', series).succeeds()
  assert.deepEqual(table('crawls'), crawls)
  assert.deepEqual(table('sessions'), sessions)

  // The crawler dials the addresses in its journal again. The archive lacks those nodes, so a new
  // one listens at all three.
  const listen = [27941, 27942, 27943].map((port) => `/ip4/127.0.0.1/tcp/${port}`)
  mkdirSync(join(folder, 'crawled/data'), { recursive: true })
  writeFileSync(join(folder, 'crawled/node.json'), JSON.stringify({ listen }))
  const node = await startStored(processes, join(folder, 'crawled'), [], [])
  const crawler = crawl('--bootstrap', node.addresses[0]!, '--every', '5s', '--out', series)
  await until(
    () =>
      table('crawls')
        .slice(crawls.length)
        .some(({ up }) => up === '1'),
    'a further crawl',
    PENDING_MS
  )
  await crawler.stop()
  assert.deepEqual(table('crawls').slice(0, crawls.length), crawls)
  assert.ok(table('sessions').some((session) => session.node === node.id))
}

/** The rows of a CSV file without quotes. */
function rowsOf(file: string): Record<string, string | undefined>[] {
  const lines = readFileSync(file, 'utf8').trimEnd().split('\n')
  const [names = [], ...rows] = lines.map((line) => line.split(','))
  return rows.map((cells) => Object.fromEntries(names.map((name, at) => [name, cells[at]])))
}
