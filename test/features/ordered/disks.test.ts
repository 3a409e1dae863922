// Ordered objects on data folders that are wiped, restored, copied or damaged. A node that may have
// forgotten something must not vote, so it gives up its "seats": its memberships in Raft groups.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { copyFile, cp, readdir, rename, rm } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import type { ExportedSend } from '../../../packages/interfaces/library/src/index.ts'
import {
  readCopies,
  readSends,
  saveCopy
} from '../../../packages/interfaces/library/src/internal.ts'
import { nonEmpty } from '../../support/non-empty.ts'
import { damage, IMPATIENT, Nodes, PRECIOUS } from '../../support/ordered-nodes.ts'
import { until } from '../../support/wait.ts'

/**
 * Saves the folder of a node that runs. The returned function puts that in place of the folder,
 * once the node has stopped.
 */
type Saving = (nodes: Nodes, name: string) => Promise<() => Promise<void>>

function saving(save: (nodes: Nodes, name: string, to: string) => Promise<void>): Saving {
  return async (nodes, name) => {
    const [folder, saved] = [nodes.folderOf(name), nodes.folderOf(`${name}-saved`)]
    await save(nodes, name, saved)
    await cp(join(folder, 'identity.key'), join(saved, 'identity.key'))
    return async () => {
      await rm(folder, { recursive: true })
      await rename(saved, folder)
    }
  }
}

const nothing = saving(async () => {})
const backup = saving((nodes, name, to) => saveCopy(to, Readable.from(nodes.at(name).copy())))
const copy = saving(async (nodes, name, to) => {
  await nodes.stop(name)
  await cp(nodes.folderOf(name), to, { recursive: true })
  await nodes.start(name)
})

const overwritten: Saving = async (nodes, name) => {
  const [folder, saved] = [nodes.folderOf(name), nodes.folderOf(`${name}-saved`)]
  await copy(nodes, name)
  // Unlike `cp` of Node.js, this writes into the files that exist.
  return async () => {
    for (const file of await readdir(saved)) await copyFile(join(saved, file), join(folder, file))
  }
}

for (const [what, save] of [
  ['an empty folder', nothing],
  ['its backup', backup],
  ['an old copy of its folder', copy],
  ['files that were overwritten with an old copy', overwritten]
] as const)
  test(`a node on ${what} completes no majority that lacks a write, and returns as a newcomer`, async () => {
    await using nodes = new Nodes()
    await nodes.start('abc')
    await nodes.found()
    const { id } = nodes.at('b')
    const restore = await save(nodes, 'b')
    await nodes.stop('c')
    assert.equal(await nodes.draw('a'), 1)
    await nodes.stop()
    await restore()
    await nodes.start('c', IMPATIENT)
    await nodes.start('b')
    assert.deepEqual([nodes.at('b').id, nodes.logged('b', 'seats-dropped')], [id, save !== nothing])
    await assert.rejects(nodes.at('c').ordered.get('tickets'), { code: 'NO_MAJORITY' })
    assert.ok(nonEmpty(await nodes.at('c').ordered.groups()).every(({ state }) => state === 'lost'))
    await nodes.start('a')
    await nodes.whole()
    await nodes.stop('a')
    assert.equal(await nodes.draw('b'), 2)
  })

test('a copied folder keeps its seats if it is declared as moved', async () => {
  await using nodes = new Nodes()
  await nodes.start('abc')
  await nodes.found()
  await nodes.stop()
  await cp(nodes.folderOf('b'), nodes.folderOf('m'), { recursive: true })
  await nodes.start('m', { moved: true })
  await nodes.start('c')
  assert.equal(await nodes.draw('c'), 1)
})

test('a cluster that is restored from backups continues after `recover`, with later revisions', async () => {
  await using nodes = new Nodes()
  await nodes.start('abc')
  await nodes.found()
  assert.equal(await nodes.draw('a', 'saved'), 1)
  const restores = await Promise.all([...'abc'].map((name) => backup(nodes, name)))
  const unsaved = await nodes.at('a').ordered.put('tickets', { value: 0, update: true })
  await nodes.stop()
  for (const restore of restores) await restore()
  await nodes.start('a', IMPATIENT)
  await nodes.start('bc')
  await assert.rejects(nodes.at('a').ordered.get('tickets'), { code: 'NO_MAJORITY' })
  assert.equal((await nodes.at('b').ordered.recover()).groups.length, 2)
  assert.equal(await nodes.draw('c', 'saved'), 1)
  const next = await nodes.at('c').ordered.put('tickets', { value: 0, update: true })
  assert.equal(next.value, 2)
  assert.ok(Number(next.revision) > Number(unsaved.revision))
  await nodes.whole()
})

