// Tests the witness, an empty file whose name counts the writes (../src/folder/witness.ts). It
// tells a database that was overwritten with an older copy from one that was only touched, or that
// has crashed.
import assert from 'node:assert/strict'
import {
  chmodSync,
  copyFileSync,
  cpSync,
  readdirSync,
  renameSync,
  rmSync,
  utimesSync
} from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { type Change, openLmdbStorage, witnessed } from '../src/index.ts'

/** Opens the folder and writes once. Returns what the witness has reported. */
async function use(folder: string, fails = false): Promise<string[]> {
  const reports: string[] = []
  const base = await openLmdbStorage({ folder, nodeId: 'a' })
  try {
    const storage = await witnessed(base, {
      folder,
      async whenCopied(isOlder) {
        if (fails) throw new Error('the process ends')
        reports.push(isOlder ? 'older' : 'copy')
      },
      onFailure: assert.ifError
    })
    await storage.write([{ space: 'meta', key: Buffer.from('k'), value: Buffer.from('v') }])
  } finally {
    await base.close()
  }
  return reports
}

const witnessesIn = (folder: string) =>
  readdirSync(folder).filter((name) => name.includes('witness'))

const RESTORES: Record<string, (copy: string, data: string) => void> = {
  'all files': (copy, data) => {
    for (const name of readdirSync(copy)) copyFileSync(join(copy, name), join(data, name))
  },
  'only the database': (copy, data) =>
    copyFileSync(join(copy, 'halley.mdb'), join(data, 'halley.mdb'))
}

for (const [what, restore] of Object.entries(RESTORES))
  test(`an older copy of ${what} is noticed, until a start has dealt with it`, async (t) => {
    const [data, copy] = ['data', 'copy'].map((name) => join(temporaryFolder(t), name)) as [
      string,
      string
    ]
    await use(data)
    cpSync(data, copy, { recursive: true })
    await use(data)
    restore(copy, data)
    await assert.rejects(use(data, true), /the process ends/)
    assert.deepEqual([await use(data), await use(data)], [['older'], []])
    assert.equal(witnessesIn(data).length, 1)
  })

test('a tool that also replaces the witness is noticed', async (t) => {
  const [data, copy] = ['data', 'copy'].map((name) => join(temporaryFolder(t), name)) as [
    string,
    string
  ]
  await use(data)
  if (witnessesIn(data)[0]?.endsWith('-0'))
    return t.skip('this machine does not record when files are created')
  cpSync(data, copy, { recursive: true })
  await use(data)
  for (const name of witnessesIn(data)) rmSync(join(data, name))
  RESTORES['all files']?.(copy, data)
  assert.deepEqual(await use(data), ['copy'])
})

test('other modes and times, a renamed folder, and a witness that lags or is missing are no copy', async (t) => {
  const [data, renamed] = ['data', 'renamed'].map((name) => join(temporaryFolder(t), name)) as [
    string,
    string
  ]
  await use(data)
  const [first = ''] = witnessesIn(data)
  for (const name of readdirSync(data)) {
    chmodSync(join(data, name), 0o640)
    utimesSync(join(data, name), 1, 1)
  }
  renameSync(data, renamed)
  assert.deepEqual(await use(renamed), [])
  // As after a power cut.
  renameSync(join(renamed, witnessesIn(renamed)[0] as string), join(renamed, first))
  assert.deepEqual(await use(renamed), [])
  rmSync(join(renamed, witnessesIn(renamed)[0] as string))
  assert.deepEqual(await use(renamed), [])
})

test('the count does not keep a batch from using the reserve of a full disk', async (t) => {
  const folder = temporaryFolder(t)
  const base = await openLmdbStorage({ folder, nodeId: 'a' })
  const written: Change[] = []
  const storage = await witnessed(
    { ...base, write: async (changes) => void written.push(...changes) },
    { folder, whenCopied: async () => {}, onFailure: assert.ifError }
  )
  await storage.write([
    { space: 'meta', key: Buffer.from('k'), value: Buffer.from('v'), usesReserve: true }
  ])
  await base.close()
  assert.deepEqual(
    written.map(({ usesReserve }) => usesReserve),
    [true, true]
  )
})
