// `local` is the state that an object keeps at one replica. It must never go back in time, so a
// node that starts on a backup, a copy or a snapshot of its data folder drops it.
import '../../support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { cp, rename } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { type TestContext, test } from 'node:test'
import { bytesByOwner, keyBytes, readIndexEntry } from '@halley/model'
import { openLmdbStorage, type Storage } from '@halley/storage'
import {
  type CreateNodeOptions,
  createNode,
  type HalleyNode
} from '../../../packages/interfaces/library/src/index.ts'
import { saveCopy } from '../../../packages/interfaces/library/src/internal.ts'
import { readCopy } from '../../../packages/node/node/src/driver/disk/disk.ts'
import { temporaryFolder } from '../../support/folder.ts'
import { clusters } from '../../support/memory-cluster.ts'

/** Counts its gets in `local`. An answer of 1 shows that `local` was empty. */
const GETS = 'export default { onGet() { local.gets = (local.gets ?? 0) + 1; return local.gets } }'
const ALONE = { n: 1, r: 1, w: 1, workers: 0 }

/**
 * Runs a node on the folder for one get. Returns the count in its `local`, and whether the node
 * said that it dropped any.
 */
async function count(
  data: string,
  options: CreateNodeOptions = {},
  then?: (node: HalleyNode) => Promise<unknown>
) {
  const events: string[] = []
  const node = await createNode({
    data,
    ...ALONE,
    ...options,
    log: ({ event }) => events.push(event)
  })
  try {
    if (!(await node.inspect('gets')).versions.length) await node.put('gets', { code: GETS })
    const { value } = await node.get('gets')
    await then?.(node)
    return [value, events.includes('local-dropped')]
  } finally {
    await node.stop()
  }
}

async function folders(t: TestContext): Promise<(name: string) => string> {
  const folder = temporaryFolder(t)
  return (name) => join(folder, name)
}

test('a backup or a copy begins without local, once, and the log says so', async (t) => {
  const at = await folders(t)
  await count(at('data'), {}, (node) => saveCopy(at('backup'), Readable.from(node.copy())))
  for (const name of ['copy', 'compacted'])
    await cp(at('data'), at(name), { recursive: true, preserveTimestamps: true })
  assert.deepEqual(await count(at('backup')), [1, true])
  assert.deepEqual(await count(at('backup')), [2, false])
  assert.deepEqual(await count(at('compacted'), { compact: true }), [1, true])

  await (await createNode({ data: at('copy'), ...ALONE })).stop()
  const storage = await openLmdbStorage({ folder: at('copy') })
  const entry = [...storage.scan('index')]
    .map(({ key, value }) => readIndexEntry(key, value))
    .find((one) => one?.key === 'gets')
  const [record, local] = (['record', 'local'] as const).map(
    (space) => storage.read(space, keyBytes('gets')) as Uint8Array
  )
  await storage.close()
  assert.deepEqual(
    entry?.held,
    bytesByOwner(readCopy(record!).record, local!),
    'the freed space is counted'
  )
  assert.deepEqual(await count(at('copy')), [1, false])
})

test('local stays when the folder is renamed, compacted, or declared as moved', async (t) => {
  const at = await folders(t)
  await count(at('data'))
  await rename(at('data'), at('renamed'))
  assert.deepEqual(await count(at('renamed'), { compact: true }), [2, false])
  if (process.platform !== 'win32') await count(at('renamed'), {}, (node) => node.compact())
  const [before] = await count(at('renamed'))
  assert.equal(before, process.platform === 'win32' ? 3 : 4)
  await cp(at('renamed'), at('moved'), { recursive: true })
  assert.deepEqual(await count(at('moved'), { moved: true }), [before + 1, false])
  assert.deepEqual(await count(at('moved')), [before + 2, false])
})

const cluster = clusters()

const SPACES = ['record', 'index', 'timer', 'local', 'hint', 'meta'] as const

/** Returns a function that puts the storage back as it is now, as the snapshot of a disk does. */
function snapshot(storage: Storage): () => Promise<void> {
  const entries = () =>
    SPACES.flatMap((space) => [...storage.scan(space)].map((entry) => ({ space, ...entry })))
  const saved = entries()
  return () => storage.write([...entries().map((entry) => ({ ...entry, value: null })), ...saved])
}

test('on a snapshot, other nodes show that local is old, and the counter keeps every increment', async (t) => {
  const { member, kill, restart } = cluster(t, {})
  // Each replica counts its share in `local`, under a random name.
  const code = `export default {
    shares: {},
    onUpdate({ add }) {
      local.name ??= Math.random().toString(36)
      this.shares[local.name] = local.share = (local.share ?? 0) + add
    },
    onGet() { return Object.values(this.shares).reduce((sum, share) => sum + share, 0) }
  }`
  const add = (add: number) => member(0).client.put('counter', { value: { add }, update: true })
  await member(0).client.put('counter', { code })
  const { coordinator } = await add(5)
  const first = Number(coordinator.at(-1))
  const rollBack = snapshot(member(first).storage)
  await add(1_000)
  await rollBack()
  kill(first)
  restart(first)
  const addThere = () => member(first).client.put('counter', { value: { add: 1 }, update: true })
  assert.equal((await addThere()).coordinator, coordinator)
  assert.equal((await member(first).client.get('counter')).value, 1_006)
  assert.equal(member(first).node.counts.localsDropped, 1)

  kill(first)
  restart(first)
  await addThere()
  assert.equal((await member(first).client.get('counter')).value, 1_007)
  assert.equal(member(first).node.counts.localsDropped, 0, 'a crash is no snapshot')
})

test('a backup begins without local even if it is declared as moved', async (t) => {
  const at = await folders(t)
  await count(at('data'), {}, (node) => saveCopy(at('backup'), Readable.from(node.copy())))
  assert.deepEqual(await count(at('backup'), { moved: true }), [1, true])
})
