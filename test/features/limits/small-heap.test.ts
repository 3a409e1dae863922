// Large inputs, valid or not, do not end a node or a command that has a heap of 200 MB.
import assert from 'node:assert/strict'
import { on, once } from 'node:events'
import { statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'node:test'
import { createNode } from 'halley-dht'
import { temporaryFolder } from '../../support/folder.ts'
import { freePort, LAUNCHER, Programs } from '../../support/program.ts'

const listOf = (item: string, count: number): string => `[${`${item},`.repeat(count - 1)}${item}]`

/** Starts a command in a process whose heap is limited to 200 MB. */
function halley(t: TestContext, cwd: string, ...args: string[]) {
  const programs = new Programs()
  t.after(() => programs.stop('SIGKILL'))
  return programs.start(process.execPath, ['--max-old-space-size=200', LAUNCHER, ...args], { cwd })
}

async function start(t: TestContext, folder: string) {
  const options = '--json --data data --http 127.0.0.1:0 --n 1 --r 1 --w 1'.split(' ')
  const node = halley(t, folder, 'start', ...options)
  const http: string = JSON.parse(await node.says('"started"')).http
  const headers = { 'content-type': 'application/json' }
  const importing = async (body: string) =>
    (await fetch(`${http}/v1/import`, { method: 'POST', headers, body })).status
  return { node, http, importing }
}

test('a node imports and exports versions with a million parts each', async (t) => {
  const { node, http, importing } = await start(t, temporaryFolder(t))
  const values = [
    listOf('{"$bytes":""}', 1_040_000),
    listOf('{}', 1_040_000),
    listOf('[[[]]]', 340_000)
  ]
  const body = `{"key":"k","versions":[${values.map((value) => `{"value":${value}}`)}]}`
  assert.equal(await importing(body), 200)
  const exported = await (await fetch(`${http}/v1/export`)).text()
  assert(values.every((value) => exported.includes(value)))
  await node.stop()
})

test('halley export writes an object whose JSON takes 70 MB', async (t) => {
  const folder = temporaryFolder(t)
  const first = await createNode({ data: join(folder, 'data'), n: 1, r: 1, w: 1 })
  t.after(() => first.stop())
  const parts = Array(1_000_000).fill(new Uint8Array())
  await first.import(
    'k',
    [1, 2, 3, 4, 5].map((number) => ({ value: [`${number} €`, parts] }))
  )
  await first.stop()
  const { node, http } = await start(t, folder)
  await halley(t, folder, 'export', 'all.jsonl', '--node', http).succeeds()
  assert(statSync(join(folder, 'all.jsonl')).size > 70_000_000)
  await node.stop()
})

test('a node imports an instance with a million parts', async (t) => {
  const folder = temporaryFolder(t)
  const { node, http, importing } = await start(t, folder)
  writeFileSync(
    join(folder, 'bag.js'),
    'export default class Bag { items = []; size() { return 0 } }'
  )
  await halley(t, folder, 'deploy', 'bag.js', '--no-save', '--node', http).succeeds()
  for (const item of ['{}', '{"$bytes":""}'])
    assert.equal(
      await importing(`{"key":"bag/a","ordered":true,"value":{"items":${listOf(item, 1e6)}}}`),
      200
    )
  await node.stop()
})

test('a node answers 240 gets of a megabyte that arrive together', async (t) => {
  const { node, http, importing } = await start(t, temporaryFolder(t))
  // One character beyond Latin-1 doubles the size of a text on the heap.
  assert.equal(await importing(JSON.stringify({ key: 'k', value: '€'.padEnd(1e6, 'x') })), 200)
  const socket = new WebSocket(`${http.replace('http', 'ws')}/v1/socket`)
  t.after(() => socket.close())
  await once(socket, 'open')
  const { promise, resolve } = Promise.withResolvers<void>()
  let answers = 0
  socket.onmessage = () => ++answers === 240 && resolve()
  socket.onclose = () => resolve()
  for (let id = 0; id < 240; id++)
    socket.send(JSON.stringify({ id, method: 'GET', path: '/v1/objects/k' }))
  await promise
  assert.equal(answers, 240)
  await node.stop()
})

test('a node counts index entries, and holds presences, with thousands of parts each', async (t) => {
  const folder = temporaryFolder(t)
  const { node, http, importing } = await start(t, folder)
  const indexed = "static indexes = indexes({ all: { key: ['tags'], with: ['parts'] } })"
  writeFileSync(
    join(folder, 'hall.js'),
    `import { indexes, Room } from 'halley-dht/object'
    export default class Hall extends Room { tags = []; parts = []; ${indexed}; size() { return 0 } }`
  )
  await halley(t, folder, 'deploy', 'hall.js', '--no-save', '--node', http).succeeds()
  // Each of these values takes 4 KB encoded, and 800 KB on the heap.
  const parts = listOf('{"$bytes":""}', 4_000)
  const value = `{"tags":[${[...Array(50).keys()]}],"parts":${parts}}`
  for (let id = 0; id < 8; id++)
    assert.equal(await importing(`{"key":"hall/${id}","ordered":true,"value":${value}}`), 200)
  const count = [
    'index',
    'hall',
    'all',
    '--count',
    '--filter',
    '{"tags":{"gte":0}}',
    '--node',
    http
  ]
  // Eight instances, with an entry for each of their 50 tags.
  assert.match((await halley(t, folder, ...count).result()).out, /^400\b/)

  const socket = new WebSocket(`${http.replace('http', 'ws')}/v1/socket`)
  t.after(() => socket.close())
  const messages = on(socket, 'message', { close: ['close'] })
  await once(socket, 'open')
  const enter = (id: number, body: string) =>
    socket.send(`{"id":${id},"method":"POST","path":"/v1/rooms/hall/r${id}","body":${body}}`)
  const until = async (isLast: (data: string) => boolean) => {
    for (;;) if (isLast((await messages.next()).value![0].data)) return
  }
  for (let id = 0; id < 300; id++) enter(id, '{}')
  const present = new Set<number>()
  await until((data) => {
    const { id } = JSON.parse(data)
    if (data.includes('"joined"')) socket.send(`{"to":${id},"body":{"presence":${parts}}}`)
    return data.includes(parts) && present.add(id).size === 300
  })
  // What a join has brought stays parsed, and so counts against the address's share of the heap.
  let id = 300
  enter(id, `{"presence":${parts}}`)
  await until((data) => {
    if (data.includes('"joined"')) enter(++id, `{"presence":${parts}}`)
    return data.includes('"BUSY"')
  })
  await node.stop()
})

test('a command refuses a file that is too large for its limit, or for the heap', async (t) => {
  const folder = temporaryFolder(t)
  const files = {
    'large.js': '',
    'object.js': "import './large.js'\nexport default {}",
    'flow.js': 'export default async function () {}',
    'protocol.yaml': 'nodes: 10\noverlay.protocol: large.js',
    'importing.yaml': 'nodes: 10\noverlay.protocol: padded.js',
    'padded.js': "import './spaces.js'",
    'spaces.js': ' '.repeat(17 * 1024 * 1024),
    'trace.csv': 'a,1,2\n'.repeat(400_000),
    'churn.yaml': 'nodes: 10\nchurn: { trace: trace.csv }',
    'export.jsonl': `{"key":"k","versions":${listOf(`{"value":${listOf('{}', 1_000_000)}}`, 4)}}`,
    'manifest.json': listOf('{}', 4_000_000)
  }
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text)
  truncateSync(join(folder, 'large.js'), 17 * 1024 * 1024)
  for (const [command, message] of [
    ['try object.js', /large.js is too large/],
    ['run replay flow a flow.js --journal manifest.json', /does not fit into memory/],
    ['lab run protocol.yaml', /large.js is too large/],
    ['lab run importing.yaml', /spaces.js is too large/],
    ['lab run churn.yaml', /trace does not fit into memory/],
    [
      `import export.jsonl --node 127.0.0.1:${await freePort()}`,
      /line 1: it does not fit into memory/
    ],
    ['lab why .', /does not fit into memory/]
  ] as const)
    assert.match((await halley(t, folder, ...command.split(' ')).result()).err, message)
})
