// A linter for the code of objects: it finds code that runs, but does not do what it seems to. The
// checks are static, so they cover all handlers, including those that have never run. They miss
// what only a run can show, so they only warn, and never refuse code.
//
// Nodes lint the code of strangers, so the work has to be linear in the size of the code. Facts
// about a function or a class are therefore computed once, and cached.
//
// Nothing inside packages is reported. Code above 64 KiB, not counting its source map, is linted
// only by the `halley` commands.
import type { Node } from '@babel/types'
import { isNearMiss, nearestName } from '@halley/basics/spelling'
import { hasIntl } from '@halley/model'
import { COMET_MEMBERS, RENAMED_MEMBERS } from './comet-members.ts'
import { mergeFindings } from './lint-merges.ts'
import { Calls } from './syntax/calls.ts'
import { nameOf, Scopes } from './syntax/scopes.ts'
import {
  descendantsOf,
  isFunction,
  isMember,
  keyOf,
  lastNameIn,
  parseOutput,
  propertyOf,
  targetOf
} from './syntax/tree.ts'

export interface Warning {
  readonly message: string
  /** In a bundle: the author's file, from the folder of the main one. */
  readonly file?: string
  /** The position in the source. Lines and columns start at 1. */
  readonly line?: number
  readonly column?: number
  /** It applies only to an always-writable object. */
  readonly isAboutMerges?: true
}

interface Finding extends Pick<Warning, 'message' | 'isAboutMerges'> {
  readonly at?: Node | undefined
}

/**
 * Each use of a name searches the scopes around it, so their nesting is limited. A function and its
 * body count as two.
 */
const MAX_DEPTH = 64

const TOO_DEEP: Finding = {
  message: `blocks and functions are nested more than ${MAX_DEPTH} deep, so the code was not checked`
}

/**
 * Lints the code of one object, and returns the warnings in the order of their positions.
 * @param handlers the names that loading the code has found, which include those that the syntax
 *   does not show
 * @param withSiblings adds the warning about a counter whose concurrent versions would conflict
 *   (`unmergedCounter`), for a caller that knows how the object is stored
 */
export function warningsOf(
  code: string,
  handlers: readonly string[],
  { withSiblings = false } = {}
): Warning[] {
  const module = new ObjectModule(code)
  const checks = [
    changedGlobals,
    arrowsWithThis,
    doubledByUpgrade,
    selfForThis,
    selfAsParameter,
    unknownMembers,
    (one: ObjectModule) => faultyMerge(one, handlers.includes('onMerge')),
    ...(withSiblings ? [unmergedCounter] : []),
    ...(hasIntl(code) ? [] : [localeArguments])
  ]
  const found =
    module.scopes.depth > MAX_DEPTH ? [TOO_DEEP] : checks.flatMap((check) => check(module))
  // Each message is reported once. A Map keeps the last of equal keys, so reversing keeps the first
  // place.
  const first = new Map(found.toReversed().map((finding) => [finding.message, finding]))
  return [...first.values()]
    .map(({ at, ...warning }): Warning => {
      const start = at?.loc?.start
      return { ...warning, ...(start && { line: start.line, column: start.column + 1 }) }
    })
    .sort((a, b) => (a.line ?? 0) - (b.line ?? 0) || (a.column ?? 0) - (b.column ?? 0))
}

/**
 * Moves the warnings about a bundle to the author's files, and drops those about packages.
 * @param originOf reads the bundle's source map
 */
export function inOwnFiles(
  bundle: string,
  warnings: readonly Warning[],
  originOf: (bundle: string, line: number, column: number) => Omit<Warning, 'message'> | undefined
): Warning[] {
  return warnings.flatMap(({ line, column = 1, ...warning }) => {
    const origin = line === undefined ? {} : originOf(bundle, line, column)
    return origin === undefined ? [] : { ...warning, ...origin }
  })
}

/** Methods of arrays, maps and sets that change them. */
const MUTATORS =
  /^(?:push|pop|shift|unshift|splice|sort|reverse|fill|copyWithin|set|add|delete|clear)$/

function memoized<Result>(compute: (node: Node) => Result): (node: Node) => Result {
  const results = new Map<Node, Result>()
  return (node) => {
    if (!results.has(node)) results.set(node, compute(node))
    return results.get(node) as Result
  }
}

