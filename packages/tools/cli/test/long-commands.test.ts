// Export, import, backup, restore and keys against a real node behind a faulty proxy: they finish
// whole, or fail and can be resumed.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import http from 'node:http'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { CliError, Retries } from '@halley/cli-kit'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { ODD_KEYS } from '../../../dht/model/test/odd-texts.ts'
import { captured } from './captured.ts'
import { badGateway, type FaultyProxy, startProxy } from './proxy.ts'

/** More than one page of an export. */
const KEYS = [...ODD_KEYS, ...Array.from({ length: 300 }, (_, at) => `customer-${at}`)].sort()
const LINES = KEYS.map((key) => JSON.stringify({ key, value: `${key}\r\n` }))

async function served(t: TestContext, isFilled = true) {
  const node = await createNode({ n: 1, r: 1, w: 1 })
  t.after(() => node.stop())
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  if (isFilled) for (const key of KEYS) await node.import(key, [{ value: `${key}\r\n` }])
  const proxy = await startProxy(t, gateway.url)
  const folder = temporaryFolder(t)
  const run = (...words: string[]) => captured(...words, '--node', proxy.url)
  const stored = async () => (await node.keys({ limit: 1_000 })).keys.map(({ key }) => key).sort()
  return { node, proxy, run, stored, folder, file: join(folder, 'all.jsonl') }
}

async function assertWhole(file: string): Promise<void> {
  const lines = (await readFile(file, 'utf8'))
    .split('\n')
    .slice(1, -1)
    .map((line) => JSON.parse(line))
  assert.deepEqual(lines.pop(), { end: true, objects: KEYS.length })
  assert.deepEqual(
    lines.map(({ key, value }) => JSON.stringify({ key, value })).sort(),
    LINES.toSorted()
  )
}

/** Refuses the requests for which `isRefused` holds with an error that is not retried. */
function refuse(proxy: FaultyProxy, isRefused: (path: string) => boolean): void {
  proxy.handle = (path, response, pass) =>
    isRefused(path) ? response.writeHead(403).end() : pass()
}

test('odd keys pass unchanged through every long command, while the proxy loses requests', async (t) => {
  const [from, to, restored] = [await served(t), await served(t, false), await served(t, false)]
  for (const { proxy } of [from, to, restored]) {
    // The first request for each path fails: with a 502 and with a broken connection, in turns.
    const failed = new Set<string>()
    proxy.handle = (path, response, pass) => {
      if (failed.has(path)) return pass()
      if (failed.add(path).size % 2 === 0) return void response.destroy()
      badGateway(response)
    }
  }
  const listed = (await from.run('keys', '--all', '--json')).out
    .split('\n')
    .map((line) => JSON.parse(line).key)
  assert.deepEqual(
    listed,
    KEYS.toSorted((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)))
  )

  assert.equal((await from.run('export', from.file)).code, 0)
  await assertWhole(from.file)
  assert.equal(
    from.proxy.seen.filter((line) => line.includes('?key=')).length,
    0,
    'the pages had every object'
  )
  assert.equal((await to.run('import', from.file)).out, `imported ${KEYS.length} objects`)
  assert.equal((await from.run('backup', join(from.folder, 'monday'))).code, 0)
  assert.equal((await restored.run('restore', join(from.folder, 'monday'))).code, 0)
  for (const { run, file } of [to, restored]) {
    await run('export', file)
    await assertWhole(file)
  }
})

test('odd keys are set, read and paged through unchanged', async (t) => {
  const { node, run } = await served(t, false)
  for (const key of ODD_KEYS) {
    // These would be options.
    if (key.startsWith('-') && key !== '-') continue
    assert.equal((await run('set', key, JSON.stringify(key))).code, 0, key)
    assert.equal((await node.get(key)).value, key)
    assert.equal(JSON.parse((await run('get', key, '--json')).out).value, key)
    const [first] = (await run('keys', key, '--json')).out.split('\n')
    assert.equal(JSON.parse(first as string).key, key)
    const behind = (await run('keys', key, '--after', key, '--json')).out
    assert(!behind.includes(`"key":${JSON.stringify(key)}`), key)
  }
})

test('an export fetches what the pages skipped, and fails if that was there before it began', async (t) => {
  const { node, run, file } = await served(t)
  const pageOf = node.export.bind(node)
  node.export = async (next) => {
    const page = await pageOf(next)
    return { ...page, objects: page.objects.slice(2) }
  }
  assert.equal((await run('export', file)).code, 0)
  await assertWhole(file)

  const listed = node.keys.bind(node)
  node.keys = async (options) => {
    const page = await listed(options)
    return { ...page, keys: page.keys.map((key) => ({ ...key, writtenAt: 1 })) }
  }
  // The export has two pages, and each has skipped two objects.
  assert.match((await run('export', file)).err, /listing skipped 4 .*\(EXPORT_INCOMPLETE\)/)
  assert.match((await run('import', `${file}.incomplete`, 'id')).err, /may lack objects/)
  await assertWhole(file)
  assert.equal((await run('export', `${file}.new`)).code, 1)
  assert.match((await run('import', `${file}.new`, 'id')).err, /may lack objects/)
})

