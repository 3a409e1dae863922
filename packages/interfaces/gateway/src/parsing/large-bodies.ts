// Parses the bodies that may have millions of values: imports and the lists of trackers. Parsed at
// once, they would exhaust a small heap. So their large parts stay text until they are needed.
import { checkImportText, outlineOf, partsOf } from '@halley/model'
import type { Call } from '../call.ts'
import { BODY_LIMITS } from '../limits.ts'
import { checkProperties, invalid, parseStrictJson, readProperties } from './read-request.ts'

type Properties = Record<string, unknown>

/** A large value in a body: its property path, and where its text starts and ends. */
interface Part {
  readonly path: readonly (string | number)[]
  readonly start: number
  readonly end: number
}

/** Like `readProperties`, but each of the parts becomes what `replace` makes of its text. */
function readAround(
  call: Call,
  wanted: string,
  parts: readonly Part[],
  replace: (text: string) => unknown
) {
  const { body } = call
  if (body?.type !== 'json' || parts.length === 0) return readProperties(call, wanted)
  // The body is parsed with `null` in place of each part, and the replacements are put in
  // afterwards.
  const gaps = parts.map(({ start }, at) => body.text.slice(parts[at - 1]?.end ?? 0, start))
  const text = [...gaps, body.text.slice(parts.at(-1)?.end)].join('null')
  const properties = checkProperties(call, { ...body, text })
  for (const { path, start, end } of parts) {
    const holder = path
      .slice(0, -1)
      .reduce((outer: Properties, step) => outer[step] as Properties, properties)
    holder[path.at(-1) as string] = replace(body.text.slice(start, end))
  }
  return properties
}

// ── imports ──

/** A part of an import that is valid JSON, and stays text until `parsed` is called. */
class Unparsed {
  readonly text: string

  /** @throws GatewayError JSON_INVALID, so that nothing of a malformed body is stored */
  constructor(text: string) {
    parseStrictJson(text, 'the body')
    this.text = text
  }
}

/**
 * The properties of the body. Each `value` and each list of `rows` has to pass through `parsed`.
 */
export function readImportBody(call: Call): Properties {
  const wanted = 'an import needs a body: {"key": …, "value": …}'
  return readAround(
    call,
    wanted,
    checkImportText(call.body?.text ?? ''),
    (text) => new Unparsed(text)
  )
}

export function parsed(content: unknown): unknown {
  return content instanceof Unparsed ? JSON.parse(content.text) : content
}

// ── lists ──

/** About this much of a list is parsed at a time. */
const PIECE_CHARACTERS = 100_000

/**
 * The largest piece: a line of 1 MiB with each character written as an escape, after a full piece
 * of other lines.
 */
const MAX_PIECE_CHARACTERS = 6 * 1024 * 1024 + PIECE_CHARACTERS

/**
 * The properties of a body with lists of torrents. A list is an array of strings, or one string
 * with a torrent on each line. A long list becomes an iterator, which parses it piece by piece.
 */
export function readListsBody(call: Call, wanted: string): Properties {
  const text = call.body?.type === 'json' ? call.body.text : ''
  if (outlineOf(text).containers > BODY_LIMITS.usual.values)
    throw invalid('a list of torrents may contain only texts, and no objects or further lists')
  const lists: Part[] = []
  let rest = text.length
  for (const { name = '', start, end } of partsOf(text, 0)) {
    const isLong = end - start > PIECE_CHARACTERS && /^\s*["[]/.test(text.slice(start, end))
    if (!isLong || !Object.hasOwn(call.about.body ?? {}, name)) continue
    lists.push({ path: [name], start, end })
    rest -= end - start
  }
  if (rest > MAX_PIECE_CHARACTERS)
    throw invalid('the body has megabytes outside its lists of torrents')
  const entriesOf = (list: string) => (list.startsWith('[') ? itemsOf(list) : linesOf(list))
  return readAround(call, wanted, lists, (list) => entriesOf(list.trimStart()))
}

/**
 * Parses the items a piece at a time. The list is cut between two items, and each piece is put in
 * brackets.
 * @param list an array in JSON
 */
function* itemsOf(list: string): Generator<unknown> {
  let from = 1
  for (const { start } of partsOf(list, 0).drop(1)) {
    if (start - from < PIECE_CHARACTERS) continue
    yield* parsePiece('[', list.slice(from, list.lastIndexOf(',', start - 1)), ']') as unknown[]
    from = start
  }
  yield* parsePiece('[', list.slice(from), '') as unknown[]
}

/**
 * Parses the lines a piece at a time. The list is cut after a line break, and each piece is put in
 * quotes.
 * @param list a string in JSON
 */
function* linesOf(list: string): Generator<string> {
  const split = (text: unknown) => (text as string).split(/\r\n?|\n/)
  let from = 1
  // The last alternative skips an escaped backslash, which an `n` may follow.
  for (const { 0: escaped, index } of list.matchAll(/\\r\\n|\\[rn]|\\u000a|\\\\/gi)) {
    if (index - from < PIECE_CHARACTERS || escaped === '\\\\') continue
    const end = index + escaped.length
    yield* split(parsePiece('"', list.slice(from, end), '"')).slice(0, -1)
    from = end
  }
  yield* split(parsePiece('"', list.slice(from), ''))
}

/** @throws GatewayError JSON_INVALID, ModelError REQUEST_INVALID */
function parsePiece(opening: string, piece: string, closing: string): unknown {
  if (piece.length > MAX_PIECE_CHARACTERS)
    throw invalid('the list has a line that is longer than 1 MiB')
  return parseStrictJson(opening + piece + closing, 'the body')
}
