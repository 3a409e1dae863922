// Tests export and import files: complete, truncated and hand-written ones.
import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { gzipSync } from 'node:zlib'
import { startGateway } from '@halley/gateway'
import type { ExportPage } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { FakeNode } from '../../../interfaces/gateway/test/fake-node.ts'
import { captured } from './captured.ts'
import { startProxy } from './proxy.ts'

const PAGES: Readonly<Record<string, ExportPage>> = {
  first: {
    objects: [{ key: 'colour', versions: [{ value: 'blue\u2028', expiresAt: 9e15 }] }],
    ...{ unread: [], silent: [], next: 'second' }
  },
  second: {
    objects: [
      { key: 'pair', versions: [{ value: 1 }, { value: 2n }] },
      { key: 'active', versions: [{ value: {}, code: 'export default {}', handlers: [] }] }
    ],
    ...{ unread: [], silent: [] }
  }
}

async function served(t: TestContext) {
  const node = new FakeNode()
  node.exporting = async (next = 'first') => PAGES[next] as ExportPage
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  const folder = temporaryFolder(t)
  const run = (...words: string[]) => captured(...words, '--node', gateway.url)
  const imported = () => node.asked.flatMap((one) => (one.op === 'import' ? one : []))
  return { node, run, imported, url: gateway.url, file: join(folder, 'all.jsonl') }
}

test('what was exported is imported as it was, all or single keys', async (t) => {
  const { node, run, imported, file } = await served(t)
  assert.equal((await run('export', file)).out, `exported 3 objects to ${file}`)
  assert.equal((await run('export')).out.split('\n').length, 5)
  assert.equal((await run('import', file)).out, 'imported 3 objects')
  const all = Object.values(PAGES).flatMap(({ objects }) => objects)
  const expected = all.map((object) => ({ op: 'import', ...object, options: { ifAbsent: false } }))
  const byKey = (a: { key: string }, b: { key: string }) => (a.key < b.key ? -1 : 1)
  assert.deepEqual(imported().sort(byKey), expected.sort(byKey))

  node.asked.length = 0
  assert.equal((await run('import', file, 'pair', '--if-absent')).out, 'imported 1 object')
  assert.deepEqual(imported(), [
    { op: 'import', ...PAGES.second?.objects[0], options: { ifAbsent: true } }
  ])
  assert.match((await run('import', file, 'pair', 'pear')).err, /no object pear \(KEY_ABSENT\)/)
  assert.equal(imported().length, 1)
})

test('nothing is imported from an export that was cut off', async (t) => {
  const { run, imported, file } = await served(t)
  await run('export', file)
  const lines = (await readFile(file, 'utf8')).split('\n')
  const without = (at: number) => lines.filter((_, line) => line !== at).join('\n')
  for (const text of [without(4), without(2), lines.slice(0, 2).join('\n')]) {
    await writeFile(file, text)
    const { code, err } = await run('import', file)
    assert.equal(code, 1)
    assert.match(err, /the export was cut off here/)
  }
  assert.equal(imported().length, 0)
  await writeFile(file, lines.slice(1, 3).join('\n'))
  assert.equal((await run('import', file)).out, 'imported 2 objects')
})

test('lines of people are read however they are saved, and errors name the line', async (t) => {
  const { run, imported, file } = await served(t)
  const text = '\ufeff{"key": "a", "value": 1}\r\n\r\n{"key": "b", "value": "é"}\r\n'
  await writeFile(file, text)
  assert.equal((await run('import', file)).out, 'imported 2 objects')
  await writeFile(file, text.replaceAll('\n', ''))
  assert.equal((await run('import', file)).out, 'imported 2 objects')
  const before = imported().length
  await writeFile(file, '{"key": "a", "value": 1, "end": true}')
  assert.match((await run('import', file)).err, /unknown property "end"/)
  await writeFile(file, `${text}{"key": "c", "value": 1,}`)
  assert.match((await run('import', file)).err, /line 4: it is not JSON.*comma after the last item/)
  await writeFile(file, `${text}{"value": 1}`)
  assert.match((await run('import', file)).err, /line 4: it has no "key"/)
  await writeFile(file, '[\n{"key": "a", "value": 1}\n]')
  assert.match((await run('import', file)).err, /line 1: it begins a list/)
  await writeFile(file, gzipSync(text))
  assert.match((await run('import', file)).err, /is compressed/)
  await writeFile(file, Buffer.from('{"key": "a", "value": "\xe9"}', 'latin1'))
  assert.match((await run('import', file)).err, /not UTF-8 after line 1.*save it as UTF-8/)
  assert.equal(imported().length, before)
})

