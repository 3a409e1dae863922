// Formats texts, ids, numbers and times for the console. In untrusted text from users and peers,
// invisible characters and bidirectional overrides are escaped.
import { wallMs } from '@halley/clock'

/** Control characters, bidirectional marks and overrides, and zero-width characters. */
const HIDDEN =
  // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what it looks for
  /[\u0000-\u001f\u007f-\u009f\u00ad\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u2069\ufeff]/g

export function printable(text: string): string {
  return text.replace(HIDDEN, escapeOne)
}

function escapeOne(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
}

/** Indented JSON that can be pasted into a put unchanged. */
export function jsonText(value: unknown): string {
  return JSON.stringify(value, null, 2).replace(HIDDEN, (one) =>
    one === '\n' ? one : escapeOne(one)
  )
}

/** The end of a node's id, by which people can tell a few nodes apart. All ids begin alike. */
export function shortId(id: string): string {
  return id.slice(-5)
}

/** A message from the node, with peer ids shortened as elsewhere on the page. */
export function withShortIds(text: string): string {
  return printable(text).replace(/\b12D3KooW\w{44}\b/g, (id) => `node ${shortId(id)}`)
}

/** A whole number with thousands separators. */
export function grouped(count: number): string {
  return count.toLocaleString('en-US', { maximumFractionDigits: 0 })
}

export function plural(count: number, thing: string): string {
  return `${grouped(count)} ${thing}${count === 1 ? '' : 's'}`
}

const UNITS = ['bytes', 'KB', 'MB', 'GB', 'TB']

export function bytes(count: number): string {
  const unit = count < 1_000 ? 0 : Math.min(UNITS.length - 1, Math.floor(Math.log10(count) / 3))
  const shown = count / 1_000 ** unit
  const name = count === 1 ? 'byte' : UNITS[unit]
  return `${shown.toLocaleString('en-US', { maximumFractionDigits: unit === 0 || shown >= 100 ? 0 : 1 })} ${name}`
}

const PARTS = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['min', 60_000],
  ['s', 1_000]
] as const

/** `3 min` */
export function duration(ms: number): string {
  const [name, size] = PARTS.find(([, size]) => ms >= size) ?? ['ms', 1]
  const count = Math.round(ms / size)
  return `${grouped(count)} ${name}${count !== 1 && (name === 'day' || name === 'hour') ? 's' : ''}`
}

/** `3 min ago` or `in 3 min` */
export function relative(at: number): string {
  const ms = wallMs() - at
  if (Math.abs(ms) < 1_000) return 'now'
  return ms > 0 ? `${duration(ms)} ago` : `in ${duration(-ms)}`
}
