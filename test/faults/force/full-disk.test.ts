// Real nodes with small file systems of their own, which fill up. The nodes keep serving, and write
// again once there is room. The tests need the right to mount in a namespace of their own.
import assert from 'node:assert/strict'
import { rmSync, writeFileSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { classCode } from '../../support/class-code.ts'
import { whyNoNamespaces } from '../../support/namespaces.ts'
import { eventually, until } from '../../support/wait.ts'
import { acquainted, get, Processes, put, type Started } from './processes.ts'

const skip = whyNoNamespaces('--map-root-user', '--mount') ?? false

/** The size of a node's file system. The write-ahead log takes a third of it. */
const DISK_BYTES = 24 << 20
const VALUE = 'x'.repeat(80_000)

let processes: Processes

before(async () => {
  processes = await Processes.create()
})

after(() => processes.close())

test('a node with a full disk keeps serving, and recovers when there is room', {
  skip
}, async () => {
  const small = await startOnSmallDisk('small')
  const others = [
    await processes.start('a', small.addresses),
    await processes.start('b', small.addresses)
  ]
  const [a, b] = others as [Started, Started]
  // This path leads into the file system of the other namespace.
  const ballast = join(`/proc/${small.process.pid}/root`, processes.folderOf('small'), 'ballast')

  // All three nodes are homes of every key. Two of them suffice to acknowledge a write.
  const early = await putAll(a, 'early', 20)
  writeUntilFull(ballast)
  const late = await putAll(a, 'late', 60)
  assert.ok((await recordsOf(small)) < early.length + late.length, 'the small disk was full')
  const throughFull = await putAll(small, 'through', 5)
  const { beforeStop } = (await (await fetch(`${small.http}/v1/health`)).json()) as {
    beforeStop: string[]
  }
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

const BOOK = `import { comet } from 'halley-dht/object'
export default class Book {
  pages = 0
  add() {
    for (let i = 0; i < 8; i++) comet.rows.put(String(this.pages++), 'x'.repeat(60_000))
    return this.pages
  }
  read() { return this.pages }
}`

test('rows that have filled all disks can be read and deleted, and then writes resume', {
  skip
}, async () => {
  const first = await startOnSmallDisk('first')
  const others = await Promise.all(
    ['second', 'third'].map((name) => startOnSmallDisk(name, first.addresses))
  )
  const nodes = [first, ...others]
  await acquainted(nodes)
  const code = await classCode(BOOK)
  await eventually(async () =>
    assert.ifError((await ask(first, 'PUT', 'classes/book', { code })).error)
  )
  for (const node of nodes) await eventually(() => assertMayStop(node))
  const call = (node: Started, path: string) => ask(node, 'POST', `classes/book/${path}`, [])
  const refusals = async () =>
    (await Promise.all(nodes.map((node) => counter(node, 'stores_refused')))).reduce(
      (a, b) => a + b
    )

  // The second time shows that the deletion has freed the disks, and not only their reserve.
  for (const book of ['large', 'next']) {
    let pages = 0
    // The rows of the last book are removed in the background, so the disks may seem full too
    // early.
    const fill = async (): Promise<boolean> => {
      for (;;) {
        const { error, value } = await call(first, `${book}/add`)
        if (error?.code === 'STORAGE_FAILED') return pages * 60_000 > DISK_BYTES / 8
        assert.ifError(error)
        pages = value as number
        assert.ok(pages * 60_000 < DISK_BYTES, 'the disks never filled up')
      }
    }
    const before = await refusals()
    await until(fill, () => `room for more than ${pages} rows`)
    assert.ok((await refusals()) > before, 'the alert HalleyDiskRefuses would fire')
    for (const node of nodes) {
      // The disks are full to within one call, so the log that is dropped meanwhile may make room
      // for another.
      const { error, value } = await call(node, `${book}/add`)
      if (error === undefined) pages = value as number
      else assert.deepEqual([error.code, error.reason], ['STORAGE_FAILED', 'DISK_FULL'])
      assert.equal((await call(node, `${book}/read`)).value, pages)
    }
    assert.ifError((await ask(first, 'DELETE', `ordered/book%2F${book}`)).error)
    for (const node of nodes) await eventually(() => assertMayStop(node))
    await until(async () => {
      const { error } = await call(first, `after-${book}/add`)
      if (error !== undefined) assert.equal(error.code, 'STORAGE_FAILED')
      return error === undefined
    }, 'writes to resume')
  }
  await processes.kill(...nodes)
})

const alarm = (ordered: boolean, onTimer: string) => `import { comet } from 'halley-dht/object'
export default class Alarm {
  static ordered = ${ordered}
  rung = []
  // Small writes would still fit into the reserve.
  padding = 'x'.repeat(90_000)
  set() {
    comet.setTimer('once', { after: '1s' })
    comet.setTimer('again', { every: '5s' })
  }
  onTimer({ name }) { ${onTimer} }
  read() { return this.rung.toSorted() }
}`

test('timers that fail while the disk is full run once when both are fixed', { skip }, async () => {
  const node = await startOnSmallDisk('timers', [], ['--n', '1', '--r', '1', '--w', '1'])
  const ballast = join(`/proc/${node.process.pid}/root`, processes.folderOf('timers'), 'ballast')
  const names = ['ordered', 'loose']
  const deploy = async (onTimer: string) => {
    for (const name of names) {
      const code = await classCode(alarm(name === 'ordered', onTimer))
      await eventually(async () =>
        assert.ifError((await ask(node, 'PUT', `classes/${name}`, { code })).error)
      )
    }
  }
  await deploy("throw new Error('no bell')")
  for (const name of names)
    assert.ifError((await ask(node, 'POST', `classes/${name}/a/set`, [])).error)
  writeUntilFull(ballast)
  // The database has free pages of its own, which have to be used up as well.
  let written = 0
  await until(async () => {
    await ask(node, 'PUT', `objects/fill-${written++}`, { value: VALUE })
    return (await counter(node, 'ticks_put_off')) >= 4
  }, 'retries that cannot be stored')

  rmSync(ballast)
  await deploy('this.rung.push(name); comet.clearTimer(name)')
  for (const name of names)
    await eventually(async () =>
      assert.deepEqual((await ask(node, 'POST', `classes/${name}/a/read`, [])).value, [
        'again',
        'once'
      ])
    )
  await processes.kill(node)
})

interface Reply {
  readonly value?: unknown
  readonly beforeStop?: readonly string[]
  readonly error?: { readonly code: string; readonly reason?: string }
}

async function ask(
  { http }: Started,
  method: string,
  path: string,
  body?: unknown
): Promise<Reply> {
  const json =
    body === undefined
      ? {}
      : { body: new Blob([JSON.stringify(body)], { type: 'application/json' }) }
  return (await fetch(`${http}/v1/${path}`, { method, ...json })).json() as Promise<Reply>
}

async function counter({ http }: Started, name: string): Promise<number> {
  const metrics = await (await fetch(`${http}/metrics`)).text()
  return Number(new RegExp(`^halley_${name}_total (\\d+)`, 'm').exec(metrics)?.[1])
}

async function assertMayStop(node: Started): Promise<void> {
  assert.deepEqual((await ask(node, 'GET', 'health')).beforeStop, [])
}

/** Starts a node that sees a small file system in place of its data folder. */
async function startOnSmallDisk(
  name: string,
  bootstrap: readonly string[] = [],
  flags: readonly string[] = []
): Promise<Started> {
  const folder = processes.folderOf(name)
  await mkdir(folder, { recursive: true })
  const mounting = `mount -t tmpfs -o size=${DISK_BYTES} tmpfs "$0" && exec "$@"`
  return processes.start(name, bootstrap, flags, {
    within: ['unshare', '-rm', 'sh', '-c', mounting, folder]
  })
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
async function summaryOf(
  { http }: Started,
  isExpected: (summary: string) => boolean
): Promise<string> {
  return eventually(async () => {
    const { summary } = (await (await fetch(`${http}/v1/health`)).json()) as { summary: string }
    assert.ok(isExpected(summary), summary)
    return summary
  })
}

async function readAll(node: Started, keys: readonly string[]): Promise<void> {
  for (const key of keys) assert.deepEqual(await get(node, key), { status: 200, value: VALUE })
}
