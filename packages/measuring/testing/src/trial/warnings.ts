// A linter for the code of objects: finds code that runs, but does not do what it seems to.
//
// The checks are static, so they cover all handlers, including untried ones. They miss what only a run can show, such as a module variable
// that a helper changes through its parameter. So they only warn, and never refuse code.
import { hasIntl } from '@halley/model'
import {
  argumentsOf,
  childrenOf,
  descendants,
  functionOf,
  idOf,
  initialiserOf,
  isFunction,
  isReference,
  type Node,
  receiverOf,
  Syntax
} from './syntax.ts'

export interface Warning {
  readonly message: string
  /** In a bundle: the author's file, from the folder of the main one. */
  readonly file?: string
  /** The position in the source. Lines and columns start at 1. */
  readonly line?: number
  readonly column?: number
}

interface Finding {
  readonly message: string
  readonly at?: Node | undefined
}

/** The module, and the default export in it. */
interface Module {
  readonly syntax: Syntax
  /** The expression after `export default`. */
  readonly exported: Node
  /** The object literal that it stands for, if there is one. */
  readonly object: Node | undefined
  /** The properties of that literal, by name. */
  readonly members: ReadonlyMap<string, Node>
}

/** @param handlers the names that loading the code has found, which include those that the syntax does not show */
export function warningsOf(code: string, handlers: readonly string[]): Warning[] {
  const syntax = new Syntax(code)
  const module = moduleOf(syntax)
  const checks = [
    forgottenChanges,
    arrowsWithThis,
    changingGet,
    nullFromDelete,
    privateFields,
    ...(hasIntl(code) ? [] : [localeArguments])
  ]
  const found = [...misnamed(module, handlers), ...checks.flatMap((check) => check(module))]
  const first = new Map(found.toReversed().map(({ message, at }) => [message, at]))
  return [...first]
    .map(([message, at]): Warning => ({ message, ...(at === undefined ? {} : syntax.place(at)) }))
    .sort((a, b) => (a.line ?? 0) - (b.line ?? 0) || (a.column ?? 0) - (b.column ?? 0))
}

function moduleOf(syntax: Syntax): Module {
  const exports = syntax.root.getChildren('ExportDeclaration')
  const renamed = exports
    .flatMap((node) => node.getChild('ExportGroup')?.getChildren('as') ?? [])
    .find((as) => syntax.text(as.nextSibling) === 'default')?.prevSibling
  const exported =
    exports.map((node) => node.getChild('default')?.nextSibling).find(Boolean) ?? renamed ?? syntax.root
  const value = syntax.resolve(exported)
  // The object may be wrapped in a call, such as Object.freeze({ … }).
  const [wrapped] = value.name === 'CallExpression' ? argumentsOf(value) : []
  const literal = wrapped === undefined ? value : syntax.resolve(wrapped)
  const object = literal.name === 'ObjectExpression' ? literal : undefined
  const members = new Map(object?.getChildren('Property').map((member) => [syntax.nameOf(member), member]))
  return { syntax, exported, object, members }
}

const HANDLERS = [
  'onPut',
  'onUpdate',
  'onGet',
  'onTimer',
  'onMerge',
  'onDelete',
  'onUpgrade',
  'onMessage',
  'onAnswer',
  'selectReplicas'
]

/** Functions whose names look like that of a handler, but are not. */
function misnamed({ syntax, members }: Module, handlers: readonly string[]): Finding[] {
  const functions = [...members]
    .filter(([, member]) => isFunction(syntax.resolve(member)))
    .map(([name]) => name)
  const plain = (name: string) => name.toLowerCase().replace(/_|s$/g, '')
  return [...handlers, ...functions].flatMap((name) => {
    const intended = HANDLERS.find((known) => plain(known) === plain(name))
    if (intended === name || (intended === undefined && !/^on[A-Z]/.test(name))) return []
    const instead =
      intended === undefined ? `the handlers are ${HANDLERS.join(', ')}` : `the handler is called ${intended}`
    return {
      message: `${name} is not a handler, and never runs by itself: ${instead}`,
      at: members.get(name)
    }
  })
}

