// The code ("programs") of simulated objects, as plain functions that sandbox.ts runs. Each program
// has a few handlers, which exercise something that a node could easily get wrong. An object's
// source only names its program:
//
//   {"program":"counter"}      its onGet adds one to `this.count` and to `local.gets`

import type { RowTransaction } from '@halley/class-model'
import {
  decodeValue,
  encodeValue,
  type NodeId,
  parseStub,
  REPLICAS,
  type Send,
  type Tick,
  type Value
} from '@halley/model'
import type { Effect, Input } from '@halley/node/cores'
import { EPOCH_MS } from './clock.ts'
import { diaryHandlers } from './diary.ts'

/** What a node hands to the sandbox, and what it gets back. */
export type Invocation = Extract<Effect, { type: 'sandbox.invoke' }>['invocation']
export type Resumption = Extract<Effect, { type: 'sandbox.resume' }>['resumption']
export type LaterInvocation = NonNullable<
  Extract<Effect, { type: 'sandbox.invoke' }>['laterInvocations']
>[number]
export type LaterOutcome = Extract<Effect, { type: 'sandbox.accepted' }>['outcome']
export type Outcome = Extract<Input, { type: 'sandbox.finished' }>['outcome']

/** The properties of an object, as its handlers see them. */
export type Properties = Readonly<Record<string, Value>>

export type CallResult = Resumption['results'][number]
export type HandlerCall = Extract<Outcome, { chain: string }>['calls'][number]

interface Event {
  readonly key: string
  readonly caller: Invocation['caller']
  readonly payload: Value | undefined
  /** The answers that the handler has received so far, in the order of its calls. */
  readonly results: readonly CallResult[]
  readonly state: Properties
  readonly local: Properties
  /** Undefined unless the object is ordered. */
  readonly rows: RowTransaction | undefined
  readonly incoming: Properties
  /** The states of a merge's versions. */
  readonly siblings: readonly Properties[]
  /**
   * Those of the `siblings` that belong to a rival: an object that was created independently under
   * the same key, and has lost.
   */
  readonly rivals: readonly Properties[]
  /** The node's wall clock. */
  readonly now: number
  /** Differs from run to run. */
  readonly seed: () => string
  /** The timer, in a timer event. */
  readonly timer: Tick | undefined
  /** The nodes from which `selectReplicas` chooses. */
  readonly neighbors: readonly NodeId[]
}

/** The result of a handler. What it does not mention stays as it was. */
interface Result {
  /** Later replies to earlier callers. */
  readonly replies?: Extract<Outcome, { stateChanged: boolean }>['replies']
  readonly decision?: 'keep' | 'refuse'
  readonly state?: Properties
  readonly local?: Properties
  readonly reply?: Value
  readonly deleteSelf?: boolean
  readonly timers?: Timers
  readonly sends?: readonly Send[]
  readonly fails?: string
  /**
   * A call to the network. The handler waits for the answer, so the rest of the result is ignored.
   */
  readonly asks?: Omit<HandlerCall, 'id'>
  /** Whether an operator has signed the code. */
  readonly signed?: boolean
}

type Timers = Extract<Outcome, { stateChanged: boolean }>['timers']

export type Handlers = Readonly<Record<string, (event: Event) => Result>>

/** An update overwrites the state. */
const REGISTER: Handlers = { onUpdate: ({ incoming }) => ({ state: incoming }) }

