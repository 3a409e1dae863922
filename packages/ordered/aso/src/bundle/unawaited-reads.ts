// Finds the conditions that test the promise of a read instead of its result, as in `if (!org.isMember(user)) throw …`. A promise is always
// truthy, so such a check admits everybody, and TypeScript accepts most of its forms.
//
// It follows variables, functions and the methods of `this`. A name that is assigned to, or whose declarations differ, gives no warning.
import type { Node } from '@babel/types'
import { isRemoteMaker, lastNameIn } from './globals.ts'
import { contains, keyOf, walk } from './module.ts'

export const UNAWAITED_READ =
  'this condition is a promise, which always counts as true, so it checks nothing; await the result first (docs/build/reads.md)'

/** The methods of arrays that take the result of their callback as a condition. */
const SEARCHES = /^(?:filter|some|every|find(?:Last)?(?:Index)?)$/

/** How many variables and functions are followed from a condition to a read. */
const DEPTH = 12

/** `remote`: what `comet.object()` and `comet.queries()` return. */
type Kind = 'promise' | 'remote'

interface Declaration {
  readonly name: string
  readonly scope: Node
  /** A function, or the initial value of a variable. Absent for anything else. */
  readonly value?: Node | null | undefined
}

export function unawaitedReads(program: Node): Node[] {
  const conditions: Node[] = []
  const callbacks: Node[] = []
  const declarations: Declaration[] = []
  const assigned: Node[] = []
  walk(program, (node, parent = program) => {
    declarations.push(...declarationsIn(node, parent, program))
    conditions.push(...conditionsIn(node))
    if (node.type === 'AssignmentExpression') assigned.push(node.left)
    if (node.type !== 'CallExpression' || node.callee.type !== 'MemberExpression') return
    if (node.arguments[0] && SEARCHES.test(lastNameIn(node.callee))) callbacks.push(node.arguments[0])
  })
  const [declared, changed] = [Map.groupBy(declarations, ({ name }) => name), Map.groupBy(assigned, nameOf)]

  const follows = (node: Node, holds: (value: Node) => boolean): boolean => {
    const name = nameOf(node)
    const visible = declared.get(name)?.filter(({ scope }) => contains(scope, node)) ?? []
    const own = visible.filter(({ scope }) => visible.every((other) => contains(other.scope, scope)))
    const isChanged = (scope: Node) => changed.get(name)?.some((target) => contains(scope, target))
    return own.length > 0 && own.every(({ scope, value }) => value && holds(value) && !isChanged(scope))
  }
  const is = (kind: Kind, node: Node, depth: number): boolean => {
    if (depth === DEPTH) return false
    if (node.type !== 'CallExpression') return follows(node, (value) => is(kind, value, depth + 1))
    const { callee } = node
    if (isRemoteMaker(callee)) return kind === 'remote'
    if (callee.type === 'MemberExpression' && is('remote', callee.object, depth + 1))
      return kind === 'promise'
    return returns(kind, callee, depth + 1)
  }
  const returns = (kind: Kind, node: Node, depth: number): boolean => {
    if (depth === DEPTH) return false
    // The bundler wraps a function to keep its name (names.ts).
    if (node.type === 'CallExpression' && nameOf(node.callee) === '__name')
      return returns(kind, node.arguments[0] as Node, depth)
    if (!isFunction(node)) return follows(node, (value) => returns(kind, value, depth + 1))
    if (node.async) return kind === 'promise'
    const last = node.body.type === 'BlockStatement' ? node.body.body.at(-1) : node.body
    const result = last?.type === 'ReturnStatement' ? last.argument : last
    return !!result && is(kind, result, depth + 1)
  }
  return [
    ...conditions.filter((node) => is('promise', node, 0)),
    ...callbacks.filter((node) => returns('promise', node, 0))
  ]
}

/** The operands of a node that it takes as true or false. */
function conditionsIn(node: Node): Node[] {
  if (node.type === 'UnaryExpression') return node.operator === '!' ? [lastOperandOf(node.argument)] : []
  if (node.type === 'LogicalExpression') return node.operator === '??' ? [] : [lastOperandOf(node.left)]
  return 'test' in node && node.test && node.type !== 'SwitchCase' ? [lastOperandOf(node.test)] : []
}

/** `b` for `a && b`. */
function lastOperandOf(node: Node): Node {
  return node.type === 'LogicalExpression' ? lastOperandOf(node.right) : node
}

/** Members are named `.name`, so that they do not meet variables. A class may inherit them, so their scope is the program. */
function declarationsIn(node: Node, parent: Node, program: Node): Declaration[] {
  if (node.type === 'VariableDeclaration')
    return node.declarations.flatMap(({ id, init }) =>
      id.type === 'Identifier' ? { name: id.name, scope: parent, value: init } : namesIn(id, parent)
    )
  if (node.type === 'ClassProperty') return [{ name: `.${keyOf(node)}`, scope: program, value: node.value }]
  if (!isFunction(node)) return []
  const found = node.params.flatMap((parameter) => namesIn(parameter, node))
  if ('key' in node)
    found.push({ name: `.${keyOf(node)}`, scope: program, value: node.kind === 'method' ? node : null })
  if (node.type === 'FunctionDeclaration' && node.id)
    found.push({ name: node.id.name, scope: parent, value: node })
  return found
}

function namesIn(pattern: Node, scope: Node): Declaration[] {
  const found: Declaration[] = []
  walk(pattern, (node) => {
    if (node.type === 'Identifier') found.push({ name: node.name, scope })
  })
  return found
}

/** The name of a variable, or of a member of `this`. Empty for anything else. */
function nameOf(node: Node): string {
  if (node.type === 'Identifier') return node.name
  if (node.type !== 'MemberExpression' || node.object.type !== 'ThisExpression') return ''
  return `.${keyOf({ key: node.property, computed: node.computed })}`
}

function isFunction(node: Node) {
  return (
    node.type === 'ArrowFunctionExpression' ||
    node.type === 'FunctionExpression' ||
    node.type === 'FunctionDeclaration' ||
    node.type === 'ClassMethod' ||
    node.type === 'ClassPrivateMethod'
  )
}
