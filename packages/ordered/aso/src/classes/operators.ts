// Marks the query operators, such as `gte`, that an author has written in the source. A query obeys
// only marked operators (`checkOperators` in ../guest/queries.js). Otherwise a caller could pass
// `{ gte: '' }` where a query function expects a value, and read the entries of others. A mark is a
// property whose key is a symbol, so no data can contain one. With GTE for the symbol of `gte`:
//
//   { gte: from }        becomes   { [GTE]: true, gte: from }
//   bounds.gte = from    becomes   Object.assign(bounds, { [GTE]: true }).gte = from
//
// A query also refuses an object without any operator, unless it has the mark `range`. That mark
// goes to the objects that may get their operators only under a condition:
//
//   { ...(from && { gte: from }) }
//   const bounds = {}; if (from) bounds.gte = from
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
    markFile(
      nodes,
      () => edits.getOrInsertComputed(module, () => new MagicString(module.text)),
      module
    )
    for (const node of module.statements) {
      const from = 'source' in node ? node.source?.value : undefined
      const other = from && (await sources.imported(from, module, true).catch(unlessFaulty))
      if (other) modules.add(other)
    }
  }
}

/** Marks the operators among the nodes of one file. `text` returns that file's editable text. */
function markFile(nodes: readonly Node[], text: () => MagicString, module: Module): void {
  const markObject = (node: Node, names: readonly string[]): void => {
    if (names.length > 0) text().appendLeft((node.start ?? 0) + 1, sourceOfMarks(names))
  }
  /** The expressions to which the file assigns an operator, as text. */
  const assignedTo = new Set<string>()
  for (const node of nodes) {
    if (node.type === 'ObjectExpression') markObject(node, marksFor(node))
    if (node.type !== 'AssignmentExpression' || node.left.type !== 'MemberExpression') continue
    const { object, property, computed } = node.left
    const name = keyOf({ key: property, computed }) ?? ''
    const isOwnField = object.type === 'ThisExpression' || object.type === 'Super'
    if (!OPERATORS.has(name) || isOwnField) continue
    assignedTo.add(module.textOf(object))
    text()
      .appendLeft(object.start ?? 0, 'globalThis.Object.assign((')
      .prependRight(object.end ?? 0, `), {${sourceOfMarks([name])}})`)
  }
  // Such an assignment may never run, so the literal that initialises its variable gets `range`.
  for (const node of nodes) {
    if (node.type !== 'VariableDeclarator' || node.id.type !== 'Identifier' || !node.init) continue
    const value = withoutTypes(node.init)
    if (value.type === 'ObjectExpression' && assignedTo.has(node.id.name))
      markObject(value, ['range'])
  }
}

/** The marks of a literal: its own operators, and `range` if it spreads a literal that has any. */
function marksFor({ properties }: ObjectExpression): string[] {
  const spreads = properties.filter(({ type }) => type === 'SpreadElement').flatMap(descendantsOf)
  const mayBeEmpty = spreads.some(
    (one) => one.type === 'ObjectExpression' && operatorsIn(one.properties).length > 0
  )
  return [...operatorsIn(properties), ...(mayBeEmpty ? ['range'] : [])]
}

function operatorsIn(properties: ObjectExpression['properties']): string[] {
  const names = properties.flatMap((one) => (one.type === 'ObjectProperty' && keyOf(one)) || [])
  return names.filter((name) => OPERATORS.has(name))
}

function sourceOfMarks(names: readonly string[]): string {
  return names.map((name) => `[globalThis.Symbol.for("halley.operator.${name}")]: true,`).join('')
}