export const PROGRAMS: Readonly<Record<string, Handlers>> = {
  register: REGISTER,
  /** Its onGet changes nothing, so it can be watched. */
  view: { ...REGISTER, onGet: ({ state }) => ({ reply: state }) },
  /** Counts its gets in replicated and in replica-local state. */
  counter: {
    ...REGISTER,
    onGet: ({ state, local }) => {
      const [count, gets] = [number(state.count) + 1, number(local.gets) + 1]
      return { state: { ...state, count }, local: { gets }, reply: { ...state, count, gets } }
    }
  },
  /** A greeting: each replica counts its own gets. */
  greeting: {
    ...REGISTER,
    onGet: ({ state, local }) => {
      const gets = number(local.gets) + 1
      return { local: { gets }, reply: { ...state, gets } }
    }
  },
  /** A put adds its items to those that are there. */
  set: { onUpdate: ({ state, incoming }) => ({ state: union([state, incoming]) }) },
  /** A set that merges its concurrent versions: Dynamo's shopping cart. */
  cart: {
    onUpdate: ({ state, incoming }) => ({ state: union([state, incoming]) }),
    onMerge: ({ siblings }) => ({ state: union(siblings) })
  },
  /**
   * A cart that counts in `runs` how often each call has changed it. `last` is the call that made
   * the version.
   */
  ledger: {
    onPut: ({ state }) => ({ state: recordRun(state, texts(state.items)[0]) }),
    onUpdate: ({ state, incoming }) => ({
      state: recordRun(union([state, incoming]), texts(incoming.items)[0])
    }),
    onGet: ({ state, payload }) =>
      payload === undefined
        ? { reply: state }
        : { state: recordRun(state, String(payload)), reply: state },
    onMerge: ({ siblings }) => {
      const runs = siblings
        .flatMap((state) => Object.entries(runsIn(state)))
        .sort(([, a], [, b]) => a - b)
      return { state: { ...union(siblings), runs: Object.fromEntries(runs), last: null } }
    }
  },
  /** Refuses to be created. */
  shy: { onPut: () => ({ decision: 'refuse' }) },
  /** Refuses to be changed. */
  stubborn: { onUpdate: () => ({ decision: 'refuse' }) },
  /** Refuses to be deleted, unless the request carries the password. */
  veto: {
    ...REGISTER,
    onDelete: ({ payload }) => ({ decision: payload === PASSWORD ? 'keep' : 'refuse' })
  },
  /** A counter that sends a lookup before it counts. */
  slow: {
    ...REGISTER,
    onGet: ({ key, results, state }) =>
      results.length === 0
        ? { asks: { type: 'lookup', key } }
        : { state: { ...state, count: number(state.count) + 1 }, reply: state }
  },
  /** Each replica counts its own gets. A get asks all replicas, and answers with the sum. */
  census: {
    ...REGISTER,
    onGet: ({ key, caller, results: [found, gathered], state, local }) => {
      const gets = number(local.gets) + 1
      if (caller.object === key) return { local: { gets }, reply: gets }
      if (found === undefined) return { asks: { type: 'lookup', key } }
      if (gathered === undefined) return { asks: { type: 'get', key, nodes: nodesOf(found) } }
      return { local: { gets }, reply: { ...state, gets: gets + sumOf(gathered) } }
    }
  },
  /** Tries to copy itself to another key, which is forbidden. */
  worm: {
    ...REGISTER,
    onGet: ({ key, results: [refused], state }) =>
      refused === undefined
        ? { asks: { type: 'put', key: `${key}'`, value: encodeValue(state) } }
        : { reply: state }
  },
  /**
   * Signed by an operator, so it may read and delete another object. That object does not exist.
   */
  reader: {
    ...REGISTER,
    onGet: ({ results: [found, gone], state }) => {
      if (found === undefined) return { asks: { type: 'get', key: 'elsewhere' }, signed: true }
      const payload = encodeValue(PASSWORD)
      return gone === undefined
        ? { asks: { type: 'delete', key: 'elsewhere', payload }, signed: true }
        : { reply: state }
    }
  },
  /** Every get fails. */
  failing: { ...REGISTER, onGet: () => ({ fails: 'HANDLER_THREW' }) },
  /**
   * A cart with two timers: one of the object (`beat`), and one of each replica (`pulse`). `ticks`
   * and `local.ticks` hold the due times of the timer events that have run. Both timers stop after
   * BEATS events of the object.
   */
  clock: {
    onPut: () => ({
      timers: [
        { type: 'set', name: 'beat', every: BEAT_MS, on: 'primary' },
        { type: 'set', name: 'pulse', after: 1_500, every: BEAT_MS, on: 'replica' }
      ]
    }),
    onUpdate: ({ state, incoming }) => ({ state: union([state, incoming]) }),
    onMerge: ({ siblings }) => ({
      state: {
        ...union(siblings),
        ticks: sorted(siblings.flatMap((state) => numbers(state.ticks)))
      }
    }),
    onTimer: ({ state, local, timer }) => {
      const { due, on } = timer as Tick
      if (on === 'replica')
        return { local: { ticks: [...numbers(local.ticks), due].slice(-2 * BEATS) } }
      const ticks = sorted([...numbers(state.ticks), due])
      const stop: Timers = ['beat', 'pulse'].map((name) => ({ type: 'clear', name }))
      return { state: { ...state, ticks }, ...(ticks.length >= BEATS && { timers: stop }) }
    }
  },
  /**
   * A cart with copies at other nodes. Its `selectReplicas` chooses the nodes after its homes. A
   * get puts copies on further nodes, which the next choice drops again.
   */
  spreader: {
    onUpdate: ({ state, incoming }) => ({ state: union([state, incoming]) }),
    onMerge: ({ siblings }) => ({ state: union(siblings) }),
    onGet: ({ key, results: [found, given], state }) => {
      if (found === undefined) return { asks: { type: 'lookup', key } }
      if (given === undefined) return { asks: { type: 'put', key, nodes: nodesOf(found, 1, 6) } }
      return { reply: state }
    },
    selectReplicas: ({ neighbors }) => ({ reply: [...neighbors.slice(1, 5)] })
  },
  /** Replicates as in Comet: a timer puts the object to all nodes near its key. */
  mirror: {
    onTimer: ({ key, results: [found, given] }) => {
      if (found === undefined) return { asks: { type: 'lookup', key } }
      return given === undefined
        ? { asks: { type: 'put', key, nodes: nodesOf(found, 0, REPLICAS) } }
        : {}
    }
  },
  /** Its ticks and gets change nothing. */
  idle: {
    ...REGISTER,
    onGet: ({ state }) => ({ reply: state }),
    onTimer: (event) => tickOf(event, {})
  },
  /** Counts its ticks. */
  busy: {
    ...REGISTER,
    onTimer: (event) =>
      tickOf(event, { state: { ...event.state, ticks: number(event.state.ticks) + 1 } })
  },
  /** Its ticks change nothing, and its merge lists the tags of all versions. */
  merging: {
    ...REGISTER,
    onTimer: (event) => tickOf(event, {}),
    onMerge: ({ siblings }) => ({
      state: {
        items: [
          ...new Set(siblings.flatMap(({ tag, items }) => texts(items ?? [tag ?? ''])))
        ].sort()
      }
    })
  },
  /**
   * A cart that sets a timer when it is created. `own` has the names of the timers that no rival
   * has set.
   */
  lease: {
    onPut: ({ state }) => {
      const own = texts(state.items)
      const timers = own.map(
        (name) => ({ type: 'set', name, after: LEASE_MS, on: 'primary' }) as const
      )
      return { state: { ...state, own }, timers }
    },
    onUpdate: ({ state, incoming }) => ({ state: union([state, incoming]) }),
    onMerge: ({ siblings, rivals }) => {
      const own = siblings.flatMap((state) => (rivals.includes(state) ? [] : texts(state.own)))
      return { state: { ...union(siblings), own: [...new Set(own)].sort() } }
    }
  },
  /**
   * Notes how it changes its timers, its lifetime and its quorum. A deploy brings the second
   * release.
   */
  diary: diaryHandlers(1),
  'fixed-diary': diaryHandlers(2),
  /** Counts its ticks for ever. */
  metronome: { onTimer: ({ state }) => ({ state: { ticks: number(state.ticks) + 1 } }) },
  /** Ticks for ever, and changes nothing. */
  sentry: { onTimer: () => ({}) },
  /** Its first tick fails, and is retried for ever. */
  broken: { onTimer: () => ({ fails: 'HANDLER_THREW' }) },
  /** Only dry runs bring this code. */
  rehearsed: {},
  /** Chooses all nodes near its key. */
  chooser: { selectReplicas: ({ neighbors }) => ({ reply: [...neighbors] }) },
  /** Deletes itself when it is read. */
  once: { ...REGISTER, onGet: ({ state }) => ({ deleteSelf: true, reply: state }) }
}

