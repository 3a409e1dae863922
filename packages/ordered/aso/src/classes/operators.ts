// Marks the query operators, such as `gte`, that an author has written in the source. A query obeys
// only marked operators (`checkOperators` in ../guest/queries.js). Otherwise a caller could pass
// `{ gte: '' }` where a query function expects a value, and read the entries of others. The marks
// are kept by ../guest/operators.js:
//
//   { gte: from }          becomes   mark({ gte: from }, 'gte')
//   bounds.gte = from      becomes   mark(bounds, 'gte').gte = from
//   { ...bounds }          becomes   mark({ ...carry(bounds) })
//   Object.assign(a, b)    becomes   mark(Object.assign(a, carry(b)))
//
// A query also refuses an object without any operator, unless it has the mark `range`. That mark
// goes to the objects that may get their operators only under a condition:
//
//   { ...(from && { gte: from }) }
//   const bounds = {}; if (from) bounds.gte = from
//   const where = { price: {} }; if (from) where.price.gte = from
//   let bounds = {}; if (from) bounds = { gte: from }
//   from ? { gte: from } : {}
import type { Node, ObjectExpression } from '@babel/types'
import MagicString from 'magic-string'
import type { Module } from '../bundle/module.ts'
import type { Sources } from '../bundle/sources.ts'
import { unlessFaulty } from '../errors.ts'
import { childrenOf, descendantsOf, keyOf, withoutTypes } from '../syntax/tree.ts'
import { type Declared, membersIn } from './chain.ts'

const OPERATORS = new Set(['gt', 'gte', 'lt', 'lte', 'prefix', 'in', 'not', 'or'])
const GUEST = 'halley:guest/operators.js'
const NAMESPACE = '__operators'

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
  // An import would turn a CommonJS file into a module.
  const isModule = module.statements.some(({ type }) => /^(?:Import|Export)/.test(type))
  const guest = isModule ? NAMESPACE : `require('${GUEST}')`
  let hasCalls = false
  // Outer nodes come first, so a call that is added later goes inside the earlier ones.
  const wrap = (node: Node, helper: 'mark' | 'carry', names: readonly string[] = []): void => {
    // This lets the bundler still drop a literal that nothing uses.
    const pure = node.type === 'ObjectExpression' ? '/* @__PURE__ */' : ''
    text()
      .appendRight(node.start ?? 0, ` ${pure}${guest}.${helper}((`)
      .prependLeft(node.end ?? 0, `)${names.map((name) => `, '${name}'`).join('')})`)
    hasCalls = true
  }
  const assignedTo = new Set(
    [
      ...nodes.flatMap(assignedOperator).map(({ object }) => object),
      ...nodes.flatMap(assignedRange)
    ].map((object) => module.textOf(object))
  )
  const markAsRange = (node: Node): void => {
    const value = withoutTypes(node)
    if (value.type === 'ObjectExpression') wrap(value, 'mark', ['range'])
  }
  for (const node of nodes) {
    if (node.type === 'ObjectExpression') {
      const names = marksFor(node)
      const spreads = node.properties.filter((one) => one.type === 'SpreadElement')
      if (names.length > 0 || spreads.length > 0) wrap(node, 'mark', names)
      for (const { argument } of spreads) wrap(argument, 'carry')
    }
    if (node.type === 'CallExpression' && module.textOf(node.callee) === 'Object.assign') {
      wrap(node, 'mark', node.arguments.some(spellsOperators) ? ['range'] : [])
      for (const source of node.arguments.slice(1))
        if (source.type !== 'SpreadElement') wrap(source, 'carry')
    }
    for (const { object, name } of assignedOperator(node)) wrap(object, 'mark', [name])
    if (node.type === 'ConditionalExpression') {
      const branches = [node.consequent, node.alternate]
      if (branches.some(spellsOperators)) branches.filter(isEmptyLiteral).forEach(markAsRange)
    }
    // Such an assignment may never run, so the literal that initialises its variable gets `range`.
    if (node.type !== 'VariableDeclarator' || node.id.type !== 'Identifier' || !node.init) continue
    if (assignedTo.has(node.id.name)) markAsRange(node.init)
    for (const [path, literal] of emptyLiteralsIn(node.init, node.id.name))
      if (assignedTo.has(path)) markAsRange(literal)
  }
  if (hasCalls && isModule) text().append(`\nimport * as ${NAMESPACE} from '${GUEST}'`)
}

/** The object and the operator, if the node is an assignment such as `bounds.gte = from`. */
function assignedOperator(node: Node): { object: Node; name: string }[] {
  if (node.type !== 'AssignmentExpression' || node.left.type !== 'MemberExpression') return []
  const { object, property, computed } = node.left
  const name = keyOf({ key: property, computed }) ?? ''
  const isOwnField = object.type === 'ThisExpression' || object.type === 'Super'
  return OPERATORS.has(name) && !isOwnField ? [{ object, name }] : []
}

/** The variable, if the node is an assignment such as `bounds = { gte: from }`. */
function assignedRange(node: Node): Node[] {
  return node.type === 'AssignmentExpression' && spellsOperators(node.right) ? [node.left] : []
}

function isEmptyLiteral(node: Node): boolean {
  const value = withoutTypes(node)
  return value.type === 'ObjectExpression' && value.properties.length === 0
}

/** The empty literals inside a literal, each with its path, such as `where.price`. */
function emptyLiteralsIn(node: Node, path: string): [path: string, literal: Node][] {
  const value = withoutTypes(node)
  if (value.type !== 'ObjectExpression') return []
  return value.properties.flatMap((one) => {
    if (one.type !== 'ObjectProperty') return []
    const inner = `${path}.${keyOf(one)}`
    return isEmptyLiteral(one.value) ? [[inner, one.value]] : emptyLiteralsIn(one.value, inner)
  })
}

/** Whether the node is or contains a literal with operators. */
function spellsOperators(node: Node): boolean {
  return descendantsOf(node).some(
    (one) => one.type === 'ObjectExpression' && operatorsIn(one.properties).length > 0
  )
}

/** The marks of a literal: its own operators, and `range` if it spreads a literal that has any. */
function marksFor({ properties }: ObjectExpression): string[] {
  const mayBeEmpty = properties.some((one) => one.type === 'SpreadElement' && spellsOperators(one))
  return [...operatorsIn(properties), ...(mayBeEmpty ? ['range'] : [])]
}

function operatorsIn(properties: ObjectExpression['properties']): string[] {
  const names = properties.flatMap((one) => {
    if (one.type !== 'ObjectProperty') return []
    return keyOf(one) ?? textsOf(one.key)
  })
  return names.filter((name) => OPERATORS.has(name))
}

/** The texts that a computed key chooses from, as in `[isReversed ? 'lt' : 'gt']`. */
function textsOf(node: Node): string[] {
  if (node.type === 'ConditionalExpression')
    return [node.consequent, node.alternate].flatMap(textsOf)
  return node.type === 'StringLiteral' ? [node.value] : []
}
