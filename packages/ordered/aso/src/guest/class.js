// Nodes only run objects with handlers such as onGet. This adapter turns an author's class into
// such an object, whose onGet calls the methods. It is part of each class's bundle, and decides who
// may call what:
//
//   a client               calls the public methods, except those in `static senders`
//   another object         sends messages to the methods whose `senders` list its class
//   the run of a workflow  calls through onGet, like a client, and may also call the methods whose
//                          `senders` list its workflow
//
// A call is a get with the payload `[method, ...args]`, and the empty call `[]` asks for a
// description of the class. The compiler gives each public method a signature
// (../classes/arguments.ts), which this file reads by index:
//
//   [0] the parameters as written
//   [1] the fewest arguments
//   [2] the most
//   [3] a check of their types, if any is needed
/** @import { AuthorClass, DeclaredFields, Handlers, Signatures, State } from './types.js' */
import { MIGRATIONS_FIELD } from './host.js'
import {
  hidePrivateFields,
  mergeHandlerOf,
  showPrivateFields,
  withHiddenFields
} from './privates.js'
import {
  afterHook,
  checkDefined,
  checkedResult,
  constructFields,
  hideProgress,
  invalidState,
  isRecord,
  migrationHooksOf,
  replaceFields
} from './state.js'
import { upgradeHandlerOf } from './upgrade.js'

/** @type {(code: string, message: string) => never} */
const refuse = (code, message) => {
  throw Object.assign(new Error(message), { code })
}

/**
 * The reply for a method's result. If the method returns `this`, the reply has only the public
 * fields, even in a sandbox that does not hide private ones itself.
 * @param {unknown} result
 * @param {State} state
 */
const shown = (result, state) =>
  result === state
    ? Object.fromEntries(Object.entries(state).filter(([field]) => field[0] !== '#'))
    : result

/**
 * Reads `static senders`, from the class up through its bases. The nearest entry for a method wins.
 * The methods that it names are deleted from `methods`, so that clients cannot call them. Returns,
 * by method, who may send it (`senders`) and its signature (`received`).
 * @param {AuthorClass} Class
 * @param {string} name
 * @param {Signatures} methods
 * @param {boolean} ordered
 */
function readSenders(Class, name, methods, ordered) {
  /** @type {Record<string, string[]>} */
  const senders = Object.create(null)
  /** @type {Signatures} */
  const received = Object.create(null)
  for (let Owner = Class; Owner !== null; Owner = Object.getPrototypeOf(Owner)) {
    const { senders: listed = {} } = Object.hasOwn(Owner, 'senders') ? Owner : {}
    if (!isRecord(listed))
      throw new TypeError(
        `${name}.senders must list classes for each method, such as { deposit: ['account'] }`
      )
    for (const [method, classes] of Object.entries(listed)) {
      if (senders[method]) continue
      // A base class may list a method that is not public in this class. Such a method has no
      // signature, and so takes any arguments.
      if (Owner === Class ? !methods[method] : typeof Class.prototype[method] !== 'function')
        throw new TypeError(`${name}.senders names ${method}, which is not a public method`)
      if (!Array.isArray(classes) || classes.some((one) => typeof one !== 'string'))
        throw new TypeError(
          `${name}.senders.${method} must be an array of the names of classes, such as ["account"], or ["*"] for all ordered objects`
        )
      // An always-writable class must not have senders, whether its own or inherited. It may
      // override an inherited list with an empty one. Nobody can then call the methods in the
      // inherited list.
      if (!ordered && listed === Class.senders)
        throw new TypeError(`${name} has senders, but only ordered classes take messages`)
      senders[method] = classes
      if (ordered) received[method] = methods[method] ?? [['...args'], 0, Infinity]
      delete methods[method]
    }
  }
  return { senders, received }
}

/**
 * The handlers that create, replace and upgrade the state.
 * @param {AuthorClass} Class
 * @param {DeclaredFields} declared
 */
function stateHandlersOf(Class, declared) {
  const own = Class.prototype
  const migrating = migrationHooksOf(Class)
  return {
    /** @this {State} @param {Caller} caller */
    onPut(caller) {
      showPrivateFields()
      replaceFields(this, constructFields(Class))
      // A new instance has no rows to migrate, so MIGRATIONS_FIELD marks all migrations as done.
      // Without migrations this does nothing, and `adapt` is absent.
      migrating.created(this)
      if (!own.onPut) return
      // The fields that have an initial value, and that the author's onPut must not leave
      // undefined.
      const valued = Object.keys(this).filter(
        (name) => this[name] !== undefined && !declared.optional.includes(name)
      )
      hidePrivateFields()
      if (migrating.adapt) hideProgress(this, this[MIGRATIONS_FIELD])
      return afterHook(own.onPut.call(this, caller), (result) => {
        const returned = checkedResult('onPut', result)
        // An object that onPut returns replaces the state, so it must have all fields that are set.
        // Null refuses the put, and undefined keeps `this`.
        const lost =
          returned &&
          Object.keys(this).find((name) => this[name] !== undefined && !(name in returned))
        if (lost)
          throw invalidState(
            `onPut returned an object without the field ${lost}, and it would replace the whole state; to reply, use comet.answer(…), and to change the state, assign to or delete from this`
          )
        if (returned !== null)
          checkDefined('onPut', withHiddenFields(returned ?? this, this), valued)
        if (returned === null || !migrating.adapt) return returned
        // The progress of the migrations is hidden, or gone if the hook has replaced the state.
        const state = { ...(returned ?? this) }
        migrating.created(state)
        return state
      })
    },
    /** @this {State} @param {object | null} incoming @param {Caller} caller */
    onUpdate(incoming, caller) {
      return own.onUpdate ? own.onUpdate.call(this, incoming, caller) : null
    },
    onUpgrade: upgradeHandlerOf(Class, declared)
  }
}

