// A write on one side of a partition misses a deploy on the other side. When the sides meet, the
// new code's onUpgrade runs for that write. concurrent.test.ts has the upgrades that fail.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { send, twoSides } from '../../support/two-sides.ts'

const CART = 'export default { items: [], onUpdate({ add }) { this.items.push(add) } }'

interface Stamp {
  readonly id: string
  readonly chance: number
  readonly at: number
  readonly by: readonly string[]
}

const STAMPED = `export default {
  onUpgrade(_, { user, claims }) {
    this.stamp = { id: crypto.randomUUID(), chance: Math.random(), at: Date.now(), by: [user, claims?.role ?? 'none'] }
  },
  onGet() { return this.stamp }
}`

/**
 * Ann deploys on the left side. Later Ben writes on the right one, and is the first to read after
 * the sides meet.
 */
async function stamps(claims: Record<string, string>) {
  await using k = await twoSides(CART)
  await k.split()
  await k.left.as('ann', claims).deploy('k', { code: STAMPED })
  // A transfer, or a new signature, deploys the same code again.
  await k.left.deploy('k', { code: STAMPED })
  const deployed = (await k.left.get<Stamp>('k')).value!
  await k.network.advance('20m')
  const ben = k.right.as('ben', { role: 'guest' })
  await ben.put('k', { value: { add: 'cake' }, update: true })
  const healedAt = k.network.time
  await k.meet()
  return { deployed, healedAt, upgraded: (await ben.get<Stamp>('k')).value! }
}

test("it has the deployer's user and claims, the present time, and new random values", async () => {
  const { deployed, healedAt, upgraded } = await stamps({ role: 'admin' })
  assert.deepEqual(upgraded.by, ['ann', 'admin'])
  assert.ok(upgraded.at >= healedAt)
  assert.notEqual(upgraded.id, deployed.id)
  assert.notEqual(upgraded.chance, deployed.chance)
})

test('it lacks claims that are too large to keep, which do not fail the deploy', async () => {
  const { deployed, upgraded } = await stamps({ role: 'admin', more: 'x'.repeat(3_000) })
  assert.deepEqual(deployed.by, ['ann', 'admin'])
  assert.deepEqual(upgraded.by, ['ann', 'none'])
})

test('it sets its timers', async () => {
  await using k = await twoSides(CART)
  await k.split()
  const code = `export default {
    onUpgrade({ items }) { if (items.length > 0) comet.setTimer('pack', { after: '1s' }) },
    onTimer() { this.isPacked = true }
  }`
  await k.left.deploy('k', { code })
  await send(k.right, { add: 'cake' })
  await k.heal()
  assert.deepEqual(await k.answers(), [{ items: ['cake'], isPacked: true }])
})

test('only that of the latest code runs, once', async () => {
  const release = (number: number) => `export default {
    upgrades: [],
    onUpgrade() { this.upgrades.push(${number}) },
    onMerge(all) { return { merged: all.map(({ state }) => [state.items, state.upgrades].join(' after ')).sort() } }
  }`
  await using k = await twoSides(CART)
  await send(k.left, { add: 'tea' })
  await k.split()
  for (const number of [2, 3]) await k.left.deploy('k', { code: release(number) })
  await send(k.right, { add: 'cake' })
  await k.heal()
  assert.deepEqual(await k.answers(), [{ merged: ['tea after 2,3', 'tea,cake after 3'] }])
})

test('two writes that are upgraded together get different random values', async () => {
  await using k = await twoSides(CART, { nodes: 3, n: 3 })
  const third = k.network.nodes[2]!
  k.network.cut(k.right, third)
  await k.split()
  const code = `export default {
    byId: {},
    onUpgrade({ items }) { for (const item of items) this.byId[crypto.randomUUID()] = item },
    onMerge(all) { this.byId = Object.assign({}, ...all.map(({ state }) => state.byId)) },
    onGet() { return Object.values(this.byId).sort() }
  }`
  await k.left.deploy('k', { code })
  await send(k.right, { add: 'cake' })
  await send(third, { add: 'milk' })
  await k.heal()
  assert.deepEqual(await k.answers(), [['cake', 'milk']])
})
