// Tests the provider and the base class of Yjs documents: concurrent and offline edits, awareness,
// rights, snapshots and large documents. They run through a gateway, with a visitor's token. Each
// subtest has its own document.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { readObject } from '@halley/aso'
import { createPrng } from '@halley/basics'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import * as Y from 'yjs'
import { eventually, LIMIT_MS, until } from '../../../../../test/support/wait.ts'
import { fileOf } from '../../../gateway/test/served.ts'
import { type Client, createClient } from '../../src/index.ts'
import { HalleyProvider, type ProviderOptions } from '../../src/yjs/provider.ts'
import { startProxy } from '../proxy.ts'
import type Notes from './notes.ts'

const textOf = ({ doc }: HalleyProvider) => doc.getText().toString()

/** Waits until all providers are synced, have saved, and show the same text. Returns that text. */
async function agree(...providers: HalleyProvider[]): Promise<string> {
  const isSettled = () =>
    providers.every((one) => one.synced && one.saved) && new Set(providers.map(textOf)).size === 1
  await until(
    isSettled,
    () =>
      `agreement of ${providers.map((one) => [one.status, one.synced, one.saved, textOf(one).length].join(' '))}`
  )
  return textOf(providers[0] as HalleyProvider)
}

/** Appends the text one character at a time, and waits until each is saved. */
async function type(provider: HalleyProvider, text: string): Promise<void> {
  for (const character of text) {
    provider.doc.getText().insert(provider.doc.getText().length, character)
    await until(() => provider.saved)
  }
}

