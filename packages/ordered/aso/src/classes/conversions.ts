// Generates the code that converts arguments into the Date, Set and Map that a method declares.
// Callers that send plain JSON cannot express these. The conversion runs only for an argument that
// has failed its type check (arguments.ts), and the check then runs again.
//
//   // for { due: Date }; `fromJson` is in ../guest/checks.js
//   const toType1 = (v) => (v is a Date) ? v : (v = fromJson.Date(v));
//   const toType0 = (v) => (v has the type) ? v : (v = fromJson.parts(v, toType1, "due"));

import type { Node } from '@babel/types'
import { keyOf } from '../syntax/tree.ts'
import { fieldsOf } from './object-types.ts'
import type { Scope, Scoped, TypeNames } from './types.ts'

/**
 * A type within another one, and its place in a value: the value itself, all of its items or
 * properties, or one of them.
 */
interface Part extends Scoped {
  readonly at: 'same' | 'all' | { readonly key: string | number }
}

export class Conversions {
  readonly #functionNames = new Map<Node, string>()
  readonly #names: TypeNames
  readonly #functions: string[]
  readonly #test: (type: Node, scope: Scope) => string

  /**
   * @param functions takes the generated declarations
   * @param test gives an expression that is true if `v` has the type
   */
  constructor(names: TypeNames, functions: string[], test: (type: Node, scope: Scope) => string) {
    this.#names = names
    this.#functions = functions
    this.#test = test
  }

  /**
   * The name of the function that converts a value, or undefined if the type has nothing to
   * convert.
   */
  of(type: Node | undefined, scope: Scope): string | undefined {
    if (type === undefined || !this.#hasAny({ node: type, scope }, new Set())) return undefined
    const known = this.#functionNames.get(type)
    if (known !== undefined) return known
    const name = `toType${this.#functionNames.size}`
    this.#functionNames.set(type, name)
    const steps = this.#names.alternatives(type, scope).flatMap((one) => {
      const inner = this.#partsOf(one).flatMap(({ node, scope, at }) => {
        const convert = this.of(node, scope)
        if (convert === undefined) return []
        if (at === 'same') return `${convert}(v)`
        return `fromJson.parts(v, ${convert}${at === 'all' ? '' : `, ${JSON.stringify(at.key)}`})`
      })
      const kind = kindOf(one)
      return kind === undefined ? inner : [...inner, `fromJson.${kind}(v)`]
    })
    // Text stays text where the type allows that, as in `string | Date`.
    this.#functions.push(
      `const ${name} = (v) => (${this.#test(type, scope)}) ? v : (${steps.map((step) => `v = ${step}`).join(', ')});`
    )
    return name
  }

  /** Whether the type contains a Date, a Set or a Map. */
  #hasAny({ node, scope }: Scoped, seen: Set<Node>): boolean {
    if (seen.has(node)) return false
    seen.add(node)
    return this.#names
      .alternatives(node, scope)
      .some(
        (one) =>
          kindOf(one) !== undefined || this.#partsOf(one).some((part) => this.#hasAny(part, seen))
      )
  }

  /** @param derived the interfaces that extend this one, to detect cycles */
  #partsOf({ node, scope }: Scoped, derived: readonly Node[] = []): Part[] {
    const part = (type: Node | null | undefined, at: Part['at']): Part[] =>
      type ? [{ node: type, scope, at }] : []
    const members = (all: readonly Node[]): Part[] =>
      all.flatMap((member) => {
        if (member.type === 'TSIndexSignature')
          return part(member.typeAnnotation?.typeAnnotation, 'all')
        if (member.type !== 'TSPropertySignature') return []
        const key = keyOf(member)
        return key === undefined ? [] : part(member.typeAnnotation?.typeAnnotation, { key })
      })
    switch (node.type) {
      case 'TSArrayType':
        return part(node.elementType, 'all')
      case 'TSTypeOperator':
      case 'TSTypeAliasDeclaration':
        return part(node.typeAnnotation, 'same')
      case 'TSIntersectionType':
        return node.types.flatMap((one) => part(one, 'same'))
      case 'TSTupleType':
        return node.elementTypes.flatMap((one, key) => {
          if (one.type === 'TSNamedTupleMember') return part(one.elementType, { key })
          return part(one.type === 'TSOptionalType' ? one.typeAnnotation : one, { key })
        })
      case 'TSTypeLiteral':
        return members(node.members)
      case 'TSInterfaceDeclaration': {
        if (derived.includes(node)) return []
        const bases = (node.extends ?? []).flatMap((one): Scoped[] => {
          const declared = this.#names.declarationsOf(one.expression, scope)
          return declared.length > 0 ? declared : [{ node: one, scope }]
        })
        return [
          ...bases.flatMap((base) => this.#partsOf(base, [...derived, node])),
          ...members(node.body.body)
        ]
      }
      case 'TSThisType':
        return scope.self ? this.#partsOf(scope.self, derived) : []
      case 'ClassDeclaration':
      case 'ClassExpression': {
        if (derived.includes(node)) return []
        const bases = node.superClass ? this.#names.declarationsOf(node.superClass, scope) : []
        return [
          ...bases.flatMap((base) => this.#partsOf(base, [...derived, node])),
          ...fieldsOf(node).flatMap(({ name, type }) => part(type, { key: name }))
        ]
      }
      case 'TSInterfaceHeritage':
      case 'TSTypeReference': {
        const name = globalName({ node, scope })
        const [first, second] = node.typeArguments?.params ?? []
        if (/^(?:Readonly)?(?:Array|Set)$/.test(name)) return part(first, 'all')
        if (name === 'Record') return part(second, 'all')
        return /^(?:Readonly|NonNullable|Required|Partial|Pick|Omit)$/.test(name)
          ? part(first, 'same')
          : []
      }
      default:
        return []
    }
  }
}

/** 'Date', 'Set' or 'Map' if the type is one of these, and otherwise undefined. */
function kindOf(type: Scoped): string | undefined {
  return /^(?:Readonly)?(Date|Set|Map)$/.exec(globalName(type))?.[1]
}

/** The name that a type refers to. Empty if the type is no reference, or the name is imported. */
function globalName({ node, scope: { module } }: Scoped): string {
  const named =
    node.type === 'TSTypeReference'
      ? node.typeName
      : node.type === 'TSInterfaceHeritage' && node.expression
  const name = named ? module.textOf(named) : ''
  return module.imported(name) === undefined ? name : ''
}
