// Refuses a field whose initial value cannot be stored, because no instance could ever be created.
//
// It reads literals, and the constants at the top of the class's file. The sandbox refuses what
// only running the code would show.

import type { Node } from '@babel/types'
import type { Module } from '../bundle/module.ts'
import { childrenOf, fieldOf, keyOf, withoutTypes } from '../syntax/tree.ts'
import type { Declared } from './chain.ts'
import { NOT_VALUES } from './field-types.ts'
import { initialValuesIn } from './fields.ts'

const NOT_FINITE = /^[+-]?(?:Infinity|NaN|Number\.(?:NaN|(?:POSI|NEGA)TIVE_INFINITY))$/

/** The sandbox stores these as plain objects, with a warning. */
const CONVERTED = /^(?:URL|URLSearchParams|Text(?:En|De)coder)$/

const CONSTANT = 'keep it in a constant outside the class, or in a static field'
const NO_VALUE_YET = 'use null for a value that is not there yet'

/** @throws SourceError */
export function checkInitialValues(chain: readonly Declared[]): void {
  const members = chain.flatMap(({ node }) => node.body.body)
  const creators = members.filter(
    (member) =>
      member.type === 'ClassMethod' && ['constructor', 'onPut'].includes(keyOf(member) ?? '')
  )
  // The object that onPut returns replaces the initial values.
  if (creators.some(returnsValue)) return
  const initial = initialValuesIn(chain)
  const inCreators = creators.flatMap(usesOfThis)
  for (const { name, value, module, isInConstructor } of initial) {
    // A field is skipped if other code may replace its value before the instance is first stored.
    if (initial.some((other) => other.name === name && other.value !== value)) continue
    const ownAssignments = isInConstructor ? 1 : 0
    if (inCreators.filter((node) => mayChange(node, name)).length > ownAssignments) continue
    // The constructor's own variables may hide constants.
    const problem = problemIn(value, module, isInConstructor ? new Map() : constantsOf(module))
    if (problem === undefined) continue
    const [what, advice] = problem
    throw module.mistake(
      value,
      `the field ${name} holds ${what}, which cannot be stored; ${advice}`
    )
  }
}

function returnsValue(node: Node): boolean {
  if (node.type === 'ReturnStatement')
    return Boolean(node.argument) && node.argument?.type !== 'NullLiteral'
  return childrenOf(node).some(returnsValue)
}

/** The uses of `this` below a node: `this.a`, `this.m(…)`, or `f(this)`. */
function usesOfThis(node: Node): Node[] {
  const children = childrenOf(node)
  if (node.type === 'CallExpression' && fieldOf(node.callee) !== undefined) return [node]
  return children.some(({ type }) => type === 'ThisExpression')
    ? [node]
    : children.flatMap(usesOfThis)
}

/**
 * Whether a use of `this` may change the field. Only an access to another field is known not to.
 * Calling a method or passing `this` on may change any field.
 */
function mayChange(use: Node, field: string | undefined): boolean {
  return (fieldOf(use) ?? field) === field
}

function constantsOf({ declarations }: Module): Map<string, Node> {
  const constants = new Map<string, Node>()
  for (const node of declarations) {
    if (node.type !== 'VariableDeclaration' || node.kind !== 'const') continue
    for (const { id, init } of node.declarations)
      if (id.type === 'Identifier' && init) constants.set(id.name, init)
  }
  return constants
}

type Problem = readonly [what: string, advice: string]

/**
 * What in an initial value cannot be stored, if anything.
 * @param constants the file's constants; each is removed once it has been followed
 */
function problemIn(typed: Node, module: Module, constants: Map<string, Node>): Problem | undefined {
  const node = withoutTypes(typed)
  const text = module.textOf(node)
  const first = (parts: readonly (Node | null | undefined)[]) =>
    parts.map((part) => (part ? problemIn(part, module, constants) : undefined)).find(Boolean)
  if (NOT_FINITE.test(text)) return [text, `numbers have to be finite, so ${NO_VALUE_YET}`]
  switch (node.type) {
    case 'RegExpLiteral':
      return ['a RegExp', CONSTANT]
    case 'ArrowFunctionExpression':
    case 'FunctionExpression':
    case 'ObjectMethod':
      return ['a function', CONSTANT]
    case 'Identifier': {
      const value = constants.get(node.name)
      constants.delete(node.name)
      return first([value])
    }
    case 'ArrayExpression':
      return first(node.elements)
    case 'ObjectExpression': {
      // A spread may replace the properties in front of it.
      const lastSpread = node.properties.findLastIndex(({ type }) => type === 'SpreadElement')
      return first(node.properties.slice(lastSpread + 1))
    }
    case 'ObjectProperty':
      return node.computed ? undefined : first([node.value])
    case 'CallExpression': {
      const callee = module.textOf(node.callee)
      return callee === 'RegExp' || callee === 'Symbol' ? [`a ${callee}`, CONSTANT] : undefined
    }
    case 'NewExpression': {
      const callee = module.textOf(node.callee)
      if (module.binding(node.callee) !== undefined) return undefined
      if (callee === 'Date' && node.arguments.some((part) => isInvalidDateArgument(part, module)))
        return ['an invalid Date', NO_VALUE_YET]
      if (callee === 'Map' || callee === 'Set') return first(node.arguments)
      return NOT_VALUES.test(callee) && !CONVERTED.test(callee)
        ? [`an instance of ${callee}`, CONSTANT]
        : undefined
    }
    default:
      return undefined
  }
}

/**
 * Whether an argument of `new Date` is certainly invalid. Engines differ in the texts that they
 * accept, but none accepts one without a digit.
 */
function isInvalidDateArgument(node: Node, module: Module): boolean {
  return node.type === 'StringLiteral'
    ? !/\d/.test(node.value)
    : NOT_FINITE.test(module.textOf(node))
}
