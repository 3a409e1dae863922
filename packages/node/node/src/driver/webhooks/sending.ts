// What the HTTP requests of webhooks (poster.ts) and of workflows (requests.ts) have in common:
// their connections, and the node's headers.
import { createHmac } from 'node:crypto'
import http, { type ClientRequest, type IncomingMessage, type RequestOptions } from 'node:http'
import https from 'node:https'
import { OWN_VERSION } from '../../health/versions.ts'
import { checkedLookup, PrivateAddress, type Resolve } from './addresses.ts'
import type { Destination } from './destinations.ts'

/**
 * An idle connection is closed before most servers close it, so that few requests meet a connection
 * that is closing.
 */
const IDLE_MS = 2_000

/** A destination with its pool of connections. */
export interface Target extends Destination {
  readonly agent: http.Agent
}

export function targetOf(destination: Destination, resolve: Resolve): Target {
  const { Agent } = destination.url.protocol === 'https:' ? https : http
  const lookup = checkedLookup(resolve, destination.allowsPrivate)
  return { ...destination, agent: new Agent({ keepAlive: true, timeout: IDLE_MS, lookup }) }
}

export function send(
  url: URL,
  { agent }: Target,
  options: RequestOptions,
  body: Uint8Array | undefined
): { readonly sent: ClientRequest; readonly response: Promise<IncomingMessage> } {
  const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>()
  const sent = (url.protocol === 'https:' ? https : http).request(
    url,
    { ...options, agent },
    resolve
  )
  sent
    .on('error', reject)
    // A response that switches protocols ends the request without an error.
    .on('close', () => reject(new Error('closed')))
    .end(body)
  return { sent, response: promise }
}

/**
 * All headers of a request.
 * @param own the sender's headers. The operator's headers override them, and they override the
 *   default Idempotency-Key
 */
export function headersOf(
  { id, body }: { readonly id: string; readonly body?: Uint8Array | undefined },
  { headers, keys, quotesKey }: Destination,
  now: number,
  own: Readonly<Record<string, string>>
): Record<string, string> {
  const timestamp = String(Math.floor(now / 1_000))
  const signatures = keys.map((key) => {
    const hmac = createHmac('sha256', key).update(`${id}.${timestamp}.`)
    return `v1,${hmac.update(body ?? '').digest('base64')}`
  })
  return {
    'user-agent': `halley/${OWN_VERSION.version}`,
    'idempotency-key': quotesKey ? `"${id}"` : id,
    ...own,
    ...headers,
    'accept-encoding': 'identity',
    ...(body === undefined ? {} : { 'content-length': String(body.length) }),
    'webhook-id': id,
    'webhook-timestamp': timestamp,
    ...(signatures.length === 0 ? {} : { 'webhook-signature': signatures.join(' ') })
  }
}

export function problemOf(error: unknown): { readonly problem: string } {
  const problem =
    error instanceof PrivateAddress
      ? 'the name of the destination resolves only to private addresses; if that is intended, the operator gives it "private": true'
      : `the connection to the destination failed (${(error as NodeJS.ErrnoException).code ?? 'closed'})`
  return { problem }
}
