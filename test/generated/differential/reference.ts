// The reference of the differential test: runs a generated class in plain Node.js, with one
// instance in memory. Where the manual says that Halley behaves differently, the reference imitates
// Halley, and adds the name of that difference to `excused`.
import { stripTypeScriptTypes } from 'node:module'
import { setImmediate } from 'node:timers/promises'
import { inspect } from 'node:util'
import { Refusal } from '@halley/aso'
import { nameOf, type Parameter, type Version } from './classes.ts'
import { copyOf, type Difference, Refused, type Use } from './differences.ts'

/** The observable results of a call, which run.ts compares. */
export interface Seen {
  readonly outcome:
    | { readonly value: unknown }
    | { readonly code: string; readonly message?: string }
  readonly logs: readonly string[]
  readonly messages: readonly unknown[]
  readonly webhooks: readonly unknown[]
}

/** A value as text, for comparisons. Unlike `deepEqual`, this notices a different order of keys. */
export const shown = (value: unknown): string =>
  inspect(value, { depth: null, maxArrayLength: null, maxStringLength: null, breakLength: 120 })

type State = Record<string, unknown>
type Instance = Record<string, (...args: unknown[]) => unknown>

interface Loaded {
  readonly version: Version
  readonly Class: {
    new (): Instance
    readPrivates(instance: Instance): State
    writePrivates(instance: Instance, state: State): void
    /** Resets the variable of the class's module, and returns whether it had changed. */
    resetModule(): boolean
  }
}

interface Effects {
  readonly logs: string[]
  readonly messages: unknown[]
  readonly webhooks: unknown[]
  /** Set when the call has failed, although its code may continue. */
  end?: { readonly error: unknown }
}

export class Reference {
  /** The differences that have mattered so far. */
  readonly excused = new Set<Difference>()
  #loaded: Loaded
  #instance: Instance
  #exists = false
  /** The fields that the instance has ever had, by their names without a prefix. */
  #known = new Map<string, string>()
  /** The removed fields whose values onUpgrade has deleted. */
  readonly #lost = new Set<string>()
  /** The values of removed private fields. */
  #leftover: State = {}
  #rows = new Map<string, unknown>()
  #effects: Effects = { logs: [], messages: [], webhooks: [] }

  constructor(version: Version) {
    this.#loaded = this.#load(version)
    this.#instance = this.#create()
  }

