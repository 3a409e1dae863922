// Lets a test stand in for the destinations of webhooks and of a workflow's `fetch`. No request
// leaves the process.
import { wallMs } from '@halley/clock'
import { encodeValue, SEND_BYTES, STREAM_BYTES, type Value } from '@halley/model'
import { urlOf } from '@halley/order'
import type { Outside } from '@halley/simulator'

type Webhook = Parameters<Outside['post']>[1]
type Result = Parameters<Parameters<Outside['post']>[2]>[0]
/**
 * A workflow's `fetch`, as the simulation passes it: the node, the request, and a callback for the
 * parts of the response.
 */
type Asked = Parameters<NonNullable<Outside['request']>>

export interface TestDestination {
  /** The classes that may use it. Default: all ordered objects. */
  readonly classes?: readonly string[]
  /** How long an attempt may take: milliseconds, or text such as `90s`. Default: 15 s. */
  readonly timeout?: number | string
  /**
   * Called for each attempt at a webhook. Returning nothing answers 200. Throwing simulates a
   * failed connection, and a promise that never settles simulates a destination that hangs.
   * Simulated time continues while the promise is pending.
   */
  // biome-ignore lint/suspicious/noConfusingVoidType: returning nothing accepts the request
  receive(request: TestWebhook): TestResponse | void | Promise<TestResponse | void>
}

/** A destination that workflows reach with `fetch`. */
export interface TestServer {
  /** The workflows that may use it. Default: all. */
  readonly classes?: readonly string[]
  /** How long an attempt may take: milliseconds, or text such as `90s`. Default: ten minutes. */
  readonly timeout?: number | string
  /**
   * Signs the requests, as the `secret` of a real destination does. A server of steps needs that.
   */
  readonly secret?: string
  /**
   * Called for each attempt at a workflow's `fetch`. Throwing simulates a failed connection, and a
   * promise that never settles simulates a destination that hangs. The body of the response may be
   * a stream. The request's signal is aborted when the node closes the connection.
   */
  fetch(request: Request): Response | Promise<Response>
}

export interface TestWebhook {
  /** The webhook's Idempotency-Key, the same for all attempts. */
  readonly id: string
  /** The key of the object that has sent it. */
  readonly from: string
  /** The HTTP method. */
  readonly method: string
  /** The path below the URL of the destination. */
  readonly path: string
  /** The media type of the body. */
  readonly contentType?: string
  /**
   * Parsed if it is JSON, bytes if it was sent as `application/octet-stream`, and otherwise text.
   */
  readonly body?: unknown
}

export interface TestResponse {
  /** Default: 200. */
  readonly status?: number
  /** The body of the response. Default: none. */
  readonly body?: Value
  /** The header Retry-After, in seconds. */
  readonly retryAfter?: number
}

/** Passes one attempt at a webhook to the test's destination, and converts its response. */
export async function receive(destination: TestDestination, webhook: Webhook): Promise<Result> {
  const { id, from, method, path, body, contentType } = webhook
  const content = body && contentType ? { contentType, body: parsed(body, contentType) } : {}
  try {
    const response = await destination.receive({ id, from, method, path, ...content })
    const { status = 200, body: value, retryAfter } = response ?? {}
    const head = { status, retryAfterMs: retryAfter === undefined ? undefined : retryAfter * 1_000 }
    const encoded =
      value === undefined ? undefined : encodeValue(value, 'the body', Number.POSITIVE_INFINITY)
    return (encoded?.length ?? 0) > SEND_BYTES
      ? { ...head, missingBody: 'too-large' }
      : { ...head, body: encoded }
  } catch (error) {
    return { problem: `the connection to the destination failed (${error})` }
  }
}

export function serversOf(
  given: Readonly<Record<string, TestServer | TestServer['fetch']>> = {}
): Record<string, TestServer> {
  return Object.fromEntries(
    Object.entries(given).map(([url, server]) => [
      url,
      typeof server === 'function' ? { fetch: server } : server
    ])
  )
}

/** Passes a workflow's `fetch` to the test's server, and reports the response piece by piece. */
export async function respond(
  destination: TestServer,
  { id, url, method, headers: given, body, destination: base, path }: Asked[1],
  report: Asked[2],
  signal: AbortSignal
): Promise<void> {
  const checked = urlOf(new URL(base), path, 'a request')
  if (typeof checked === 'string') return report({ problem: checked, isFinal: true })
  try {
    const headers = {
      'idempotency-key': id,
      ...Object.fromEntries(given),
      ...signed(destination, id, body)
    }
    const request = new Request(url, { method, headers, body: body?.slice() ?? null, signal })
    const response = await destination.fetch(request)
    report({
      head: {
        status: response.status,
        statusText: response.statusText,
        headers: [...response.headers]
      }
    })
    let bytes = 0
    for await (const chunk of response.body ?? []) {
      report({ chunk: Buffer.from(chunk) })
      bytes += chunk.length
      // An endless stream that never waits would keep the node from running, and so from closing
      // it. So reading stops after STREAM_BYTES.
      if (signal.aborted || bytes > STREAM_BYTES) return
    }
    report({ isEnd: true })
  } catch (error) {
    report({ problem: `the connection to the destination failed (${error})` })
  }
}

/**
 * The headers of Standard Webhooks. The time is the real one, because the server compares it with
 * its own clock.
 */
function signed(
  { secret }: TestServer,
  id: string,
  body: Uint8Array | undefined
): Record<string, string> {
  if (secret === undefined) return {}
  // The console loads this file in a browser, so it can import no HMAC from Node.
  const { createHmac } = process.getBuiltinModule('node:crypto')
  const timestamp = String(Math.floor(wallMs() / 1_000))
  const hmac = createHmac('sha256', Buffer.from(secret.replace(/^whsec_/, ''), 'base64'))
  const signature = hmac
    .update(`${id}.${timestamp}.`)
    .update(body ?? '')
    .digest('base64')
  return {
    'webhook-id': id,
    'webhook-timestamp': timestamp,
    'webhook-signature': `v1,${signature}`
  }
}

function parsed(body: Uint8Array, contentType: string): unknown {
  if (contentType === 'application/octet-stream') return body
  const text = new TextDecoder().decode(body)
  try {
    return contentType.startsWith('application/json') ? JSON.parse(text) : text
  } catch {
    // The handler has labelled its own text as JSON, but it is not. The test sees the text, as a
    // server would.
    return text
  }
}
