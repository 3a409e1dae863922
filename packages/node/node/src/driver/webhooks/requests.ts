// Makes the HTTP request of one attempt at a workflow's `fetch`, and reports its response while it
// arrives. The limits of size and time are enforced in
// packages/ordered/order/src/outbox/exchange.ts, which ends the request through its signal.
//
// Workflows and operators read what is reported. So it never names the destination's address, and
// credentials are masked in all of it.
import type { IncomingMessage } from 'node:http'
import { HEADERS_BYTES, type HeaderList, type ResponseHead } from '@halley/model'
import type { HttpRequest, ResponseEvent } from '../../cores/index.ts'
import { type Mask, StreamMask } from './masking.ts'
import { headersOf, problemOf, send, type Target } from './sending.ts'

/**
 * Headers that a workflow may not set: the node's own, and those that could lead a server or a
 * proxy to another URL or method.
 */
const DROPPED =
  /^(host|connection|keep-alive|content-length|transfer-encoding|te|trailer|upgrade|expect|accept-encoding|forwarded|(proxy|webhook|x-forwarded|x-original|x-rewrite)-.*|x-(http-)?method(-override)?)$/

/**
 * Sends the request, and reports its response's head, each chunk, and the end or a problem. Never
 * rejects.
 * @param url the URL to connect to, or a sentence on why the request is refused
 */
export async function exchange(
  request: HttpRequest,
  url: URL | string,
  target: Target,
  { now, signal }: { readonly now: number; readonly signal: AbortSignal },
  report: (event: ResponseEvent) => void
): Promise<void> {
  const { method, path, body, id } = request
  if (typeof url === 'string') return report({ problem: url, isFinal: true })
  // If the workflow's path is only a slash, with or without a query, the URL keeps that slash.
  if (!url.pathname.endsWith('/') && /^\/(\?|$)/.test(path)) url.pathname += '/'
  let hasResponded = false
  try {
    const headers = headersOf({ id, body }, target, now, ownHeaders(request.headers, target.mask))
    const options = { method, headers, signal, maxHeaderSize: HEADERS_BYTES }
    const response = await send(url, target, options, body).response
    hasResponded = true
    report({ head: headOf(response, target.mask) })
    const mask = new StreamMask(target.mask)
    const pass = (chunk: Buffer): void => void (chunk.length > 0 && report({ chunk }))
    for await (const chunk of response) pass(mask.push(chunk))
    pass(mask.end())
    report({ isEnd: true })
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException
    // What the mask holds back may be a part of a credential, so it is lost with the rest.
    if (hasResponded) report({ problem: `the response broke off (${code || 'closed'})` })
    else if (code.startsWith('HPE_'))
      report({
        problem: `the head of the response is malformed or too large (${code})`,
        isFinal: true
      })
    else report(problemOf(error))
  }
}

/**
 * The workflow's headers that are sent. `Range` is dropped if there are credentials to mask,
 * because code could read one in pieces that no mask finds.
 */
function ownHeaders(headers: HeaderList, mask: Mask): Record<string, string> {
  const kept = headers.filter(
    ([name]) => !DROPPED.test(name) && (mask.isEmpty || !/^(request-)?range$/.test(name))
  )
  return { accept: '*/*', ...Object.fromEntries(kept) }
}

function headOf(
  { statusCode = 0, statusMessage = '', rawHeaders }: IncomingMessage,
  mask: Mask
): ResponseHead {
  const masked = (text: string): string =>
    mask.apply(Buffer.from(text, 'latin1')).toString('latin1')
  const headers = rawHeaders.flatMap(
    (name, at): HeaderList =>
      at % 2 === 0 ? [[masked(name).toLowerCase(), masked(rawHeaders[at + 1] as string)]] : []
  )
  return { status: statusCode, statusText: masked(statusMessage), headers }
}
