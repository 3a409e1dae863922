// Large inputs, valid or not, do not end a node or a command that has a heap of 200 MB.
import assert from 'node:assert/strict'
import { truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'node:test'
import { temporaryFolder } from './support/folder.ts'
import { freePort, LAUNCHER, Programs } from './support/program.ts'

const listOf = (item: string, count: number): string => `[${`${item},`.repeat(count - 1)}${item}]`

function halley(t: TestContext, cwd: string, ...args: string[]) {
  const programs = new Programs()
  t.after(() => programs.stop('SIGKILL'))
  return programs.start(process.execPath, ['--max-old-space-size=200', LAUNCHER, ...args], { cwd })
}

test('a node imports and exports versions with a million parts each', async (t) => {
  const options = '--json --data data --http 127.0.0.1:0 --n 1 --r 1 --w 1'.split(' ')
  const node = halley(t, temporaryFolder(t), 'start', ...options)
  const { http } = JSON.parse(await node.says('"started"'))
  const values = [listOf('{"$bytes":""}', 1_040_000), listOf('{}', 1_040_000), listOf('[[[]]]', 340_000)]
  const body = `{"key":"k","versions":[${values.map((value) => `{"value":${value}}`)}]}`
  const headers = { 'content-type': 'application/json' }
  assert.equal((await fetch(`${http}/v1/import`, { method: 'POST', headers, body })).status, 200)
  const exported = await (await fetch(`${http}/v1/export`)).text()
  assert(values.every((value) => exported.includes(value)))
  await node.stop()
})

test('a command refuses a file that is too large for its limit, or for the heap', async (t) => {
  const folder = temporaryFolder(t)
  const files = {
    'large.js': '',
    'object.js': "import './large.js'\nexport default {}",
    'flow.js': 'export default async function () {}',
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
    ['lab run churn.yaml', /trace does not fit into memory/],
    [`import export.jsonl --node 127.0.0.1:${await freePort()}`, /line 1: it does not fit into memory/],
    ['lab why .', /does not fit into memory/]
  ] as const)
    assert.match((await halley(t, folder, ...command.split(' ')).result()).err, message)
})
