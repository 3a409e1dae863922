// Turns the error of a command into the line that is printed: what failed, what to do instead if
// that is known, and the error code.
//
// The advice is for mistakes that people make with their first objects. Developers who know
// JavaScript from browsers or Node expect things that handlers lack. The advice names what handlers
// have instead.
import { isFromMethod } from '../gateway/classes.ts'
import { printableLine } from './print.ts'

export function explain(error: unknown, asJson: boolean): string {
  return asJson ? JSON.stringify({ error: describe(error) }) : sentence(error)
}

interface ErrorDescription {
  readonly code: string
  readonly message: string
  readonly advice?: string
}

function describe(error: unknown): ErrorDescription {
  const { code, details } = error as { code?: unknown; details?: object }
  const message = (error instanceof Error ? error.message : String(error)).replace(/\s*\n\s*/g, ' ')
  if (typeof code !== 'string') return { code: 'INTERNAL', message: `unexpected: ${message}` }
  const advice = ADVICE.find(
    ({ codes, pattern }) => codes.includes(code) && pattern.test(message)
  )?.advice
  return { ...details, code, message, ...(advice === undefined ? {} : { advice }) }
}

function sentence(error: unknown): string {
  if (process.env.HALLEY_DEBUG !== undefined && error instanceof Error) return String(error.stack)
  const { code, message, advice } = describe(error)
  return `halley: ${message}${placeOfThrow(error)}${advice === undefined ? '' : `; ${advice}`} (${code})`
}

/**
 * Where a method threw its error, as `, at FILE:LINE:COLUMN`. The message is the author's own, and
 * so lacks the position.
 */
function placeOfThrow(error: unknown): string {
  if (!isFromMethod(error)) return ''
  const { file, line, column } = (error as { details: Record<string, unknown> }).details
  return file === undefined || line === undefined
    ? ''
    : printableLine(`, at ${file}:${line}:${column}`)
}

interface Advice {
  readonly codes: readonly string[]
  /** Matches the message. */
  readonly pattern: RegExp
  /** A sentence without its full stop. */
  readonly advice: string
}

const THROWN = ['HANDLER_THREW', 'CODE_INVALID']
const VALUES = ['VALUE_INVALID', 'CODE_INVALID']
const NO_IMPORTS = "write `import … from '…'` at the top of the file, so that it is bundled"

/** For exceptions of handlers. */
const thrown = (pattern: RegExp, advice: string): Advice => ({ codes: THROWN, pattern, advice })

/** For globals that handlers lack. */
const missing = (names: string, advice: string): Advice =>
  thrown(new RegExp(`ReferenceError: '(?:${names})' is not defined`), advice)

/** For code that does not load. */
const unloadable = (pattern: RegExp, advice: string): Advice => ({
  codes: ['CODE_INVALID'],
  pattern,
  advice
})

/** For values that cannot be stored. */
const unstorable = (pattern: RegExp, advice: string): Advice => ({ codes: VALUES, pattern, advice })

const ADVICE: readonly Advice[] = [
  missing(
    'setTimeout|setInterval|setImmediate',
    "use comet.setTimer('name', { after: '10s' }), which runs onTimer later, also after a restart. Only a workflow can wait (docs/build/workflows.md)"
  ),
  missing(
    'XMLHttpRequest|WebSocket|EventSource',
    'handlers can reach other objects with comet.get and comet.put, but nothing else on the network'
  ),
  missing('module|exports', 'write the object as an ES module: export default { … }'),
  missing('require', NO_IMPORTS),
  missing(
    'Buffer',
    'use Uint8Array for bytes, with its toBase64 and toHex, and TextEncoder for text'
  ),
  missing(
    'Intl|crypto',
    'only bundles have it; put or deploy the file again with this version of the command, or with readObject. A workflow has no Intl'
  ),
  missing(
    'localStorage|sessionStorage',
    'keep the state of the object in `this`, and that of one replica in `local`'
  ),
  missing(
    'process|global|window|document|navigator',
    'handlers have only JavaScript itself, `comet` and `local`, but nothing of Node or browsers'
  ),
  missing(
    "[^']+",
    'read properties of the object as this.NAME, and those of the replica as local.NAME'
  ),
  thrown(
    /TypeError: cannot (?:read|set) property '[^']*' of undefined/,
    'if that was `this`: arrow functions have no `this`, so write onGet() { … }'
  ),
  thrown(/could not load module/, NO_IMPORTS),
  thrown(/read the clock/, 'read the clock in onPut or onUpdate, and store the time in the object'),
  unloadable(
    /the default export must be a plain object/,
    'write export default class { … }, or export default { … } with data and functions'
  ),
  unloadable(/the code takes (?!.* of 1,048,576 bytes)/, 'raise --max-code'),
  unloadable(
    /unexpected character/i,
    'use straight quotes and the plain minus sign; word processors and phones replace them'
  ),
  {
    codes: ['PROMISE_PENDING'],
    pattern: /./,
    advice: 'a handler can only wait for promises of comet'
  },
  { codes: ['TOKEN_INVALID'], pattern: /./, advice: 'give one with --token or HALLEY_TOKEN' },
  unstorable(/an instance of Weak(?:Map|Set)/, 'store a Map or a Set instead'),
  unstorable(/is an invalid Date/, 'check what the Date was made of'),
  unstorable(/is a function/, 'functions can only be properties of the exported object itself'),
  unstorable(/is (?:-?Infinity|NaN)/, 'store null instead')
]