export type Program = keyof typeof PROGRAMS & string

/** The password with which `veto` can be deleted. */
export const PASSWORD = 'open'

/**
 * Programs that add what is put to what is there. A put discards others only if it resolves a
 * conflict.
 */
export const COLLECTING: ReadonlySet<Program> = new Set([
  'set',
  'cart',
  'clock',
  'spreader',
  'ledger',
  'lease',
  'diary'
])

/** Programs that merge their concurrent versions. */
export const MERGING: ReadonlySet<Program> = new Set([
  'cart',
  'clock',
  'spreader',
  'ledger',
  'lease',
  'merging'
])

/**
 * Programs whose default timer ticks while clients use them, and whose state any update overwrites
 * (check/bystanders.ts).
 */
export const TICKING: ReadonlySet<Program> = new Set(['idle', 'busy', 'merging'])

/** Programs whose onGet changes the object or its `local`, so that they cannot be watched. */
export const CHANGED_BY_GETS: ReadonlySet<Program> = new Set([
  'counter',
  'greeting',
  'slow',
  'census',
  'once'
])

export const REHEARSED: Program = 'rehearsed'

export const DIARY: Program = 'diary'
export const FIXED_DIARY: Program = 'fixed-diary'

/** The timers of the TICKING programs stop at this time, so that the run comes to rest. */
const LAST_TICK_AT = EPOCH_MS + 45_000

