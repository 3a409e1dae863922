// Reads `static limits = limits({ … })`, by which a class lowers its limits. They go into the
// bundle's header (dht/model/src/record/bundle.ts), so that a node knows them before it runs any
// code.
//
// Only the `limits` of 'halley-dht/object' has this meaning. Any other `static limits` is an
// ordinary field.

import type { CallExpression, Node } from '@babel/types'
import { CLASS_LIMITS, type ClassLimits, HIGHEST_OBJECT_LIMITS } from '@halley/model'
import type { Module } from '../bundle/module.ts'
import { isOurs } from '../bundle/object-imports.ts'
import { keyOf } from '../syntax/tree.ts'
import { type Declared, membersIn } from './chain.ts'

/**
 * The limits that the class and its base classes set. A derived class replaces those that it names.
 * @throws SourceError
 */
export function declaredLimits(chain: readonly Declared[]): ClassLimits {
  const entries = membersIn(chain.toReversed()).flatMap(({ module, member }) => {
    if (!('value' in member)) return []
    const { value } = member
    if (value?.type !== 'CallExpression' || !isOurs(module, value.callee, 'limits')) return []
    if (!member.static || keyOf(member) !== 'limits')
      throw module.mistake(member, `limits() has no effect here; write: ${USAGE}`)
    return entriesOf(module, value)
  })
  return Object.fromEntries(entries)
}

const USAGE = 'static limits = limits({ memoryBytes: 8_000_000 })'

function entriesOf(module: Module, call: CallExpression): [string, number][] {
  const [object] = call.arguments
  if (object?.type !== 'ObjectExpression')
    throw module.mistake(call, `limits() takes an object literal: ${USAGE}`)
  return object.properties.map((property) => {
    const name = CLASS_LIMITS.find(
      (one) => property.type === 'ObjectProperty' && keyOf(property) === one
    )
    if (name === undefined || property.type !== 'ObjectProperty')
      throw module.mistake(
        property,
        `a class can lower ${CLASS_LIMITS.join(', ')}, and nothing else`
      )
    const [value, max] = [numberOf(property.value), HIGHEST_OBJECT_LIMITS[name]]
    if (Number.isInteger(value) && value >= 1 && value <= max) return [name, value]
    throw module.mistake(
      property,
      `${name} must be a whole number from 1 to ${max}, written as a number or a product of numbers`
    )
  })
}

/** NaN for an expression that only running the code could evaluate. */
function numberOf(node: Node): number {
  if (node.type === 'NumericLiteral') return node.value
  if (node.type !== 'BinaryExpression') return Number.NaN
  const [left, right] = [numberOf(node.left), numberOf(node.right)]
  if (node.operator === '*') return left * right
  return node.operator === '**' ? left ** right : Number.NaN
}
