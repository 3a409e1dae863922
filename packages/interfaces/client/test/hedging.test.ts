// Tests that an ordered request moves to another node if the first one is silent or has no
// majority, and still takes effect only once. Most tests put several gateways in front of one real
// node, and give some of them a fault.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { after, before, type TestContext, test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode, HalleyError, type HalleyNode, type OrderedObjects } from 'halley'
import { until } from '../../../../test/support/wait.ts'
import { createClient, type KeySpace } from '../src/index.ts'

const COUNTER = 'export default { count: 0, onUpdate() { comet.answer(++this.count) } }'

const never = () => new Promise<never>(() => {})
const noMajority = (details = {}) =>
  new HalleyError('NO_MAJORITY', 'group 3 has no leader', details)

let node: HalleyNode

before(async () => {
  node = await createNode({ n: 1, r: 1, w: 1 })
})

after(() => node.stop())

/** Starts a gateway whose ordered objects have these methods in place of the node's. */
async function serve(
  t: TestContext,
  faults: Partial<Record<keyof OrderedObjects, unknown>> = {}
): Promise<string> {
  const ordered = { ...node.ordered, ...faults }
  const faulty = new Proxy(node, {
    get: (_, name: keyof HalleyNode) => {
      const member = name === 'ordered' ? ordered : node[name]
      return typeof member === 'function' ? member.bind(node) : member
    }
  })
  const gateway = await startGateway(faulty, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  return gateway.url
}

/** A client that asks the nodes in the given order. */
function connect(t: TestContext, nodes: readonly string[], timeoutMs = 60_000): KeySpace {
  const random = t.mock.method(Math, 'random', () => 0)
  const client = createClient({ nodes, timeoutMs })
  random.mock.restore()
  t.after(() => client.close())
  return client.ordered
}

/** Waits until the client gives the request up. */
async function abandoned({ signal }: { readonly signal?: AbortSignal }): Promise<never> {
  await (signal === undefined ? never() : once(signal, 'abort'))
  throw noMajority()
}

type SetArguments = Parameters<OrderedObjects['set']>

/** Faulty versions of `set`, for the first gateway. */
const FAULTS: Record<string, (...given: SetArguments) => Promise<unknown>> = {
  'is silent': (_key, _value, options = {}) => abandoned(options),
  'has no majority': () => Promise.reject(noMajority()),
  'writes, and then is silent': (key, _, options = {}) =>
    node.ordered.set(key, 0, options).then(() => abandoned(options)),
  'writes, and then loses its majority': (key, _, options) =>
    node.ordered.set(key, 0, options).then(() => Promise.reject(noMajority({ outcome: 'unknown' })))
}

for (const [name, set] of Object.entries(FAULTS))
  test(`a write has one effect, through another node, if the first one ${name}`, async (t) => {
    await node.ordered.put(name, { code: COUNTER })
    const objects = connect(t, [await serve(t, { set }), await serve(t)])
    assert.equal((await objects.set(name, 0, { update: true })).value, 1)
    assert.equal((await objects.set(name, 0, { update: true, repeatable: true })).value, 2)
  })

test('an event that leaves an invalid or oversized state has failed for certain, even if a node is silent', async (t) => {
  const code =
    'export default { onUpdate(size) { this.kept = size ? "x".repeat(size).split("") : () => 1 } }'
  await node.ordered.deploy('spoiling', { code })
  const nodes = [await serve(t, { set: FAULTS['is silent'] }), await serve(t)]
  const failureOf = (size: number) =>
    connect(t, nodes)
      .set('spoiling', size, { update: true })
      .catch(({ code, details }: HalleyError) => [code, details.outcome])
  assert.deepEqual(await Promise.all([0, 600_000].map(failureOf)), [
    ['VALUE_INVALID', undefined],
    ['STATE_TOO_LARGE', undefined]
  ])
})

test('a first get that took nothing does not count once a second attempt may take something', async (t) => {
  const code =
    'export default { jobs: [], onUpdate(job) { this.jobs.push(job) }, onGet() { return this.jobs.shift() ?? "none" } }'
  await node.ordered.put('queue', { code })
  // These force an order. The first attempt finds the queue empty, and its answer is delayed. A job
  // arrives, and the second attempt takes it. Only then does the client get the first answer. If it
  // returned that "none", the job would be lost.
  const [isEmpty, isTaken, isRetried] = [0, 1, 2].map(() => Promise.withResolvers<void>())
  let calls = 0
  const slow: OrderedObjects['get'] = async (key: string, options?: object) => {
    if (++calls > 1) isRetried?.resolve()
    const result = await node.ordered.get<never>(key, options)
    isEmpty?.resolve()
    await isTaken?.promise
    return result
  }
  const slower = async (key: string, options?: object) => {
    await isEmpty?.promise
    await node.ordered.set(key, 'job', { update: true })
    const result = await node.ordered.get(key, options)
    isTaken?.resolve()
    await isRetried?.promise
    return result
  }
  const objects = connect(t, [await serve(t, { get: slow }), await serve(t, { get: slower })])
  t.after(() => isRetried?.resolve())
  assert.equal((await objects.get('queue')).value, 'job')
})

test('without a majority anywhere, the error says so, and whether the request may still take effect', async (t) => {
  const refusing = await serve(t, { get: () => Promise.reject(noMajority()) })
  const doubting = await serve(t, { get: () => Promise.reject(noMajority({ outcome: 'unknown' })) })
  // With `wait`, only the retries have a time limit, so a busy machine cannot end the call before
  // its first answer.
  const get = (nodes: string[]) => connect(t, nodes, 100).get('key', { wait: '1m' })
  await assert.rejects(get([refusing]), { code: 'NO_MAJORITY', details: {} })
  await assert.rejects(get([doubting, refusing]), {
    code: 'NO_MAJORITY',
    details: { outcome: 'unknown' }
  })
})

test('a watch leaves a node without a majority', async (t) => {
  await node.ordered.set('watched', 1)
  async function* watch(key: string) {
    const state = await node.ordered.get(key)
    yield state
    yield { ...state, error: noMajority() }
  }
  const states = connect(t, [await serve(t, { watch }), await serve(t)]).watch('watched')
  let last: unknown
  const following = (async () => {
    for await (const { value, error } of states) last = error?.code ?? value
  })()
  await until(() => last === 1)
  await node.ordered.set('watched', 2)
  await until(() => last === 2)
  await states.return?.()
  await following
})

test('each number is handed out once while the leader, which the client talks to, stops', async (t) => {
  const stops = new Map<string, { readonly url: string; stop(): Promise<unknown> }>()
  const nodes: HalleyNode[] = []
  while (nodes.length < 3) {
    const member = await createNode({ bootstrap: nodes[0]?.addresses() ?? [] })
    const gateway = await startGateway(member, { host: '127.0.0.1', port: 0 })
    const stop = () => member.stop().then(() => gateway.stop())
    t.after(stop)
    nodes.push(member)
    stops.set(member.id, { url: gateway.url, stop })
  }
  const { ordered } = nodes[0] as HalleyNode
  await ordered.put('counter', { code: COUNTER })
  await until(async () =>
    (await ordered.groups()).every(
      ({ members, outgoing }) =>
        !outgoing && members.filter(({ state }) => state === 'current').length === 3
    )
  )
  const members = (await ordered.lookup('counter')).flatMap((id) => stops.get(id) ?? [])
  const objects = connect(
    t,
    members.map(({ url }) => url)
  )
  const numbers: unknown[] = []
  const take = async () => {
    for (let count = 0; count < 10; count++)
      if (numbers.push((await objects.set('counter', 0, { update: true })).value) === 10)
        await members[0]?.stop()
  }
  await Promise.all([take(), take(), take(), take()])
  assert.deepEqual(new Set(numbers), new Set(Array.from({ length: 40 }, (_, at) => at + 1)))
})
