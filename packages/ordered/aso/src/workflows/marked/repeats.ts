// Recognises how a workflow's code continues after an error: it pauses, it retries, or its loop switches to compensating steps. marks.ts marks these
// places, so that a cancellation ends pauses and retries, but lets compensation run. A "handler" here is a `catch` block or callback.
//
//   compensation  steps that undo earlier ones, such as a refund. Other steps are "new work"
//   retry         a handler's call of its own function, or the next round of a loop
//   pause         a handler's last `await` in front of a retry: its backoff
//   machine       a loop that chooses its steps by a variable, as in `while (…) try { await steps[state]() } catch { state = 'refund' }`
//   turn          a `catch` block that sets that variable
//   path          the text of a variable or of one of its fields, such as `this.state.kind`

import type { AssignmentExpression, Function as FunctionNode, Loop, Node, TryStatement } from '@babel/types'
import { isWithin } from '../../syntax/tree.ts'
import { awaits, contains, partsOf } from './effects.ts'

/** A function, and how it would call itself, such as `retry` or `this.pay`. */
export interface Named {
  readonly path: string
  readonly node: FunctionNode
}

/** A state machine: a loop that chooses its steps by a variable. */
export interface Machine {
  /** The variable, such as `state` or `this.state.kind`. */
  readonly path: string
  /** The statements that depend on it. */
  readonly branches: readonly Node[]
  /** The `catch` blocks that set it. */
  readonly turns: readonly Node[]
}

/** An identifier in one of these is no variable. */
const NAME_FIELDS = ['property', 'key', 'label']

/** The text of a variable or of one of its fields. Undefined for any other expression. */
function pathOf(node: Node): string | undefined {
  if (node.type === 'Identifier') return node.name
  if (node.type === 'ThisExpression') return 'this'
  if (node.type === 'PrivateName') return `#${node.id.name}`
  if (node.type !== 'MemberExpression' || node.computed) return undefined
  const object = pathOf(node.object)
  return object && `${object}.${pathOf(node.property)}`
}

/** The variables and fields that the code mentions. */
function pathsIn(root: Node): string[] {
  const parts = partsOf(root)
  const names = new Set<unknown>(
    parts.flatMap((node) =>
      'computed' in node && node.computed ? [] : NAME_FIELDS.map((field) => Reflect.get(node, field))
    )
  )
  return parts.flatMap((node) => (names.has(node) || node.type === 'PrivateName' ? [] : (pathOf(node) ?? [])))
}

function mentions(root: Node, path: string): boolean {
  return pathsIn(root).includes(path)
}

/** Whether the node is a block that ends with `return`, `throw` or `break`. */
export function leaves(node: Node): boolean {
  return (
    node.type === 'BlockStatement' && /^(?:Return|Throw|Break)Statement$/.test(node.body.at(-1)?.type ?? '')
  )
}

/** The calls by which a handler repeats its own function, with the same arguments apart from counters. */
export function retriesIn(handler: Node, within: Named | undefined): Node[] {
  // A handler that sets a variable may make the function do something else.
  if (
    within === undefined ||
    contains(handler, (node) => node.type === 'AssignmentExpression' && isName(node.right))
  )
    return []
  const isSame = (argument: Node, at: number): boolean => {
    const parameter = within.node.params[at]
    const name = parameter && pathOf(parameter.type === 'AssignmentPattern' ? parameter.left : parameter)
    if (argument.type === 'UpdateExpression') return isSame(argument.argument, at)
    if (argument.type === 'BinaryExpression')
      return argument.right.type === 'NumericLiteral' && isSame(argument.left, at)
    return name !== undefined && pathOf(argument) === name
  }
  return partsOf(handler, true).filter(
    (node) =>
      node.type === 'CallExpression' &&
      pathOf(node.callee) === within.path &&
      node.arguments.length === within.node.params.length &&
      node.arguments.every(isSame)
  )
}

/** Whether the node is a call of `comet.sleep` or `comet.receive`. */
export function isWait(node: Node): boolean {
  if (node.type === 'AwaitExpression') return isWait(node.argument)
  return node.type === 'CallExpression' && /\.(?:sleep|receive)$/.test(pathOf(node.callee) ?? '')
}

/**
 * The statements of a handler after which it has nothing left to await, and which may be its backoff.
 * @param repeats whether a retry or the next round of a loop follows
 * @param isLast whether the handler awaits nothing between the node and its own end or a retry
 */
export function pausesIn(node: Node, retries: readonly Node[], repeats: boolean, isLast = true): Node[] {
  if (node.type === 'IfStatement')
    return [node.consequent, node.alternate].flatMap((one) =>
      one ? pausesIn(one, retries, repeats, isLast) : []
    )
  if (node.type === 'ExpressionStatement') return isLast && (repeats || isWait(node.expression)) ? [node] : []
  if (node.type !== 'BlockStatement') return []
  const end = node.body.at(-1) ?? node
  const isRetry = end.type === 'ContinueStatement' || retries.some((retry) => isWithin(retry, end))
  const last = (isRetry ? node.body.slice(0, -1) : node.body).findLast(awaits)
  return node.body.flatMap((one) =>
    pausesIn(one, retries, isRetry || (repeats && !leaves(node)), (isLast || isRetry) && one === last)
  )
}

