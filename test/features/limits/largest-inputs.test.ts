// Requests in which every part is as large as its limit allows. Each goes through every node, so it
// is encoded for another one, and is read from the disks again after a crash.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  CLAIMS_BYTES,
  CONDITION_CONTEXTS,
  IDEMPOTENCY_KEY_CHARACTERS,
  KEY_BYTES,
  REQUEST_ID_CHARACTERS,
  TTL_MS,
  USER_BYTES,
  type Value
} from '@halley/model'
import { createTestNetwork, type TestNode } from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

const KIB = 1024
const MIB = 1024 * KIB

/** Text of this many UTF-8 bytes, in as few characters as possible. */
function wide(bytes: number): string {
  return '€'.repeat(Math.floor(bytes / 3)) + 'x'.repeat(bytes % 3)
}

/** Options in which all that identifies the caller is as long as it may be. */
const CALLER = {
  address: '€'.repeat(1_000),
  requestId: 'r'.repeat(REQUEST_ID_CHARACTERS),
  idempotencyScope: 's'.repeat(IDEMPOTENCY_KEY_CHARACTERS),
  actAs: { user: wide(USER_BYTES), claims: { text: wide(CLAIMS_BYTES - 9) } }
}

async function start() {
  const network = await createTestNetwork({ nodes: 4, story: false })
  const restart = async (): Promise<void> => {
    for (const node of network.nodes) node.crash()
    for (const node of network.nodes) node.restart()
    await network.advance('10s')
  }
  const { nodes } = network
  return {
    network,
    nodes,
    first: nodes[0] as TestNode,
    restart,
    [Symbol.asyncDispose]: () => network.close()
  }
}

for (const kind of ['ordered', 'always-writable'])
  test(`the largest put of an ${kind} value`, async () => {
    await using started = await start()
    const { nodes, first, restart } = started
    const objects = (node: TestNode) => (kind === 'ordered' ? node.ordered : node)
    const key = wide(KEY_BYTES)
    let { context } = await objects(first).put(key, { value: 0 })
    for (const [at, node] of nodes.entries()) {
      const idempotencyKey = `${at}`.repeat(IDEMPOTENCY_KEY_CHARACTERS)
      const ifMatch = Array<string>(CONDITION_CONTEXTS).fill(context)
      const put = {
        ...CALLER,
        idempotencyKey,
        context,
        ifMatch,
        ttl: TTL_MS,
        value: `${at}`.repeat(MIB)
      }
      context = (await objects(node).put(key, put)).context
    }
    await restart()
    for (const node of nodes) assert.ok((await objects(node).get(key)).value === '3'.repeat(MIB))
  })

const LARGEST = `import { comet, indexes } from 'halley-dht/object'
  export default class Largest {
    static indexes = indexes({ names: { key: ['name'], with: ['note'] } })
    static senders = { echo: ['largest'] }
    name = ''
    note = ''
    text = ''
    echoed = 0
    fill(mark: string, _unused: string, receiver: string) {
      this.name = mark.repeat(760)
      this.note = mark.repeat(4_080)
      this.text = mark.repeat(1_040_000)
      for (let at = 10; at < 25; at++) comet.rows.put(String(at).repeat(512), mark.repeat(65_533))
      for (let at = 10; at < 26; at++) comet.setTimer(String(at).repeat(32), { every: '3650d' })
      const text = mark.repeat(65_530)
      comet.send(receiver, { context: text }).echo(text)
      return mark.repeat(1_048_500)
    }
    echo(text: string) { return text }
    onAnswer({ value, context }: any) { if (value === context) this.echoed++ }
    onTimer() {}
    summary() { return [this.echoed, this.text.length, this.text[0], comet.rows.get('24'.repeat(512))] }
  }`

test('the largest call, with its rows, timers, index entry, message and result', async () => {
  await using started = await start()
  const { network, nodes, first, restart } = started
  await first.classes.deploy('largest', { code: await classCode(LARGEST) })
  const id = wide(KEY_BYTES - 'largest/'.length)
  const call = async (node: TestNode, method: string, args: Value[], idempotencyKey: string) =>
    (await node.classes.call('largest', id, method, args, { ...CALLER, idempotencyKey })).value
  const fill = (node: TestNode, mark: string) =>
    call(node, 'fill', [mark, wide(62 * KIB), `largest/${'r'.repeat(id.length * 3 - 4)}`], mark)
  for (const [at, node] of nodes.entries())
    assert.ok((await fill(node, `${at}`)) === `${at}`.repeat(1_048_500))
  await network.advance('1s')
  await restart()
  for (const node of nodes) {
    assert.ok((await fill(node, '0')) === '0'.repeat(1_048_500), 'a retry gets the stored result')
    assert.deepEqual(await call(node, 'summary', [], node.id), [
      4,
      1_040_000,
      '3',
      '3'.repeat(65_533)
    ])
    const { items } = await node.classes.query('largest', 'names', {
      where: { name: '3'.repeat(760) }
    })
    assert.deepEqual(items, [{ id, fields: { name: '3'.repeat(760), note: '3'.repeat(4_080) } }])
    assert.equal((await node.ordered.inspect(`largest/${id}`)).versions.length, 1)
  }
})

test('the replicas show a local state as large as the limit allows', async () => {
  await using network = await createTestNetwork({
    nodes: 1,
    n: 1,
    limits: { stateBytes: 200 * KIB, memoryBytes: 4 * MIB }
  })
  await network.nodes[0]!.put('key', {
    code: `export default { onPut() { local.text = 'x'.repeat(200_000) } }`
  })
  assert.deepEqual(network.replicas('key')[0]?.local, { text: 'x'.repeat(200_000) })
})
