// Real nodes: one has a small file system of its own, which fills up. The node keeps serving, and stores what it has missed once there is
// room again. The test needs the right to mount in a namespace of its own.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { rmSync, writeFileSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { eventually } from '../support/wait.ts'
import { get, Processes, put, type Started } from './processes.ts'

const MAY_MOUNT = process.platform === 'linux' && spawnSync('unshare', ['-rm', 'true']).status === 0

/** The log takes a third of it. */
const DISK_BYTES = 24 << 20
const VALUE = 'x'.repeat(80_000)

let processes: Processes

before(async () => {
  processes = await Processes.create()
})

after(() => processes.close())

test('a node with a full disk keeps serving, and recovers when there is room', {
  skip: !MAY_MOUNT && 'needs Linux, and the right to mount in a namespace of its own'
}, async () => {
  const small = await startOnSmallDisk()
  const others = [await processes.start('a', small.addresses), await processes.start('b', small.addresses)]
  const [a, b] = others as [Started, Started]
  // This path leads into the file system of the other namespace.
  const ballast = join(`/proc/${small.process.pid}/root`, processes.folderOf('small'), 'ballast')

  // All three nodes are homes of every key. Two of them suffice to acknowledge a write.
  const early = await putAll(a, 'early', 20)
  writeUntilFull(ballast)
  const late = await putAll(a, 'late', 60)
  assert.ok((await recordsOf(small)) < early.length + late.length, 'the small disk was full')
  const throughFull = await putAll(small, 'through', 5)
  const { beforeStop } = (await (await fetch(`${small.http}/v1/health`)).json()) as { beforeStop: string[] }
  assert.match(beforeStop.join('; '), /the disk refuses writes/, 'no other node may be stopped now')
  assert.equal((await fetch(`${small.http}/readyz`)).status, 503)
  for (const other of others) {
    const summary = await summaryOf(other, (text) =>
      text.includes(`${small.id} refuses writes: its disk is full`)
    )
    assert.doesNotMatch(summary, /repaired in/)
  }
  for (const key of [...early, ...late, ...throughFull])
    assert.deepEqual(
      await get(small, key),
      { status: 200, value: VALUE },
      `${key} through the node with the full disk`
    )

  rmSync(ballast)
  await filled(small, early.length + late.length + throughFull.length)
  for (const other of others)
    await summaryOf(other, (text) => /have as many copies as they should$/.test(text))
  await processes.kill(a)
  await readAll(small, [...early, ...late, ...throughFull])
  await processes.kill(small, b)
})

/** Starts a node that sees a small file system in place of its data folder. */
async function startOnSmallDisk(): Promise<Started> {
  const folder = processes.folderOf('small')
  await mkdir(folder, { recursive: true })
  const mounting = `mount -t tmpfs -o size=${DISK_BYTES} tmpfs "$0" && exec "$@"`
  return processes.start('small', [], [], { within: ['unshare', '-rm', 'sh', '-c', mounting, folder] })
}

async function putAll(node: Started, name: string, count: number): Promise<string[]> {
  const keys = Array.from({ length: count }, (_, at) => `${name}-${at}`)
  for (const key of keys) assert.equal(await put(node, key, VALUE), 200, `${key} is acknowledged`)
  return keys
}

function writeUntilFull(file: string): void {
  const piece = new Uint8Array(64 << 10)
  try {
    for (;;) writeFileSync(file, piece, { flag: 'a' })
  } catch (error) {
    assert.equal((error as NodeJS.ErrnoException).code, 'ENOSPC')
  }
}

async function recordsOf({ http }: Started): Promise<number> {
  return ((await (await fetch(`${http}/v1/status`)).json()) as { records: number }).records
}

/** Waits until the node has received the records that it could not store. */
async function filled(node: Started, records: number): Promise<void> {
  await eventually(async () => assert.equal(await recordsOf(node), records))
}

/** Waits until `halley health` says something that is expected. */
async function summaryOf({ http }: Started, isExpected: (summary: string) => boolean): Promise<string> {
  return eventually(async () => {
    const { summary } = (await (await fetch(`${http}/v1/health`)).json()) as { summary: string }
    assert.ok(isExpected(summary), summary)
    return summary
  })
}

async function readAll(node: Started, keys: readonly string[]): Promise<void> {
  for (const key of keys) assert.deepEqual(await get(node, key), { status: 200, value: VALUE })
}