/**
 * Whether the expression may name a state, as `'refund'`, `State.Refund` and `next[state]` do. `tries + 1`, `items[at]` and `state.next` do not.
 * @param path the state's variable; the default matches none
 */
function isName(node: Node, path = '.'): boolean {
  if (node.type === 'ConditionalExpression')
    return isName(node.consequent, path) || isName(node.alternate, path)
  if (node.type === 'UnaryExpression') return isName(node.argument, path)
  if (node.type === 'MemberExpression' && node.computed) return mentions(node.property, path)
  if (node.type === 'MemberExpression') return !mentions(node, path)
  return /Literal$|^(?:Identifier|ObjectExpression)$/.test(node.type)
}

function isText(node: Node): boolean {
  if (node.type === 'ConditionalExpression') return isText(node.consequent) || isText(node.alternate)
  return node.type === 'StringLiteral'
}

/** Whether the node is an `if`, a `switch` or a `? :` that tests the variable. */
function branchesOn(node: Node, path: string): boolean {
  if (node.type === 'SwitchStatement') return mentions(node.discriminant, path)
  return (node.type === 'IfStatement' || node.type === 'ConditionalExpression') && mentions(node.test, path)
}

/** Whether the variable chooses the function that is awaited, as in `await handlers[state]()`. */
function callsBy(node: Node, paths: readonly string[]): boolean {
  if (node.type !== 'AwaitExpression') return false
  const called = (one: Node) =>
    one.type === 'CallExpression' && paths.some((path) => mentions(one.callee, path))
  return called(node.argument) || paths.some((path) => branchesOn(node.argument, path))
}

/** Undefined if the loop is no state machine. One over the items of a list never is. */
export function machineOf(loop: Loop): Machine | undefined {
  if (loop.type === 'ForOfStatement' || loop.type === 'ForInStatement') return undefined
  const parts = partsOf(loop.body)
  const attempts = parts.filter(
    (node): node is TryStatement => node.type === 'TryStatement' && awaits(node.block)
  )
  const handlers = attempts.flatMap(({ handler }) => handler ?? [])
  const declarators = parts.filter((node) => node.type === 'VariableDeclarator')
  const assignments = partsOf(loop.body, true).filter(
    (node): node is AssignmentExpression => node.type === 'AssignmentExpression' && node.operator === '='
  )
  const waits = parts.filter(({ type }) => type === 'AwaitExpression')
  const guarded = waits.filter((wait) => attempts.some(({ block }) => isWithin(wait, block)))

  /** The machine that has this variable as its state, if there is one. */
  const machineFor = (path: string): Machine | undefined => {
    const sets = assignments.filter(({ left }) => `${path}.`.startsWith(`${pathOf(left)}.`))
    if (sets.length === 0) return undefined
    const root = path.split('.')[0] as string
    const declares = (node: Node) => mentions(node, root)
    // The marks read the variable at the beginning of a round.
    if (declarators.some(({ id }) => declares(id)) || handlers.some(({ param }) => param && declares(param)))
      return undefined
    const turns = handlers
      .map(({ body }) => body)
      .filter((body) => sets.some((set) => isWithin(set, body) && isName(set.right, root)))
    const isSetToState = ({ right }: AssignmentExpression) => callsBy(right, [path]) || isText(right)
    if (turns.length === 0 && !sets.some(isSetToState)) return undefined
    // Variables that the state chooses, as in `const step = steps[state]`.
    const aliases = declarators.flatMap(({ id, init }) =>
      init?.type === 'MemberExpression' && init.computed && mentions(init.property, path)
        ? (pathOf(id) ?? [])
        : []
    )
    const choices = parts.filter((node) => branchesOn(node, path))
    // Assignments that compute the next state from this one, as in `state = await next(state)`.
    const reducers = sets.filter(({ right }) => turns.length > 0 && mentions(right, path))
    // The name of a state may be an argument, as in `await perform(state)`. A flag or a number there only varies a retry.
    const isNamed = sets.some((set) => isText(set.right) && turns.some((turn) => isWithin(set, turn)))
    const takesName = (wait: Node) =>
      isNamed ? mentions(wait, path) : choices.some((choice) => isText(choice) && isWithin(choice, wait))
    const isChosen = (wait: Node) =>
      callsBy(wait, [path, ...aliases]) ||
      takesName(wait) ||
      [...choices, ...reducers].some((outer) => isWithin(wait, outer))
    // If the state chooses every step, or every one in a `try`, the whole body is one branch.
    if ((guarded.length > 0 ? guarded : waits).every(isChosen)) return { path, turns, branches: [loop.body] }
    // Some steps are begun in every state. Those count as new work, and not as compensation. So the branches are only the outermost `if` and `switch`
    // statements on the state that begin before a turn.
    const branches = choices.filter(
      (choice) =>
        choice.type !== 'ConditionalExpression' &&
        turns.some((turn) => (choice.start ?? 0) < (turn.start ?? 0)) &&
        !choices.some((outer) => outer !== choice && isWithin(choice, outer))
    )
    return branches.length > 0 ? { path, turns, branches } : undefined
  }

  // Tries every variable, the longest path first, and prefers one that chooses the whole body.
  const paths = new Set(pathsIn(loop.body))
  const machines = [...paths].sort((a, b) => b.length - a.length).flatMap((path) => machineFor(path) ?? [])
  return machines.find(({ branches }) => branches[0] === loop.body) ?? machines[0]
}
