// The commands against real nodes: one list of cases for both key spaces, and then what only
// ordered objects have.
import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { type TestContext, test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode, type HalleyNode } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { Nodes } from '../../../../test/support/ordered-nodes.ts'
import { until } from '../../../../test/support/wait.ts'
import { run } from '../src/run.ts'
import { captured, running } from './captured.ts'
import { badGateway, startProxy } from './proxy.ts'

const COUNTER = `export default {
  source: 'public',
  count: 0,
  onUpdate() { comet.log('counted'); comet.answer(++this.count) },
  onGet() { return this.count }
}`

const SINGLE = { n: 1, r: 1, w: 1 }

async function start(t: TestContext, options: Parameters<typeof createNode>[0]) {
  const node = await createNode(options)
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop().then(() => node.stop()))
  const halley = (...args: string[]) => captured(...args, '--node', gateway.url)
  return { node, url: gateway.url, halley }
}

for (const flags of [[], ['--ordered']])
  test(`the commands for objects work ${flags.length > 0 ? 'with' : 'without'} --ordered`, async (t) => {
    const { node, url, halley } = await start(t, SINGLE)
    const file = join(temporaryFolder(t), 'counter.aso.js')
    await writeFile(file, COUNTER)
    const state = flags.length > 0 ? /revision +\d+/ : /version +\w+/
    const shows = async (expected: RegExp, ...args: string[]) => {
      const { out, err } = await halley(...args, ...flags)
      assert.match(out, expected, err)
      return out
    }
    await shows(state, 'set', 'a/b', '1')
    const [, context = ''] = /context +(\S+)/.exec(await shows(state, 'get', 'a/b')) ?? []
    await shows(state, 'put', 'a/b', '--value', '2', '--if-match', context)
    assert.match(
      (await halley('delete', 'a/b', '--if-match', context, ...flags)).err,
      /PRECONDITION_FAILED/
    )
    const forgotten = await halley('get', 'a/b', ...(flags.length > 0 ? [] : ['--ordered']))
    assert.match(forgotten.err, flags.length > 0 ? /add --ordered/ : /leave out --ordered/)
    await shows(state, 'delete', 'a/b')
    await shows(state, 'deploy', 'counter', file)
    await shows(/answer +1/, 'set', 'counter', '0', '--update')
    await shows(state, 'inspect', 'counter')
    await shows(/export default/, 'source', 'counter')
    await shows(/counted/, 'logs', 'counter')
    await shows(/counter\n.* 1 (ordered )?object$/, 'keys')
    await shows(new RegExp(node.id), 'lookup', 'counter')
    const watching = running(t, ['watch', 'counter', '--node', url, ...flags])
    await until(() => (flags.length > 0 ? /Z revision \d+: 1\n/ : /Z 1\n/).test(watching.out))
  })

test('a command whose answer is lost has one effect on an ordered object', async (t) => {
  const { node, url } = await start(t, SINGLE)
  await node.ordered.put('counter', { code: COUNTER })
  const proxy = await startProxy(t, url)
  proxy.handle = (_, response, pass) => {
    // The first attempt reaches the node and loses its answer. The second gets a 502. The third
    // passes.
    if (proxy.seen.length === 1) response.writeHead = () => response.destroy()
    if (proxy.seen.length === 2) return badGateway(response)
    pass()
  }
  const { out, err } = await captured(
    'set',
    'counter',
    '0',
    '--update',
    '--ordered',
    '--node',
    proxy.url
  )
  assert.match(out, /answer +1/, err)
  assert.deepEqual([proxy.seen.length, (await node.ordered.get('counter')).value], [3, 1])
})

async function valuesOf(node: HalleyNode, key: string): Promise<unknown[]> {
  return [(await node.get(key)).value, (await node.ordered.get(key)).value]
}

