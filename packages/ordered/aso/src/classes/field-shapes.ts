// Infers what each field of a class can hold, from its declared type or its initial value, so that
// indexes.ts can check the class's indexes. There is no type checker, so what cannot be read in the
// author's files is `unknown`, and is checked when a call stores it.

import type {
  NewExpression,
  Node,
  ObjectExpression,
  TSTypeElement,
  TSTypeReference
} from '@babel/types'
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
      assigned.push(...fieldsAssignedIn(member))
    }
  }
  const members = chain.flatMap(({ node }) => node.body.body)
  // An assignment to the name of a setter or method does not make a stored field.
  const methods = members.flatMap((one) =>
    one.type === 'ClassMethod' && !one.static ? keyOf(one) : []
  )
  for (const name of assigned)
    if (name !== '' && !fields.has(name) && !methods.includes(name)) fields.set(name, UNKNOWN)
  return fields
}

/** The fields that a member assigns, also as parameter properties. Other targets give ''. */
function fieldsAssignedIn(member: Node): string[] {
  const assigned: string[] = []
  walk(member, (inner) => {
    const parameter = inner.type === 'TSParameterProperty' ? inner.parameter : undefined
    const id = parameter?.type === 'AssignmentPattern' ? parameter.left : parameter
    if (id?.type === 'Identifier') assigned.push(id.name)
    if (inner.type === 'AssignmentExpression') assigned.push(fieldOf(inner.left) ?? '')
  })
  return assigned
}

/** @param node a type, or an initial value */
function shapesOf(node: Node | null | undefined, scope: Scope, names: TypeNames): Shape[] {
  if (!node) return UNKNOWN
  return names.alternatives(node, scope).flatMap(({ node, scope }): Shape[] => {
    const of: ShapesOf = (inner) => shapesOf(inner, scope, names)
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
        return objectShapes(node.members, isClosed(node.members), of)
      case 'TSInterfaceDeclaration':
        return objectShapes(node.body.body, isClosed(node.body.body) && !node.extends?.length, of)
      case 'ObjectExpression':
        return objectShapes(node.properties, isFixed(node, scope), of)
      case 'TSTypeReference':
      case 'NewExpression':
        return builtInShapes(node, scope, of)
      default:
        return [{ kind: SIMPLE[node.type] ?? 'unknown' }]
    }
  })
}

/** `shapesOf`, in the scope of the enclosing type or value. */
type ShapesOf = (node: Node | null | undefined) => Shape[]

/** @param isComplete the object has no properties but `members` */
function objectShapes(members: readonly Node[], isComplete: boolean, of: ShapesOf): Shape[] {
  const property = (name: string) => {
    const found = members.find((one) => 'key' in one && keyOf(one) === name)
    if (found === undefined) return isComplete ? undefined : UNKNOWN
    if (found.type === 'ObjectProperty') return of(found.value)
    return found.type === 'TSPropertySignature' ? of(found.typeAnnotation) : UNKNOWN
  }
  return [{ kind: 'object', property }]
}

/** The shapes of a built-in type, as in `Set<string>` or `new Date()`. Any other is unknown. */
function builtInShapes(node: TSTypeReference | NewExpression, scope: Scope, of: ShapesOf): Shape[] {
  const name = scope.module.textOf(node.type === 'NewExpression' ? node.callee : node.typeName)
  const [itemType] = node.typeArguments?.params ?? []
  const isShadowed = scope.module.imported(name) !== undefined || scope.generics.includes(name)
  if (isShadowed) return UNKNOWN
  if (/^(?:Readonly)?(?:Array|Set)$/.test(name))
    return [{ kind: 'list', items: () => of(itemType) }]
  if (/^(?:Readonly)?Map$/.test(name)) return [{ kind: 'Map' }]
  if (name === 'Record') return objectShapes([], false, of)
  if (name === 'Date') return [{ kind: 'date' }]
  if (name === 'Uint8Array') return [{ kind: name }]
  return UNKNOWN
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
