// Follows calls through a program, to find which globals a handler can call. For an onMerge that
// calls `this.expire()`, which calls `Date.now()`, it finds `Date.now`. ../lint-merges.ts uses it.
//
// The analysis resolves variables, members, classes and factory functions, but not parameters or
// computed names, and it assumes that every branch is taken. So it suits warnings only. Nodes run
// it on the code of strangers, so each expression is evaluated once, and each function is entered
// once.
import type { Class, Function as FunctionNode, Node } from '@babel/types'
import type { Scopes } from './scopes.ts'
import { childrenOf, isFunction, isMember, keyOf, lastNameIn } from './tree.ts'

/** The members that one object literal or class declares, by name. */
type Layer = ReadonlyMap<string, Node>

/**
 * An object or an instance. A layer hides the members of those after it, such as a base class or a
 * mixin.
 */
interface Holder {
  readonly kind: 'object'
  readonly layers: readonly Layer[]
}

/** What an expression is known to evaluate to. Undefined stands for an unknown value. */
type Value =
  | Holder
  /** `path` is `Date.now`, or empty for the global object. */
  | { readonly kind: 'global'; readonly path: string }
  | { readonly kind: 'function'; readonly node: FunctionNode }
  /** `chain`: the class, followed by its base classes. */
  | { readonly kind: 'class'; readonly chain: readonly Class[] }

export interface GlobalCall {
  /** Such as `comet.setTimer`. */
  readonly path: string
  readonly at: Node
  /** Undefined if the global is passed as a callback. */
  readonly operands: readonly Node[] | undefined
  /** The function that the handler calls to get there. Empty if it makes the call itself. */
  readonly through: string
}

/** A piece of syntax that the handler may execute, with the `through` of the calls in it. */
type Run = readonly [node: Node, through: string]

/**
 * How many names and members are followed from an expression, and how many layers an object can
 * have.
 */
const MAX_DEPTH = 48
const MAX_LAYERS = 16

export class Calls {
  readonly #scopes: Scopes
  readonly #values = new Map<Node, Value | undefined>()
  readonly #layers = new Map<Node, Layer>()
  readonly #staticLayers = new Map<Node, Layer>()
  /** What `this` is in a method: the first object that it was read from. */
  readonly #receivers = new Map<Node | undefined, Value>()
  /**
   * The object whose handlers run. `this` is assumed to be this object in any function without a
   * known receiver, such as one that is invoked with `.call(this)`.
   */
  #object: Holder = { kind: 'object', layers: [] }

  /** @param exported the expression that stands for the object, or for its class */
  constructor(scopes: Scopes, exported: Node) {
    this.#scopes = scopes
    const value = this.#valueOf(exported)
    const object = value?.kind === 'class' ? this.#instanceOf(value.chain) : value
    if (object?.kind === 'object') this.#object = object
  }

