// Runs the classes that the manual shows.
import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { stripTypeScriptTypes } from 'node:module'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { createTestNetwork } from 'halley-dht/testing'
import * as Y from 'yjs'
import { classCode, codeWithPackages } from '../../support/class-code.ts'
import { pageOf, sectionWith } from './blocks.ts'

test('the class of the page on classes gives a seat to one of five callers', async () => {
  const { text } = pageOf('docs/build/classes.md').blocks.find(({ language }) => language === 'ts')!
  await using network = await createTestNetwork({ story: false })
  await network.nodes[0]!.classes.deploy('seats', { code: await classCode(text) })
  const booked = network.nodes.map(({ classes }) =>
    classes.call('seats', 'concert-7', 'book', [12])
  )
  const refused = (await Promise.allSettled(booked)).flatMap((one) =>
    'reason' in one ? one.reason.code : []
  )
  assert.deepEqual(refused, Array(4).fill('SEAT_TAKEN'))
})

test('the notebook of the page on caches keeps the edits that it accepts and no others, however many there are', async () => {
  const { text } = pageOf('docs/build/rows.md').blocks.find(({ text }) =>
    text.includes('class Notebook ')
  )!
  const codeOf = (source: string) =>
    classCode(source.replace("'yjs'", JSON.stringify(fileURLToPath(import.meta.resolve('yjs')))))
  const code = await codeOf(text)
  await using network = await createTestNetwork({ nodes: 1, n: 1, story: false, cacheLoss: 0.01 })
  const { classes } = network.nodes[0]!
  await classes.deploy('notebook', { code })
  const type = (doc: Y.Doc, typed: string) => {
    const before = Y.encodeStateVector(doc)
    doc.getText().insert(doc.getText().length, typed)
    return classes.call('notebook', 'n', 'edit', [Y.encodeStateAsUpdate(doc, before)])
  }
  const doc = new Y.Doc()
  for (const typed of ['x'.repeat(50_000), ...'typed']) await type(doc, typed)
  await assert.rejects(type(new Y.Doc(), 'y'.repeat(50_000)), { code: 'TOO_LONG' })
  // More bytes than one call can read, and more updates than are kept.
  for (let round = 0; round < 24; round++) {
    await type(doc, 'z'.repeat(45_000))
    const before = Y.encodeStateVector(doc)
    doc.getText().delete(50_005, 45_000)
    await classes.call('notebook', 'n', 'edit', [Y.encodeStateAsUpdate(doc, before)])
  }
  await type(doc, 'z'.repeat(49_480))
  for (const typed of '!'.repeat(515)) await type(doc, typed)
  // A deploy drops the cache.
  await classes.deploy('notebook', {
    code: await codeOf(text.replace('text() {', 'other() {}\n  text() {'))
  })
  assert.equal(doc.getText().length, 100_000)
  assert.ok((await classes.call('notebook', 'n', 'text', [])).value === doc.getText().toString())
})

const classOn = (path: string) =>
  classCode(pageOf(path).blocks.find(({ language }) => language === 'ts')!.text)

test('the leaderboard of the page on indexes stays current', async () => {
  await using network = await createTestNetwork({ nodes: 3, story: false })
  const { classes } = network.nodes[0]!
  await classes.deploy('player', { code: await classOn('docs/build/indexes.md') })
  await using top = classes.watchQuery('player', 'top')
  assert.deepEqual((await top.next()).value, { value: [] })
  await classes.call('player', 'p1', 'win', ['Ann', 9])
  assert.deepEqual((await top.next()).value, { value: [{ name: 'Ann', score: 9 }] })
})

test('the auction of the page on timers closes ten minutes after the last bid', async () => {
  await using network = await createTestNetwork({ nodes: 1, n: 1, r: 1, w: 1, story: false })
  const { classes } = network.nodes[0]!
  await classes.deploy('auction', { code: await classOn('docs/build/timers.md') })
  for (const amount of [1, 2, 3]) {
    await classes.call('auction', 'vase', 'bid', [amount])
    await network.advance('9m')
  }
  await network.advance('2m')
  assert.deepEqual((await classes.call('auction', 'vase', 'status', [])).value, {
    highest: 3,
    closed: true
  })
})

test('the tags of the page on consistency are added on each side that has a quorum of nodes', async () => {
  await using network = await createTestNetwork({ nodes: 5, story: false })
  const { nodes } = network
  await nodes[0]!.classes.deploy('tags', { code: await classOn('docs/start/consistency.md') })
  await nodes[0]!.classes.call('tags', 'a', 'add', ['tag 0'])
  await network.advance('5s')
  const holders = network.replicas('tags/a').map(({ node }) => node)
  const [here, there, alone] = nodes.filter(({ id }) => holders.includes(id))
  network.partition([here!, nodes.find(({ id }) => !holders.includes(id))!])
  network.partition([alone!])
  await network.advance('30s')
  await Promise.all(
    [here!, there!].map(({ classes }, at) => classes.call('tags', 'a', 'add', [`tag ${at + 1}`]))
  )
  await assert.rejects(alone!.classes.call('tags', 'a', 'add', ['lost']), {
    code: 'READ_QUORUM_UNMET'
  })
  network.heal()
  await network.advance('2m')
  const states = network
    .replicas('tags/a')
    .flatMap(({ versions }) => versions.map(({ state }) => state))
  assert.deepEqual(states, Array(3).fill({ tags: new Set(['tag 0', 'tag 1', 'tag 2']) }))
})