/**
 * A parsed module and the object that it exports, with queries about what its expressions refer to
 * and change.
 */
class ObjectModule {
  readonly nodes: readonly Node[]
  readonly scopes: Scopes
  /** The expression after `export default`. */
  readonly exported: Node
  /** The properties of the object literal that `exported` refers to, by name. */
  readonly members: ReadonlyMap<string, Node>
  /** The values of those properties, such as the functions of the handlers. */
  readonly #values: ReadonlySet<Node | undefined>
  readonly #object: Node
  readonly #code: string

  constructor(code: string) {
    const program = programOf(code)
    this.#code = code
    this.nodes = descendantsOf(program)
    this.scopes = new Scopes(program)
    this.exported = this.nodes.map(defaultExportIn).find(Boolean) ?? program
    const value = this.resolve(this.exported)
    // The object may be wrapped in a call, such as Object.freeze({ … }).
    this.#object = this.resolve((value.type === 'CallExpression' && value.arguments[0]) || value)
    this.members = membersOf(
      this.#object.type === 'ObjectExpression' ? this.#object.properties : []
    )
    this.#values = new Set(this.members.values().map((member) => this.resolve(member)))
  }

  text({ start, end }: Node): string {
    return this.#code.slice(start ?? 0, end ?? 0)
  }

  readonly #declarationsOf = memoized((variable) => this.scopes.declarationsOf(variable))

  /** The expression that the declaration of a variable assigns to it, or destructures. */
  initialiserOf(node: Node): Node | undefined {
    return node.type === 'Identifier' ? this.#declarationsOf(node).at(-1)?.source : undefined
  }

  /** The function whose local variable this is. */
  readonly functionOfVariable = memoized((variable) => {
    const scope = this.#declarationsOf(variable)[0]?.scope
    return scope && (isFunction(scope) ? scope : this.scopes.above(scope, isFunction))
  })

  /** The function that decides what `this` is at the node. */
  receiverOf(node: Node): Node | undefined {
    return this.scopes.above(
      node,
      (one) => isFunction(one) && one.type !== 'ArrowFunctionExpression'
    )
  }

  /**
   * The expression, function or class that a variable or a property refers to. Any other node is
   * returned as it is.
   */
  resolve(node: Node, depth = 0): Node {
    const next = node.type === 'ObjectProperty' ? node.value : this.initialiserOf(node)
    return next === undefined || depth === 16 ? node : this.resolve(next, depth + 1)
  }

  /** Whether the variable is the default export, which is the same object as `this`. */
  isObject(variable: Node): boolean {
    return this.#object.type === 'ObjectExpression' && this.resolve(variable) === this.#object
  }

  /**
   * Whether the expression is the object's state: its variable, or `this` in one of its methods.
   */
  isState(root: Node | undefined): boolean {
    if (root?.type !== 'ThisExpression') return root !== undefined && this.isObject(root)
    return this.#values.has(this.receiverOf(root))
  }

  /** The method of the object that contains the node. */
  methodAround(node: Node): Node | undefined {
    return this.scopes.above(node, (scope) => this.#values.has(scope))
  }

  isGlobal(node: Node, name: string): boolean {
    return nameOf(node) === name && this.#declarationsOf(node).length === 0
  }

  /** The variable, or `this`, that the expression assigns to or changes a part of. */
  readonly changedBy = memoized((node): Node | undefined => {
    const call = methodCall(node)
    if (call?.method === 'assign' && nameOf(call.object) === 'Object')
      return this.#rootOf(call.operands[0])
    if (call !== undefined)
      return MUTATORS.test(call.method) ? this.#rootOf(call.object) : undefined
    const target = targetOf(node)
    return target?.type === 'Identifier' ? target : this.#rootOf(target)
  })

  /** Follows `a.b[c]` to `a`, and a function's own `const a = this.list` on to `this`. */
  #rootOf(part: Node | undefined, depth = 0): Node | undefined {
    if (part === undefined || depth > 64) return undefined
    if (part.type === 'ThisExpression') return part
    if (isMember(part)) return this.#rootOf(part.object, depth + 1)
    const call = methodCall(part)
    if (call !== undefined)
      return ['get', 'find', 'at'].includes(call.method)
        ? this.#rootOf(call.object, depth + 1)
        : undefined
    if (part.type !== 'Identifier') return undefined
    return (
      (this.functionOfVariable(part) && this.#rootOf(this.initialiserOf(part), depth + 1)) ?? part
    )
  }
}

/**
 * Code that the sandbox has loaded may still be too deep for the parser. It then gets no warnings.
 */
function programOf(code: string): Node {
  try {
    return parseOutput(code)
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof RangeError) return parseOutput('')
    throw error
  }
}