  /** The names of the object's methods. */
  get methods(): string[] {
    const names = new Set(this.#object.layers.flatMap((layer) => [...layer.keys()]))
    return [...names].filter((name) => this.#memberOf(this.#object, name)?.kind === 'function')
  }

  /** The calls of globals that these methods of the object can make. */
  madeBy(methods: readonly string[]): GlobalCall[] {
    const found: GlobalCall[] = []
    /** The fewest arguments with which each function is called. */
    const entered = new Map<Node, number>()
    const runs = methods.flatMap((name) =>
      this.#enter(this.#memberOf(this.#object, name), Infinity, '', entered)
    )
    // The loop also visits the runs that it adds.
    for (const [node, through] of runs) {
      if (isFunction(node)) continue
      for (const child of childrenOf(node)) runs.push([child, through])
      for (const { callee, operands } of invocationsBy(node)) {
        const value = this.#valueOf(callee)
        const isGetter =
          value?.kind === 'function' && 'kind' in value.node && value.node.kind === 'get'
        // A node that is its own callee only reads a property, which runs code only in a getter.
        if (callee === node && !isGetter) continue
        if (value?.kind === 'global') found.push({ path: value.path, at: node, operands, through })
        const isSpread = operands?.some(({ type }) => type === 'SpreadElement')
        const count = operands === undefined || isSpread ? Infinity : operands.length
        for (const run of this.#enter(value, count, through || lastNameIn(callee), entered))
          runs.push(run)
      }
    }
    return found
  }

  /** The names in an object literal, or undefined if the expression is not known to be one. */
  keysOf(node: Node): Pick<Layer, 'has'> | undefined {
    const value = this.#valueOf(node)
    if (value?.kind !== 'object') return undefined
    return { has: (name) => value.layers.some((layer) => layer.has(name)) }
  }

  /**
   * The syntax that a call with `count` arguments executes, apart from what earlier calls in
   * `entered` have covered.
   */
  #enter(
    value: Value | undefined,
    count: number,
    through: string,
    entered: Map<Node, number>
  ): Run[] {
    if (value?.kind === 'class')
      return value.chain.flatMap((one) => {
        if (entered.has(one)) return []
        entered.set(one, 0)
        const members = [...this.#layerOf(one.body, false).values()]
        const fields = members
          .filter((member) => !isFunction(member))
          .map((field): Run => [field, through])
        const construct = this.#memberOf(this.#instanceOf([one]), 'constructor')
        return [...fields, ...this.#enter(construct, count, through, entered)]
      })
    if (value?.kind !== 'function') return []
    const { params, body } = value.node
    const before = entered.get(value.node)
    entered.set(value.node, Math.min(count, before ?? count))
    // The default of a parameter, as in `touch(now = Date.now())`, is evaluated only if the call
    // omits that argument.
    const defaults = params.slice(count, before)
    return (before === undefined ? [...defaults, body] : defaults).map((node) => [node, through])
  }

  #valueOf(node: Node, depth = 0): Value | undefined {
    if (this.#values.has(node) || depth > MAX_DEPTH) return this.#values.get(node)
    // An expression that depends on itself is unknown.
    this.#values.set(node, undefined)
    const value = this.#evaluate(node, depth + 1)
    this.#values.set(node, value)
    return value
  }

  #evaluate(node: Node, depth: number): Value | undefined {
    if (isFunction(node)) return { kind: 'function', node }
    switch (node.type) {
      case 'Identifier':
        return this.#variable(node, depth)
      case 'ThisExpression': {
        const method = this.#scopes.above(
          node,
          (one) => isFunction(one) && one.type !== 'ArrowFunctionExpression'
        )
        return this.#receivers.get(method) ?? this.#object
      }
      case 'Super': {
        const method = this.#scopes.above(node, ({ type }) => type === 'ClassMethod')
        const declarer = method && this.#scopes.parentOf(this.#scopes.parentOf(method) as Node)
        const value = declarer && this.#valueOf(declarer, depth)
        return value?.kind === 'class' ? this.#instanceOf(value.chain.slice(1)) : undefined
      }
      case 'MemberExpression':
      case 'OptionalMemberExpression': {
        const name = keyOf({ key: node.property, computed: node.computed })
        const holder = this.#valueOf(node.object, depth)
        // `super.m()` leaves `this` as it is.
        return name === undefined
          ? undefined
          : this.#memberOf(holder, name, depth, node.object.type !== 'Super')
      }
      case 'ObjectProperty':
      case 'ClassProperty':
      case 'ClassPrivateProperty':
        return node.value ? this.#valueOf(node.value, depth) : undefined
      case 'ObjectExpression': {
        const own = this.#layerOf(node, false)
        // The bundler may wrap `comet` in an object that inherits from it.
        const prototype = own.has('__proto__')
          ? this.#valueOf(own.get('__proto__') as Node, depth)
          : undefined
        if (prototype?.kind === 'global') return prototype
        const spread = node.properties.flatMap((one) =>
          one.type === 'SpreadElement' ? one.argument : []
        )
        return this.#assigned(spread, depth, [own])
      }
      case 'ClassDeclaration':
      case 'ClassExpression': {
        const base = node.superClass && this.#valueOf(node.superClass, depth)
        return {
          kind: 'class',
          chain: [node, ...(base?.kind === 'class' ? base.chain : [])].slice(0, MAX_LAYERS)
        }
      }
      case 'NewExpression': {
        const made = this.#valueOf(node.callee, depth)
        if (made?.kind === 'class') return this.#instanceOf(made.chain)
        return made?.kind === 'global'
          ? { kind: 'global', path: `${made.path}.prototype` }
          : undefined
      }
      case 'CallExpression':
        return this.#resultOf(node.callee, node.arguments, depth)
      default:
        return undefined
    }
  }

  /** The value of a variable, also of one that is destructured, as in `const { now } = Date`. */
  #variable(node: Node & { readonly name: string }, depth: number): Value | undefined {
    const declaration = this.#scopes.declarationsOf(node).at(-1)
    if (declaration === undefined) return globalAt('', node.name)
    const { source, isPart } = declaration
    const whole = source && this.#valueOf(source, depth)
    if (source === undefined || !isPart) return whole
    const declarator = this.#scopes.parentOf(source)
    if (declarator?.type !== 'VariableDeclarator' || declarator.id.type !== 'ObjectPattern')
      return undefined
    const { properties } = declarator.id
    // The key of each variable in the pattern, as `now` for `clock` in `{ now: clock }`. A layer
    // has the same form, so its cache is used.
    const byVariable = this.#layers.getOrInsertComputed(declarator.id, () => {
      return new Map(
        properties.flatMap((one) => ('key' in one ? [[lastNameIn(one.value), one.key]] : []))
      )
    })
    const key = byVariable.get(node.name)
    return key && this.#memberOf(whole, lastNameIn(key), depth)
  }

  /** What a factory returns, or what a wrapper such as `Object.freeze` or `bind` has been given. */
  #resultOf(callee: Node, operands: readonly Node[], depth: number): Value | undefined {
    const [first] = operands
    if (callee.type === 'MemberExpression' && lastNameIn(callee) === 'bind')
      return this.#valueOf(callee.object, depth)
    // The bundler wraps a function to keep its name.
    if (lastNameIn(callee) === '__name') return first && this.#valueOf(first, depth)
    const called = this.#valueOf(callee, depth)
    if (called?.kind === 'global')
      return /^Object\.(?:assign|freeze|seal)$/.test(called.path)
        ? this.#assigned(operands, depth)
        : undefined
    if (called?.kind !== 'function') return undefined
    const { body, params } = called.node
    const last = body.type === 'BlockStatement' ? body.body.at(-1) : body
    const result = last?.type === 'ReturnStatement' ? last.argument : last
    if (!result) return undefined
    // A function such as `(object) => object` gives its first argument. Any other gives what its
    // last statement returns.
    const isIdentity =
      result.type === 'Identifier' &&
      params[0]?.type === 'Identifier' &&
      params[0].name === result.name
    return isIdentity ? first && this.#valueOf(first, depth) : this.#valueOf(result, depth)
  }

  /**
   * An object with the members of all `sources`, as from `Object.assign`: later ones win. The
   * layers in `above` win over all of them.
   */
  #assigned(sources: readonly Node[], depth: number, above: readonly Layer[] = []): Holder {
    const below = sources.toReversed().flatMap((source) => {
      const value = this.#valueOf(source, depth)
      return value?.kind === 'object' ? value.layers : []
    })
    return { kind: 'object', layers: [...above, ...below].slice(0, MAX_LAYERS) }
  }

  #instanceOf(chain: readonly Class[], isStatic = false): Holder {
    return { kind: 'object', layers: chain.map(({ body }) => this.#layerOf(body, isStatic)) }
  }

  #layerOf(declarer: Node, isStatic: boolean): Layer {
    return (isStatic ? this.#staticLayers : this.#layers).getOrInsertComputed(declarer, () => {
      const members = childrenOf(declarer).filter(
        (one) => ('static' in one && one.static === true) === isStatic
      )
      const readable = members.filter((one) => !('kind' in one && one.kind === 'set'))
      return new Map(readable.flatMap((one) => ('key' in one ? [[keyOf(one) ?? '', one]] : [])))
    })
  }

  /**
   * The value of `holder.name`. With `isReceiver`, a function that is found gets `holder` as its
   * `this`.
   */
  #memberOf(
    holder: Value | undefined,
    name: string,
    depth = 0,
    isReceiver = true
  ): Value | undefined {
    if (holder === undefined || holder.kind === 'function') return undefined
    if (holder.kind === 'global') return globalAt(holder.path, name)
    const { layers } = holder.kind === 'class' ? this.#instanceOf(holder.chain, true) : holder
    const member = layers.find((layer) => layer.has(name))?.get(name)
    const value = member && this.#valueOf(member, depth)
    if (value?.kind === 'function' && isReceiver)
      this.#receivers.getOrInsertComputed(value.node, () => holder)
    return value
  }
}

