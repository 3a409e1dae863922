// Backups of running nodes: their copies work as data folders, and their objects come back to a
// network.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { readdir, readFile, writeFile } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import zlib from 'node:zlib'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { classCode } from '../../../../test/support/class-code.ts'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { until } from '../../../../test/support/wait.ts'
import { captured } from './captured.ts'

async function startNode(t: TestContext, data: string, bootstrap: readonly string[] = [], n = 1) {
  const node = await createNode({ data, bootstrap, n, r: 1, w: 1 })
  t.after(() => node.stop())
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  return {
    node,
    gateway,
    url: gateway.url,
    run: (...words: string[]) => captured(...words, '--node', gateway.url)
  }
}

test('a backup brings back all objects or single ones, and a node starts on it', async (t) => {
  const folder = temporaryFolder(t)
  const [first, backup] = [await startNode(t, join(folder, 'first')), join(folder, 'monday')]
  await first.node.put('colour', { value: 'blue' })
  await first.node.put('counter', {
    code: 'export default { count: 5, onPut() { this.count = 0 } }'
  })
  const { id } = first.node
  const copy = join(backup, id)
  assert.equal((await first.run('backup', backup)).out, `copied ${id} to ${copy}`)

  await first.node.put('colour', { value: 'red', ifMatch: '*' })
  assert.match(
    (await first.run('restore', backup, 'colour', 'color')).err,
    /no object color \(KEY_ABSENT\)/
  )
  assert.equal((await first.node.get('colour')).value, 'red')
  assert.equal((await first.run('restore', backup, 'colour')).out, 'imported 1 object')
  assert.equal((await first.node.get('colour')).value, 'blue')

  const second = await startNode(t, join(folder, 'second'))
  assert.equal((await second.run('restore', backup)).out, 'imported 2 objects')
  assert.deepEqual((await second.node.get('counter')).value, { count: 0 })

  const third = await startNode(t, copy)
  assert.notEqual(third.node.id, id, 'a backup has no identity')
  assert.equal((await third.node.get('colour')).value, 'blue')
  assert.match((await first.run('restore', backup)).err, /FOLDER_IN_USE/)
})

test('a restore of one key reads no other object, and checks the pages of the copy once', async (t) => {
  const folder = temporaryFolder(t)
  const source = await createNode({
    data: join(folder, 'source'),
    n: 1,
    r: 1,
    w: 1,
    tuning: { orderedGroups: 2 }
  })
  const gateway = await startGateway(source, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop().then(() => source.stop()))
  const [backup, other] = [join(folder, 'monday'), 'of another object']
  await source.classes.deploy('box', {
    code: await classCode('export default class Box { n = 0; add() { return ++this.n } }')
  })
  await source.classes.call('box', 'a', 'add')
  for (const store of [source, source.ordered]) await store.put('wanted', { value: 1 })
  await source.put('other', { value: other })
  await source.ordered.put('unwanted', { value: 2 })
  await captured('backup', join(folder, 'made'), '--node', gateway.url)
  await source.stop()
  // The backup is copied, because this process would skip the check of files that it has made
  // itself.
  fs.cpSync(join(folder, 'made'), backup, { recursive: true })
  const target = await startNode(t, join(folder, 'target'))
  // These spies count the work: each value that is read has its checksum verified (`crc32`), and
  // each check of a file begins with its permissions (`accessSync`).
  const [checksums, accesses] = [t.mock.method(zlib, 'crc32'), t.mock.method(fs, 'accessSync')]
  syncBuiltinESMExports()
  t.after(() => {
    t.mock.restoreAll()
    syncBuiltinESMExports()
  })
  const restored = await target.run('restore', backup, 'wanted', 'box/a', '--no-save')
  // The three are `box/a`, and `wanted` in both key spaces.
  assert.equal(restored.out, 'imported 3 objects', restored.err)
  assert.equal((await target.node.classes.call('box', 'a', 'add')).value, 2)
  const isOther = (data: unknown) => data instanceof Uint8Array && Buffer.from(data).includes(other)
  assert(!checksums.mock.calls.some((call) => isOther(call.arguments[0])))
  const copy = join(backup, source.id, 'halley.mdb')
  assert.equal(accesses.mock.calls.filter((call) => call.arguments[0] === copy).length, 1)
})

