// Tests where a state keeps the bookkeeping of its `crdt` fields, and which forged bytes are
// refused. src/crdt/tree.ts explains nodes and marks, writers.ts lines, and excerpt.ts excerpts.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isWritten } from '../../src/crdt/changes.ts'
import { encodeTree, type OpenTree, openWrite, readHeadOfTree } from '../../src/crdt/codec.ts'
import { type EntryKey, idOf, isDeclaration } from '../../src/crdt/declaration.ts'
import { excerptOf } from '../../src/crdt/excerpt.ts'
import { BOOKKEEPING_FIELD, MAGIC, SEAL, seal, withBookkeeping } from '../../src/crdt/stored.ts'
import { newNode, type TreeNode } from '../../src/crdt/tree.ts'
import { type Line, Writers } from '../../src/crdt/writers.ts'
import {
  createdState,
  decodeValue,
  encodeValue,
  splitState,
  upgradedState
} from '../../src/index.ts'
import type { Value } from '../../src/values/value.ts'
import { WireError } from '../../src/wire/reader.ts'
import { COUNTER, map, record, SET } from './types.ts'

const ACTOR = 'a'.repeat(16)
const LINE: Line = { actor: ACTOR, first: 1, since: 100, from: 100, to: 200 }
const MARK = { line: LINE, at: 150, rank: 0, value: undefined }
const TYPE = record({ count: COUNTER, cart: map(SET) })

function node(key: unknown, parts: Partial<TreeNode>, ...entries: TreeNode[]): TreeNode {
  const byId = new Map(entries.map((entry) => [idOf(entry.key), entry]))
  return { ...newNode(key as EntryKey), entries: byId, ...parts }
}

/** Writes a tree with these fields, and reads it again. */
function reread(fields: TreeNode[], forged: Partial<OpenTree> = {}): OpenTree {
  const state = { count: 0, cart: new Map() } as Value
  const tree = {
    declaration: TYPE,
    writers: new Writers([LINE]),
    root: node(null, {}, ...fields),
    ...forged
  }
  const head = readHeadOfTree(encodeTree(tree, state))
  return head.read(head.node, state)
}

function tombstones(count: number, line = LINE) {
  return Array.from({ length: count }, (_, index) => {
    const at = 100 + index
    return { line, from: at, at, sum: 1, removedAt: 200 }
  })
}

test('a tree that no write could have made is refused', () => {
  const withLine = (line: Partial<Line>) => ({ writers: new Writers([{ ...LINE, ...line }]) })
  const FORGED: [RegExp, TreeNode[], Partial<OpenTree>?][] = [
    [/a key is invalid/, [node(5, { marks: [MARK] })]],
    [/a key is invalid/, [node('cart', {}, node([1], {}))]],
    [/an entry is missing/, [node('cart', {}, node('tea', { marks: [MARK] }))]],
    [/too many spans/, [node('count', { spans: tombstones(33) })]],
    [/a write has no line/, [node('other', { marks: [{ ...MARK, line: { ...LINE } }] })]],
    [/the last write is not the latest/, [], { open: openWrite(LINE.to) }],
    [/an actor is invalid/, [], withLine({ actor: 'aaaaaa' })],
    [/an actor is invalid/, [], withLine({ first: 0 })],
    [
      /the declaration is invalid/,
      [],
      { declaration: record({ count: { type: 'counter', initial: 0.5 } }) }
    ]
  ]
  for (const [reason, fields, forged] of FORGED) assert.throws(() => reread(fields, forged), reason)
})

test('bytes after the root are refused', () => {
  const { bookkeeping } = splitState(createdState(record({}), encodeValue({}), undefined, 100))
  const { node, read } = readHeadOfTree(bookkeeping!)
  assert.equal(read(node, {}).root.entries?.size, 0)
  assert.throws(() => read(Uint8Array.of(...node, 0), {}), WireError)
})

test('the limit of spans applies to each line', () => {
  const other = { ...LINE, actor: 'b'.repeat(16) }
  const spans = [...tombstones(32), ...tombstones(32, other)]
  const { root } = reread([node('count', { spans })], { writers: new Writers([LINE, other]) })
  assert.deepEqual(new Set(root.entries?.get('count')?.spans), new Set(spans))
})

test('only a well-formed declaration of a plain object is one', () => {
  const nested = (depth: number): unknown =>
    depth === 0 ? SET : { type: 'map', of: nested(depth - 1) }
  const isType = (x: unknown) => isDeclaration({ type: 'record', fields: { ok: SET, x } })
  const valid = [
    nested(15),
    { type: 'set', initial: ['a', null] },
    { type: 'min', initial: null },
    { type: 'max', initial: new Date(0) },
    { type: 'latest' }
  ]
  const invalid = [
    nested(16),
    null,
    { type: 'list' },
    { type: 'set', initial: 'a' },
    { type: 'set', initial: ['a', []] },
    { type: 'max', initial: 'a' },
    { type: 'map' },
    { type: 'record', fields: [] }
  ]
  assert.deepEqual(valid.filter(isType), valid)
  assert.deepEqual(invalid.filter(isType), [])
  assert.equal(isDeclaration(SET), false)
})

