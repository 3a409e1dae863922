// `halley-dht/steps`: lets a workflow call functions in the author's own process
// (docs/build/workflows.md). This file becomes part of the workflow's bundle. Each attempt is a
// `fetch`, so the node records it, signs it, and repeats it while no response comes. Such a
// function is a "step", and server.ts serves the steps.
import { Refusal } from '@halley/aso'
import { StepError } from './errors.ts'
import { pack, type StepAnswer, type StepCall, type StepFailure, unpack } from './protocol.ts'

export { StepError }

export interface StepsOptions {
  /** How often a step is attempted before it fails. Default: 5. */
  readonly attempts?: number
  /**
   * How long one attempt may take. Default: 120,000, which is longer than a node tries to connect.
   */
  readonly timeoutMs?: number
}

/** The functions that `serveSteps` was given, as a workflow calls them. */
export type Steps<Functions> = {
  readonly [Name in keyof Functions as Functions[Name] extends (...args: never) => unknown
    ? Exclude<Name, symbol | 'then' | 'toJSON' | keyof typeof Object.prototype>
    : never]: Functions[Name] extends (...args: infer Args) => infer Result
    ? (...args: Args) => Promise<Awaited<Result>>
    : never
}

interface Server extends Required<StepsOptions> {
  readonly url: string
}

/**
 * The workflow engine (sandbox/src/guest/workflows/main.js). A deployed workflow keeps the engine
 * of its release, which may lack `uninterrupted`.
 */
interface Engine {
  uninterrupted?<T>(key: string, task: () => Promise<T>): Promise<T>
}

/** The pause after a failed attempt doubles each time. */
const BACKOFF = { firstMs: 1_000, longestMs: 60_000 }

/** The errors of `fetch` after which another attempt may succeed. */
const TEMPORARY = ['FETCH_FAILED', 'TIMEOUT']

/**
 * The functions of a server of steps: `steps<typeof functions>('https://steps.internal')`.
 * @param url lies below a destination that has a `secret`
 */
export function steps<Functions = Record<string, (...args: unknown[]) => unknown>>(
  url: string,
  { attempts = 5, timeoutMs = 120_000, ...others }: StepsOptions = {}
): Steps<Functions> {
  if (!/^https?:\/\//i.test(url)) throw new TypeError('steps() needs the URL of a server of steps')
  const [unknown] = Object.keys(others)
  if (unknown !== undefined)
    throw new TypeError(`steps() has no option ${unknown}; it has attempts and timeoutMs`)
  if (!Number.isSafeInteger(attempts) || attempts < 1)
    throw new TypeError('the option attempts of steps() is a whole number from 1')
  if (!Number.isFinite(timeoutMs) || timeoutMs <= 0)
    throw new TypeError('the option timeoutMs of steps() is a positive number')
  const server = { url, attempts, timeoutMs }
  // Every property is a step, except those that `await`, JSON and printing look up.
  const get = (target: object, name: string | symbol): unknown =>
    typeof name !== 'string' || name in target || name === 'then' || name === 'toJSON'
      ? Reflect.get(target, name)
      : (...args: unknown[]) => callStep(server, name, args)
  return new Proxy({}, { get }) as Steps<Functions>
}

async function callStep(server: Server, name: string, args: readonly unknown[]): Promise<unknown> {
  const engine: Engine | undefined = Reflect.get(globalThis, Symbol.for('halley.run'))
  if (engine === undefined)
    throw new StepError(
      'IMPURE',
      `only a workflow can call the step ${name}; a method can start a workflow`
    )
  const call = {
    name,
    key: crypto.randomUUID(),
    args: args.map((arg, at) => pack(arg, `argument ${at + 1} of ${name}`))
  }
  const task = () => attemptUntilDone(server, call)
  return engine.uninterrupted ? engine.uninterrupted(call.key, task) : task()
}

/** Attempts the step until it returns, fails for good, or has used up its attempts. */
async function attemptUntilDone(server: Server, call: StepCall): Promise<unknown> {
  // The stack for a later error is taken now. After an await, it no longer has the author's line.
  const { stack } = new Error()
  for (let attempt = 1; ; attempt++) {
    const answer = await attemptStep(server, call, attempt)
    if (answer.outcome === 'returned') return unpack(answer)
    const { outcome, code, message } = answer
    if (outcome !== 'threw' || attempt === server.attempts)
      throw Object.assign(new (outcome === 'refused' ? Refusal : StepError)(code, message), {
        stack
      })
    // Jitter keeps runs that have failed together from retrying together.
    const pauseMs =
      Math.min(BACKOFF.firstMs * 2 ** (attempt - 1), BACKOFF.longestMs) * (1 + Math.random() / 5)
    await new Promise((resolve) => setTimeout(resolve, pauseMs))
  }
}

/**
 * Makes one attempt. A failure of the network or of a proxy becomes a `StepFailure` too: `threw` if
 * another attempt may help, and otherwise `rejected`.
 */
async function attemptStep(
  { url, timeoutMs }: Server,
  call: StepCall,
  attempt: number
): Promise<StepAnswer> {
  const failure = (code: string, cause: string, isTemporary: boolean): StepFailure => ({
    outcome: isTemporary ? 'threw' : 'rejected',
    code,
    message: `the step ${call.name} at ${url} has failed in attempt ${attempt}: ${cause}`
  })
  const controller = new AbortController()
  const timer = setTimeout(() => controller.abort(), timeoutMs)
  try {
    const response = await fetch(url, {
      method: 'POST',
      headers: { 'content-type': 'application/json', 'idempotency-key': call.key },
      body: JSON.stringify(call),
      signal: controller.signal
    })
    const { status } = response
    const text = await response.text()
    const cause = `the response is not from serveSteps(): ${status} ${text.slice(0, 200).toWellFormed()}`
    return (
      answerIn(text) ??
      failure('STEP_FAILED', cause, status >= 500 || status === 408 || status === 429)
    )
  } catch (error) {
    if (controller.signal.aborted)
      return failure(
        'TIMEOUT',
        `no response within ${timeoutMs} ms; the server is slow or unreachable`,
        true
      )
    const { code, message } = error as { code?: string; message: string }
    if (code === undefined || code === 'RUN_CANCELLED') throw error
    return failure(code, message, TEMPORARY.includes(code))
  } finally {
    clearTimeout(timer)
  }
}

/** Parses a response. Undefined if it is not from `serveSteps`, but from a proxy, for example. */
function answerIn(text: string): StepAnswer | undefined {
  try {
    const answer = JSON.parse(text)
    return ['returned', 'refused', 'rejected', 'threw'].includes(answer.outcome)
      ? answer
      : undefined
  } catch {
    return undefined
  }
}