test('an export says which nodes may have had more', async (t) => {
  const { node, run, file } = await served(t)
  const answer = (...silent: string[]) => {
    node.exporting = async () => ({ objects: [], unread: [], silent })
  }
  answer('nodeB')
  assert.equal((await run('export', file)).code, 0, 'each write is at two nodes')
  answer('nodeB', 'nodeC')
  const { code, err } = await run('export', file)
  assert.equal(code, 1)
  assert.match(err, /no answer from nodeB, nodeC .*; .* is unchanged.* \(EXPORT_INCOMPLETE\)/)
})

test('small objects are imported in batches, and alone where a batch fails', async (t) => {
  const { node, imported, file, url } = await served(t)
  const proxy = await startProxy(t, url)
  const keys = Array.from({ length: 300 }, (_, at) => `key ${at}`)
  await writeFile(file, keys.map((key) => JSON.stringify({ key, value: 1 })).join('\n'))
  const importAll = async (): Promise<number> => {
    proxy.seen.length = node.asked.length = 0
    assert.equal(
      (await captured('import', file, '--no-save', '--node', proxy.url)).out,
      'imported 300 objects'
    )
    assert.deepEqual(
      imported()
        .map(({ key }) => key)
        .sort(),
      keys.toSorted()
    )
    return proxy.seen.filter((request) => !request.includes('dryRun')).length
  }
  assert.ok((await importAll()) < 30)
  proxy.handle = (_, response, pass) => {
    if (Number(response.req.headers['content-length']) < 40) return pass()
    const error = { code: 'REQUEST_INVALID', message: 'the batch is refused' }
    response.writeHead(400, { 'content-type': 'application/json' }).end(JSON.stringify({ error }))
  }
  assert.ok((await importAll()) >= 300)
})

test('a state may come as CBOR, if it is a valid value', async (t) => {
  const { imported, url } = await served(t)
  const cbor = (hex: string) => Buffer.from(hex, 'hex').toString('base64')
  // Not a text, no bytes, an array that is cut off, two values, and a map with a repeated key.
  const bad = [1, '', cbor('82'), cbor('0101'), cbor('a2616101616102')].map((cbor) => ({ cbor }))
  // The first version is `{ a: 1 }`.
  const versions = [{ cbor: cbor('a1616101') }, { cbor: cbor('01'), value: 1 }, ...bad]
  const body = JSON.stringify({
    objects: versions.map((version, at) => ({ key: `${at}`, ...version }))
  })
  await fetch(`${url}/v1/import`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body
  })
  assert.deepEqual(
    imported().map(({ key, versions }) => [key, versions]),
    [['0', [{ value: { a: 1 } }]]]
  )
})

test('one bad object does not spoil its batch', async (t) => {
  const { imported, url } = await served(t)
  const post = (body: object) =>
    fetch(`${url}/v1/import`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body)
    })
  const objects = [
    { key: 'a', value: 1 },
    { key: 'b' },
    { key: '', value: 1 },
    { key: 'c', value: 1, more: 1 }
  ]
  const { results } = (await (await post({ objects })).json()) as {
    results: { error?: { code: string } }[]
  }
  assert.deepEqual(
    results.map(({ error }) => error?.code),
    [undefined, 'REQUEST_INVALID', 'KEY_INVALID', 'REQUEST_INVALID']
  )
  for (const body of [
    { objects: [1] },
    { objects, key: 'a' },
    // One more than a batch may have.
    { objects: Array(513).fill(objects[0]) }
  ])
    assert.equal((await post(body)).status, 400)
  assert.deepEqual(
    imported().map(({ key }) => key),
    ['a']
  )
})
