// Finds the fields whose declared type cannot be stored, so that the deploy warns of them. Such a
// class may still work: it may keep only the data of an instance, or clear the field before each
// call ends.
//
// There is no type checker, so a type is followed only through the author's files (types.ts), and
// to the classes of packages. Whatever cannot be read there counts as storable; the sandbox reports
// such a value when it occurs.
// An instance of a class counts as storable unless the class has methods or private fields
// (`hasMoreThanData`), which storing would lose.

import type { Class, Node, TSTypeReference } from '@babel/types'
import type { Binding, Module } from '../bundle/module.ts'
import type { Sources } from '../bundle/sources.ts'
import { unlessFaulty } from '../errors.ts'
import { descendantsOf, fieldOf, keyOf } from '../syntax/tree.ts'
import { type Declared, findClass, membersIn } from './chain.ts'
import { hasMoreThanData } from './fields.ts'
import { genericsOf, type Scope, type Scoped, type TypeNames } from './types.ts'

/** Global types that cannot be stored. */
export const NOT_VALUES =
  /^(?:RegExp|(?:Type|Range|Syntax|Aggregate)?Error|Promise|Function|Symbol|Weak(?:Map|Set|Ref)|URL|URLSearchParams|Text(?:En|De)coder|CryptoKey|ArrayBuffer|DataView|(?:Big)?(?:Int|Uint(?!8Array)|Float)\d+(?:Clamped)?Array|Intl\.(?:\w+Format|Collator|PluralRules|Segmenter|Locale))$/

/** Global types that hold values of their type arguments. */
const CONTAINERS = /^(?:(?:Readonly)?(?:Array|Map|Set)|Readonly|Required|NonNullable)$/

const ABSENT = new Set<Node['type']>(['TSNullKeyword', 'TSUndefinedKeyword'])

/** @param chain the author's class, followed by its base classes */
export async function warnOfUnstorableFields(
  chain: readonly Declared[],
  names: TypeNames,
  sources: Sources
) {
  for (const { module, node, member } of membersIn(chain)) {
    if (member.type !== 'ClassProperty' && member.type !== 'ClassPrivateProperty') continue
    if (member.static || ('declare' in member && member.declare)) continue
    const name = keyOf(member)
    const search = searcher(names, sources, constructedFor(name, node, module))
    // `new Map<string, Money>()` declares a type as well.
    const { typeArguments } = member.value?.type === 'NewExpression' ? member.value : {}
    const scope = { module, generics: genericsOf(node) }
    const found = await search([member.typeAnnotation, ...(typeArguments?.params ?? [])], scope)
    if (found === undefined) continue
    const why = `the field ${name} is declared to hold ${found}, which cannot be stored as such; keep its data in plain objects, arrays, strings, numbers, Date, Map or Set`
    sources.warn(module.mistake(member, why).message)
  }
}

/** The names after `new` in the assignments to a field. */
function constructedFor(field: string | undefined, node: Node, module: Module): string[] {
  return descendantsOf(node).flatMap((one) =>
    one.type === 'AssignmentExpression' &&
    one.right.type === 'NewExpression' &&
    fieldOf(one.left) === field
      ? module.textOf(one.right.callee)
      : []
  )
}

/**
 * A description of the part of a type that cannot be stored, such as 'a function', if there is one.
 */
type Found = Promise<string | undefined>

/**
 * Returns a function that searches types for such a part.
 * @param constructed the classes whose instances the field is assigned
 */