test('a node on its backup resumes a webhook with the same id, and still sends messages', async (t) => {
  const ids = new Set<unknown>()
  let status = 503
  const server = createServer((request, response) => {
    ids.add(request.headers['idempotency-key'])
    response.writeHead(status).end()
  }).listen(0, '127.0.0.1')
  t.after(() => server.close().closeAllConnections())
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  await using nodes = new Nodes({ n: 1, r: 1, w: 1, webhooks: { shop: { url, classes: ['*'] } } })
  await nodes.start('a')
  const code = `export default {
    notes: [],
    onPut() { comet.send('sender').note('before'); comet.webhook('shop') },
    onAnswer({ status }) { if (status) comet.send('sender').note(status) },
    onMessage({ args }) { this.notes.push(...args) }
  }`
  const notes = async () =>
    ((await nodes.at('a').ordered.get('sender')).value as { notes: unknown[] }).notes
  await nodes.at('a').ordered.put('sender', { code })
  await until(async () => ids.size > 0 && (await notes()).length > 0)
  const restore = await backup(nodes, 'a')
  await nodes.stop()
  await restore()
  status = 200
  await nodes.start('a')
  await nodes.at('a').ordered.recover()
  await until(async () => (await notes()).length > 1)
  assert.deepEqual([await notes(), ids.size], [['before', 200], 1])
})

test('copies that are taken at different moments have the objects and the outboxes of their cut', async () => {
  await using nodes = new Nodes()
  await nodes.start('abc')
  await nodes.found()
  const { ordered } = nodes.at('a')
  const code = `export default {
    balance: 10,
    onUpdate(to) { this.balance--; comet.rows.put('' + this.balance, to); comet.send(to).deposit() },
    onMessage() { this.balance++ }
  }`
  const keys = [...'uvwxyz']
  for (const key of keys) await ordered.deploy(key, { code })
  const transfer = () =>
    Promise.all(keys.map((key) => ordered.put(key, { value: 'u', update: true })))
  // The pause of an import keeps the first messages in their outboxes.
  const pause = await ordered.cut({ isImport: true, leaseMs: 600_000 })
  await transfer()
  const { id, isIntact } = await ordered.cut({ leaseMs: 600_000 })
  assert.ok(isIntact)
  await ordered.cut({ id: pause.id, isImport: true, leaseMs: 0 })
  const folders: string[] = []
  for (const name of 'abc') {
    await transfer()
    await nodes.whole()
    folders.push(nodes.folderOf(`${name}-saved`))
    await saveCopy(folders.at(-1) as string, Readable.from(nodes.at(name).copy()))
  }
  const objects = await Readable.from(readCopies(folders, keys, id)).toArray()
  assert.deepEqual(
    objects.map(({ versions, rows }) => [versions[0].value, rows]),
    keys.map(() => [{ balance: 9 }, [{ key: '9', value: 'u' }]])
  )
  const pages = await Readable.from(readSends(folders, id)).toArray()
  const sends: ExportedSend[] = pages.flatMap(({ sends, flaw }) => sends ?? assert.fail(flaw))
  assert.deepEqual(sends.map(({ from }) => from).sort(), keys)
})

test('a damaged log costs its seat, and nothing else', async () => {
  await using nodes = new Nodes()
  await nodes.start('abc')
  await nodes.found()
  // The others keep their logs for the member that is away.
  await nodes.stop('c')
  await nodes.at('a').ordered.put('precious', { value: PRECIOUS })
  await nodes.stop()
  await damage(nodes.folderOf('b'))
  await nodes.start('bca')
  assert.ok(nodes.logged('b', 'seat-damaged'))
  await nodes.whole()
  await nodes.stop('a')
  assert.equal((await nodes.at('b').ordered.get('precious')).value, PRECIOUS)
})

/** Stores the value, and has it dropped from the logs by writes that follow. */
async function applyPrecious(nodes: Nodes, members: number): Promise<void> {
  const { ordered } = nodes.at('a')
  await ordered.put('precious', { value: PRECIOUS })
  await nodes.whole(members)
  // A checkpoint is due within 1,000 entries.
  for (let round = 0; round < 11; round++)
    await Promise.all(Array.from({ length: 100 }, (_, at) => ordered.set(`filler ${at}`, round)))
}

const SHORT_LOGS = { tuning: { orderedGroups: 1, logEntries: 1 } }

test('a value that is damaged at the leader is served by another member, and replaced', async () => {
  await using nodes = new Nodes(SHORT_LOGS)
  await nodes.start('abc')
  await applyPrecious(nodes, 3)
  const leader = await nodes.damageLeader()
  const { id, ordered } = nodes.at(leader)
  const readAtLeader = async (): Promise<boolean> => {
    const { value, coordinator } = await ordered.get('precious')
    assert.equal(value, PRECIOUS)
    return coordinator === id
  }
  await until(readAtLeader)
  assert.equal(nodes.at(leader).status().counters.seatsLost, 1)
})

test('a damaged value without another copy is an error, until it is imported', async () => {
  await using nodes = new Nodes({ ...SHORT_LOGS, n: 1 })
  await nodes.start('a')
  await applyPrecious(nodes, 1)
  await nodes.damageLeader()
  const { ordered } = nodes.at('a')
  await assert.rejects(ordered.get('precious'), {
    code: 'STORAGE_FAILED',
    message: /Import it from a backup/
  })
  assert.deepEqual((await ordered.keys({ prefix: 'p' })).unread, ['precious'])
  assert.equal((await ordered.get('filler 0')).value, 10)
  await ordered.import('precious', [{ value: 'restored' }])
  assert.equal((await ordered.get('precious')).value, 'restored')
})
