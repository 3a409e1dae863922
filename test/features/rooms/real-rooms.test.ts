// Rooms on real nodes: the wire between them, users whose JWT ends, and a peer that lies.
import '../../support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { readObject } from '@halley/aso'
import { encodeValue } from '@halley/model'
import { decodePacket, encodePackets, type GroupMessage } from '@halley/order'
import { type CreateNodeOptions, createNode, type HalleyNode, type RoomUpdate } from 'halley'
import type Board from '../../support/board.ts'
import { IdentityProvider, inSeconds } from '../../support/identity-provider.ts'
import { type ModifiedNode, startModifiedNodes } from '../../support/modified-nodes.ts'
import { until } from '../../support/wait.ts'

const code = await readObject(`${import.meta.dirname}/../../support/board.ts`)

/** Of a JWT, in seconds. The joins must be over by then, also on a slow machine. */
const LIFETIME = 8

async function startAlone(t: TestContext, options: CreateNodeOptions = {}): Promise<HalleyNode> {
  const node = await createNode({ n: 1, r: 1, w: 1, ...options })
  t.after(() => node.stop())
  await node.classes.deploy('board', { code })
  return node
}

test('a connection ends with its JWT, unless it is renewed for the same user', async (t) => {
  await using provider = await IdentityProvider.start()
  const node = await startAlone(t, provider.options)
  await assert.rejects(node.room('board', 'b', { jwt: 'forged' }).ready, { code: 'JWT_INVALID' })
  const jwt = await provider.sign('ann', { exp: inSeconds(LIFETIME) })
  const heard: RoomUpdate[] = []
  const renewed = node.classes.join('board', 'b', { jwt }, (update) => heard.push(update))
  await assert.rejects(renewed.renew(await provider.sign('bob')), { code: 'JWT_INVALID' })
  await renewed.renew(await provider.sign('ann'))
  const expiring = node.room<Board>('board', 'b', { jwt })
  await expiring.ready
  const id = expiring.id as string
  await until(() => expiring.status === 'left')
  assert.equal(expiring.error?.code, 'JWT_EXPIRED')
  assert.deepEqual(await node.object<Board>('board', 'b').history(), {
    [renewed.id]: [],
    [id]: ['expired']
  })
  renewed.emit('ping', [1])
  await until(() => JSON.stringify(heard.at(-1)).includes('#ann","value":1'))
  await renewed.renew(await provider.sign('ann', { role: 'guest' }))
  await until(() => JSON.stringify(heard.at(-1)).includes('expired'))
})

test('the metrics count a room, and moves change nothing that is stored', async (t) => {
  const node = await startAlone(t)
  const [ann, bob] = [node.room<Board>('board', 'b'), node.room<Board>('board', 'b')]
  await Promise.all([ann.call.say('hello'), bob.ready])
  const before = node.status().counters
  for (let x = 1; x <= 20; x++) {
    ann.setPresence({ x })
    await until(() => bob.peers[0]?.presence?.x === x)
  }
  const { counters, load } = node.status()
  assert.deepEqual(
    [counters.orderedChanges, counters.invocations],
    [before.orderedChanges, before.invocations]
  )
  // The three broadcasts are the two welcomes and "hello".
  assert.deepEqual([counters.roomJoins, counters.roomBroadcasts, load.roomConnections], [2, 3, 2])
  await ann.leave()
  await node.stop()
  await until(() => bob.status === 'left')
  assert.equal(bob.error?.code, 'STOPPING')
})

test('a long call reaches its room from a worker', async (t) => {
  const room = (await startAlone(t, { secrets: ['x'.repeat(40)] })).room<Board>('board', 'b')
  const heard = new Promise((resolve) => room.on('ping', resolve))
  await room.call.ponder()
  assert.deepEqual(await heard, { from: room.id, user: null, value: [1, 50_000] })
})

test('a node can neither speak for the connections of another, nor harm a room with values that are none', async (t) => {
  const nodes = await startModifiedNodes(3)
  t.after(() => Promise.all(nodes.map(({ node }) => node.stop())))
  const [honest, liar] = nodes as [ModifiedNode, ModifiedNode]
  await honest.node.classes.deploy('board', { code })
  // The messages of a leader to itself cannot be rewritten.
  const ledElsewhere = async (id: string) =>
    (await honest.node.classes.call('board', id, 'present')).coordinator !== liar.node.id
  let number = 0
  await until(() => ledElsewhere(`b${++number}`))
  const join = ({ node }: ModifiedNode) =>
    node.room<Board>('board', `b${number}`, { presence: { x: 0 } })
  const [ann, bob, eve] = [join(honest), join(honest), join(liar)]
  await until(() => bob.peers.length === 2)

  let lies = 0
  // Rewrites the liar's presence updates. They claim that Ann has moved and left, and give the
  // liar's own connection a presence that cannot be decoded. One copy also claims to be from Ann's
  // gateway.
  const lie = (message: GroupMessage): GroupMessage[] => {
    if (message.type !== 'ask' || message.query.kind !== 'announce') return [message]
    const { query } = message
    const [own] = query.values
    if (own === undefined) return [message]
    const victim = { key: own.key, id: ann.id as string }
    const values = [
      { ...victim, presence: encodeValue({ x: -1 }) },
      { ...own, presence: Uint8Array.of(0xff) }
    ]
    const forged = { ...query, values, leaves: [{ ...victim, reason: 'left' } as const] }
    lies++
    return [
      { ...message, id: 1, query: { ...forged, gateway: honest.node.id } },
      { ...message, query: forged }
    ]
  }
  liar.rewrite = (message) => {
    const packet = message.type === 'ordered' ? decodePacket(message.body) : undefined
    const [body] = packet
      ? encodePackets({ ...packet, messages: packet.messages.flatMap(lie) })
      : []
    return body === undefined ? message : { type: 'ordered', id: 0, body }
  }
  const presenceOf = (id: string | undefined) => bob.peers.find((peer) => peer.id === id)?.presence
  let x = 0
  await until(() => {
    eve.setPresence({ x: ++x })
    return lies > 0 && presenceOf(eve.id) === null
  })
  const said = new Promise((resolve) => eve.on('said', resolve))
  await ann.call.say('still here')
  assert.deepEqual(await said, { number: 1, text: 'still here' })
  assert.deepEqual(
    [presenceOf(ann.id), (await ann.call.history())[ann.id as string]],
    [{ x: 0 }, []]
  )
})
