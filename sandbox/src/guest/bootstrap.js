// The bootstrap: the sandbox's own JavaScript, which runs inside the interpreter. It defines `comet` and `local`, which handlers use, and
// the functions that the host calls (BOOTSTRAP in ../machine/bootstrap.ts).
//
// It runs before the object's code, and keeps what it needs in closures. So nothing that the object does to JSON, Object.prototype,
// Array.prototype or Symbol.iterator can change it: it looks up no method on a value, destructures and iterates no array, and all its
// descriptors have no prototype.
//
// Its parameters are the host functions (HOST, in the same file) and two limits that the host enforces too. Handlers pay for the
// instructions that run here, so an equivalent rewrite can still change their counts.
;(
  remaining,
  announce,
  hash,
  verify,
  time,
  coordinates,
  withholdLocal,
  web,
  rows,
  keepLine,
  copy,
  exempt,
  collate,
  MAX_ACTIONS,
  MAX_TEXT
) => {
  'use strict'

  /** Lines of `console` that one event keeps. They do not count as actions, because logging must not make a handler fail. */
  const MAX_LINES = 64

  /** Nodes that a call may name. */
  const MAX_NODES = 64

  /** Callers that one `comet.replyAll()` may answer. An event's memory limit is reached before this one. */
  const MAX_CALLERS = 1024

  /**
   * A dated capability begins with this prefix, followed by its client's deadline in seconds, as 8 hex digits
   * (packages/model/src/request.ts). CLOCKS_MS is the clock skew allowed between two nodes.
   */
  const DATED = 'da7e'
  const CLOCKS_MS = 60_000

  /**
   * A timer's name, and a time given as a string, are truncated to this many characters when they leave the heap. The caller's limit is
   * lower.
   */
  const MAX_CHARACTERS = 256

  // Computed here, because handlers pay for each instruction that runs during an event.
  const LAST_LINE = MAX_LINES + 1
  const TOO_MANY_ACTIONS = `one event may ask for at most ${MAX_ACTIONS} actions`
  const NEEDS_NODES = ` takes nodes as an array of at most ${MAX_NODES} ids, or of what comet.lookup() tells`
  const NEEDS_CAPABILITIES = `comet.replyAll() needs an array of at most ${MAX_CALLERS} capabilities`

  // The built-ins as they are before the object's code can replace them.
  const world = globalThis
  const {
    getPrototypeOf,
    setPrototypeOf,
    defineProperty,
    create,
    freeze,
    getOwnPropertyDescriptor,
    hasOwn,
    assign,
    isExtensible
  } = Object
  const { apply, deleteProperty, ownKeys } = Reflect
  const { isArray } = Array
  const NativeString = String
  const slice = String.prototype.slice
  const startsWith = String.prototype.startsWith
  const toWellFormed = String.prototype.toWellFormed
  const objectPrototype = Object.prototype
  const bytesPrototype = Uint8Array.prototype
  const NativeTypeError = TypeError
  const NativeError = Error
  const NativePromise = Promise
  const NativeProxy = Proxy
  const nativeRandom = Math.random

  // A compiled class names its prototype under this key. The state then inherits from that, and not from the default export's methods.
  const PROTOTYPE = Symbol.for('halley.prototype')
  const STRICT = Symbol.for('halley.strict')
  let inherited
  let strict = false
  let methods = objectPrototype
  let actions
  let requests
  let spent = 0
  let answered
  let pure = true
  let loading = true
  let hasReadLocales = false
  let self, caller, bound, key, nodeID, nodeIP, places

  for (const name of [
    'SharedArrayBuffer',
    'Atomics',
    'WebAssembly',
    'performance',
    'navigator',
    'console',
    'print',
    'setTimeout'
  ])
    delete world[name]

  const define = (object, name, value, enumerable, writable) =>
    defineProperty(object, name, { __proto__: null, value, enumerable, writable, configurable: writable })

  const Failure = function (message, code) {
    const failure = new NativeTypeError(message)
    define(failure, 'code', code === undefined ? 'ARGUMENT_INVALID' : code, true, true)
    return failure
  }

  const impure = (what) => {
    throw new Failure(
      what +
        ' is not available ' +
        (loading
          ? 'while the module loads; use it in a handler'
          : 'in onMerge and onValidate: every replica must compute the same result'),
      'IMPURE'
    )
  }

  define(
    Math,
    'random',
    function random() {
      if (pure) impure('Math.random()')
      return nativeRandom()
    },
    false,
    true
  )

  // Building coordinates takes longer than a short handler, and few handlers read them. So the host is asked for them at the first look.
  const coordinatesOf = (index) => {
    if (places === undefined) places = coordinates()
    return places[index]
  }

  // The prototype of callers. What is copied or returned of a caller is without its coordinates.
  const callerPrototype = {
    get coordinates() {
      return coordinatesOf(0)
    },
    set coordinates(value) {
      define(this, 'coordinates', value, true, true)
    }
  }

  // Stands for a `local` that the run must do without. Whatever is done with a proxy looks up a trap, and that ends the run.
  const noLocal = new Proxy({}, new Proxy({}, { __proto__: null, get: withholdLocal }))

  const spend = () => {
    if (spent >= MAX_ACTIONS) throw new Failure(TOO_MANY_ACTIONS, 'ACTIONS_EXCEEDED')
    spent++
  }

  const act = (action) => {
    spend()
    if (actions === undefined) actions = []
    define(actions, actions.length, action, true, true)
  }
  const waiting = { __proto__: null }

  // The value as it is now: a valid primitive itself, or else [the index of the host's copy] (journal.ts).
  const snapshot = (value, name, isOfCall) => {
    const type = typeof value
    if (
      value === null ||
      (type === 'number'
        ? value - value === 0
        : type !== 'object' && type !== 'function' && type !== 'symbol')
    )
      return value
    return [
      copy([value], apply(toWellFormed, apply(slice, name, [0, MAX_CHARACTERS]), []), isOfCall === true)
    ]
  }

  const logLine = (line) => {
    const cut = apply(toWellFormed, apply(slice, line, [0, MAX_TEXT]), [])
    keepLine(cut)
    if (actions === undefined) actions = []
    define(actions, actions.length, { __proto__: null, type: 'log', text: cut }, true, true)
  }

  const isOver = (capability) =>
    apply(startsWith, capability, [DATED]) &&
    +('0x' + apply(slice, capability, [4, 12])) * 1000 + CLOCKS_MS < time()

  const ask = (type, key, nodes, value, payload) => {
    const what = 'comet.' + type + '()'
    if (pure) impure(what)
    if (typeof key !== 'string') throw new Failure(what + ' needs a key, which is text')
    const named = nodes === undefined ? undefined : nodeIds(what, nodes)
    spend()
    const data = snapshot(value === undefined ? payload : value, 'the data of ' + what, true)
    const id = announce()
    if (requests === undefined) requests = []
    define(
      requests,
      requests.length,
      { __proto__: null, id, type, key, [type === 'put' ? 'value' : 'payload']: data, nodes: named },
      true,
      true
    )
    return new NativePromise((resolve, reject) => {
      waiting[id] = { __proto__: null, resolve, reject }
    })
  }

  const nodeIds = (what, nodes) => {
    const length = isArray(nodes) ? nodes.length : 65536
    const found = []
    for (let index = 0; index < length; index++) {
      const item = length > MAX_NODES ? undefined : nodes[index]
      const node = typeof item === 'object' && item !== null ? item.id : item
      if (typeof node !== 'string') throw new Failure(what + NEEDS_NODES)
      define(found, index, node, true, true)
    }
    return found
  }
  const tagOf = getOwnPropertyDescriptor(getPrototypeOf(bytesPrototype), Symbol.toStringTag).get
  const callWithBytes = (native, what, operands) => {
    for (let index = 0; index < operands.length; index++) {
      const operand = operands[index]
      if (typeof operand !== 'string' && apply(tagOf, operand, []) !== 'Uint8Array')
        throw new Failure(what + ' takes texts and byte arrays')
    }
    const found = native(operands)
    if (found === undefined)
      throw new Failure(
        what +
          ' cannot read this: a text with half a surrogate pair, or bytes whose buffer is gone or can be resized'
      )
    return found[0]
  }

  const row = (operands) => {
    if (pure) impure('comet.rows')
    const found = rows(operands)
    if (found === undefined)
      throw new Failure(
        inspect(operands[2], 'the key', 0) ||
          inspect(operands[3], 'the row', 0) ||
          'comet.rows cannot copy this argument',
        'VALUE_INVALID'
      )
    if (found.length > 1) throw new Failure(found[1], found[0])
    return found[0]
  }

  const rowsWithin = (base) =>
    freeze({
      __proto__: null,
      get(key) {
        return row(['get', base, key])
      },
      put(key, value) {
        if (value === undefined) throw new Failure('comet.rows.put() needs a value')
        row(['put', base, key, value])
      },
      delete(key) {
        row(['delete', base, key, undefined])
      },
      list(range) {
        return row(['list', base, range])
      },
      count(range) {
        return row(['count', base, range])
      },
      within(prefix) {
        if (typeof prefix !== 'string') throw new Failure('comet.rows.within() needs a prefix, which is text')
        return rowsWithin(base + prefix)
      }
    })

  // What comet.cached holds. It outlives the event only if the host keeps the heap (../cache/).
  const cache = { __proto__: null }
  let hasUsedCache = false

  const useCache = (what, name) => {
    if (loading) impure(what)
    if (typeof name !== 'string') throw new Failure(what + ' needs a name, which is text')
    hasUsedCache = true
  }

  const onlyInWorkflow = () => {
    throw new Failure(
      'comet.sleep, receive, object, progress and restart exist only in a workflow (docs/build/workflows.md); a method is a transaction, and cannot wait'
    )
  }

  // Runs work that has an allowance of its own (`exempt`, in ../machine/meter.ts).
  const uncounted = (work, isLoad) => {
    exempt(isLoad === true ? 2 : 1)
    try {
      return work()
    } finally {
      exempt(0)
    }
  }

  define(
    world,
    'comet',
    freeze({
      __proto__: null,
      getSystemTime() {
        return pure ? impure('comet.getSystemTime()') : time()
      },
      getNodeID() {
        return pure ? impure('comet.getNodeID()') : nodeID
      },
      getNodeIP() {
        return pure ? impure('comet.getNodeIP()') : nodeIP
      },
      coordinates() {
        return pure ? impure('comet.coordinates()') : coordinatesOf(1)
      },
      get caller() {
        return caller
      },
      rows: rowsWithin(''),
      getASOKey() {
        return key
      },
      cached(name, load) {
        useCache('comet.cached()', name)
        if (typeof load !== 'function')
          throw new Failure('comet.cached() needs a function that loads the value')
        if (!(name in cache)) cache[name] = uncounted(load, true)
        return cache[name]
      },
      dropCached(name) {
        useCache('comet.dropCached()', name)
        delete cache[name]
      },
      remaining,
      [Symbol.for('halley.uncounted')]: uncounted,
      [Symbol.for('halley.room')]: (method, key, value) => row(['room.' + method, '', key, value]),
      [Symbol.for('halley.replaceCaller')](other) {
        caller = other
      },
      log(...parts) {
        let line = ''
        for (let index = 0; index < parts.length; index++)
          line += (index === 0 ? '' : ' ') + NativeString(parts[index])
        spend()
        logLine(line)
      },
      deleteSelf() {
        act({ __proto__: null, type: 'deleteSelf' })
      },
      setTimer(name, options) {
        if (pure) impure('comet.setTimer()')
        if (typeof name !== 'string')
          throw new Failure('comet.setTimer() needs the name of the timer, which is text')
        if (typeof options !== 'object' || options === null)
          throw new Failure(
            "comet.setTimer() needs a time: { after: '10m' }, { at: milliseconds } or { every: '8h' }"
          )
        const { after, at, every, on } = options
        const times = [after, at, every]
        for (let index = 0; index < 3; index++) {
          const time = times[index]
          if (time !== undefined && typeof time !== 'number' && typeof time !== 'string') {
            if (index === 1 && apply(inherits, dates, [time]))
              return world.comet.setTimer(name, { after, at: momentOf(time), every, on })
            throw new Failure('comet.setTimer() takes times as milliseconds or as text such as 10m')
          }
        }
        if (on !== undefined && on !== 'primary' && on !== 'replica')
          throw new Failure("comet.setTimer() runs a timer on: 'primary' or on: 'replica'")
        const cut = (value) =>
          typeof value === 'string'
            ? apply(toWellFormed, apply(slice, value, [0, MAX_CHARACTERS]), [])
            : value
        act({
          __proto__: null,
          type: 'setTimer',
          name: cut(name),
          after: cut(after),
          at: cut(at),
          every: cut(every),
          on
        })
      },
      clearTimer(name) {
        if (pure) impure('comet.clearTimer()')
        if (typeof name !== 'string')
          throw new Failure('comet.clearTimer() needs the name of the timer, which is text')
        act({
          __proto__: null,
          type: 'clearTimer',
          name: apply(toWellFormed, apply(slice, name, [0, MAX_CHARACTERS]), [])
        })
      },
      send(to, options) {
        if (pure) impure('comet.send()')
        if (typeof to !== 'string')
          throw new Failure("comet.send() needs the key of the receiver, such as 'account/bob'")
        // Awaiting the receiver, or printing it, must send nothing.
        const get = (_, method) =>
          typeof method !== 'string' || method === 'then' || method === 'toJSON' || method in objectPrototype
            ? undefined
            : (...given) => {
                const args = []
                // Handlers may store the arguments of a message or an answer, so these do not end with undefined.
                let length = given.length
                while (length > 0 && given[length - 1] === undefined) length--
                // An array cannot hold undefined, but a property can be absent.
                for (let index = 0; index < length; index++)
                  define(
                    args,
                    index,
                    {
                      __proto__: null,
                      value: snapshot(given[index], 'the message ' + method + ': arguments[' + index + ']')
                    },
                    true,
                    true
                  )
                act({
                  __proto__: null,
                  type: 'send',
                  to,
                  method,
                  args,
                  options: snapshot(options, 'the message ' + method + ': options')
                })
              }
        return new NativeProxy({ __proto__: null }, { __proto__: null, get })
      },
      workflow(name, id) {
        if (typeof name !== 'string' || typeof id !== 'string')
          throw new Failure('comet.workflow() needs the name of a workflow, and an id, which is text')
        const run = world.comet.send(name + '/' + id)
        const waits = () => {
          throw new Failure('a method cannot wait for a run; let the run call a method when it is done')
        }
        const start = (...args) => run.startAs(caller === undefined ? undefined : caller.user, ...args)
        return { start, signal: run.signal, cancel: run.cancel, result: waits, run: waits, status: waits }
      },
      sleep: onlyInWorkflow,
      receive: onlyInWorkflow,
      object: onlyInWorkflow,
      progress: onlyInWorkflow,
      restart: onlyInWorkflow,
      webhook(to, options) {
        if (pure) impure('comet.webhook()')
        if (typeof to !== 'string')
          throw new Failure('comet.webhook() needs the name of a destination, which is text')
        act({
          __proto__: null,
          type: 'webhook',
          to,
          options: snapshot(options, 'the webhook ' + to + ': options')
        })
      },
      [Symbol.for('halley.request')]({ url, method, headers, body, key, context }) {
        if (pure) impure('fetch()')
        act({
          __proto__: null,
          type: 'request',
          options: snapshot({ url, method, headers, key, context }, 'the request'),
          // A whole body may be a few bytes too large for one copy.
          body: body && [snapshot(body.slice(0, 1024), 'the body'), snapshot(body.slice(1024), 'the body')]
        })
      },
      [Symbol.for('halley.abort')](context) {
        act({ __proto__: null, type: 'abort', options: snapshot(context, 'the context') })
      },
      hash(data) {
        return callWithBytes(hash, 'comet.hash()', [data])
      },
      verify(publicKey, data, signature) {
        return callWithBytes(verify, 'comet.verify()', [publicKey, data, signature])
      },
      get(key, nodes, payload) {
        return ask('get', key, nodes, undefined, payload)
      },
      put(other, data, nodes) {
        if (data === undefined) throw new Failure('comet.put() needs data')
        return ask('put', other, nodes, data === self && other === key ? undefined : data, undefined)
      },
      delete(other, payload) {
        return ask('delete', other, undefined, undefined, payload)
      },
      lookup(other) {
        return ask('lookup', other === undefined ? key : other, undefined, undefined, undefined)
      },
      reply(capability, data) {
        if (pure) impure('comet.reply()')
        if (typeof capability !== 'string')
          throw new Failure('comet.reply() needs a capability, which is text: a caller.capability')
        if (!isOver(capability))
          act({
            __proto__: null,
            type: 'reply',
            capability,
            data: data === undefined ? null : snapshot(data, 'the data of comet.reply()')
          })
      },
      replyAll(capabilities, data) {
        if (pure) impure('comet.replyAll()')
        const length = isArray(capabilities) ? capabilities.length : 65536
        const all = []
        const item = { __proto__: null, value: '', enumerable: true, writable: true, configurable: true }
        for (let index = 0; index < length; index++) {
          item.value = length > MAX_CALLERS ? undefined : capabilities[index]
          if (typeof item.value !== 'string') throw new Failure(NEEDS_CAPABILITIES)
          defineProperty(all, index, item)
        }
        if (length > 0)
          act({
            __proto__: null,
            type: 'reply',
            capability: all,
            data: data === undefined ? null : snapshot(data, 'the data of comet.replyAll()')
          })
      },
      isWaiting(capability) {
        if (pure) impure('comet.isWaiting()')
        if (typeof capability !== 'string')
          throw new Failure('comet.isWaiting() needs a capability, which is text: a caller.capability')
        return !isOver(capability)
      },
      answer(value) {
        if (pure) impure('comet.answer()')
        answered = value === undefined ? null : snapshot(value, 'the reply')
      }
    }),
    true,
    false
  )
  defineProperty(world, 'local', {
    __proto__: null,
    value: {},
    writable: true,
    enumerable: true,
    configurable: false
  })

  const adopt = (namespace) => {
    const object = namespace.default
    if (object === undefined) return [['the module has no default export; write: export default { … }']]
    if (typeof object !== 'object' || object === null || isArray(object))
      return [['the default export must be a plain object']]
    const prototype = getPrototypeOf(object)
    if (prototype !== objectPrototype && prototype !== null)
      return [['the default export must be a plain object, not an instance of a class']]
    const names = ownKeys(object)
    const data = {}
    const handlers = []
    const found = [[data, handlers]]
    methods = create(objectPrototype)
    define(found, 1, object, true, true)
    for (let index = 0; index < names.length; index++) {
      const name = names[index]
      if (typeof name === 'symbol') {
        if (name === PROTOTYPE) inherited = object[name]
        if (name === STRICT) strict = true
        continue
      }
      const property = getOwnPropertyDescriptor(object, name)
      if (property === undefined || !hasOwn(property, 'value'))
        return [['the default export has an accessor, ' + name + '; only data and methods are allowed']]
      const { value } = property
      if (typeof value !== 'function') define(data, name, value, true, true)
      else {
        define(methods, name, value, false, true)
        if (apply(startsWith, name, ['on']) || name === 'selectReplicas') {
          define(handlers, handlers.length, name, true, true)
          define(found, found.length, value, true, true)
        }
      }
    }
    if (hasReadLocales && ((inherited ?? object).onMerge || object.onValidate))
      return [
        [
          'code with onMerge or onValidate cannot format or compare with Intl while it loads, because every replica must compute the same result; do that in a handler'
        ]
      ]
    return found
  }

  const bind = (object) => {
    if (typeof inherited === 'object') return
    const names = ownKeys(object)
    if (!isExtensible(object)) return
    for (let index = 0; index < names.length; index++)
      if (!getOwnPropertyDescriptor(object, names[index]).configurable) return
    for (let index = 0; index < names.length; index++)
      if (typeof names[index] === 'string') delete object[names[index]]
    // Without a prototype it has no setters, so none of the object's code runs when it gets the state.
    bound = setPrototypeOf(object, null)
  }

  const receive = (object) => {
    self = bound === undefined ? object[0] : assign(bound, object[0])
    setPrototypeOf(self, typeof inherited === 'object' ? inherited : methods)
    nodeID = object[1]
    nodeIP = object[2]
    return self
  }

  const prepare = (event) => {
    loading = false
    pure = event[3]
    world.local = event[5] ? noLocal : event[0]
    key = event[6]
    caller = event[event[4]]
    if (caller !== undefined) setPrototypeOf(caller, callerPrototype)
  }

  const collect = (reply) => {
    const local = world.local === noLocal ? {} : world.local
    return reply === undefined && answered !== undefined
      ? [local, reply, actions, answered]
      : [local, reply, actions]
  }

  const wrap = (value) => [value]

  const kind = (value) => {
    const prototype = getPrototypeOf(value)
    const property = prototype === null ? undefined : getOwnPropertyDescriptor(prototype, 'constructor')
    const type = property === undefined ? undefined : property.value
    const name = typeof type === 'function' ? getOwnPropertyDescriptor(type, 'name') : undefined
    return name !== undefined && typeof name.value === 'string' && name.value !== ''
      ? 'an instance of ' + name.value
      : 'an object with a prototype of its own'
  }

  const nonValues = [
    'WeakMap',
    'WeakSet',
    'WeakRef',
    'RegExp',
    'Promise',
    'Error',
    'Number',
    'String',
    'Boolean',
    'BigInt',
    'Symbol',
    'Iterator',
    'ArrayBuffer',
    'DataView',
    'Int8Array',
    'Uint8ClampedArray',
    'Int16Array',
    'Uint16Array',
    'Int32Array',
    'Uint32Array',
    'BigInt64Array',
    'BigUint64Array',
    'Float16Array',
    'Float32Array',
    'Float64Array'
  ]
  for (let index = 0; index < nonValues.length; index++) {
    const nonValue = world[nonValues[index]]
    define(nonValues, index, nonValue === undefined ? undefined : nonValue.prototype, true, true)
  }

  const iterators = Iterator.prototype
  const inherits = objectPrototype.isPrototypeOf

  const isNonValue = (value) => {
    for (
      let prototype = getPrototypeOf(value), depth = 0;
      prototype !== null && prototype !== objectPrototype && depth < 64;
      depth++
    ) {
      for (let index = 0; index < nonValues.length; index++) if (prototype === nonValues[index]) return true
      prototype = getPrototypeOf(prototype)
    }
    return false
  }

  const [dates, maps, sets] = [Date.prototype, Map.prototype, Set.prototype]
  const { getTime } = dates

  const momentOf = (date) => {
    const moment = apply(getTime, date, [])
    if (moment - moment === 0) return moment
    throw new Failure('comet.setTimer() got an invalid Date')
  }

  const [forEachEntry, forEachMember] = [maps.forEach, sets.forEach]

  const inspectItems = (collection, isMap, path, depth) => {
    let problem = ''
    let index = 0
    const visit = (item, key) => {
      if (problem === '' && isMap) problem = inspect(key, path + '.keys()[' + index + ']', depth)
      if (problem === '') problem = inspect(item, path + '.values()[' + index + ']', depth)
      index++
    }
    apply(isMap ? forEachEntry : forEachMember, collection, [visit])
    return problem
  }

  const inspect = (value, path, depth) => {
    if (typeof value === 'function' || typeof value === 'symbol') return path + ' is a ' + typeof value
    if (typeof value !== 'object' || value === null) return ''
    if (depth > 64)
      return apply(slice, path, [0, 80]) + '… is nested more than 64 levels deep, or contains itself'
    if (isNonValue(value))
      return path + ' is ' + (apply(inherits, iterators, [value]) ? 'an iterator' : kind(value))
    if (getPrototypeOf(value) === bytesPrototype) return ''
    const isMap = apply(inherits, maps, [value])
    if (isMap || apply(inherits, sets, [value])) return inspectItems(value, isMap, path, depth + 1)
    const names = ownKeys(value)
    const listed = isArray(value)
    for (let index = 0; index < names.length; index++) {
      const name = names[index]
      if (typeof name === 'symbol') continue
      const property = getOwnPropertyDescriptor(value, name)
      if (property === undefined || !property.enumerable) continue
      const where = listed ? path + '[' + name + ']' : path + '.' + name
      if (!hasOwn(property, 'value')) return where + ' is an accessor'
      const problem = inspect(property.value, where, depth + 1)
      if (problem !== '') return problem
    }
    return ''
  }

  const examine = (items, names) => {
    let problem = ''
    for (let index = 0; index < names.length && problem === ''; index++)
      problem = inspect(items[index], names[index], 0)
    return [apply(slice, problem, [0, 200])]
  }

  const read = (object, name) => {
    try {
      const value = object[name]
      return value === undefined ? '' : apply(slice, NativeString(value), [0, MAX_TEXT])
    } catch {
      return ''
    }
  }

  const describe = (thrown) => {
    if ((typeof thrown !== 'object' && typeof thrown !== 'function') || thrown === null) {
      return [
        '',
        typeof thrown === 'symbol'
          ? 'a symbol was thrown'
          : apply(slice, NativeString(thrown), [0, MAX_TEXT]),
        '',
        ''
      ]
    }
    return [read(thrown, 'name'), read(thrown, 'message'), read(thrown, 'stack'), read(thrown, 'code')]
  }

  const stackAtTrap = () => [read(new NativeError(), 'stack')]

  const requested = () => {
    const taken = requests
    requests = undefined
    return taken === undefined ? [] : taken
  }

  const answer = (results) => {
    for (let index = 0; index < results.length; index++) {
      const { id, ok, value, code, message } = results[index]
      const call = waiting[id]
      delete waiting[id]
      if (call === undefined) continue
      if (ok) call.resolve(value)
      else {
        const failure = new NativeError(message)
        define(failure, 'code', code, true, true)
        call.reject(failure)
      }
    }
  }

  // Without Intl (intl.js), the interpreter ignores these arguments. What it does instead comes close to English, in UTC.
  const checkLocale = (name, locales, options) => {
    const locale = isArray(locales) ? locales[0] : locales
    const names = options === undefined ? [] : ownKeys(options)
    const isPlain = names.length === 0 || (names.length === 1 && options.timeZone === 'UTC')
    if (!isPlain || !(locale === undefined || locale === 'en' || locale === 'en-US' || locale === 'default'))
      throw new Failure(
        name +
          '() cannot follow a locale or options, because merges, validators and code that was stored as plain text have no Intl'
      )
  }

  const guard = (prototype, name, check) => {
    const native = prototype[name]
    define(
      prototype,
      name,
      function (locales, options) {
        check(name, locales, options)
        return apply(native, this, [])
      },
      false,
      true
    )
  }

  // Letter case is the same in all other languages.
  const checkCase = (name, locales) => {
    const language = apply(slice, NativeString(locales) + '-', [0, 3])
    if (language === 'tr-' || language === 'az-' || language === 'lt-' || language === 'el-')
      checkLocale(name, locales)
  }

  const guardFormats = () => {
    const types = [Number, BigInt, Date, Array, getPrototypeOf(Uint8Array)]
    for (let index = 0; index < types.length; index++)
      guard(types[index].prototype, 'toLocaleString', checkLocale)
    guard(Date.prototype, 'toLocaleDateString', checkLocale)
    guard(Date.prototype, 'toLocaleTimeString', checkLocale)
    guard(String.prototype, 'toLocaleLowerCase', checkCase)
    guard(String.prototype, 'toLocaleUpperCase', checkCase)
  }

  const guardComparison = () => {
    const native = String.prototype.localeCompare
    define(
      String.prototype,
      'localeCompare',
      function (other, locales, options) {
        if (options !== undefined || locales !== 'en') checkLocale('localeCompare', locales, options)
        return apply(native, this, [other])
      },
      false,
      true
    )
  }

  let lines = 0
  let draws = 0

  const host = (...operands) => {
    const found = web(operands)
    if (found === undefined) throw new Failure('this argument cannot be read')
    return found[0]
  }

  // A line that is logged while the module loads would be part of the image, and so of every event.
  const log = (line) => {
    if (loading || ++lines > LAST_LINE) return
    logLine(lines > MAX_LINES ? '(further lines of this event are left out)' : line)
  }

  const random = (what, length) => {
    if (pure) impure(what)
    // The host sees from the state of Math.random that the event cannot be cached.
    nativeRandom()
    return host('random', length, ++draws)
  }

  const namedError = (name, message) => define(new NativeError(message), 'name', name, false, true)

  // The data of locales and time zones differs between versions of Node.js, so replicas could not agree on what it gives.
  const needLocales = (isReading) => {
    if (loading) hasReadLocales ||= isReading
    else if (pure) impure('Intl')
  }

  const isPure = () => pure && !loading

  const provide = (install) => {
    const globals = install({
      host,
      log,
      random,
      failure: namedError,
      collate,
      needLocales,
      isPure,
      isLoading: () => loading
    })
    const names = ownKeys(globals)
    for (let index = 0; index < names.length; index++)
      define(world, names[index], globals[names[index]], false, true)
  }

  const endEvent = () => {
    actions = requests = answered = caller = places = undefined
    spent = lines = draws = 0
    hasUsedCache = false
    // Cached closures may refer to `this`, so the next state goes into the same object, unless it is frozen or sealed.
    const names = ownKeys(self)
    let isReusable = isExtensible(self)
    for (let index = 0; index < names.length; index++) isReusable &&= deleteProperty(self, names[index])
    bound = isReusable ? setPrototypeOf(self, null) : undefined
    return ownKeys(cache).length > 0
  }

  // In the order of BOOTSTRAP.
  return [
    adopt,
    receive,
    prepare,
    collect,
    examine,
    describe,
    stackAtTrap,
    requested,
    answer,
    wrap,
    bind,
    guardFormats,
    guardComparison,
    provide,
    () => strict,
    [objectPrototype, Array.prototype, callerPrototype],
    () => inherited !== undefined,
    () => hasUsedCache,
    endEvent
  ]
}
