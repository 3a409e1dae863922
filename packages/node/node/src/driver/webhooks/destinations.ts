// Parses and checks the option `webhooks`: the destinations, which are the outside services that
// the operator lets objects call (docs/build/outbox.md). No error repeats a URL, a header or a
// secret, because any of them may hold a credential.

import type { Millis } from '@halley/basics'
import { nearestName } from '@halley/basics/spelling'
import { FileTooLarge, readWholeSync } from '@halley/clock/files'
import { HalleyError } from '@halley/local-client'
import {
  decodeText,
  durationMs,
  isClassName,
  isPlainObject,
  mayUse,
  NOT_UTF8,
  unlessInvalid
} from '@halley/model'
import { baseOf, route } from '@halley/order'
import type { NodeOptions } from '../../cores/index.ts'
import { credentialsIn, type Header } from './credentials.ts'
import { Mask, SHORTEST_CREDENTIAL } from './masking.ts'

/** Text, or where the node reads it at its start. */
export type Credential =
  | string
  | {
      /** The name of the environment variable that has the text. */
      readonly env: string
    }
  | {
      /** The path of the file that has the text. */
      readonly file: string
    }

export interface DestinationOptions {
  /** Requests go to this URL, or below it. */
  readonly url: Credential
  /**
   * The URL that workflows write in its place, if `url` is a secret, a proxy or a mock. Default:
   * `url`, without its query.
   */
  readonly alias?: string
  /** The classes and workflows that may use it. `*` stands for all ordered objects. */
  readonly classes: readonly string[]
  /**
   * Signs the requests as Standard Webhooks does: `whsec_` and 24 to 64 bytes in base64. More than
   * one is for replacing a secret.
   */
  readonly secret?: Credential | readonly Credential[]
  /** Added to each request, such as `Authorization`. */
  readonly headers?: Readonly<Record<string, Credential>>
  /** Whether the name in `url` may resolve to a private address. Default: only `localhost` may. */
  readonly private?: boolean
  /**
   * How long an attempt may take: milliseconds, or text such as `90s`. At most ten minutes.
   * Default: 15 s (`webhookTimeoutMs`), and ten minutes for `fetch`.
   */
  readonly timeout?: number | string
  /**
   * Puts the Idempotency-Key in quotes, as the IETF's draft prescribes. Default: false, as most
   * services expect.
   */
  readonly quoteKey?: boolean
  /**
   * Credentials to mask in responses, besides those that the node finds in `url`, `secret` and
   * `headers`.
   */
  readonly mask?: readonly Credential[]
  /** Parts of `url` and `headers` that look like credentials, but are none. */
  readonly reveal?: readonly Credential[]
}

export interface Destination {
  readonly url: URL
  /** The URL under which a workflow's `fetch` names the destination: its alias, or else `url`. */
  readonly base: string
  readonly classes: readonly string[]
  /** The decoded secrets. Each request is signed with all of them. */
  readonly keys: readonly Buffer[]
  readonly headers: Readonly<Record<string, string>>
  readonly allowsPrivate: boolean
  readonly timeoutMs: Millis | undefined
  readonly quotesKey: boolean
  readonly mask: Mask
}

export type Destinations = ReadonlyMap<string, Destination>

const FIELDS = [
  'url',
  'alias',
  'classes',
  'secret',
  'headers',
  'private',
  'timeout',
  'quoteKey',
  'mask',
  'reveal'
]

const LONGEST_TIMEOUT_MS = 600_000

/** Headers that the node sets. */
const OWN_HEADERS =
  /^(host|connection|content-(length|type)|transfer-encoding|accept-encoding|idempotency-key|webhook-.*)$/i

/** @throws HalleyError WEBHOOKS_INVALID */
export function destinationsOf(given: unknown = {}): Destinations {
  if (!isPlainObject(given))
    throw invalid('the webhooks are an object with a destination under each name')
  return new Map(
    Object.entries(given).map(([name, options]) => {
      if (!isClassName(name))
        throw invalid(
          'the name of a destination has up to 64 ASCII letters, digits, hyphens and underscores, and begins with a letter'
        )
      try {
        return [name, destinationOf(options)]
      } catch (error) {
        if (!(error instanceof HalleyError)) throw error
        throw invalid(`the destination ${name}: ${error.message}`)
      }
    })
  )
}

/** All that the cores learn about destinations. */
export function settingsOf(
  all: Destinations
): Pick<NodeOptions, 'destinations' | 'destinationTimeouts' | 'destinationUrls'> {
  return {
    destinations: Object.fromEntries([...all].map(([name, { classes }]) => [name, classes])),
    destinationTimeouts: new Map([...all].map(([name, { timeoutMs }]) => [name, timeoutMs])),
    destinationUrls: new Map([...all].map(([name, { base }]) => [name, base]))
  }
}

/**
 * Warnings for a sender: one for each destination that it may not use, but whose URL lies below one
 * that it may use. Webhooks to those paths fail.
 */
export function closedPaths(all: Destinations, sender: string): string[] {
  const { destinations: users } = settingsOf(all)
  const urls = [...all].map(([name, { url }]) => [name, baseOf(url)] as const)
  const open = new Map(urls.filter(([name]) => mayUse(users, name, sender)))
  return urls.flatMap(([name, url]) => {
    // `wider` is the open destination that this URL lies below. The second route also knows the
    // closed destinations, and finds nothing if one of them is narrower.
    const wider = route(url, open, users, sender)?.destination
    if (wider === undefined || route(url, new Map(urls), users, sender)) return []
    return `webhooks of ${sender} to ${wider} fail if their path lies below the destination ${name}; to allow them, add ${sender} to its "classes"`
  })
}