  async call(
    method: string,
    args: readonly unknown[],
    parameters: readonly Parameter[]
  ): Promise<Seen> {
    const effects: Effects = { logs: [], messages: [], webhooks: [] }
    this.#effects = effects
    const [before, rows] = [copyOf(this.#state(), 'made') as State, new Map(this.#rows)]
    try {
      const result = await this.#run(method, this.#checked(args, parameters))
      const [state, value] = [
        this.#copy(this.#state(), 'made') as State,
        this.#copy(result, 'made')
      ]
      if (this.#loaded.Class.resetModule()) {
        this.excused.add('module')
        throw new Refused('VALUE_INVALID')
      }
      this.#write(state)
      if (value === undefined) this.excused.add('result')
      const { logs, messages, webhooks } = effects
      this.#exists ||=
        shown([state, this.#rows, messages, webhooks]) !== shown([before, rows, [], []])
      return { outcome: { value: value ?? null }, logs, messages, webhooks }
    } catch (error) {
      if (shown(this.#state()) !== shown(before)) this.excused.add('transaction')
      this.#write(before)
      this.#rows = rows
      return { outcome: this.#errorOf(error), logs: effects.logs, messages: [], webhooks: [] }
    } finally {
      this.#loaded.Class.resetModule()
    }
  }

  /** What `dump()` returns. */
  dump(): unknown {
    return copyOf(this.#instance.dump!(), 'made')
  }

  /** Follows docs/build/deploying.md. */
  deploy(version: Version): void {
    const [former, previous] = [this.#loaded, copyOf(this.#state(), 'made') as State]
    const [known, instance] = [this.#known, this.#instance]
    this.#loaded = this.#load(version)
    this.#instance = this.#create()
    this.excused.add(this.#exists ? 'deploy' : 'creation')
    if (!this.#exists) return
    const [initial, state] = [this.#state(), { ...previous }]
    for (const field of version.fields) {
      const [name, was] = [nameOf(field), known.get(field.base)]
      if (was === undefined) state[name] = initial[name]
      else if (was !== name) {
        state[name] = state[was]
        delete state[was]
      }
    }
    try {
      this.#write(copyOf(state, 'made') as State)
      this.#instance.onUpgrade?.(copyOf(previous, 'made'))
      const next = copyOf(this.#state(), 'made') as State
      if (version.fields.some((field) => this.#lost.has(field.base) && !(nameOf(field) in next)))
        throw new Refused('VALUE_INVALID')
      this.#write(next)
      this.#known = new Map([...known, ...this.#known])
      for (const [base, name] of this.#known)
        if (name in previous && !(name in next)) this.#lost.add(base)
        else if (name in next) this.#lost.delete(base)
    } catch {
      // An instance whose upgrade fails keeps its version.
      this.#loaded = former
      this.#instance = instance
      this.#known = known
      this.#write(previous)
    }
  }

  #create(): Instance {
    const { Class, version } = this.#loaded
    this.#known = new Map(version.fields.map((field) => [field.base, nameOf(field)]))
    this.#leftover = {}
    this.#instance = new Class()
    this.#write(this.#copy(this.#state(), 'made') as State)
    return this.#instance
  }

  /** Runs the method, and waits for the promises that it did not await. */
  async #run(method: string, args: readonly unknown[]): Promise<unknown> {
    const effects = this.#effects
    let settled: Promise<unknown> | undefined
    const unhandled = await rejectionsOf(() => {
      try {
        settled = Promise.resolve(this.#instance[method]!(...args))
        settled.catch(() => 'it is awaited below')
      } catch (error) {
        effects.end ??= { error }
      }
    })
    if (effects.end !== undefined) throw effects.end.error
    const result = await settled
    if (unhandled.length === 0) return result
    this.excused.add('rejection')
    throw unhandled[0]
  }

  #checked(given: readonly unknown[], parameters: readonly Parameter[]): unknown[] {
    const args = given.map((arg) => this.#copy(arg, 'given'))
    const wrong = (): never => {
      this.excused.add('types')
      throw new Refused('ARGUMENTS_INVALID')
    }
    if (args.slice(parameters.length).some((arg) => arg !== undefined)) wrong()
    if (parameters.slice(args.length).some(({ isOptional }) => !isOptional)) wrong()
    return parameters.map(({ accepts = () => true, convert, isOptional }, at) => {
      const arg = convert ? convert(args[at]) : args[at]
      return accepts(arg) ? arg : isOptional && (arg ?? null) === null ? undefined : wrong()
    })
  }

  #copy(value: unknown, use: Use): unknown {
    try {
      const copy = copyOf(value, use)
      if (shown(copy) !== shown(value)) this.excused.add('copies')
      return copy
    } catch (error) {
      this.excused.add('values')
      throw error
    }
  }

  #errorOf(error: unknown): Seen['outcome'] {
    if (error instanceof Refused) return { code: error.code }
    if (error instanceof Refusal) return { code: error.code, message: error.message }
    this.excused.add('errors')
    // The generated code throws no other errors itself, and the messages of built-in errors differ
    // between engines, so they are not compared.
    const isOwn = error instanceof Error && error.message === 'too far'
    return { code: 'METHOD_THREW', ...(isOwn && { message: error.message }) }
  }

  #state(): State {
    return {
      ...this.#leftover,
      ...this.#instance,
      ...this.#loaded.Class.readPrivates(this.#instance)
    }
  }

  #write(state: State): void {
    const [instance, entries] = [this.#instance, Object.entries(state)]
    for (const name of Object.keys(instance)) delete instance[name]
    Object.assign(instance, Object.fromEntries(entries.filter(([name]) => !name.startsWith('#'))))
    this.#leftover = Object.fromEntries(entries.filter(([name]) => name.startsWith('#')))
    this.#loaded.Class.writePrivates(instance, state)
  }

  #load(version: Version): Loaded {
    const privates = version.fields.map(nameOf).filter((name) => name.startsWith('#'))
    const source = stripTypeScriptTypes(`${version.head}
      class Generated extends Base {
        ${version.members}
        static readPrivates(it) { return { ${privates.map((name) => `'${name}': it.${name}`).join()} } }
        static writePrivates(it, state) { ${privates.map((name) => `it.${name} = state['${name}']`).join(';')} }
        static resetModule() { const hadChanged = calls > 0; calls = 0; return hadChanged }
      }`)
    const log = (...parts: string[]) =>
      this.#effects.end ?? this.#effects.logs.push(parts.join(' '))
    const load = new Function(
      'comet',
      'Refusal',
      'console',
      `'use strict'; ${source}; return Generated`
    )
    return { version, Class: load(this.#comet(), Refusal, { log }) }
  }

  #comet() {
    /**
     * Copies what is sent. An invalid value fails the call, even if the method catches the error.
     */
    const sent = (value: unknown): unknown => {
      try {
        return this.#copy(value, 'made')
      } catch (error) {
        this.#effects.end ??= { error }
        throw error
      }
    }
    const take = (...args: unknown[]) => {
      const copies = args.map(sent)
      this.#effects.messages.push(
        [0, 1].map((at) => (copies[at] === undefined ? 'none' : copies[at]))
      )
    }
    return {
      send: () => ({ take }),
      webhook: (_: string, { body }: State) => void this.#effects.webhooks.push(sent(body)),
      rows: {
        put: (key: string, value: unknown) => void this.#rows.set(key, this.#copy(value, 'made')),
        get: (key: string) => copyOf(this.#rows.get(key), 'made'),
        delete: (key: string) => void this.#rows.delete(key)
      }
    }
  }
}

/**
 * Calls `act`, and waits for all promises. Returns the reasons of the unhandled rejections, which
 * the test runner must not see.
 */
async function rejectionsOf(act: () => void): Promise<unknown[]> {
  const reasons: unknown[] = []
  const note = (reason: unknown) => void reasons.push(reason)
  const others = process.listeners('unhandledRejection')
  process.removeAllListeners('unhandledRejection').on('unhandledRejection', note)
  try {
    act()
    await setImmediate()
    return reasons
  } finally {
    process.off('unhandledRejection', note)
    for (const other of others) process.on('unhandledRejection', other)
  }
}
