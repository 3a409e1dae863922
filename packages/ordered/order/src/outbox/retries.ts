// The outbox's retry policy: the backoff between attempts, and which responses to a webhook count
// as success, or as worth a retry.
import type { Millis } from '@halley/basics'
import { type MissingBody, SEND_BYTES, type SendError, sha256 } from '@halley/model'
import { backoffMs } from '@halley/model/retries'
import { type Answer, sendError } from './format.ts'
import type { WebhookResult } from './transport.ts'

/**
 * `short` is for messages, which wait for a node or a budget. `long` is for webhooks and a failing
 * onAnswer, which may need a person.
 */
export const BACKOFF = {
  short: { firstMs: 100, longestMs: 5_000 },
  long: { firstMs: 1_000, longestMs: 600_000 }
}

/**
 * How many attempts a workflow's request gets if no response comes. The pauses add up to a minute.
 * Timeouts are slow, so they get fewer.
 */
export function attemptsAt({ code }: SendError): number {
  return code === 'TIMEOUT' ? 2 : 7
}

/** The longest pause between the attempts at a workflow's request, whose run is waiting. */
export const REQUEST_PAUSE_MS = 40_000

/**
 * Whether a response with this status says "try again", and so tells nothing about an earlier
 * attempt.
 */
export function isTransient(status: number): boolean {
  return status >= 500 || status === 408 || status === 429
}

/** The longest Retry-After that is honoured. */
const RETRY_AFTER_MS = 3_600_000

/**
 * The pause after this many failed attempts. It doubles each time. Up to a fifth is added, so that
 * sends which failed together spread out.
 * @param name decides the added part, because cores have no randomness
 */
export function jitteredBackoffMs(
  kind: keyof typeof BACKOFF,
  attempts: number,
  name: string
): Millis {
  const { firstMs, longestMs } = BACKOFF[kind]
  const jitter = Number.parseInt(sha256(`${name} ${attempts}`).slice(0, 4), 16) / 0x10000 / 5
  return backoffMs(attempts - 1, firstMs, longestMs) * (1 + jitter)
}

/**
 * Judges the result of an attempt at a webhook. `answer` applies if this attempt is the last.
 * `retryInMs`, the least pause, is set if a retry could help.
 * @param mayOverlap an earlier attempt may still be running at the destination
 */
export function judge(
  result: WebhookResult,
  mayOverlap: boolean
): { readonly answer: Answer; readonly retryInMs?: Millis } {
  if ('problem' in result)
    return {
      answer: { error: sendError('WEBHOOK_FAILED', result.problem) },
      ...(result.isFinal ? {} : { retryInMs: 0 })
    }
  const { status, body: value, missingBody, retryAfterMs } = result
  if (status >= 200 && status < 300) return { answer: { status, value, missingBody } }
  const said = `the destination answered ${status}${missingBody ? MISSING[missingBody] : ''}`
  // The IETF's draft for Idempotency-Key has a destination answer 409 while it works on an earlier
  // request with the same key.
  const isRunning = status === 409 && (mayOverlap || retryAfterMs !== undefined)
  const redirect = status >= 300 && status < 400 ? '; redirects are not followed' : ''
  const remark = isRunning ? '; an earlier attempt may still be running' : redirect
  const answer = { status, value, error: sendError('WEBHOOK_FAILED', said + remark) }
  const isRetryable = isTransient(status) || isRunning
  return isRetryable
    ? { answer, retryInMs: Math.min(retryAfterMs ?? 0, RETRY_AFTER_MS) }
    : { answer }
}

const MISSING: Record<MissingBody, string> = {
  'too-large': `, with a body of more than ${SEND_BYTES} bytes`,
  'cut-off': ', with a body that was cut off'
}
