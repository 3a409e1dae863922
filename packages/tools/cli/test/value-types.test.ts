// Dates, maps and sets outside a node: for the client, for programs that do not know them, on the
// command line and in exports.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { createClient, createUser } from '@halley/client'
import { startGateway } from '@halley/gateway'
import { classCode } from '../../../../test/support/class-code.ts'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { Nodes } from '../../../../test/support/ordered-nodes.ts'
import { eventually, LIMIT_MS } from '../../../../test/support/wait.ts'
import { captured } from './captured.ts'

const BOARD = `export default class Board {
  scores = new Map()
  set(name, score) { this.scores.set(name, score) }
  fill(count: number) { for (let at = 0; at < count; at++) this.scores.set('player ' + at, { at: new Date(at), points: at }) }
  drop(name) { this.scores.delete(name) }
  read() { return this.scores }
}`

const NOTES = `export default class Notes {
  static senders = { hear: ['notes'] }
  count = 0
  add() { return ++this.count }
  answer() { this.count++; return new Set() }
  row() { comet.rows.put('a', [new Date(5)]) }
  send() { comet.send('notes/other').hear(new Map()) }
  hear(what) {}
  onAnswer() { throw new Error('so the message stays in the outbox') }
}`

interface Board {
  set(name: unknown, score: unknown): void
  fill(count: number): void
  drop(name: string): void
  read(): Map<unknown, unknown>
}

async function serve(t: TestContext, nodes: Nodes, name: string) {
  const gateway = await startGateway(nodes.at(name), {
    host: '127.0.0.1',
    port: 0,
    onNotice: () => {}
  })
  const client = createClient({
    nodes: [gateway.url],
    timeoutMs: LIMIT_MS,
    user: await createUser()
  })
  const stop = async () => {
    client.close()
    await gateway.stop()
  }
  t.after(stop)
  const run = (...words: string[]) => captured(...words, '--node', gateway.url)
  return { url: gateway.url, client, run, stop }
}

/** The bodies of a watch, on a WebSocket that offers these subprotocols. */
function watchOn(t: TestContext, url: string, protocols: string[], path: string) {
  const socket = new WebSocket(`${url.replace('http', 'ws')}/v1/socket`, protocols)
  t.after(() => socket.close())
  const bodies: Record<string, unknown>[] = []
  socket.onopen = () =>
    socket.send(JSON.stringify({ id: 1, path, headers: { 'halley-patches': 'true' } }))
  let pieces = ''
  socket.onmessage = ({ data }) => {
    pieces += data.replace(/^[+=]/, '')
    if (data[0] === '+') return
    bodies.push(JSON.parse(pieces).body)
    pieces = ''
  }
  return (index: number) =>
    eventually(async () => bodies[index] ?? assert.fail(`no event ${index}`))
}

test('dates, maps and sets outside a node', async (t) => {
  await using nodes = new Nodes({ n: 2, r: 2, w: 2 })
  await nodes.start('ab')
  await nodes.found(2)
  const node = nodes.at('a')
  await node.classes.deploy('board', { code: await classCode(BOARD) })
  await node.classes.deploy('notes', { code: await classCode(NOTES) })
  const { url, client, run } = await serve(t, nodes, 'a')
  const board = client.object<Board>('board', 'one')
  const scores = new Map<unknown, unknown>([
    ['ann', new Set([new Date(5)])],
    [7, { $date: 1 }]
  ])
  const plain = { ann: ['1970-01-01T00:00:00.005Z'], 7: { $date: 1 } }

  await t.test('the client signs, sends and gets them', async () => {
    for (const [name, score] of scores) await board.set(name, score)
    assert.deepEqual([...(await board.read())], [...scores])
    await client.put('plain', { value: scores })
    assert.deepEqual((await client.get('plain')).value, scores)
  })

  await t.test('clients that do not ask for the typed forms get plain JSON', async (t) => {
    const answerOf = async (response: Promise<Response>) =>
      ((await (await response).json()) as { value: unknown }).value
    assert.deepEqual(
      await answerOf(fetch(`${url}/v1/classes/board/one/read`, { method: 'POST' })),
      plain
    )
    assert.deepEqual(await answerOf(fetch(`${url}/v1/objects/plain`)), plain)
    assert.deepEqual(
      (await watchOn(t, url, ['halley.pieces'], '/v1/classes/board/one/read')(0)).value,
      plain
    )
  })

  await t.test('a change of one entry of a large Map is a small patch', async (t) => {
    const large = client.object<Board>('board', 'large')
    await large.fill(150)
    const event = watchOn(t, url, ['halley.pieces', 'halley.types'], '/v1/classes/board/large/read')
    const results = large.read.watch()
    t.after(() => results.return())
    await Promise.all([event(0), results.next()])
    const changes = [
      () => large.set('player 70', { at: new Date(1), points: 70 }),
      () => large.drop('player 3'),
      () => large.set('new', 1)
    ]
    for (const [index, change] of changes.entries()) {
      await change()
      const text = JSON.stringify(await event(index + 1))
      assert.ok(text.length < 200, text)
      assert.deepEqual([...((await results.next()).value?.value ?? [])], [...(await large.read())])
    }
  })

  await t.test('the command line reads and prints them', async () => {
    assert.equal(
      (await run('call', 'board', 'typed', 'set', 'new Date("2026-01-31")', 'new Set([1])')).code,
      0
    )
    const { out } = await run('call', 'board', 'typed', 'read')
    assert.equal((await run('put', 'copy', '--value', out)).code, 0)
    assert.deepEqual(
      (await node.get('copy')).value,
      new Map([[new Date('2026-01-31'), new Set([1])]])
    )
  })

  await t.test('an export keeps them', async (t) => {
    await node.classes.call('notes', 'rows', 'row', [])
    const file = join(temporaryFolder(t), 'export')
    assert.equal((await run('export', file)).code, 0)
    await using others = new Nodes({ n: 1, r: 1, w: 1 })
    await others.start('x')
    const target = await serve(t, others, 'x')
    const { code, err } = await target.run('import', file)
    assert.equal(code, 0, err)
    assert.deepEqual([...(await target.client.object<Board>('board', 'one').read())], [...scores])
    assert.deepEqual((await target.client.get('plain')).value, scores)
    assert.deepEqual((await others.at('x').ordered.rows('notes/rows')).rows, [
      { key: 'a', value: [new Date(5)] }
    ])
    await target.stop()
  })
})
