// Generates the code that checks a method's arguments against its declared parameters.
//
// There is no type checker, so a type is followed only within its file. Whatever cannot be read there, such as an imported, generic or
// mapped type, accepts every value: a check must never refuse what the compiler accepts.
import type { ClassMethod, Node, TSTypeElement, TSTypeReference } from '@babel/types'
import { keyOf, type Module } from '../bundle/module.ts'
import { isTypeScript } from '../files.ts'
import type { Declared } from './fields.ts'

interface Scope {
  readonly module: Module
  /** The type parameters, which hide the file's types of the same name. */
  readonly generics: readonly string[]
}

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
  readonly functions: string[] = []
  readonly #named = new Map<Node, string>()

  /** The method's entry in the adapter's table (adapter.ts), as source. */
  entryOf(method: ClassMethod, { module, node }: Declared): string {
    const scope = { module, generics: [...genericsOf(node), ...genericsOf(method)] }
    const parameters = method.params
      .filter((one) => one.type !== 'Identifier' || one.name !== 'this')
      .map((one) => parameterOf(one, module))
    const checks = parameters.map(({ type, isOptional, isRest }, index) => {
      const value = isRest ? `a.slice(${index})` : `a[${index}]`
      const test = this.#test(type, value, scope)
      // JSON has no undefined, so null stands for it, unless the type has a null of its own.
      const admits = (keyword: Node['type']) => alternatives(type, scope).some((one) => one.type === keyword)
      const mayBeOmitted = !isRest && (isOptional || admits('TSUndefinedKeyword'))
      const omit = mayBeOmitted && !admits('TSNullKeyword') ? `${value} ??= undefined;` : ''
      if (test === ANY) return omit
      return `${omit} if (${mayBeOmitted ? `${value} !== undefined && ` : ''}!(${test})) return ${index};`
    })
    const fewest = parameters.findLastIndex(({ isOptional, isRest }) => !isOptional && !isRest) + 1
    const most = parameters.at(-1)?.isRest ? 'Infinity' : parameters.length
    const check = checks.some(Boolean) ? `(a) => { ${checks.join(' ')} }` : ''
    return `[${JSON.stringify(parameters.map(({ text }) => text))}, ${fewest}, ${most}, ${check}]`
  }

  /** An expression that is true if `value` has the type. */
  #test(type: Node | undefined, value: string, scope: Scope): string {
    const test = (inner: Node) => this.#test(inner, value, scope)
    switch (type?.type) {
      case undefined:
        return ANY
      case 'TSNullKeyword':
        return `${value} === null`
      case 'TSObjectKeyword':
        return `typeof ${value} === 'object' && ${value} !== null`
      case 'TSLiteralType':
        return type.literal.type === 'TemplateLiteral'
          ? `typeof ${value} === 'string'`
          : `${value} === ${scope.module.textOf(type.literal)}`
      case 'TSParenthesizedType':
        return test(type.typeAnnotation)
      case 'TSTypeOperator':
        return type.operator === 'readonly' ? test(type.typeAnnotation) : ANY
      case 'TSUnionType':
        return type.types.map(test).includes(ANY) ? ANY : `(${type.types.map(test).join(' || ')})`
      case 'TSIntersectionType': {
        // In `string & { brand: 'id' }` the object exists only for the compiler.
        const others = type.types.filter((one) => !alternatives(one, scope).every(isObjectType))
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
        return type !== undefined && type.type in PRIMITIVES
          ? `typeof ${value} === '${PRIMITIVES[type.type]}'`
          : ANY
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
    const tests = members.map((member) => {
      const type = member.typeAnnotation?.typeAnnotation
      if (member.type === 'TSIndexSignature') return this.#every(`Object.values(${value})`, type, scope)
      const name = member.type === 'TSPropertySignature' ? keyOf(member) : undefined
      const isOptional = 'optional' in member && member.optional === true
      return name === undefined
        ? ANY
        : this.#optional(type, isOptional, `${value}[${JSON.stringify(name)}]`, scope)
    })
    return all([`isRecord(${value})`, ...tests])
  }

  #reference({ typeName, typeParameters }: TSTypeReference, value: string, scope: Scope): string {
    const declarations = declarationsOf(typeName, scope)
    if (declarations.length > 0) return all(declarations.map((one) => this.#call(one, value, scope.module)))
    const [first, second] = typeParameters?.params ?? []
    switch (scope.module.textOf(typeName)) {
      case 'Array':
      case 'ReadonlyArray':
        return all([`Array.isArray(${value})`, this.#every(value, first, scope)])
      case 'Record': {
        // With a fixed set of keys, further properties may have any type.
        const isOpen = first !== undefined && first.type in PRIMITIVES
        return all([
          `isRecord(${value})`,
          isOpen ? this.#every(`Object.values(${value})`, second, scope) : ANY
        ])
      }
      case 'Readonly':
        return this.#test(first, value, scope)
      case 'Uint8Array':
        return `${value} instanceof Uint8Array`
      default:
        return ANY
    }
  }

  // A named type gets a function, because it may be recursive.
  #call(declaration: Node, value: string, module: Module): string {
    let name = this.#named.get(declaration)
    if (name === undefined) {
      name = `isType${this.#named.size}`
      this.#named.set(declaration, name)
      this.functions.push(
        `const ${name} = (v) => ${this.#declared(declaration, { module, generics: genericsOf(declaration) })};`
      )
    }
    return `${name}(${value})`
  }

  #declared(node: Node, scope: Scope): string {
    if (node.type === 'TSTypeAliasDeclaration') return this.#test(node.typeAnnotation, 'v', scope)
    if (node.type !== 'TSInterfaceDeclaration') return ANY
    const bases = (node.extends ?? []).map(({ expression }) => declarationsOf(expression, scope))
    // An unknown base may be an array.
    if (bases.some((found) => found.length === 0) && node.body.body.length === 0) return ANY
    return all([
      ...bases.flat().map((one) => this.#call(one, 'v', scope.module)),
      this.#members(node.body.body, 'v', scope)
    ])
  }
}

function parameterOf(node: Node, module: Module) {
  const target = node.type === 'AssignmentPattern' ? node.left : node
  const annotation = 'typeAnnotation' in target ? target.typeAnnotation : undefined
  const declared = annotation?.type === 'TSTypeAnnotation' ? annotation.typeAnnotation : undefined
  const initial =
    node.type === 'AssignmentPattern' && isTypeScriptLiteral(node.right, module) ? node.right : undefined
  return {
    text: module.textOf(node),
    type: declared ?? initial,
    isOptional: node.type === 'AssignmentPattern' || ('optional' in node && node.optional === true),
    isRest: node.type === 'RestElement'
  }
}

/** In JavaScript a default value says nothing about other values. */
function isTypeScriptLiteral(node: Node, { path }: Module): boolean {
  return node.type in PRIMITIVES && isTypeScript(path)
}

function all(tests: readonly string[]): string {
  return tests.filter((test) => test !== ANY).join(' && ') || ANY
}

function genericsOf(node: Node): string[] {
  const declared = ('typeParameters' in node ? node.typeParameters : undefined) as Node | undefined
  return declared?.type === 'TSTypeParameterDeclaration' ? declared.params.map(({ name }) => name) : []
}

/** The aliases and interfaces of this name. An interface may be declared several times. */
function declarationsOf(name: Node, { module, generics }: Scope): Node[] {
  if (name.type !== 'Identifier' || generics.includes(name.name)) return []
  return module.declarations.filter(
    (node) =>
      (node.type === 'TSTypeAliasDeclaration' || node.type === 'TSInterfaceDeclaration') &&
      node.id.name === name.name
  )
}

/** The members of a union, with aliases resolved. */
function alternatives(type: Node | undefined, scope: Scope, seen: readonly Node[] = []): Node[] {
  if (type === undefined || seen.includes(type)) return []
  const of = (inner: Node) => alternatives(inner, scope, [...seen, type])
  if (type.type === 'TSUnionType') return type.types.flatMap(of)
  if (type.type === 'TSParenthesizedType' || type.type === 'TSTypeAliasDeclaration')
    return of(type.typeAnnotation)
  const declarations = type.type === 'TSTypeReference' ? declarationsOf(type.typeName, scope) : []
  return declarations.length > 0 ? declarations.flatMap(of) : [type]
}

function isObjectType({ type }: Node): boolean {
  return type === 'TSTypeLiteral' || type === 'TSInterfaceDeclaration'
}
