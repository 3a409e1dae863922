// The operations on the states of an object with `crdt` fields: create, write, merge, upgrade and
// restore. Start reading this folder here, and at tree.ts. The objects core calls these around each
// handler (dht/objects/src/events/crdt.ts).
//
// Each operation takes and returns encoded states. A stored state includes its bookkeeping, which
// is the encoded tree of its writes (stored.ts). A "plain" state is one without that, as handlers
// see it.

import type { Millis } from '@halley/basics'
import { ModelError, unlessInvalid } from '../errors.ts'
import { sha256 } from '../record/key.ts'
import {
  decodeBoxed,
  type EncodedValue,
  encodeValue,
  isPlainObject,
  type Value
} from '../values/value.ts'
import { areSameBytes } from '../wire/bytes.ts'
import { WireError } from '../wire/reader.ts'
import { recordChanges, type Written, type WrittenNode, writtenTree } from './changes.ts'
import { declarationIn, encodeTree, type OpenTree, openWrite, readHeadOfTree } from './codec.ts'
import { checkGrowth, checkParts, converted, fits, type RecordDeclaration } from './declaration.ts'
import { actorOfUpgrade, mergeExactly, snapshotOf } from './exactness.ts'
import { type Excerpt, excerptOf } from './excerpt.ts'
import { retyped } from './retyping.ts'
import { ACTOR_DIGITS, BOOKKEEPING_FIELD, splitState, withBookkeeping } from './stored.ts'
import { areEqualParts, mergeTrees, newNode, stateOfTree, type Tree } from './tree.ts'
import { soleWrite, type Write, Writers } from './writers.ts'

/** A stored state, and when a client last wrote it. */
export interface Dated {
  readonly state: EncodedValue
  readonly writtenAt: Millis
}

function decode(declaration: RecordDeclaration, plain: EncodedValue): Value {
  const state = decodeBoxed(plain, 'the state')
  checkGrowth(declaration, state, plain.length)
  return state
}

function encode(state: Value): EncodedValue {
  return encodeValue(state, 'the state', Number.POSITIVE_INFINITY)
}

/**
 * The result of `read`, or undefined if the bookkeeping is malformed: a peer has forged it, or
 * somebody has edited its state in an export.
 */
function unlessMalformed<T>(read: () => T): T | undefined {
  try {
    return unlessInvalid(read)
  } catch (error) {
    if (error instanceof WireError) return undefined
    throw error
  }
}

export function declarationOfState(state: EncodedValue): RecordDeclaration | undefined {
  const { bookkeeping } = splitState(state)
  return bookkeeping && unlessMalformed(() => declarationIn(bookkeeping))
}

function emptyTree(declaration: RecordDeclaration): Tree {
  return { declaration, writers: new Writers(), root: newNode(null) }
}

function storedTree(state: EncodedValue): OpenTree | undefined {
  const { plain, bookkeeping } = splitState(state)
  const head = bookkeeping && unlessMalformed(() => readHeadOfTree(bookkeeping))
  return head && unlessMalformed(() => head.read(head.node, decode(head.declaration, plain)))
}

/**
 * The tree of a stored state. If the state has no tree with this declaration, a new one is made,
 * with the state's data as its baseline (changes.ts).
 * @throws ModelError VALUE_INVALID
 */
function treeOf(version: Dated, declaration: RecordDeclaration): OpenTree {
  const stored = storedTree(version.state)
  if (stored !== undefined && areEqualParts(stored.declaration, declaration)) return stored
  const data = conformed(declaration, decode(declaration, splitState(version.state).plain))
  return upgradedTree(undefined, declaration, data, version)
}

/**
 * The tree after an upgrade has produced `state`. Fields that keep their types keep their writes
 * from `former`, and all differences are recorded as a baseline (changes.ts).
 */