test('an export has both key spaces, and each object returns to its own', async (t) => {
  const file = join(temporaryFolder(t), 'export.jsonl')
  const [from, to] = [await start(t, SINGLE), await start(t, SINGLE)]
  await from.node.set('twin', 'always-writable')
  const exported = async (...flags: string[]) => (await from.halley('export', file, ...flags)).out
  assert.match(await exported(), /exported 1 object/)
  assert.match((await from.halley('get', 'absent')).err, /under "absent" \(NOT_FOUND/)
  assert.match((await from.halley('groups')).out, /no groups yet/)
  assert.doesNotMatch(await readFile(file, 'utf8'), /ordered/)

  await from.node.ordered.set('twin', 'ordered')
  await from.node.ordered.put('counter', { code: COUNTER, value: { count: 7 } })
  assert.match(await exported('--no-ordered'), /exported 1 object/)
  assert.match(await exported('--ordered'), /exported 2 objects/)
  assert.match(await exported(), /exported 3 objects/)
  assert.equal((await to.halley('import', file, 'twin', '--ordered')).out, 'imported 1 object')
  assert.deepEqual(await valuesOf(to.node, 'twin'), [undefined, 'ordered'])
  assert.match(
    (await to.halley('import', file, '--ordered')).err,
    /skipped 1 line without "ordered":true/
  )
  assert.equal((await to.halley('import', file)).out, 'imported 3 objects')
  assert.deepEqual(await valuesOf(to.node, 'twin'), ['always-writable', 'ordered'])
  assert.deepEqual(await valuesOf(to.node, 'counter'), [undefined, 7])
})

const SHELF = `export default {
  onUpdate({ from, to }) { for (let at = from; at < to; at++) comet.rows.put('row/' + (10000 + at), { at, bytes: new Uint8Array([1]) }) }
}`

test('rows are listed, inspected, exported, and restored from a backup', async (t) => {
  const folder = temporaryFolder(t)
  const [file, backup] = [join(folder, 'export.jsonl'), join(folder, 'backup')]
  await using nodes = new Nodes({ ...SINGLE, tuning: { handlerPercent: 6_400 } })
  await nodes.start('a')
  const gateway = await startGateway(nodes.at('a'), { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  const halley = async (...args: string[]) => (await captured(...args, '--node', gateway.url)).out
  const { ordered } = nodes.at('a')
  for (const key of ['large', 'small']) await ordered.deploy(key, { code: SHELF })
  for (let from = 0; from < 2_000; from += 100)
    await ordered.put('large', { value: { from, to: from + 100 }, update: true })
  await ordered.put('small', { value: { from: 0, to: 2 }, update: true })
  assert.equal(
    await halley('rows', 'large', 'row/1000', '--reverse', '--after', 'row/10001'),
    'row/10000  {"at":0,"bytes":{"$bytes":"AQ=="}}\n1 of 2,000 rows, which take 49,720 bytes in all'
  )
  assert.match(
    await halley('inspect', 'small', '--ordered'),
    /rows +2, with 46 of 1,073,741,824 bytes/
  )
  assert.match(await halley('export', file), /exported 2 objects/)
  await halley('backup', backup)
  for (const command of [
    ['import', file],
    ['restore', backup]
  ]) {
    const to = await start(t, SINGLE)
    assert.equal((await to.halley(...command)).out, 'imported 2 objects')
    for (const key of ['large', 'small'])
      assert.equal((await to.halley('rows', key, '--all')).out, await halley('rows', key, '--all'))
  }
  const lines = (await readFile(file, 'utf8')).split('\n')
  await writeFile(file, lines.filter((line) => !line.includes('"part":1')).join('\n'))
  assert.match(
    (await captured('import', file, '--node', gateway.url)).err,
    /earlier parts of the rows are missing/
  )
})

test('a backup has both key spaces, and each object returns to its own', async (t) => {
  const folder = temporaryFolder(t)
  const node = await createNode({ ...SINGLE, data: join(folder, 'data') })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  try {
    await node.set('twin', 'always-writable')
    for (const key of ['twin', 'deleted']) await node.ordered.set(key, 'ordered')
    await node.ordered.delete('deleted')
    await node.ordered.put('counter', { code: COUNTER, value: { count: 7 } })
    assert.equal((await captured('backup', join(folder, 'backup'), '--node', gateway.url)).code, 0)
  } finally {
    await gateway.stop()
    await node.stop()
  }
  const to = await start(t, SINGLE)
  const restore = (...args: string[]) => to.halley('restore', join(folder, 'backup'), ...args)
  assert.equal((await restore('twin', '--ordered')).out, 'imported 1 object')
  assert.deepEqual(await valuesOf(to.node, 'twin'), [undefined, 'ordered'])
  assert.equal((await restore()).out, 'imported 3 objects')
  assert.deepEqual(await valuesOf(to.node, 'twin'), ['always-writable', 'ordered'])
  assert.deepEqual(await valuesOf(to.node, 'counter'), [undefined, 7])
})

test('try and dev run an object as an ordered one, and show what is refused', async (t) => {
  const file = join(temporaryFolder(t), 'counter.aso.js')
  await writeFile(file, COUNTER.replace('return this.count', 'local.count = 1'))
  assert.equal((await captured('try', file)).code, 0)
  assert.match((await captured('try', file, '--ordered')).err, /no `local`.*ORDERED_UNSUPPORTED/)

  const [out, err]: [string[], string[]] = [[], []]
  const input = Readable.from([
    'put 0\nget\ncrash\nput 0\nheal\nadvance 5s\nsplit\nn0 put 0\nn1 put 0\nn2 put 0\n'
  ])
  await run(['dev', file, '--ordered'], {
    out: (text) => out.push(text),
    err: (text) => err.push(text),
    colour: false,
    input
  })
  // `put 0` prints the count. After the split, at least one of the three puts finds no majority.
  assert.match(out.join(' '), /^1 2 3( 4)?$/, err.join('\n'))
  assert.match(err.join('\n'), /ORDERED_UNSUPPORTED.*NO_MAJORITY/s)
})

test('recover says what it may lose, and acts only when it is needed and confirmed', async (t) => {
  const { node, url, halley } = await start(t, {})
  const others = [
    await createNode({ bootstrap: node.addresses() }),
    await createNode({ bootstrap: node.addresses() })
  ]
  t.after(() => Promise.all(others.map((other) => other.stop())))
  assert.match((await halley('recover', '--dry-run')).out, /would create them/)
  assert.deepEqual(await node.ordered.groups(), [])
  // An import raises the revisions in this way.
  await node.ordered.cut({ leaseMs: 0, above: 2 ** 40 })
  await node.ordered.set('seat', 'Ann')
  await until(async () =>
    (await node.ordered.groups()).every(
      ({ members, outgoing }) =>
        !outgoing && members.filter(({ state }) => state === 'current').length === 3
    )
  )
  assert.equal((await halley('groups')).out.match(/serving/g)?.length, 16)
  assert.match((await halley('health')).out, /16 groups/)
  assert.match((await halley('recover', '--yes')).out, /nothing to recover/)

  await Promise.all(others.map((other) => other.stop()))
  await until(async () => (await node.ordered.groups()).every(({ state }) => state === 'lost'))
  assert.equal((await halley('groups')).out.match(/no majority +1,099,511,/g)?.length, 16)
  assert.match((await halley('health', '--before-stop')).err, /majority.*STOP_UNSAFE/)
  const page = await fetch(`${url}/v1/export?ordered=true`)
  assert.deepEqual([page.status, (await page.text()).includes('NO_MAJORITY')], [503, true])
  const unconfirmed = await halley('recover')
  assert.match(
    unconfirmed.out,
    /16 groups have no majority.*from revision 1,099,511,[\d,]+ at.*would be lost.*must stay off/s
  )
  assert.deepEqual([unconfirmed.code, /add --yes/.test(unconfirmed.err)], [2, true])
  const declining = { out: () => {}, err: () => {}, colour: false, confirm: async () => false }
  assert.equal(await run(['recover', '--node', url], declining), 1)
  assert.match((await halley('recover', '--yes')).out, /recovered 16 groups/)
  assert.equal((await node.ordered.get('seat')).value, 'Ann')
})
