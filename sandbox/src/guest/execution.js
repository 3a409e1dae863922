// Executes the function of a workflow (docs/build/workflows.md), one journal entry at a time. An entry is an input: the start, the outcome of
// a step, a signal, a cancellation, or the passing of time. The function sees nothing else, so the same entries make it begin the same
// steps. This script neither stores nor sends anything; run.js does.
//
// A heap holds one execution, because the variables of the author's modules are part of it.
//
// A new kind of step needs one call of `perform`, and an answer for the run's onAnswer with the context that `send` was given.
'use strict'
;({ host, log, failure }) => {
  const real = globalThis.comet
  const NativePromise = Promise
  const { then } = Promise.prototype
  const resolved = Promise.resolve()

  /** Steps that have begun and not ended. */
  const PENDING_STEPS = 5_000
  const NAME_CHARACTERS = 120
  const ARGUMENTS_BYTES = 64 * 1024
  /** Makes the receiver of a message run a public method (packages/model/src/workflow.ts). */
  const CALL = 'await '

  const coded = (code, message, error = new Error()) => Object.assign(error, { message, code })

  /** The encoded size and the digest of a value, and a copy if asked. */
  const measure = (value, name, isCopied = false) => {
    let found
    try {
      found = host('measure', { value }, isCopied)
    } catch {
      const message = `${name} must be a value, without functions, symbols, errors or undefined in an array`
      throw coded('VALUE_INVALID', message, new TypeError())
    }
    return found
  }

  const millisOf = (duration) => {
    if (typeof duration === 'number' && Number.isFinite(duration)) return Math.max(0, Math.ceil(duration))
    const found = host('duration', typeof duration === 'string' ? duration : `${duration}`)
    if (typeof found === 'number') return found
    throw coded('DURATION_INVALID', found.message, new TypeError())
  }

  /** Arrays cannot hold undefined. */
  const packed = (args) => {
    const absent = args.flatMap((arg, index) => (arg === undefined ? index : []))
    return { value: args.map((arg) => arg ?? null), absent: absent.length === 0 ? undefined : absent }
  }
  const unpacked = ({ value, absent }) =>
    value.map((arg, index) => (absent?.includes(index) ? undefined : arg))

  /** What run.js reads. */
  const execution = {
    lastStep: 0,
    /** By their numbers, in order. */
    pending: new Map(),
    /** Steps that have to be sent, or told that nobody waits for them any more. */
    unsent: new Set(),
    aborted: [],
    /** Signals that nothing has received yet. */
    signals: new Set(),
    progress: undefined,
    /** `{ result }`, `{ thrown }` or `{ restart }`, once the function is over. */
    end: undefined,
    cancellation: undefined,
    stepsLeft: 0
  }
  const { pending, unsent, signals } = execution
  const timers = new Map()
  /** The digests of the requests that the cancellation has ended. An SDK would otherwise repeat them, and continue. */
  const interrupted = new Set()
  let [now, lastTimer] = [0, 0]
  let [isRunning, isSilent, isCancellationDue] = [false, false, false]
  let start, effects

  const needRun = (what) => {
    if (!isRunning) throw coded('IMPURE', `${what} is only available while the workflow's function runs`)
  }

  const finish = (end) => {
    execution.end ??= end
  }

  // ── steps ──

  /**
   * Begins a step, and returns it.
   * @param step `kind` and `name` for the timeline, and `content`, which a replay must repeat. `send(context, key)` hands it to the node, and
   * `abort(context)` takes it back. `isWait` says that it may take days
   * @param take gets each outcome, `{ value, body, error, more }`, until one lacks `more`
   */
  const perform = ({ kind, name, content, send, abort, until, isWait = false }, take) => {
    needRun(`a ${kind}`)
    const { digest, bytes } = measure([kind, name, content ?? null], `the content of ${name}`)
    if (execution.cancellation && (isCancellationDue || isWait || interrupted.has(digest))) {
      isCancellationDue = false
      if (abort) interrupted.add(digest)
      throw coded('RUN_CANCELLED', execution.cancellation)
    }
    if (pending.size >= PENDING_STEPS)
      throw coded(
        'STEPS_PENDING',
        `a run may wait for ${PENDING_STEPS} steps at once; await some of them first`
      )
    const step = {
      id: ++execution.lastStep,
      kind,
      name,
      digest,
      bytes,
      send,
      abort,
      until,
      isWait,
      take,
      retries: 0
    }
    // What is left of the code after the function's end has no effect.
    if (execution.end) return step
    pending.set(step.id, step)
    if (send) unsent.add(step)
    effects.began.push({
      step: step.id,
      kind,
      name: name.slice(0, NAME_CHARACTERS).toWellFormed(),
      until,
      digest
    })
    return step
  }

  /** Ends a step without an entry of its own. */
  const drop = (step) => {
    if (!pending.delete(step.id)) return
    timers.delete(step.timer)
    effects.ended.push(step.id)
    unsent.delete(step)
    if (step.abort && !isSilent) execution.aborted.push(step)
  }

  const conclude = (step, outcome) => {
    drop(step)
    step.take(outcome)
  }

  /** The same as a promise. Its error has the stack of the call. */
  const awaited = (describe, Type = NativePromise, onBegun = undefined) => {
    const site = new Error()
    let step
    const promise = new Type((resolve, reject) => {
      step = perform(describe(), ({ value, error }) =>
        error ? reject(coded(error.code, error.message, site)) : resolve(value)
      )
      onBegun?.(step)
    })
    if (Type === Wait) waits.set(promise, step)
    return promise
  }

  // ── time ──

  const addTimer = (ms, fire, every) => {
    timers.set(++lastTimer, { due: now + ms, fire, every })
    return lastTimer
  }

  const timerOf =
    (what, isRepeated) =>
    (task, ms, ...args) => {
      needRun(`${what}()`)
      if (typeof task !== 'function') throw new TypeError(`${what}() needs a function`)
      const delay = Math.max(isRepeated ? 1 : 0, Number.isFinite(+ms) ? Math.ceil(ms) : 0)
      return addTimer(delay, () => task(...args), isRepeated ? delay : undefined)
    }

  const [setTimeout, setInterval] = [timerOf('setTimeout', false), timerOf('setInterval', true)]
  const clearTimeout = (id) => void timers.delete(+id)

  /** Timers that these set wait for a later entry, even without a delay. */
  const fireTimers = (until, turn) => {
    const due = [...timers].filter(([, timer]) => timer.due <= until).sort(([, a], [, b]) => a.due - b.due)
    for (const [id, timer] of due)
      turn(() => {
        if (!timers.has(id)) return
        if (timer.every) timer.due = now + timer.every
        else timers.delete(id)
        timer.fire()
      })
  }

  AbortSignal.timeout = (ms) => {
    const controller = new AbortController()
    setTimeout(
      () => controller.abort(failure('TimeoutError', 'The operation was aborted due to timeout')),
      ms
    )
    return controller.signal
  }

  // ── waits ──

  // A `receive` that has lost a race must not take the next signal, unless the code awaits it again. So these promises count who waits.
  const waits = new WeakMap()

  class Wait extends NativePromise {
    static get [Symbol.species]() {
      return NativePromise
    }
    // biome-ignore lint/suspicious/noThenProperty: it is a promise
    then(onValue, onError) {
      attend(waits.get(this), 1)
      return then.call(this, onValue, onError)
    }
  }

  const attend = (step, change) => {
    if (step !== undefined) step.waiters = (step.waiters ?? 0) + change
  }

  const isAttended = (step) => step.waiters !== 0

  for (const name of ['race', 'any']) {
    const native = Promise[name]
    function value(items) {
      const all = [...items]
      const steps = all.map((item) => waits.get(item))
      const result = native.call(
        this,
        all.map((item, index) => (steps[index] ? item.then() : item))
      )
      const leave = () => {
        for (const step of steps) attend(step, -1)
      }
      if (steps.some(Boolean)) then.call(result, leave, leave)
      return result
    }
    Object.defineProperty(Promise, name, { value })
  }

  /** Hands over waiting signals, the oldest first. The function runs after each, which may decide a race. */
  const deliverSignals = (turn) => {
    while (signals.size > 0 && !execution.end) {
      const byName = new Map()
      for (const step of pending.values())
        if (step.kind === 'receive' && isAttended(step) && !byName.has(step.name)) byName.set(step.name, step)
      const signal = byName.size > 0 && signals.values().find(({ name }) => byName.has(name))
      if (!signal) return
      signals.delete(signal)
      turn(() => conclude(byName.get(signal.name), { value: signal.value }))
    }
  }

  const endAt = (step) => {
    if (step.until !== undefined) step.timer = addTimer(step.until - now, () => conclude(step, {}))
  }

  const sleep = (time) =>
    awaited(
      () => {
        const until = now + millisOf(time instanceof Date ? time - now : time)
        return { kind: 'sleep', name: '', until, isWait: true }
      },
      Wait,
      endAt
    )

  const receive = (name, options = {}) =>
    awaited(
      () => {
        if (typeof name !== 'string') throw new TypeError('comet.receive() needs the name of a signal')
        if (typeof options !== 'object' || options instanceof Date)
          throw new TypeError("comet.receive() takes its timeout in an object, such as { timeout: '3d' }")
        const { timeout } = options
        const until = timeout === undefined ? undefined : now + millisOf(timeout)
        return { kind: 'receive', name, until, isWait: true }
      },
      Wait,
      endAt
    )

  // ── instances and other runs ──

  const keyOf = (what, name, id) => {
    if (typeof id === 'string' && host('isInstance', `${name}`, id)) return `${name}/${id}`
    throw coded('KEY_INVALID', `${what} needs a name and an id, which is text`, new TypeError())
  }

  const call = (key, method, given, kind = 'call', name = method, shown = key) =>
    awaited(() => {
      const { copy, bytes } = measure(packed(given), `each argument of ${name}`, true)
      if (bytes > ARGUMENTS_BYTES - 256)
        throw coded(
          'VALUE_TOO_LARGE',
          `the arguments of ${name} take ${bytes} bytes; about ${ARGUMENTS_BYTES} are allowed`
        )
      const send = (context) => real.send(key, { context })[CALL + method](...unpacked(copy))
      return { kind, name: `${shown} ${name}`, content: copy, send }
    })

  const remote = (begin) => {
    const get = (_, method) =>
      typeof method !== 'string' || method === 'then' || method === 'toJSON' || method in Object.prototype
        ? undefined
        : (...args) => begin(method, args)
    return new Proxy({}, { get })
  }

  const object = (name, id) => {
    const key = keyOf('comet.object()', name, id)
    return remote((method, args) => call(key, method, args))
  }

  // Messages to one key wait for each other, so each query has its own (RUN_QUERY in packages/model/src/workflow.ts).
  const queries = (name) => {
    keyOf('comet.queries()', name, 'query')
    const key = () => `${name}/query ${execution.keyOf({ id: execution.lastStep })}`
    return remote((method, args) => {
      needRun('a query')
      return call(key(), `static ${method}`, args, 'query', method, name)
    })
  }

  const workflow = (name, id) => {
    const key = keyOf('comet.workflow()', name, id)
    const method =
      (called) =>
      (...args) =>
        call(key, called, args, 'workflow')
    const handle = {
      start: (...args) => call(key, 'startAs', [start.caller.user, ...args], 'workflow', 'start'),
      result: () =>
        awaited(() => {
          if (key === real.getASOKey()) throw coded('PROMISE_PENDING', 'a run cannot wait for its own result')
          // The other run answers at once if it has ended. Otherwise it sends a message when it does.
          const send = (context) => real.send(key, { context })[`${CALL}subscribe`](context, start.origin)
          return { kind: 'workflow', name: `${key} result`, send, isWait: true }
        }),
      run: (...args) => handle.start(...args).then(handle.result),
      signal: method('signal'),
      status: method('status'),
      cancel: method('cancel')
    }
    return handle
  }

  /** For fetch.js. The headers are no part of the digest, so that a run can continue with another version of an SDK. */
  const request = (options, take) => {
    const { method, url, body } = options
    const step = perform(
      {
        kind: 'fetch',
        name: `${method} ${url}`,
        content: body,
        send: (context, key) => real[Symbol.for('halley.request')]({ ...options, key, context }),
        abort: (context) => real[Symbol.for('halley.abort')](context)
      },
      ({ value, body, error, more }) => take({ head: value, body, error, more })
    )
    return () => drop(step)
  }

  // ── the author's `comet` ──

  const unavailable = (what) => () => {
    throw coded('IMPURE', `${what} is not available in a workflow; call a method of an instance that uses it`)
  }

  const rows = Object.fromEntries(Object.keys(real.rows).map((name) => [name, unavailable('comet.rows')]))
  rows.within = () => rows

  const comet = Object.freeze({
    ...Object.fromEntries(Object.keys(real).map((name) => [name, unavailable(`comet.${name}()`)])),
    ...{ rows, sleep, receive, object, queries, workflow, hash: real.hash, verify: real.verify },
    ...{ getSystemTime: real.getSystemTime, getASOKey: real.getASOKey },
    get caller() {
      return start?.caller
    },
    get runId() {
      const key = real.getASOKey()
      return key?.slice(key.indexOf('/') + 1)
    },
    log: (...parts) => void (isSilent || log(parts.map(String).join(' '))),
    progress(value) {
      needRun('comet.progress()')
      execution.progress = value
    },
    restart(...args) {
      needRun('comet.restart()')
      finish({ restart: measure(packed(args), 'each argument of comet.restart()', true).copy })
      return new NativePromise(() => {})
    }
  })

  // What depends on the garbage collector or on the node's own chance would differ in a replay.
  delete globalThis.WeakRef
  delete globalThis.FinalizationRegistry
  const subtle = globalThis.crypto?.subtle
  if (subtle) {
    const { sign } = subtle
    subtle.sign = async (algorithm, ...rest) => {
      const name = `${algorithm?.name ?? algorithm}`
      if (/^(?:ECDSA|RSA-PSS)$/i.test(name)) unavailable(`signing with ${name}`)()
      return sign.call(subtle, algorithm, ...rest)
    }
  }
  for (const [name, print] of Object.entries(globalThis.console ?? {}))
    globalThis.console[name] = (...parts) => (isSilent ? undefined : print(...parts))

  // ── entries ──

  const cancel = (reason, turn) => {
    execution.cancellation = reason
    const steps = [...pending.values()]
    isCancellationDue = !steps.some(isAttended)
    turn(() => {
      for (const step of steps) {
        if (step.abort) interrupted.add(step.digest)
        conclude(step, { error: { code: 'RUN_CANCELLED', message: reason } })
      }
    })
    if (!isCancellationDue) return
    // A timer cannot throw, so its wait ends early, and the next step throws.
    fireTimers(Number.POSITIVE_INFINITY, turn)
    if (isCancellationDue) finish({ thrown: coded('RUN_CANCELLED', reason) })
  }

  const INPUTS = {
    start(entry, turn, main) {
      start = entry
      execution.lastStep = entry.lastStep
      turn(() =>
        then.call(
          main(...unpacked(entry)),
          (result) => finish({ result }),
          (thrown) => finish({ thrown })
        )
      )
    },
    outcome(entry, turn) {
      const step = pending.get(entry.step)
      if (step === undefined) return
      unsent.delete(step)
      // An operator has discarded this outcome, and the step was sent again.
      if (entry.isRetried) return void step.retries++
      step.hasOutcome = true
      if (!entry.more) pending.delete(step.id)
      turn(() => step.take(entry))
    },
    signal: (entry) => signals.add(entry),
    timer: (_, turn) => fireTimers(now, turn),
    cancel: (entry, turn) => cancel(entry.value, turn)
  }

  /**
   * Lets the function see an entry, and run until it waits again. Returns the steps that it has begun, and those that have ended without an
   * entry of their own.
   * @param isRepeated whether its log lines have been written before
   */
  execution.apply = (main, entry, isRepeated) => {
    const found = { began: [], ended: [] }
    let turns = 0
    const turn = (task) => {
      if (execution.end) return
      then.call(
        then.call(resolved, () => void task()),
        undefined,
        (thrown) => finish({ thrown })
      )
      execution.stepsLeft = host('continue', `${start.seed} ${entry.index} ${turns++}`, now)
    }
    now = Math.max(now, entry.at)
    effects = found
    isRunning = true
    isSilent = isRepeated
    INPUTS[entry.type](entry, turn, main)
    deliverSignals(turn)
    isRunning = isSilent = false
    if (pending.size + timers.size === 0)
      finish({
        thrown: coded('PROMISE_PENDING', 'the workflow waits for a promise that nothing will settle')
      })
    return found
  }

  /** When the earliest timer is due. */
  execution.due = () => {
    let earliest
    for (const { due } of timers.values()) if (!(earliest <= due)) earliest = due
    return earliest
  }

  /** The key by which a destination recognises the repetition of a step. A restore keeps it. */
  execution.keyOf = ({ id, retries }) => real.hash(`key ${start.seed} ${id} ${retries}`).slice(0, 32)

  return {
    setTimeout,
    setInterval,
    clearTimeout,
    clearInterval: clearTimeout,
    [Symbol.for('halley.fetch')]: request,
    [Symbol.for('halley.execution')]: { execution, comet, coded, measure, millisOf, packed, isAttended, CALL }
  }
}
