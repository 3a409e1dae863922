// Lists the properties of an object type, through interfaces, classes, intersections, and utility
// types such as `Partial`. The check of an argument (arguments.ts) needs them all at once, because
// it refuses any other property.
import type { Class, Node, TSInterfaceDeclaration } from '@babel/types'
import { isTypeScript } from '../files.ts'
import { descendantsOf, fieldOf, keyOf } from '../syntax/tree.ts'
import { extendsRoom } from './chain.ts'
import type { Scope, Scoped, TypeNames } from './types.ts'

export interface Property {
  /** The value has all of these types. Empty if its type is unknown. */
  readonly types: readonly Scoped[]
  readonly isOptional: boolean
  /** A `private` or `protected` field of a class, which `keyof` leaves out. */
  readonly isHidden?: boolean
}

export interface ObjectType {
  readonly properties: ReadonlyMap<string, Property>
  /** The types of its index signatures. */
  readonly values: readonly Scoped[]
  /**
   * Whether it may have further properties, because of an index signature or a part that cannot be
   * read.
   */
  readonly isOpen: boolean
}

const EMPTY: ObjectType = { properties: new Map(), values: [], isOpen: false }
const UNKNOWN: ObjectType = { ...EMPTY, isOpen: true }
const UNTYPED: Property = { types: [], isOptional: true }

/**
 * An intersection of unions has an alternative for each combination. With more than this, it is not
 * checked.
 */
const MOST_ALTERNATIVES = 256

export class ObjectTypes {
  readonly #names: TypeNames
  /** The types that are being read, to detect cycles. */
  readonly #reading = new Set<Node>()

  constructor(names: TypeNames) {
    this.#names = names
  }

  /**
   * The alternatives of the intersection of these types. A type has several alternatives if it
   * contains unions.
   */
  ofAll(types: readonly Scoped[]): ObjectType[] {
    let found = [EMPTY]
    for (const { node, scope } of types) {
      const others = this.of(node, scope)
      if (found.length * others.length > MOST_ALTERNATIVES) return [UNKNOWN]
      found = found.flatMap((one) => others.map((other) => intersection(one, other)))
    }
    return found
  }

  /**
   * The alternatives of a type. Whatever is no object type, or cannot be read, is open and has no
   * properties.
   */
  of(node: Node | undefined, scope: Scope): ObjectType[] {
    if (node === undefined || this.#reading.has(node)) return [UNKNOWN]
    this.#reading.add(node)
    const found = this.#read(node, scope)
    this.#reading.delete(node)
    return found
  }

  #read(node: Node, scope: Scope): ObjectType[] {
    switch (node.type) {
      case 'TSTypeLiteral':
        return [ofMembers(node.members, scope)]
      case 'TSUnionType':
        return node.types.flatMap((one) => this.of(one, scope))
      case 'TSIntersectionType':
        return this.ofAll(node.types.map((one) => ({ node: one, scope })))
      case 'TSTypeAliasDeclaration':
        return this.of(node.typeAnnotation, scope)
      case 'TSInterfaceDeclaration':
        return this.#ofInterface(node, scope)
      case 'ClassDeclaration':
      case 'ClassExpression':
        return this.#ofClass(node, scope)
      case 'TSThisType':
        return this.of(scope.self?.node, scope.self?.scope ?? scope)
      case 'TSTypeReference':
        return this.#named(node.typeName, node.typeArguments?.params ?? [], scope)
      case 'TSInterfaceHeritage':
        return this.#named(node.expression, node.typeArguments?.params ?? [], scope)
      default:
        return [UNKNOWN]
    }
  }

  #ofInterface(node: TSInterfaceDeclaration, scope: Scope): ObjectType[] {
    const bases = this.ofAll((node.extends ?? []).map((one) => ({ node: one, scope })))
    return bases.map((base) => extension(base, ofMembers(node.body.body, scope)))
  }

  /**
   * A class stands for its members. None is required, because the compiler cannot tell which of
   * them an instance sends.
   */
  #ofClass(node: Class, scope: Scope): ObjectType[] {
    const properties = new Map<string, Property>()
    // JavaScript declares a field by assigning to it.
    if (!isTypeScript(scope.module.path))
      for (const one of descendantsOf(node.body)) {
        const name = one.type === 'AssignmentExpression' ? fieldOf(one.left) : undefined
        if (name !== undefined && !name.startsWith('#')) properties.set(name, UNTYPED)
      }
    for (const { name, type, accessibility } of [...methodsOf(node), ...fieldsOf(node)]) {
      const isHidden = accessibility === 'private' || accessibility === 'protected'
      properties.set(name, {
        types: type ? [{ node: type, scope }] : [],
        isOptional: true,
        isHidden
      })
    }
    const base = extendsRoom({ node, module: scope.module }) ? undefined : node.superClass
    const bases = base ? this.#named(base, [], scope) : [EMPTY]
    const isOpen = node.body.body.some(({ type }) => type === 'TSIndexSignature')
    return bases.map((one) => extension(one, { ...EMPTY, properties, isOpen }))
  }

  /**
   * The alternatives of a type that is given by name: a declared one, or a utility type with its
   * arguments, such as `Pick<first, second>`.
   */
  #named(name: Node, [first, second]: readonly Node[], scope: Scope): ObjectType[] {
    const declarations = this.#names.declarationsOf(name, scope)
    if (declarations.length > 0) return this.ofAll(declarations)
    const text = scope.module.textOf(name)
    if (scope.module.imported(text) !== undefined) return [UNKNOWN]
    // Transforms or drops each property of `first`. Like a mapped type, it leaves out hidden
    // fields.
    const mapped = (map: (property: Property, key: string) => Property | undefined): ObjectType[] =>
      this.of(first, scope).map((type) => {
        const kept = [...type.properties].flatMap(([key, property]) => {
          const changed = property.isHidden ? undefined : map(property, key)
          return changed === undefined ? [] : [[key, changed] as const]
        })
        return { ...type, properties: new Map(kept) }
      })
    const keys = this.keysOf(text === 'Record' ? first : second, scope)
    const withKeys = (propertyOf: (key: string) => Property): ObjectType => ({
      ...EMPTY,
      properties: new Map(keys?.map((key) => [key, propertyOf(key)]))
    })
    switch (text) {
      case 'Readonly':
      case 'Required':
        return mapped((property) => property)
      case 'Partial':
        return mapped((property) => ({ ...property, isOptional: true }))
      case 'Omit':
        return keys
          ? mapped((property, key) => (keys.includes(key) ? undefined : property))
          : [UNKNOWN]
      case 'Pick':
        if (keys === undefined) return [UNKNOWN]
        return this.of(first, scope).map(({ properties }) =>
          withKeys((key) => properties.get(key) ?? UNTYPED)
        )
      case 'Record': {
        const types = second ? [{ node: second, scope }] : []
        if (keys !== undefined) return [withKeys(() => ({ types, isOptional: true }))]
        return [first?.type === 'TSStringKeyword' ? { ...UNKNOWN, values: types } : UNKNOWN]
      }
      default:
        return [UNKNOWN]
    }
  }

  /** The keys in a union of texts, such as `'name' | 'bio'`. Undefined for any other type. */
  keysOf(type: Node | undefined, scope: Scope): string[] | undefined {
    const alternatives = this.#names.alternatives(type, scope)
    const keys = alternatives.flatMap(({ node }) =>
      node.type === 'TSLiteralType' && node.literal.type === 'StringLiteral'
        ? node.literal.value
        : []
    )
    return keys.length > 0 && keys.length === alternatives.length ? keys : undefined
  }
}

