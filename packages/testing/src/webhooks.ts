// Lets a test play the destinations of webhooks. No request leaves the process.
import { encodeValue, SEND_BYTES, type Value } from '@halley/model'
import type { Outside } from '@halley/simulator'

type Webhook = Parameters<Outside['post']>[1]
type Result = Parameters<Parameters<Outside['post']>[2]>[0]

export interface TestDestination {
  /** The classes that may use it. Default: all ordered objects. */
  readonly classes?: readonly string[]
  /** How long an attempt may take: milliseconds, or text such as `90s`. Default: 15 s. */
  readonly timeout?: number | string
  /**
   * Called for each attempt. Returning nothing answers 200. Throwing plays a connection that fails, and a promise that never settles a
   * destination that hangs. Simulated time continues while the promise is pending.
   */
  // biome-ignore lint/suspicious/noConfusingVoidType: a function that returns nothing accepts the request
  receive(request: TestWebhook): TestResponse | void | Promise<TestResponse | void>
}

export interface TestWebhook {
  /** Its Idempotency-Key, the same for all attempts. */
  readonly id: string
  /** The key of the object that has sent it. */
  readonly from: string
  readonly method: string
  readonly path: string
  readonly contentType?: string
  /** Parsed if it is JSON, bytes if it was sent as `application/octet-stream`, and otherwise text. */
  readonly body?: unknown
}

export interface TestResponse {
  /** Default: 200. */
  readonly status?: number
  readonly body?: Value
  /** The header Retry-After, in seconds. */
  readonly retryAfter?: number
}

export async function receive(destination: TestDestination, webhook: Webhook): Promise<Result> {
  const { id, from, method, path, body, contentType } = webhook
  const content = body && contentType ? { contentType, body: parsed(body, contentType) } : {}
  try {
    const {
      status = 200,
      body: value,
      retryAfter
    } = (await destination.receive({ id, from, method, path, ...content })) ?? {}
    const head = { status, retryAfterMs: retryAfter === undefined ? undefined : retryAfter * 1_000 }
    const encoded = value === undefined ? undefined : encodeValue(value, 'the body', Number.POSITIVE_INFINITY)
    return (encoded?.length ?? 0) > SEND_BYTES
      ? { ...head, missingBody: 'too-large' }
      : { ...head, body: encoded }
  } catch (error) {
    return { problem: `the connection to the destination failed (${error})` }
  }
}

function parsed(body: Uint8Array, contentType: string): unknown {
  if (contentType === 'application/octet-stream') return body
  const text = new TextDecoder().decode(body)
  try {
    return contentType.startsWith('application/json') ? JSON.parse(text) : text
  } catch {
    // The handler has given its own text this type. The test sees what a server would get.
    return text
  }
}
