// Real nodes start on the data folders that two clusters of be430ab1 (0.3.0) left: `xor` was
// stopped, and `ring` was killed. They must serve all that the archive's expected.json lists, and
// finish what was pending. So must a new node that gets a backup of either.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import type { Client } from '@halley/client'
import { LAUNCHER, Program } from '../../support/program.ts'
import { eventually, until } from '../../support/wait.ts'
import { PENDING_MS, PLACEMENTS, unpack } from './archive.ts'
import { type Cluster, openCluster } from './be430ab1-nodes.ts'

/** The methods of the archive's classes that the tests call. */
interface Instance<Shown> {
  show(): Shown
  count(word: string): number
  end(): [length: number, end: string]
  sum(): number
}

interface Till {
  readonly total: number
  readonly notes: readonly string[]
  readonly answers: readonly string[]
}

interface Board {
  readonly size: number
  readonly names: readonly string[]
  readonly left: readonly string[]
}

const BACKUPS = { xor: 'xor/export.jsonl', ring: 'ring/backup' }

const instance = <Shown>(client: Client, name: string, id: string) =>
  client.object<Instance<Shown>>(name, id)

// Both clusters mostly wait for a lease, so they do that together.
describe('the clusters of be430ab1', { concurrency: true }, () => {
  for (const placement of PLACEMENTS)
    test(placement, { concurrency: 1 }, async (t) => {
      const cluster = await openCluster(t, placement, 'stored')
      const { folder, expected, client, ask, halley } = cluster
      assert.equal(await cluster.servingGroups(), expected.groups)

      await t.test('answers repeated calls from its receipts and sessions', async () => {
        for (const { path, args, key, elapsed, ...answered } of expected.receipts) {
          const { value, revision } = await eventually(() =>
            ask<typeof answered>(path, {
              method: 'POST',
              headers: { 'idempotency-key': key, 'halley-elapsed': elapsed },
              body: JSON.stringify(args)
            })
          )
          assert.deepEqual({ value, revision }, answered, key)
        }
        assert.equal(
          (await instance<Till>(client, 'till', 'once').show()).total,
          expected.receipts.at(-1)?.value
        )
      })

      await checkData(t, cluster)

      await t.test('finishes its migration, and meets each row once', async () => {
        const orders = instance(client, 'orders', 'shop')
        await eventually(
          async () => assert.equal(await orders.sum(), expected.migration),
          PENDING_MS
        )
      })

      await t.test('lets each connection of its room leave once', async () => {
        const board = await eventually(async () => {
          const board = await instance<Board>(client, 'board', 'plans').show()
          assert.equal(board.size, 0)
          return board
        }, PENDING_MS)
        assert.deepEqual(board.names, [])
        assert.deepEqual(
          board.left.map((line) => line.split(' ').slice(0, 2)),
          expected.connections.map((name) => [name, name])
        )
      })

      await t.test('continues the run whose call was in the outbox', () =>
        completes(cluster, 'held', 'held back')
      )

      await checkPending(t, cluster)

      await t.test('takes back its last deploy from the save', async () => {
        await halley('undo', '--yes', '--saves', join(folder, placement, 'saves'))
        for (const [id, lot] of Object.entries(expected.lots)) {
          const tags = new Set([...lot.tags].filter((tag) => tag !== 'upgraded'))
          await eventually(async () =>
            assert.deepEqual(await instance(client, 'lot', id).show(), { ...lot, edition: 1, tags })
          )
        }
      })

      await t.test('deploys and runs the bundles of that release', async () => {
        for (const name of ['board', 'double', 'journey', 'lot', 'till', 'words'])
          await deploy(cluster, name, readFileSync(join(folder, `compiled/${name}.js`), 'utf8'))
        await eventually(() => checkLots(cluster))
        await client.workflow('journey', 'new').start('none')
        const { result, progress } = await ended(cluster, 'new')
        assert.deepEqual(result, { edition: 2, seen: progress, got: null })
      })
    })
})

for (const placement of PLACEMENTS)
  test(`a new node is restored from ${BACKUPS[placement]} of be430ab1`, async (t) => {
    const cluster = await openCluster(t, placement, 'empty')
    await cluster.halley('restore', join(cluster.folder, BACKUPS[placement]), '--no-save')
    await checkData(t, cluster)
    await checkPending(t, cluster)
    await t.test('rolls back to the page of its first release', async () => {
      await cluster.ask('/v1/releases/rollback', { method: 'POST', body: '{}' })
      await eventually(() => servesPage(cluster, 1))
    })
  })

test('the journals that be430ab1 has printed replay', async (t) => {
  const folder = unpack(t, 'be430ab1')
  for (const [id, edition] of Object.entries({ signal: 2, done: 1 })) {
    const words = [
      'run',
      'replay',
      'journey',
      id,
      `sources/${edition}/journey.ts`,
      '--journal',
      `xor/journals/${id}.json`
    ]
    const out = await new Program(process.execPath, [LAUNCHER, ...words], {
      cwd: folder
    }).succeeds()
    assert.match(out, /repeats the 8 steps/)
  }
})

