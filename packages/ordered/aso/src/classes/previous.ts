// Finds out whether a class's `onUpgrade(previous)` migrates by changing the objects inside
// `previous`, as in `previous.items.push(…)`, instead of those in `this`. Such an onUpgrade works
// only if `this` and `previous` share their objects, so the class is flagged `isShared`. For any
// other onUpgrade, `this` is a copy, so that it can empty a field and refill it from `previous`
// (../guest/upgrade.js).

import type { Node } from '@babel/types'
import { nameOf } from '../syntax/scopes.ts'
import { isMember, keyOf, propertyOf, targetOf, walk } from '../syntax/tree.ts'
import type { Declared } from './chain.ts'

/**
 * Methods that change their object. `sort` and `reverse` are left out, because code often calls
 * them only to read in another order.
 */
const CHANGING = /^(?:push|pop|shift|unshift|splice|fill|set|add|delete|clear)$/

export function changesPrevious(chain: readonly Declared[]): boolean {
  const handler = chain
    .flatMap(({ node }) => node.body.body)
    .filter((member) => member.type === 'ClassMethod')
    .find((method) => !method.static && keyOf(method) === 'onUpgrade')
  const [previous] = handler?.params ?? []
  if (handler === undefined || previous === undefined) return false
  /** The variables that hold `previous` or a part of it. */
  const parts = new Set(namesIn(previous))
  const isPart = (node: Node | null | undefined): boolean => {
    if (node?.type === 'Identifier') return parts.has(node.name)
    if (node?.type === 'LogicalExpression') return isPart(node.left)
    if (node?.type === 'CallExpression')
      return isObjectMethod(node.callee, 'values') && isPart(node.arguments[0])
    if (!node) return false
    if (isMember(node)) return isPart(node.object)
    // A wrapper, such as `previous.items!` or a cast.
    return 'expression' in node && isPart(node.expression as Node)
  }
  // Only the objects inside `previous` are shared with `this`, so a change of `previous` itself
  // does not count.
  const isInner = (node: Node | undefined): boolean =>
    isPart(node) && !(node?.type === 'Identifier' && node.name === nameOf(previous))
  const bind = (pattern: Node | undefined): void => {
    for (const name of pattern ? namesIn(pattern) : []) parts.add(name)
  }
  let [usesThis, isChanged] = [false, false]
  walk(handler.body, (node) => {
    usesThis ||= node.type === 'ThisExpression' || node.type === 'Super'
    if (node.type === 'VariableDeclarator' && isPart(node.init)) bind(node.id)
    if (node.type === 'ForOfStatement' && isPart(node.right)) bind(node.left)
    const target = targetOf(node)
    isChanged ||= target !== undefined && isMember(target) && isInner(target.object)
    if (node.type !== 'CallExpression' && node.type !== 'OptionalCallExpression') return
    const { callee } = node
    const [first] = node.arguments
    isChanged ||= isObjectMethod(callee, 'assign') && isInner(first)
    if (!isMember(callee) || !isPart(callee.object)) return
    isChanged ||= CHANGING.test(propertyOf(callee))
    if (propertyOf(callee) === 'forEach' && first !== undefined && 'params' in first)
      bind(first.params[0])
  })
  // An onUpgrade that never uses `this` can migrate only through `previous`, perhaps in a helper
  // that this file cannot follow.
  return isChanged || !usesThis
}

/** Whether the callee is this function of the global `Object`, such as `Object.assign`. */
function isObjectMethod(callee: Node, method: string): boolean {
  return isMember(callee) && nameOf(callee.object) === 'Object' && propertyOf(callee) === method
}

/** The variables that a pattern declares. A rest element is a new object, so it does not count. */
function namesIn(node: Node | null): string[] {
  switch (node?.type) {
    case 'Identifier':
      return [node.name]
    case 'AssignmentPattern':
      return namesIn(node.left)
    case 'ObjectPattern':
      return node.properties.flatMap((one) => ('value' in one ? namesIn(one.value) : []))
    case 'ArrayPattern':
      return node.elements.flatMap(namesIn)
    case 'VariableDeclaration':
      return node.declarations.flatMap(({ id }) => namesIn(id))
    default:
      return []
  }
}