function destinationOf(options: unknown): Destination {
  if (!isPlainObject(options)) throw invalid('it needs an object with "url" and "classes"')
  const unknown = Object.keys(options).find((field) => !FIELDS.includes(field))
  if (unknown !== undefined)
    throw invalid(
      `there is no field "${unknown}"; the nearest one is "${nearestName(unknown, FIELDS)}"; the fields are ${FIELDS.join(', ')}`
    )
  const { classes, secret = [], headers = {}, private: allowsPrivate = false } = options
  const { timeout, quoteKey = false, mask = [], reveal = [] } = options
  const url = httpUrlOf(readCredential(options.url, '"url"'), '"url"')
  if (url.username + url.password !== '')
    throw invalid('"url" has a user or a password; give an Authorization in "headers"')
  const alias = options.alias === undefined ? url : httpUrlOf(String(options.alias), '"alias"')
  if (
    !Array.isArray(classes) ||
    classes.length === 0 ||
    !classes.every((one) => one === '*' || isClassName(one))
  )
    throw invalid(
      '"classes" has to list the classes that may use it, or "*" for all ordered objects'
    )
  if (typeof allowsPrivate !== 'boolean') throw invalid('"private" has to be true or false')
  if (typeof quoteKey !== 'boolean') throw invalid('"quoteKey" has to be true or false')
  if (!isPlainObject(headers)) throw invalid('"headers" has to be an object')
  const secrets = readAll(secret, '"secret"')
  const sent = Object.entries(headers).map(([name, given]) => headerOf(name, given))
  const [masked, revealed] = [readAll(mask, '"mask"'), readAll(reveal, '"reveal"')]
  if (masked.some(({ length }) => length < SHORTEST_CREDENTIAL))
    throw invalid(`each text of "mask" needs at least ${SHORTEST_CREDENTIAL} characters`)
  const found = credentialsIn(url, sent).filter(
    (one) => !revealed.some((text) => text.includes(one))
  )
  return {
    url,
    base: baseOf(alias),
    classes,
    keys: secrets.map(signingKeyOf),
    headers: Object.fromEntries(sent.map(({ name, value }) => [name.toLowerCase(), value])),
    allowsPrivate: allowsPrivate || url.hostname === 'localhost',
    timeoutMs: timeout === undefined ? undefined : timeoutOf(timeout),
    quotesKey: quoteKey,
    mask: new Mask([...found, ...masked, ...secrets.map((one) => one.replace(/^whsec_/, ''))])
  }
}

function httpUrlOf(text: string, what: string): URL {
  const url = URL.parse(text)
  if (url !== null && /^https?:$/.test(url.protocol)) return url
  throw invalid(`${what} has to begin with https:// or http://`)
}

function timeoutOf(given: unknown): Millis {
  const ms = unlessInvalid(() => durationMs(given as string | number))
  if (ms !== undefined && ms >= 100 && ms <= LONGEST_TIMEOUT_MS) return ms
  throw invalid(
    '"timeout" has to be from 100 ms to ten minutes: text such as "90s", or milliseconds'
  )
}

function signingKeyOf(secret: string): Buffer {
  const [, base64 = ''] = /^(?:whsec_)?([A-Za-z0-9+/]+={0,2})$/.exec(secret) ?? []
  const key = Buffer.from(base64, 'base64')
  if (key.length >= 24 && key.length <= 64) return key
  throw invalid(
    '"secret" has to be whsec_ and 24 to 64 bytes in base64, as from: echo whsec_$(openssl rand -base64 32)'
  )
}

function headerOf(name: string, given: unknown): Header {
  if (OWN_HEADERS.test(name)) throw invalid(`the node sets the header ${name} itself`)
  const value = readCredential(given, 'each header')
  // An import of this module would load Node's `fetch` too, in every node.
  const { validateHeaderName, validateHeaderValue } = process.getBuiltinModule('node:http')
  try {
    validateHeaderName(name)
    validateHeaderValue(name, value)
  } catch {
    throw invalid('a header has a character that HTTP does not allow')
  }
  return { name, value, isHidden: typeof given !== 'string' }
}

function readAll(given: unknown, what: string): string[] {
  return [given].flat().map((one) => readCredential(one, what))
}

function readCredential(credential: unknown, what: string): string {
  if (typeof credential === 'string') return credential.trim()
  const { env, file } = isPlainObject(credential) ? credential : {}
  if (typeof env !== 'string' && typeof file !== 'string')
    throw invalid(`${what} has to be text, { "env": NAME } or { "file": PATH }`)
  const text = (typeof env === 'string' ? process.env[env] : read(file as string))?.trim()
  if (!text)
    throw invalid(`${typeof env === 'string' ? `the environment variable ${env}` : file} is empty`)
  return text
}

function read(file: string): string {
  let text: string | undefined
  try {
    text = decodeText(readWholeSync(file))
  } catch (error) {
    if (error instanceof FileTooLarge) throw invalid(error.message)
    throw invalid(`${file} cannot be read (${(error as NodeJS.ErrnoException).code})`)
  }
  if (text === undefined) throw invalid(`${file} ${NOT_UTF8}`)
  return text
}

function invalid(message: string): HalleyError {
  return new HalleyError('WEBHOOKS_INVALID', message)
}
