// Parsers for command-line arguments, which run before a command does anything. If one refuses an
// argument, commander (the library that reads the command line) prints which it is, and the exit
// code is 2.
import { existsSync } from 'node:fs'
import { isIP } from 'node:net'
import { extname, resolve } from 'node:path'
import {
  decodeContext,
  NOBODY,
  orderedKey,
  parseClassName,
  parseDuration,
  parseJson,
  parseKey,
  parseOwner,
  parsePin,
  parseQuorum,
  type Quorum,
  trimPasted,
  type Value
} from '@halley/model'
import { type Command, InvalidArgumentError, type Option } from 'commander'
import { parseOr } from '../errors.ts'

export function keyArgument(text: string): string {
  return checked(() => parseKey(text))
}

export function classArgument(text: string): string {
  return checked(() => parseClassName(trimPasted(text)))
}

/** Collects the keys of a variadic argument. */
export function keysArgument(text: string, before: readonly string[] = []): string[] {
  return [...before, keyArgument(text)]
}

/**
 * Rewrites a duration such as `8h` in milliseconds (`28800000ms`), a unit that nodes of every
 * version understand.
 */
export function durationArgument(text: string): string {
  return `${checked(() => parseDuration(text))}ms`
}

/**
 * A name or a token without spaces. Quotes and spaces around it, which often come from copying, are
 * removed.
 */
export function tokenArgument(text: string): string {
  const token = trimPasted(text)
  if (token !== '') return token
  throw new InvalidArgumentError('It is empty.')
}

/**
 * Ends the command if the context (the token that names the versions a get saw) belongs to another
 * key. This is not an argument parser, because it needs both arguments.
 */
export function checkContext(
  command: Command,
  key: string,
  context: string | undefined,
  option = '--context'
): void {
  if (context === undefined) return
  const refuse = (reason: string) => command.error(`error: option '${option} <token>': ${reason}`)
  parseOr(() => decodeContext(command.opts().ordered ? orderedKey(key) : key, context), refuse)
}

/**
 * Ends the command if the key names another file of the same type as `file`: the shell has then
 * expanded a pattern such as `*.ts` into two arguments.
 */
export function refuseFileAsKey(command: Command, key: string, file: string | undefined): void {
  const kindOf = (path: string) =>
    extname(path)
      .toLowerCase()
      .replace(/^\.[cm]?[jt]s$/, 'script')
  if (file === undefined || kindOf(key) === '' || kindOf(key) !== kindOf(file)) return
  if (existsSync(key) && resolve(key) !== resolve(file))
    command.error(
      `error: ${key} is a file, but would be the key for ${file}; give one key and one file. If you mean this key, run the command in another folder`
    )
}

/** The hash of an object's code. It may begin with `sha256`, as `inspect` prints it. */
export function pinArgument(text: string): string {
  const hash = trimPasted(text).toLowerCase()
  return checked(() => parsePin(hash.replace(/^sha-?256[\s:]+/, '')))
}

export function ownerArgument(text: string): string {
  return checked(() => parseOwner(trimPasted(text)))
}

/** The value of `--hand-to`: the public key of an object's next owner, or `nobody`. */
export function heirArgument(text: string): string {
  return trimPasted(text).toLowerCase() === NOBODY ? NOBODY : ownerArgument(text)
}

export function integerArgument(text: string, min: number, max: number): number {
  const typed = trimPasted(text)
  const number = /^\d{1,15}$/.test(typed) ? Number(typed) : Number.NaN
  if (number >= min && number <= max) return number
  throw new InvalidArgumentError(`A whole number from ${min} to ${max} is allowed.`)
}

/**
 * The value of an option. It is wrapped, because commander treats a plain null as an absent option.
 */
export interface OptionValue {
  readonly value: Value
}

export function jsonArgument(text: string): OptionValue {
  // On Windows, the shell passes single quotes on. JSON never begins with one, so they can be
  // removed.
  const json = text.trim().replace(/^['‘](.*)['’]$/s, '$1')
  const ending = (reason: string) =>
    reason.startsWith('it is not JSON') ? `. ${jsonAdvice(json)}` : '.'
  return { value: checked(() => parseJson(json, 'it'), ending) }
}