function searcher(names: TypeNames, sources: Sources, constructed: readonly string[]) {
  /**
   * The results for declarations. One that is still being searched has none yet, which ends
   * recursive types.
   */
  const results = new Map<Node, string | undefined>()

  async function inAny(nodes: readonly (Node | null | undefined)[], scope: Scope): Found {
    for (const node of nodes) {
      const found = node ? await inType(node, scope) : undefined
      if (found !== undefined) return found
    }
    return undefined
  }

  async function inType(node: Node, scope: Scope): Found {
    switch (node.type) {
      case 'TSFunctionType':
      case 'TSConstructorType':
        return 'a function'
      case 'TSSymbolKeyword':
        return 'a symbol'
      // A type that is shared with other code may have optional callbacks, which the class never
      // sets.
      case 'TSMethodSignature':
        return node.optional || node.kind !== 'method' ? undefined : 'a function'
      case 'TSPropertySignature': {
        // A computed name is a brand, which exists only for the compiler.
        const found = node.computed ? undefined : await inAny([node.typeAnnotation], scope)
        return node.optional && found === 'a function' ? undefined : found
      }
      case 'TSTypeAnnotation':
      case 'TSTypeAliasDeclaration':
      case 'TSIndexSignature':
      case 'TSOptionalType':
      case 'TSRestType':
        return inAny([node.typeAnnotation], scope)
      case 'TSTypeOperator':
        return node.operator === 'readonly' ? inType(node.typeAnnotation, scope) : undefined
      case 'TSArrayType':
      case 'TSNamedTupleMember':
        return inType(node.elementType, scope)
      case 'TSTupleType':
        return inAny(node.elementTypes, scope)
      case 'TSTypeLiteral':
        return inAny(node.members, scope)
      case 'TSInterfaceDeclaration':
        return inAny(node.body.body, scope)
      case 'TSUnionType':
        return inUnion(node.types, scope)
      case 'TSTypeReference':
        return inReference(node, scope)
      case 'ClassDeclaration':
      case 'ClassExpression':
        return inInstance(node, scope)
      default:
        return undefined
    }
  }

  /**
   * A union counts only if none of its alternatives can be stored, because the class may use just
   * the storable ones.
   */
  async function inUnion(alternatives: readonly Node[], scope: Scope): Found {
    const found: (string | undefined)[] = []
    for (const one of alternatives) if (!ABSENT.has(one.type)) found.push(await inType(one, scope))
    return found.includes(undefined) ? undefined : found[0]
  }

  async function inReference({ typeName, typeArguments }: TSTypeReference, scope: Scope): Found {
    const { module, generics } = scope
    const name = module.textOf(typeName)
    const declarations = names.declarationsOf(typeName, scope)
    if (declarations.length > 0) return inDeclarations(declarations)
    const [root = '', member] = name.split('.')
    if (generics.includes(root)) return undefined
    const imported = module.imported(root)
    const binding = imported?.name === '*' ? { ...imported, name: member ?? '' } : imported
    if (binding !== undefined) return inPackage(name, module, binding)
    const given = typeArguments?.params ?? []
    if (NOT_VALUES.test(name)) return `an instance of ${name}`
    // The first type argument of a Record is that of its keys.
    if (name === 'Record') return inAny(given.slice(1), scope)
    return inAny(CONTAINERS.test(name) ? given : [], scope)
  }

  async function inDeclarations(declarations: readonly Scoped[]): Found {
    for (const { node, scope } of declarations) {
      if (!results.has(node)) {
        results.set(node, undefined)
        results.set(node, await inType(node, scope))
      }
      if (results.get(node) !== undefined) return results.get(node)
    }
    return undefined
  }

  /**
   * A package may make its class with a function, or in CommonJS. Then only the author's `new`
   * shows that it is one.
   */
  async function inPackage(name: string, module: Module, binding: Binding): Found {
    const found = await findClass(sources, module, binding).catch(unlessFaulty)
    const isLost = found ? hasMoreThanData(found.node) : constructed.includes(name)
    return isLost ? `an instance of ${name}` : undefined
  }

  async function inInstance(node: Class, scope: Scope): Found {
    if (hasMoreThanData(node)) return `an instance of ${scope.module.nameOfClass(node)}`
    const types = node.body.body.map((member) =>
      member.type === 'ClassProperty' && !member.static ? member.typeAnnotation : undefined
    )
    const bases = node.superClass ? names.declarationsOf(node.superClass, scope) : []
    return (await inAny(types, scope)) ?? inDeclarations(bases)
  }

  return inAny
}