test('siblings whose JSON exceeds the limit of a request come back from an export and from a backup', async (t) => {
  const folder = temporaryFolder(t)
  const { node, run } = await startNode(t, join(folder, 'data'))
  // JSON takes six bytes for each of these characters.
  const values = Array.from({ length: 5 }, (_, at) => `${at}`.padEnd(900_000, '\u0001'))
  await node.import(
    'large',
    values.map((value) => ({ value }))
  )
  const [file, backup] = [join(folder, 'all.jsonl'), join(folder, 'monday')]
  await run('export', file)
  await run('backup', backup)
  for (const source of [file, backup]) {
    await node.import('large', [{ value: 0 }])
    const { out, err } = await run('restore', source, '--no-save')
    assert.equal(out, 'imported 1 object', err)
    const { objects } = await node.exportOne('large')
    assert(objects[0]?.versions.every(({ value }, at) => value === values[at]))
    assert.equal(objects[0]?.versions.length, values.length)
  }
})

test('revisions stay above those of the source, also for a deleted key and a restored source', async (t) => {
  const folder = temporaryFolder(t)
  let source = await startNode(t, join(folder, 'first'))
  for (const [save, load] of [
    ['backup', 'restore'],
    ['export', 'import']
  ] as const) {
    await source.node.ordered.set('kept', 1)
    await source.node.ordered.set('lock', 'Ann')
    await source.node.ordered.delete('lock')
    assert.equal((await source.run(save, join(folder, save))).code, 0)
    const { revision: last = Infinity } = await source.node.ordered.set('lock', 'Ben')
    source = await startNode(t, join(folder, load))
    assert.equal((await source.run(load, join(folder, save))).code, 0)
    assert.ok(
      ((await source.node.ordered.get('kept')).revision ?? 0) > last,
      'an imported object is above, too'
    )
    const { revision = 0 } = await source.node.ordered.set('lock', 'Cat')
    assert.ok(revision > last, `${revision} follows ${last}`)
  }
})

test('an import through the library or HTTP raises the revisions', async (t) => {
  const folder = temporaryFolder(t)
  let source = await startNode(t, join(folder, 'first'))
  const imports = {
    library: ({ node }: typeof source) => node.ordered.import('kept', [{ value: 1 }]),
    http: ({ url }: typeof source) =>
      fetch(`${url}/v1/import`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: '{"objects":[{"key":"kept","ordered":true,"value":1}]}'
      }).then((response) => response.text())
  }
  const { revision: kept = Infinity } = await source.node.ordered.import('kept', [{ value: 1 }], {
    keepRevisions: true
  })
  assert.ok(kept < 1_000)
  for (const [name, load] of Object.entries(imports)) {
    for (let turn = 0; turn < 20; turn++) await source.node.ordered.set('lock', turn)
    const { revision: last = Infinity } = await source.node.ordered.set('lock', 'Ann')
    source = await startNode(t, join(folder, name))
    await load(source)
    const { revision = 0 } = await source.node.ordered.set('lock', 'Ben')
    assert.ok(revision > last, `${revision} follows ${last}`)
  }
})

test('revisions are raised only if they have to be', async (t) => {
  const folder = temporaryFolder(t)
  const [source, fresh] = [
    await startNode(t, join(folder, 'source')),
    await startNode(t, join(folder, 'fresh'))
  ]
  const [file, backup, byHand] = [
    join(folder, 'export'),
    join(folder, 'backup'),
    join(folder, 'by-hand')
  ]
  for (let turn = 0; turn < 20; turn++) await source.node.ordered.set('lock', turn)
  await source.run('export', file)
  await source.run('backup', backup)
  await writeFile(byHand, '{"key":"lock","ordered":true,"value":1}\n')
  /** Imports, and resolves to whether the revisions have jumped. */
  const raises = async ({ node, run }: typeof source, ...args: string[]) => {
    const { revision: before = 0 } = await node.ordered.get('lock')
    const { code, err } = await run(...args, '--no-save')
    assert.equal(code, 0, err)
    const { revision: after = 0 } = await node.ordered.get('lock')
    return after - before > 1_000
  }
  assert.equal(await raises(source, 'import', file), false)
  assert.equal(await raises(source, 'restore', backup), false)
  assert.equal(await raises(fresh, 'import', byHand), false)
  // A stored export may not know its revisions.
  const unknown = join(folder, 'unknown')
  await writeFile(
    unknown,
    (await readFile(file, 'utf8')).replace(/,"(cluster|revision)":[^,}]*/g, '')
  )
  assert.equal(await raises(fresh, 'import', unknown), true)
  assert.equal(await raises(fresh, 'restore', backup), false)
})