test("a handler's report of its writes is a list of paths and keys", () => {
  const pair = [['cart'], ['tea']]
  assert.ok(isWritten([pair]))
  const forged = [undefined, 'ab', [pair, 'ab'], [[['cart']]], [[...pair, []]], [[['cart'], 'tea']]]
  assert.deepEqual(forged.filter(isWritten), [])
})

test('the bookkeeping is found at any place in a state, and only by its first bytes', () => {
  const bookkeeping = Uint8Array.of(...MAGIC, 7)
  const plain = encodeValue({ 1: true })
  assert.deepEqual(splitState(withBookkeeping(plain, bookkeeping)), { plain, bookkeeping })
  assert.deepEqual(splitState(encodeValue({ 1: true, [BOOKKEEPING_FIELD]: bookkeeping })), {
    plain,
    bookkeeping
  })

  const stored = withBookkeeping(encodeValue({}), bookkeeping)
  const asArray = stored.with(-1 - bookkeeping.length, 0x80 + bookkeeping.length)
  const others = [
    [1],
    { [BOOKKEEPING_FIELD]: Uint8Array.of(1, 2, 3) },
    { '#halley:crdx': bookkeeping }
  ]
  for (const state of [asArray, stored.slice(0, -1), ...others.map((value) => encodeValue(value))])
    assert.deepEqual(splitState(state), { plain: state, bookkeeping: undefined })
})

test('a state has one plain array, because events compare states by identity', () => {
  const stored = withBookkeeping(encodeValue({ count: 1 }), MAGIC)
  assert.equal(splitState(stored).plain, splitState(stored).plain)
})

test('a write is sealed once, and other states stay as they are', () => {
  const open = createdState(record({ count: COUNTER }), encodeValue({ count: 1 }), undefined, 100)
  const sealed = seal(open, ACTOR, 5, false)
  const head = readHeadOfTree(splitState(sealed).bookkeeping!)
  assert.deepEqual(head.read(head.node, { count: 1 }).writers.lines, [
    { ...LINE, first: 5, to: 100 }
  ])
  const short = withBookkeeping(
    encodeValue({ text: 'a'.repeat(20) }),
    Uint8Array.of(...MAGIC, SEAL.open)
  )
  for (const state of [sealed, short, encodeValue({ count: 1 })])
    assert.equal(seal(state, 'b'.repeat(16), 1, true), state)
})

test('an excerpt has only the entries that differ, and a stand-in for a large value that does not', () => {
  const type = record({ tags: SET })
  const tags = Array.from({ length: 100 }, (_, index) => `tag ${index}`)
  const state = { tags: new Set(tags), text: 'a'.repeat(300) }
  const before = encodeValue({ gone: 1, ...state })
  const after = encodeValue({ ...state, tags: new Set([...tags.toSpliced(50, 1), 'new']) })
  // Data that the object was given belongs to a line, so its nodes are settled.
  const stored = upgradedState(type, { state: before, writtenAt: 100 }, false, before)
  const { node, read } = readHeadOfTree(splitState(stored).bookkeeping!)
  const excerpt = excerptOf(type, { before, after, node }, undefined)
  assert.deepEqual(decodeValue(excerpt.before), {
    gone: 1,
    tags: new Set(['tag 50']),
    text: '\0unchanged'
  })
  const { root } = read(excerpt.node, decodeValue(excerpt.before))
  assert.deepEqual([...root.entries!.keys()], ['gone', 'tags', 'text'])
  assert.deepEqual(decodeValue(excerpt.after), { tags: new Set(['new']), text: '\0unchanged' })
})

test('a value of the wrong type is left whole, for the check of types to see', () => {
  const tags = ['a'.repeat(300), 'b']
  const parts = { before: encodeValue(new Set(tags)), node: Uint8Array.of(2, 0, 1, 0, 1) }
  for (const after of [encodeValue(tags), encodeValue(new Map([[tags[0], 1]]))])
    assert.equal(excerptOf(SET, { ...parts, after }, undefined).after, after)
})

test('an excerpt of a state that ends too early is refused', () => {
  const state = encodeValue({ text: 'a'.repeat(300), more: 1 })
  const withHugeCount = Uint8Array.of(0xbb, 1, 0, 0, 0, 0, 0, 0, 0, ...state)
  for (const before of [state.slice(0, -1), withHugeCount])
    assert.throws(
      () => excerptOf(TYPE, { before, after: state, node: Uint8Array.of(2) }, undefined),
      /ends too early/
    )
})
