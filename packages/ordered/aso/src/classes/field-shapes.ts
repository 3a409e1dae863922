// Infers what each field of a class can hold, from its declared type or its initial value, so that
// indexes.ts can check the class's indexes. There is no type checker, so what cannot be read in the
// author's files is `unknown`, and is checked when a call stores it.

import type { Node, ObjectExpression, TSTypeElement } from '@babel/types'
import type { IndexType } from '@halley/class-model'
import { fieldOf, keyOf, walk } from '../syntax/tree.ts'
import type { Declared } from './chain.ts'
import { genericsOf, type Scope, type TypeNames } from './types.ts'

/**
 * One kind of value that a field can hold. Null and undefined are left out, because an index
 * accepts them in any field.
 */
export type Shape =
  /** `only`: the one value of a literal type. */
  | { readonly kind: IndexType | 'unknown' | 'Map' | 'Uint8Array'; readonly only?: unknown }
  | { readonly kind: 'list'; items(): Shape[] }
  /** `property` returns undefined if the object is known to lack it. */
  | { readonly kind: 'object'; property(name: string): Shape[] | undefined }

const UNKNOWN: Shape[] = [{ kind: 'unknown' }]

const SIMPLE: Partial<Record<Node['type'], IndexType>> = {
  TSStringKeyword: 'string',
  TSNumberKeyword: 'number',
  TSBooleanKeyword: 'boolean',
  TSBigIntKeyword: 'bigint',
  StringLiteral: 'string',
  TemplateLiteral: 'string',
  TSTemplateLiteralType: 'string',
  NumericLiteral: 'number',
  BooleanLiteral: 'boolean',
  BigIntLiteral: 'bigint'
}

/**
 * The stored fields of the class, by name. One that is assigned but not declared is `unknown`.
 * @param chain the class, followed by its base classes
 */
export function fieldShapes(chain: readonly Declared[], names: TypeNames): Map<string, Shape[]> {
  const fields = new Map<string, Shape[]>()
  const assigned: string[] = []
  for (const { module, node } of chain.toReversed()) {
    const scope = { module, generics: genericsOf(node) }
    for (const member of node.body.body) {
      if (!('static' in member) || member.static) continue
      const name = 'value' in member ? keyOf(member) : undefined
      if (name !== undefined && 'value' in member)
        fields.set(name, shapesOf(member.typeAnnotation ?? member.value, scope, names))
      walk(member, (inner) => {
        const parameter = inner.type === 'TSParameterProperty' ? inner.parameter : undefined
        const id = parameter?.type === 'AssignmentPattern' ? parameter.left : parameter
        if (id?.type === 'Identifier') assigned.push(id.name)
        if (inner.type === 'AssignmentExpression') assigned.push(fieldOf(inner.left) ?? '')
      })
    }
  }
  const members = chain.flatMap(({ node }) => node.body.body)
  const accessors = members.flatMap((one) =>
    one.type === 'ClassMethod' && !one.static ? keyOf(one) : []
  )
  for (const name of assigned)
    if (name !== '' && !fields.has(name) && !accessors.includes(name)) fields.set(name, UNKNOWN)
  return fields
}

/** @param node a type, or an initial value */
function shapesOf(node: Node | null | undefined, scope: Scope, names: TypeNames): Shape[] {
  if (!node) return UNKNOWN
  return names.alternatives(node, scope).flatMap(({ node, scope }): Shape[] => {
    const of = (inner: Node | null | undefined) => shapesOf(inner, scope, names)
    const object = (members: readonly Node[], isComplete: boolean): Shape[] => {
      const property = (name: string) => {
        const found = members.find((one) => 'key' in one && keyOf(one) === name)
        if (found === undefined) return isComplete ? undefined : UNKNOWN
        if (found.type === 'ObjectProperty') return of(found.value)
        return found.type === 'TSPropertySignature' ? of(found.typeAnnotation) : UNKNOWN
      }
      return [{ kind: 'object', property }]
    }
    switch (node.type) {
      case 'TSNullKeyword':
      case 'TSUndefinedKeyword':
        return []
      case 'TSTypeAnnotation':
        return of(node.typeAnnotation)
      case 'TSAsExpression':
        return of(
          scope.module.textOf(node.typeAnnotation) === 'const'
            ? node.expression
            : node.typeAnnotation
        )
      case 'TSTypeOperator':
        return node.operator === 'readonly' ? of(node.typeAnnotation) : UNKNOWN
      case 'TSLiteralType':
        return of(node.literal).map((shape) =>
          'value' in node.literal ? { ...shape, only: node.literal.value } : shape
        )
      case 'UnaryExpression':
        return node.operator === '-' && node.argument.type === 'NumericLiteral'
          ? of(node.argument)
          : UNKNOWN
      case 'TSEnumDeclaration':
        return node.body.members.flatMap(({ initializer }) =>
          initializer ? of(initializer) : { kind: 'number' }
        )
      case 'TSArrayType':
        return [{ kind: 'list', items: () => of(node.elementType) }]
      case 'ArrayExpression':
        return [{ kind: 'list', items: () => UNKNOWN }]
      case 'TSTypeLiteral':
        return object(node.members, isClosed(node.members))
      case 'TSInterfaceDeclaration':
        return object(node.body.body, isClosed(node.body.body) && !node.extends?.length)
      case 'ObjectExpression':
        return object(node.properties, isFixed(node, scope))
      case 'TSTypeReference':
      case 'NewExpression': {
        const name = scope.module.textOf(
          node.type === 'NewExpression' ? node.callee : node.typeName
        )
        const [first] = node.typeArguments?.params ?? []
        if (scope.module.imported(name) !== undefined || scope.generics.includes(name))
          return UNKNOWN
        if (/^(?:Readonly)?(?:Array|Set)$/.test(name))
          return [{ kind: 'list', items: () => of(first) }]
        if (/^(?:Readonly)?Map$/.test(name)) return [{ kind: 'Map' }]
        if (name === 'Record') return object([], false)
        return name === 'Date'
          ? [{ kind: 'date' }]
          : name === 'Uint8Array'
            ? [{ kind: name }]
            : UNKNOWN
      }
      default:
        return [{ kind: SIMPLE[node.type] ?? 'unknown' }]
    }
  })
}

/**
 * Whether an object literal fixes the field's properties. It does in TypeScript, unless it is
 * empty. In JavaScript the field may gain more.
 */
function isFixed({ properties }: ObjectExpression, { module }: Scope): boolean {
  const isNamed = (one: (typeof properties)[number]) =>
    one.type === 'ObjectProperty' && keyOf(one) !== undefined
  return /\.[cm]?tsx?$/.test(module.path) && properties.length > 0 && properties.every(isNamed)
}

/** Whether a type's members are all named properties, so that it has no others. */
function isClosed(members: readonly TSTypeElement[]): boolean {
  return members.every(
    (member) => member.type === 'TSPropertySignature' && keyOf(member) !== undefined
  )
}
