// Finds where an onUpgrade may change the state without naming the property, as in `fix(this)` or `this[name] = 1`. It fails safe: each use
// of the state, or of a field, is such an escape unless this file knows it to be harmless.
import type { Node } from '@babel/types'
import { keyOf, type Module, walk } from '../bundle/module.ts'
import { CHANGING, isOfObject, targetOf } from './previous.ts'
import { COMPUTED, isCall, isMember, parametersOf, type UpgradeReach, uncast } from './upgrade-reach.ts'

export interface Escape {
  /** The field whose contents may change. Absent if any field may. */
  readonly field?: string
  /** Whether code outside the reach decides what happens, so that it can differ between two versions with the same onUpgrade. */
  readonly isUnseen: boolean
}

const ANY_FIELD: readonly Escape[] = [{ isUnseen: true }]

/** Functions that do not change their arguments. */
const READING_FUNCTIONS =
  /^(?:(?:Math|Number|JSON|Date|console|comet)\.[\w.]+|Object\.(?:keys|hasOwn)|Array\.isArray|Number|String|Boolean|BigInt|Date|parseInt|parseFloat|structuredClone)$/

/** Methods that neither change their object nor hand out a part of it. */
const READING_METHODS =
  /^(?:includes|has|hasOwnProperty|indexOf|join|split|trim|(?:starts|ends)With|get[A-Z]\w+|to\w*(?:String|Case))$/

/** Nodes that only look at a value. */
const READING = /^(?:(?:Binary|Unary)Expression|TemplateLiteral|(?:If|ForIn|Switch|Expression)Statement)$/

/** Expressions whose value may be or contain that of an operand. */
const PASSING = /^(?:(?:Logical|Conditional|Array|Object)Expression|ObjectProperty|SpreadElement)$/

export class Escapes {
  readonly #reach: UpgradeReach
  readonly #module: Module
  /** The parent of each node, above any casts. */
  readonly #parents = new Map<Node, Node | undefined>()
  readonly #targets = new Set<Node>()

  /** @param body one of the functions in the reach */
  constructor(reach: UpgradeReach, body: Node, module: Module) {
    this.#reach = reach
    this.#module = module
    walk(body, (node, parent) => {
      this.#parents.set(node, parent && uncast(parent) !== parent ? this.#parents.get(parent) : parent)
      for (const target of targetsOf(node)) this.#targets.add(target)
    })
  }

  all(): Escape[] {
    return [...this.#parents].flatMap(([node, parent]) =>
      parent === undefined || uncast(node) !== node ? [] : this.#at(node, parent)
    )
  }

  #at(node: Node, parent: Node): readonly Escape[] {
    if (this.#reach.sharing.includes(node)) return escapesInto(node)
    if (this.#reach.results.has(node) && !this.#isKnownResult(node)) return ANY_FIELD
    const path = this.#reach.pathOf(node)
    // An access is judged where its path ends.
    if (path === undefined || isName(node, parent) || (isMember(parent) && uncast(parent.object) === node))
      return []
    const [field] = path
    if (field === undefined) return this.#ofState(node, parent)
    if (this.#targets.has(node)) return field === COMPUTED ? ANY_FIELD : []
    if (!isCall(parent) || uncast(parent.callee) !== node) return this.#ofField(field, node)
    const method = path.at(-1) as string
    if (READING_METHODS.test(method)) return []
    if (path.length === 1) return this.#reach.methodsNamed(method).length > 0 ? [] : ANY_FIELD
    return field !== COMPUTED && CHANGING.test(method) ? [] : inside(field, false)
  }

  /** Whether the expression keeps all fields except the ones that it names. */
  #isKnownResult(node: Node): boolean {
    if (isCall(node)) return this.#module.textOf(node.callee) === 'super.onUpgrade'
    if (node.type !== 'ObjectExpression')
      return this.#reach.isState(node) || this.#module.textOf(node) === 'undefined'
    const [first, ...others] = node.properties
    return first?.type === 'SpreadElement' && this.#reach.isState(first.argument) && others.every(isNamed)
  }

  #ofState(node: Node, parent: Node): readonly Escape[] {
    if (parent.type === 'VariableDeclarator') return escapesInto(parent.id)
    if (!isCall(parent))
      return READING.test(parent.type) || /^(?:ReturnStatement|SpreadElement)$/.test(parent.type)
        ? []
        : ANY_FIELD
    const given = parent.arguments.map(uncast)
    if (isOfObject(parent.callee, 'assign')) {
      const isLiteral = (one: Node) => one.type === 'ObjectExpression' && one.properties.every(isNamed)
      return given[0] !== node || given.slice(1).every(isLiteral) ? [] : ANY_FIELD
    }
    if (READING_FUNCTIONS.test(this.#module.textOf(parent.callee))) return []
    const called = this.#reach.functionsNamedBy(parent.callee, this.#module)
    if (called.length === 0) return ANY_FIELD
    return called.flatMap(([one]) => escapesInto(parametersOf(one)[given.indexOf(node)]))
  }

  /** @param value the field, or a part of it */
  #ofField(field: string, value: Node): readonly Escape[] {
    let user = this.#parents.get(value) as Node
    while (PASSING.test(user.type) && !this.#reach.results.has(user)) user = this.#parents.get(user) as Node
    if (isCall(user) || user.type === 'NewExpression')
      return READING_FUNCTIONS.test(this.#module.textOf(user.callee)) ? [] : inside(field, true)
    const isStored = user.type === 'AssignmentExpression' && isMember(uncast(user.left))
    return isStored || READING.test(user.type) || this.#reach.results.has(user) ? [] : inside(field, false)
  }
}

/** What an expression or a loop assigns to or deletes, with patterns taken apart. */
export function targetsOf(node: Node): Node[] {
  const isLoop = node.type === 'ForOfStatement' || node.type === 'ForInStatement'
  return leavesOf(isLoop ? node.left : targetOf(node))
}

function leavesOf(pattern: Node | null | undefined): Node[] {
  if (!pattern) return []
  if (pattern.type === 'ArrayPattern') return pattern.elements.flatMap(leavesOf)
  if (pattern.type === 'ObjectPattern') return pattern.properties.flatMap(leavesOf)
  if (pattern.type === 'ObjectProperty') return leavesOf(pattern.value)
  if (pattern.type === 'AssignmentPattern') return leavesOf(pattern.left)
  return pattern.type === 'RestElement' ? leavesOf(pattern.argument) : [uncast(pattern)]
}

/** The state is bound to a variable, which the reach follows, or to a pattern, which takes fields out of it. */
function escapesInto(binding: Node | undefined): readonly Escape[] {
  if (binding?.type === 'Identifier') return []
  if (binding?.type !== 'ObjectPattern') return ANY_FIELD
  return binding.properties.flatMap((one) => inside(('key' in one && keyOf(one)) || COMPUTED, false))
}

function inside(field: string, isUnseen: boolean): readonly Escape[] {
  return field === COMPUTED ? ANY_FIELD : [{ field, isUnseen }]
}

function isNamed(property: Node): boolean {
  return property.type === 'ObjectProperty' && keyOf(property) !== undefined
}

/** Whether an identifier declares a variable, or names a property or a type, and so reads nothing. */
function isName(node: Node, parent: Node): boolean {
  if (node.type !== 'Identifier') return false
  if (isMember(parent)) return parent.property === node && !parent.computed
  if (parent.type === 'VariableDeclarator') return parent.id === node
  const isKey = 'key' in parent && parent.key === node
  return isKey || parent.type.startsWith('TS') || parametersOf(parent).includes(node)
}
