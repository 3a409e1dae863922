// An import into five real nodes keeps its checks, its quorum, its resumption and its undo while
// nodes fail.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { startGateway } from '@halley/gateway'
import type { HalleyNode } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { startModifiedNodes } from '../../../../test/support/modified-nodes.ts'
import { LIMIT_MS } from '../../../../test/support/wait.ts'
import { captured } from './captured.ts'
import { startProxy } from './proxy.ts'

/** Three batches. */
const KEYS = Array.from({ length: 1_030 }, (_, at) => `key${at}`)
const LINES = KEYS.map((key) => ({ key, value: key }))

async function cluster(t: TestContext) {
  const tuning = {
    replicaTimeoutMs: LIMIT_MS,
    requestTimeoutMs: LIMIT_MS,
    requestPatienceMs: LIMIT_MS
  }
  const all = await startModifiedNodes(5, { listen: ['/ip4/127.0.0.1/tcp/0'], tuning })
  const nodes = all.map(({ node }) => node)
  const origin = nodes[0] as HalleyNode
  const gateway = await startGateway(origin, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop().then(() => Promise.all(nodes.map((node) => node.stop()))))
  const proxy = await startProxy(t, gateway.url)
  const folder = temporaryFolder(t)
  const halley = (...words: string[]) =>
    captured(...words, '--json', '--saves', join(folder, 'saves'), '--node', proxy.url)
  const write = (lines: readonly object[]): string => {
    const file = join(folder, 'lines.jsonl')
    writeFileSync(file, lines.map((line) => `${JSON.stringify(line)}\n`).join(''))
    return file
  }
  return { all, nodes, origin, proxy, halley, write }
}

/** The values of all objects, by an export. */
async function contents(node: HalleyNode): Promise<Record<string, unknown>> {
  const found: Record<string, unknown> = {}
  let next: string | undefined
  do {
    const page = await node.export(next)
    assert.deepEqual(page.unread, [])
    for (const { key, versions } of page.objects)
      found[key] = versions.map(({ value }) => value).join()
    next = page.next
  } while (next !== undefined)
  return found
}

/** The keys that fewer than two of the nodes have a copy of. */
async function belowQuorum(
  nodes: readonly HalleyNode[],
  keys: readonly string[]
): Promise<string[]> {
  const pages = await Promise.all(nodes.map((node) => node.keys({ limit: 1_000 })))
  const copies = Map.groupBy(
    pages.flatMap((page) => page.keys),
    ({ key }) => key
  )
  return keys.filter((key) => (copies.get(key)?.length ?? 0) < 2)
}

const IMPORTED = Object.fromEntries(KEYS.map((key) => [key, key]))

test('a bad last line changes nothing, a node may stop in the middle of a batch, and undo takes all back', async (t) => {
  const { all, origin, halley, write } = await cluster(t)
  await origin.set('key7', 'former')
  const refused = await halley('import', write([...LINES, { key: 'bad', value: 1, n: 99 }]))
  assert.match(refused.err, /line 1031 .*nothing was changed/)
  assert.deepEqual(await contents(origin), { key7: 'former' })

  const failing = all[4]!
  let stopped: Promise<void> | undefined
  let stored = 0
  failing.rewrite = (message) => {
    if (message.type === 'flags' && ++stored === 3)
      queueMicrotask(() => (stopped = failing.node.stop()))
    return message
  }
  const { out, err } = await halley('import', write(LINES))
  assert.equal(JSON.parse(out || err).imported, KEYS.length)
  assert.ok(stopped !== undefined)
  await stopped
  assert.deepEqual(await contents(origin), IMPORTED)

  assert.equal((await halley('undo', '--yes')).code, 0)
  assert.deepEqual(await contents(origin), { key7: 'former' })
})

test('an import that misses its quorum fails, and resumes after the last object that has one', async (t) => {
  const { all, nodes, origin, proxy, halley, write } = await cluster(t)
  const file = write(LINES)
  // From the second batch on, no node acknowledges a copy, and the command's retries are refused.
  let requests = 0
  proxy.handle = (path, response, pass) => {
    if (path === '/v1/import') requests++
    if (requests <= 2) return pass()
    const error = { code: 'REQUEST_INVALID', message: 'no more' }
    response.writeHead(400, { 'content-type': 'application/json' }).end(JSON.stringify({ error }))
  }
  const failure = { code: 'STORAGE_FAILED', message: 'the disk is broken' } as const
  for (const one of all)
    one.rewrite = (message) =>
      (message.type === 'stored' || message.type === 'flags') && requests > 1
        ? { type: 'failed', id: message.id, failure }
        : message
  const { after, imported } = JSON.parse((await halley('import', file)).err).error
  const done = KEYS.slice(0, imported)
  assert.ok(imported > 0 && imported <= 512)
  assert.equal(after, done.at(-1))
  assert.deepEqual(await belowQuorum(nodes, done), [])

  proxy.handle = (_path, _response, pass) => pass()
  for (const one of all) one.rewrite = (message) => message
  await nodes.pop()?.stop()
  const resumed = await halley('import', file, `--after=${after}`)
  assert.equal(JSON.parse(resumed.out || resumed.err).imported, KEYS.length - imported)
  assert.deepEqual(await belowQuorum(nodes, KEYS.slice(imported)), [])
  assert.deepEqual(await contents(origin), IMPORTED)
})
