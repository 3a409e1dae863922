// The commands that measure with objects: in a running network, and for the Comet paper's
// evaluation.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { globSync, readFileSync } from 'node:fs'
import { readdir, readFile, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import test from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { until } from '../../../../test/support/wait.ts'
import { runningNetwork } from '../src/commands/lab-network.ts'
import { captured, running } from './captured.ts'

const PROBE = `export default { onGet({ payload }) {
  const key = comet.getASOKey()
  if (payload === 'fail') throw new Error('no luck')
  return [{ key }]
} }`

test('objects in a running network are collected and deleted, and unread logs are not taken for no errors', async (t) => {
  const first = await createNode()
  t.after(() => first.stop())
  const second = await createNode({ bootstrap: first.addresses() })
  t.after(() => second.stop())
  const flags: string[] = []
  for (const node of [first, second]) {
    const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
    t.after(() => gateway.stop())
    flags.push(`--node=${gateway.url}`)
  }
  const folder = temporaryFolder(t)
  const [file, out] = [join(folder, 'probe.yaml'), join(folder, 'results')]
  await writeFile(join(folder, 'probe.js'), PROBE)
  const run = async (more: string, ...nodes: string[]) => {
    await writeFile(file, `program: probe.js\ncollect: 1 s\nworkload.objects: 3\nseeds: 1\n${more}`)
    const ran = await captured(
      'lab',
      'run',
      file,
      '--on=network',
      '--out',
      out,
      '--replace',
      '--json',
      ...nodes
    )
    assert.ok(ran.out, ran.err)
    return { ...ran, metrics: JSON.parse(ran.out).variants[0].runs[0].metrics }
  }

  const good = await run('duration: 1100 ms\nnodes: 50', flags[0]!)
  assert.deepEqual([good.code, good.metrics], [0, { lookups: 0, rows: 3, collected: 1 }])
  assert.match(good.out, /Failures of handlers may be missing.*ignores nodes/)
  const keys = (await readFile(join(out, 'rows.csv'), 'utf8')).match(/lab-.+/g) ?? []
  assert.deepEqual(await Promise.all(keys.map(async (key) => (await first.get(key)).found)), [
    false,
    false,
    false
  ])

  const bad = await run('duration: 1 ms\nworkload.payload: fail', ...flags)
  assert.deepEqual(
    [bad.code, JSON.parse(bad.err).error.code, bad.metrics.collected],
    [1, 'ROWS_MISSING', 0]
  )
  assert.ok(bad.metrics.errors >= 3)
  assert.match(await readFile(join(out, 'failures.csv'), 'utf8'), /get,HANDLER_THREW,.*no luck/)
  assert.equal((await captured('lab', 'run', file, flags[0]!)).code, 2)
})

test('in a running network, the lab reads every sibling of an object in conflict', async (t) => {
  const node = await createNode({ n: 1, r: 1, w: 1 })
  t.after(() => node.stop())
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  const { context } = await node.put('rows', { value: ['shared'] })
  for (const own of ['east', 'west']) await node.put('rows', { value: ['shared', own], context })
  const terminal = { out: assert.fail, err: assert.fail, colour: false }
  const reading = await runningNetwork({ node: [gateway.url] }, terminal).get('rows', undefined)
  assert.ok('answers' in reading, JSON.stringify(reading))
  assert.deepEqual(reading.answers.map(String).sort(), ['shared,east', 'shared,west'])
})

test('a measurement continues after kill -9, and gives a report after SIGTERM', async (t) => {
  const node = await createNode({ n: 1, r: 1, w: 1 })
  t.after(() => node.stop())
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  const folder = temporaryFolder(t)
  const [file, out] = [join(folder, 'count.yaml'), join(folder, 'results')]
  await writeFile(
    join(folder, 'count.js'),
    'export default { gets: 0, onGet() { return { get: ++this.gets } } }'
  )
  await writeFile(
    file,
    'program: count.js\ncollect: 1 s\nduration: 1 h\nworkload.objects: 1\nseeds: 1'
  )
  const saved = () =>
    globSync('observations/*.jsonl', { cwd: out }).flatMap(
      (name) => readFileSync(join(out, name), 'utf8').match(/(?<="get":)\d+/g) ?? []
    )
  const measureUntil = async (signal: NodeJS.Signals) => {
    const before = saved().length
    const lab = running(t, [
      'lab',
      'run',
      file,
      '--on=network',
      `--node=${gateway.url}`,
      '--out',
      out
    ])
    await until(() => saved().length > before)
    await lab.stop(signal)
    await lab.ended
    return lab
  }
  await measureUntil('SIGKILL')
  const lab = await measureUntil('SIGTERM')
  assert.match(
    lab.out + lab.err,
    /was interrupted after.*report\.html.*the measurement is incomplete.*from their start/s
  )
  const rows = (await readFile(join(out, 'rows.csv'), 'utf8')).match(/\d+$/gm) ?? []
  assert.deepEqual([rows, new Set(rows).size], [saved(), rows.length])
})

test('if no node answers the last collection, the last line says that the same command continues the run', async (t) => {
  // The node takes the object, and then goes down.
  const node = createServer((_request, response) => {
    node.close()
    response.writeHead(200, { 'content-type': 'application/json', connection: 'close' }).end('{}')
  })
  await once(node.listen(0, '127.0.0.1'), 'listening')
  t.after(() => node.close())
  const url = `http://127.0.0.1:${(node.address() as AddressInfo).port}`
  const folder = temporaryFolder(t)
  const file = join(folder, 'probe.yaml')
  await writeFile(join(folder, 'probe.js'), PROBE)
  await writeFile(
    file,
    'program: probe.js\ncollect: end\nduration: 1 ms\nworkload.objects: 1\nseeds: 1'
  )
  const { err } = await captured(
    'lab',
    'run',
    file,
    '--on=network',
    `--node=${url}`,
    '--out',
    join(folder, 'out')
  )
  assert.match(err, /the measurement is incomplete.*and continues the run/)
})

test('a quick trial of Comet’s evaluation draws four figures beside the paper’s numbers [release]', async (t) => {
  const folder = temporaryFolder(t)
  const { code, out, err } = await captured(
    'lab',
    'comet',
    '--quick',
    '--out',
    folder,
    '--threads=1',
    '--json'
  )
  assert.equal(code, 0, err)
  const plots = (await readdir(join(folder, 'plots'))).filter((name) => name.endsWith('.csv'))
  assert.equal(plots.length, 4)
  for (const name of plots)
    assert.match(await readFile(join(folder, 'plots', name), 'utf8'), /,measured,.*,published,/s)
  const results: { what: string; low: number }[] = JSON.parse(out).results
  const low = (words: string) => results.find(({ what }) => what.includes(words))!.low
  assert.ok(low('p50 round trip, proximity') < low('p50 round trip, random'))
  assert.ok(low('from outside') < low('from inside'))
})
