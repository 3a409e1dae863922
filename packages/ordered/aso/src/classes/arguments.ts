// Generates the code that checks a method's arguments against its declared parameters.
//
// There is no type checker, so a type is followed only through the author's files (types.ts). Whatever cannot be read there, such as a
// generic or conditional type, accepts every value: a check must never refuse what the compiler accepts.
//
// In the generated code, `a` is the array of arguments, and `v` a value under test. The functions that it calls are in ../guest/checks.js.

import type {
  Function as FunctionNode,
  Node,
  TSEnumDeclaration,
  TSTypeElement,
  TSTypeReference
} from '@babel/types'
import type { Module } from '../bundle/module.ts'
import { isTypeScript } from '../files.ts'
import { keyOf } from '../syntax/tree.ts'
import { Conversions } from './conversions.ts'
import { genericsOf, type Scope, type Scoped, type TypeNames } from './types.ts'

/** The test that every value passes. */
const ANY = 'true'

const PRIMITIVES: Partial<Record<Node['type'], string>> = {
  TSStringKeyword: 'string',
  TSNumberKeyword: 'number',
  TSBooleanKeyword: 'boolean',
  TSBigIntKeyword: 'bigint',
  TSUndefinedKeyword: 'undefined',
  TSVoidKeyword: 'undefined',
  // A default value shows the type of a parameter without an annotation.
  StringLiteral: 'string',
  NumericLiteral: 'number',
  BooleanLiteral: 'boolean'
}

export class ArgumentChecks {
  /** The declarations that the entries call: one function for each named type. */
  readonly #functions: string[] = []
  readonly #functionNames = new Map<Node, string>()
  readonly #names: TypeNames
  readonly #conversions: Conversions

  constructor(names: TypeNames) {
    this.#names = names
    this.#conversions = new Conversions(names, this.#functions, (type, scope) => this.#test(type, 'v', scope))
  }

  /** The imports and declarations that the entries so far need. */
  get source(): string {
    return `import { fromJson, isTable, uncounted } from 'halley:guest/checks.js'
      import { isRecord } from 'halley:guest/state.js'
      ${this.#functions.join('\n')}`
  }