function globalAt(path: string, name: string): Value {
  if (path !== '') return { kind: 'global', path: `${path}.${name}` }
  return { kind: 'global', path: name === 'globalThis' || name === 'self' ? '' : name }
}

/**
 * The functions that an expression may invoke. A call may invoke its callee and any of its
 * arguments, as callbacks. The read of a member may invoke a getter: `callee` is then the
 * expression itself.
 */
function invocationsBy(
  node: Node
): { readonly callee: Node; readonly operands?: readonly Node[] }[] {
  if ('property' in node) return [{ callee: node, operands: [] }]
  if (!('callee' in node && 'arguments' in node)) return []
  const { callee, arguments: operands } = node
  // The bundler's wrapper calls nothing.
  if (lastNameIn(callee) === '__name') return []
  const callbacks = operands.map((operand) => ({ callee: operand }))
  // `f.call(self, …)` and `f.apply(self, list)` invoke `f`. The operands of `apply` are unknown.
  const form = callee.type === 'MemberExpression' ? lastNameIn(callee) : ''
  if (!isMember(callee) || (form !== 'call' && form !== 'apply'))
    return [{ callee, operands }, ...callbacks]
  return [
    { callee: callee.object, ...(form === 'call' && { operands: operands.slice(1) }) },
    ...callbacks
  ]
}