// Advice for an argument that is not JSON. Usually the shell has removed its double quotes.
function jsonAdvice(text: string): string {
  if (/^[[{][^"]*$/.test(text))
    return 'Names and strings need double quotes; if the shell removes them, as on Windows, write each as \\".'
  const quoted = JSON.stringify(trimPasted(text))
  const short = quoted.length <= 60 && !/['{[]/.test(quoted) ? quoted : '"text"'
  return `Write '${short}' for a string: the single quotes make the shell keep the double ones.`
}

/**
 * The address of a node, such as `https://10.0.0.1:7070`, `localhost:7070` or
 * `https://example.org/halley/`, as a URL without a trailing slash.
 */
export function nodeArgument(text: string): string {
  const typed = trimPasted(text)
  const isHostPort = /^[^/@]+:\d+(?:\/|$)/.test(typed) && !/^https?:/i.test(typed)
  const url = URL.parse(isHostPort ? `http://${typed}` : typed)
  if (
    url === null ||
    !/^https?:$/.test(url.protocol) ||
    // The address of a route, not of the node.
    /\/(?:v1(?:\/|$)|console\/?$)/.test(url.pathname) ||
    url.search !== '' ||
    url.username !== ''
  ) {
    throw new InvalidArgumentError('The address of a node looks like http://127.0.0.1:7070.')
  }
  return `${url.origin}${url.pathname.replace(/\/+$/, '')}`
}

export interface HostPort {
  readonly host: string
  readonly port: number
}

/** `127.0.0.1:7070`, `[::1]:7070` or `localhost:0`, also written as a URL. */
export function hostPortArgument(text: string): HostPort {
  const typed = trimPasted(text).replace(/^(?:http|udp):\/\/([^/]*)\/?$/i, '$1')
  const found = /^(?:\[([0-9a-fA-F:.]+(?:%[\w.-]+)?)\]|([^:/\s[\]]+)):(\d{1,5})$/.exec(typed)
  const host = found?.[1] ?? found?.[2]
  const port = Number(found?.[3])
  if (host === undefined || port > 65_535) {
    throw new InvalidArgumentError(
      'Write HOST:PORT, for example 127.0.0.1:7070 or [::1]:7070; port 0 takes a free one.'
    )
  }
  return { host, port }
}

const REPEATABLE = new WeakSet<object>()

/**
 * Marks a parser that adds each use of its option to a list. A settings file may then give the
 * option a list too.
 */
export function repeatable<Parser extends (text: string, before: never) => unknown[]>(
  parser: Parser
): Parser {
  REPEATABLE.add(parser)
  return parser
}

export function isRepeatable({ parseArg }: Option): boolean {
  return parseArg !== undefined && REPEATABLE.has(parseArg)
}

/**
 * The values of a repeatable option. One use may list several, separated by commas, spaces or line
 * ends.
 */
export const collectValues = repeatable(
  (text: string, before: readonly string[] = []): string[] => [
    ...before,
    ...trimPasted(text).split(/[\s,;]+/)
  ]
)

/** Like `collectValues`, with a parser for each value. */
export function eachArgument<T>(parse: (text: string) => T) {
  return repeatable((text: string, before: readonly T[] = []): T[] => [
    ...before,
    ...collectValues(text).map(parse)
  ])
}

/** The values of a repeatable option that names proxies: addresses, and ranges of them. */
export const proxiesArgument = eachArgument((proxy) => {
  const [address = '', bits = '0', ...rest] = proxy.split('/')
  const family = isIP(address)
  const isPrefix = /^\d{1,3}$/.test(bits) && Number(bits) <= (family === 4 ? 32 : 128)
  if (family !== 0 && isPrefix && rest.length === 0) return proxy
  throw new InvalidArgumentError('Write an address, or a range such as 10.0.0.0/8 or fd00::/8.')
})

/**
 * The values of a repeatable option that names the origins of web pages, in the form in which
 * browsers send them.
 */
export const originsArgument = eachArgument((typed) => {
  if (typed === '*') return typed
  const url = URL.parse(typed)
  // With a path, or with `*` inside the name, it could never match a page's origin.
  if (/^https?:\/\/[^/?#*]+\/?$/i.test(typed) && url !== null) return url.origin
  throw new InvalidArgumentError(
    'Write the origin of the pages, such as https://app.example or http://localhost:5173.'
  )
})

/** @returns why N, R and W do not fit together, or undefined if they do */
export function quorumFault({ n, r, w }: Partial<Quorum>): string | undefined {
  const check = (): undefined => void parseQuorum({ n, r, w })
  return parseOr(check, (reason) => reason)
}

/** Parses an argument for commander. @param ending what follows the model's reason for a refusal */
function checked<T>(parse: () => T, ending = (_reason: string) => '.'): T {
  return parseOr(parse, (reason) => {
    throw new InvalidArgumentError(reason + ending(reason))
  })
}
