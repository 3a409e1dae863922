// The size of a stored Yjs document follows its content, and not its history. In the test network.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { createPrng } from '@halley/basics'
import { createTestNetwork } from '@halley/testing'
import * as Y from 'yjs'
import { codeWithPackages } from '../../../../../test/support/class-code.ts'
import type { Client } from '../../src/client.ts'
import { HalleyProvider } from '../../src/yjs/provider.ts'

const codeOf = (members = '') =>
  codeWithPackages(`import { comet } from 'halley-dht/object'
    import * as Y from 'yjs'
    import { YDocument } from ${JSON.stringify(join(import.meta.dirname, '../../src/yjs/document.ts'))}
    export default class Board extends YDocument {
      content() {
        const doc = this.loadDocument()
        return { text: doc.getText().toString(), shapes: doc.getMap('shapes').toJSON() }
      }
      ${members}
    }`)

const code = await codeOf()

interface Board {
  content(): unknown
  cachedShapes(): unknown
}

const contentOf = (doc: Y.Doc) => ({
  text: doc.getText().toString(),
  shapes: doc.getMap('shapes').toJSON()
})

/** Starts one node with the class `board`. Each `open` is another user of the same document. */
async function start(t: TestContext, first = code) {
  const network = await createTestNetwork({ nodes: 1, n: 1, cacheLoss: 0 })
  const node = network.nodes[0]!
  const docs: Y.Doc[] = []
  t.after(async () => {
    for (const doc of docs) doc.destroy()
    await network[Symbol.asyncDispose]()
  })
  await node.classes.deploy('board', { code: first })
  const open = (client: Pick<Client, 'room'> = node) =>
    new HalleyProvider(client, 'board', '1', docs[docs.push(new Y.Doc()) - 1]!)
  const saved = (...all: HalleyProvider[]) =>
    network.until(() => all.every((one) => one.synced && one.saved))
  const board = node.object<Board>('board', '1')
  /**
   * The class and a new reader have the writer's content, and no more than these bytes are stored.
   */
  const holds = async (writer: HalleyProvider, bytes: number) => {
    await network.advance('3m')
    const reader = open()
    await saved(reader, writer)
    assert.deepEqual(await network.ordered.logs('board/1'), [])
    assert.deepEqual(await board.content(), contentOf(writer.doc))
    assert.deepEqual(contentOf(reader.doc), contentOf(writer.doc))
    const stored = await node.ordered.rows('board/1', { limit: 1 })
    assert.ok(stored.bytes < bytes, `${stored.bytes} bytes`)
  }
  return { network, node, board, open, saved, holds }
}

const shapeOf = ({ doc }: HalleyProvider, number: number) =>
  doc.getMap('shapes').get(`${number}`) as Y.Map<number>

/** Adds 20 empty shapes. */
function draw({ doc }: HalleyProvider): void {
  for (let number = 0; number < 20; number++) doc.getMap('shapes').set(`${number}`, new Y.Map())
}

const prng = createPrng('moves')

/** Sets x and y of a random shape, `moves` times. */
function move(provider: HalleyProvider, moves: number): void {
  provider.doc.transact(() => {
    for (let left = moves; left > 0; left--) {
      const shape = shapeOf(provider, prng.below(20))
      for (const axis of 'xy') shape.set(axis, prng.below(1_000))
    }
  })
}

test('a whiteboard stays small, and keeps a move that was made offline', async (t) => {
  const cached = `cachedShapes() { return this.#cached().getMap('shapes').toJSON() }
    #cached() { return comet.cached('doc', () => this.loadDocument()) }
    protected onEdit(update: Uint8Array) { Y.applyUpdate(this.#cached(), update) }`
  const { network, board, open, saved, holds } = await start(t, await codeOf(cached))
  const [ann, bob] = [open(), open()]
  draw(ann)
  await saved(ann, bob)
  for (let x = 0; x < 10; x++) for (const axis of ['angle', 'scale']) shapeOf(ann, 0).set(axis, x)
  await network.until(() => shapeOf(bob, 0)?.get('scale') === 9)
  bob.disconnect()
  shapeOf(bob, 0).set('angle', 45)
  shapeOf(bob, 0).delete('scale')
  for (let round = 0; round < 6; round++) {
    move(ann, 1_000)
    await network.advance(600)
  }
  await network.advance('5s')
  bob.connect()
  await network.until(() => shapeOf(ann, 0).get('angle') === 45 && !shapeOf(ann, 0).has('scale'))
  await holds(bob, 50_000)
  assert.deepEqual(await board.cachedShapes(), contentOf(ann.doc).shapes)
})

/** Returns once the values of all keys with a long history have been copied. */
async function dropHistory(
  { network, saved }: Awaited<ReturnType<typeof start>>,
  writer: HalleyProvider
) {
  const { clients } = writer.doc.store
  writer.doc.transact(() => {
    for (let x = 0; x < 5_000; x++) writer.doc.getMap('other').set(`${x % 2}`, x)
  })
  await saved(writer)
  // A snapshot writes its copies under two consecutive client ids (src/yjs/overwritten.ts).
  await network.until(() => [...clients.keys()].some((id) => clients.has(id + 1)))
}

