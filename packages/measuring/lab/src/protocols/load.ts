// Finds the protocol that an experiment names: a built-in one, or the default export of a user's
// file.
//
// The file and its imports are compiled into one function, which is called again for each run. So
// no run sees the variables of another, and `halley-dht/lab` is always the running lab, wherever
// the file is. The function's arguments shadow the globals that would make a run irreproducible.
// That catches mistakes; it is not a sandbox.
import { createRequire, SourceMap } from 'node:module'
import { basename } from 'node:path'
import { compileFunction, createContext, Script } from 'node:vm'
import { brief } from '../overlay/ids.ts'
import { GEOMETRIES } from '../overlay/space.ts'
import * as api from './api.ts'
import { compiledProtocol } from './compile.ts'
import type { Parameter, Parameters } from './parameters.ts'

const { Peer } = api
const BUILT_IN = new Map<string, typeof Peer>(
  [api.Kademlia, api.KadDht, api.Pastry, api.Chord, api.Ring].map((protocol) => [
    protocol.family,
    protocol
  ])
)

/** The file name in the stack traces of a protocol. */
const COMPILED = 'halley-protocol'
/** How long loading, or a few events, may take. */
export const HANG_MS = 10_000

export interface LoadedProtocol {
  readonly protocol: typeof Peer
  /** The parameters that it declares, with their defaults. */
  readonly declared: Parameters
  /**
   * Runs code of the protocol.
   * @param now the simulated time
   * @throws an error that says where the protocol has failed
   */
  guard(work: () => void, now?: () => number, hangMs?: number): void
}

/**
 * @param name the name of a built-in protocol, or the absolute path of a file
 * @throws an error that names the file
 */
export function findProtocol(name: string, given: Parameters = {}): LoadedProtocol {
  const builtIn = BUILT_IN.get(name)
  if (builtIn !== undefined) return { protocol: builtIn, declared: {}, guard: (work) => work() }
  const { code, map } = compiledProtocol(name)
  const guard = guardOf(name, map)
  const declared: Record<string, Parameter> = {}
  let protocol = Peer
  guard(() => {
    const module = { exports: {} as { default?: unknown } }
    const globals = {
      module,
      require: requireFor(name, declarer(declared, given)),
      ...SHADOWED_GLOBALS
    }
    compileFunction(`'use strict';${code}`, Object.keys(globals), { filename: COMPILED })(
      ...Object.values(globals)
    )
    protocol = checkProtocol(module.exports.default)
  })
  return { protocol, declared, guard }
}

/** The methods of a protocol that the lab calls in only one kind of routing. */
const RULES = { iterative: ['prefer', 'answer', 'accept'], recursive: ['nextHop'] } as const

/**
 * A warning if a protocol changes only the rules of a kind of routing that its lookups have not
 * used.
 */
export function idleRules(protocol: typeof Peer, used: ReadonlySet<string>): string | undefined {
  const base = BUILT_IN.get(protocol.family) ?? Peer
  const changed = (mode: keyof typeof RULES) =>
    RULES[mode].filter((name) => protocol.prototype[name] !== base.prototype[name])
  const [mode, other] = used.has('iterative')
    ? (['iterative', 'recursive'] as const)
    : (['recursive', 'iterative'] as const)
  if (used.size !== 1 || changed(mode).length > 0 || changed(other).length === 0) return undefined
  const names = changed(other).map((name) => `${name}()`)
  return `The protocol overrides ${names.join(', ')}, which the lab calls only in ${other} lookups, but those of the workload were ${mode}: set overlay.routing: ${other}.`
}

/**
 * Node.js can put a time limit only on a script, so the protocol is called from this script. The
 * limit applies to everything that the script calls.
 */
const CALL = new Script('work()')

