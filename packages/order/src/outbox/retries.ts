// When the outbox tries again, and what the response to a webhook means.
import { type Millis, SEND_BYTES, sha256 } from '@halley/model'
import { type Answer, sendError } from './format.ts'
import type { WebhookResult } from './parts.ts'

/** A message waits for other nodes or for a budget, which return soon. A webhook, or a failing onAnswer, may wait for a person. */
export const BACKOFF = {
  short: { firstMs: 100, longestMs: 5_000 },
  long: { firstMs: 1_000, longestMs: 600_000 }
}

/** The longest Retry-After that is honoured. */
const RETRY_AFTER_MS = 3_600_000

/**
 * The pause after this many failed attempts. It doubles each time. Up to a fifth is added, so that sends which failed together spread out.
 * @param name decides the added part, because cores have no randomness
 */
export function backoffMs(kind: keyof typeof BACKOFF, attempts: number, name: string): Millis {
  const { firstMs, longestMs } = BACKOFF[kind]
  const jitter = Number.parseInt(sha256(`${name} ${attempts}`).slice(0, 4), 16) / 0x10000 / 5
  return Math.min(firstMs * 2 ** (attempts - 1), longestMs) * (1 + jitter)
}

/** The answer if this attempt is the last one, and the least pause if another one could help. */
export function judge(result: WebhookResult): { readonly answer: Answer; readonly retryInMs?: Millis } {
  if ('problem' in result)
    return {
      answer: { error: sendError('WEBHOOK_FAILED', result.problem) },
      ...(result.isFinal ? {} : { retryInMs: 0 })
    }
  const { status, body: value, isTooLarge, retryAfterMs } = result
  if (status >= 200 && status < 300) {
    const message = `the destination answered ${status}, with a body of more than ${SEND_BYTES} bytes`
    return {
      answer: { status, value, error: isTooLarge ? sendError('VALUE_TOO_LARGE', message) : undefined }
    }
  }
  const redirect = status >= 300 && status < 400 ? '; redirects are not followed' : ''
  const answer = {
    status,
    value,
    error: sendError('WEBHOOK_FAILED', `the destination answered ${status}${redirect}`)
  }
  // With Retry-After, a 409 says that an earlier attempt with the same key is still in flight.
  const mayPass =
    status >= 500 || status === 408 || status === 429 || (status === 409 && retryAfterMs !== undefined)
  return mayPass ? { answer, retryInMs: Math.min(retryAfterMs ?? 0, RETRY_AFTER_MS) } : { answer }
}
