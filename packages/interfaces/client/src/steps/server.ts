// `halley-dht/steps/server`: runs the steps of workflows in the author's own process
// (docs/build/workflows.md). It checks each request as Standard Webhooks prescribes, calls the
// function, and keeps nothing: the workflow (caller.ts) does the retrying.

import { AsyncLocalStorage } from 'node:async_hooks'
import { createHmac, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { inspect } from 'node:util'
import { unknownOption } from '@halley/basics/spelling'
import { wallMs } from '@halley/clock'
import { BODY_BYTES, pack, type StepAnswer, type StepCall, unpack } from './protocol.ts'

export interface ServeStepsOptions {
  /**
   * The `secret` of the nodes' destination. While you replace it, give a list. A missing one
   * throws, so `process.env.NAME` will do.
   */
  readonly secret: string | readonly string[] | undefined
  /**
   * Gets each error of a function that is no `Refusal`, and each request that is rejected. Default:
   * prints it with `console.error`.
   */
  readonly onError?: (error: unknown) => void
}

/** A listener for `createServer` of node:http. */
export interface StepServer {
  (request: IncomingMessage, response: ServerResponse): void
  /** The listener for servers whose handlers take a `Request`, and for the test network. */
  readonly fetch: (request: Request) => Promise<Response>
}

/** Looks up a header of the request. */
type Header = (name: string) => string | null | undefined

type Body = AsyncIterable<Uint8Array> | Iterable<Uint8Array>

interface Reply {
  readonly status: number
  readonly text: string
}

/**
 * How far a request's timestamp may be from this machine's clock. A recorded request is useless
 * after that.
 */
const TOLERANCE_SECONDS = 300

/** The message of an error is cut to this length before it is sent to the workflow. */
const MESSAGE_CHARACTERS = 2_048
const HEADERS = { 'content-type': 'application/json' }

/** Holds the key of the running step, for `stepKey`. */
const keys = new AsyncLocalStorage<string>()

/**
 * The key of the step that is running: a UUID that is the same in all its attempts. Store it with
 * the step's changes.
 */
export function stepKey(): string {
  const key = keys.getStore()
  if (key === undefined)
    throw new TypeError('stepKey() is only available while serveSteps() runs a function')
  return key
}

/** The server's own reason to fail a step. No further attempt would help. */
class Rejection extends Error {
  readonly status: number
  readonly code: string

  constructor(status: number, code: string, message: string) {
    super(message)
    this.status = status
    this.code = code
  }
}

/**
 * Serves the functions that are own properties of the object, under any path.
 * @throws TypeError if the secret is missing or malformed
 */
export function serveSteps(functions: object, options: ServeStepsOptions): StepServer {
  const fault = unknownOption('serveSteps', options, { secret: true, onError: true })
  if (fault !== undefined) throw new TypeError(fault)
  const { secret, onError = console.error } = options
  const secrets = signingKeysOf(secret)
  const serve = async (header: Header, body: Body): Promise<Reply> => {
    try {
      const bytes = await readBody(body)
      verify(secrets, header, bytes)
      return await run(functions, callIn(bytes))
    } catch (error) {
      const { status, answer } = failureOf(error)
      if (answer.outcome !== 'refused') onError(error)
      return { status, text: JSON.stringify(answer) }
    }
  }
  const listener = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    // The request is not destroyed when `readBody` stops early, so a body that is too large still
    // gets its answer.
    const body = request.iterator({ destroyOnReturn: false })
    const { status, text } = await serve((name) => request.headers[name]?.toString(), body)
    response
      .writeHead(status, request.complete ? HEADERS : { ...HEADERS, connection: 'close' })
      .end(text)
  }
  const fetch = async (request: Request): Promise<Response> => {
    const { status, text } = await serve((name) => request.headers.get(name), request.body ?? [])
    return new Response(text, { status, headers: HEADERS })
  }
  return Object.assign(listener, { fetch })
}

function signingKeysOf(secret: ServeStepsOptions['secret']): Buffer[] {
  const found = [secret].flat().map((text) => {
    // A secret from a file ends with a line break.
    const [, base64 = ''] = /^(?:whsec_)?([A-Za-z0-9+/]+={0,2})$/.exec(`${text ?? ''}`.trim()) ?? []
    return Buffer.from(base64, 'base64')
  })
  if (found.length > 0 && found.every(({ length }) => length >= 24 && length <= 64)) return found
  throw new TypeError(
    'serveSteps() needs the secret of the destination: whsec_ and 24 to 64 bytes in base64, as from: echo whsec_$(openssl rand -base64 32)'
  )
}

