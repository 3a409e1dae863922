// Notes which properties an onUpgrade changes, so that queries do not read an indexed field that is about to get another meaning, as from
// euros to cents (classes/src/classes/shapes.ts). It follows calls of the class's own methods, and of functions in the same file.
import type { Node } from '@babel/types'
import { sha256, type UpgradeNotes } from '@halley/model'
import { keyOf, type Module, walk } from '../bundle/module.ts'
import type { Declared } from './fields.ts'
import { CHANGING, isOfObject, targetOf } from './previous.ts'

/** Undefined if the class has no onUpgrade. */
export function upgradeNotes(chain: readonly Declared[]): UpgradeNotes | undefined {
  const reached = new Map(methodsNamed('onUpgrade', chain))
  if (reached.size === 0) return undefined
  const writes: [path: string, digest: string][] = []
  // The loop also visits the functions that it adds.
  for (const [body, module] of reached)
    walk(body, (node) => {
      for (const [called, owner] of calledBy(node, module, chain)) reached.set(called, owner)
      for (const path of writtenBy(node))
        if (path !== '') writes.push([path, digestOf([module.textOf(node)])])
    })
  return { digest: digestOf(Array.from(reached, ([body, module]) => module.textOf(body))), writes }
}

/** Formatting does not count. */
function digestOf(texts: readonly string[]): string {
  return sha256(texts.join().replace(/[\s;'"]/g, '')).slice(0, 8)
}

function methodsNamed(name: string, chain: readonly Declared[]): [Node, Module][] {
  return chain.flatMap(({ node, module }) =>
    node.body.body
      .filter((member) => 'params' in member && 'key' in member && keyOf(member) === name)
      .map((method): [Node, Module] => [method, module])
  )
}

function calledBy(node: Node, module: Module, chain: readonly Declared[]): [Node, Module][] {
  if (node.type !== 'CallExpression') return []
  const { callee } = node
  if ('object' in callee && callee.object.type === 'ThisExpression')
    return methodsNamed(pathOf(callee), chain)
  if (callee.type !== 'Identifier') return []
  return module.declarations
    .flatMap((one): Node[] => (one.type === 'VariableDeclaration' ? one.declarations : [one]))
    .filter((one) => 'id' in one && one.id?.type === 'Identifier' && one.id.name === callee.name)
    .map((declaration) => [declaration, module])
}

/** The paths of the properties that a node sets, deletes or changes in place. */
function writtenBy(node: Node): string[] {
  const target = targetOf(node)
  if (target !== undefined) return [pathOf(target)]
  // An object that onUpgrade returns replaces the state.
  if (node.type === 'ReturnStatement') return keysOf(node.argument)
  if (node.type !== 'CallExpression' && node.type !== 'OptionalCallExpression') return []
  const { callee } = node
  if (isOfObject(callee, 'assign')) return node.arguments.flatMap(keysOf)
  const names = pathOf(callee).split('.')
  return CHANGING.test(names.at(-1) ?? '') ? [names.slice(0, -1).join('.')] : []
}

function keysOf(node: Node | null | undefined): string[] {
  if (node && 'expression' in node && typeof node.expression === 'object') return keysOf(node.expression)
  if (node?.type !== 'ObjectExpression') return []
  return node.properties.flatMap((property) => ('key' in property ? (keyOf(property) ?? []) : []))
}

/** The names after the first object: `lines.price` for `this.lines[0].price`, and nothing for a variable. */
function pathOf(node: Node): string {
  if (node.type === 'MemberExpression' || node.type === 'OptionalMemberExpression')
    return [pathOf(node.object), keyOf({ key: node.property, computed: node.computed })]
      .filter(Boolean)
      .join('.')
  // Casts and `!` have an inner expression.
  return 'expression' in node && typeof node.expression === 'object' ? pathOf(node.expression) : ''
}
