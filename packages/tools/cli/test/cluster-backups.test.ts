// The backups that the nodes of `halley cluster init` keep.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { thinnedOut } from '@halley/exports'
import { parseDuration } from '@halley/model'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { captured } from './captured.ts'

const DAY_MS = parseDuration('1d')

/** The settings of each node of a new cluster, and last those of a node that is added to it. */
async function settingsOf(t: TestContext, nodes: number): Promise<Record<string, string>[]> {
  const folder = join(temporaryFolder(t), 'cluster')
  await captured('cluster', 'init', ...Array(nodes).fill('localhost'), '--no-tls', '--out', folder)
  await captured('cluster', 'add', '--folder', folder)
  return Array.from({ length: nodes + 1 }, (_, at) =>
    JSON.parse(readFileSync(join(folder, `node-${at + 1}/node.json`), 'utf8'))
  )
}

test('three nodes of a new cluster keep backups, and so does a node that may replace one of them', async (t) => {
  const withBackups = async (nodes: number) =>
    (await settingsOf(t, nodes)).map((settings) =>
      Object.keys(settings).some((name) => name.startsWith('backup'))
    )
  assert.deepEqual(await withBackups(1), [true, true])
  assert.deepEqual(await withBackups(3), [true, true, true, true])
  assert.deepEqual(await withBackups(5), [false, false, true, true, true, true])
})

test('a node keeps four backups, which reach back three days, even if some are late', async (t) => {
  const [{ 'backup-every': every = '', 'backup-keep': keep = '30d' } = {}] = await settingsOf(t, 3)
  let kept: number[] = []
  for (let round = 0, now = 0; round < 100; round++) {
    now += parseDuration(every) + (round % 5 === 0 ? parseDuration('2h') : 0)
    const gone = thinnedOut([...kept, now], parseDuration(keep))
    kept = [...kept, now].filter((at) => !gone.includes(at))
    if (round < 3) continue
    assert.deepEqual(
      kept.map((at) => Math.floor((now - at) / DAY_MS)),
      [3, 2, 1, 0]
    )
  }
})
