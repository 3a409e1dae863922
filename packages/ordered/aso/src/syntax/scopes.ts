// Resolves the names in a program to their declarations, for the linter and the bundler's warnings.
// `@babel/traverse` would do that too, but it recurses, and libraries have expressions that are too
// deep for that.

import type { Node } from '@babel/types'
import { fieldOf, isFunction, isWithin, keyOf, walk } from './tree.ts'

interface Declaration {
  readonly scope: Node
  /**
   * The function, the class or the initial value. For a variable in a pattern or a loop, the
   * expression that it takes a part of.
   */
  readonly source: Node | undefined
  /** Whether the variable gets only a part of `source`, or has no initial value. */
  readonly isPart: boolean
}

const BLOCK = /^(?:Program|BlockStatement|StaticBlock|SwitchStatement|For(?:In|Of)?Statement)$/

/** Whether the node can have variables of its own. */
function isScope(node: Node): boolean {
  return (
    BLOCK.test(node.type) ||
    isFunction(node) ||
    node.type === 'ClassExpression' ||
    node.type === 'CatchClause'
  )
}

/** The scopes around a node, from the innermost outwards. */
interface Chain {
  readonly scope: Node
  readonly outer: Chain | undefined
  readonly length: number
}

export class Scopes {
  /** How deeply the scopes nest. That bounds the steps of `above` and `declarationsOf`. */
  depth = 0
  readonly #program: Node
  readonly #places = new Map<
    Node | undefined,
    { readonly parent?: Node | undefined; readonly around?: Chain | undefined }
  >()
  /**
   * By name and scope. Members are named `.name`, so that they do not collide with variables. A
   * class may inherit them, so their scope is the program.
   */
  readonly #declarations = new Map<string, Map<Node, Declaration[]>>()
  /** The targets of all assignments, by name. */
  readonly #assigned: Map<string, Node[]>

  constructor(program: Node) {
    this.#program = program
    const assigned: Node[] = []
    walk(program, (node, parent) => {
      const outer = this.#places.get(parent)?.around
      const around =
        parent && isScope(parent)
          ? { scope: parent, outer, length: 1 + (outer?.length ?? 0) }
          : outer
      this.#places.set(node, { parent, around })
      this.depth = Math.max(this.depth, around?.length ?? 0)
      this.#read(node, parent)
      if (node.type === 'AssignmentExpression') assigned.push(...targetsIn(node.left))
    })
    this.#assigned = Map.groupBy(assigned, nameOf)
  }

  parentOf(node: Node): Node | undefined {
    return this.#places.get(node)?.parent
  }

  /** The nearest scope above the node that passes the test. */
  above(node: Node, test: (scope: Node) => boolean): Node | undefined {
    let chain = this.#places.get(node)?.around
    while (chain !== undefined && !test(chain.scope)) chain = chain.outer
    return chain?.scope
  }

  /** The declarations of a variable, or of a member of `this`. A global has none. */
  declarationsOf(node: Node): readonly Declaration[] {
    const byScope = this.#declarations.get(nameOf(node))
    const scope = byScope && this.above(node, (ancestor) => byScope.has(ancestor))
    return (scope && byScope.get(scope)) ?? []
  }

  /**
   * Whether a name certainly has a value that passes the test. That is not so if anything assigns
   * to it, or if its declarations differ.
   */
  holds(node: Node, test: (value: Node) => boolean): boolean {
    const declarations = this.declarationsOf(node)
    const isChanged = (scope: Node) =>
      this.#assigned.get(nameOf(node))?.some((one) => isWithin(one, scope))
    return (
      declarations.length > 0 &&
      declarations.every(
        ({ scope, source, isPart }) => source && !isPart && test(source) && !isChanged(scope)
      )
    )
  }

  /** Records the names that a node declares. */
  #read(node: Node, parent: Node | undefined): void {
    const block = () => this.above(node, ({ type }) => BLOCK.test(type))
    if (node.type === 'VariableDeclaration') {
      const scope = node.kind === 'var' ? this.above(node, isFunction) : block()
      const iterated = parent?.type === 'ForOfStatement' ? parent.right : undefined
      for (const { id, init } of node.declarations)
        this.#declare(namesIn(id), scope, init ?? iterated, !init || id.type !== 'Identifier')
    }
    if (node.type === 'FunctionDeclaration' || node.type === 'ClassDeclaration')
      this.#declare(namesIn(node.id), block(), node)
    // esbuild gives a class that refers to itself such an inner name.
    if (node.type === 'ClassExpression') this.#declare(namesIn(node.id), node, node)
    if (node.type === 'CatchClause') this.#declare(namesIn(node.param), node)
    if (isFunction(node)) this.#declare(node.params.flatMap(namesIn), node)
    if (node.type === 'ClassProperty') this.#declare([`.${keyOf(node)}`], this.#program, node.value)
    if (
      node.type === 'ClassMethod' ||
      node.type === 'ClassPrivateMethod' ||
      node.type === 'ObjectMethod'
    )
      this.#declare([`.${keyOf(node)}`], this.#program, node.kind === 'method' ? node : null)
  }

  #declare(
    names: readonly string[],
    scope = this.#program,
    source?: Node | null,
    isPart = false
  ): void {
    for (const name of names) {
      const byScope = this.#declarations.get(name) ?? new Map<Node, Declaration[]>()
      const declarations = byScope.get(scope) ?? []
      declarations.push({ scope, source: source ?? undefined, isPart })
      byScope.set(scope, declarations)
      this.#declarations.set(name, byScope)
    }
  }
}

/** The name of a variable, or of a member of `this`. Empty for anything else. */
export function nameOf(node: Node): string {
  if (node.type === 'Identifier') return node.name
  return fieldOf(node) === undefined ? '' : `.${fieldOf(node)}`
}

/**
 * The names that are declared in any scope. esbuild gives no variable the name of a global that the
 * bundle uses, so all others are globals.
 */
export function declaredIn(program: Node): Set<string> {
  const names = new Set<string>()
  walk(program, (node) => {
    const id = 'id' in node ? node.id : 'param' in node ? node.param : undefined
    for (const pattern of [id, ...('params' in node ? node.params : [])])
      for (const name of namesIn(pattern)) names.add(name)
  })
  return names
}

/** The variables in a parameter, or in the target of a declaration or an assignment. */
export function namesIn(node: Node | null | undefined): string[] {
  return targetsIn(node).flatMap((one) => (one.type === 'Identifier' ? one.name : []))
}

/** The variables and members that a pattern assigns to. Anything else is its own target. */
function targetsIn(node: Node | null | undefined): Node[] {
  switch (node?.type) {
    case 'ArrayPattern':
      return node.elements.flatMap(targetsIn)
    case 'ObjectPattern':
      return node.properties.flatMap((one) => targetsIn('value' in one ? one.value : one))
    case 'AssignmentPattern':
      return targetsIn(node.left)
    case 'RestElement':
      return targetsIn(node.argument)
    default:
      return node ? [node] : []
  }
}
