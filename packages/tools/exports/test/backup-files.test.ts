// Which files a schedule of backups counts and deletes, in a folder that several clusters share.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import fs from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { basename } from 'node:path'
import { type TestContext, test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { until } from '../../../../test/support/wait.ts'
import { backupFile, tagOf } from '../src/export/backup-files.ts'
import {
  type BackupOptions,
  ScheduledBackups,
  thinnedOut
} from '../src/export/scheduled-backups.ts'

const DAY = 86_400_000

async function cluster(t: TestContext) {
  const node = await createNode({ n: 1, workers: 1, tuning: { orderedGroups: 2 } })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop().then(() => node.stop()))
  await node.ordered.set('colour', 'blue')
  /**
   * Runs a daily schedule until it has written a backup and thinned out the others. Resolves to the
   * new file.
   */
  const backUp = async (folder: string, options: Partial<BackupOptions> = {}): Promise<string> => {
    const logged: string[] = []
    const daily = { folder, everyMs: DAY, keepMs: 30 * DAY, ...options }
    const schedule = new ScheduledBackups(daily, node, gateway, ({ event, message }) => {
      if (event !== 'backup-deleted') logged.push(message)
    })
    try {
      await until(() => logged.length > 0)
    } finally {
      await schedule.stop()
    }
    assert.match(logged.join(), /written to/)
    return logged[0]!.replace(/.* written to /, '')
  }
  return { tag: tagOf(node), backUp }
}

test('a schedule counts and deletes only the backups of its cluster, with or without a tag', async (t) => {
  const [ours, theirs] = [await cluster(t), await cluster(t)]
  const folder = temporaryFolder(t)
  const [ourFile, theirFile] = await Promise.all([
    ours.backUp(temporaryFolder(t)),
    theirs.backUp(folder)
  ])
  const [ourText, theirText] = [readFileSync(ourFile, 'utf8'), readFileSync(theirFile, 'utf8')]
  /** Writes a backup file that is so many days old, and returns its name. */
  const plant = (days: number, text: string, tag?: string, where = folder): string => {
    const file = backupFile(where, Date.now() - days * DAY, tag ?? '').replace(
      /-\.jsonl$/,
      '.jsonl'
    )
    writeFileSync(file, text)
    return basename(file)
  }
  const cutShort = ourText.slice(0, ourText.lastIndexOf('{"end"'))
  const kept = [
    basename(theirFile),
    plant(50, theirText, theirs.tag),
    plant(51, theirText),
    plant(0.1, theirText),
    // Without groups, a file without a tag does not name its cluster.
    plant(52, ourText.replace(/,"cluster":"[^"]*"/, '')),
    plant(53, ''),
    // A damaged file neither delays the next backup, nor takes the place of the last good one.
    plant(0.2, cutShort, ours.tag),
    // The two latest backups stay at any age: this one, and the one that is made below.
    plant(60, ourText)
  ]
  // These three are ours and too old, so they are deleted.
  plant(61, ourText)
  plant(62, ourText, ours.tag)
  plant(63, cutShort, ours.tag)
  const other = temporaryFolder(t)
  const spared = [70, 71, 72].map((days) => plant(days, ourText, ours.tag, other))
  const [latest, afterSpared] = await Promise.all([
    ours.backUp(folder),
    ours.backUp(other, { sparedBefore: Date.now() - DAY })
  ])
  assert.deepEqual(readdirSync(folder).sort(), [...kept, basename(latest)].sort())
  assert.deepEqual(readdirSync(other).sort(), [...spared, basename(afterSpared)].sort())
})

test('on the disk of the database, the backups that are closest to others make room, if that is enough', async (t) => {
  const { tag, backUp } = await cluster(t)
  const text = readFileSync(await backUp(temporaryFolder(t)), 'utf8').replace(
    '\n',
    '\n'.repeat(100_000)
  )
  const [data, elsewhere] = [temporaryFolder(t), temporaryFolder(t)]
  let freeBytes = 0
  const { stat } = fs
  t.mock.method(fs, 'statfs', async () => ({ bsize: 1, bavail: freeBytes }))
  t.mock.method(fs, 'stat', async (path: string) => (path === elsewhere ? { dev: -1 } : stat(path)))
  syncBuiltinESMExports()
  t.after(() => {
    t.mock.restoreAll()
    syncBuiltinESMExports()
  })
  /** The ages of the files that stay, if so many more fit on the disk. */
  const daysLeft = async (days: number[], fitting: number, yieldsTo = data): Promise<number[]> => {
    const folder = temporaryFolder(t)
    const files = days.map((age) => backupFile(folder, Date.now() - age * DAY, tag))
    for (const file of files) writeFileSync(file, text)
    // The first 100 MB are the reserve that backups leave to the database.
    freeBytes = 100_000_000 + fitting * text.length
    await backUp(folder, { yieldsTo })
    return days.filter((_, at) => readdirSync(folder).includes(basename(files[at]!)))
  }
  const days = [29, 20, 6, 5, 4, 3, 2]
  const withoutTiers = days.slice(2)
  assert.deepEqual(await daysLeft(withoutTiers, 2), withoutTiers)
  assert.deepEqual(await daysLeft(withoutTiers, 0.5, elsewhere), withoutTiers)
  // A backup wants room for two files, so with room for half a file, two have to go. The oldest and
  // the two latest always stay. Here that leaves only one to delete, which would not be enough.
  assert.deepEqual(await daysLeft([4, 3.5, 3, 2], 0.5), [4, 3.5, 3, 2])
  assert.deepEqual(await daysLeft(days, 0.5), [29, 20, 6, 3, 2])
})

test('the first backup after a long outage leaves the last one from before', () => {
  assert.deepEqual(thinnedOut([DAY, 2 * DAY, 3 * DAY, 400 * DAY], 30 * DAY), [DAY, 2 * DAY])
})