function guardOf(path: string, map: string): LoadedProtocol['guard'] {
  const context = createContext({})
  return (work, now, hangMs = HANG_MS) => {
    try {
      context.work = work
      CALL.runInContext(context, { timeout: hangMs, displayErrors: false })
    } catch (error) {
      const when =
        now === undefined ? '' : ` (at ${(now() / 1_000).toFixed(1)} s of simulated time)`
      const {
        code,
        message = `${brief(error)} was thrown`,
        stack = ''
      } = Object(error) as Partial<NodeJS.ErrnoException>
      const why =
        code === 'ERR_SCRIPT_EXECUTION_TIMEOUT'
          ? `it has not returned for ${hangMs / 1_000} s: is there an endless loop, or was the process paused?`
          : message
      throw new Error(`${placeOf(stack, map) ?? basename(path)}: ${why}${when}`, { cause: error })
    }
  }
}

/** The innermost line of the user's file in a stack trace. */
function placeOf(stack: string, map: string): string | undefined {
  const [, line, column] = new RegExp(`${COMPILED}:(\\d+):(\\d+)`).exec(stack) ?? []
  if (line === undefined) return undefined
  const origin = new SourceMap(JSON.parse(map)).findOrigin(Number(line), Number(column))
  return 'fileName' in origin ? `${origin.fileName}:${origin.lineNumber}` : undefined
}

const NAME = /^[A-Za-z][A-Za-z0-9_]*$/

/**
 * Makes the function `parameters` for one run: it notes the defaults in `declared`, and returns the
 * experiment's values.
 */
function declarer(declared: Record<string, Parameter>, given: Parameters) {
  return (defaults: Parameters): Parameters => {
    const values = Object.entries(defaults).map(([name, value]) => {
      if (!NAME.test(name) || !['number', 'boolean', 'string'].includes(typeof value))
        throw new TypeError(
          `the parameter ${name} needs a name of letters and digits, and a number, boolean or text`
        )
      declared[name] = value
      return [name, Object.hasOwn(given, name) ? given[name] : value]
    })
    return Object.freeze(Object.fromEntries(values))
  }
}

function checkProtocol(exported: unknown): typeof Peer {
  if (typeof exported !== 'function' || !(exported === Peer || exported.prototype instanceof Peer))
    throw new TypeError(
      `its default export is ${brief(exported)}; write: export default class extends Kademlia { … }, or Chord, Pastry, KadDht, Ring or Peer`
    )
  const protocol = exported as typeof Peer
  const { space, nodeMetrics, lookupMetrics } = protocol
  if (typeof space !== 'function' && !Object.hasOwn(GEOMETRIES, space))
    throw new TypeError(
      `space is ${brief(space)}; allowed: ${Object.keys(GEOMETRIES).join(', ')}, or a function (key, id) => distance`
    )
  for (const [name, metric] of [...Object.entries(nodeMetrics), ...Object.entries(lookupMetrics)]) {
    if (!NAME.test(name) || typeof metric !== 'function')
      throw new TypeError(`the metric ${name} needs a name of letters and digits, and a function`)
    if (Object.hasOwn(nodeMetrics, name) && Object.hasOwn(lookupMetrics, name))
      throw new TypeError(`the metric ${name} is one of both nodes and lookups`)
  }
  checkMethods(protocol)
  return protocol
}

/** Refuses methods that would never be called, or not in simulated time. */
function checkMethods(protocol: typeof Peer): void {
  const methods = methodsOf(protocol.prototype)
  for (const [name] of methodsOf(Peer.prototype))
    if (name in protocol && !(name in Peer))
      throw new TypeError(`${name}() belongs to a node, not to the class: leave out \`static\``)
  for (const [name, method] of methods) {
    if (method?.constructor?.name === 'AsyncFunction')
      throw new TypeError(
        `${name}() is async, but time is simulated: use the callbacks of ask(), lookUp() and after()`
      )
    const [other] =
      methods.find(([one]) => one !== name && one.toLowerCase() === name.toLowerCase()) ?? []
    if (other !== undefined)
      throw new TypeError(`it has a method ${name}(); did you mean ${other}()?`)
  }
}