/** Changes that handlers make to variables of the module, or of a function that ran while the module was loaded. */
function forgottenChanges(module: Module): Finding[] {
  const { syntax } = module
  const running = runByHandlers(module)
  const isRunning = (node: Node | undefined) => node !== undefined && running.has(idOf(node))
  return [...descendants(syntax.root)].flatMap((node) => {
    const changed = syntax.changedBy(node) ?? changedByMethod(syntax, node)
    if (changed?.name !== 'VariableName' || !isRunning(functionOf(node)) || isObject(module, changed))
      return []
    const definition = syntax.definitionOf(changed)
    if (definition !== undefined && isRows(syntax, definition)) return []
    const name = syntax.text(changed)
    const isPersistent = definition === undefined ? name === 'globalThis' : !isRunning(functionOf(definition))
    const message = `a handler changes ${name}, which is forgotten when the event ends: keep what has to last in \`this\` or in \`local\``
    return isPersistent ? { message, at: node } : []
  })
}

/** Whether the variable is `comet.rows` or a part of it, whose changes are stored. A bundler may have renamed `comet`. */
function isRows(syntax: Syntax, definition: Node): boolean {
  return /\.rows$|\.within\b/.test(syntax.text(initialiserOf(definition) ?? definition))
}

/** The functions that can run in an event: those that the default export leads to, unless they are called while the module loads. */
function runByHandlers({ syntax, exported }: Module): ReadonlySet<string> {
  const running = new Set<string>()
  const seen = new Set<string>()
  const open = [{ node: exported, isLoading: true, isCalled: false }]
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    const { node, isCalled } = next
    const isLoading = next.isLoading && (isCalled || !isFunction(node))
    if (seen.has(`${idOf(node)} ${isLoading} ${isCalled}`)) continue
    seen.add(`${idOf(node)} ${isLoading} ${isCalled}`)
    if (!isLoading && isFunction(node)) running.add(idOf(node))
    const definition = isReference(node) ? syntax.definitionOf(node) : undefined
    const initialiser = definition && initialiserOf(definition)
    if (initialiser !== undefined)
      open.push({ node: initialiser, isLoading: true, isCalled: isLoading && isCalled })
    // A function that is passed to another one while the module loads is assumed to be called at once, as by `map`.
    const calls =
      ['CallExpression', 'ArgList'].includes(node.name) ||
      (isCalled && node.name === 'ParenthesizedExpression')
    for (const child of childrenOf(node)) open.push({ node: child, isLoading, isCalled: calls })
  }
  return running
}

/** For `store.keep(x)`: `store`, if it is an object or an instance of this module whose method changes `this`. */
function changedByMethod(syntax: Syntax, node: Node): Node | undefined {
  const call = syntax.methodCall(node)
  if (call?.object.name !== 'VariableName') return undefined
  const value = syntax.resolve(call.object)
  const members = classOf(syntax, value)?.getChildren('MethodDeclaration') ?? value.getChildren('Property')
  const method = members.find((member) => syntax.nameOf(member) === call.method)
  const changes =
    method !== undefined && [...descendants(method)].some((part) => syntax.changedBy(part)?.name === 'this')
  return changes ? call.object : undefined
}

/** The body of the class that a `new` expression makes an instance of. */
function classOf(syntax: Syntax, node: Node): Node | undefined {
  const name = node.name === 'NewExpression' ? node.getChild('VariableName') : null
  return (name && syntax.resolve(name).getChild('ClassBody')) ?? undefined
}

/** Whether the variable is the default export, which is the same object as `this`. */
function isObject({ syntax, object }: Module, variable: Node): boolean {
  return object !== undefined && idOf(syntax.resolve(variable)) === idOf(object)
}

function isState(module: Module, root: Node | undefined): boolean {
  if (root?.name !== 'this') return root !== undefined && isObject(module, root)
  const receiver = receiverOf(root)
  return (
    receiver !== undefined &&
    [...module.members.values()].some((member) => idOf(module.syntax.resolve(member)) === idOf(receiver))
  )
}

function arrowsWithThis({ syntax, members }: Module): Finding[] {
  return [...members].flatMap(([name, member]) => {
    const arrow = syntax.resolve(member)
    if (arrow.name !== 'ArrowFunction') return []
    const at = [...descendants(arrow)].find((node) => node.name === 'this' && receiverOf(node) === undefined)
    const message = `${name} is an arrow function, in which \`this\` is undefined: write it as a method, ${name}() { … }`
    return at === undefined ? [] : { message, at }
  })
}