  /**
   * The method's entry in the adapter's table (../guest/class.js), as source: [parameters as written, fewest arguments, most arguments, check].
   * `check` returns the index of the first argument with a wrong type. For `book(seat: number)`:
   *
   *   [["seat: number"], 1, 1, (a) => { if (!(typeof a[0] === 'number')) return 0; }]
   */
  entryOf(method: FunctionNode, { module, node }: { readonly module: Module; readonly node: Node }): string {
    const scope = { module, generics: [...genericsOf(node), ...genericsOf(method)] }
    const parameters = method.params
      .filter((one) => one.type !== 'Identifier' || one.name !== 'this')
      .map((one) => parameterOf(one, module))
    const mayBeOmitted = parameters.map(
      ({ type, isOptional, isRest }) =>
        !isRest &&
        (isOptional ||
          this.#names.alternatives(type, scope).some(({ node }) => node.type === 'TSUndefinedKeyword'))
    )
    const checks = parameters.map(({ type, isRest }, index) => {
      const value = isRest ? `a.slice(${index})` : `a[${index}]`
      const fits = this.#test(type, value, scope)
      if (fits === ANY) return ''
      const convert = this.#conversions.of(type, scope)
      const converting = isRest
        ? `a.splice(${index}, a.length, ...${convert}(${value}))`
        : `${value} = ${convert}(${value})`
      const test = convert === undefined ? fits : `${fits} || (${converting}, ${fits})`
      if (!mayBeOmitted[index]) return `if (!(${test})) return ${index};`
      // JSON has no undefined, so null stands for it where the type has no null.
      return `if (${value} !== undefined && !(${test})) { if (${value} !== null) return ${index}; ${value} = undefined }`
    })
    const fewest = parameters.findLastIndex(({ isRest }, index) => !mayBeOmitted[index] && !isRest) + 1
    const most = parameters.at(-1)?.isRest ? 'Infinity' : parameters.length
    const tests = checks.some(Boolean) ? `(a) => { ${checks.join(' ')} }` : ''
    // `uncounted` keeps a check's work from counting against the handler. Tests of primitives take fewer instructions than that wrapper would.
    const check = /\w\(/.test(tests) ? `uncounted(${tests})` : tests
    return `[${JSON.stringify(parameters.map(({ text }) => text))}, ${fewest}, ${most}, ${check}]`
  }

  /** An expression that is true if `value` has the type. */
  #test(type: Node | undefined, value: string, scope: Scope): string {
    const test = (inner: Node) => this.#test(inner, value, scope)
    if (type === undefined) return ANY
    switch (type.type) {
      case 'TSNullKeyword':
        return `${value} === null`
      case 'TSObjectKeyword':
        return `typeof ${value} === 'object' && ${value} !== null`
      case 'TSLiteralType':
        return type.literal.type === 'TemplateLiteral'
          ? `typeof ${value} === 'string'`
          : `${value} === ${scope.module.textOf(type.literal)}`
      case 'TSTemplateLiteralType':
        return `typeof ${value} === 'string'`
      case 'TSTypeOperator':
        return type.operator === 'readonly' ? test(type.typeAnnotation) : ANY
      case 'TSUnionType':
        return type.types.map(test).includes(ANY) ? ANY : `(${type.types.map(test).join(' || ')})`
      case 'TSIntersectionType': {
        // In `string & { brand: 'id' }` the object exists only for the compiler.
        const others = type.types.filter((one) => !this.#names.alternatives(one, scope).every(isObjectType))
        return all((others.length > 0 ? others : type.types).map(test))
      }
      case 'TSArrayType':
        return all([`Array.isArray(${value})`, this.#every(value, type.elementType, scope)])
      case 'TSTupleType':
        return this.#tuple(type.elementTypes, value, scope)
      case 'TSTypeLiteral':
        return this.#members(type.members, value, scope)
      case 'TSTypeReference':
        return this.#reference(type, value, scope)
      default:
        return type.type in PRIMITIVES ? `typeof ${value} === '${PRIMITIVES[type.type]}'` : ANY
    }
  }

  #every(list: string, type: Node | undefined, scope: Scope): string {
    const test = this.#test(type, 'v', scope)
    return test === ANY ? ANY : `${list}.every((v) => ${test})`
  }

  #optional(type: Node | undefined, isOptional: boolean, value: string, scope: Scope): string {
    const test = this.#test(type, value, scope)
    return isOptional && test !== ANY ? `(${value} === undefined || ${test})` : test
  }

  #tuple(elements: readonly Node[], value: string, scope: Scope): string {
    const isArray = `Array.isArray(${value})`
    if (elements.some(({ type }) => type === 'TSRestType')) return isArray
    const tests = elements.map((element, index) => {
      const item = `${value}[${index}]`
      if (element.type === 'TSNamedTupleMember')
        return this.#optional(element.elementType, element.optional, item, scope)
      const isOptional = element.type === 'TSOptionalType'
      return this.#optional(isOptional ? element.typeAnnotation : element, isOptional, item, scope)
    })
    return all([isArray, `${value}.length <= ${elements.length}`, ...tests])
  }

  #members(members: readonly TSTypeElement[], value: string, scope: Scope): string {
    if (members.length === 0) return ANY
    // Tests that cannot recurse come first. In a recursive union, each alternative would otherwise walk the whole value before it looks at
    // its tag, which takes exponential time.
    const mayRecurse = (member: TSTypeElement): number =>
      Number(
        !this.#names
          .alternatives(typeOfMember(member), scope)
          .every(({ node }) => node.type in PRIMITIVES || node.type === 'TSLiteralType')
      )
    const ordered = members.toSorted((a, b) => mayRecurse(a) - mayRecurse(b))
    return all([`isRecord(${value})`, ...ordered.map((member) => this.#member(member, value, scope))])
  }

  #member(member: TSTypeElement, value: string, scope: Scope): string {
    const type = typeOfMember(member)
    if (member.type === 'TSIndexSignature') return this.#every(`Object.values(${value})`, type, scope)
    const name = member.type === 'TSPropertySignature' ? keyOf(member) : undefined
    const isOptional = 'optional' in member && member.optional === true
    return name === undefined
      ? ANY
      : this.#optional(type, isOptional, `${value}[${JSON.stringify(name)}]`, scope)
  }

  #reference(type: TSTypeReference, value: string, scope: Scope): string {
    const { typeName, typeArguments } = type
    const declarations = this.#names.declarationsOf(typeName, scope)
    if (declarations.length > 0) return this.#namedType(declarations, value)
    const name = scope.module.textOf(typeName)
    if (scope.module.imported(name) !== undefined) return ANY
    const [first, second] = typeArguments?.params ?? []
    switch (name) {
      case 'Array':
      case 'ReadonlyArray':
        return all([`Array.isArray(${value})`, this.#every(value, first, scope)])
      case 'Record': {
        // With a fixed set of keys, further properties may have any type.
        const isOpen = first !== undefined && first.type in PRIMITIVES
        const values = isOpen ? this.#every(`Object.values(${value})`, second, scope) : ANY
        // TypeScript accepts a Map as a Record only if the values are `any`. `isTable` excludes Map, Set and Date.
        return values === ANY ? `isRecord(${value})` : `isTable(${value}) && ${values}`
      }
      case 'Readonly':
        return this.#test(first, value, scope)
      case 'Partial':
      case 'Pick':
      case 'Omit':
        return this.#call(type, value, () => this.#mapped(name, first, second, scope))
      case 'Uint8Array':
      case 'Date':
        return `${value} instanceof ${name}`
      case 'Map':
      case 'ReadonlyMap':
        return all([
          `${value} instanceof Map`,
          this.#every(`[...${value}.keys()]`, first, scope),
          this.#every(`[...${value}.values()]`, second, scope)
        ])
      case 'Set':
      case 'ReadonlySet':
        return all([`${value} instanceof Set`, this.#every(`[...${value}]`, first, scope)])
      default:
        return ANY
    }
  }

  /** Partial, Pick and Omit of an object type whose members are all known. */
  #mapped(name: string, of: Node | undefined, keys: Node | undefined, scope: Scope): string {
    const members = this.#membersOf(this.#names.alternatives(of, scope))
    const listedKeys = this.#names.alternatives(keys, scope).map(stringOfLiteral)
    if (members === undefined || listedKeys.includes(undefined)) return ANY
    const tests = members.map(({ node, scope }) => {
      const key = node.type === 'TSPropertySignature' ? keyOf(node) : undefined
      if (key === undefined) return ANY
      // Pick keeps the listed keys, and Omit the others. Partial lists none, so it keeps all.
      const isKept = name === 'Pick' ? listedKeys.includes(key) : !listedKeys.includes(key)
      if (!isKept) return ANY
      const member = name === 'Partial' ? ({ ...node, optional: true } as TSTypeElement) : node
      return this.#member(member, 'v', scope)
    })
    return all(['isRecord(v)', ...tests])
  }

  /** The members of an object type, including inherited ones. Undefined unless `found` is a single object type whose bases are all known. */
  #membersOf(found: readonly Scoped[], seen: readonly Node[] = []): Scoped<TSTypeElement>[] | undefined {
    const [only] = found
    if (only === undefined || found.length > 1 || seen.includes(only.node)) return undefined
    const { node, scope } = only
    if (node.type === 'TSTypeLiteral') return node.members.map((member) => ({ node: member, scope }))
    if (node.type !== 'TSInterfaceDeclaration') return undefined
    const members = node.body.body.map((member) => ({ node: member, scope }))
    for (const { expression } of node.extends ?? []) {
      const inherited = this.#membersOf(this.#names.declarationsOf(expression, scope), [...seen, node])
      if (inherited === undefined) return undefined
      members.push(...inherited)
    }
    return members
  }

  /** Calls the function that tests `v`, which is generated once. A type needs one if it may be recursive. */
  #call(type: Node, value: string, test: () => string): string {
    let name = this.#functionNames.get(type)
    if (name === undefined) {
      name = `isType${this.#functionNames.size}`
      this.#functionNames.set(type, name)
      this.#functions.push(`const ${name} = (v) => ${test()};`)
    }
    return `${name}(${value})`
  }

  /** The test of a type that has a name. An interface or an enum may have several declarations. */
  #namedType(declarations: readonly Scoped[], value: string): string {
    const tests = declarations.map((one) => this.#call(one.node, value, () => this.#declarationBody(one)))
    // The declarations of an enum each add values, and those of an interface each add members.
    return declarations[0]?.node.type === 'TSEnumDeclaration' ? `(${tests.join(' || ')})` : all(tests)
  }

  /** The test of `v` against one declaration. */
  #declarationBody({ node, scope }: Scoped): string {
    if (node.type === 'TSTypeAliasDeclaration') return this.#test(node.typeAnnotation, 'v', scope)
    if (node.type === 'TSEnumDeclaration') return enumTest(node, scope.module)
    if (node.type !== 'TSInterfaceDeclaration') return ANY
    const bases = (node.extends ?? []).map(({ expression }) => this.#names.declarationsOf(expression, scope))
    // An unknown base may be an array.
    if (bases.some((found) => found.length === 0) && node.body.body.length === 0) return ANY
    return all([this.#namedType(bases.flat(), 'v'), this.#members(node.body.body, 'v', scope)])
  }
}

function parameterOf(node: Node, module: Module) {
  const target = node.type === 'AssignmentPattern' ? node.left : node
  const annotation = 'typeAnnotation' in target ? target.typeAnnotation : undefined
  const declared = annotation?.type === 'TSTypeAnnotation' ? annotation.typeAnnotation : undefined
  const initial = node.type === 'AssignmentPattern' && node.right.type in PRIMITIVES ? node.right : undefined
  return {
    text: module.textOf(node),
    // Only in TypeScript does a default value give the parameter a type.
    type: declared ?? (isTypeScript(module.path) ? initial : undefined),
    isOptional: node.type === 'AssignmentPattern' || ('optional' in node && node.optional === true),
    isRest: node.type === 'RestElement'
  }
}

function typeOfMember(member: TSTypeElement): Node | undefined {
  return 'typeAnnotation' in member ? member.typeAnnotation?.typeAnnotation : undefined
}

function all(tests: readonly string[]): string {
  return tests.filter((test) => test !== ANY).join(' && ') || ANY
}

/** The test of an enum. The numbers of one that looks like a set of flags may be combined. */
function enumTest({ body: { members } }: TSEnumDeclaration, module: Module): string {
  const values: (string | number)[] = []
  for (const { initializer } of members) {
    if (initializer?.type === 'StringLiteral' || initializer?.type === 'NumericLiteral')
      values.push(initializer.value)
    else values.push(initializer ? Number(module.textOf(initializer)) : Number(values.at(-1) ?? -1) + 1)
  }
  if (values.includes(Number.NaN)) return "(typeof v === 'number' || typeof v === 'string')"
  const isFlag = (value: string | number, at: number): boolean =>
    Boolean(members[at]?.initializer) && typeof value === 'number' && (value & (value - 1)) === 0
  return values.every(isFlag) ? "typeof v === 'number'" : `${JSON.stringify(values)}.includes(v)`
}

function stringOfLiteral({ node }: Scoped): string | undefined {
  return node.type === 'TSLiteralType' && node.literal.type === 'StringLiteral'
    ? node.literal.value
    : undefined
}

function isObjectType({ node: { type } }: Scoped): boolean {
  return type === 'TSTypeLiteral' || type === 'TSInterfaceDeclaration'
}
