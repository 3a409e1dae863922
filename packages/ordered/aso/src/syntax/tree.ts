// Reads Babel's syntax trees, for the bundler, the compilers and the linter. The console runs the
// linter, so nothing here needs Node.js.
import { parse } from '@babel/parser'
import type {
  Function as FunctionNode,
  MemberExpression,
  Node,
  OptionalMemberExpression
} from '@babel/types'

/**
 * The syntax tree of JavaScript, such as what esbuild has written. Faults in it are for the sandbox
 * to report.
 */
export function parseOutput(code: string): Node {
  return parse(code, { sourceType: 'module', attachComment: false, errorRecovery: true }).program
}

/** A bundle has `this[__private_a]` for `this.#a` (../classes/fields.ts). */
export const PRIVATE_KEY = '__private_'

/** The name of a member, with `#` if it is private. Undefined if it is computed. */
export function keyOf(member: {
  readonly key: Node
  readonly computed?: boolean | null
}): string | undefined {
  const { key, computed } = member
  if (key.type === 'PrivateName') return `#${key.id.name}`
  if (key.type === 'StringLiteral') return key.value
  if (key.type !== 'Identifier') return undefined
  if (computed !== true) return key.name
  return key.name.startsWith(PRIVATE_KEY) ? key.name.replace(PRIVATE_KEY, '#') : undefined
}

/** The name in `this.name`. */
export function fieldOf(node: Node): string | undefined {
  if (node.type !== 'MemberExpression' || node.object.type !== 'ThisExpression') return undefined
  return keyOf({ key: node.property, computed: node.computed })
}

/** Whether this is `a.b` or `a?.b`, also with a computed name. */
export function isMember(node: Node): node is MemberExpression | OptionalMemberExpression {
  return node.type === 'MemberExpression' || node.type === 'OptionalMemberExpression'
}

/** `b` for `a.b`. Empty for anything else. */
export function propertyOf(node: Node): string {
  return 'property' in node && node.property.type === 'Identifier' ? node.property.name : ''
}

/** `c` for `c`, `'c'` and `a.b.c`. */
export function lastNameIn(node: Node): string {
  if (node.type === 'MemberExpression') return lastNameIn(node.property)
  return node.type === 'Identifier' ? node.name : node.type === 'StringLiteral' ? node.value : ''
}

/** What an expression assigns to or deletes. */
export function targetOf(node: Node): Node | undefined {
  if (node.type === 'AssignmentExpression') return node.left
  const isDelete = node.type === 'UnaryExpression' && node.operator === 'delete'
  return isDelete || node.type === 'UpdateExpression' ? node.argument : undefined
}

/** The expression without `as` and `satisfies`. */
export function withoutTypes(node: Node): Node {
  const isTyped = node.type === 'TSAsExpression' || node.type === 'TSSatisfiesExpression'
  return isTyped ? withoutTypes(node.expression) : node
}

export function isFunction(node: Node): node is FunctionNode {
  return 'params' in node
}

export function isWithin(node: Node, outer: Node): boolean {
  return (node.start ?? 0) >= (outer.start ?? 0) && (node.end ?? 0) <= (outer.end ?? 0)
}

export function childrenOf(node: Node): Node[] {
  const children: Node[] = []
  for (const value of Object.values(node)) {
    if (typeof value?.type === 'string') children.push(value)
    else if (Array.isArray(value))
      for (const item of value) if (typeof item?.type === 'string') children.push(item)
  }
  return children
}

type Visit = readonly [node: Node, parent: Node | undefined]

/** Many checks walk the same program, and finding the children costs more than the checks do. */
const visitsOfPrograms = new WeakMap<Node, readonly Visit[]>()

/** Visits a node and all below it, parents first. The tree must not change. */
export function walk(root: Node, visit: (node: Node, parent: Node | undefined) => void): void {
  const visits = visitsOfPrograms.get(root) ?? visitsOf(root)
  if (root.type === 'Program') visitsOfPrograms.set(root, visits)
  for (const [node, parent] of visits) visit(node, parent)
}

/** It does not recurse, because libraries have very deep expressions. */
function visitsOf(root: Node): Visit[] {
  const visits: Visit[] = []
  const waiting: Visit[] = [[root, undefined]]
  for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
    visits.push(next)
    for (const child of childrenOf(next[0]).reverse()) waiting.push([child, next[0]])
  }
  return visits
}

/** The node and all below it, parents first. */
export function descendantsOf(root: Node): Node[] {
  const nodes: Node[] = []
  walk(root, (node) => nodes.push(node))
  return nodes
}
