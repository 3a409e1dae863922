// Finds the conditions that test a promise instead of its result, as in
// `if (!org.isMember(user)) throw …`. The promise comes from an async function, or from a read of
// another instance (`comet.object`, `comet.queries`). It is always truthy, so such a check admits
// everybody, and TypeScript accepts most forms.
//
// The search follows variables, functions and the methods of `this`. A name that is assigned to or
// awaited, or whose declarations differ, is not reported.

import type { Class, Node } from '@babel/types'
import { nameOf, Scopes } from '../syntax/scopes.ts'
import { fieldOf, isFunction, keyOf, lastNameIn, walk } from '../syntax/tree.ts'
import { isRemoteMaker } from './globals.ts'

export const UNAWAITED_CHECK =
  'this condition is a promise, which always counts as true, so it checks nothing; put await in front of the call'

/** The methods of arrays that take the result of their callback as a condition. */
const SEARCHES = /^(?:filter|some|every|find(?:Last)?(?:Index)?)$/

/** How many variables and functions are followed from a condition to a promise. */
const DEPTH = 12

/** `remote`: what `comet.object()` and `comet.queries()` return. */
type Kind = 'promise' | 'remote'

export function unawaitedChecks(program: Node): Node[] {
  const conditions: Node[] = []
  const callbacks: Node[] = []
  const awaited: Node[] = []
  const scopes = new Scopes(program)
  walk(program, (node) => {
    if (node.type === 'AwaitExpression') awaited.push(node.argument)
    if (!isAwaitedChoice(node, scopes)) conditions.push(...conditionsIn(node))
    if (node.type !== 'CallExpression' || node.callee.type !== 'MemberExpression') return
    const [callback] = node.arguments
    if (!callback || !SEARCHES.test(lastNameIn(node.callee))) return
    if (!isOwnObject(node.callee.object, scopes)) callbacks.push(callback)
  })
  const awaitedVariables = new Set(awaited.flatMap((node) => scopes.declarationsOf(node)))
  // `if (pending) await pending` asks whether a function has returned a promise at all.
  const isAwaited = (node: Node) =>
    scopes.declarationsOf(node).some((one) => awaitedVariables.has(one))
  const is = (kind: Kind, node: Node, depth: number): boolean => {
    if (depth === DEPTH) return false
    if (node.type !== 'CallExpression')
      return scopes.holds(node, (value) => is(kind, value, depth + 1))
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
    const property = ownPropertyOf(node, scopes)
    if (property !== undefined) return returns(kind, property, depth + 1)
    if (!isFunction(node)) return scopes.holds(node, (value) => returns(kind, value, depth + 1))
    if (node.async) return kind === 'promise'
    const last = node.body.type === 'BlockStatement' ? node.body.body.at(-1) : node.body
    const result = last?.type === 'ReturnStatement' ? last.argument : last
    return !!result && is(kind, result, depth + 1)
  }
  return [
    ...conditions.filter((node) => !isAwaited(node) && is('promise', node, 0)),
    ...callbacks.filter((node) => returns('promise', node, 0))
  ]
}

/** Whether this is `a && save() || b`, which stands for `a ? save() : b`, and is awaited. */
function isAwaitedChoice(node: Node, scopes: Scopes): boolean {
  if (node.type !== 'LogicalExpression' || node.operator !== '||') return false
  if (node.left.type !== 'LogicalExpression' || node.left.operator !== '&&') return false
  const use = scopes.parentOf(node)?.type
  if (use !== 'ReturnStatement') return use === 'AwaitExpression'
  const around = scopes.above(node, isFunction)
  return around !== undefined && isFunction(around) && around.async === true
}

/** Whether the expression is certainly no array, so that its `find` may take an async function. */
function isOwnObject(node: Node, scopes: Scopes): boolean {
  const isBaseClass = (one: Node) => /^Class/.test(one.type) && !(one as Class).superClass
  const isMade = (one: Node) =>
    one.type === 'ObjectExpression' ||
    (one.type === 'NewExpression' && scopes.holds(one.callee, isBaseClass))
  return node.type === 'ThisExpression' || isMade(node) || scopes.holds(node, isMade)
}

/** The value of `this.name` in a method of an object literal that has such a property. */
function ownPropertyOf(node: Node, scopes: Scopes): Node | undefined {
  const name = fieldOf(node)
  if (name === undefined) return undefined
  const method = scopes.above(
    node,
    (one) => isFunction(one) && one.type !== 'ArrowFunctionExpression'
  )
  const literal = method && scopes.parentOf(method)
  if (literal?.type !== 'ObjectExpression') return undefined
  const properties = literal.properties.filter((one) => one.type === 'ObjectProperty')
  return properties.findLast((one) => keyOf(one) === name)?.value
}

/** The operands of a node that it takes as true or false. */
function conditionsIn(node: Node): Node[] {
  if (node.type === 'UnaryExpression')
    return node.operator === '!' ? [lastOperandOf(node.argument)] : []
  if (node.type === 'LogicalExpression')
    return node.operator === '??' ? [] : [lastOperandOf(node.left)]
  return 'test' in node && node.test && node.type !== 'SwitchCase' ? [lastOperandOf(node.test)] : []
}

/** `b` for `a && b`. */
function lastOperandOf(node: Node): Node {
  return node.type === 'LogicalExpression' ? lastOperandOf(node.right) : node
}