test('an export lists the keys only if the pages have not covered all records', async (t) => {
  const { node, proxy, run, file } = await served(t)
  const hasListed = () => proxy.seen.splice(0).some((line) => line.includes('/v1/keys'))
  await node.set('gone', 1)
  await node.delete('gone')
  assert.equal((await run('export', file)).code, 0)
  await assertWhole(file)
  assert.equal(hasListed(), false)

  const pageOf = node.export.bind(node)
  node.export = async (next) => {
    if (next !== undefined) for (const at of [1, 2, 3]) await node.set(`later ${at}`, at)
    return pageOf(next)
  }
  assert.equal((await run('export', file)).code, 0)
  assert.equal(hasListed(), true)
})

test('the check of an import sends the node only the lines that it might refuse', async (t) => {
  const { node, run, stored, file } = await served(t, false)
  const importWith = async (line: string) => {
    await writeFile(file, [...LINES, line].join('\n'))
    return run('import', file, '--if-absent')
  }
  for (const line of [
    '{"key": "k"}',
    '{"key": "k", "value": "\\ud800"}',
    '{"key": "k", "value": {"$bytes": "?"}}',
    '{"key": "k", "value": 1, "owner": 7}',
    `{"key": "k", "value": 1, "owner": "${'x'.repeat(500)}"}`,
    '{"key": "k", "value": 1, "n": 99}',
    JSON.stringify({ key: 'k', value: 'x'.repeat(2_000_000) })
  ])
    assert.match((await importWith(line)).err, /\(k\).*nothing was changed/, line.slice(0, 80))
  assert.deepEqual(await stored(), [])

  const checked = t.mock.method(node, 'import')
  assert.equal((await importWith('{"key": "no-class/k", "value": {"a": [1]}}')).code, 0)
  // Only the first batch, of 128 lines, was sent for the check.
  assert.equal(checked.mock.calls.filter((call) => call.arguments[2]?.dryRun).length, 128)
})

test('an import makes its batches smaller for a node that refuses large ones', async (t) => {
  const { proxy, run, file } = await served(t, false)
  const lines = Array.from({ length: 800 }, (_, at) => JSON.stringify({ key: `k${at}`, value: at }))
  await writeFile(file, lines.join('\n'))
  const large: number[] = []
  proxy.handle = (path, response, pass) => {
    const bytes = Number(response.req.headers['content-length'])
    if (path !== '/v1/import' || bytes < 128 * 32) return pass()
    large.push(bytes)
    response.writeHead(400).end()
  }
  assert.match((await run('import', file)).out, /imported 800 objects/)
  assert.ok(large.length <= 1)
})

test('a failed export keeps the former file, and is resumed where it was', async (t) => {
  const { proxy, run, file, folder } = await served(t)
  await writeFile(file, 'former')
  refuse(proxy, (path) => path.includes('?next='))
  assert.match((await run('export', file)).err, /to continue, add --resume/)
  assert.equal(await readFile(file, 'utf8'), 'former')
  assert.match((await run('import', `${file}.part`)).err, /cut off/)
  refuse(proxy, (path) => path.startsWith('/v1/keys') || path === '/v1/export')
  assert.match((await run('export', file, '--resume')).err, /to continue, add --resume/)
  refuse(proxy, (path) => path.startsWith('/v1/export'))
  assert.equal((await run('export', file, '--resume')).code, 0)
  await assertWhole(file)
  assert.deepEqual(await readdir(folder), ['all.jsonl'])
})

