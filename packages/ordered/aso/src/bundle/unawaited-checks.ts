// Finds the conditions that test a promise instead of its result, as in
// `if (!org.isMember(user)) throw …`. The promise comes from an async function, or from a read of
// another instance (`comet.object`, `comet.queries`). It is always truthy, so such a check admits
// everybody, and TypeScript accepts most forms.
//
// The search follows variables, functions and the methods of `this`. A name that is assigned to or
// awaited, or whose declarations differ, is not reported.

import type { Node } from '@babel/types'
import { nameOf, Scopes } from '../syntax/scopes.ts'
import { isFunction, lastNameIn, walk } from '../syntax/tree.ts'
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
  walk(program, (node) => {
    if (node.type === 'AwaitExpression') awaited.push(node.argument)
    conditions.push(...conditionsIn(node))
    if (node.type !== 'CallExpression' || node.callee.type !== 'MemberExpression') return
    if (node.arguments[0] && SEARCHES.test(lastNameIn(node.callee)))
      callbacks.push(node.arguments[0])
  })
  const scopes = new Scopes(program)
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
