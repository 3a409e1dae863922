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
  const habits = new Set<string>()
  const globals = new Set<string>()
  for (const [node, parent, frame] of sloppyNodesIn(root)) {
    const target = targetOf(node)
    for (const name of namesIn(target))
      if (!declared.has(name) && !(name in globalThis)) globals.add(name)
    frame.writesParameter ||= isParameter(target, frame)

    const isObject = parent.type === 'MemberExpression' && parent.object === node
    const property = isObject && !parent.computed ? namesIn(parent.property)[0] : undefined
    if (isArguments(node) && property === 'callee') habits.add('arguments.callee throws')
    else if (isArguments(node) && property !== 'length') frame.readsArguments = true
    if (frame.writesParameter && frame.readsArguments)
      habits.add('a parameter and its place in arguments do not change together')
    if (node.type === 'ThisExpression' && frame.isBare && isObject)
      habits.add('this is undefined in a plain call, and not the global object')
  }
  const names = [...globals].sort().join(', ')
  return [
    ...(names === '' ? [] : [`assigning to the undeclared ${names} throws`]),
    ...[...habits].sort()
  ]
}

type Visit = [node: Node, parent: Node, frame: Frame]

/** The nodes below `root`, except those in code that was strict anyway. */
function* sloppyNodesIn(root: Node): Iterable<Visit> {
  const waiting: Visit[] = [[root, root, { parameters: [], isBare: false }]]
  for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
    const [node, parent, outer] = next
    if (isStrict(node)) continue
    const hasOwnArguments = /^(Function(Declaration|Expression)|ObjectMethod)$/.test(node.type)
    const frame = hasOwnArguments ? frameOf(node as FunctionNode, parent) : outer
    yield [node, parent, frame]
    for (const child of childrenOf(node)) waiting.push([child, node, frame])
  }
}

/** Whether the target of an assignment is a parameter, by its name or as in `arguments[0]`. */
function isParameter(target: Node | undefined, { parameters }: Frame): boolean {
  if (namesIn(target).some((name) => parameters.includes(name))) return true
  return target?.type === 'MemberExpression' && isArguments(target.object) && parameters.length > 0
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
