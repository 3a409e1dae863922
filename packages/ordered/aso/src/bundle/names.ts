// Preserves the `name` of functions and classes in a bundle. esbuild renames those that share a
// name, and a class that refers to itself. Its option `keepNames` restores the names, but with a
// call of `__name` each time that any function is created. Those calls would slow methods and
// enlarge bundles, so this file removes the ones that change nothing:
//
//   const twice = __name((n) => 2 * n, "twice")             removed
//   var A = class _A { static { __name(this, "A") } }       kept

import type { Node } from '@babel/types'
import { nameOf } from '../syntax/scopes.ts'
import { keyOf, walk } from '../syntax/tree.ts'

type Range = [start: number, end: number]

/** The code with spaces in place of the needless calls, so that its source map still holds. */
export function withoutNeedlessNames(code: string, program: Node): string {
  const needless: Range[] = []
  walk(program, (node, parent) => {
    for (const block of needlessInClass(node, parent)) needless.push(rangeOf(block))
    for (const statement of needlessAfterFunctions(node)) needless.push(rangeOf(statement))
    needless.push(...needlessAroundFunction(code, node, parent))
  })
  let result = ''
  let done = 0
  for (const [start, end] of needless.sort(([a], [b]) => a - b)) {
    result += code.slice(done, start) + code.slice(start, end).replace(/./g, ' ')
    done = end
  }
  return result + code.slice(done)
}

/** The static block in `class A { static { __name(this, "A") } }`. */
function needlessInClass(node: Node, parent: Node | undefined): Node[] {
  if (node.type !== 'ClassDeclaration' && node.type !== 'ClassExpression') return []
  const name = node.id?.name ?? impliedName(parent)
  return node.body.body.filter(
    (member) =>
      member.type === 'StaticBlock' && member.body.length === 1 && restores(member.body[0], name)
  )
}

/** The second statement of each `function f() {} __name(f, "f")` in the node's body. */
function needlessAfterFunctions(node: Node): Node[] {
  if (!('body' in node) || !Array.isArray(node.body)) return []
  const statements: readonly Node[] = node.body
  return statements.filter((statement, index) => {
    const previous = statements[index - 1]
    const name = previous?.type === 'FunctionDeclaration' ? previous.id?.name : undefined
    const target = namingOf(statement)?.target
    return target?.type === 'Identifier' && target.name === name && restores(statement, name)
  })
}

/** The parts of the call before and after the function in `const f = __name(() => {}, "f")`. */
function needlessAroundFunction(code: string, node: Node, parent: Node | undefined): Range[] {
  const target = node.type === 'CallExpression' ? namingOf(node)?.target : undefined
  if (target?.type !== 'ArrowFunctionExpression' && target?.type !== 'FunctionExpression') return []
  const id = 'id' in target ? target.id?.name : undefined
  if (!restores(node, id ?? impliedName(parent))) return []
  const [start, end] = rangeOf(node)
  // A function at the start of a statement would be read as a declaration. It then keeps the call's
  // parentheses, which are one character of each part.
  const mayBeginStatement = start === parent?.start || parent?.type === 'ExportDefaultDeclaration'
  const kept = mayBeginStatement ? 1 : 0
  return [
    [start, start + `${HELPER}(`.length - kept],
    [code.lastIndexOf(',', end - 1), end - kept]
  ]
}

function rangeOf({ start, end }: Node): Range {
  return [start ?? 0, end ?? 0]
}

const HELPER = '__name'

/** The two arguments of `__name(target, name)`, or undefined if the node is no such call. */
function namingOf(
  node: Node | undefined
): { target: Node | undefined; name: Node | undefined } | undefined {
  if (node?.type === 'ExpressionStatement') return namingOf(node.expression)
  if (node?.type !== 'CallExpression' || nameOf(node.callee) !== HELPER) return undefined
  return { target: node.arguments[0], name: node.arguments[1] }
}

/**
 * Whether the node is a call of `__name` that gives this name. A name with a comma does not count,
 * because the caller finds the end of the function by the call's last comma.
 */
function restores(node: Node | undefined, name: string | undefined): boolean {
  const given = namingOf(node)?.name
  return given?.type === 'StringLiteral' && given.value === name && !name.includes(',')
}

/** The name that JavaScript gives to an anonymous function in this place. */
function impliedName(parent: Node | undefined): string | undefined {
  switch (parent?.type) {
    case 'VariableDeclarator':
      return parent.id.type === 'Identifier' ? parent.id.name : undefined
    case 'AssignmentExpression':
    case 'AssignmentPattern':
      return parent.left.type === 'Identifier' ? parent.left.name : undefined
    case 'ObjectProperty':
    case 'ClassProperty':
    case 'ClassPrivateProperty':
      return keyOf(parent)
    default:
      return undefined
  }
}
