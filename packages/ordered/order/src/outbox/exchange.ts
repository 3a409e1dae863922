// One attempt at the HTTP request of a workflow's `fetch`. The driver reports what arrives. This
// file cuts the response into parts for the workflow (the sender), and enforces the limits of size
// and time. Each part becomes an event and a log entry, so there should be few.
//
//   sent ──► no response, or one that is turned down ──► the outbox may repeat it
//     └──► head ──► gathering ──► the end, or an error ──► the last part
//                     ▲    │ a stream, after a pause
//                     └── a part, until the sender has taken it

import type { Millis } from '@halley/basics'
import {
  BODY_BYTES,
  headerOf,
  type ResponseHead,
  type ResponsePart,
  type SendError,
  STREAM_BYTES
} from '@halley/model'
import { sendError } from './format.ts'
import type { HttpRequest, NodeTransport, ResponseEvent } from './transport.ts'

/**
 * A stream's chunks are collected this long for its first part, and 1 ms longer for each further
 * part. Ten minutes make 1,000 parts.
 */
const GATHER_MS = 100

/** A part of a stream ends with the chunk that reaches this size. */
const PART_BYTES = 256 * 1024

const EVENTS = /^(text\/event-stream|application\/(x-)?(ndjson|jsonl|jsonlines|json-seq))\b/i
const JSON_TYPE = /^application\/([\w.-]+\+)?json\s*(;|$)/i

export interface ExchangeInit {
  readonly request: HttpRequest
  readonly timeoutMs: Millis
  readonly transport: NodeTransport
  readonly later: (ms: Millis, task: () => void) => () => void
  /** The next deadline may have moved closer. */
  readonly touched: () => void
  /** Whether the sender gets this response. If not, the callback has to close the exchange. */
  readonly accepts: (head: ResponseHead) => boolean
  /** After a part with `more`, the next one waits for `resume`. */
  readonly deliver: (part: ResponsePart) => void
  /** No response came, but another attempt may get one. */
  readonly unanswered: (error: SendError) => void
}

export class Exchange {
  readonly #init: ExchangeInit
  readonly #disconnect: () => void
  readonly #stopClock: () => void
  #stopGathering: (() => void) | undefined
  /**
   * Set once the head has arrived. From then on, a failure ends the response instead of allowing
   * another attempt.
   */
  #body: { readonly limit: number; readonly isStream: boolean; bytes: number } | undefined
  /**
   * `#head`, `#chunks` and `#end` are what the sender has not been given yet. `#end` is set when
   * nothing more will arrive.
   */
  #head: ResponseHead | undefined
  readonly #chunks: Uint8Array[] = []
  #end: { readonly error?: SendError } | undefined
  #parts = 0
  /** A part was delivered, and `resume` has not been called since. */
  #isHeld = false

  constructor(init: ExchangeInit) {
    const { request, timeoutMs, transport, later, touched } = init
    this.#init = init
    this.#disconnect = transport.request(request, (event) => {
      this.#take(event)
      touched()
    })
    this.#stopClock = later(timeoutMs, () => {
      const what = this.#body === undefined ? 'gave no response' : 'did not finish its response'
      this.#fail(
        sendError(
          'TIMEOUT',
          `the destination ${request.destination} ${what} within ${timeoutMs} ms`
        )
      )
    })
  }

  /** The sender has taken the part that was delivered, so the next may follow. */
  resume(): void {
    this.#isHeld = false
    this.#continue()
  }

  /** Closes the connection, if it is open. */
  close(): void {
    this.#disconnect()
    this.#stopClock()
    this.#stopGathering?.()
  }

  #take(event: ResponseEvent): void {
    if ('problem' in event)
      return this.#fail(sendError('FETCH_FAILED', event.problem), event.isFinal)
    if ('isEnd' in event) return this.#finish({})
    if ('head' in event) {
      if (!this.#init.accepts(event.head)) return
      this.#head = event.head
      this.#body = { ...treatmentOf(event.head), bytes: 0 }
    } else if (this.#body !== undefined) {
      this.#body.bytes += event.chunk.length
      const { bytes, limit, isStream } = this.#body
      if (bytes > limit) {
        if (!isStream) this.#chunks.length = 0
        return this.#fail(
          sendError('VALUE_TOO_LARGE', `the body of the response has more than ${limit} bytes`)
        )
      }
      for (let at = 0; at < event.chunk.length; at += PART_BYTES)
        this.#chunks.push(event.chunk.subarray(at, at + PART_BYTES))
    }
    this.#continue()
  }

  #fail(error: SendError, isFinal = false): void {
    if (this.#body !== undefined || isFinal) return this.#finish({ error })
    this.close()
    this.#init.unanswered(error)
  }

  #finish(end: { readonly error?: SendError }): void {
    this.close()
    this.#end = end
    this.#continue()
  }

  /**
   * Delivers the next part when it is due: at once if the response has ended, and for a stream
   * after a pause in which more chunks gather. Any other body waits for its end.
   */
  #continue(): void {
    if (this.#isHeld) return
    if (this.#end !== undefined) return this.#deliver()
    if (!this.#body?.isStream || (this.#head === undefined && this.#chunks.length === 0)) return
    this.#stopGathering ??= this.#init.later(GATHER_MS + this.#parts, () => this.#deliver())
  }

  #deliver(): void {
    const most = this.#body?.isStream ? PART_BYTES : BODY_BYTES
    let [count, bytes] = [0, 0]
    while (count < this.#chunks.length && bytes < most)
      bytes += (this.#chunks[count++] as Uint8Array).length
    const body = new Uint8Array(Buffer.concat(this.#chunks.splice(0, count)))
    const end = this.#chunks.length === 0 ? this.#end : undefined
    const head = this.#head
    this.#head = this.#stopGathering = undefined
    this.#isHeld = true
    this.#parts++
    this.#init.deliver({
      ...(head && { head }),
      ...(bytes > 0 && { body }),
      ...(end ?? { more: true })
    })
  }
}

/**
 * Whether to stream the body, and its size limit. A body that is only useful whole (JSON, or one
 * with a known length) is delivered as one part, so that no change of leader can break it off.
 */
function treatmentOf({ headers }: ResponseHead): { limit: number; isStream: boolean } {
  const type = headerOf(headers, 'content-type') ?? ''
  if (EVENTS.test(type)) return { limit: STREAM_BYTES, isStream: true }
  return {
    limit: BODY_BYTES,
    isStream: !JSON_TYPE.test(type) && !headerOf(headers, 'content-length')
  }
}
