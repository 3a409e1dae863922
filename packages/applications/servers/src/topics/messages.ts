// Parses requests to ntfy's API: their parameters, which may be in headers, the query or JSON, and
// the message that these describe.

import { isUtf8 } from 'node:buffer'
import type { IncomingMessage } from 'node:http'
import { unescape as decode } from 'node:querystring'
import { parseDuration } from 'halley-dht'
import { actionsOf } from './actions.ts'
import { NtfyError } from './errors.ts'

/** A message as subscribers get it. */
export interface Message {
  readonly title?: string
  readonly message: string
  /** For a push whose bytes are not UTF-8. */
  readonly encoding?: 'base64'
  readonly priority?: number
  readonly tags?: readonly string[]
  readonly click?: string
  readonly icon?: string
  readonly actions?: readonly object[]
  readonly attachment?: Attachment
  readonly content_type?: string
  /**
   * The publisher's name for the message. A later message with the same name replaces it at the
   * subscribers.
   */
  readonly sequence_id?: string
  /** `message_clear` and `message_delete` concern earlier messages of that name. */
  readonly event?: string
  /** If false, only currently connected subscribers get the message. */
  readonly cache?: false
}

export interface Attachment {
  readonly name: string
  readonly url: string
  /** The media type of an uploaded file. */
  readonly type?: string
  /** The size of an uploaded file, in bytes. */
  readonly size?: number
  /** In seconds since 1970. */
  readonly expires?: number
}

/** What a request has published: a text, the bytes of a push, or a file. */
export type Body = string | Buffer | Attachment

const PRIORITIES = new Map(
  Object.entries({ min: 1, low: 2, default: 3, high: 4, max: 5, urgent: 5 })
)
/** Names of topics, and of messages. */
const NAME = /^[-_A-Za-z0-9]{1,64}$/
/** The names of parameters: the URL of an attachment, and a file's name. */
export const ATTACH = ['x-attach', 'attach', 'a']
export const FILENAME = ['x-filename', 'filename', 'file', 'f']
const TEXT_FIELDS = /^(title|tags|click|icon|attach|filename)$/
const URL_START = /^https?:\/\//
/** Unsupported features. ntfy gives the same errors where they are not configured. */
const UNSUPPORTED = [
  [
    ['x-email', 'x-e-mail', 'email', 'e-mail', 'mail', 'e'],
    40001,
    'e-mail notifications are not enabled'
  ],
  [['x-call', 'call'], 40032, 'calling is disabled'],
  [['x-template', 'template', 'tpl'], 40044, 'templates are not enabled'],
  [['x-poll-id', 'poll-id'], 40000, 'poll requests are not supported']
] as const

export class Parameters {
  readonly path: string
  readonly #headers: IncomingMessage['headers']
  readonly #query: URLSearchParams

  constructor({ url = '/', headers }: Pick<IncomingMessage, 'url' | 'headers'>) {
    const [path = '', query] = url.split(/\?(.*)/s)
    this.#headers = headers
    this.#query = new URLSearchParams(query)
    try {
      this.path = decodeURIComponent(path)
    } catch {
      throw new NtfyError(400, 40000, 'invalid request')
    }
  }

  /** Reads a message that was published as JSON: its topic, its parameters and its text. */
  static ofJson(
    request: IncomingMessage,
    body: string
  ): [topic: string, parameters: Parameters, body: string] {
    const invalid = (what: string) =>
      new NtfyError(400, 40024, `request body must be valid JSON: ${what}`)
    let fields: Record<string, unknown>
    try {
      fields = Object(JSON.parse(body))
    } catch (error) {
      throw invalid((error as Error).message)
    }
    const { topic, message, ...others } = fields
    if (typeof topic !== 'string' || !NAME.test(topic))
      throw new NtfyError(400, 40009, 'topic invalid')
    if (typeof (message ?? '') !== 'string') throw invalid('the message is no text')
    // Each further field becomes the header of that name, so that both forms are read alike.
    const headers = { ...request.headers }
    for (const [name, value] of Object.entries(others)) {
      // Some languages write what is absent as null or as zero.
      if (value === null || value === 0) continue
      const isPlain = [value].flat().every((part) => typeof part !== 'object')
      if (!isPlain && TEXT_FIELDS.test(name)) throw invalid(`${name} is no text`)
      const text = isPlain && name !== 'actions' ? `${value}` : JSON.stringify(value)
      headers[`x-${name.replaceAll('_', '-')}`] = Buffer.from(text).toString('latin1')
    }
    const parameters = new Parameters({ url: request.url, headers })
    if (parameters.get(...FILENAME) !== '' && parameters.get(...ATTACH) === '')
      throw new NtfyError(400, 40014, 'a file cannot be uploaded as JSON')
    return [topic, parameters, `${message || 'triggered'}`]
  }