/** An onGet that changes the object, by itself or through the object's own methods, and never checks whether it runs for a watcher. */
function changingGet(module: Module): Finding[] {
  const { syntax, members } = module
  const isWord = (node: Node, word: string) =>
    node.firstChild === null && syntax.text(node).replace(/['"]/g, '') === word
  if ([...descendants(syntax.root)].some((node) => isWord(node, 'watching'))) return []
  // A deletion that gives the caller nothing is harmless if it is discarded.
  const deletes = (node: Node) =>
    node.name === 'CallExpression' &&
    syntax.text(node.firstChild) === 'comet.deleteSelf' &&
    !/^return( null)?;?$/.test(syntax.text(nextStatement(node)))
  const names = new Set(['onGet'])
  for (const name of names) {
    const member = members.get(name)
    const body = member === undefined ? [] : [...descendants(syntax.resolve(member))]
    // A watcher has no capability, so an onGet that asks for one tells watchers apart.
    if (body.some((node) => isWord(node, 'capability'))) return []
    for (const node of body) {
      const call = syntax.methodCall(node)
      const isOwn = call !== undefined && isState(module, call.object)
      if (isOwn) names.add(call.method)
      else if (isState(module, syntax.changedBy(node)) || deletes(node))
        return [{ message: CHANGING_GET, at: node }]
    }
  }
  return []
}

function nextStatement(expression: Node): Node | null | undefined {
  let next = expression.parent?.nextSibling
  while (next?.name === 'LineComment') next = next.nextSibling
  return next
}

const CHANGING_GET =
  'onGet changes the object without looking at caller.watching: a watcher gets the answer, but the change is discarded. If the answer uses something up, refuse watchers'

/** `null` refuses in the other handlers, but lets a delete through. */
function nullFromDelete({ syntax, members }: Module): Finding[] {
  const member = members.get('onDelete')
  if (member === undefined) return []
  const handler = syntax.resolve(member)
  const isReturned = (node: Node): boolean => {
    const { parent } = node
    if (parent === null) return false
    if (['ConditionalExpression', 'ParenthesizedExpression'].includes(parent.name)) return isReturned(parent)
    const returning = parent.name === 'ReturnStatement' ? functionOf(parent) : parent
    return returning !== undefined && idOf(returning) === idOf(handler)
  }
  const at = [...descendants(handler)].find((node) => node.name === 'null' && isReturned(node))
  const message = 'onDelete returns null, which deletes the object: return false to refuse'
  return at === undefined ? [] : [{ message, at }]
}

/** Instances with private fields that go into the state, which keeps only public data. */
function privateFields(module: Module): Finding[] {
  const { syntax, members } = module
  const data = [...members.values()]
    .map((member) => syntax.resolve(member))
    .filter((value) => !isFunction(value))
  const changes = [...descendants(syntax.root)].filter((node) => isState(module, syntax.changedBy(node)))
  const assigned = changes.flatMap((change) =>
    change.name === 'CallExpression' ? argumentsOf(change) : (change.lastChild ?? [])
  )
  return [...data, ...assigned].flatMap((node) => {
    const value = syntax.resolve(node)
    const fields = classOf(syntax, value)?.getChildren('PropertyDeclaration') ?? []
    if (!fields.some((field) => field.getChild('PrivatePropertyDefinition') !== null)) return []
    const message = `an instance of ${syntax.text(value.getChild('VariableName'))} is stored as a plain object, without its private fields and its methods`
    return { message, at: node }
  })
}

function localeArguments({ syntax }: Module): Finding[] {
  return [...descendants(syntax.root)].flatMap((node) => {
    const method = syntax.methodCall(node)?.method ?? ''
    const own = method === 'localeCompare' ? 1 : /^toLocale(?:Date|Time)?String$/.test(method) ? 0 : undefined
    const message = `${method}() gets a locale or options, but this code is not bundled with Intl: English changes nothing, and anything else throws`
    return own !== undefined && argumentsOf(node).length > own ? { message, at: node } : []
  })
}
