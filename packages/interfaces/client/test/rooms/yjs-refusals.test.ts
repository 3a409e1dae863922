// A provider whose edit or join has failed works again by itself when the cause has gone. In the
// test network.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { RETRIES } from '@halley/model/retries'
import { createTestNetwork } from '@halley/testing'
import * as Y from 'yjs'
import { codeWithPackages } from '../../../../../test/support/class-code.ts'
import { until } from '../../../../../test/support/wait.ts'
import { type Client, HalleyError } from '../../src/index.ts'
import { HalleyProvider } from '../../src/yjs/provider.ts'

interface Rules {
  allowed: number
  joins: boolean
  writes: boolean
}

/**
 * A document whose rules a test can change. It refuses an update of more than `allowed` bytes, and
 * the word "darn".
 */
const code = await codeWithPackages(`import { Refusal } from 'halley-dht/object'
  import { YDocument } from ${JSON.stringify(join(import.meta.dirname, '../../src/yjs/document.ts'))}
  export default class Notes extends YDocument {
    rules = { allowed: 100_000, joins: true, writes: true }
    change(rules: object) { Object.assign(this.rules, rules) }
    text() { return this.loadDocument().getText().toString() }
    onJoin() { if (!this.rules.joins) throw new Refusal('PRIVATE') }
    protected canWrite() { return this.rules.writes }
    protected onEdit(update: Uint8Array) {
      if (update.length > this.rules.allowed) throw new Refusal('FULL')
      if (new TextDecoder().decode(update).includes('darn')) throw new Refusal('RUDE')
    }
  }`)