/** The methods along the prototype chain. The methods of subclasses come first. */
function methodsOf(prototype: object | null): [name: string, method: object | undefined][] {
  if (prototype === null) return []
  const own = Object.entries(Object.getOwnPropertyDescriptors(prototype))
  return [
    ...own.map(([name, { value }]): [string, object] => [name, value]),
    ...methodsOf(Object.getPrototypeOf(prototype))
  ]
}

const RANDOM = 'a seed would no longer determine the results; use this.random.next()'
const CLOCK = 'time is simulated; use this.now'
const TIMER = 'time is simulated; use this.after() or this.every()'
const OUTSIDE =
  "the results would depend on data that they do not contain; import it as JSON: import data from './data.json' with { type: 'json' }"

/** Modules of Node.js, without `node:` and a subpath. */
const REFUSED_MODULES: Readonly<Record<string, string>> = {
  perf_hooks: CLOCK,
  timers: TIMER,
  ...Object.fromEntries(
    'fs child_process worker_threads module sqlite net tls dgram dns http https http2'
      .split(' ')
      .map((name) => [name, OUTSIDE])
  )
}
const REFUSED_OF_PROCESS: Readonly<Record<string, string>> = {
  'process.hrtime': CLOCK,
  'process.uptime': CLOCK,
  'process.cpuUsage': CLOCK,
  'process.nextTick': TIMER,
  'process.getBuiltinModule': OUTSIDE
}

/** Stands in for a function, class or object, and throws when it is used. */
function refusal(name: string, why: string): unknown {
  const refuse = (): never => {
    throw new Error(`a protocol cannot use ${name}: ${why}`)
  }
  // biome-ignore lint/complexity/useArrowFunction: `new` needs a target that is a constructor
  return new Proxy(function () {}, { get: refuse, apply: refuse, construct: refuse })
}

const SHADOWED_GLOBALS: Record<string, unknown> = {
  Math: Object.freeze({
    ...Object.fromEntries(
      Object.getOwnPropertyNames(Math).map((name) => [name, Math[name as keyof Math]])
    ),
    random: refusal('Math.random()', RANDOM)
  }),
  crypto: refusal('crypto', RANDOM),
  fetch: refusal('fetch()', OUTSIDE),
  process: new Proxy(process, {
    get: (target, key) => {
      const name = `process.${String(key)}`
      const why = REFUSED_OF_PROCESS[name]
      return why === undefined ? Reflect.get(target, key) : refusal(name, why)
    }
  }),
  Date: refusal('Date', CLOCK),
  performance: refusal('performance', CLOCK),
  ...Object.fromEntries(
    ['setTimeout', 'setInterval', 'setImmediate', 'queueMicrotask', 'Promise'].map((name) => [
      name,
      refusal(name, TIMER)
    ])
  )
}

function requireFor(path: string, parameters: unknown) {
  const fallback = createRequire(path)
  // Reading an export that does not exist throws. It would otherwise be undefined, and fail far
  // from its cause.
  const missing = new Proxy(api, {
    get: (_, name) => {
      throw new TypeError(
        `halley-dht/lab has no ${String(name)} for protocols; it has ${Object.keys(api).join(', ')}`
      )
    }
  })
  const lab = Object.setPrototypeOf({ ...api, parameters, __esModule: true }, missing)
  return (name: string): unknown => {
    if (name === 'halley-dht/lab') return lab
    const bare = name.replace(/^node:|\/.*/g, '')
    if (Object.hasOwn(REFUSED_MODULES, bare))
      throw new Error(`a protocol cannot use ${name}: ${REFUSED_MODULES[bare]}`)
    if (bare === 'process') return SHADOWED_GLOBALS.process
    const module = fallback(name)
    if (bare !== 'crypto') return module
    const random = Object.keys(module).filter((one) =>
      /^(?:random|getRandom|generate|webcrypto)/.test(one)
    )
    return {
      ...module,
      ...Object.fromEntries(random.map((one) => [one, refusal(`${one}()`, RANDOM)]))
    }
  }
}
