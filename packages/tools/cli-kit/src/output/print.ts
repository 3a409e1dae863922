// Formats numbers, lists and untrusted text for the terminal.
import type { Usage } from '@halley/model'

/**
 * Rows of a label and a text, in two columns. Each stays in one line. Rows without text are
 * omitted.
 */
export function aligned(
  rows: readonly (readonly [label: string, text: string | undefined])[]
): string {
  const shown = rows.filter((row): row is readonly [string, string] => row[1] !== undefined)
  const width = Math.max(0, ...shown.map(([label]) => label.length))
  return shown
    .map(([label, text]) => `  ${label.padEnd(width)}  ${text}`)
    .map(printableLine)
    .join('\n')
}

/** An indented table: each cell is padded to the widest of its column, and escaped to one line. */
export function columns(given: readonly (readonly string[])[]): string {
  const rows = given.map((row) => row.map(printableLine))
  const widths: number[] = []
  for (const row of rows) {
    for (const [at, cell] of row.entries()) widths[at] = Math.max(widths[at] ?? 0, cell.length)
  }
  return rows
    .map((row) => `  ${row.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join('  ')}`.trimEnd())
    .join('\n')
}

/**
 * Joins the parts that are present, so that a list can have optional ones: `count > 0 && 'some'`.
 */
export function joinPresent(
  parts: readonly (string | false | undefined)[],
  separator = '\n'
): string {
  return parts.filter((part) => typeof part === 'string').join(separator)
}

/**
 * Items, separated by commas, in lines of at most `characters`. A longer item has a line of its
 * own.
 */
export function wrapped(items: readonly string[], characters: number): string[] {
  const lines: string[] = []
  items.forEach((item, at) => {
    const text = at === items.length - 1 ? item : `${item},`
    const longer = `${lines.at(-1)} ${text}`
    if (lines.length > 0 && longer.length <= characters) lines[lines.length - 1] = longer
    else lines.push(text)
  })
  return lines
}

/** `state, at 93 % of its limit`: the limit of which the largest share is used. */
export function nearestLimit(
  shares: readonly { readonly limit: string; readonly used: number; readonly allowed: number }[]
): string {
  const { limit, used, allowed } = shares.reduce((a, b) =>
    b.used / b.allowed > a.used / a.allowed ? b : a
  )
  return `${limit}, at ${Math.floor((100 * used) / allowed)} % of its limit`
}

/** `31 instructions, 7 steps, 1,000 bytes of memory`. Undefined if no handler ran. */
export function showUsage({ instructions, steps, memory }: Usage): string | undefined {
  if (instructions === 0 && steps === 0) return undefined
  return `${grouped(instructions)} instructions, ${grouped(steps)} steps, ${grouped(memory)} bytes of memory`
}

/**
 * The row of a table that identifies an object's state: the revision if the object is ordered, and
 * otherwise its versions.
 */
export function versionRow(
  revision: unknown,
  versions: readonly unknown[]
): [string, string | undefined] {
  return revision === undefined
    ? ['version', versions.join(', ') || undefined]
    : ['revision', String(revision)]
}

/**
 * A number with its digits in groups: `1,000,000`. JavaScript's own `toLocaleString` would take 7
 * MB of memory, also in a node that never prints.
 */
export function grouped(number: number): string {
  return String(number).replace(/^\d+/, (whole) => whole.replace(/\B(?=(\d{3})+$)/g, ','))
}

/** `1 owner`, `1,200 owners` */
export function plural(count: number, one: string, more = `${one}s`): string {
  return `${grouped(count)} ${count === 1 ? one : more}`
}

/** The text as one word of a POSIX shell, in quotes if it needs them. */
export function quoted(text: string): string {
  if (printableLine(text) !== text) return escapedWord(text)
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`
}

/**
 * A key for a reader. One with hidden characters is shown as an escaped word of a shell. Any other
 * stays as it is, even with spaces, so a command line needs `quoted`.
 */
export function showKey(key: string): string {
  return printableLine(key) === key ? key : escapedWord(key)
}

/**
 * `$'a\342\200\213'`, as `ls` prints it. Unlike `\u200b`, bytes need no locale and no recent shell.
 */
function escapedWord(text: string): string {
  const octal = (byte: number): string => `\\${byte.toString(8).padStart(3, '0')}`
  const escaped = text
    .replace(/['\\]/g, '\\$&')
    .replace(new RegExp(HIDDEN, 'gv'), (hidden) => Array.from(Buffer.from(hidden), octal).join(''))
  return `$'${escaped}'`
}

/** Characters that command a terminal, turn the direction of writing, or are invisible. */
const HIDDEN = /[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/v
/**
 * The hidden characters that ordinary text needs: tabs, line feeds, the joiners of Persian and
 * emoji, and Arabic signs.
 */
const NEEDED = /[\t\n\p{Join_Control}\u0600-\u0605\u06dd\u0890\u0891\u08e2]/v
/**
 * Matches a hidden character that text does not need. The first group matches the emoji of a
 * regional flag, such as Scotland's. That is spelt with invisible tags, which must not be escaped.
 */
const UNPRINTABLE = new RegExp(
  String.raw`(\p{RGI_Emoji_Tag_Sequence})|[${HIDDEN.source}--${NEEDED.source}]`,
  'gv'
)

/**
 * Untrusted text, made safe for a terminal. Hidden characters are escaped as in JSON (`\u001b`), so
 * JSON keeps its meaning. Commands need not call this: `guarded` does.
 */
export function printable(text: string): string {
  return text.replace(
    UNPRINTABLE,
    (found, flag?: string) => flag ?? found.split('').map(escapeOf).join('')
  )
}

function escapeOf(codeUnit: string): string {
  return `\\u${codeUnit.charCodeAt(0).toString(16).padStart(4, '0')}`
}

/** Like `printable`, for text that must not forge another line or column. */
export function printableLine(text: string): string {
  return printable(text).replaceAll('\n', '\\n').replaceAll('\t', ' ')
}

/** The end of a node's id. All ids begin alike. */
export function shortId(node: string): string {
  return `…${node.slice(-8)}`
}
