// The backups that the nodes of `halley cluster init` keep, and what becomes of them on a full
// disk.
import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { LAUNCHER, Program } from '../../../../test/support/program.ts'
import { until } from '../../../../test/support/wait.ts'
import { captured } from './captured.ts'

test('each node of a new cluster backs up every six hours with the default retention, and so does an added one', async (t) => {
  const folder = join(temporaryFolder(t), 'cluster')
  await captured('cluster', 'init', ...Array(4).fill('localhost'), '--no-tls', '--out', folder)
  await captured('cluster', 'add', '--folder', folder)
  for (let node = 1; node <= 5; node++) {
    const settings = JSON.parse(readFileSync(join(folder, `node-${node}/node.json`), 'utf8'))
    assert.deepEqual(
      Object.entries(settings).filter(([name]) => name.startsWith('backup')),
      [
        ['backup-every', '6h'],
        ['backup-folder', 'backups']
      ]
    )
  }
})

/** Makes a process find just the space that a backup has to leave free. */
const FULL_DISK = `data:text/javascript,
  import fs from 'node:fs/promises'; import { syncBuiltinESMExports } from 'node:module';
  const { statfs } = fs;
  fs.statfs = async (path) => String(path).endsWith('backups') ? { bsize: 1, bavail: 1e8 } : statfs(path);
  syncBuiltinESMExports()`

test('backups make room for the database, unless the operator has said how long to keep them', async (t) => {
  const data = temporaryFolder(t)
  const folder = join(data, 'backups')
  /**
   * Runs a node until it has written a backup, which it moves away. Returns that file's name and
   * text.
   */
  const backUp = async (...flags: string[]): Promise<[string, string]> => {
    const start = ['start', '--data', data, '--http', '127.0.0.1:0', '--n', '1', '--workers', '1']
    const args = ['--import', FULL_DISK, LAUNCHER, ...start, '--backup-every', '1h', ...flags]
    const node = new Program(process.execPath, args)
    try {
      await until(() => node.err.includes('written to'), 'a backup')
    } finally {
      await node.stop('SIGTERM')
      await node.ended
    }
    const name = readdirSync(folder).sort().at(-1)!
    const moved = join(temporaryFolder(t), name)
    renameSync(join(folder, name), moved)
    return [name, readFileSync(moved, 'utf8')]
  }
  const [name, text] = await backUp()
  const files = [6, 5, 4, 3, 2].map((days) => {
    const date = new Date(Date.now() - days * 86_400_000).toISOString().slice(0, 10)
    return join(folder, date + name.slice(date.length))
  })
  for (const file of files) writeFileSync(file, text)
  await backUp('--backup-keep', '30d')
  assert.deepEqual(files.filter(existsSync), files)
  await backUp()
  assert.deepEqual(files.filter(existsSync), [files[0], ...files.slice(-2)])
})
