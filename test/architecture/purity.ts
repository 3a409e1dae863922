// Checks which code may read clocks, draw random numbers, and do I/O.
//
// 1. Pure packages do none of this. Their results depend on their inputs alone, so the simulator
//    can run them with any time, any randomness and any order of events. This also holds for the
//    simulator itself, except for its command line.
// 2. Of the other packages, only packages/dht/clock reads clocks. Elsewhere it is easy to measure
//    an interval with the wall clock, and then to wait for hours if that clock is set back. Tests,
//    examples and benchmarks are exempt.
import { isProperty } from './imports.ts'
import { type Complaint, isPure, type Source } from './packages.ts'

const EFFECT = 'emit an effect, whose outcome comes back as an input'
const TIME = 'take the time as an argument, `now` of the input'
const TIMER = 'return a deadline, at which the driver wakes the core'
const CHANCE = 'draw from the seeded stream in the input'
const ORDER = 'compare with < and >, which is the same on every machine'

/** Forbidden global names, each with what to do instead. */
const BANNED: Readonly<Record<string, string>> = {
  async: EFFECT,
  await: EFFECT,
  Promise: EFFECT,
  fetch: EFFECT,
  console: EFFECT,
  process: 'take the setting as an option',
  globalThis: 'take what is needed as an argument',
  Date: TIME,
  performance: TIME,
  Temporal: TIME,
  setTimeout: TIMER,
  setInterval: TIMER,
  setImmediate: TIMER,
  clearTimeout: TIMER,
  clearInterval: TIMER,
  queueMicrotask: TIMER,
  crypto: CHANCE,
  Intl: ORDER,
  WeakRef: 'keep a bounded collection: garbage collection has no schedule',
  FinalizationRegistry: 'keep a bounded collection: garbage collection has no schedule',
  Atomics: 'share nothing',
  SharedArrayBuffer: 'share nothing'
}

/** Forbidden properties. */
const BANNED_PROPERTIES: Readonly<Record<string, string>> = {
  'Math.random': CHANCE,
  localeCompare: ORDER,
  toLocaleString: ORDER
}

/** Modules of Node that may be imported, with the names that may be taken from them. */
const MODULES: Readonly<Record<string, readonly string[] | 'all'>> = {
  'node:assert': 'all',
  'node:assert/strict': 'all',
  'node:crypto': ['createHash', 'hash'],
  'node:zlib': ['crc32']
}

/** The command line of the simulator. */
const STARTERS = /^packages\/measuring\/simulator\/src\/(main\.ts|cli\/.*)$/

/**
 * The codecs of values and of index keys convert dates. They may name the type, but not read the
 * clock with it.
 */
const CODECS = /^packages\/(dht\/model\/src\/values|ordered\/class-model\/src\/indexes)\//

export function checkPurity(sources: readonly Source[]): Complaint[] {
  const held = sources.filter(({ isTest, path }) => isPure(path) && !isTest && !STARTERS.test(path))
  return held.flatMap((source) => [...words(source), ...modules(source)])
}

function words({ path, tokens }: Source): Complaint[] {
  return tokens.flatMap(({ kind, text, line }, at) => {
    if (kind !== 'word') return []
    if (text === 'Date' && CODECS.test(path) && !isDateOfNow(tokens, at)) return []
    const isMember = tokens[at - 1]?.text === '.' || tokens[at - 1]?.text === '?.'
    const member = isMember ? `${tokens[at - 2]?.text}.${text}` : ''
    const instead = isMember
      ? (lookUp(BANNED_PROPERTIES, member) ?? lookUp(BANNED_PROPERTIES, text))
      : isProperty(tokens, at)
        ? undefined
        : lookUp(BANNED, text)
    return instead === undefined
      ? []
      : [complain(path, line, `'${member || text}' in a pure package`, instead)]
  })
}

/** Whether the token begins `Date.now`, or a `new Date` without arguments. */
function isDateOfNow(tokens: Source['tokens'], at: number): boolean {
  const [before, text, next, after] = [-1, 0, 1, 2].map((step) => tokens[at + step]?.text)
  if (text !== 'Date') return false
  return (next === '.' && after === 'now') || (before === 'new' && (next !== '(' || after === ')'))
}

/** Ignores inherited entries, because a source may contain the word `constructor`. */
function lookUp(table: Readonly<Record<string, string>>, name: string): string | undefined {
  return Object.hasOwn(table, name) ? table[name] : undefined
}

function modules({ path, imports }: Source): Complaint[] {
  return imports.flatMap(({ specifier, line, names }) => {
    if (!specifier.startsWith('node:')) return []
    const allowed = Object.hasOwn(MODULES, specifier) ? MODULES[specifier]! : []
    if (allowed === 'all' || (names.length > 0 && names.every((name) => allowed.includes(name))))
      return []
    const what = allowed.length > 0 ? `take only { ${allowed.join(', ')} } from it` : EFFECT
    return [complain(path, line, `imports { ${names.join(', ')} } from '${specifier}'`, what)]
  })
}

function complain(path: string, line: number, found: string, instead: string): Complaint {
  return { path, line, rule: 'purity', found, instead }
}

/** Folders that may read clocks. The servers use only the public API, which has no clock. */
const FREE = new Set([
  'packages/dht/clock',
  'packages/applications/servers',
  'examples',
  'benchmarks'
])
const CLOCK = "use wallMs() for a time of day and steadyMs() for an interval, from '@halley/clock'"

/** Only packages/dht/clock reads clocks. `new Date(ms)` does not read one. */
export function checkClocks(sources: readonly Source[]): Complaint[] {
  const held = sources.filter(({ home, isTest }) => !isTest && !home.pure && !FREE.has(home.folder))
  return held.flatMap(({ path, tokens }) =>
    tokens.flatMap(({ kind, text, line }, at) => {
      if (kind !== 'word' || (text !== 'hrtime' && isProperty(tokens, at))) return []
      const isOther = text === 'performance' || text === 'hrtime' || text === 'Temporal'
      if (!isDateOfNow(tokens, at) && !isOther) return []
      return [{ path, line, rule: 'clocks', found: `'${text}' reads a clock`, instead: CLOCK }]
    })
  )
}