/**
 * Names the argument that has failed its check. For an object it names the field too: the check
 * runs again on a proxy, and the last field that it reads is the wrong one.
 * The name of this function must stay: nodes search stored bundles for it, to tell which behaviour
 * they were compiled with (dht/model/src/old-data/meaning.ts).
 * @param {Signature} signature
 * @param {unknown[]} args
 * @param {number} index
 */
function wrongPart(signature, args, index) {
  const [argument, parameter] = [args[index], signature[0][index]]
  /** @type {string | undefined} */
  let last
  let hasListed = false
  /** @type {ProxyHandler<State>} */
  const traps = {
    get(target, field) {
      last = String(field)
      return target[last]
    },
    // The check of a Record reads all fields before it tests any.
    ownKeys(target) {
      hasListed = true
      return Reflect.ownKeys(target)
    }
  }
  if (isRecord(argument) && argument.constructor === Object && !parameter.startsWith('...'))
    signature[3]?.(args.with(index, new Proxy(argument, traps)))
  return last === undefined || hasListed ? parameter : `the field ${last} of ${parameter}`
}

/**
 * Returns the object that nodes run for a class.
 * @param {AuthorClass} Class
 * @param {string} name
 * @param {Signatures} methods
 * @param {DeclaredFields} fields
 */
export function adapt(Class, name, methods, fields) {
  const own = Class.prototype
  const { ordered = !own.onMerge } = Class
  if (typeof ordered !== 'boolean') throw new TypeError(`${name}.ordered must be true or false`)
  const { senders, received } = readSenders(Class, name, methods, ordered)

  /**
   * Checks the arguments and calls the method. Every call runs this function, so it reads the
   * signature by index: destructuring an array takes many instructions.
   * @param {State} state
   * @param {string} method
   * @param {Signature} signature
   * @param {unknown[]} args
   */
  const run = (state, method, signature, args) => {
    while (args.length > signature[2] && args.at(-1) === undefined) args.pop()
    // Undefined if the arguments fit, -1 if their number is wrong, and otherwise the index of the
    // first one with a wrong type.
    const wrong =
      args.length < signature[1] || args.length > signature[2] ? -1 : signature[3]?.(args)
    if (wrong !== undefined) {
      const count = `${args.length} argument${args.length === 1 ? '' : 's'}`
      const given = wrong < 0 ? count : `a wrong value for ${wrongPart(signature, args, wrong)}`
      refuse('ARGUMENTS_INVALID', `${method}(${signature[0].join(', ')}) was called with ${given}`)
    }
    const result = own[method].apply(state, args)
    return result instanceof Promise
      ? result.then((value) => shown(value, state))
      : shown(result, state)
  }

  /**
   * For a call by the run of a workflow: the method's signature, if its `senders` list that
   * workflow. Otherwise a falsy value.
   * @param {string} method
   * @param {Caller} caller
   */
  const forRun = (method, { object }) =>
    object &&
    senders[method]?.some((one) => one === '*' || object.startsWith(one + '/')) &&
    received[method]

  /** @type {Handlers} */
  const object = {
    // The sandbox gives the state this prototype. So `this` is an instance of the class in every
    // handler, and nothing is copied.
    [Symbol.for('halley.prototype')]: own,
    // The sandbox then warns of instances of other classes that lose their methods or private
    // fields, and an unhandled rejection fails the call.
    [Symbol.for('halley.strict')]: true,
    [Symbol.for('halley.refusesOptions')]: true,
    // The sandbox hides these fields, and any others whose names begin with `#` (privates.js).
    [Symbol.for('halley.privates')]: fields.privates ?? [],
    ...stateHandlersOf(Class, fields),
    onGet(caller) {
      const call = caller.payload
      if (!Array.isArray(call))
        return own.onGet
          ? own.onGet.call(this, caller)
          : refuse('METHOD_UNKNOWN', `the state of ${name} is not public; call a method`)
      if (call.length === 0)
        return {
          name,
          ordered,
          methods: Object.keys(methods).map((name) => ({ name, parameters: methods[name][0] }))
        }
      const method = call[0]
      const signature = typeof method === 'string' && (methods[method] ?? forRun(method, caller))
      if (!signature)
        refuse(
          'METHOD_UNKNOWN',
          `${name} has no public method ${String(method).slice(0, 64)}; it has ${Object.keys(methods).join(', ') || 'none'}`
        )
      return run(this, method, signature, call.slice(1))
    },
    /** @this {State} @param {Message} message @param {Caller} caller */
    onMessage(message, caller) {
      const { method } = message
      if (!received[method] && own.onMessage) return own.onMessage.call(this, message, caller)
      if (!received[method] || !senders[method].some((one) => one === '*' || one === message.class))
        refuse(
          'SENDER_REFUSED',
          `${name} takes no message ${method} from ${message.class ? 'the class ' + message.class : 'objects without a class'}; see its static senders`
        )
      // A message omits the undefined arguments at its end.
      while (message.args.length < received[method][1]) message.args.push(undefined)
      return run(this, method, received[method], message.args)
    }
  }
  if (Object.keys(received).length === 0 && !own.onMessage) delete object.onMessage
  if (own.onMerge) object.onMerge = mergeHandlerOf(own.onMerge)
  for (const handler of ['onDelete', 'onTimer', 'onAnswer', 'selectReplicas'])
    if (own[handler]) object[handler] = own[handler]
  migrationHooksOf(Class).adapt?.(object, own, ordered)
  return object
}