function defaultExportIn(node: Node): Node | undefined {
  if (node.type === 'ExportDefaultDeclaration') return node.declaration
  return node.type === 'ExportSpecifier' && lastNameIn(node.exported) === 'default'
    ? node.local
    : undefined
}

function membersOf(members: readonly Node[]): Map<string, Node> {
  return new Map(
    members.flatMap((member) => ('key' in member ? [[keyOf(member) ?? '', member]] : []))
  )
}

/** The parts of `object.method(…operands)`. */
function methodCall(
  node: Node
): { object: Node; method: string; operands: readonly Node[] } | undefined {
  if (node.type !== 'CallExpression' && node.type !== 'OptionalCallExpression') return undefined
  if (!isMember(node.callee)) return undefined
  const method = 'computed' in node.callee && node.callee.computed ? '' : propertyOf(node.callee)
  return { object: node.callee.object, method, operands: node.arguments }
}

/**
 * Finds a handler that changes `globalThis`. The sandbox refuses changes to the author's module
 * variables, but cannot tell whether the author or a package has changed a global.
 */
function changedGlobals(module: ObjectModule): Finding[] {
  const at = module.nodes.find((node) => {
    const changed = module.changedBy(node)
    return changed && module.isGlobal(changed, 'globalThis') && module.methodAround(node)
  })
  const message =
    'a handler changes globalThis, which is forgotten when the event ends: keep what has to last in `this` or in `local`'
  return at === undefined ? [] : [{ message, at }]
}

/** Finds the methods that are written as arrow functions and use `this`. */
function arrowsWithThis(module: ObjectModule): Finding[] {
  const thisIn = memoized((arrow) =>
    descendantsOf(arrow).find((node) => node.type === 'ThisExpression' && !module.receiverOf(node))
  )
  return [...module.members].flatMap(([name, member]) => {
    const arrow = module.resolve(member)
    if (arrow.type !== 'ArrowFunctionExpression') return []
    const at = thisIn(arrow)
    const message = `${name} is an arrow function, in which \`this\` is undefined: write it as a method, ${name}() { … }`
    return at === undefined ? [] : { message, at }
  })
}

/**
 * Finds an onUpgrade that adds a property of `previous` to the same one of `this`, which has that
 * data already.
 */
function doubledByUpgrade(module: ObjectModule): Finding[] {
  const handler = module.resolve(module.members.get('onUpgrade') ?? module.exported)
  const [previous] = isFunction(handler) ? handler.params : []
  if (previous === undefined) return []
  const destructured = membersOf(previous.type === 'ObjectPattern' ? previous.properties : [])
  // `items` for `previous.items`, `previous.items ?? []`, or a destructured `items`.
  const oldProperty = (value: Node): string | undefined => {
    const node = value.type === 'LogicalExpression' ? value.left : value
    if (node.type === 'Identifier') return destructured.has(node.name) ? node.name : undefined
    return isMember(node) && previous.type === 'Identifier' && nameOf(node.object) === previous.name
      ? propertyOf(node)
      : undefined
  }
  const ownProperty = (node: Node): string | undefined =>
    isMember(node) && node.object.type === 'ThisExpression' ? propertyOf(node) : undefined
  // By the name of the property: the old data that the handler goes through, the new properties
  // that it assigns, and where it adds to one. An assignment drops the old data, so adding is
  // right.
  const copied = new Set<string | undefined>()
  const assigned = new Set<string | undefined>()
  const additions = new Map<string | undefined, Node>()
  for (const node of descendantsOf(handler)) {
    const call = methodCall(node)
    if (call?.method === 'forEach') copied.add(oldProperty(call.object))
    if (call?.method === 'push' || call?.method === 'unshift')
      additions.set(ownProperty(call.object), node)
    if (node.type === 'SpreadElement') copied.add(oldProperty(node.argument))
    if (node.type === 'ForOfStatement') copied.add(oldProperty(node.right))
    if (node.type !== 'AssignmentExpression') continue
    if (node.operator === '=') assigned.add(ownProperty(node.left))
    if (node.operator !== '+=') continue
    copied.add(oldProperty(node.right))
    additions.set(ownProperty(node.left), node)
  }
  return [...additions].flatMap(([name, at]) => {
    const message = `this.${name} has its old data when onUpgrade begins, so this adds them a second time: remove it, or assign to this.${name}`
    return name !== undefined && copied.has(name) && !assigned.has(name) ? { message, at } : []
  })
}

