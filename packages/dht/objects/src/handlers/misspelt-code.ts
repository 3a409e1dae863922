// Finds what new code has misspelt: the name of a handler, or an option of a call. Either would be
// ignored, so that `onget` would show the whole state. Stored code is never checked, because it has
// to keep running.
//
// The options are read from the text, so only those of an object literal are seen. The sandbox
// checks the others when the call runs (sandbox/src/guest/bootstrap/options.js).

import { editDistance, unknownName } from '@halley/basics/spelling'
import type { Failure } from '@halley/model'

export const HANDLER_NAMES = [
  'onPut',
  'onUpdate',
  'onGet',
  'onTimer',
  'onMerge',
  'onDelete',
  'onUpgrade',
  'onMessage',
  'onAnswer',
  'selectReplicas'
]

/** Includes the handlers of rooms, of classes that answer HTTP, and of owned keys. */
const RESERVED = [...HANDLER_NAMES, 'onJoin', 'onLeave', 'onRequest', 'onValidate']

export const REPLICATION_OPTIONS = ['n', 'r', 'w', 'lifetime', 'every']

/**
 * The calls whose options are checked. `owner` is the call's name in the error message. `position`
 * is the index of the argument with the options. A bundler may rename `comet` to `comet2`.
 */
const CALLS = [
  {
    owner: 'comet.setTimer()',
    start: /\bcomet\d*\.setTimer\(/g,
    position: 1,
    options: ['after', 'at', 'every', 'on']
  },
  {
    owner: 'comet.lookup()',
    start: /\bcomet\d*\.lookup\(/g,
    position: 1,
    options: ['unreachable']
  },
  {
    owner: 'broadcast()',
    start: /\bthis\.room\.broadcast\(/g,
    position: 2,
    options: ['to', 'except']
  },
  {
    owner: 'replication',
    start: /\bthis\.replication ?=(?= ?\{)/g,
    position: 0,
    options: REPLICATION_OPTIONS
  }
]

/** These bound the work, because the code may be a stranger's. */
const MAX_CALLS = 64
const CALL_CHARACTERS = 512

/**
 * A comment, a string, a word, or any other character. An open comment or string takes the rest.
 */
const TOKEN = /\/\/.*|\/\*[\s\S]*?(?:\*\/|$)|(['"`])(?:\\[\s\S]|(?!\1)[^\\])*\1?|[\w$]+|\S/g

/** Why new code is refused. @param methods the names of its methods */
export function misspeltCode(source: string, methods: readonly string[]): Failure | undefined {
  const message = methods.map(misspeltHandler).find(Boolean) ?? misspeltOption(source)
  return message === undefined ? undefined : { code: 'CODE_INVALID', message }
}

/**
 * A name is a misspelt handler if, apart from case and underscores, it has the handler's first
 * three letters and at most one typo. So `onGte` is one, but `onSet` is not. A name such as
 * `_onGet` is always a helper's.
 */
export function misspeltHandler(name: string): string | undefined {
  if (RESERVED.includes(name) || name.startsWith('_')) return undefined
  const typed = name.toLowerCase().replaceAll('_', '')
  const meant = RESERVED.find((handler) => {
    const lower = handler.toLowerCase()
    const isNear = typed.length <= lower.length + 1 && typed.startsWith(lower.slice(0, 3))
    return isNear && editDistance(typed, lower) <= 1
  })
  return (
    meant &&
    `${name.slice(0, 64)} is not a handler: write ${meant}, or give the method a less similar name`
  )
}

function misspeltOption(source: string): string | undefined {
  for (const { owner, start, position, options } of CALLS)
    for (const { 0: call, index } of source.matchAll(start).take(MAX_CALLS)) {
      if (isQuotedOrComment(source, index)) continue
      const rest = source.slice(index + call.length, index + call.length + CALL_CHARACTERS)
      const unknown = keysOfArgument(rest, position).find((key) => !options.includes(key))
      if (unknown !== undefined) return unknownName(owner, unknown, options)
    }
  return undefined
}

/** A very long line counts as code, because it is that of a bundle, which has no comments. */
function isQuotedOrComment(source: string, index: number): boolean {
  const before = source.slice(Math.max(0, index - CALL_CHARACTERS), index)
  const line = before.slice(before.lastIndexOf('\n') + 1)
  if (line.length === CALL_CHARACTERS) return false
  // If a string or a comment is still open, it swallows the `;` that is appended.
  const isOpenInLine = `${line};`.match(TOKEN)?.at(-1) !== ';'
  return isOpenInLine || before.lastIndexOf('/*') > before.lastIndexOf('*/')
}

/** The words, strings and signs of a piece of code, without its comments. */
export function tokensOf(text: string): string[] {
  return (text.match(TOKEN) ?? []).filter((token) => !/^\/[/*]/.test(token))
}

/**
 * The keys of an object literal that is the argument at `position`.
 * @param text begins with the first argument
 */
function keysOfArgument(text: string, position: number): string[] {
  const tokens = tokensOf(text)
  const keys: string[] = []
  // The brackets that are open: 0 between the arguments, 1 among the literal's own keys.
  let depth = 0
  let argument = 0
  let isInLiteral = false
  for (const [at, token] of tokens.entries()) {
    // The tokens end a template at the start of one that is nested in it, so the rest is misread.
    if (token.startsWith('`') && token.split('{').length > token.split('}').length) break
    const following = tokens[at + 1] ?? ''
    const beginsItem = at === 0 || tokens[at - 1] === ',' || tokens[at - 1] === '{'
    if (depth === 0 && argument === position && token === '{' && beginsItem) isInLiteral = true
    // A key is followed by a colon or, as a shorthand, by the end of its item.
    const isKey = isInLiteral && depth === 1 && beginsItem && /^[:,}]$/.test(following)
    if (isKey && /^['"]?[\w$]+['"]?$/.test(token)) keys.push(token.replace(/['"]/g, ''))
    if (/^[([{]$/.test(token)) depth++
    if (/^[)\]}]$/.test(token)) depth--
    if (depth === 0 && token === ',') argument++
    // A literal that is followed by `[…]` or `.…` is a table from which the options are taken, so
    // its keys are not options.
    if (isInLiteral && depth === 0) return /^[[.]$/.test(following) ? [] : keys
    const hasCallEnded = depth < 0
    if (hasCallEnded) break
  }
  return []
}
