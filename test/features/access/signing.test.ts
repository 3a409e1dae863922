// Tests the option `user`, with which a node signs requests as a user of the client. The test
// network verifies the real signatures.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createUser } from '@halley/client'
import { createNode, createOperatorKey } from 'halley'
import { createTestNetwork } from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

const user = await createUser()

const code = `export default {
  writers: [],
  onPut({ user }) { this.writers.push(user) },
  onUpdate(_, { user }) { this.writers.push(user) },
  onGet({ user }) { return { reader: user, writers: this.writers } },
  onDelete({ user }) { return user === this.writers[0] }
}`

/** What the object answers to the user's get, after this many writes by the user. */
const seenAfter = (writes: number) => ({ reader: user.id, writers: Array(writes).fill(user.id) })

test('each kind of request is signed with its options, in both key spaces', async () => {
  await using network = await createTestNetwork({ open: true, nodes: 3 })
  const node = await network.join({ visitor: true })
  const asOwner = { owned: true, ownerKey: createOperatorKey().privateKey }
  for (const space of [node, node.ordered]) {
    const { context } = await space.put('k', { code, ttl: '1h', user, ...asOwner })
    await space.put('k', { value: new Map([[1, 2]]), ifMatch: context, user, update: true })
    await space.set('k', 1, { ttl: 'keep', update: true, user })
    assert.deepEqual((await space.get('k', { payload: 1, user })).value, seenAfter(3))
    await assert.rejects(space.delete('k', { user: await createUser() }), { code: 'REFUSED' })
    assert.equal((await space.delete('k', { user })).found, true)
  }
  await node.deploy('new', { code, user })
  await node.put('new', { value: 1, w: 3, user, update: true })
  assert.deepEqual((await node.get('new', { user })).value, seenAfter(2))
})

test('equal writes each take effect, unless they share an idempotency key and its scope', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const node = network.nodes[0]!
  await node.put('k', { code, user })
  const once = { idempotencyKey: 'once' }
  for (const options of [{}, {}, once, once, { ...once, idempotencyScope: 'other' }])
    await node.put('k', { value: 1, user, ...options, update: true })
  // The put of the code, and five updates, of which the second with `once` is a repeat.
  assert.deepEqual((await node.get('k', { user })).value, seenAfter(5))
})

test('a watch outlasts its first signature', async () => {
  await using network = await createTestNetwork({ open: true, nodes: 3 })
  const node = await network.join({ visitor: true })
  for (const space of [node, node.ordered]) {
    await space.put('k', { code, user })
    await using changes = space.watch('k', { user })
    assert.deepEqual((await changes.next()).value?.value, seenAfter(1))
    // By now, the signature with which the watch began has expired.
    await network.advance('6m')
    await space.put('k', { value: 1, user, update: true })
    assert.deepEqual((await changes.next()).value?.value, seenAfter(2))
  }
})

test('a user may come from a key file or from JSON, and anything else is refused', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const node = network.nodes[0]!
  await node.put('who', { code: 'export default { onGet: ({ user }) => user ?? null }' })
  const who = async (options: object) => (await node.get('who', options)).value
  const { privateKey, publicKey } = createOperatorKey()
  const saved = `\ufeff${privateKey.replaceAll('\n', '\r\n')}`
  assert.equal(await who({ user: await createUser(saved) }), publicKey)
  assert.equal(await who({ user: await createUser(`${user.secret}\r\n`) }), user.id)
  assert.equal(await who({ user: JSON.parse(JSON.stringify(user)) }), user.id)
  assert.equal(await who({ user: false }), null)
  for (const wrong of ['ann', '', null, user.secret, createUser(), { ...user, id: publicKey }])
    await assert.rejects(who({ user: wrong }), {
      code: 'REQUEST_INVALID',
      message: /await createUser/
    })
  await assert.rejects(who({ user, actAs: { user: 'ann' } }), /one user/)
  await assert.rejects(node.import('who', [], { user } as object), /no option "user"/)
})

const DESK = `import { comet, indexes, Room } from 'halley-dht/object'
export default class Desk extends Room {
  static indexes = indexes({ busiest: { key: ['turns'] } })
  static async who() { return comet.caller.user }
  turns = 0
  who() { return comet.caller.user }
  turn() { return [++this.turns, comet.caller.user] }
}`

test('calls, their watches, queries and rooms have the user', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const node = network.nodes[0]!
  await node.classes.deploy('desk', { code: await classCode(DESK) })
  const desk = node.object('desk', 'a', { user })
  const turns = [1, 2, 3]
  assert.deepEqual(
    await Promise.all(turns.map(() => desk.turn!())),
    turns.map((turn) => [turn, user.id])
  )
  await using results = node.classes.watch('desk', 'a', 'who', [], { user })
  assert.equal((await results.next()).value?.value, user.id)
  assert.equal(await node.queries('desk', { user }).who!(), user.id)
  const room = node.room('desk', 'a', { user })
  await room.ready
  assert.equal(await room.call.who!(), user.id)
})

test('a workflow admits a visitor by its user', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const node = network.nodes[0]!
  const source = `export default async function job() { return 'done' }
    export function allow({ caller }) { return caller.user === '${user.id}' }`
  await node.classes.deploy('job', { code: await classCode(source) })
  await assert.rejects(node.workflow('job', 'a', { isVisitor: true }).start(), /allow/)
  const run = node.workflow('job', 'a', { isVisitor: true, user })
  await run.start()
  assert.equal(await run.result(), 'done')
})

test('a real visiting node signs for the cluster that it has joined', async (t) => {
  const quorum = { n: 1, r: 1, w: 1 }
  const home = await createNode(quorum)
  t.after(() => home.stop())
  const node = await createNode({ ...quorum, bootstrap: home.addresses(), visitor: true })
  t.after(() => node.stop())
  await node.put('k', { code, user })
  await using changes = node.watch('k', { user })
  assert.deepEqual((await changes.next()).value?.value, seenAfter(1))
  await node.put('k', { value: 1, user, update: true })
  assert.deepEqual((await changes.next()).value?.value, seenAfter(2))
})