test('the profile of the page on new versions keeps its name through two upgrades', async () => {
  await using network = await createTestNetwork({ nodes: 1, n: 1, r: 1, w: 1, story: false })
  const { classes } = network.nodes[0]!
  const first =
    "export default class Profile { name = ''; rename(name: string) { this.name = name } }"
  await classes.deploy('profile', { code: await classCode(first) })
  await classes.call('profile', 'ann', 'rename', ['Ann'])
  const { text } = pageOf('docs/build/deploying.md').blocks.find(
    ({ language }) => language === 'ts'
  )!
  for (const method of ['second', 'third']) {
    const source = text.replace(/}\n$/, `${method}() { return { ...this } }\n}`)
    await classes.deploy('profile', { code: await classCode(source) })
    assert.deepEqual((await classes.call('profile', 'ann', method, [])).value, {
      displayName: 'Ann'
    })
  }
})

test('the seat of the page on Durable Objects is freed after ten minutes, unless it is confirmed', async () => {
  const [source, calls] = sectionWith(
    pageOf('docs/start/durable-objects.md'),
    'export default class Seat '
  )
  await using network = await createTestNetwork({ nodes: 1, n: 1, r: 1, w: 1, story: false })
  const node = network.nodes[0]!
  await node.classes.deploy('seat', { code: await classCode(source!.text) })
  const call = (id: string, method: string, ...args: string[]) =>
    node.classes.call('seat', id, method, args)
  const holderOf = async (id: string) => (await call(id, 'holder')).value

  const program = stripTypeScriptTypes(`export default async (client) => {\n${calls!.text}}`)
  const { default: holdAndConfirm } = await import(
    `data:text/javascript,${encodeURIComponent(program)}`
  )
  await holdAndConfirm(node)
  await call('other', 'hold', 'ben')
  await assert.rejects(call('other', 'hold', 'cat'), { code: 'SEAT_TAKEN' })
  await assert.rejects(call('other', 'confirm', 'cat'), { code: 'NOT_HELD' })

  await network.advance('9m')
  assert.equal(await holderOf('other'), 'ben')
  await network.advance('2m')
  assert.deepEqual([await holderOf('concert-7-12'), await holderOf('other')], ['ann', null])
})

test('the board of the page on rooms does what the page says of it', async () => {
  await using network = await createTestNetwork({ nodes: 3, story: false })
  await network.nodes[0]!.classes.deploy('board', { code: await classOn('docs/build/rooms.md') })
  const { text } = pageOf('docs/build/rooms.md').blocks.at(-1)!
  const body = stripTypeScriptTypes(`async function shown() {${text}\nreturn [ada, bob] }`)
  const [ada, bob] = await new Function('network', 'assert', `${body}\nreturn shown()`)(
    network,
    assert
  )
  await assert.rejects(network.nodes[2]!.room('board', 'plans', { args: ['Bob'] }).ready, {
    code: 'NAME_TAKEN'
  })
  const heard: unknown[] = []
  for (const event of ['drawn', 'waved']) bob.on(event, (value: unknown) => heard.push(value))
  await ada.call.draw([0, 5])
  for (const room of [ada, bob]) room.emit.wave()
  await network.advance(100)
  assert.deepEqual(heard, [{ number: 1, line: [0, 5] }, { name: 'Ada' }])
})

test('the game loop of the page on rooms ticks while somebody plays, and no longer', async () => {
  const { text } = pageOf('docs/build/rooms.md').blocks.find(({ text }) =>
    text.includes('class Game ')
  )!
  await using network = await createTestNetwork({ nodes: 1, n: 1, r: 1, w: 1, story: false })
  const node = network.nodes[0]!
  await node.classes.deploy('game', { code: await classCode(text) })
  const game = node.room('game', 'first', {})
  const heard: unknown[] = []
  game.on('ticked', (tick: unknown) => heard.push(tick))
  await game.ready
  await network.advance(1_000)
  assert.deepEqual(heard.slice(0, 8), [1, 2, 3, 4, 5, 6, 7, 8])
  await game.leave()
  const time = async () => (await node.classes.call('game', 'first', 'time', [])).value
  const atLeaving = await time()
  await network.advance(1_000)
  assert.equal(await time(), atLeaving)
})

test('only an admin sets the secret of the billing class, and no webhook passes before that', async () => {
  const [billing] = sectionWith(pageOf('docs/build/classes.md'), 'class Billing ')
  await using network = await createTestNetwork({ nodes: 1, n: 1, r: 1, w: 1, story: false })
  const node = network.nodes[0]!
  await node.classes.deploy('billing', { code: await codeWithPackages(billing!.text) })
  const statusOf = async (secret: string) => {
    const body = JSON.stringify({ type: 'customer.created' })
    const time = Math.floor(network.time / 1000)
    const digest = createHmac('sha256', secret).update(`${time}.${body}`).digest('hex')
    const headers = { 'stripe-signature': `t=${time},v1=${digest}` }
    const request = new Request('https://shop.example/v1/http/billing/main', {
      method: 'POST',
      headers,
      body
    })
    return (await node.classes.fetch('billing', 'main', request)).status
  }
  const configure = (role: string, secret: string) =>
    node.as('ann', { role }).object('billing', 'main').configure!(secret)

  await assert.rejects(statusOf(''), { code: 'NOT_CONFIGURED' })
  await assert.rejects(configure('guest', 'guessed'), { code: 'ADMINS_ONLY' })
  await configure('admin', 'ours')
  assert.equal(await statusOf('ours'), 200)
  await assert.rejects(statusOf('guessed'), /No signatures found/)
})
