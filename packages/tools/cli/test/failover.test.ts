// Commands whose settings file lists several nodes. Proxies stand for the nodes, so that a test can
// make each one fail.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { freePort } from '../../../../test/support/program.ts'
import { captured } from './captured.ts'
import { badGateway, type FaultyProxy, startProxy } from './proxy.ts'

const COUNTER = 'export default class Counter { count = 0; add() { return ++this.count } }'

async function setUp(t: TestContext) {
  const node = await createNode({ n: 1, r: 1, w: 1 })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop().then(() => node.stop()))
  const [first, second] = [await startProxy(t, gateway.url), await startProxy(t, gateway.url)]
  const folder = temporaryFolder(t)
  const file = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text)
    return join(folder, name)
  }
  const through =
    (...nodes: string[]) =>
    (...args: string[]) =>
      captured(...args, '--config', file('client.json', JSON.stringify({ node: nodes })))
  const down = `http://127.0.0.1:${await freePort()}`
  return { node, first, second, down, file, through, halley: through(first.url, second.url) }
}

/** The request runs, and its answer is lost. */
function loseAnswers(proxy: FaultyProxy, prefix: string): void {
  proxy.handle = (path, response, pass) => {
    if (path.startsWith(prefix)) response.writeHead = () => response.destroy()
    pass()
  }
}

test('commands use the next node while the first is down, unless they would change the wrong one', async (t) => {
  const { second, down, file, through } = await setUp(t)
  const halley = through(down, second.url)
  for (const args of [
    ['set', 'colour', 'blue'],
    ['get', 'colour'],
    ['inspect', 'colour'],
    ['deploy', file('counter.ts', COUNTER), '--no-save'],
    ['call', 'counter', 'a', 'add'],
    ['class', 'status', 'counter'],
    ['health'],
    ['logs', 'colour']
  ]) {
    const { code, err } = await halley(...args)
    assert.equal(code, 0, `${args}: ${err}`)
  }
  for (const command of ['status', 'keys', 'peers', 'hints']) {
    const { code, err } = await halley(command)
    assert.equal(code, 0)
    assert.equal(
      err,
      `halley: ${down} does not answer, so ${second.url.slice(0, -1)} is asked instead`
    )
  }
  second.seen.length = 0
  for (const args of [['compact'], ['leave', '--self'], ['repair', '--drop-set-aside']])
    assert.match((await halley(...args)).err, /NODE_UNREACHABLE/)
  assert.deepEqual(second.seen, [])
  assert.match(
    (await through(down, `${down}/b`)('health')).err,
    /no node answers at .*; nor at .*\/b/
  )
})

test('the commands of the tracker pass over nodes that run none', async (t) => {
  const { first, second, down, through } = await setUp(t)
  const halley = through(first.url, down, second.url)
  assert.match((await halley('tracker', 'status')).err, /TRACKER_ABSENT/)
  const answer = JSON.stringify({ running: true, swarms: [] })
  second.handle = (_path, response) =>
    void response.writeHead(200, { 'content-type': 'application/json' }).end(answer)
  for (const command of ['status', 'swarms']) {
    const { code, out, err } = await halley('tracker', command, '--json')
    assert.deepEqual([code, err, JSON.parse(out).swarms], [0, '', []])
  }
})

test('a node that is paused gets no write', async (t) => {
  const { first, halley } = await setUp(t)
  first.handle = () => {}
  assert.equal((await halley('set', 'colour', 'blue')).code, 0)
  assert.deepEqual(first.seen, ['GET /healthz'])
})

test('a node that is busy leaves reads and writes to the next', async (t) => {
  const { first, halley } = await setUp(t)
  const busy = JSON.stringify({
    error: { code: 'BUSY', message: 'too many requests are in flight' }
  })
  first.handle = (path, response, pass) =>
    path === '/healthz'
      ? pass()
      : void response.writeHead(429, { 'content-type': 'application/json' }).end(busy)
  assert.equal((await halley('set', 'colour', 'blue')).code, 0)
  assert.match((await halley('get', 'colour')).out, /blue/)
  assert.equal(first.seen.filter((request) => request.includes('/colour')).length, 2)
})

test('a write whose answer is lost is repeated with its id, or not at all', async (t) => {
  const { first, second, file, halley } = await setUp(t)
  await halley('deploy', file('counter.ts', COUNTER), '--no-save')
  await halley(
    'deploy',
    file('counter.ts', COUNTER.replace('count = 0', 'count = 0; more = 0')),
    '--no-save'
  )
  loseAnswers(first, '/v1/classes/counter/')
  assert.equal((await halley('call', 'counter', 'a', 'add')).out, '1')
  assert.ok(second.seen.includes('POST /v1/classes/counter/a/add'))
  assert.match((await halley('class', 'rollback', 'counter')).err, /may have been carried out/)
  assert.ok(!second.seen.some((request) => request.includes('rollback')))
})

test('an export continues at the next node when its node is paused, and a list of keys does not', async (t) => {
  const { node, first, second, file, halley } = await setUp(t)
  // Large values fill several pages.
  for (let at = 0; at < 100; at++) await node.put(`key-${at}`, { value: 'x'.repeat(90_000) })
  let isPaused = false
  first.handle = (path, _, pass) => {
    isPaused ||= path.startsWith('/v1/export?next=')
    if (!isPaused) pass()
  }
  const exported = file('all.jsonl', '')
  assert.equal((await halley('export', exported)).code, 0)
  assert.ok(isPaused)
  assert.equal(readFileSync(exported, 'utf8').match(/"key":"key-/g)?.length, 100)

  let failures = 2
  first.handle = (path, response, pass) =>
    path.startsWith('/v1/keys') && failures-- > 0 ? badGateway(response) : pass()
  second.seen.length = 0
  assert.equal((await halley('keys')).code, 0)
  assert.ok(!second.seen.some((request) => request.includes('/v1/keys')))
})

test('a node that closes the connection may be short of descriptors', async (t) => {
  const { first, through } = await setUp(t)
  loseAnswers(first, '/')
  assert.match((await through(first.url)('health')).err, /short of file descriptors/)
})
