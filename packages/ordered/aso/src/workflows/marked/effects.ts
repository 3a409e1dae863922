// Syntactic tests of what a piece of a workflow's code can do, such as await or write. marks.ts uses them to choose the calls that it inserts.
// Those calls, the "marks", tell the engine which code is cleanup, and may still begin steps after a cancellation. Deployed workflows depend on these
// tests, so they are frozen.

import type { CallExpression, Function as FunctionNode, IfStatement, Node, TryStatement } from '@babel/types'
import { childrenOf, isFunction, propertyOf, targetOf } from '../../syntax/tree.ts'

/** Whether the node or a part of it passes the test. Functions within it are not entered. */
export function contains(root: Node, test: (node: Node) => boolean): boolean {
  const waiting = [root]
  for (let node = waiting.pop(); node !== undefined; node = waiting.pop()) {
    if (test(node)) return true
    if (!isFunction(node)) for (const child of childrenOf(node)) waiting.push(child)
  }
  return false
}

/** The node and all of its parts. */
export function partsOf(root: Node, entersFunctions = false): Node[] {
  const parts = [root]
  for (const node of parts)
    if (entersFunctions || !isFunction(node)) for (const child of childrenOf(node)) parts.push(child)
  return parts
}

export function awaits(root: Node): boolean {
  return contains(
    root,
    (node) => node.type === 'AwaitExpression' || (node.type === 'ForOfStatement' && node.await)
  )
}

function isLog({ callee }: CallExpression): boolean {
  if (callee.type !== 'MemberExpression' || callee.object.type !== 'Identifier') return false
  const method = propertyOf(callee)
  return callee.object.name === 'console' || (/^comet\d*$/.test(callee.object.name) && method === 'log')
}

function isWrite(node: Node): boolean {
  return targetOf(node) !== undefined
}

/** Whether the code can only compute a value, log, or throw. */
export function isInert(root: Node): boolean {
  return !contains(root, (node) => {
    if (node.type === 'CallExpression')
      return !isLog(node) && !(node.callee.type === 'Identifier' && node.callee.name === 'String')
    if (node.type === 'NewExpression')
      return !(node.callee.type === 'Identifier' && /(?:Error|^Refusal\d*)$/.test(node.callee.name))
    return isWrite(node) || /^(?:OptionalCall|TaggedTemplate|Await|Yield)Expression$/.test(node.type)
  })
}

/** Whether an async function does nothing after its first statement, as a wrapper around a sleep does. */
export function onlyWaits({ body }: FunctionNode): boolean {
  if (body.type !== 'BlockStatement') return !awaits(body)
  const [first, ...rest] = body.body
  const value = first?.type === 'ExpressionStatement' ? first.expression : undefined
  return value?.type === 'AwaitExpression' && !awaits(value.argument) && rest.every(isInert)
}

const JUMP = /^(?:Return|Throw|Break|Continue)Statement$/

/** Whether the code after the statement cannot tell if it has failed: neither block stores anything, or leaves early. */
export function ignoresErrors({ block, handler }: TryStatement): boolean {
  const jumps = ({ type }: Node) => JUMP.test(type)
  if (!handler || !isInert(handler.body) || contains(handler.body, jumps)) return false
  return block.body.every(
    (one) =>
      one.type === 'ExpressionStatement' &&
      one.expression.type === 'AwaitExpression' &&
      !contains(one, isWrite)
  )
}

/** Whether the second statement is an `if` that tests a variable which the `try` sets, or which its `catch` block mentions. */
export function testsOutcome({ block, handler }: TryStatement, next: Node | undefined): next is IfStatement {
  const mentions = (root: Node | null | undefined, name: string) =>
    Boolean(root && contains(root, (node) => node.type === 'Identifier' && node.name === name))
  const isSet = (name: string) =>
    contains(block, (node) => node.type === 'AssignmentExpression' && mentions(node.left, name))
  return (
    next?.type === 'IfStatement' &&
    contains(
      next.test,
      (node) => node.type === 'Identifier' && (isSet(node.name) || mentions(handler?.body, node.name))
    )
  )
}

/** Whether the code after the statement also follows its `catch` block. */
export function continuesAfterCatch({ handler }: TryStatement): boolean {
  if (!handler || JUMP.test(handler.body.body.at(-1)?.type ?? '')) return false
  // esbuild writes `using` with a `catch` that notes the error, for a `finally` that throws it again.
  return !contains(handler.body, (node) => node.type === 'Identifier' && /^_hasError\d*$/.test(node.name))
}
