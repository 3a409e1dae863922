// Tests `halley logs` for a single object, against gateways over fake nodes.
import assert from 'node:assert/strict'
import test, { type TestContext } from 'node:test'
import { startGateway } from '@halley/gateway'
import { HalleyError, type LogLine } from 'halley'
import { FakeNode, INSPECTED } from '../../../interfaces/gateway/test/fake-node.ts'
import { captured, running } from './captured.ts'

/** A node whose log of every object is `lines`. */
async function logging(t: TestContext, lines: LogLine[], node = new FakeNode()): Promise<string> {
  node.logging = (after) => ({ lines: lines.filter(({ seq }) => seq > after), lost: false })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  return gateway.url
}

const line = (seq: number, text: string, rest: object = {}): LogLine => ({
  seq,
  at: seq,
  event: 'get',
  text,
  ...rest
})

test('lines of several nodes are printed in order of time, without control characters', async (t) => {
  const first = await logging(t, [
    line(1, 'one'),
    line(3, 'three\u001b[2J\nhalley: four', { failed: true })
  ])
  const second = await logging(t, [line(2, 'two', { event: 'timer' })])
  const { code, out, err } = await captured('logs', 'k', '--node', first, '--node', second)
  assert.equal(code, 0, err)
  assert.deepEqual(out.split('\n'), [
    '1970-01-01T00:00:00.001Z nodeA get    one',
    '1970-01-01T00:00:00.002Z nodeA timer  two',
    '1970-01-01T00:00:00.003Z nodeA get    failed: three\\u001b[2J\\nhalley: four'
  ])
})

test('lines of one node are printed without its name, and with --json as one object each', async (t) => {
  const url = await logging(t, [line(1, 'one'), line(2, 'two')])
  assert.match((await captured('logs', 'k', '--node', url)).out, /^1970-\S+Z get {4}one\n/)
  const lines = (await captured('logs', 'k', '--node', url, '--json')).out
    .split('\n')
    .map((text) => JSON.parse(text))
  assert.deepEqual(lines, [
    { ...line(1, 'one'), node: 'nodeA' },
    { ...line(2, 'two'), node: 'nodeA' }
  ])
})

test('an empty log prints a note, but nothing with --json', async (t) => {
  const url = await logging(t, [])
  assert.equal((await captured('logs', 'k', '--node', url)).out, 'nothing was logged for k here')
  assert.equal((await captured('logs', 'k', '--node', url, '--json')).out, '')
})

test('a timer’s failure at another node is shown, unless this node has logged one', async (t) => {
  const node = new FakeNode()
  const timerFailures = [
    { timer: 'end', at: 0, code: 'HANDLER_THREW', line: 4, isDropped: true }
  ] as const
  node.inspecting = async () => ({
    ...INSPECTED,
    versions: [{ ...INSPECTED.versions[0]!, timerFailures }]
  })
  const lines: LogLine[] = []
  const url = await logging(t, lines, node)
  const shown = async (...flags: string[]) =>
    (await captured('logs', 'k', '--node', url, ...flags)).out
  assert.match(await shown(), /here\nthe timer end was dropped .* HANDLER_THREW in line 4/)
  assert.equal(await shown('--json'), '')
  lines.push(line(1, 'one', { failed: true }), line(2, 'two', { event: 'timer' }))
  assert.match(await shown(), /two\nthe timer end was dropped/)
  lines.push(line(3, 'three', { event: 'timer', failed: true }))
  assert.match(await shown(), /failed: three$/)
})

test('logs warns if it cannot look for failed timers, unless the object is gone', async (t) => {
  const node = new FakeNode()
  const url = await logging(t, [line(1, 'one')], node)
  for (const [code, warning] of [
    ['READ_QUORUM_UNMET', /a timer may have failed .* READ_QUORUM_UNMET/],
    ['NOT_FOUND', /^$/]
  ] as const) {
    node.inspecting = () => Promise.reject(new HalleyError(code, 'no'))
    const result = await captured('logs', 'k', '--node', url)
    assert.equal(result.code, 0)
    assert.match(result.out, /one$/)
    assert.match(result.err, warning)
  }
})

test('--follow prints each new line once', async (t) => {
  const lines = [line(1, 'one')]
  const program = running(t, ['logs', 'k', '--follow', '--node', await logging(t, lines)])
  await program.says('one')
  lines.push(line(2, 'two'))
  await program.says('two')
  lines.push(line(3, 'three'))
  await program.says('three')
  assert.equal(program.lines.length, 3)
  await program.stop('SIGINT')
})

test('logs fails if a node does not answer', async () => {
  const { code, err } = await captured('logs', 'k', '--node', 'http://127.0.0.1:1')
  assert.equal(code, 1)
  assert.match(err, /NODE_UNREACHABLE/)
})

test('inspect says why a version was not upgraded', async (t) => {
  const node = new FakeNode()
  const upgradeFailure = { codeHash: 'a'.repeat(64), code: 'HANDLER_THREW', message: 'no letters' }
  node.inspecting = async () => ({
    ...INSPECTED,
    versions: [{ ...INSPECTED.versions[0]!, upgradeFailure }]
  })
  const { out } = await captured('inspect', 'k', '--node', await logging(t, [], node))
  assert.match(out, /not upgraded .*HANDLER_THREW: no letters/)
})
