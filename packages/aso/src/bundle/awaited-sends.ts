// Finds `await comet.webhook(…)` and `await comet.send(…).method(…)` in a class. A send returns nothing, so such code would continue with
// `undefined` in place of the answer that its author expects.
import type { Node } from '@babel/types'
import { walk } from './module.ts'

export const AWAITED_SEND =
  'a send returns nothing, so it cannot be awaited: a method is a transaction, and the answer goes to onAnswer. Remove the await, or wait for the answer in a workflow (docs/build/workflows.md)'

/** @param program a bundle, in which `comet` may have a number after its name */
export function awaitedSends(program: Node): Node[] {
  const awaited: (Node & { type: 'AwaitExpression' })[] = []
  const receivers: { readonly name: string; readonly scope: Node }[] = []
  walk(program, (node, scope) => {
    if (node.type === 'AwaitExpression') awaited.push(node)
    if (node.type !== 'VariableDeclaration' || scope === undefined) return
    for (const { id, init } of node.declarations)
      if (id.type === 'Identifier' && isCallOf(init, 'send')) receivers.push({ name: id.name, scope })
  })
  const isReceiver = (node: Node): boolean =>
    isCallOf(node, 'send') ||
    (node.type === 'Identifier' &&
      receivers.some(({ name, scope }) => name === node.name && contains(scope, node)))
  return awaited.filter(
    ({ argument }) =>
      isCallOf(argument, 'webhook') ||
      (argument.type === 'CallExpression' &&
        argument.callee.type === 'MemberExpression' &&
        isReceiver(argument.callee.object))
  )
}

function isCallOf(node: Node | null | undefined, method: string): boolean {
  if (node?.type !== 'CallExpression' || node.callee.type !== 'MemberExpression') return false
  const { object, property } = node.callee
  return (
    object.type === 'Identifier' &&
    /^comet\d*$/.test(object.name) &&
    property.type === 'Identifier' &&
    property.name === method
  )
}

function contains(outer: Node, inner: Node): boolean {
  return (outer.start ?? 0) <= (inner.start ?? 0) && (inner.end ?? 0) <= (outer.end ?? 0)
}
