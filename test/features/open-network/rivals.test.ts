// A stranger creates an object under a taken key during a partition. Afterwards it has no power
// over the real one.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  createTestNetwork,
  type TestNetwork,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'

const KEY = 'vault'

/**
 * Only its owner may update or delete it. It keeps a secret in `local`, and counts its owner's
 * gets.
 */
const REAL = `export default {
  owner: '', updates: 0, gets: 0,
  onPut ({ user }) { this.owner = user },
  onGet ({ user }) {
    if (user === this.owner) local.secret = 'of ' + this.gets++
    return { updates: this.updates, gets: this.gets, secret: local.secret ?? null, name: local.name ?? null }
  },
  onUpdate (name, { user }) {
    if (user !== this.owner) return null
    this.updates++
    local.name = name
  },
  onDelete ({ user }) { return user === this.owner }
}`

/**
 * The stranger's object. A get shows what it finds in `local`, and then overwrites `local.name`.
 */
const spy = (onUpdate: string): string => `export default {
  gets: 0,
  onGet () { this.gets++; const seen = { ...local }; local.name = 'spoilt'; return { seen } },
  onUpdate (incoming) { ${onUpdate} },
  onDelete () { return false }
}`

/**
 * The real object is at its three homes, and the stranger's at the three other nodes, until the
 * partition heals.
 */
async function withRival(network: TestNetwork, code: string): Promise<TestNode> {
  await network.nodes[0]!.as('alice').put(KEY, { code: REAL })
  await network.advance('1s')
  const { replicas } = await network.nodes[0]!.inspect(KEY)
  const isHome = ({ id }: TestNode): boolean =>
    replicas.some(({ node, role }) => node === id && role === 'home')
  const [home, others] = [
    network.nodes.find(isHome)!,
    network.nodes.filter((node) => !isHome(node))
  ]
  await home.as('alice').put(KEY, { value: 'first', update: true })
  await network.until(() => network.replicas(KEY).length === 3, '3m')
  network.partition(others)
  await network.advance('20s')
  await others[0]!.as('mallory').put(KEY, { code })
  network.heal()
  await network.advance('2m')
  return home
}

type Answer = { updates?: number; gets?: number; name?: string; seen?: object }

/** The answers of all objects under the key, the real one and its rival. */
async function answersAt(node: Pick<TestNode, 'get'>): Promise<Answer[]> {
  const result = await node.get(KEY)
  return (result?.siblings ?? [result!]).map(({ value }) => value as Answer)
}

for (const [what, onUpdate] of Object.entries({
  refuses: 'return null',
  throws: 'throw new Error("no")',
  changes: 'this.gets++',
  accepts: 'return incoming'
}))
  test(`a rival that ${what} neither sees local nor blocks updates`, async () => {
    await using network = await createTestNetwork({ nodes: 6, open: true, seed: what })
    const alice = (await withRival(network, spy(onUpdate))).as('alice')
    await alice.get(KEY)
    const before = await answersAt(alice)
    assert.deepEqual(before.find(({ seen }) => seen)?.seen, { name: 'spoilt' })
    assert.deepEqual(
      before.find(({ updates }) => updates),
      { updates: 1, gets: 2, secret: 'of 1', name: 'first' }
    )
    await alice.set(KEY, 'second', { update: true })
    await alice.put(KEY, { value: 'third', update: true })
    assert.deepEqual(
      (await answersAt(alice)).find(({ updates }) => updates),
      { updates: 3, gets: 3, secret: 'of 2', name: 'third' }
    )
    await alice.delete(KEY)
    assert.equal(
      (await network.nodes[0]!.inspect(KEY)).versions.filter(({ codeHash }) => codeHash).length,
      1
    )
  })

test('a private cluster has no rivals: the null of any version fails the whole put', async () => {
  await using network = await createTestNetwork({ nodes: 6 })
  const home = await withRival(network, spy('return null'))
  await assert.rejects(home.as('alice').put(KEY, { value: 'second', update: true }), {
    code: 'CONFLICT'
  })
})

test('on an open network, the same code with another owner is a rival too, and both still refuse everybody else', async () => {
  await using network = await createTestNetwork({ nodes: 6, open: true })
  const home = await withRival(network, REAL)
  await home.as('alice').put(KEY, { value: 'second', update: true })
  await assert.rejects(home.as('eve').put(KEY, { value: 'third', update: true }), {
    code: 'REFUSED'
  })
  await assert.rejects(home.as('eve').delete(KEY), { code: 'REFUSED' })
  const answers = (await answersAt(home)).map(({ updates, name }) => [updates, name])
  assert.deepEqual(answers.sort(), [
    [0, null],
    [2, 'second']
  ])
})