function upgradedTree(
  former: Tree | undefined,
  declaration: RecordDeclaration,
  state: Value,
  from: Dated
): Tree {
  const before = former ? snapshotOf(former.root) : []
  const tree = former ? retyped(former, declaration) : emptyTree(declaration)
  // The write's actor is a hash of its effect (exactness.ts), so it is filled in afterwards.
  const write = derivedWrite(tree, '', from)
  if (!recordChanges(tree, state, write, 'baseline')) return tree
  const actor = actorOfUpgrade(
    before,
    snapshotOf(tree.root),
    former ? '' : sha256(from.state) + from.writtenAt
  )
  tree.writers.adopt(Object.assign(write.line, { actor }))
  return tree
}

/**
 * A write that no client has asked for. Several nodes may make the same write, and it must count
 * once. So neither its actor nor its stamp depends on the node.
 */
function derivedWrite({ writers }: Tree, actor: string, from: Dated): Write {
  return soleWrite(actor, Math.max(Math.floor(from.writtenAt), writers.latest + 1))
}

/** The write in which a handler's changes are recorded: the tree's open one, or else a new one. */
function nextWrite({ open, writers }: OpenTree, now: Millis): Write {
  return open ?? openWrite(Math.max(Math.floor(now), writers.latest + 1))
}

function conformed(declaration: RecordDeclaration, state: Value): Value {
  // Earlier code may have kept the bookkeeping as an ordinary property, if a release without these
  // types has deployed it.
  const { [BOOKKEEPING_FIELD]: _, ...data } = isPlainObject(state) ? state : {}
  const result = converted(declaration, isPlainObject(state) ? (data as Value) : state) as Value
  checkParts(declaration, result)
  return result
}

/**
 * A new or an upgraded plain state, with its parts in the forms of their types.
 * @throws ModelError VALUE_INVALID
 */
export function conformedState(declaration: RecordDeclaration, plain: EncodedValue): EncodedValue {
  return encode(conformed(declaration, decode(declaration, plain)))
}

/**
 * Decodes a handler's state, and checks that it fits the declaration. Unlike `conformed`, it
 * converts nothing.
 */
function checked(declaration: RecordDeclaration, plain: EncodedValue): Value {
  const state = decode(declaration, plain)
  checkParts(declaration, state)
  if (!Object.hasOwn(state as object, BOOKKEEPING_FIELD)) return state
  throw new ModelError(
    'VALUE_INVALID',
    `the name ${BOOKKEEPING_FIELD} is reserved in an object with crdt fields`
  )
}

/**
 * The first state of an object.
 * @param given the properties that the client has set. They are initial values, so two clients that
 *   create the object with the same count do not double it
 * @throws ModelError VALUE_INVALID
 */
export function createdState(
  declaration: RecordDeclaration,
  plain: EncodedValue,
  given: EncodedValue | undefined,
  now: Millis
): EncodedValue {
  const tree = emptyTree(declaration)
  const open = nextWrite(tree, now)
  const initial = given && converted(declaration, decode(declaration, given))
  if (initial !== undefined && fits(declaration, initial))
    recordChanges(tree, initial, open, 'baseline')
  const state = checked(declaration, plain)
  recordChanges(tree, state, open, 'creation')
  return withBookkeeping(plain, encodeTree({ ...tree, open }, state))
}

/**
 * The state to store after a handler has changed `before` into `plain`. It is `before.state` itself
 * if there is nothing to record, and `plain` if the state has no declaration.
 * @throws ModelError VALUE_INVALID
 */
export function writtenState(
  before: Dated,
  plain: EncodedValue,
  written: Written | undefined,
  now: Millis,
  kind: 'write' | 'tick' = 'write'
): EncodedValue {
  const touched = written && writtenTree(written)
  const cut = unlessMalformed(() => touchedPartOf(before.state, plain, touched))
  const declaration = cut?.tree.declaration ?? declarationOfState(before.state)
  if (declaration === undefined) return plain
  const tree = cut?.tree ?? treeOf(before, declaration)
  const open = nextWrite(tree, now)
  const state = checked(declaration, cut?.after ?? plain)
  const hasChanged = recordChanges(tree, state, open, kind, touched)
  // A handler may only have changed the order of some entries.
  if (!hasChanged && areSameBytes(plain, splitState(before.state).plain)) return before.state
  return withBookkeeping(plain, encodeTree({ ...tree, open }, state, cut?.restore))
}

