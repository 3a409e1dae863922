// Watching objects in a simulated network, with handlers in the real sandbox.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork } from '../../../packages/measuring/testing/src/index.ts'

test('a watcher on the other side of a split sees the last state after it', async () => {
  await using network = await createTestNetwork({ nodes: 5 })
  const [here, there] = network.nodes
  assert.ok(here !== undefined && there !== undefined)
  await here.put('news', {
    code: `export default { text: 'a', onGet() { return this.text }, onUpdate(next) { this.text = next.text } }`
  })
  const seen: unknown[] = []
  const watching = (async () => {
    for await (const { value, error } of there.watch('news')) seen.push(error?.code ?? value)
  })()
  await network.until(() => seen.length === 1)
  await here.put('news', { value: { text: 'b' }, update: true })
  await network.advance('1s')
  assert.deepEqual(seen, ['a', 'b'])
  network.partition([there])
  await here.put('news', { value: { text: 'c' }, update: true })
  await network.advance('30s')
  network.heal()
  await network.until(() => seen.at(-1) === 'c', '1m')
  await network.close()
  await watching
})

for (const space of ['always-writable', 'ordered'])
  test(`watchers of an ${space} object share a run if it cannot tell them apart`, async () => {
    await using network = await createTestNetwork({ nodes: 3 })
    const [node] = network.nodes
    const objects = space === 'ordered' ? node!.ordered : node!
    await objects.put('k', {
      code: `export default {
        n: 0,
        onUpdate() { this.n++ },
        onGet({ payload, address }) { return [this.n, payload, address, Math.random()] }
      }`
    })
    const views = [
      ['a', '203.0.113.1'],
      ['b', '203.0.113.1'],
      ['a', '203.0.113.2']
    ] as const
    const leaving = new AbortController()
    const last: unknown[][] = []
    for (let at = 0; at < 30; at++) {
      const [payload, address] = views[at % 3]!
      // The first watcher of a view is the one whose get the others share.
      const states = objects.watch('k', {
        payload,
        address,
        ...(at === 0 && { signal: leaving.signal })
      })
      void (async () => {
        for await (const { value } of states) last[at] = value as unknown[]
      })()
    }
    await network.advance('1s')
    /**
     * The number of runs behind the watchers' values: each run of `onGet` has its own random
     * number.
     */
    const draws = (from: number) => new Set(last.slice(from).map((value) => value[3])).size
    assert.equal(draws(0), 30, 'each first get is an ordinary one')
    for (const [n, from] of [
      [1, 0],
      [2, 1]
    ] as const) {
      await objects.put('k', { value: 1, update: true })
      if (n === 2) leaving.abort()
      await network.advance('1s')
      for (let at = from; at < 30; at++)
        assert.deepEqual(last[at]?.slice(0, 3), [n, ...views[at % 3]!])
      assert.equal(draws(from), 3)
    }
  })

test("a user's watch outlasts the signature with which it began", async () => {
  await using network = await createTestNetwork({ nodes: 2, n: 2, r: 1, w: 2, story: false })
  const objects = network.nodes[0]!.ordered
  await objects.put('k', {
    code: 'export default { n: 0, onUpdate() { this.n++ }, onGet({ user }) { return user + this.n } }'
  })
  const seen: unknown[] = []
  const watching = network.nodes.map(async (node) => {
    for await (const { value, error } of node.as('ann').ordered.watch('k'))
      seen.push(error?.code ?? value)
  })
  await network.advance('6m')
  await objects.put('k', { value: {}, update: true })
  await network.until(() => seen.length === 4)
  assert.deepEqual(seen, ['ann0', 'ann0', 'ann1', 'ann1'])
  await network.close()
  await Promise.all(watching)
})

for (const [what, change] of [
  ['its state', 'this.reads++'],
  ['local', 'local.reads = 1'],
  ['a timer', "comet.setTimer('burn', { after: '2s' })"],
  ['whether it exists', 'comet.deleteSelf()']
])
  test(`a watcher gets no value from an onGet that changes ${what}, not even at first`, async () => {
    await using network = await createTestNetwork({ nodes: 4 })
    const node = network.nodes[0]!
    const code = (guard: string) =>
      `export default { reads: 0, onGet({ watching }) { ${guard} ${change}; return 'secret' } }`
    for (const store of what === 'local' ? [node] : [node, node.ordered]) {
      await store.put('note', { code: code('') })
      await store.put('guarded', { code: code('if (!watching)') })
      const first = async (key: string) => {
        for await (const { value, error } of store.watch(key)) return [value, error?.code]
        return assert.fail('the watch has ended')
      }
      assert.deepEqual(await first('note'), [undefined, 'METHOD_WRITES'])
      assert.deepEqual(await first('guarded'), ['secret', undefined])
      assert.equal((await store.get('note')).value, 'secret')
    }
  })

test('many watches are current within seconds of a restart', async () => {
  const KEYS = 1_500
  await using network = await createTestNetwork({ nodes: 2, n: 1, r: 1, w: 1, story: false })
  const [here, there] = network.nodes
  assert.ok(here !== undefined && there !== undefined)
  const last = new Map<number, unknown>()
  for (let at = 0; at < KEYS; at++)
    void (async () => {
      for await (const { value } of here.watch(`price/${at}`)) last.set(at, value)
    })()
  await network.until(() => last.size === KEYS)
  await network.advance('6s')
  there.crash()
  there.restart()
  await network.advance('2s')
  const changed = Array.from({ length: 20 }, (_, at) => KEYS - 1 - at)
  await Promise.all(changed.map((at) => there.set(`price/${at}`, 'new')))
  await network.advance('1s')
  assert.deepEqual(new Set(changed.map((at) => last.get(at))), new Set(['new']))
})