/** What only has to be read. */
async function checkData(t: TestContext, cluster: Cluster): Promise<void> {
  const { expected, client, ask } = cluster

  await t.test('has its dates, maps and sets in both key spaces', async () => {
    for (const [key, value] of Object.entries(expected.values))
      for (const store of [client, client.ordered])
        assert.deepEqual((await eventually(() => store.get(key))).value, value, key)
    assert.deepEqual(
      await eventually(() => instance(client, 'likes', 'one').show()),
      expected.likes
    )
  })

  await t.test('has its instances, rows and indexes', () => checkLots(cluster))

  await t.test('builds a cache from its rows', async () => {
    assert.equal(
      await instance(client, 'words', 'book').count(expected.words.word),
      expected.words.count
    )
  })

  await t.test('has its Yjs document', async () => {
    const end = `${'long '.repeat(6)}The end.`.slice(-30)
    assert.deepEqual(await instance(client, 'notes', 'plans').end(), [expected.document, end])
  })

  await t.test('has its releases, and serves the latest page', async () => {
    const { releases } = await eventually(() => ask<{ releases: unknown }>('/v1/releases'))
    assert.deepEqual(releases, expected.releases)
    await eventually(() => servesPage(cluster, 2))
  })

  await t.test('has the status of the runs that have ended or still wait', async () => {
    for (const id of [
      'done',
      'cancelled',
      'failed',
      'failed-too',
      'signal',
      'old',
      'child',
      'far'
    ]) {
      const status = await client.workflow('journey', id).status()
      // The archive lists only some of its fields.
      assert.deepEqual(status, { ...status, ...expected.runs[id]!.status }, id)
    }
  })
}

async function checkLots({ client, expected }: Cluster): Promise<void> {
  for (const [id, lot] of Object.entries(expected.lots))
    assert.deepEqual(await instance(client, 'lot', id).show(), lot, id)
  for (const { name, args, value } of expected.queries)
    assert.deepEqual(await eventually(() => client.queries('lot')[name]!(...args)), value, name)
}

async function servesPage({ page }: Cluster, edition: number): Promise<void> {
  const html = await (await fetch(page)).text()
  assert.match(html, new RegExp(`Fair ${edition}`))
  const script = await fetch(`${page}/assets/index-Edition${edition}.js`)
  assert.deepEqual([script.status, (await script.text()).length > 0], [200, true])
}

/** What has to continue: runs in every state, and a failed webhook. */
async function checkPending(t: TestContext, cluster: Cluster): Promise<void> {
  const { expected, received, client, ask } = cluster
  const run = (id: string) => client.workflow('journey', id)
  const requestsTo = (path: string) => received.filter((request) => request.path === path)

  await t.test('wakes the runs whose time has come', async () => {
    await completes(cluster, 'sleep', null)
    await completes(cluster, 'timeout', 'timed out')
  })

  await t.test('gives a run its new signal and its stored one, and keeps its code', async () => {
    for (const [id, edition] of Object.entries({ signal: 2, old: 1 })) {
      await run(id).signal('go', new Set([id]))
      await completes(cluster, id, [new Set([id]), 'sent before'], edition)
    }
  })

  await t.test('gives a run the result of the run that it has started', async () => {
    await client.workflow('double', 'child').signal('go')
    await completes(cluster, 'child', 42)
  })

  await t.test('repeats the request that had no response, with its key', async () => {
    await completes(cluster, 'fetch', { at: '/slow' })
    assert.notEqual(requestsTo('/slow').length, 0)
    for (const request of requestsTo('/slow'))
      assert.deepEqual(request, expected.runs.fetch?.request)
  })

  await t.test('cancels a sleeping run, which still cleans up', async () => {
    await run('far').cancel()
    assert.equal((await ended(cluster, 'far')).state, 'cancelled')
    await hasNotes(cluster, 'far', ['before', 'after'])
  })

  await t.test('resumes failed runs with the stored code', async () => {
    await run('failed').resume()
    await completes(cluster, 'failed', null, 2, ['before'])
    await ask('/v1/workflows/journey/failed-too/resume', { method: 'POST', body: '{}' })
    await completes(cluster, 'failed-too', null, 2, ['before'])
  })

  await t.test('has repeated no request that had a response', () =>
    assert.deepEqual(requestsTo('/quote'), [])
  )

  await t.test('has kept its failed webhook, and resends it with its key', async () => {
    assert.deepEqual(requestsTo('/charges'), [])
    await eventually(() =>
      ask('/v1/sends/failed/resend', { method: 'POST', body: '{"to": "shop"}' })
    )
    await eventually(async () =>
      assert.equal(
        (await instance<Till>(client, 'till', 'buyer').show()).answers.at(-1),
        'charge 200 resent'
      )
    )
    assert.notEqual(requestsTo('/charges').length, 0)
    for (const request of requestsTo('/charges')) assert.deepEqual(request, expected.failedWebhook)
  })
}

async function deploy({ ask }: Cluster, name: string, body: string): Promise<void> {
  const headers = { 'content-type': 'text/javascript' }
  await eventually(() => ask(`/v1/classes/${name}`, { method: 'PUT', headers, body }))
}

function ended({ client }: Cluster, id: string) {
  const hasEnded = async () => {
    const status = await client.workflow('journey', id).status()
    return status.endedAt !== undefined && status
  }
  return until(hasEnded, `the run ${id} to end`, PENDING_MS)
}

/**
 * The result's `seen` comes from the run's variables, so it equals the stored progress only if the
 * replay was exact.
 */
async function completes(
  cluster: Cluster,
  id: string,
  got: unknown,
  edition = 2,
  notes = ['before', 'after']
): Promise<void> {
  const { result, error } = await ended(cluster, id)
  const seen = cluster.expected.runs[id]?.status.progress
  assert.deepEqual({ id, result, error }, { id, result: { edition, seen, got }, error: undefined })
  await hasNotes(cluster, id, notes)
}

/** Each call of the run has taken effect once, with the id that the run had drawn. */
async function hasNotes(
  { client, expected }: Cluster,
  id: string,
  words: readonly string[]
): Promise<void> {
  const { drawn } = expected.runs[id]!.status.progress as { drawn: { id: string } }
  const { notes } = await instance<Till>(client, 'till', id).show()
  assert.deepEqual(
    notes,
    words.map((word) => `${word} ${drawn.id}`)
  )
}
