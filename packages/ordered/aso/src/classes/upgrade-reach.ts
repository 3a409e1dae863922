// The code that an onUpgrade runs, as far as the source shows it, and the variables through which that code sees the state. It follows the
// class's own methods and accessors, and functions in the same file. Variables are told apart by name alone, whatever their scope.
import type { Node } from '@babel/types'
import { keyOf, type Module, walk } from '../bundle/module.ts'
import type { Declared } from './fields.ts'
import { changesPrevious } from './previous.ts'

/** Stands for a computed name in a path. */
export const COMPUTED = '*'

export class UpgradeReach {
  /** Each with its file. Empty if the class has no onUpgrade. */
  readonly functions: Map<Node, Module>
  /** The values that onUpgrade itself returns. An object among them replaces the state. */
  readonly results = new Set<Node>()
  /** The parameters `previous`, if changes to them can reach the state. They may be patterns. */
  readonly sharing: readonly Node[]
  /** The variables that hold the whole state. */
  readonly #holders = new Set<string>()
  readonly #chain: readonly Declared[]

  constructor(chain: readonly Declared[]) {
    this.#chain = chain
    this.functions = new Map(this.methodsNamed('onUpgrade'))
    const handlers = [...this.functions.keys()]
    for (const handler of handlers) this.#addResults(handler)
    const isShared = this.results.size > 0 || changesPrevious(chain)
    this.sharing = isShared ? handlers.flatMap((handler) => parametersOf(handler).slice(0, 1)) : []
    for (const previous of this.sharing) this.#hold(previous)
    // A further holder may show further calls in code that was already read.
    for (let known = 0; known < this.functions.size + this.#holders.size; ) {
      known = this.functions.size + this.#holders.size
      for (const [body, module] of this.functions) walk(body, (node) => this.#follow(node, module))
    }
  }

  /** Where an expression leads in the state: `['lines', COMPUTED]` for `this.lines[0]`. Undefined if it begins elsewhere. */
  pathOf(expression: Node): string[] | undefined {
    const path: string[] = []
    let node = uncast(expression)
    for (; isMember(node); node = uncast(node.object))
      path.unshift(keyOf({ key: node.property, computed: node.computed }) ?? COMPUTED)
    const isHolder = node.type === 'Identifier' && this.#holders.has(node.name)
    return isHolder || node.type === 'ThisExpression' || node.type === 'Super' ? path : undefined
  }

  isState(node: Node): boolean {
    return this.pathOf(node)?.length === 0
  }

  methodsNamed(name: string): [Node, Module][] {
    return this.#chain.flatMap(({ node, module }) =>
      node.body.body
        .filter((member) => 'params' in member && 'key' in member && keyOf(member) === name)
        .map((method): [Node, Module] => [method, module])
    )
  }

  /** The methods, or the function at the top of the file, that an expression names. */
  functionsNamedBy(expression: Node, module: Module): [Node, Module][] {
    const node = uncast(expression)
    const [name, ...deeper] = this.pathOf(node) ?? []
    if (name !== undefined) return deeper.length === 0 ? this.methodsNamed(name) : []
    if (node.type !== 'Identifier') return []
    return module.declarations
      .flatMap((one): Node[] => (one.type === 'VariableDeclaration' ? one.declarations : [one]))
      .filter((one) => 'id' in one && one.id?.type === 'Identifier' && one.id.name === node.name)
      .map((declaration) => [declaration, module])
  }

  #follow(node: Node, module: Module): void {
    if (node.type === 'VariableDeclarator' && node.init && this.isState(node.init)) this.#hold(node.id)
    // A method may be passed on uncalled, and an accessor runs without a call.
    if (!isCall(node) && !isMember(node)) return
    for (const [called, owner] of this.functionsNamedBy(isCall(node) ? node.callee : node, module)) {
      this.functions.set(called, owner)
      for (const [at, argument] of isCall(node) ? node.arguments.entries() : [])
        if (this.isState(argument)) this.#hold(parametersOf(called)[at])
    }
  }

  #hold(variable: Node | undefined): void {
    if (variable?.type === 'Identifier') this.#holders.add(variable.name)
  }

  #addResults(handler: Node): void {
    const nested = new Set<Node | undefined>()
    walk(handler, (node, parent) => {
      if (nested.has(parent) || (node !== handler && 'params' in node)) nested.add(node)
      else if (node.type === 'ReturnStatement' && node.argument && node.argument.type !== 'NullLiteral')
        this.results.add(uncast(node.argument))
    })
  }
}

/** The parameters of a function, or of a variable that holds one. */
export function parametersOf(declaration: Node): readonly Node[] {
  const node = (declaration.type === 'VariableDeclarator' && declaration.init) || declaration
  return 'params' in node ? node.params : []
}

/** The expression inside casts and `!`. */
export function uncast(node: Node): Node {
  return /^TS(?:As|Satisfies|NonNull)Expression$|^TSTypeAssertion$/.test(node.type) && 'expression' in node
    ? uncast(node.expression as Node)
    : node
}

export function isMember(node: Node): node is Extract<Node, { type: `${'' | 'Optional'}MemberExpression` }> {
  return node.type === 'MemberExpression' || node.type === 'OptionalMemberExpression'
}

export function isCall(node: Node): node is Extract<Node, { type: `${'' | 'Optional'}CallExpression` }> {
  return node.type === 'CallExpression' || node.type === 'OptionalCallExpression'
}