/** Longer than a run. */
const LEASE_MS = 1_200_000

/** Timer events of a `clock`, and milliseconds between two of them. */
export const BEATS = 8
const BEAT_MS = 3_000

/** Programs that have a probability of their own, or that only measurements and tests use. */
const SPECIAL: ReadonlySet<Program> = new Set([
  'clock',
  'spreader',
  'mirror',
  'chooser',
  'ledger',
  'lease',
  'metronome',
  'sentry',
  'broken',
  'view',
  REHEARSED,
  DIARY,
  FIXED_DIARY,
  ...TICKING
])

/** Programs that are drawn with equal probability. */
export const PROGRAM_NAMES: readonly Program[] = Object.keys(PROGRAMS).filter(
  (name) => !SPECIAL.has(name)
)

/** The source that names a program. */
export function sourceOf(program: Program): string {
  return JSON.stringify({ program })
}

/** The program of the only class. */
export const CLASS = 'list-class'

/** The program that a source names. */
export function programOf(source: string): string {
  if (parseStub(source) !== undefined) return CLASS
  try {
    return source.startsWith('{') ? String(JSON.parse(source).program) : 'unknown'
  } catch {
    return 'unknown'
  }
}

/**
 * The result of a tick of a TICKING program. One tick in four fails, but only if it runs within a
 * second of its due time. So its retry, which comes later, succeeds.
 */
function tickOf({ timer, now }: Event, result: Result): Result {
  const { name, due } = timer as Tick
  if (due >= LAST_TICK_AT) return { timers: [{ type: 'clear', name }] }
  const fails = Math.floor(due / 1_000) % 4 === 0 && now < due + 1_000
  return fails ? { fails: 'HANDLER_THREW' } : result
}

function nodesOf(result: CallResult, from = 0, to = 3): readonly NodeId[] {
  return result.ok && 'nodes' in result.answer ? result.answer.nodes.slice(from, to) : []
}

function sumOf(result: CallResult): number {
  if (!result.ok || !('answers' in result.answer)) return 0
  const counts = result.answer.answers.map((answer) =>
    'value' in answer ? decodeValue(answer.value) : 0
  )
  return counts.reduce<number>((sum, count) => sum + number(count), 0)
}

// The items are sorted, so that two nodes that unite the same states get equal results.
function union(states: readonly Properties[]): Properties {
  const items = [...new Set(states.flatMap((state) => texts(state.items)))].sort()
  return { ...states[0], items }
}

/** How often each call has changed a ledger. */
export function runsIn(state: Properties): Readonly<Record<string, number>> {
  return (state.runs ?? {}) as Record<string, number>
}

function recordRun(state: Properties, call = ''): Properties {
  const runs = runsIn(state)
  return { ...state, runs: { ...runs, [call]: (runs[call] ?? 0) + 1 }, last: call }
}

function sorted(numbers: readonly number[]): number[] {
  return [...new Set(numbers)].sort((a, b) => a - b)
}

function numbers(value: Value | undefined): number[] {
  return Array.isArray(value) ? value.map(Number) : []
}

function number(value: Value | undefined): number {
  return typeof value === 'number' ? value : 0
}

function texts(value: Value | undefined): string[] {
  return Array.isArray(value) ? value.map(String) : []
}
