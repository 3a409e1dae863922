// An object that may end up without any bound, such as `{ ...(from && { gte: from }) }`, gets the
// mark `range`. The query then accepts it although it has no operator.
import type { Node, ObjectExpression } from '@babel/types'
import MagicString from 'magic-string'
import type { Module } from '../bundle/module.ts'
import type { Sources } from '../bundle/sources.ts'
import { unlessFaulty } from '../errors.ts'
import { childrenOf, descendantsOf, keyOf, withoutTypes } from '../syntax/tree.ts'
import { type Declared, membersIn } from './chain.ts'

const OPERATORS = new Set(['gt', 'gte', 'lt', 'lte', 'prefix', 'in', 'not', 'or'])

/** Adds the marks to `edits`, which holds the edited text of each file. */
export async function markOperators(
  chain: readonly Declared[],
  sources: Sources,
  edits: Map<Module, MagicString>
): Promise<void> {
  // An instance cannot query, so its code stays as it is.
  const skipped = new Set<Node>(
    membersIn(chain).flatMap(({ member }) => ('key' in member && !member.static ? member : []))
  )
  const modules = new Set([
    await sources.module(sources.main),
    ...chain.map(({ module }) => module)
  ])
  // The loop also visits the author's files that it adds.
  for (const module of modules) {
    const nodes: Node[] = [...module.statements]
    for (const node of nodes)
      if (!skipped.has(node)) for (const child of childrenOf(node)) nodes.push(child)
    mark(nodes, () => edits.getOrInsertComputed(module, () => new MagicString(module.text)), module)
    for (const node of module.statements) {
      const from = 'source' in node ? node.source?.value : undefined
      const other = from && (await sources.imported(from, module, true).catch(unlessFaulty))
      if (other) modules.add(other)
    }
  }
}

/** Marks the operators among the nodes of one file. `text` returns that file's editable text. */
function mark(nodes: readonly Node[], text: () => MagicString, module: Module): void {
  const markObject = (node: Node, names: readonly string[]): void => {
    if (names.length > 0) text().appendLeft((node.start ?? 0) + 1, marksOf(names))
  }
  /** The expressions to which the file assigns an operator, as text. */
  const ranges = new Set<string>()
  for (const node of nodes) {
    if (node.type === 'ObjectExpression') markObject(node, operatorsOf(node))
    if (node.type !== 'AssignmentExpression' || node.left.type !== 'MemberExpression') continue
    const { object, property, computed } = node.left
    const name = keyOf({ key: property, computed }) ?? ''
    if (!OPERATORS.has(name) || object.type === 'ThisExpression' || object.type === 'Super')
      continue
    ranges.add(module.textOf(object))
    text()
      .appendLeft(object.start ?? 0, 'globalThis.Object.assign((')
      .prependRight(object.end ?? 0, `), {${marksOf([name])}})`)
  }
  for (const node of nodes) {
    if (node.type !== 'VariableDeclarator' || node.id.type !== 'Identifier' || !node.init) continue
    const value = withoutTypes(node.init)
    if (value.type === 'ObjectExpression' && ranges.has(node.id.name)) markObject(value, ['range'])
  }
}

function operatorsOf({ properties }: ObjectExpression): string[] {
  const spreads = properties.filter(({ type }) => type === 'SpreadElement').flatMap(descendantsOf)
  const mayBeEmpty = spreads.some(
    (one) => one.type === 'ObjectExpression' && spelledIn(one.properties).length > 0
  )
  return [...spelledIn(properties), ...(mayBeEmpty ? ['range'] : [])]
}

function spelledIn(properties: ObjectExpression['properties']): string[] {
  const names = properties.flatMap((one) => (one.type === 'ObjectProperty' && keyOf(one)) || [])
  return names.filter((name) => OPERATORS.has(name))
}

function marksOf(names: readonly string[]): string {
  return names.map((name) => `[globalThis.Symbol.for("halley.operator.${name}")]: true,`).join('')
}