/** The tree of the entries that a handler has touched. Undefined if all have to be read. */
function touchedPartOf(
  stored: EncodedValue,
  after: EncodedValue,
  written: WrittenNode | undefined
): (Excerpt & { readonly tree: OpenTree }) | undefined {
  const { plain: before, bookkeeping } = splitState(stored)
  const head = bookkeeping && readHeadOfTree(bookkeeping)
  if (!head?.keepsLines) return undefined
  const excerpt = excerptOf(head.declaration, { before, after, node: head.node }, written)
  return { ...excerpt, tree: head.read(excerpt.node, decode(head.declaration, excerpt.before)) }
}

/**
 * The state to store after onMerge has changed `merged` into `plain`.
 * @throws ModelError VALUE_INVALID
 */
export function adjustedState(merged: Dated, plain: EncodedValue): EncodedValue {
  const tree = treeOf(merged, declarationOfState(merged.state) as RecordDeclaration)
  const state = checked(tree.declaration, plain)
  const actor = sha256(Buffer.concat([merged.state, encode(state)])).slice(0, ACTOR_DIGITS)
  const write = derivedWrite(tree, actor, merged)
  if (recordChanges(tree, state, write, 'write')) tree.writers.adopt(write.line)
  return withBookkeeping(plain, encodeTree(tree, state))
}

/**
 * The state to store after an upgrade has changed `before` into `plain`. The fields that keep their
 * types keep their writes.
 * @param isDeclared whether the former code had such fields. Otherwise anybody may have written
 *   what looks like bookkeeping
 * @throws ModelError VALUE_INVALID
 */
export function upgradedState(
  declaration: RecordDeclaration,
  before: Dated,
  isDeclared: boolean,
  plain: EncodedValue
): EncodedValue {
  const state = checked(declaration, plain)
  const stored = isDeclared ? storedTree(before.state) : undefined
  // An upgrade that changes nothing keeps the stored bytes, because others would count as a change
  // of the state.
  const isSame =
    areEqualParts(stored?.declaration, declaration) &&
    areSameBytes(plain, splitState(before.state).plain)
  if (isSame) return before.state
  const tree = upgradedTree(stored && closed(stored), declaration, state, before)
  return withBookkeeping(plain, encodeTree(tree, state))
}

/**
 * The state with the writes of all versions. `isExact` says that no write has been lost
 * (exactness.ts).
 * @throws ModelError VALUE_INVALID
 */
export function mergedState(
  declaration: RecordDeclaration,
  versions: readonly Dated[]
): { readonly state: EncodedValue; readonly isExact: boolean } {
  let isExact = true
  const tree = versions
    .map((version) => closed(treeOf(version, declaration)))
    .reduce((merged, next) => {
      isExact &&= mergeExactly(merged, next)
      return mergeTrees(merged, next)
    })
  const state = stateOfTree(tree)
  return { state: withBookkeeping(encode(state), encodeTree(tree, state)), isExact }
}

/**
 * An exported state as a new write, which has seen its own writes and those of the states that it
 * replaces.
 */
export function restoredState(
  exported: EncodedValue,
  replaced: readonly EncodedValue[],
  now: Millis
): EncodedValue {
  const own = storedTree(exported)
  if (own === undefined) return exported
  const { declaration } = own
  const { plain } = splitState(exported)
  const state = unlessInvalid(() => checked(declaration, plain))
  if (state === undefined) return exported
  const tree = replaced
    .flatMap((one) => storedTree(one) ?? [])
    .reduce((all: Tree, next) => mergeTrees(all, retyped(closed(next), declaration)), closed(own))
  const open = nextWrite(tree, now)
  recordChanges(tree, state, open, 'restore')
  return withBookkeeping(plain, encodeTree({ ...tree, open }, state))
}

/**
 * The tree with its open write, if any, among its writers. A stored version has no open write
 * unless a peer has forged it.
 */
function closed({ open, ...tree }: OpenTree): Tree {
  if (open !== undefined) tree.writers.adopt(open.line)
  return tree
}