test('Yjs documents', async (t) => {
  const node = await createNode({
    n: 1,
    r: 1,
    w: 1,
    workers: 0,
    tuning: { orderedGroups: 1, requestTimeoutMs: LIMIT_MS }
  })
  const gateway = await startGateway(node, {
    host: '127.0.0.1',
    port: 0,
    onNotice: () => {},
    tokens: await fileOf(t, 'call:notes,shared page')
  })
  t.after(() => gateway.stop().then(() => node.stop()))
  await node.classes.deploy('notes', {
    code: await readObject(new URL('notes.ts', import.meta.url))
  })
  const connect = (t: TestContext, nodes = gateway.url) => {
    const client = createClient({ nodes, token: 'page', timeoutMs: LIMIT_MS })
    t.after(() => client.close())
    return client
  }
  type Options = ProviderOptions & { client?: Pick<Client, 'room'>; doc?: Y.Doc; name?: string }
  const open = (
    t: TestContext,
    { client = connect(t), doc = new Y.Doc(), name = 'notes', ...options }: Options = {}
  ) => {
    const provider = new HalleyProvider(client, name, t.name, doc, options)
    const errors: unknown[] = []
    provider.on('error', ({ code }) => errors.push(code))
    t.after(() => doc.destroy())
    return Object.assign(provider, { errors })
  }
  const stored = (t: TestContext) => node.ordered.rows(`notes/${t.name}`, { limit: 1 })
  const notes = (t: TestContext) => node.object<Notes>('notes', t.name)

  await t.test('offline edits merge, and events tell the state', async (t) => {
    const [ann, bob] = [open(t), open(t, { client: node })]
    const events: unknown[] = []
    ann.on('status', ({ status }) => events.push(status))
    ann.on('synced', (isSynced) => events.push(isSynced))
    ann.doc.getText().insert(0, 'milk and tea')
    assert.equal(await agree(ann, bob), 'milk and tea')
    ann.disconnect()
    ann.doc.getText().delete(4, 4)
    await type(bob, '!')
    assert.equal(ann.saved, false)
    ann.connect()
    await notes(t).sign(' Cy')
    await until(() => textOf(bob) === 'milk tea! Cy')
    await agree(ann, bob)
    assert.deepEqual(events, [
      'connected',
      true,
      false,
      'disconnected',
      'connecting',
      'connected',
      true
    ])

    // A copy from the browser's storage sends only what is new, which may be a deletion alone.
    const copyOf = () => {
      const doc = new Y.Doc()
      Y.applyUpdate(doc, Y.encodeStateAsUpdate(ann.doc))
      return doc
    }
    const { count } = await stored(t)
    await agree(open(t, { doc: copyOf() }))
    assert.equal((await stored(t)).count, count)
    const doc = copyOf()
    doc.getText().delete(0, 5)
    assert.equal(await agree(open(t, { doc }), bob), 'tea! Cy')

    ann.doc.getText().insert(0, 'green ')
    await agree(ann, bob)
    ann.doc.getText().insert(0, 'hot ')
    ann.destroy()
    await until(() => textOf(bob) === 'hot green tea! Cy')
  })

  await t.test('random edits survive lost sockets and lost events', async (t) => {
    const [proxy, prng] = [await startProxy(t, gateway.url), createPrng('yjs')]
    // A client that drops every third event while `isLossy`.
    const lossy: Pick<Client, 'room'> = {
      room: (name, id, options) => {
        const room = node.room(name, id, options)
        const on = room.on.bind(room)
        let count = 0
        // The last event has to arrive, because nothing else shows that there was one.
        room.on = (event, listener) =>
          on(event, (value) => (isLossy && ++count % 3 === 0) || listener(value))
        return room
      }
    }
    let isLossy = true
    const all = [open(t, { client: connect(t, proxy.url) }), open(t, { client: lossy }), open(t)]
    const marks = Array.from({ length: 120 }, (_, at) => String.fromCodePoint(0x4e00 + at))
    for (const [at, mark] of marks.entries()) {
      const writer = prng.pick(all)
      writer.doc.getText().insert(prng.below(writer.doc.getText().length + 1), mark)
      if (at % 20 === 5) proxy.loses = at % 40 === 5 ? 'answer' : 'request'
      if (at % 3 === 0) await until(() => writer.saved)
    }
    await until(() => all.every(({ saved }) => saved))
    isLossy = false
    await notes(t).sign('.')
    await until(() => all.every((one) => textOf(one).includes('.')))
    assert.deepEqual([...(await agree(...all))].sort(), ['.', ...marks])
    assert.deepEqual(
      all.flatMap(({ errors }) => errors),
      []
    )
  })

  await t.test('awareness follows the connections', async (t) => {
    const [ann, bob] = [open(t), open(t)]
    const shows = (...states: unknown[]) =>
      eventually(async () =>
        assert.deepEqual([...bob.awareness.getStates().values()].slice(1), states)
      )
    await shows({})
    ann.awareness.setLocalStateField('user', 'Ann')
    await shows({ user: 'Ann' })
    ann.disconnect()
    await shows()
    ann.connect()
    await shows({ user: 'Ann' })
    ann.awareness.setLocalStateField('user', 'x'.repeat(5_000))
    assert.deepEqual(ann.errors, ['VALUE_TOO_LARGE'])
    ann.disconnect()
    ann.connect()
    // Bob must ignore presences that are no valid awareness, and one that claims his own client id.
    const odd = [
      7,
      { client: -1, clock: 0, state: {} },
      { client: 1, clock: 0, state: { big: 1n } }
    ]
    const mine = { client: bob.doc.clientID, clock: 99, state: null }
    for (const presence of [...odd, mine])
      await connect(t).room('notes', t.name, { presence }).ready
    ann.awareness.setLocalState({ user: 'last' })
    await shows({ user: 'last' })
    assert.deepEqual(bob.awareness.getLocalState(), {})
  })

  await t.test('the class decides who reads and writes', async (t) => {
    const [ann, reader, stranger] = [
      open(t),
      open(t, { args: ['reader'] }),
      open(t, { args: ['stranger'] })
    ]
    await type(ann, 'hi')
    await agree(ann, reader)
    reader.doc.getText().insert(0, 'x')
    await until(() => reader.errors.length + stranger.errors.length === 2)
    assert.deepEqual(
      [reader.errors, reader.saved, stranger.errors, stranger.status],
      [['READ_ONLY'], false, ['PRIVATE'], 'disconnected']
    )
    await assert.rejects(connect(t).object<Notes>('notes', t.name).yjsRead('', false), {
      code: 'JOIN_FIRST'
    })
    const { call } = connect(t).room<Notes>('notes', t.name)
    await assert.rejects(call.yjsWrite(new Uint8Array([1, 2, 3])), { code: 'UPDATE_INVALID' })
    await assert.rejects(call.yjsUpload('0'.repeat(32), 1, new Uint8Array(1)), {
      code: 'UPLOAD_UNKNOWN'
    })
    assert.equal(await notes(t).text(), 'hi')
  })

  await t.test(
    'a snapshot drops what was deleted, and a client from before it catches up',
    async (t) => {
      const [ann, bob] = [open(t), open(t)]
      await type(ann, 'a')
      await agree(ann, bob)
      bob.disconnect()
      bob.doc.getText().insert(0, 'b')
      ann.doc.getText().insert(1, 'x'.repeat(30_000))
      await agree(ann)
      ann.doc.getText().delete(1, 30_000)
      await type(ann, 'c'.repeat(200))
      await until(async () => (await stored(t)).bytes < 10_000)
      bob.connect()
      assert.equal(await agree(ann, bob, open(t)), `ba${'c'.repeat(200)}`)
    }
  )

  await t.test(
    'a document beyond what one event can read is stored, merged and read',
    async (t) => {
      const [ann, bob] = [open(t), open(t)]
      await agree(ann, bob)
      for (const length of [20_000, 200_000, 1_500_000]) {
        ann.doc.getText().insert(0, 'x'.repeat(length))
        await agree(ann, bob)
      }
      const { count } = await stored(t)
      await type(bob, 'y'.repeat(220))
      // A compaction that the large updates have made due may come in the midst of typing, and
      // leave too few keystrokes for another.
      await until(async () => (await stored(t)).count < count + 200)
      // Ann's three pastes, and Bob's 220 characters.
      assert.equal((await agree(ann, bob, open(t))).length, 1_720_220)
      await assert.rejects(notes(t).text(), { code: 'DOCUMENT_TOO_LARGE' })
    }
  )

  await t.test('a client gives a deleted document what it has', async (t) => {
    const ann = open(t)
    await type(ann, 'abc')
    await node.ordered.delete(`notes/${t.name}`)
    await until(() => ann.status === 'disconnected')
    const bob = open(t)
    await type(bob, '12345')
    ann.connect()
    assert.equal((await agree(ann, bob)).length, 8)
  })

  await t.test('the example refuses what does not fit', async (t) => {
    const file = new URL(
      '../../../../../examples/shared-document/shared-document.ts',
      import.meta.url
    )
    await node.classes.deploy('shared', { code: await readObject(file) })
    for (const [length, code] of [
      [600_000, 'DOCUMENT_FULL'],
      [1_000_000, 'UPDATE_TOO_LARGE']
    ] as const) {
      const eve = open(t, { name: 'shared' })
      eve.doc.getText().insert(0, 'x'.repeat(length))
      await until(() => eve.errors.includes(code))
    }
    assert.equal(await agree(open(t, { name: 'shared' })), '')
  })
})