test('an export never publishes the draft of another export to the same file', async (t) => {
  for (const more of [[], ['--resume']]) {
    const { node, proxy, run, file } = await served(t)
    const pageOf = node.export.bind(node)
    // Without the total, each export ends with its check.
    node.export = (next) => pageOf(next).then(({ total: _, ...page }) => page)
    await writeFile(file, 'former')
    // The second export fetches all pages and fails in its check, while the first one waits for its
    // second page.
    proxy.handle = async (path, _response, pass) => {
      if (!path.includes('?next=')) return pass()
      refuse(proxy, (path) => path.startsWith('/v1/keys'))
      await run('export', file, ...more)
      refuse(proxy, () => false)
      pass()
    }
    assert.match(
      (await run('export', file)).err,
      /another process has changed .* at a time \(FILE_UNWRITABLE/
    )
    assert.equal(await readFile(file, 'utf8'), 'former')
    assert.equal((await run('export', file, '--resume')).code, 0)
    await assertWhole(file)
  }
})

test('an export to a folder is refused before it begins', async (t) => {
  const { proxy, run, folder } = await served(t, false)
  assert.match((await run('export', folder)).err, /it is a folder/)
  assert.deepEqual(proxy.seen, [])
})

test('a failed import says where to resume', async (t) => {
  const { proxy, run, file, stored } = await served(t, false)
  // More than one batch.
  const keys = [...KEYS, ...Array.from({ length: 300 }, (_, at) => `supplier-${at}`)].sort()
  await writeFile(file, keys.map((key) => JSON.stringify({ key, value: 1 })).join('\n'))
  refuse(proxy, () => proxy.seen.filter((request) => request === 'POST /v1/import').length > 1)
  const { after } = JSON.parse((await run('import', file, '--json', '--no-save')).err).error
  refuse(proxy, () => false)
  const resumed = JSON.parse((await run('import', file, `--after=${after}`, '--json')).out)
  assert.equal(resumed.imported, keys.length - keys.indexOf(after) - 1)
  assert.deepEqual(await stored(), keys)
  assert.match(
    (await run('import', file, '--after', 'nowhere')).err,
    /to resume after; nothing was changed \(KEY_ABSENT/
  )
})

test('a backup is resumed, and one that was killed is not restored', async (t) => {
  const [first, second] = [await served(t, false), await served(t, false)]
  const backup = join(first.folder, 'monday')
  const both = (...more: string[]) =>
    second.run('backup', backup, '--node', first.proxy.url, ...more)
  refuse(second.proxy, (path) => path === '/v1/copy')
  assert.match((await both()).err, /to continue, add --resume/)
  await mkdir(join(backup, second.node.id))
  await writeFile(join(backup, second.node.id, 'halley.mdb.new'), '')
  assert.match((await first.run('restore', backup)).err, /the backup was interrupted/)
  refuse(second.proxy, () => false)
  assert.match((await both('--resume')).out, /^had copied .*\ncopied /)
  assert.match((await first.run('restore', backup)).err, /there were no objects to import/)
})

test('a backup copies the nodes after one that fails, and is not restored as if it were complete', async (t) => {
  const [down, up] = [await served(t, false), await served(t, false)]
  await up.node.put('colour', { value: 'blue' })
  const backup = join(up.folder, 'monday')
  const both = (...more: string[]) => up.run('backup', backup, '--node', down.proxy.url, ...more)
  refuse(down.proxy, () => true)
  const { code, out, err } = await both()
  assert.deepEqual([code, out], [1, `copied ${up.node.id} to ${join(backup, up.node.id)}`])
  assert(err.includes(`not copied: ${new URL(down.proxy.url).origin}`), err)
  assert.match((await up.run('restore', backup)).err, /the backup lacks nodes/)
  refuse(down.proxy, () => false)
  assert.equal((await both('--resume')).code, 0)
  assert.equal((await up.run('restore', backup)).out, 'imported 1 object')
})

test('a node that is named by two addresses is copied once', async (t) => {
  const { node, proxy, run, folder } = await served(t, false)
  const alias = proxy.url.replace('127.0.0.1', 'localhost')
  assert.equal((await run('backup', folder, '--node', alias)).code, 0)
  assert.deepEqual(await readdir(folder), [node.id])
})

test("the timeout of Node's global agent does not end a request", async (t) => {
  const { proxy, run, file } = await served(t, false)
  const { globalAgent } = http
  http.globalAgent = new http.Agent({ keepAlive: true, timeout: 10 })
  t.after(() => {
    http.globalAgent = globalAgent
  })
  proxy.handle = (_path, _response, pass) => setTimeout(pass, 100)
  await writeFile(file, LINES[0] as string)
  assert.equal((await run('import', file, '--no-save')).out, 'imported 1 object')
  assert.deepEqual(proxy.seen, ['POST /v1/import?dryRun=true', 'POST /v1/import'])
})

test('a request that may run a handler is sent once, and the error says that it may have run', async (t) => {
  const { proxy, run } = await served(t, false)
  proxy.handle = (_path, response) => response.destroy()
  for (const words of [
    ['set', 'k', '1'],
    ['put', 'k', '--value', '1'],
    ['delete', 'k'],
    ['get', 'k'],
    ['lab', 'watch', 'k']
  ]) {
    proxy.seen.length = 0
    const { code, err } = await run(...words)
    assert.deepEqual([code, proxy.seen.length], [1, 1], words[0])
    if (!proxy.seen[0]?.startsWith('GET')) assert.match(err, /may have been carried out/)
  }
})

test('retries end with the patience, and at once where no node has ever answered', async () => {
  const retries = new Retries({ node: 'unused' }, { err: () => {} }, 1)
  let attempts = 0
  const failing = (code: string) => async () => {
    attempts++
    throw new CliError('NODE_UNREACHABLE', 'no', {}, { code })
  }
  await assert.rejects(retries.run(failing('ECONNREFUSED')))
  assert.equal(attempts, 1)
  await assert.rejects(retries.run(failing('ECONNRESET')), { code: 'NODE_UNREACHABLE' })
})

test('always-writable objects are imported while the groups lack a majority', async (t) => {
  const { proxy, run, file, stored } = await served(t, false)
  const error = { code: 'NO_MAJORITY', message: 'no majority' }
  proxy.handle = (path, response, pass) =>
    path === '/v1/classes'
      ? response
          .writeHead(503, { 'content-type': 'application/json' })
          .end(JSON.stringify({ error }))
      : pass()
  await writeFile(file, JSON.stringify({ key: 'users/1', value: 'Ada' }))
  assert.equal((await run('import', file, '--no-save')).out, 'imported 1 object')
  assert.deepEqual(await stored(), ['users/1'])
})
