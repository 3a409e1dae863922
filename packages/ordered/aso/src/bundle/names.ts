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

/** The code with spaces in place of the needless calls, so that its source map still holds. */
export function withoutNeedlessNames(code: string, program: Node): string {
  const needless: [start: number, end: number][] = []
  const remove = ({ start, end }: Node) => needless.push([start ?? 0, end ?? 0])
  walk(program, (node, parent) => {
    // class A { static { __name(this, "A") } }
    if (node.type === 'ClassDeclaration' || node.type === 'ClassExpression') {
      const name = node.id?.name ?? impliedName(parent)
      for (const member of node.body.body)
        if (
          member.type === 'StaticBlock' &&
          member.body.length === 1 &&
          restores(member.body[0], name)
        )
          remove(member)
    }
    // function f() {} __name(f, "f")
    if ('body' in node && Array.isArray(node.body))
      for (const [at, statement] of node.body.entries()) {
        const [previous, target] = [node.body[at - 1], namingOf(statement)?.target]
        const name = previous?.type === 'FunctionDeclaration' ? previous.id?.name : undefined
        if (target?.type === 'Identifier' && target.name === name && restores(statement, name))
          remove(statement)
      }
    // const f = __name(() => {}, "f"), of which only the call around the function is removed
    const target = node.type === 'CallExpression' ? namingOf(node)?.target : undefined
    if (target?.type !== 'ArrowFunctionExpression' && target?.type !== 'FunctionExpression') return
    const id = 'id' in target ? target.id?.name : undefined
    if (!restores(node, id ?? impliedName(parent))) return
    const [start, end] = [node.start ?? 0, node.end ?? 0]
    // Where it may begin a statement, a function needs the call's parentheses, so one character is
    // kept at each end.
    const kept = start === parent?.start || parent?.type === 'ExportDefaultDeclaration' ? 1 : 0
    needless.push(
      [start, start + `${HELPER}(`.length - kept],
      [code.lastIndexOf(',', end - 1), end - kept]
    )
  })
  let [result, done] = ['', 0]
  for (const [start, end] of needless.sort(([a], [b]) => a - b)) {
    result += code.slice(done, start) + code.slice(start, end).replace(/./g, ' ')
    done = end
  }
  return result + code.slice(done)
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