/** The syntax of onGet, and of the object's methods that it calls, directly or not. */
function nodesRunByGet(module: ObjectModule): Node[] {
  const methodOf = (name: string): Node | undefined => {
    const member = module.members.get(name)
    return member && module.resolve(member)
  }
  const methods = new Set([methodOf('onGet')])
  const nodes: Node[] = []
  // The loop also visits the methods that it adds.
  for (const method of methods)
    for (const node of method === undefined ? [] : descendantsOf(method)) {
      const call = methodCall(node)
      if (call !== undefined && module.isState(call.object)) methods.add(methodOf(call.method))
      nodes.push(node)
    }
  return nodes
}

/** Finds a locale or options that are passed to a method such as `toLocaleString`. */
function localeArguments({ nodes }: ObjectModule): Finding[] {
  return nodes.flatMap((node) => {
    const { method = '', operands = [] } = methodCall(node) ?? {}
    const takesLocale = /^(?:localeCompare|toLocale(?:Date|Time)?String)$/.test(method)
    const localeAt = method === 'localeCompare' ? 1 : 0
    const message = `${method}() gets a locale or options, but this code is not bundled with Intl: English changes nothing, and anything else throws`
    return takesLocale && operands.length > localeAt ? { message, at: node } : []
  })
}

/** The globals that code for the web reads from `self`. */
const WEB_GLOBAL =
  /^(?:[A-Z]|(?:crypto|performance|console|atob|btoa|structuredClone|queueMicrotask|comet|local)$)/

/**
 * Finds `self` used for the object, as in the Lua programs of the Comet paper. In JavaScript it is
 * the global scope, or is not defined.
 */
function selfForThis(module: ObjectModule): Finding[] {
  const at = module.nodes.find((node) => {
    if (!module.isGlobal(node, 'self') || module.methodAround(node) === undefined) return false
    const parent = module.scopes.parentOf(node) as Node
    // `self` is meant as the object if the code reads a member that is no global of the web,
    // destructures one of the object's members from it, or passes, returns or spreads it.
    if (isMember(parent)) return parent.object === node && !WEB_GLOBAL.test(propertyOf(parent))
    if (parent.type === 'VariableDeclarator')
      return destructuredBy(parent).some((name) => module.members.has(name))
    return ['CallExpression', 'ReturnStatement', 'SpreadElement'].includes(parent.type)
  })
  return at === undefined
    ? []
    : [{ message: '`self` is not the object in JavaScript: write `this`', at }]
}

/** Finds a handler that expects its object as the first argument, as in Lua. */
function selfAsParameter(module: ObjectModule): Finding[] {
  const message = '`self` is not the object in JavaScript: remove the parameter, and write `this`'
  return [...module.members].flatMap(([name, member]) => {
    const handler = module.resolve(member)
    const at = /^on[A-Z]/.test(name) && isFunction(handler) ? handler.params[0] : undefined
    return at?.type === 'Identifier' && at.name === 'self' ? { message, at } : []
  })
}

/** `a` and `b` for `const { a, b } = …`. */
function destructuredBy(node: Node): string[] {
  if (node.type !== 'VariableDeclarator' || node.id.type !== 'ObjectPattern') return []
  return [...membersOf(node.id.properties).keys()]
}

/** Each name is compared with all members, so their number is limited. */
const MAX_UNKNOWN_MEMBERS = 20

/**
 * Finds the members that the code reads from `comet`, but that `comet` lacks. If that happened in a
 * timer, nobody would see the error.
 */
