// The public keys of an identity provider (a JWK set), from a file or a URL.
//
// The set is read again every five minutes, and when a JWT names an unknown key, because providers
// rotate their keys. If that fails, the last good keys stay in use. jose's remote key set would
// instead refuse all users while the provider is down, and fetch for each of them.
import { createReadStream } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { every, steadyMs } from '@halley/clock'
import { decodeText, NOT_UTF8 } from '@halley/model'
import { createLocalJWKSet } from 'jose'
import type { UntimedEvent } from '../../health/event-monitor.ts'

const REFRESH_MS = 5 * 60_000

/**
 * The least time between two reads, so that JWTs with invented key ids cannot flood the provider.
 */
const COOLDOWN_MS = 2_000

/**
 * The timeout of a download. Together with the cooldown, it is well below the 10 s that clients
 * wait.
 */
const FETCH_MS = 5_000

/** A real key set has a few kilobytes. */
const MAX_BYTES = 1024 * 1024

export type Keys = ReturnType<typeof createLocalJWKSet>

export class KeySet {
  /** Undefined until the first successful read. It is replaced only when the contents change. */
  keys: Keys | undefined
  /** Why the last read failed, if it did. */
  problem: string | undefined
  readonly isRemote: boolean
  readonly #source: string
  readonly #log: (event: UntimedEvent) => void
  readonly #closed = new AbortController()
  readonly #stopRefreshing = every(REFRESH_MS, () => void this.refresh())
  #text: string | undefined
  #refreshing: Promise<void> | undefined
  #readAt = Number.NEGATIVE_INFINITY

  /** @param source a URL or the name of a file */
  constructor(source: string, log: (event: UntimedEvent) => void) {
    this.isRemote = /^https?:\/\//i.test(source)
    this.#source = source
    this.#log = log
  }

  /**
   * Reads the set again, after the cooldown. Concurrent callers share one read. A failure is left
   * in `problem`.
   */
  refresh(): Promise<void> {
    this.#refreshing ??= this.#refresh().finally(() => {
      this.#readAt = steadyMs()
      this.#refreshing = undefined
    })
    return this.#refreshing
  }

  close(): void {
    this.#stopRefreshing()
    this.#closed.abort()
  }

  async #refresh(): Promise<void> {
    const { signal } = this.#closed
    const hadFailed = this.problem !== undefined
    try {
      await setTimeout(Math.max(0, this.#readAt + COOLDOWN_MS - steadyMs()), undefined, { signal })
      const text = await textOf(
        this.isRemote ? await download(this.#source, signal) : createReadStream(this.#source)
      )
      if (text !== this.#text) this.keys = parseKeys(text)
      this.#text = text
      this.problem = undefined
      if (hadFailed)
        this.#log({
          level: 'info',
          event: 'jwt-keys-read',
          message: `${this.#source} can be read again`
        })
    } catch (error) {
      // The message of `fetch` is only "fetch failed".
      const { message } = ((error as Error).cause ?? error) as Error
      this.problem = `cannot read the identity provider's keys from ${this.#source}: ${message || (error as Error).message}`
      // A file that is wrong from the beginning fails the start of the node instead.
      if (hadFailed || signal.aborted || (!this.isRemote && this.keys === undefined)) return
      const remedy = 'Check --jwt-keys and the provider. Keys that were read before stay in use'
      this.#log({ level: 'warn', event: 'jwt-keys-unavailable', message: this.problem, remedy })
    }
  }
}

/**
 * Redirects are not followed: the node connects only to the address that the operator has named.
 */
async function download(url: string, closed: AbortSignal): Promise<AsyncIterable<Uint8Array>> {
  const signal = AbortSignal.any([closed, AbortSignal.timeout(FETCH_MS)])
  const headers = { accept: 'application/jwk-set+json, application/json' }
  const { status, body } = await fetch(url, { signal, headers, redirect: 'manual' })
  if (status === 200 && body !== null) return body
  await body?.cancel()
  throw new Error(`the answer has the status ${status}`)
}

async function textOf(chunks: AsyncIterable<Uint8Array>): Promise<string> {
  const parts: Uint8Array[] = []
  let bytes = 0
  for await (const part of chunks) {
    bytes += part.length
    if (bytes > MAX_BYTES) throw new Error(`it is larger than ${MAX_BYTES} bytes`)
    parts.push(part)
  }
  const text = decodeText(Buffer.concat(parts))
  if (text === undefined) throw new Error(`it ${NOT_UTF8}`)
  return text
}

/** Errors do not quote the text, which may be a secret that was named by mistake. */
function parseKeys(text: string): Keys {
  let keys: Keys
  try {
    keys = createLocalJWKSet(JSON.parse(text))
  } catch {
    throw new Error(
      'it is not a JWK set such as {"keys": […]}. Providers publish its URL as "jwks_uri"'
    )
  }
  if (keys.jwks().keys.some((key) => 'd' in key || 'k' in key))
    throw new Error('it has a private or shared key; only public keys are allowed')
  return keys
}
