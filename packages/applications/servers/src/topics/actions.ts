// Parses the action buttons of an ntfy notification, as JSON or in ntfy's short form: `view, Open
// portal, https://…, clear=true; http, "Close, now", …`.
import { NtfyError } from './errors.ts'

type Action = Record<string, unknown>

const MAX_ACTIONS = 3
/**
 * For each kind of action, the field that it needs besides a label. In the short form that comes
 * third, and needs no name.
 */
const NEEDED = new Map([
  ['view', 'url'],
  ['http', 'url'],
  ['copy', 'value'],
  ['broadcast', undefined]
])
const TEXTS = ['action', 'label', 'url', 'method', 'body', 'intent', 'value']
const MAPS = ['headers', 'extras']

const KEY = /^\s*(?:([-.\w]+)\s*=\s*)?/
/** A value, and what ends it. Only a quote at its start is special. */
const VALUE = /^(?:(["'])((?:\\\1|(?!\1).)*)\1\s*|(?!["'])([^,;]*))([,;]|$)/s

/** @throws NtfyError */
export function actionsOf(text: string): object[] {
  try {
    const actions: unknown[] = text.startsWith('[') ? JSON.parse(text) : readShortForm(text)
    if (actions.length > MAX_ACTIONS) throw new Error(`only ${MAX_ACTIONS} actions allowed`)
    return actions.map((given, at) => ({ id: `${at + 1}`, ...checked(Object(given)) }))
  } catch (error) {
    throw new NtfyError(400, 40018, `actions invalid: ${(error as Error).message}`)
  }
}

function readShortForm(text: string): Action[] {
  const actions: Action[] = []
  for (let [rest, position] = [text, 0]; rest.trim() !== '';) {
    if (position === 0) actions.push({})
    const action = actions.at(-1)!
    // The first three fields of an action may omit their names.
    const unnamed = ['action', 'label', NEEDED.get(`${action.action}`.toLowerCase())][position]
    const [start, key = unnamed] = KEY.exec(rest)!
    const [all, quote, quoted, plain = '', end] = VALUE.exec(rest.slice(start.length)) ?? []
    if (all === undefined) throw new Error('a quote is not closed, or text follows it')
    const value = quoted?.replaceAll(`\\${quote}`, `${quote}`) ?? plain.trim()
    if (key === undefined) throw new Error(`${value} has no name`)
    assign(action, key, value)
    rest = rest.slice(start.length + all.length)
    position = end === ';' ? 0 : position + 1
  }
  return actions
}

function assign(action: Action, key: string, value: string): void {
  const [name = '', inner] = key.split(/\.(.*)/)
  const field = name.toLowerCase()
  if (inner !== undefined && MAPS.includes(field))
    action[field] = { ...Object(action[field]), [inner]: value }
  else if (inner === undefined && TEXTS.includes(field)) action[field] = value
  else if (key.toLowerCase() !== 'clear') throw new Error(`there is no field ${key}`)
  else if (/^(1|yes|true|0|no|false)$/i.test(value)) action.clear = /^[1yt]/i.test(value)
  else throw new Error('clear is yes or no')
}

/**
 * Validates an action, and keeps the fields that ntfy's apps know. The apps fail to read a whole
 * message if one field has the wrong type.
 */
function checked(given: Action): Action {
  const isText = (value: unknown) => typeof value === 'string'
  const isMap = (value: unknown) =>
    typeof value === 'object' && !Array.isArray(value) && Object.values(value!).every(isText)
  const action: Action = { clear: given.clear ?? false }
  if (typeof action.clear !== 'boolean') throw new Error('clear is true or false')
  for (const field of [...TEXTS, ...MAPS]) {
    const value = given[field] ?? ''
    if (value === '') continue
    if (!(MAPS.includes(field) ? isMap : isText)(value))
      throw new Error(`${field} has the wrong type`)
    action[field] = field === 'method' ? `${value}`.toUpperCase() : value
  }
  const kind = `${action.action}`.toLowerCase()
  if (!NEEDED.has(kind)) throw new Error(`there is no action ${kind}`)
  for (const field of ['label', NEEDED.get(kind) ?? 'label'])
    if (action[field] === undefined) throw new Error(`${kind} needs a ${field}`)
  if (kind === 'http' && action.body !== undefined && /^(GET|HEAD)$/.test(`${action.method}`))
    throw new Error(`${action.method} has no body`)
  return { ...action, action: kind }
}
