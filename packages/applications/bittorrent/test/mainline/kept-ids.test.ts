// Tests that the Mainline node keeps its ids across restarts.
import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { compactOf, encode, isIdOf } from '@halley/mainline'
import { temporaryFolder } from '../../../../../test/support/folder.ts'
import { BittorrentCounts } from '../../src/counts.ts'
import { startMainline } from '../../src/mainline/start.ts'
import { rawClient } from './clients.ts'
import { MemoryItems, MemorySwarms } from './memory.ts'
import { HASH, query, Wired } from './wired.ts'

async function temporary(t: TestContext): Promise<string> {
  const folder = temporaryFolder(t)
  return folder
}

/** The id of a node that is started on that folder, and stopped again. */
async function idOn(folder: string, counts = new BittorrentCounts()): Promise<string> {
  const [swarms, items] = [new MemorySwarms(), new MemoryItems()]
  const mainline = await startMainline({ swarms, items, listen: ['127.0.0.1:0'], folder, counts })
  const client = await rawClient(mainline.addresses[0]!)
  const { r } = await client.ask('ping')
  client.close()
  await mainline.stop()
  return r.id.toString('hex')
}

test('a restarted node keeps its id', async (t) => {
  const folder = await temporary(t)
  const id = await idOn(folder)
  assert.equal(await idOn(folder), id)
  assert.notEqual(await idOn(await temporary(t)), id)
})

test('a damaged id file is replaced', async (t) => {
  const folder = await temporary(t)
  const file = join(folder, 'mainline-4.id')
  await writeFile(file, 'short')
  const id = await idOn(folder)
  assert.equal((await readFile(file)).toString('hex'), id)
})

test('a node whose id cannot be written works, and counts the failure', async (t) => {
  const counts = new BittorrentCounts()
  const nowhere = join(await temporary(t), 'not there')
  assert.notEqual(await idOn(nowhere, counts), await idOn(nowhere))
  assert.equal(counts.all().idFailures, 1)
})

test('a new id for the address that six other nodes report is kept (BEP 42)', async () => {
  const wired = new Wired()
  const seen = compactOf({ ip: '9.8.7.6', port: 6881 })
  for (let voice = 1; voice <= 6; voice++) {
    assert.equal(wired.renamed.length, 0)
    const ip = `127.0.0.${voice}`
    const sent = await wired.receive(
      query('get_peers', { info_hash: HASH, id: Buffer.alloc(20, voice) }),
      ip
    )
    const ping = sent.find(({ message }) => message.q?.toString() === 'ping')!
    const answer = { ip: seen, r: { id: Buffer.alloc(20, voice) }, t: ping.message.t, y: 'r' }
    await wired.receive(encode(answer), ip)
  }
  assert.deepEqual(wired.renamed, [wired.table.self])
  assert.ok(isIdOf(wired.table.self, '9.8.7.6'))
})