  /** The first of these that is given: a header, or else a part of the query. */
  get(...names: readonly string[]): string {
    for (const name of names) {
      const value = decodeHeader(`${this.#headers[name] ?? ''}`).trim()
      // Browsers send a priority of their own.
      if (value !== '' && !(name === 'priority' && /^u=\d/.test(value))) return value
    }
    return (
      names.map((name) => this.#query.get(name)?.trim() ?? '').find((value) => value !== '') ?? ''
    )
  }

  /**
   * Whether the request is for UnifiedPush, whose bodies are passed on unchanged. A Web Push
   * request is recognized by its encoding.
   */
  get isPush(): boolean {
    return (
      this.isYes('x-unifiedpush', 'unifiedpush', 'up') ||
      this.#headers['content-encoding'] === 'aes128gcm'
    )
  }

  isNo(...names: readonly string[]): boolean {
    return this.get(...names) !== '' && !this.isYes(...names)
  }

  isYes(...names: readonly string[]): boolean {
    return /^(1|yes|true)$/i.test(this.get(...names))
  }

  list(...names: readonly string[]): string[] {
    const parts = this.get(...names).split(',')
    return parts.map((part) => part.trim()).filter((part) => part !== '')
  }

  /** The subscriber's message filter. */
  filter(): (told: Partial<Message> & { id: string }) => boolean {
    const id = this.get('x-id', 'id')
    const message = this.get('x-message', 'message', 'm')
    const title = this.get('x-title', 'title', 't')
    const priorities = this.list('x-priority', 'priority', 'prio', 'p').map(priorityOf)
    const tags = this.list('x-tags', 'tags', 'tag', 'ta')
    return (told) =>
      (id === '' || told.id === id) &&
      (message === '' || told.message === message) &&
      (title === '' || told.title === title) &&
      (priorities.length === 0 || priorities.includes(told.priority ?? 3)) &&
      tags.every((tag) => told.tags?.includes(tag))
  }
}

/** The message that a request publishes. */
export function messageOf(parameters: Parameters, body: Body): Message {
  if (Buffer.isBuffer(body)) {
    const pushed = isUtf8(body)
      ? { message: body.toString() }
      : ({ message: body.toString('base64'), encoding: 'base64' } as const)
    return { ...messageOf(parameters, ''), ...(body.length > 0 && pushed) }
  }
  for (const [names, code, why] of UNSUPPORTED)
    if (parameters.get(...names) !== '') throw new NtfyError(400, code, why)
  const priority = parameters.get('x-priority', 'priority', 'prio', 'p')
  const attached = parameters.get(...ATTACH)
  if (attached !== '' && !URL_START.test(attached))
    throw new NtfyError(400, 40013, 'attachment URL is invalid')
  const icon = parameters.get('x-icon', 'icon')
  if (icon !== '' && !URL_START.test(icon)) throw new NtfyError(400, 40021, 'icon URL is invalid')
  const [_scheme, _empty, _host, ...folders] = attached.replace(/[?#].*/s, '').split('/')
  const name = parameters.get(...FILENAME) || decode(folders.findLast(Boolean) ?? 'attachment')
  const file = typeof body === 'string' ? attached && { name, url: attached } : body
  const text =
    (typeof body === 'string' && body.trim()) ||
    parameters.get('x-message', 'message', 'm').replaceAll('\\n', '\n')
  const isMarkdown =
    parameters.isYes('x-markdown', 'markdown', 'md') ||
    parameters.get('x-content-type', 'content-type', 'content_type').toLowerCase() ===
      'text/markdown'
  const sequence = parameters.get('x-sequence-id', 'sequence-id', 'sequence_id', 'sid')
  if (sequence !== '' && !NAME.test(sequence))
    throw new NtfyError(400, 40049, 'sequence ID invalid')
  // An empty text or list stands for a field that is absent.
  const fields = {
    sequence_id: sequence,
    cache: parameters.isNo('x-cache', 'cache') ? false : '',
    title: parameters.get('x-title', 'title', 't'),
    message: text || (file === '' ? 'triggered' : `You received a file: ${file.name}`),
    priority: priority === '' ? '' : priorityOf(priority),
    tags: parameters.list('x-tags', 'tags', 'tag', 'ta'),
    click: parameters.get('x-click', 'click'),
    icon,
    actions: actionsOf(parameters.get('x-actions', 'actions', 'action')),
    attachment: file,
    content_type: isMarkdown ? 'text/markdown' : ''
  }
  const given = Object.entries(fields).filter(
    ([, value]) => value !== '' && (value as []).length !== 0
  )
  return Object.fromEntries(given) as unknown as Message
}

const SOONEST_MS = 10_000
const LATEST_MS = 3 * 24 * 3_600_000
const DAYS = ['sunday', 'monday', 'tuesday', 'wednesday', 'thursday', 'friday', 'saturday']

/**
 * When a message is to be published: undefined for at once.
 * @param now in ms. Times of day are in the time zone of this machine
 */
export function timeFor(parameters: Parameters, now: number): number | undefined {
  const text = parameters.get('x-delay', 'delay', 'x-at', 'at', 'x-in', 'in').toLowerCase()
  if (text === '') return undefined
  if (parameters.isNo('x-cache', 'cache'))
    throw new NtfyError(400, 40002, 'cannot disable cache for delayed message')
  const at = /^\d+$/.test(text)
    ? Number(text) * 1_000
    : (afterPause(text, now) ?? atClock(text, now))
  if (at === undefined || at < now)
    throw new NtfyError(400, 40004, 'invalid delay parameter: unable to parse delay')
  if (at < now + SOONEST_MS) throw new NtfyError(400, 40005, 'invalid delay parameter: too small')
  if (at > now + LATEST_MS) throw new NtfyError(400, 40006, 'invalid delay parameter: too large')
  return at
}

/** `30m`, `1h30m`, `in 2 hours` */
function afterPause(text: string, now: number): number | undefined {
  try {
    return now + parseDuration(text.replace(/^in /, ''))
  } catch {
    return undefined
  }
}

/**
 * `8:30am`, `tomorrow, 10am`, `friday 15:00`: the next occurrence of that time. A day alone has the
 * present time.
 */
function atClock(text: string, now: number): number | undefined {
  const parts = /^(?:([a-z]+)(?:,? |$))?(?:(?:at )?(\d{1,2})(?::(\d\d))?\s*(am|pm)?)?$/.exec(
    text.replace(/^at /, '')
  )
  const [, day, hours, minutes = '0', half] = parts ?? []
  const hour = half === undefined ? Number(hours) : (Number(hours) % 12) + (half === 'pm' ? 12 : 0)
  if (parts === null || hour > 23 || Number(minutes) > 59) return undefined
  const time = new Date(now)
  if (hours !== undefined) time.setHours(hour, Number(minutes), 0, 0)
  const isPast = time.getTime() <= now
  const weekday = DAYS.indexOf(day ?? '')
  if (day === 'tomorrow') time.setDate(time.getDate() + 1)
  else if (weekday >= 0) {
    const daysAhead = (weekday - time.getDay() + 7) % 7
    // Today's weekday with a time that has passed means next week.
    time.setDate(time.getDate() + (daysAhead === 0 && isPast ? 7 : daysAhead))
  } else if (day !== undefined && day !== 'today') return undefined
  else if (isPast && hours !== undefined) time.setDate(time.getDate() + 1)
  return time.getTime()
}

function priorityOf(text: string): number {
  const priority = /^[1-5]$/.test(text) ? Number(text) : PRIORITIES.get(text.toLowerCase())
  if (priority === undefined) throw new NtfyError(400, 40007, 'invalid priority parameter')
  return priority
}

const ENCODED_WORD = /=\?(utf-8|iso-8859-1|us-ascii)\?([bq])\?([^?]*)\?=(?:\s+(?==\?))?/gi

/** Headers are UTF-8, or encoded as in e-mails: `=?UTF-8?B?…?=`. */
function decodeHeader(value: string): string {
  return Buffer.from(value, 'latin1')
    .toString()
    .replaceAll(ENCODED_WORD, (_, charset: string, kind: string, text: string) => {
      const quoted = text.replaceAll('_', ' ').replaceAll(/=([0-9a-f]{2})/gi, (_, hex) => {
        return String.fromCharCode(Number.parseInt(hex, 16))
      })
      const bytes = /b/i.test(kind) ? Buffer.from(text, 'base64') : Buffer.from(quoted, 'latin1')
      return bytes.toString(/utf/i.test(charset) ? 'utf8' : 'latin1')
    })
}
