// Carries a state and its tree (tree.ts) over to new code, whose declaration of `crdt` fields
// (declaration.ts) may differ. A field keeps its history of writes if it keeps its type, and either
// its name or a name that `crdt.renamed` declares.
//
//   stored state ──renamedState──► onUpgrade ──► new state
//   stored tree  ──retyped─────────────────────► the tree in which that state is recorded
import { ModelError } from '../errors.ts'
import { decodeBoxed, type EncodedValue, encodeValue, isPlainObject } from '../values/value.ts'
import {
  containerOf,
  type Declaration,
  type EntryKey,
  entriesOf,
  idOf,
  type Part,
  type RecordDeclaration,
  typeOfEntry,
  UNDECLARED
} from './declaration.ts'
import type { Tree, TreeNode } from './tree.ts'

/** For each renamed field of one record: its new name, by its old name. */
type Renames = ReadonlyMap<EntryKey, string>

/** `renamesBetween`, memoized during one upgrade, because all entries of a map have one type. */
type RenamesOf = (before: Declaration, after: Declaration) => Renames

function fieldsOf(type: Declaration | undefined): Map<string, Declaration> {
  return new Map(type?.type === 'record' ? Object.entries(type.fields) : [])
}

/** @param before undefined if the former code has no types, or if they are unknown */
export function renamesBetween(
  before: Declaration | undefined,
  after: Declaration | undefined
): Renames {
  const [former, next] = [fieldsOf(before), fieldsOf(after)]
  const renames = new Map<EntryKey, string>()
  // A rollback undoes a rename: the former code had renamed a field, and the new code has the old
  // name.
  for (const [name, { formerNames = [] }] of former) {
    const restored = formerNames.find((one) => next.has(one) && !former.has(one))
    if (restored !== undefined && !next.has(name)) renames.set(name, restored)
  }
  for (const [name, { formerNames = [] }] of next) {
    // If the former code has made this rename already, data under the old name is something else.
    const done = new Set(former.get(name)?.formerNames)
    for (const old of formerNames) if (!done.has(old)) renames.set(old, name)
  }
  return renames
}

function memoizedRenames(): RenamesOf {
  const known = new Map<Declaration, Renames>()
  return (before, after) => known.getOrInsertComputed(after, () => renamesBetween(before, after))
}

function hasRenames(type: Declaration): boolean {
  if (type.formerNames !== undefined) return true
  return type.type === 'map' ? hasRenames(type.of) : fieldsOf(type).values().some(hasRenames)
}

/**
 * A plain state with its renamed fields under their new names.
 * @throws ModelError VALUE_INVALID if a field would replace another
 */
export function renamedState(
  plain: EncodedValue,
  before: Declaration = UNDECLARED,
  after: Declaration = UNDECLARED
): EncodedValue {
  if (!hasRenames(before) && !hasRenames(after)) return plain
  const state = renamedPart(decodeBoxed(plain, 'the state'), before, after, memoizedRenames())
  return encodeValue(state, 'the state', Number.POSITIVE_INFINITY)
}

/**
 * Renames the fields in one part of the state. The data may not fit `after` yet. For example,
 * earlier code may have kept a map as a plain object.
 */
function renamedPart(
  part: Part,
  before: Declaration,
  after: Declaration,
  renamesOf: RenamesOf
): Part {
  const isMap = after.type === 'map' && part instanceof Map
  if (!isMap && !(isPlainObject(part) && (after.type === 'map' || after.type === 'record')))
    return part
  const renames = renamesOf(before, after)
  const sources = new Map<string, EntryKey>()
  const entries = entriesOf(part).map(([key, value]) => {
    const name = renames.get(key) ?? key
    const other = sources.get(idOf(name))
    if (other !== undefined) throw clash(other, key, name)
    sources.set(idOf(name), key)
    return [
      name,
      renamedPart(value, typeOfEntry(before, key), typeOfEntry(after, name), renamesOf)
    ] as const
  })
  return containerOf(isMap ? after : { type: 'record', fields: {} }, entries)
}

function clash(one: EntryKey, other: EntryKey, name: EntryKey): ModelError {
  return new ModelError(
    'VALUE_INVALID',
    `the state has both ${one} and ${other}, and crdt.renamed() cannot keep both as ${name}. First deploy code whose onUpgrade deletes one of them`
  )
}

/**
 * The tree with its renamed fields under their new names, and without those whose type has changed.
 */
export function retyped(
  { declaration: before, writers, root }: Tree,
  after: RecordDeclaration
): Tree {
  return { declaration: after, writers, root: retypedNode(root, before, after, memoizedRenames()) }
}

function retypedNode(
  node: TreeNode,
  before: Declaration,
  after: Declaration,
  renamesOf: RenamesOf
): TreeNode {
  if (node.entries === undefined) return node
  const renames = renamesOf(before, after)
  const entries = new Map<string, TreeNode>()
  for (const entry of node.entries.values()) {
    const key = renames.get(entry.key) ?? entry.key
    const [was, is] = [typeOfEntry(before, entry.key), typeOfEntry(after, key)]
    if (was.type === is.type)
      entries.set(idOf(key), { ...retypedNode(entry, was, is, renamesOf), key })
  }
  return { ...node, entries }
}
