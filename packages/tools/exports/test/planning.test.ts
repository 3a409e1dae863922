// Checks the manual's table for planning disk space against the files of a real node. Each figure
// has to suffice, and must not be twice what is needed.
import assert from 'node:assert/strict'
import { randomBytes, randomUUID } from 'node:crypto'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { type TestContext, test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { openLmdbStorage } from '@halley/storage'
import { createNode, type HalleyNode } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { until } from '../../../../test/support/wait.ts'
import { ScheduledBackups } from '../src/export/scheduled-backups.ts'

const PAGE = readFileSync(
  new URL('../../../../docs/reference/performance.md', import.meta.url),
  'utf8'
)

/** The numbers in a row of the table. Each `#` in the pattern stands for one. */
function figures(pattern: string): [number, ...number[]] {
  const escaped = pattern.replace(/[|()+]/g, '\\$&').replaceAll('#', '([\\d.,]+)')
  const [, ...found] = new RegExp(escaped).exec(PAGE) ?? assert.fail(`the table lacks "${pattern}"`)
  return found.map((text) => Number(text.replaceAll(',', ''))) as [number, ...number[]]
}

function assertPlanned(what: string, bytes: number, planned: number): void {
  assert.ok(
    bytes <= planned && bytes > planned / 2,
    `${what}: ${bytes} bytes, and the table says ${planned}`
  )
}

const bytesIn = (folder: string): number =>
  readdirSync(folder).reduce((sum, name) => sum + statSync(join(folder, name)).size, 0)

/**
 * Writes that many keys. Returns the bytes for each key in the database and in a scheduled backup,
 * and the folder's further bytes while the node ran.
 */
async function measure(
  t: TestContext,
  keys: number,
  write: (node: HalleyNode, key: string) => Promise<unknown>
) {
  const [data, folder] = [temporaryFolder(t), temporaryFolder(t)]
  let running: number
  {
    await using stack = new AsyncDisposableStack()
    const node = await createNode({
      data,
      n: 1,
      r: 1,
      w: 1,
      workers: 0,
      tuning: { orderedGroups: 1 }
    })
    stack.defer(() => node.stop())
    const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
    stack.defer(() => gateway.stop())
    await Readable.from(Array.from({ length: keys }, () => randomUUID())).forEach(
      async (key) => void (await write(node, key)),
      { concurrency: 16 }
    )
    running = bytesIn(data)
    const logged: string[] = []
    const schedule = { folder, everyMs: 1_000, keepMs: 60_000 }
    const backups = new ScheduledBackups(schedule, node, gateway, ({ message }) =>
      logged.push(message)
    )
    stack.defer(() => backups.stop())
    await until(() => logged.length > 0)
    assert.match(logged.join(), /written to/)
  }
  // Free pages depend on the timing of commits, also of those during a compaction of a running
  // node. In a database this small they would swamp the figures, so they count as working space.
  await (await openLmdbStorage({ folder: data, compact: true })).close()
  const database = statSync(join(data, 'halley.mdb')).size
  const backup = bytesIn(folder) / readdirSync(folder).length
  return { copy: database / keys, backup: backup / keys, working: running - database }
}

for (const [bytes, keys, kind] of [
  [100, 6_000, 'text'],
  [1_000, 2_000, 'text'],
  [1_900, 3_000, 'text'],
  [30_000, 500, 'binary']
] as const) {
  test(`the table has the room for ${kind} values of ${bytes} bytes, and for their backups`, async (t) => {
    const value = () =>
      kind === 'text' ? randomBytes(bytes / 2).toString('hex') : randomBytes(bytes)
    const { copy, backup, working } = await measure(t, keys, (node, key) =>
      node.put(key, { value: value() })
    )
    const [factor, small = 0, large = 0] = figures('| c · (# · b + #) bytes, or c · (b + #) if')
    assertPlanned('a copy', copy, Math.min(factor * bytes + small, bytes + large))
    const [line] = figures('| O · (b + #) bytes for each file, and a third more for binary')
    assertPlanned('a line of a backup', backup, (bytes + line) * (kind === 'text' ? 1 : 4 / 3))
    const [megabytes] = figures('| # MB, and the Raft logs')
    assert.ok(working <= megabytes * 1e6, `${working} bytes of working space`)
  })
}

test('the table has the room for tombstones, which take none in a backup', async (t) => {
  const { copy, backup } = await measure(t, 4_000, async (node, key) => {
    await node.put(key, { value: 'x'.repeat(1_000) })
    await node.delete(key)
  })
  assertPlanned('a tombstone', copy, figures('| tombstones | # bytes')[0])
  assert.ok(backup < 1)
})