/**
 * The fields of a class's instances, including the parameters of its constructor that declare one.
 */
export function fieldsOf({ body }: Class) {
  return body.body.flatMap((member) => {
    if (member.type === 'ClassProperty') {
      const name = member.static ? undefined : keyOf(member)
      // Without an annotation, a literal as the initial value stands for the field's type.
      const initial = /^(?:String|Numeric|Boolean)Literal$/.test(member.value?.type ?? '')
        ? member.value
        : null
      const type = annotationOf(member) ?? initial ?? undefined
      return name === undefined ? [] : { name, type, accessibility: member.accessibility }
    }
    const parameters = member.type === 'ClassMethod' ? member.params : []
    return parameters.flatMap((one) => {
      if (one.type !== 'TSParameterProperty') return []
      const target = one.parameter.type === 'AssignmentPattern' ? one.parameter.left : one.parameter
      if (target.type !== 'Identifier') return []
      return { name: target.name, type: annotationOf(target), accessibility: one.accessibility }
    })
  })
}

/**
 * The public accessors and methods of a class's instances. An accessor has the type that its setter
 * takes, and so follows its getter.
 */
function methodsOf({ body }: Class) {
  return body.body
    .filter((member) => member.type === 'ClassMethod' || member.type === 'TSDeclareMethod')
    .toSorted((a, b) => Number(a.kind === 'set') - Number(b.kind === 'set'))
    .flatMap((member) => {
      const { kind, params, accessibility } = member
      const name = member.static || kind === 'constructor' ? undefined : keyOf(member)
      const type = kind === 'set' && params[0] ? annotationOf(params[0]) : undefined
      const isPublic = (accessibility ?? 'public') === 'public'
      return name === undefined || !isPublic ? [] : { name, type, accessibility }
    })
}

export function annotationOf(node: Node): Node | undefined {
  const annotation = 'typeAnnotation' in node ? node.typeAnnotation : undefined
  return annotation?.type === 'TSTypeAnnotation' ? annotation.typeAnnotation : undefined
}

function ofMembers(members: readonly Node[], scope: Scope): ObjectType {
  const properties = new Map<string, Property>()
  const values: Scoped[] = []
  let isOpen = false
  for (const member of members) {
    const type = annotationOf(member)
    const types = type ? [{ node: type, scope }] : []
    const key = member.type === 'TSPropertySignature' ? keyOf(member) : undefined
    // No value has a method, but `keyof` includes its name.
    const method = member.type === 'TSMethodSignature' ? keyOf(member) : undefined
    if (key !== undefined)
      properties.set(key, { types, isOptional: 'optional' in member && !!member.optional })
    else if (method !== undefined) properties.set(method, UNTYPED)
    else if (member.type !== 'TSMethodSignature') isOpen = true
    if (member.type === 'TSIndexSignature') values.push(...types)
  }
  return { properties, values, isOpen }
}

/** A derived type's properties replace those of its base. */
function extension(base: ObjectType, derived: ObjectType): ObjectType {
  return {
    properties: new Map([...base.properties, ...derived.properties]),
    values: [...base.values, ...derived.values],
    isOpen: base.isOpen || derived.isOpen
  }
}

function intersection(one: ObjectType, other: ObjectType): ObjectType {
  const joined = extension(one, other)
  const properties = new Map(joined.properties)
  for (const [key, first] of one.properties) {
    const second = other.properties.get(key)
    if (second === undefined) continue
    const types = [...new Set([...first.types, ...second.types])]
    properties.set(key, { types, isOptional: first.isOptional && second.isOptional })
  }
  return { ...joined, properties }
}
