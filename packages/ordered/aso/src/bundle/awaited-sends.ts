// Finds the places where a class uses the value of `await comet.webhook(…)` or
// `await comet.send(…).method(…)`. A send returns nothing, so such code continues with `undefined`
// in place of the answer that its author expects. An `await` whose value is dropped does no harm.

import type { Node } from '@babel/types'
import { nameOf, Scopes } from '../syntax/scopes.ts'
import { propertyOf, walk } from '../syntax/tree.ts'

export const AWAITED_SEND =
  'a send returns nothing, so awaiting it gives undefined: a method is a transaction, and the answer goes to onAnswer. Read it there, or wait for the answer in a workflow (docs/build/workflows.md)'

/**
 * Returns the `await` expressions whose operand is a send and whose value is used.
 * @param program the syntax tree of a bundle, in which esbuild may have renamed `comet` to `comet2`
 */
export function awaitedSends(program: Node): Node[] {
  const awaited: (Node & { type: 'AwaitExpression' })[] = []
  const unused = new Set<Node | null | undefined>()
  walk(program, (node) => {
    for (const part of droppedParts(node, unused.has(node))) unused.add(part)
    if (node.type === 'AwaitExpression' && !unused.has(node)) awaited.push(node)
  })
  const scopes = new Scopes(program)
  const isSend = (node: Node): boolean => isCallOf(node, 'send')
  const isReceiver = (node: Node): boolean => isSend(node) || scopes.holds(node, isSend)
  return awaited.filter(
    ({ argument }) =>
      isCallOf(argument, 'webhook') ||
      (argument.type === 'CallExpression' &&
        argument.callee.type === 'MemberExpression' &&
        isReceiver(argument.callee.object))
  )
}

/**
 * The parts of a node whose values nothing reads.
 * @param isDropped whether nothing reads the value of the node itself
 */
function droppedParts(node: Node, isDropped: boolean): (Node | null | undefined)[] {
  switch (node.type) {
    case 'ExpressionStatement':
      return [node.expression]
    case 'UnaryExpression':
      return node.operator === 'void' ? [node.argument] : []
    case 'ForStatement':
      return [node.init, node.update]
    case 'SequenceExpression':
      return isDropped ? node.expressions : node.expressions.slice(0, -1)
    case 'LogicalExpression':
      return isDropped ? [node.right] : []
    case 'ConditionalExpression':
      return isDropped ? [node.consequent, node.alternate] : []
    // A short callback, as in `map(async (to) => await …)`, returns the value only because it has
    // no braces.
    case 'ArrowFunctionExpression':
      return [node.body]
    default:
      return []
  }
}

/** Whether the node is a call of `comet.METHOD`. */
function isCallOf(node: Node | null | undefined, method: string): boolean {
  if (node?.type !== 'CallExpression' || node.callee.type !== 'MemberExpression') return false
  return /^comet\d*$/.test(nameOf(node.callee.object)) && propertyOf(node.callee) === method
}