test('a provider recovers', async (t) => {
  await using network = await createTestNetwork({ nodes: 1, n: 1 })
  const node = network.nodes[0]!
  await node.classes.deploy('notes', { code })
  /** The provider's pauses take real time. */
  const wait = (condition: () => boolean) => until(() => network.advance(20).then(condition))

  /**
   * Opens a document as a web page would. The result records the provider's `calls`, the bytes that
   * it has `sent`, and its `errors`. `saves` waits until all is saved, and checks the stored text.
   */
  function open(id: string) {
    const page = {
      sent: 0,
      calls: [] as string[],
      /** May fail a call in place of the node. */
      before: (_method: string): void => {},
      errors: [] as unknown[]
    }
    const client: Pick<Client, 'room'> = {
      room: (name, id, options) => {
        const room = node.room(name, id, options)
        const methods = room.call as Record<string, (...args: unknown[]) => Promise<unknown>>
        const callOf =
          (_: object, method: string) =>
          async (...args: unknown[]) => {
            page.calls.push(method)
            page.before(method)
            for (const arg of args) if (arg instanceof Uint8Array) page.sent += arg.length
            return methods[method]?.(...args)
          }
        return Object.assign(room, { call: new Proxy({}, { get: callOf }) })
      }
    }
    const doc = new Y.Doc()
    const provider = new HalleyProvider(client, 'notes', id, doc)
    provider.on('error', ({ code }) => page.errors.push(code))
    const notes = node.object<{ change(rules: Partial<Rules>): void; text(): string }>('notes', id)
    const saves = async (text: string) => {
      await wait(() => provider.synced && provider.saved)
      assert.equal(await notes.text(), text)
    }
    return Object.assign(page, {
      provider,
      text: doc.getText(),
      notes,
      saves,
      [Symbol.dispose]: () => doc.destroy()
    })
  }

  for (const [length, refusal] of [
    [20_000, 'FULL'],
    [200_000, 'FULL'],
    [26_000_000, 'UPDATE_TOO_LARGE']
  ] as const)
    await t.test(
      `from a paste of ${length} characters that is undone, and is not sent again`,
      async (t) => {
        using ann = open(t.name)
        await ann.notes.change({ allowed: 10_000 })
        const undoing = new Y.UndoManager(ann.text, { trackedOrigins: new Set(['paste']) })
        ann.text.insert(0, 'Hi')
        await ann.saves('Hi')
        ann.provider.doc.transact(() => ann.text.insert(1, 'x'.repeat(length)), 'paste')
        await wait(() => ann.errors.length > 0)
        ann.sent = 0
        for (const letter of 'cba') ann.text.insert(0, letter)
        await network.advance(100)
        assert.equal(ann.provider.saved, false)
        undoing.undo()
        await ann.saves('abcHi')
        assert.deepEqual(ann.errors, [refusal])
        assert.ok(ann.sent < 200, `${ann.sent} bytes`)
      }
    )

  await t.test('from a paste that is deleted before its refusal, and from a word', async (t) => {
    using ann = open(t.name)
    ann.text.insert(0, 'Oh')
    await ann.saves('Oh')
    ann.text.insert(2, 'x'.repeat(200_000))
    ann.text.delete(2, 200_000)
    await ann.saves('Oh')
    ann.text.insert(2, ' darn it')
    await wait(() => ann.errors.length > 0)
    ann.text.delete(2, 5)
    await ann.saves('Oh it')
    assert.deepEqual(ann.errors, ['RUDE'])
  })

  await t.test('when the class has room for a paste, which it has kept', async (t) => {
    using ann = open(t.name)
    ann.text.insert(0, 'x'.repeat(200_000))
    await wait(() => ann.errors.length > 0)
    ann.sent = 0
    await ann.notes.change({ allowed: 300_000 })
    await ann.saves('x'.repeat(200_000))
    assert.equal(ann.sent, 0)
  })

  await t.test('when it may join, and when it may write', async (t) => {
    await node
      .object<{ change(rules: Partial<Rules>): void }>('notes', t.name)
      .change({ joins: false })
    using ann = open(t.name)
    const rights: boolean[] = []
    ann.provider.on('canWrite', (canWrite) => rights.push(canWrite))
    ann.text.insert(0, 'a')
    await wait(() => ann.errors.length > 0)
    assert.deepEqual(
      [ann.provider.status, ann.provider.room, ann.provider.saved],
      ['disconnected', undefined, false]
    )
    await ann.notes.change({ joins: true })
    await ann.saves('a')
    await ann.notes.change({ writes: false })
    await wait(() => ann.provider.canWrite === false)
    ann.text.insert(1, 'b')
    await wait(() => ann.errors.length > 1)
    assert.equal(ann.provider.saved, false)
    await ann.notes.change({ writes: true })
    await ann.saves('ab')
    assert.deepEqual(
      [ann.errors, rights],
      [
        ['PRIVATE', 'READ_ONLY'],
        [false, true, false, true]
      ]
    )
  })

  await t.test('from every error of a read and of an edit, without another keystroke', async () => {
    const codes = [
      ...Object.keys(RETRIES),
      'METHOD_THREW',
      'STEPS_EXCEEDED',
      'ROWS_FULL',
      'CLASS_UNKNOWN',
      'NEW'
    ]
    using pages = new DisposableStack()
    const all = codes.map((code) => {
      const ann = pages.use(open(code))
      // The first call of each method fails.
      ann.before = (method) => {
        if (ann.calls.indexOf(method) === ann.calls.length - 1)
          throw new HalleyError(code, 'injected')
      }
      ann.text.insert(0, code)
      return ann
    })
    await wait(() => all.every(({ provider }) => provider.synced && provider.saved))
    for (const [at, ann] of all.entries()) assert.equal(await ann.notes.text(), codes[at])
  })

  await t.test('from timeouts that come more often than a document can be read', async (t) => {
    using ann = open(t.name)
    await ann.notes.change({ allowed: 500_000 })
    ann.text.insert(0, 'x'.repeat(400_000))
    await ann.saves('x'.repeat(400_000))
    using bob = open(t.name)
    bob.before = () => {
      if (bob.calls.length % 6 === 0) throw new HalleyError('TIMEOUT', 'injected')
    }
    await wait(() => bob.provider.synced)
    assert.deepEqual([bob.text.length, bob.errors], [400_000, []])
  })
})