async function readBody(body: Body): Promise<Buffer> {
  const chunks: Uint8Array[] = []
  let bytes = 0
  for await (const chunk of body) {
    bytes += chunk.length
    if (bytes > BODY_BYTES)
      throw new Rejection(413, 'VALUE_TOO_LARGE', `the request has more than ${BODY_BYTES} bytes`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}

/** Checks the node's signature and the timestamp. @throws Rejection STEP_UNVERIFIED */
function verify(secrets: readonly Buffer[], header: Header, body: Buffer): void {
  const unverified = (why: string) =>
    new Rejection(401, 'STEP_UNVERIFIED', `the server of steps ${why}`)
  const [id, timestamp, signatures] = ['id', 'timestamp', 'signature'].map((name) =>
    header(`webhook-${name}`)
  )
  if (!id || !timestamp || !signatures)
    throw unverified('got a request without a signature; give the destination a "secret"')
  if (body.length === 0)
    throw unverified('got a request without a body; let no middleware read it before serveSteps()')
  const given = signatures.split(' ').map((signature) => Buffer.from(signature))
  const isSigned = secrets.some((key) => {
    const digest = createHmac('sha256', key)
      .update(`${id}.${timestamp}.`)
      .update(body)
      .digest('base64')
    const expected = Buffer.from(`v1,${digest}`)
    return given.some((one) => one.length === expected.length && timingSafeEqual(one, expected))
  })
  if (!isSigned)
    throw unverified('got a wrong signature; its secret is not that of the destination')
  const seconds = Math.abs(Math.floor(wallMs() / 1_000) - Number(timestamp))
  if (Number.isNaN(seconds) || seconds > TOLERANCE_SECONDS)
    throw unverified(
      `got a timestamp that is ${seconds} s from its clock; at most ${TOLERANCE_SECONDS} s are allowed`
    )
}

/**
 * Parses the call in a body. A valid signature does not prove that it is one, because the node also
 * signs other webhooks to the same destination.
 */
function callIn(body: Buffer): Omit<StepCall, 'args'> & { readonly args: unknown[] } {
  const invalid = (why: string) =>
    new Rejection(400, 'REQUEST_INVALID', `the request is not from steps(): ${why}`)
  try {
    const { name, key, args } = JSON.parse(body.toString())
    if (typeof name === 'string' && typeof key === 'string' && Array.isArray(args))
      return { name, key, args: args.map(unpack) }
  } catch (error) {
    throw invalid((error as Error).message)
  }
  throw invalid('it lacks a name, a key or arguments')
}

async function run(
  functions: object,
  { name, key, args }: ReturnType<typeof callIn>
): Promise<Reply> {
  const step: unknown = Object.hasOwn(functions, name) ? Reflect.get(functions, name) : undefined
  if (typeof step !== 'function')
    throw new Rejection(404, 'STEP_UNKNOWN', `the server of steps has no function ${name}`)
  const result: unknown = await keys.run(key, async () => step.apply(functions, args))
  const unsendable = (code: string, why: string) =>
    new Rejection(500, code, `the step ${name} has run, but its result cannot be sent: ${why}`)
  let text: string
  try {
    text = JSON.stringify({
      outcome: 'returned',
      ...pack(result, 'the result')
    } satisfies StepAnswer)
  } catch (error) {
    const { code = 'VALUE_INVALID', message } = error as { code?: string; message: string }
    throw unsendable(code, message)
  }
  if (Buffer.byteLength(text) > BODY_BYTES)
    throw unsendable('VALUE_TOO_LARGE', `it has more than ${BODY_BYTES} bytes as JSON`)
  return { status: 200, text }
}

/** The response for what was thrown: a `Rejection`, the step's `Refusal`, or any other error. */
function failureOf(error: unknown): { readonly status: number; readonly answer: StepAnswer } {
  const { name, code, message } = Object(error) as Record<string, unknown>
  const told = {
    code: typeof code === 'string' || typeof code === 'number' ? String(code) : 'STEP_FAILED',
    // Node's error for a host with several addresses has no message.
    message: (typeof message === 'string' && message !== '' ? message : inspect(error))
      .slice(0, MESSAGE_CHARACTERS)
      .toWellFormed()
  }
  if (error instanceof Rejection)
    return { status: error.status, answer: { outcome: 'rejected', ...told } }
  // A `Refusal` is recognised by its name, because importing the class would load the compiler of
  // objects.
  const isRefusal = name === 'Refusal' && /^[A-Z][A-Z0-9_]{0,63}$/.test(told.code)
  return isRefusal
    ? { status: 422, answer: { outcome: 'refused', ...told } }
    : { status: 500, answer: { outcome: 'threw', ...told } }
}
