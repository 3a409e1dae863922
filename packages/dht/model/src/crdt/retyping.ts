import type { Value } from '../values/value.ts'
import { areSameBytes } from '../wire/bytes.ts'
import { type Declaration, idOf, type Part, type RecordDeclaration, typeOfEntry } from './declaration.ts'
import { bytesOfPart, newNode, type Tree, type TreeNode, valueOfNode } from './tree.ts'

/** A declared field of the state, or of a plain object in it. */
interface Field {
  readonly path: readonly string[]
  readonly type: Declaration
}

/** The search for moved fields takes quadratic time. */
const MOVED_FIELDS = 32

/**
 * The tree without the nodes whose type has changed. If a field has left the declaration, and a new one has its type and its value, the field has moved.
 * @param state the upgraded state, which fits `after`
 */
export function retyped(
  { declaration: before, writers, root }: Tree,
  after: RecordDeclaration,
  state: Value
): Tree {
  const kept = retypedNode(root, before, after) as TreeNode
  const gone = fieldsOnlyIn(before, after).flatMap(({ path, type }) => {
    const node = nodeAt(root, path)
    return node === undefined ? [] : { node, type, bytes: bytesOfPart(valueOfNode(node, type)) }
  })
  for (const { path, type } of fieldsOnlyIn(after, before)) {
    const bytes = bytesOfPart(
      path.reduce((part, name) => (part as Record<string, Part>)[name], state as Part)
    )
    const index = gone.findIndex(
      (former) => former.type.type === type.type && areSameBytes(former.bytes, bytes)
    )
    const [former] = index < 0 ? [] : gone.splice(index, 1)
    if (former !== undefined) place(kept, path, retypedNode(former.node, former.type, type))
  }
  return { declaration: after, writers, root: kept }
}

function fieldsOnlyIn(own: RecordDeclaration, other: RecordDeclaration): Field[] {
  const others = new Set(fieldsOf(other, []).map(({ path }) => JSON.stringify(path)))
  return fieldsOf(own, [])
    .filter(({ path }) => !others.has(JSON.stringify(path)))
    .slice(0, MOVED_FIELDS)
}

function fieldsOf(type: Declaration, path: readonly string[]): Field[] {
  if (type.type !== 'record') return [{ path, type }]
  return Object.entries(type.fields).flatMap(([name, field]) => fieldsOf(field, [...path, name]))
}

function nodeAt(root: TreeNode, path: readonly string[]): TreeNode | undefined {
  return path.reduce<TreeNode | undefined>((node, name) => node?.entries?.get(idOf(name)), root)
}

function place(root: TreeNode, path: readonly string[], moved: TreeNode | undefined): void {
  const node = path.reduce((parent, name) => {
    parent.entries ??= new Map()
    return parent.entries.getOrInsertComputed(idOf(name), () => newNode(name))
  }, root)
  Object.assign(node, moved, { key: node.key })
}

function retypedNode(node: TreeNode, before: Declaration, after: Declaration): TreeNode | undefined {
  if (before.type !== after.type) return undefined
  if (node.entries === undefined) return node
  const entries = new Map<string, TreeNode>()
  for (const [id, entry] of node.entries) {
    const kept = retypedNode(entry, typeOfEntry(before, entry.key), typeOfEntry(after, entry.key))
    if (kept !== undefined) entries.set(id, kept)
  }
  return { ...node, entries }
}