test('after a restore, inspections, watchers, conditions, groups and a recovery go by the raised revisions', async (t) => {
  const folder = temporaryFolder(t)
  const source = await startNode(t, join(folder, 'source'))
  await source.node.ordered.set('lock', 'Ann')
  await source.run('backup', join(folder, 'monday'))
  const first = await startNode(t, join(folder, 'first'), [], 2)
  const second = await startNode(t, join(folder, 'second'), first.node.addresses(), 2)
  const { ordered } = first.node
  await until(() => first.node.peers().some(({ connected }) => connected))
  await ordered.set('earlier', 1)
  assert.equal((await first.run('restore', join(folder, 'monday'))).code, 0)

  const watch = ordered.watch('lock')
  t.after(() => watch.return())
  const { value: seen } = await watch.next()
  const ifMatch = seen?.context ?? assert.fail()
  const { revision = 0 } = await ordered.set('lock', 'Ben', { ifMatch })
  // A raised revision is derived from the clock, so it is this large.
  assert.ok(revision > 2 ** 40)
  await assert.rejects(ordered.set('lock', 'Cat', { ifMatch }), { code: 'PRECONDITION_FAILED' })
  const { value: changed } = await watch.next()
  assert.deepEqual([changed?.value, changed?.revision], ['Ben', revision])
  for (const key of ['earlier', 'lock'])
    await until(async () => {
      const { replicas } = await ordered.inspect(key)
      return replicas.length === 2 && replicas.every(({ versions }) => versions?.length === 1)
    })
  await until(async () => (await ordered.groups()).some((group) => group.revision >= revision))

  await second.gateway.stop()
  await second.node.stop()
  await until(async () => (await ordered.groups()).every(({ state }) => state === 'lost'))
  await ordered.recover()
  const { revision: recovered = 0 } = await ordered.set('lock', 'Dan')
  assert.ok(recovered > revision, `${recovered} follows ${revision}`)
})

test('a backup of too few nodes says so, and its restore fails', async (t) => {
  const folder = temporaryFolder(t)
  const first = await startNode(t, join(folder, 'first'))
  await first.node.ordered.set('lock', 'Ann')
  const second = await startNode(t, join(folder, 'second'), first.node.addresses())
  const isSeconds = ({ node }: { readonly node: string }) => node === second.node.id
  await until(async () => {
    const groups = await first.node.ordered.groups()
    return groups.some(
      ({ members, outgoing }) => !outgoing && members.length === 1 && members.every(isSeconds)
    )
  })
  assert.match((await second.run('backup', join(folder, 'monday'))).err, /will not be whole/)
  const { code, err } = await (await startNode(t, join(folder, 'fresh'))).run(
    'restore',
    join(folder, 'monday')
  )
  assert.equal(code, 1)
  assert.match(err, /nodes are missing.*these groups are missing.*IMPORT_INCOMPLETE/)
})

test('a backup that fails leaves nothing behind', async (t) => {
  const folder = temporaryFolder(t)
  const { node, run } = await startNode(t, join(folder, 'data'))
  node.copy = function* () {
    yield Buffer.from('halley copy 1 ')
  }
  assert.match((await run('backup', join(folder, 'monday'))).err, /cut off \(DAMAGED\)/)
  assert.deepEqual(await readdir(join(folder, 'monday')), [])
  assert.match((await run('restore', join(folder, 'monday'))).err, /there is no backup in/)
})
