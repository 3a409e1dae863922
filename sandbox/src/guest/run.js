// Makes an ordered object of a workflow's function (docs/internals/workflows.md). Each run is one such object. Every input is appended to its
// journal (journal.js), and shown to the function (execution.js), whose new steps go into the outbox in the same transaction.
//
//   entries:   first ········· position ········· done ········· entries
//                    in the heap         replayed        new
//
// The heap is a cache. Without it, `position` begins at `first`, and each replayed entry must make the function begin the steps that it
// began before. A long replay takes several events. Nothing is sent until `position` has reached the end.
//
// An event that fails through the author's code runs once more, with the failure in the field `stopped`, and then records it
// (packages/classes/src/workflows/events.ts). So a run can also fail by a limit, which no code can catch.
'use strict'
;({ host }) => {
  const real = globalThis.comet
  const { execution, comet, coded, measure, millisOf, packed, isAttended, CALL } =
    globalThis[Symbol.for('halley.execution')]
  const journal = globalThis[Symbol.for('halley.journal')]

  const JOURNAL = { entries: 50_000, bytes: 64 * 2 ** 20 }
  /** Signals that wait to be received. A restart writes all of them in one event. */
  const SIGNALS = { count: 800, bytes: 768 * 1024 }
  /** Steps that are in the outbox at once. Further ones wait in the heap. */
  const IN_FLIGHT = { count: 256, bytes: 4 * 2 ** 20 }
  /** Of the 64 actions of an event. */
  const ACTIONS = { sends: 39, aborts: 6, subscribers: 16 }
  const SUBSCRIBERS = 1_000
  const MESSAGE_BYTES = 60_000
  /** An event stops replaying after this much. A new entry counts as ten, because it writes rows. */
  const SLICE = { entries: 4_000, bytes: 2 ** 20, steps: 30_000_000 }
  const PAGE = { entries: 500, bytes: 512 * 1024 }
  /** A run that waits keeps its heap only if a replay would be long, and only for a while. */
  const WARM = { entries: 32, ms: 60_000 }
  /** A timer that is this late has seen an outage, so the outcomes and signals that were held up get some time to go first. */
  const LATE = { ms: 1_000, graceMs: 2_000 }
  /** No journal bounds a loop of restarts, so it must not run at full speed. */
  const RESTART_MS = 1_000
  const FURTHEST_MS = 365 * 86_400_000

  /** For listings (packages/classes/src/workflows/listing.ts). It has no field that changes with each step. */
  const INDEXES = { runs: { key: ['state', 'startedAt'], with: ['version', 'endedAt', 'error.code'] } }

  const refuse = (code, message) => {
    throw coded(code, message)
  }
  const hasEnded = ({ endedAt }) => endedAt !== undefined
  const shortened = (text) => text.slice(0, 2_048).toWellFormed()

  /** An SDK says only that the connection has failed, and keeps the reason as `cause`. Stripe's calls it `detail`. */
  const causesOf = (thrown, told, depth = 3) => {
    const cause = thrown?.cause ?? thrown?.detail
    if (depth === 0 || !(cause instanceof Error)) return ''
    const own = told.includes(cause.message) ? '' : ` (caused by: ${cause.message})`
    return own + causesOf(cause, told + own, depth - 1)
  }

  const errorOf = (thrown) => {
    const { code, message = thrown, name } = Object(thrown)
    const isCoded = typeof code === 'string' && /^[A-Z][A-Z0-9_]{0,63}$/.test(code)
    const kind = isCoded || typeof name !== 'string' || name === 'Error' ? '' : `${name}: `
    const text = kind + String(message)
    return { code: isCoded ? code : 'WORKFLOW_THREW', message: shortened(text + causesOf(thrown, text)) }
  }

  const append = (run, entry) => {
    run.updatedAt = Math.max(run.updatedAt ?? 0, Date.now())
    const stored = journal.write({ ...entry, index: run.entries++, at: run.updatedAt })
    run.bytes += stored.bytes
    return stored
  }

  /** All waits share one timer. It only moves forward in time when it fires, so a timeout that is cleared in time costs nothing. */
  const wake = (run, time) => {
    const at = Math.min(time, Date.now() + FURTHEST_MS)
    if (time === undefined || run.wakeAt <= at) return
    run.wakeAt = at
    real.setTimer('wake', { at })
  }

  const schedule = (run) => {
    if (run.isBehind || run.removed < run.first) return wake(run, Date.now())
    const due = run.due === undefined ? undefined : Math.max(run.due, run.graceUntil ?? 0)
    wake(run, run.warmUntil === undefined || due < run.warmUntil ? due : run.warmUntil)
  }

  const begin = (run, args) => {
    run.first = run.done = run.entries
    run.bytes = 0
    const seed = real.hash(host('random', 32, 0))
    return append(run, {
      type: 'start',
      ...args,
      caller: run.caller,
      seed,
      origin: run.startedAt,
      lastStep: run.steps
    })
  }

  const differs = (what) => {
    const message = `the code does not repeat its journal: ${what}. Nothing was sent`
    throw Object.assign(coded('REPLAY_DIFFERS', message), { stack: '' })
  }

  /** @param isComplete false if the run failed at this entry, so that fixed code may do more */
  const compare = (recorded, { began, isEnd }, isComplete) => {
    const shown = (step) => `${step.kind} ${step.name}`.trim()
    for (const [at, before] of recorded.began.entries()) {
      const now = began[at]
      if (now?.digest === before.digest) continue
      const instead = now
        ? `is now ${shown(now)}${shown(now) === shown(before) ? ' with other content' : ''}`
        : 'is missing'
      const thrown = execution.end && 'thrown' in execution.end && !now
      differs(
        `step ${before.step} was ${shown(before)}, and ${instead}${thrown ? `, because the code threw ${errorOf(execution.end.thrown).message}` : ''}`
      )
    }
    if (!isComplete) return
    const added = began[recorded.began.length]
    if (added) differs(`step ${added.step}, ${shown(added)}, is new`)
    if (isEnd !== recorded.isEnd) differs(isEnd ? 'the function ends earlier' : 'the function had ended')
  }

  /** The step that is retried may have other content than it had. */
  const amend = (index, recorded, { began }, retry) => {
    const at = recorded?.began.findIndex(({ step }) => step === retry) ?? -1
    if (at < 0 || began[at]?.kind !== recorded.began[at].kind) return
    recorded.began[at] = began[at]
    journal.writeSteps(index, recorded)
  }

  /** Discards the outcome on which the run has failed. */
  const retryStep = (run) => {
    const { type, step, more } = run.done < run.entries ? journal.read(run.done) : {}
    if (type !== 'outcome' || more || journal.readSteps(run.done).began.length > 0)
      refuse(
        'REPLAY_DIFFERS',
        'there is no step to retry: the run did not fail directly on the whole outcome of one'
      )
    journal.markRetried(run.done)
    run.retry = step
  }

  const apply = (main, entry, isRepeated) => {
    const hadEnded = execution.end !== undefined
    const effects = execution.apply(main, entry, isRepeated)
    if (execution.end && !hadEnded) effects.isEnd = true
    return effects
  }

  const hasThrown = () => execution.end !== undefined && 'thrown' in execution.end && !execution.cancellation

  /** Shows the function the entries that it has not seen. Returns false if some are left for another event. */
  const catchUp = (run, main, fresh) => {
    const cursor = real.cached('run', () => ({ position: run.first }))
    let [entries, bytes, steps] = [0, 0, undefined]
    while (cursor.position < run.entries && !hasThrown()) {
      if (entries > SLICE.entries || bytes > SLICE.bytes || steps - execution.stepsLeft > SLICE.steps)
        return false
      const index = cursor.position++
      const isReplay = index < run.done
      if (!isReplay && (index - run.first >= JOURNAL.entries || run.bytes > JOURNAL.bytes))
        refuse(
          'JOURNAL_FULL',
          `a journal may have ${JOURNAL.entries} entries, with ${JOURNAL.bytes} bytes; let a long loop call comet.restart()`
        )
      const entry = index === fresh?.index ? fresh : journal.read(index)
      const recorded = entry === fresh ? undefined : journal.readSteps(index)
      if (entry.isRetried && execution.pending.get(entry.step)?.hasOutcome)
        differs(`step ${entry.step} cannot be retried, because the code has read a part of its response`)
      const effects = apply(main, entry, isReplay || run.stopped !== undefined)
      if (run.retry !== undefined) amend(index, recorded, effects, run.retry)
      if (recorded) compare(recorded, effects, isReplay)
      entries += isReplay ? 1 : 10
      bytes += entry.bytes + 256 * effects.began.length
      if (steps === undefined && execution.stepsLeft > 0) steps = execution.stepsLeft
      if (isReplay) continue
      if (effects.began.length + effects.ended.length > 0 || effects.isEnd || recorded?.isEnd)
        journal.writeSteps(index, effects)
      run.steps = execution.lastStep
      if (!hasThrown()) run.done = index + 1
    }
    return true
  }

  /** Hands new steps to the outbox, in order. Returns the number of steps in flight, and whether another event can send more at once. */
  const dispatch = (run) => {
    const { pending, unsent, aborted } = execution
    for (const step of unsent) {
      if (step.id > run.sent) break
      unsent.delete(step)
    }
    const retried = pending.get(run.retry)
    retried?.send(retried.id, execution.keyOf(retried))
    delete run.retry
    let [count, bytes, sends] = [0, 0, 0]
    const add = (step) => {
      if (step.isWait) return
      count++
      bytes += step.bytes
    }
    for (const step of pending.values()) if (step.id <= run.sent) add(step)
    for (const step of aborted.splice(0, ACTIONS.aborts)) if (step.id <= run.sent) step.abort(step.id)
    const before = bytes
    for (const step of unsent) {
      if (count >= IN_FLIGHT.count || bytes >= IN_FLIGHT.bytes) break
      if (sends++ === ACTIONS.sends || bytes - before > SLICE.bytes / 2) return { count, hasMore: true }
      step.send(step.id, execution.keyOf(step))
      unsent.delete(step)
      run.sent = step.id
      add(step)
    }
    return { count, hasMore: aborted.length > 0 }
  }

  const restart = (run, args) => {
    const signals = [...execution.signals]
    run.restartedAt = run.updatedAt = Math.max(Date.now(), run.restartedAt + RESTART_MS || 0)
    begin(run, args)
    for (const { type, name, value, caller } of signals) append(run, { type, name, value, caller })
    // The next event gives the run the latest code (packages/objects/src/events/runs.ts), and a fresh heap.
    Object.assign(run, { state: 'running', isRestarting: true, isBehind: true, due: undefined })
    real.dropCached('run')
    wake(run, run.restartedAt)
  }

  const outcomeOf = ({ state, result, error }) => {
    if (state !== 'completed') return { error: { code: error.code, message: error.message } }
    if (measure(result, 'the result').bytes <= MESSAGE_BYTES) return { value: result }
    return {
      error: { code: 'VALUE_TOO_LARGE', message: `a result for another run may take ${MESSAGE_BYTES} bytes` }
    }
  }

  const notify = (run, count = ACTIONS.subscribers) => {
    const outcome = run.subscribers?.length > 0 && outcomeOf(run)
    for (const [key, step, origin] of run.subscribers?.splice(0, count) ?? [])
      real.send(key).ended(step, origin, outcome)
  }

  const statusOf = (run, isVisitor) => {
    const { state, progress, result, error, waitsFor, version, steps, startedAt, updatedAt, endedAt } = run
    const shown = error && isVisitor ? { code: error.code, message: error.message } : error
    const own = isVisitor
      ? undefined
      : { waitsFor, caller: { user: run.caller.user, object: run.caller.object } }
    return { state, progress, result, error: shown, ...own, version, steps, startedAt, updatedAt, endedAt }
  }

  /** @param checked the function's entry in a table of methods (packages/aso/src/classes/adapter.ts) */
  const define = (main, name, checked, { allow, retention = '30d' }) => {
    if (allow !== undefined && typeof allow !== 'function')
      throw new TypeError('the export "allow" must be a function')
    const retentionMs = millisOf(retention)

    const linger = (run) => {
      notify(run)
      wake(run, run.subscribers?.length > 0 ? Date.now() : run.endedAt + retentionMs)
    }

    const end = (run, fields) => {
      const cancelled = run.cancellation && {
        state: 'cancelled',
        error: { code: 'RUN_CANCELLED', message: run.cancellation }
      }
      Object.assign(run, cancelled || fields, { endedAt: Date.now(), updatedAt: Date.now() })
      for (const field of ['wakeAt', 'due', 'isBehind', 'isRestarting', 'warmUntil', 'waitsFor'])
        delete run[field]
      real.dropCached('run')
      linger(run)
    }

    /** @throws what the run fails with */
    const execute = (run, fresh) => {
      delete run.isRestarting
      delete run.warmUntil
      if (!catchUp(run, main, fresh)) {
        Object.assign(run, { state: 'running', isBehind: true })
        return schedule(run)
      }
      const { count, hasMore } = dispatch(run)
      if (execution.progress !== undefined) run.progress = execution.progress
      run.signals = { count: execution.signals.size, bytes: 0 }
      for (const { bytes } of execution.signals) run.signals.bytes += bytes
      if (hasThrown()) throw execution.end.thrown
      if (execution.end && execution.unsent.size === 0) {
        const { result, restart: args } = execution.end
        return args && !run.cancellation ? restart(run, args) : end(run, { state: 'completed', result })
      }
      run.state = count > 0 || hasMore ? 'running' : 'waiting'
      run.isBehind = hasMore || undefined
      run.due = execution.end ? undefined : execution.due()
      run.waitsFor = []
      if (run.state === 'waiting') rest(run)
      schedule(run)
    }

    const rest = (run) => {
      const waits = [...execution.pending.values()].filter(isAttended)
      run.waitsFor = waits
        .slice(0, 8)
        .map(({ kind, name, until }) => ({ kind, name: shortened(name), until }))
      const warmUntil = Date.now() + WARM.ms
      const mayContinueSoon = run.due < warmUntil || waits.some(({ kind }) => kind !== 'sleep')
      if (mayContinueSoon && run.entries - run.first > WARM.entries) run.warmUntil = warmUntil
      else real.dropCached('run')
    }

    /** @param isTrial whether a replay that differs refuses the event, instead of failing the run */
    const advance = (run, fresh, isTrial = false) => {
      const { stopped } = run
      const place = stopped && { file: stopped.file, line: stopped.line, column: stopped.column }
      try {
        if (stopped === undefined || stopped.isThrown) execute(run, fresh)
        else end(run, { state: 'failed', error: { ...errorOf(stopped), ...place } })
      } catch (thrown) {
        const error = errorOf(thrown)
        if (isTrial && error.code === 'REPLAY_DIFFERS') throw thrown
        // The node logs this, and finds the place in the author's files.
        if (!stopped)
          throw Object.assign(coded('RUN_FAILED', error.message), { stack: Object(thrown).stack ?? '' })
        end(run, { state: 'failed', error: { ...error, ...place } })
      }
      delete run.stopped
    }

    /** A failed run still records its inputs, because it may be resumed. */
    const take = (run, entry) => {
      if (hasEnded(run) && run.state !== 'failed') return
      const stored = append(run, entry)
      if (entry.type === 'signal')
        run.signals = { count: run.signals.count + 1, bytes: run.signals.bytes + stored.bytes }
      if (!hasEnded(run)) advance(run, stored)
    }

    const authorize = (run, caller, action, details) => {
      const { isVisitor, user } = caller
      if (!isVisitor && (user === undefined || allow === undefined)) return
      const question = { action, caller: callerOf(caller), id: comet.runId, starter: run.caller, ...details }
      const isOwn = action === 'follow' && user !== undefined && user === run.caller?.user
      if (allow === undefined ? isOwn : allow(question) === true) return
      const why = allow
        ? `the function "allow" of ${name} has refused it`
        : `${name} does not export a function "allow"`
      refuse('RUN_FORBIDDEN', `this caller may not ${action} the run, because ${why}`)
    }

    const callerOf = ({ user, claims, object, address }) => ({ user, claims, object, address })

    const needRun = (run) => {
      if (run.state === undefined)
        refuse('RUN_UNKNOWN', `there is no run ${real.getASOKey()}; it was never started, or has expired`)
    }

    const refuseEnded = (run) =>
      refuse(
        'RUN_ENDED',
        `the run ${real.getASOKey()} ${run.state === 'cancelled' ? 'was' : 'has'} ${run.state}`
      )

    const start = (run, caller, args) => {
      const [parameters, fewest, most, check] = checked
      while (args.length > most && args.at(-1) === undefined) args.pop()
      const wrong = args.length < fewest || args.length > most ? -1 : check?.(args)
      if (wrong !== undefined) {
        const given =
          wrong < 0
            ? `${args.length} argument${args.length === 1 ? '' : 's'}`
            : `a wrong value for ${parameters[wrong]}`
        refuse('ARGUMENTS_INVALID', `${name}(${parameters.join(', ')}) was started with ${given}`)
      }
      if (caller.object === undefined) authorize(run, caller, 'start', { args })
      if (run.state !== undefined) return { isNew: false }
      Object.assign(run, { state: 'running', caller: callerOf(caller), startedAt: Date.now() })
      Object.assign(run, { steps: 0, sent: 0, entries: 0, removed: 0, signals: { count: 0, bytes: 0 } })
      advance(run, begin(run, packed(args)))
      return { isNew: true }
    }

    const forOperators =
      (method) =>
      (run, caller, ...args) => {
        if (caller.isVisitor || caller.object !== undefined)
          refuse('RUN_FORBIDDEN', 'only an operator may do this')
        needRun(run)
        return method(run, ...args)
      }

    const methods = {
      __proto__: null,
      start: (run, caller, ...args) => start(run, caller, args),
      signal(run, caller, signal, value) {
        if (typeof signal !== 'string' || signal.length > 256)
          refuse('ARGUMENTS_INVALID', 'the name of a signal is text of at most 256 characters')
        needRun(run)
        authorize(run, caller, 'signal', { signal, value })
        if (hasEnded(run) && run.state !== 'failed') refuseEnded(run)
        if (run.signals.count >= SIGNALS.count || run.signals.bytes >= SIGNALS.bytes)
          refuse(
            'SIGNALS_FULL',
            `the run has not received its earlier signals; ${SIGNALS.count} may wait, with ${SIGNALS.bytes} bytes`
          )
        // Undefined is what a timeout gives.
        take(run, {
          type: 'signal',
          name: signal,
          value: value ?? null,
          caller: { user: caller.user, object: caller.object }
        })
      },
      status(run, caller) {
        needRun(run)
        authorize(run, caller, 'follow')
        return statusOf(run, caller.isVisitor)
      },
      cancel(run, caller, reason) {
        needRun(run)
        authorize(run, caller, 'cancel')
        if (run.state === 'cancelled') return
        if (run.state === 'completed') refuseEnded(run)
        const mayCleanUp = run.cancellation === undefined && !hasEnded(run)
        run.cancellation ??= shortened(`the run was cancelled${reason ? `: ${reason}` : ''}`)
        if (mayCleanUp)
          take(run, {
            type: 'cancel',
            value: run.cancellation,
            caller: { user: caller.user, object: caller.object }
          })
        else end(run)
      },
      journal: forOperators((run, page) => {
        const entries = []
        let index = Math.max(run.first, Number.isInteger(page?.next) ? page.next : 0)
        let offset = Number.isInteger(page?.offset) ? page.offset : 0
        for (let bytes = 0; index < run.entries && entries.length < PAGE.entries; index++, offset = 0) {
          const entry = { ...journal.read(index), ...(offset === 0 ? journal.readSteps(index) : {}) }
          if (index >= run.done) entry.isNew = true
          bytes += entry.bytes - offset + 256 * (entry.began?.length ?? 0)
          if (bytes > PAGE.bytes && entries.length > 0) break
          entries.push(entry)
          if (entry.body === undefined) continue
          // A body may be larger than a result. The next page continues it.
          const isCut = entry.body.length > offset + PAGE.bytes / 2
          entry.body = entry.body.slice(offset, offset + PAGE.bytes / 2)
          if (isCut) return { entries, next: index, offset: offset + PAGE.bytes / 2 }
        }
        return { entries, next: index < run.entries ? index : undefined }
      }),
      resume: forOperators((run, options) => {
        if (run.state !== 'failed')
          refuse('RUN_NOT_FAILED', `only a run that has failed can be resumed, and this one is ${run.state}`)
        if (options?.retry === true) retryStep(run)
        for (const field of ['endedAt', 'error', 'wakeAt']) delete run[field]
        run.updatedAt = Date.now()
        advance(run, undefined, true)
        return statusOf(run)
      })
    }

    /** For methods of classes, and for other runs. */
    const internal = {
      __proto__: null,
      startAs: (run, caller, user, ...args) => start(run, { ...caller, user: user ?? undefined }, args),
      subscribe(run, { object }, step, origin) {
        needRun(run)
        if (hasEnded(run)) return outcomeOf(run)
        run.subscribers ??= []
        if (run.subscribers.push([object, step, origin]) > SUBSCRIBERS)
          refuse('STEPS_PENDING', `at most ${SUBSCRIBERS} runs may wait for the result of one`)
      },
      ended(run, _, step, origin, outcome) {
        if (origin === run.startedAt) take(run, { type: 'outcome', step, ...outcome })
      }
    }

    const perform = (run, caller, method, args) => {
      const found = methods[method] ?? (caller.object === undefined ? undefined : internal[method])
      if (found) return found(run, caller, ...args)
      refuse(
        'METHOD_UNKNOWN',
        `${name} is a workflow, whose runs have the methods ${Object.keys(methods).join(', ')}`
      )
    }

    const PARAMETERS = {
      start: checked[0],
      signal: ['name: string', 'value?: unknown'],
      status: [],
      cancel: ['reason?: string']
    }

    /** One entry of a journal, from elsewhere than the rows (packages/testing/src/trial/replay.ts). */
    const replay = (run, { began = [], isEnd, isNew, ...entry }) => {
      real.cached('run', () => ({}))
      if (hasThrown()) return
      const effects = apply(main, entry, false)
      compare({ began, isEnd }, effects, !isNew)
      Object.assign(run, {
        steps: execution.lastStep,
        progress: execution.progress,
        began: effects.began.slice(began.length)
      })
      if (hasThrown()) throw execution.end.thrown
      if (execution.end)
        Object.assign(run, {
          state: execution.cancellation ? 'cancelled' : 'completed',
          result: execution.end.result
        })
    }

    return {
      /** Marks the code as a workflow's, among the handlers that are stored with each run. */
      onWorkflow() {},
      onPut() {},
      onUpdate: () => null,
      // A trial has a payload, and asks for fields that a run does not have.
      onUpgrade: (previous, caller) => (caller?.payload === undefined ? previous : undefined),
      onGet(caller) {
        const { payload } = caller
        if (!Array.isArray(payload))
          refuse('METHOD_UNKNOWN', 'the state of a run is not public; call its method status')
        if (payload.length > 0) return perform(this, caller, payload[0], payload.slice(1))
        const listed = Object.entries(PARAMETERS).map(([name, parameters]) => ({ name, parameters }))
        return { name, ordered: true, isWorkflow: true, methods: listed, indexes: INDEXES }
      },
      onMessage({ from, class: sender, method, args }) {
        if (sender === undefined)
          refuse('SENDER_REFUSED', 'a run takes messages only from instances and other runs')
        return perform(this, { object: from }, method, args)
      },
      onAnswer(answer) {
        const { kind, method, context: step, value, head, body, error, more, resent } = answer
        if (kind === 'replay') return replay(this, answer.entry)
        if (step === undefined || resent) return
        if (kind !== 'message')
          return take(this, { type: 'outcome', step, value: head ?? value, body, error, more })
        if (method !== `${CALL}subscribe` || error)
          take(this, { type: 'outcome', step, value: error ? undefined : (value ?? null), error })
        else if (value) take(this, { type: 'outcome', step, ...value })
      },
      onTimer() {
        const now = Date.now()
        delete this.wakeAt
        if (hasEnded(this))
          return now >= this.endedAt + retentionMs && !(this.subscribers?.length > 0)
            ? real.deleteSelf()
            : linger(this)
        for (let rows = 0; this.removed < this.first && rows < 100; ) rows += journal.remove(this.removed++)
        const expectsInput = this.state === 'running' || this.waitsFor?.some(({ kind }) => kind !== 'sleep')
        if (expectsInput && now - this.due > LATE.ms && !(this.graceUntil > this.due))
          this.graceUntil = now + LATE.graceMs
        if (this.isBehind) return advance(this)
        if (this.due <= now && !(this.graceUntil > now)) return take(this, { type: 'timer' })
        if (this.warmUntil <= now) {
          delete this.warmUntil
          real.dropCached('run')
        }
        schedule(this)
      },
      onDelete() {
        if (hasEnded(this)) return notify(this, 64)
        notify(
          { subscribers: this.subscribers, error: { code: 'RUN_UNKNOWN', message: 'the run was deleted' } },
          64
        )
      }
    }
  }

  return { [Symbol.for('halley.run')]: { comet, define } }
}
