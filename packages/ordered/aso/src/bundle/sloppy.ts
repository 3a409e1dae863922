// Warns of CommonJS that relies on sloppy mode. Node.js runs such a file in sloppy mode unless it
// says "use strict", but a bundle is one ES module, and so all of it is strict. What is a syntax
// error there, such as `with`, is refused by esbuild.

import type { Function as FunctionNode, Node } from '@babel/types'
import { declaredIn, namesIn } from '../syntax/scopes.ts'
import { childrenOf } from '../syntax/tree.ts'
import type { Section } from './sections.ts'

/** The enclosing function, not counting arrow functions, and what its code was seen to do. */
interface Frame {
  /**
   * The names of the parameters. Empty if there is a default, a rest or a pattern, because even
   * sloppy mode does not link those to `arguments`.
   */
  readonly parameters: readonly string[]
  /**
   * Whether the function is called immediately, as in `(function () { … })()`, without a `this`.
   */
  readonly isBare: boolean
  writesParameter?: boolean
  readsArguments?: boolean
}

/** Returns one warning for each CommonJS file that relies on sloppy mode. */
export function sloppyWarnings(
  program: Node,
  sections: readonly Section[],
  nameOf: (source: string) => string
): string[] {
  const wrappers = sections.filter(({ text }) => /^var [\w$]+ = __commonJS\(/.test(text))
  if (wrappers.length === 0) return []
  const declared = declaredIn(program)
  return wrappers.flatMap(({ source, statement }) => {
    const habits = habitsIn(statement, declared)
    if (habits.length === 0) return []
    return `${nameOf(source)} is CommonJS without "use strict", but runs in strict mode here: ${habits.join('; ')}`
  })
}

/** Describes each reliance on sloppy mode in a CommonJS module. */
function habitsIn(root: Node, declared: ReadonlySet<string>): string[] {
  const [habits, globals] = [new Set<string>(), new Set<string>()]
  const waiting: [Node, Node, Frame][] = [[root, root, { parameters: [], isBare: false }]]
  for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
    const [node, parent, outer] = next
    if (isStrict(node)) continue
    const frame = /^(Function(Declaration|Expression)|ObjectMethod)$/.test(node.type)
      ? frameOf(node as FunctionNode, parent)
      : outer
    const target = targetOf(node)
    for (const name of namesIn(target)) {
      if (!declared.has(name) && !(name in globalThis)) globals.add(name)
      frame.writesParameter ||= frame.parameters.includes(name)
    }
    if (
      target?.type === 'MemberExpression' &&
      isArguments(target.object) &&
      frame.parameters.length > 0
    )
      frame.writesParameter = true
    const isObject = parent.type === 'MemberExpression' && parent.object === node
    const property = isObject && !parent.computed ? namesIn(parent.property)[0] : undefined
    if (isArguments(node) && property === 'callee') habits.add('arguments.callee throws')
    else if (isArguments(node) && property !== 'length') frame.readsArguments = true
    if (frame.writesParameter && frame.readsArguments)
      habits.add('a parameter and its place in arguments do not change together')
    if (node.type === 'ThisExpression' && frame.isBare && isObject)
      habits.add('this is undefined in a plain call, and not the global object')
    for (const child of childrenOf(node)) waiting.push([child, node, frame])
  }
  const names = [...globals].sort().join(', ')
  return [
    ...(names === '' ? [] : [`assigning to the undeclared ${names} throws`]),
    ...[...habits].sort()
  ]
}

function frameOf(node: FunctionNode, parent: Node): Frame {
  const isSimple = node.params.every(({ type }) => type === 'Identifier')
  return {
    parameters: isSimple ? node.params.flatMap(namesIn) : [],
    isBare: parent.type === 'CallExpression' && parent.callee === node
  }
}

function isStrict(node: Node): boolean {
  if (node.type === 'ClassBody') return true
  return (
    node.type === 'BlockStatement' &&
    node.directives.some(({ value }) => value.value === 'use strict')
  )
}

function isArguments(node: Node): boolean {
  return node.type === 'Identifier' && node.name === 'arguments'
}

/** What the node assigns to. */
function targetOf(node: Node): Node | undefined {
  if (node.type === 'UpdateExpression') return node.argument
  const assigns =
    node.type === 'AssignmentExpression' ||
    node.type === 'ForInStatement' ||
    node.type === 'ForOfStatement'
  return assigns ? node.left : undefined
}