test('a move that a closed tab has left in the browser is kept, whenever it is loaded', async (t) => {
  const started = await start(t)
  const { network, board, open, saved } = started
  const [ann, closed] = [open(), open()]
  const shapes = ann.doc.getMap('shapes')
  for (let x = 0; x < 10; x++)
    for (const key of ['late', 'shared', 'newer', 'gone', 'deleted', 'type']) shapes.set(key, x)
  await network.until(() => closed.doc.getMap('shapes').size === 6)
  closed.disconnect()
  const before = Y.encodeStateAsUpdate(closed.doc)
  /** The state of an offline tab that has set this key, before the history was dropped. */
  const moved = (key: string) => {
    const tab = new Y.Doc()
    Y.applyUpdate(tab, before)
    tab.getMap('shapes').set(key, 'moved')
    return Y.encodeStateAsUpdate(tab)
  }
  closed.doc.getMap('shapes').delete('deleted')
  closed.doc.getMap('shapes').set('type', new Y.Text('lost'))
  await dropHistory(started, ann)
  // As y-indexeddb does it.
  const load = ({ doc }: HalleyProvider, ...updates: Uint8Array[]) =>
    doc.transact(() => {
      for (const update of updates) Y.applyUpdate(doc, update)
    }, 'storage')

  // Another tab has put the copies into the same database.
  const early = open()
  const errors: unknown[] = []
  early.on('error', ({ code }) => errors.push(code))
  load(
    early,
    moved('shared'),
    moved('gone'),
    Y.encodeStateAsUpdate(closed.doc),
    Y.encodeStateAsUpdate(ann.doc)
  )
  early.doc.getMap('shapes').delete('gone')
  shapes.set('newer', 'stays')
  const late = open()
  await saved(ann, early, late)
  load(late, moved('late'), moved('newer'))
  await saved(late)
  // A plain value from the offline tab is kept, unless the key was changed later. Its Y.Text is
  // lost, with an error, so `type` keeps Ann's last value.
  assert.deepEqual(await board.content(), {
    text: '',
    shapes: { late: 'moved', shared: 'moved', newer: 'stays', type: 9 }
  })
  assert.deepEqual(errors, ['EDIT_LOST'])
})

test('a move does not count as saved while the copy that displaces it is being read', async (t) => {
  const started = await start(t)
  const { network, node, board, open, saved } = started
  let parts: PromiseWithResolvers<void> | undefined
  const room = (...args: Parameters<Client['room']>) => {
    const real = node.room(...args)
    const methods = real.call as Record<string, (...args: unknown[]) => unknown>
    const callOf =
      (_: unknown, method: string) =>
      async (...args: unknown[]) => {
        if (method === 'yjsPart') await parts?.promise
        return methods[method]?.(...args)
      }
    return Object.assign(real, { call: new Proxy({}, { get: callOf }) })
  }
  const [ann, slow] = [open(), open({ room } as Pick<Client, 'room'>)]
  ann.doc.getMap('other').set('picture', new Uint8Array(40_000))
  for (let x = 0; x < 10; x++) for (const key of 'xy') ann.doc.getMap('shapes').set(key, x)
  await network.until(() => slow.doc.getMap('shapes').size === 2)
  parts = Promise.withResolvers()
  await dropHistory(started, ann)
  slow.doc.getMap('shapes').set('x', 'moved')
  await network.advance('5s')
  assert.equal(slow.saved, false)
  parts.resolve()
  await saved(slow)
  assert.deepEqual(await board.content(), { text: '', shapes: { x: 'moved', y: 9 } })
})

test('a stored whiteboard with a long log and no snapshot becomes small when it is opened', async (t) => {
  // The first version of the class never compacts. The second one's onUpgrade then gives the log
  // the state that an earlier release has left after giving up its snapshot.
  const givingUp = `onTimer(tick) { if (tick.name === 'no such timer') super.onTimer(tick) }`
  const asStored = `onUpgrade(previous) {
    const { deleted, ...log } = previous['#yjs']
    return { '#yjs': { ...log, isDue: false, fresh: 0, compacted: log.head, snapshotBytes: log.bytes } }
  }`
  const { network, node, open, saved, holds } = await start(t, await codeOf(givingUp))
  const [ann, bob] = [open(), open()]
  draw(ann)
  await saved(ann, bob)
  await network.until(() => bob.doc.getMap('shapes').size === 20)
  for (const key of ['plain', 'later a type'])
    for (let x = 0; x < 10; x++) ann.doc.getMap('shapes').set(key, x)
  for (let round = 0; round < 20; round++) {
    // Bob is away for more moves than one event can fold.
    if (round === 2) bob.disconnect()
    for (const one of [ann, bob]) move(one, one === ann ? 800 : 20)
    await saved(ann)
  }
  ann.doc.getMap('shapes').set('later a type', new Y.Text('text'))
  bob.connect()
  await saved(ann, bob)
  await network.advance('3m')
  const before = contentOf(ann.doc)
  for (const one of [ann, bob]) one.disconnect()
  await node.classes.deploy('board', { code: await codeOf(asStored) })
  await network.advance('3m')
  assert.ok((await node.ordered.rows('board/1', { limit: 1 })).bytes > 100_000)
  ann.connect()
  await holds(ann, 5_000)
  assert.deepEqual(contentOf(ann.doc), before)
})

test('what was deleted goes, also if no event could read it', async (t) => {
  const { network, open, saved, holds } = await start(t)
  const ann = open()
  const text = ann.doc.getText()
  text.insert(0, 'Hello')
  await saved(ann)
  text.insert(2, 'é😀'.repeat(170_000))
  await saved(ann)
  await network.advance('1m')
  // The paste has 510,000 UTF-16 units. This leaves three of them at each end.
  text.delete(5, 509_994)
  await holds(ann, 1_000)

  ann.doc.getMap('shapes').set('picture', new Uint8Array(1_100_000))
  await saved(ann)
  await network.advance('1m')
  ann.doc.getMap('shapes').delete('picture')
  await holds(ann, 1_000)
})

test('a document whose onTimer would end the compaction does not compile', async () => {
  await assert.rejects(codeOf('onTimer() {}'), { code: 'CODE_INVALID', message: /super\.onTimer/ })
})
