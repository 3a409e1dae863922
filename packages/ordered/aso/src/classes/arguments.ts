// Generates the code that checks a method's arguments against its declared parameters.
//
// There is no type checker, so a type is followed only through the author's files (types.ts).
// Whatever cannot be read there, such as a generic or conditional type, accepts every value: a
// check must not refuse what the compiler accepts. The exception is a property that an object's
// type lacks, which `Object.assign(this, changes)` would store.
//
// In the generated code, `a` is the array of arguments, and `v` a value under test. The functions
// that it calls are in ../guest/checks.js.

import type {
  Function as FunctionNode,
  Node,
  TSEnumDeclaration,
  TSTypeReference,
  TSUnionType
} from '@babel/types'
import type { Module } from '../bundle/module.ts'
import { isTypeScript } from '../files.ts'
import type { Declared } from './chain.ts'
import { Conversions } from './conversions.ts'
import { annotationOf, type ObjectType, ObjectTypes, type Property } from './object-types.ts'
import { genericsOf, type Scope, type Scoped, type TypeNames, typeParametersOf } from './types.ts'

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
  /** The generated functions that the checks call: one for each named type. */
  readonly #functions: string[] = []
  /** The names of those functions. The key lists the `#numbers` of the types that one tests. */
  readonly #functionNames = new Map<string, string>()
  /** A number for each type's syntax node, so that a list of types can be a key. */
  readonly #numbers = new Map<Node, number>()
  readonly #objectTypes: ObjectTypes
  readonly #names: TypeNames
  readonly #conversions: Conversions
  readonly #self: Scoped | undefined

  /** @param self the deployed class, which the type `this` stands for in its base classes too */
  constructor(names: TypeNames, self?: Declared) {
    this.#self = self && {
      node: self.node,
      scope: { module: self.module, generics: genericsOf(self.node) }
    }
    this.#names = names
    this.#objectTypes = new ObjectTypes(names)
    this.#conversions = new Conversions(names, this.#functions, (type, scope) =>
      this.#test(type, 'v', scope)
    )
  }

  /** The imports and declarations that all results of `entryOf` so far need. */
  get source(): string {
    return `import { fromJson, isTable, lacksOthers, uncounted } from 'halley:guest/checks.js'
      import { isRecord } from 'halley:guest/state.js'
      ${this.#functions.join('\n')}`
  }

  /**
   * The method's entry in the adapter's table (../guest/class.js), as source: [parameters as
   * written, fewest arguments, most arguments, check]. `check` returns the index of the first
   * argument with a wrong type. For `book(seat: number)`:
   *
   *   [["seat: number"], 1, 1, (a) => { if (!(typeof a[0] === 'number')) return 0; }]
   *
   * @param firstChecked the arguments before this one come from Halley, and not from the caller
   */
  entryOf(
    name: string,
    method: FunctionNode,
    { module, node }: { readonly module: Module; readonly node: Node },
    firstChecked = 0
  ): string {
    const scope = {
      module,
      generics: [...genericsOf(node), ...genericsOf(method)],
      self: this.#self,
      method
    }
    const parameters = method.params
      .filter((one) => one.type !== 'Identifier' || one.name !== 'this')
      .map((one) => parameterOf(one, module))
    const mayBeOmitted = parameters.map(
      ({ type, isOptional, isRest }) =>
        !isRest &&
        (isOptional ||
          this.#names
            .alternatives(type, scope)
            .some(({ node }) => node.type === 'TSUndefinedKeyword'))
    )
    const checks = parameters.map(({ type, isRest }, index) => {
      const value = isRest ? `a.slice(${index})` : `a[${index}]`
      const fits = this.#test(type, value, scope)
      if (fits === ANY || index < firstChecked) return ''
      const convert = this.#conversions.of(type, scope)
      const converting = isRest
        ? `a.splice(${index}, a.length, ...${convert}(${value}))`
        : `${value} = ${convert}(${value})`
      // An argument that does not fit is converted in place (conversions.ts), and tested once more.
      const test = convert === undefined ? fits : `${fits} || (${converting}, ${fits})`
      if (!mayBeOmitted[index]) return `if (!(${test})) return ${index};`
      // JSON has no undefined, so null stands for it where the type has no null.
      return `if (${value} !== undefined && !(${test})) { if (${value} !== null) return ${index}; ${value} = undefined }`
    })
    const fewest =
      parameters.findLastIndex(({ isRest }, index) => !mayBeOmitted[index] && !isRest) + 1
    const most = parameters.at(-1)?.isRest ? 'Infinity' : parameters.length
    const tests = checks.some(Boolean) ? `(a) => { ${checks.join(' ')} }` : ''
    const texts = parameters.map(({ text }) => text)
    const label = JSON.stringify(`${name}(${texts.join(', ')})`)
    // `uncounted` keeps a check's work from counting against the handler. Tests of primitives take
    // fewer instructions than that wrapper would.
    const callsFunctions = /\w\(/.test(tests)
    const check = callsFunctions ? `uncounted(${tests}, ${label})` : tests
    return `[${JSON.stringify(texts)}, ${fewest}, ${most}, ${check}]`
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
        return type.operator === 'readonly'
          ? test(type.typeAnnotation)
          : this.#key(type, value, scope)
      case 'TSUnionType':
        return this.#union(type, value, scope)
      case 'TSIntersectionType':
        return this.#intersection(
          type.types.map((node) => ({ node, scope })),
          value
        )
      case 'TSArrayType':
        return all([`Array.isArray(${value})`, this.#every(value, type.elementType, scope)])
      case 'TSTupleType':
        return this.#tuple(type.elementTypes, value, scope)
      case 'TSTypeLiteral':
        return type.members.length === 0 ? ANY : this.#object([{ node: type, scope }], value)
      case 'TSThisType':
        return this.#object([{ node: type, scope }], value)
      case 'TSTypeReference':
        return this.#reference(type, value, scope)
      default:
        return type.type in PRIMITIVES ? `typeof ${value} === '${PRIMITIVES[type.type]}'` : ANY
    }
  }

  /** The test of a `keyof`. Without it, `this[key] = value` would let a caller set any field. */
  #key(type: Node | null | undefined, value: string, scope: Scope): string {
    if (type?.type !== 'TSTypeOperator' || type.operator !== 'keyof') return ANY
    const alternatives = this.#objectTypes.of(type.typeAnnotation, scope)
    if (alternatives.some(({ isOpen }) => isOpen)) return ANY
    const keys = alternatives.flatMap(({ properties }) =>
      [...properties].flatMap(([key, { isHidden }]) => (isHidden ? [] : key))
    )
    return `${JSON.stringify(keys)}.includes(${value})`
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

  /** The object types in a union are tested together, because a value may have several of them. */
  #union(type: TSUnionType, value: string, scope: Scope): string {
    const typesOf = (node: Node) => this.#objectTypes.of(node, scope)
    const closed = type.types.filter((node) =>
      typesOf(node).every(({ properties, isOpen }) => !isOpen && properties.size > 0)
    )
    const together = closed.length > 1 ? closed : []
    const tests = type.types
      .filter((node) => !together.includes(node))
      .map((node) => this.#test(node, value, scope))
    if (tests.includes(ANY)) return ANY
    if (together.length > 0)
      tests.push(
        this.#call([{ node: type, scope }], value, () => this.#anyOf(together.flatMap(typesOf)))
      )
    return `(${tests.join(' || ')})`
  }

  /** The test of a value that has all of these types. */
  #intersection(types: readonly Scoped[], value: string): string {
    const [only] = types
    if (types.length <= 1) return only ? this.#test(only.node, value, only.scope) : ANY
    // In `Named[] & Aged[]` each item has the properties of both.
    const items = types.flatMap((one) => this.#itemOf(one) ?? [])
    if (items.length === types.length)
      return this.#call(
        types,
        value,
        () => `Array.isArray(v) && v.every((v) => ${this.#intersection(items, 'v')})`
      )
    // In `string & { brand: 'id' }` the object exists only for the compiler.
    const others = types.filter(({ node, scope }) =>
      this.#names.alternatives(node, scope).some(isNoRecord)
    )
    if (others.length === 0) return this.#object(types, value)
    const separately = all(others.map(({ node, scope }) => this.#test(node, value, scope)))
    // In `(Named | null) & Aged` an object has the properties of both.
    const records = types.map(({ node, scope }) =>
      this.#names.alternatives(node, scope).filter((one) => !isNoRecord(one))
    )
    if (separately === ANY || records.some(({ length }) => length !== 1)) return separately
    return `(${this.#object(records.flat(), value)} || ${separately})`
  }

  /** The type of the items, if this is the type of an array. */
  #itemOf(type: Scoped): Scoped | undefined {
    const [only, ...others] = this.#names.alternatives(type.node, type.scope)
    if (only === undefined || others.length > 0) return undefined
    const { node, scope } = only
    if (node.type === 'TSArrayType') return { node: node.elementType, scope }
    if (node.type === 'TSTypeOperator' && node.operator === 'readonly')
      return this.#itemOf({ node: node.typeAnnotation, scope })
    if (node.type !== 'TSTypeReference') return undefined
    const item = node.typeArguments?.params[0]
    const isArray = /^(?:Readonly)?Array$/.test(scope.module.textOf(node.typeName))
    return isArray && item ? { node: item, scope } : undefined
  }

  /** The test of an object that has all of these types, and no property that they lack. */
  #object(types: readonly Scoped[], value: string): string {
    const alternatives = this.#objectTypes.ofAll(types)
    // A type of which nothing is known may be an array, or no object at all.
    const isUnknown = ({ properties, values, isOpen }: ObjectType) =>
      isOpen && properties.size + values.length === 0
    if (alternatives.some(isUnknown)) return ANY
    return this.#call(types, value, () => this.#anyOf(alternatives))
  }

  /**
   * The test of `v` against the alternatives of an object type. It may have the properties of all
   * those that it fits, as `{ id, email }` has for `{ id } | { email }`.
   */
  #anyOf(alternatives: readonly ObjectType[]): string {
    const [only] = alternatives
    if (only !== undefined && alternatives.length === 1) return this.#properties(only)
    const tests = alternatives.map((one) =>
      this.#properties(one, (names) => `known = known.concat(${names})`)
    )
    return `((known) => ${tests.join(' || ')})([])`
  }

  /**
   * The test of `v` against one object type.
   * @param allowed turns the list of its properties into the list of those that `v` may have
   */
  #properties(
    { properties, values, isOpen }: ObjectType,
    allowed = (names: string) => names
  ): string {
    // Tests that cannot recurse come first. In a recursive union, each alternative would otherwise
    // walk the whole value before it looks at its tag, which takes exponential time.
    const mayRecurse = ({ types }: Property): number =>
      Number(
        !types.every(({ node, scope }) => this.#names.alternatives(node, scope).every(isPrimitive))
      )
    const ordered = [...properties].sort(([, a], [, b]) => mayRecurse(a) - mayRecurse(b))
    const tests = ordered.map(([key, { types, isOptional }]) => {
      const value = `v[${JSON.stringify(key)}]`
      const test = this.#intersection(types, value)
      return isOptional && test !== ANY ? `(${value} === undefined || ${test})` : test
    })
    const ofValues = values.map(({ node, scope }) => this.#every('Object.values(v)', node, scope))
    const names = allowed(JSON.stringify([...properties.keys()]))
    const closed = isOpen ? ANY : `lacksOthers(v, ${names})`
    return all(['isRecord(v)', ...tests, ...ofValues, closed])
  }

  #reference(type: TSTypeReference, value: string, scope: Scope): string {
    const { typeName, typeArguments } = type
    const declarations = this.#names.declarationsOf(typeName, scope)
    if (declarations.length > 0) return this.#namedType(declarations, value)
    const name = scope.module.textOf(typeName)
    // A type parameter of the method is checked only if it is declared as `K extends keyof T`.
    const generic = typeParametersOf(scope.method).find((one) => one.name.name === name)
    if (generic !== undefined) return this.#key(generic.constraint, value, scope)
    if (scope.module.imported(name) !== undefined) return ANY
    const [first, second] = typeArguments?.params ?? []
    switch (name) {
      case 'Array':
      case 'ReadonlyArray':
        return all([`Array.isArray(${value})`, this.#every(value, first, scope)])
      case 'Record': {
        if (this.#objectTypes.keysOf(first, scope))
          return this.#object([{ node: type, scope }], value)
        // The values are tested only if the key is a primitive type, as in `Record<string,
        // number>`.
        const isOpen = first !== undefined && first.type in PRIMITIVES
        const values = isOpen ? this.#every(`Object.values(${value})`, second, scope) : ANY
        // TypeScript accepts a Map as a Record only if the values are `any`. `isTable` excludes
        // Map, Set and Date.
        return values === ANY ? `isRecord(${value})` : `isTable(${value}) && ${values}`
      }
      case 'Readonly':
      case 'NonNullable':
        return this.#test(first, value, scope)
      case 'Required':
      case 'Partial':
      case 'Pick':
      case 'Omit':
        return this.#object([{ node: type, scope }], value)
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

  /**
   * Returns a call of the function that tests these types, and generates that function at its first
   * use. A type that may be recursive needs a function, because its test cannot be inlined.
   * @param test gives the function's body, which tests `v`
   */
  #call(types: readonly Scoped[], value: string, test: () => string): string {
    const key = types.map(({ node }) => this.#numbers.getOrInsert(node, this.#numbers.size)).join()
    let name = this.#functionNames.get(key)
    if (name === undefined) {
      name = `isType${this.#functionNames.size}`
      this.#functionNames.set(key, name)
      this.#functions.push(`const ${name} = (v) => ${test()};`)
    }
    return `${name}(${value})`
  }

  /**
   * The test of a type that has a name. The declarations of an enum each add values, and those of
   * an interface each add properties.
   */
  #namedType(declarations: readonly Scoped[], value: string): string {
    const tests = declarations.flatMap((one) => {
      const { node, scope } = one
      if (node.type === 'TSEnumDeclaration')
        return this.#call([one], value, () => enumTest(node, scope.module))
      if (node.type !== 'TSTypeAliasDeclaration') return []
      return this.#call([one], value, () => this.#test(node.typeAnnotation, 'v', scope))
    })
    if (tests.length > 0) return `(${tests.join(' || ')})`
    // Like `{}`, an empty interface accepts every value.
    const isEmpty = this.#objectTypes
      .ofAll(declarations)
      .every(({ properties, isOpen }) => !isOpen && properties.size === 0)
    return isEmpty ? ANY : this.#object(declarations, value)
  }
}

function parameterOf(node: Node, module: Module) {
  const target = node.type === 'AssignmentPattern' ? node.left : node
  const declared = annotationOf(target)
  const initial =
    node.type === 'AssignmentPattern' && node.right.type in PRIMITIVES ? node.right : undefined
  return {
    text: module.textOf(node),
    // Only in TypeScript does a default value give the parameter a type.
    type: declared ?? (isTypeScript(module.path) ? initial : undefined),
    isOptional: node.type === 'AssignmentPattern' || ('optional' in node && node.optional === true),
    isRest: node.type === 'RestElement'
  }
}

function all(tests: readonly string[]): string {
  return tests.filter((test) => test !== ANY).join(' && ') || ANY
}

/**
 * The test of an enum. If its members look like bit flags, which may be combined, any number
 * passes.
 */
function enumTest({ body: { members } }: TSEnumDeclaration, module: Module): string {
  const values: (string | number)[] = []
  for (const { initializer } of members) {
    if (initializer?.type === 'StringLiteral' || initializer?.type === 'NumericLiteral')
      values.push(initializer.value)
    else
      values.push(
        initializer ? Number(module.textOf(initializer)) : Number(values.at(-1) ?? -1) + 1
      )
  }
  // NaN stands for a computed member, whose value only running the code would show.
  if (values.includes(Number.NaN)) return "(typeof v === 'number' || typeof v === 'string')"
  // `value & (value - 1)` clears the lowest bit, so it is 0 if at most one bit is set.
  const isFlag = (value: string | number, at: number): boolean =>
    Boolean(members[at]?.initializer) && typeof value === 'number' && (value & (value - 1)) === 0
  return values.every(isFlag) ? "typeof v === 'number'" : `${JSON.stringify(values)}.includes(v)`
}

function isPrimitive({ node: { type } }: Scoped): boolean {
  return type in PRIMITIVES || type === 'TSLiteralType'
}

/** Whether the type is known to describe something other than an object with properties. */
function isNoRecord(type: Scoped): boolean {
  const { node, scope } = type
  if (node.type === 'TSTypeReference')
    return /^(?:Date|Uint8Array|(?:Readonly)?(?:Array|Map|Set))$/.test(
      scope.module.textOf(node.typeName)
    )
  return (
    isPrimitive(type) || /^TS(?:Null|Array|Tuple|TemplateLiteral|TypeOperator|Enum)/.test(node.type)
  )
}