function unknownMembers(module: ObjectModule): Finding[] {
  const { scopes } = module
  // An import of `comet` is bundled as a variable with the value `globalThis.comet`.
  const isGlobalComet = (node: Node): boolean =>
    isMember(node)
      ? propertyOf(node) === 'comet' && module.isGlobal(node.object, 'globalThis')
      : module.isGlobal(node, 'comet')
  const isComet = (node: Node): boolean => {
    const declaration = scopes.declarationsOf(node).at(-1)
    return isGlobalComet(declaration?.source && !declaration.isPart ? declaration.source : node)
  }
  const takenBy = (node: Node): string[] => {
    if (node.type === 'VariableDeclarator')
      return node.init && isComet(node.init) ? destructuredBy(node) : []
    if (node.type !== 'MemberExpression' || !isComet(node.object)) return []
    return [keyOf({ key: node.property, computed: node.computed }) ?? '']
  }
  const unknown = module.nodes
    .flatMap((at) => takenBy(at).map((name) => ({ name, at })))
    .filter(({ name }) => /^[\w$]+$/.test(name) && !COMET_MEMBERS.has(name))
  // Code that tests whether a member exists can do without it.
  const tests = unknown.filter(({ at }) => TESTS.has(scopes.parentOf(at)?.type))
  const tested = new Set(tests.map(({ name }) => name))
  const needed = unknown.filter(({ name }) => !tested.has(name))
  return needed.slice(0, MAX_UNKNOWN_MEMBERS).map(({ name, at }) => {
    const similar = [...COMET_MEMBERS].filter((member) => isNearMiss(name, member))
    const meant = RENAMED_MEMBERS.get(name) ?? nearestName(name, similar)
    const advice = meant
      ? `write comet.${meant}`
      : 'docs/build/objects/host.md lists what comet has'
    return { message: `comet.${name} does not exist: ${advice}`, at }
  })
}

/** The kinds of syntax that test whether their operand exists, as in `comet.x?.()`. */
const TESTS: ReadonlySet<string | undefined> = new Set([
  'UnaryExpression',
  'LogicalExpression',
  'ConditionalExpression',
  'IfStatement',
  'OptionalCallExpression'
])

function faultyMerge({ scopes, exported }: ObjectModule, merges: boolean): Finding[] {
  return mergeFindings(new Calls(scopes, exported), merges).map((finding) => ({
    ...finding,
    isAboutMerges: true
  }))
}

/**
 * Finds a counter that onGet changes, if it has no `crdt` type and the object has no onMerge. Gets
 * on both sides of a network partition would then create versions that conflict.
 */
function unmergedCounter(module: ObjectModule): Finding[] {
  const mentions = (name: string) => module.nodes.some((node) => lastNameIn(node) === name)
  if (mentions('onMerge')) return []
  const hasTypes = mentions('crdt')
  // If the code uses `crdt` at all, any expression may yield one of its types. Only a field with a
  // number literal, such as `n: 0`, is then known to have none.
  const isUntyped = (target: Node | undefined): boolean => {
    if (!hasTypes) return true
    const isField = target !== undefined && isMember(target) && module.isState(target.object)
    const member = isField ? module.members.get(lastNameIn(target)) : undefined
    return member !== undefined && module.resolve(member).type === 'NumericLiteral'
  }
  const counts = (node: Node): boolean => {
    if (node.type !== 'AssignmentExpression') return node.type === 'UpdateExpression'
    const { operator, left, right } = node
    if (operator === '+=' || operator === '-=') return true
    if (right.type !== 'BinaryExpression' || !['+', '-'].includes(right.operator)) return false
    // The old value may have a default, as in `(this.n ?? 0) + 1`.
    const terms = [right.left, right.right].map((term) =>
      term.type === 'LogicalExpression' ? term.left : term
    )
    return terms.some((term) => module.text(term) === module.text(left))
  }
  // A counter that is compared with a limit, as in `++this.reads >= 3`, stops at that limit, and is
  // not reported.
  const hasLimit = (node: Node): boolean => {
    const parent = module.scopes.parentOf(node)
    return parent?.type === 'BinaryExpression' && /^[<>]=?$/.test(parent.operator)
  }
  const at = nodesRunByGet(module).find(
    (node) =>
      counts(node) &&
      !hasLimit(node) &&
      module.isState(module.changedBy(node)) &&
      isUntyped(targetOf(node))
  )
  return at === undefined ? [] : [{ message: UNMERGED_COUNTER, at, isAboutMerges: true }]
}

const UNMERGED_COUNTER =
  'onGet counts in `this` and there is no onMerge, so gets on both sides of a partition conflict, and later ones fail with CONFLICT: declare the field as crdt.counter(), add an onMerge, count in `local`, or store the object as ordered'
