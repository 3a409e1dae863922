// Runs the requests of visitors (clients with only the scope `call` or `owned`) within their shares
// of the CPU. shares.ts decides; this file delays or refuses the requests, and charges the work
// that they have caused.
//
// The node publishes the price of each run of a method on the diagnostics channel METHOD_RUNS. A
// "meter" is the callback by which a request in flight receives the prices of its own runs.
//
// A price is milliseconds of CPU. `decide` charges the expected price in advance (`paidMs`), and
// `settle` the difference to the real one. Shares mostly apply only while others use the node, so
// every client is reported to `seen`: as undefined if it is not a visitor.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { setTimeout } from 'node:timers/promises'
import { CountMap, LruMap, type Millis } from '@halley/basics'
import { activeMs, steadyMs } from '@halley/clock'
import { METHOD_RUNS, type MethodRun, sha256, sourceOf, type Visitor } from '@halley/model'
import { type CallResult, HalleyError, type HalleyNode } from 'halley'
import type { Answer, Call, State } from '../call.ts'
import type { MetricTable } from '../monitoring/metrics.ts'
import { jwtOf } from '../parsing/read-request.ts'
import {
  isWrongRequest,
  priceOfFailure,
  priceOfInput,
  priceOfOutput,
  priceOfUsage
} from './prices.ts'
import { type Decision, MAX_WAIT_MS, Shares, type Visit } from './shares.ts'

/**
 * A refusal is not sent at once. It is delayed by this much, times the number of the visitor's
 * refusals that are being delayed. Otherwise the visitor would send its next request at once.
 */
const HOLD_MS = 100

/**
 * While a request is delayed for longer than this, its WebSocket is not read, because its client
 * can send without waiting for answers.
 */
const PAUSE_MS = 50

/** While visitors send requests, the utilization of the thread is sampled this often. */
const SAMPLE_MS = 100

/**
 * This much of an emitted method's price is free. The rates of room-limits.ts already limit emits,
 * and a game at one address must be able to use them in full.
 */
const FREE_EMIT_MS = 0.25

/** For how many verified JWTs the user is remembered. */
const JWTS = 8_192

type VisitedNode = Pick<HalleyNode, 'id' | 'identify'>

type Run = (call: Call) => Answer | Promise<Answer>

/** Is told the price of each run of a method. */
type Meter = (ms: number) => void

export const VISIT_METRICS: MetricTable<Visits['counts']> = {
  halley_visitors_delayed_total: {
    help: 'requests of visitors that waited for their [share](../operate/resources.md#fair-shares) of the CPU',
    read: ({ delayed }) => delayed
  },
  halley_visitors_refused_total: {
    help: 'requests and watches of visitors that got `BUSY`, and their emits that were dropped, because they had used up their [share](../operate/resources.md#fair-shares) of the CPU',
    read: ({ refused }) => refused
  }
}

export class Visits {
  readonly counts = { delayed: 0, refused: 0 }
  readonly #node: VisitedNode
  readonly #now: () => Millis
  readonly #shares = new Shares()
  /**
   * The meters of the calls and watches in flight, by the fields that a MethodRun has too: whether
   * it is a watch, the address and the path.
   */
  readonly #meters = new Map<string, Set<Meter>>()
  /** The user of each verified JWT, by the JWT's hash. */
  readonly #users = new LruMap<string, Visitor>(JWTS)
  /** How many delayed refusals each visitor has waiting. */
  readonly #held = new CountMap<Visitor>()
  #sample = { at: 0, active: 0 }

  constructor(node: VisitedNode, now = steadyMs) {
    this.#now = now
    this.#node = node
  }

  /** Subscribes to the prices that the node publishes. Returns a function that unsubscribes. */
  begin(): () => void {
    const onRun = (run: unknown): void => this.#meter(run as MethodRun)
    subscribe(METHOD_RUNS, onRun)
    return () => void unsubscribe(METHOD_RUNS, onRun)
  }

  /**
   * Runs a request, within its share if it is a visitor's.
   * @param values the number of JSON values in its body and query
   */
  serve(call: Call, values: number, run: Run): Answer | Promise<Answer> {
    const { right, isForClass } = call.about
    if (right !== 'read' && right !== 'write' && !isForClass) return run(call)
    if (call.isVisitor()) return this.#visit(call, values, run)
    this.#shares.seen(undefined, this.#now())
    return run(call)
  }

  /**
   * Returns the function that charges each emit (a call without a response) of a room's connection.
   * @param join the request that opens the connection whose emits are to be charged
   */
  meterOf(join: Call): NonNullable<Call['meter']> {
    return (method, send) => {
      if (join.isVisitor()) return this.#emit({ ...join, params: [...join.params, method] }, send)
      this.#shares.seen(undefined, this.#now())
      return send()
    }
  }

  /**
   * Identifies the visitor by the user of its JWT, or else by its address, and notes that it uses
   * the node. Returns `jwt` if its user is not known yet.
   */
  #arrive(call: Call, inputMs: number): Pick<Ticket, 'visit' | 'jwt'> {
    const { about, params, connection, address, method } = call
    const jwt = about.isForOwnedKeys || about.isForClass ? undefined : jwtOf(call.headers)
    const source = sourceOf(address ?? 'unknown')
    const visitor = (jwt && this.#users.get(sha256(jwt))) || source
    // The kind (`Visit.kind` in shares.ts) is the HTTP method, the class or key, and the method
    // that is called, if any.
    const kind = `${method} ${params[0]} ${about.calls ?? (about.isForVisitors ? params.at(-1) : '')}`
    this.#sampleIfDue()
    this.#shares.seen(visitor, this.#now())
    return {
      visit: { visitor, connection, kind, inputMs },
      jwt: visitor === source ? jwt : undefined
    }
  }

  async #visit(call: Call, values: number, run: Run): Promise<Answer> {
    const { visit, jwt } = this.#arrive(call, priceOfInput(call, values))
    const first = this.#shares.decide(visit, this.#now())
    const paidMs =
      'waitMs' in first && first.waitMs === 0 ? first.paidMs : await this.#wait(call, visit, first)
    const ticket = { call, visit, paidMs, jwt }
    return call.about.isEndless ? this.#watch(ticket, run) : this.#ask(ticket, run)
  }

  #sampleIfDue(): void {
    const at = this.#now()
    if (at - this.#sample.at < SAMPLE_MS) return
    const active = activeMs()
    this.#shares.sampled((active - this.#sample.active) / (at - this.#sample.at))
    this.#sample = { at, active }
  }

  /**
   * Waits out a delay. After a refusal it waits too, and then decides once more. Returns what was
   * paid.
   * @throws HalleyError BUSY
   */
  async #wait(call: Call, visit: Visit, first: Decision): Promise<number> {
    const [gone, { visitor }] = [call.signal(), visit]
    let decision = first
    if ('retryAfterMs' in decision) {
      this.#held.add(visitor, 1)
      const held = this.#held.of(visitor)
      // The delay is partly random. Refusals that are sent together would make their clients retry
      // together, and reading all those requests would stall the node.
      await pause(call, Math.min(MAX_WAIT_MS, held * HOLD_MS) * (1 - Math.random() / 2))
      this.#held.add(visitor, -1)
      if (!gone.aborted) decision = this.#shares.decide(visit, this.#now())
    }
    if ('retryAfterMs' in decision) throw this.#busy(decision.retryAfterMs)
    this.counts.delayed++
    if (decision.waitMs > 0) await pause(call, decision.waitMs)
    // A request whose client has left is not run, because it may have gone to another node since.
    if (gone.aborted) throw this.#busy(0)
    return decision.paidMs
  }

  /** Runs a request that has one answer, and then charges its real price. */
  async #ask({ call, visit, paidMs, jwt }: Ticket, run: Run): Promise<Answer> {
    let handlerMs = 0
    const unmeter = this.#addMeter(call, (ms) => {
      handlerMs += ms
    })
    try {
      const answer = await run(call)
      const { body = {}, unabridged = body } = answer
      const workMs = Math.max(handlerMs, priceOfUsage(body)) + priceOfOutput(unabridged)
      this.#shares.settle(visit, paidMs, workMs, false, this.#now())
      if (jwt) await this.#identify(jwt)
      return answer
    } catch (error) {
      const workMs = Math.max(handlerMs, priceOfFailure(call, error))
      this.#shares.settle(visit, paidMs, workMs, isWrongRequest(error), this.#now())
      throw error
    } finally {
      unmeter()
    }
  }

  /**
   * Runs an emit. It must keep its place among those of its connection, so it is never delayed. It
   * is dropped where a request would be refused.
   */
  async #emit(call: Call, send: () => Promise<CallResult>): Promise<void> {
    const { visit } = this.#arrive(call, 0)
    const decision = this.#shares.decide(visit, this.#now())
    if ('retryAfterMs' in decision) return void this.counts.refused++
    let handlerMs = 0
    const unmeter = this.#addMeter(call, (ms) => {
      handlerMs += ms
    })
    const settle = (leastMs: number, hasFailed: boolean): void => {
      const workMs = Math.max(0, Math.max(handlerMs, leastMs) - FREE_EMIT_MS)
      unmeter()
      this.#shares.settle(visit, decision.paidMs, workMs, hasFailed, this.#now())
    }
    await send().then(
      (result) => settle(priceOfUsage(result), false),
      (error) => settle(priceOfFailure(call, error), isWrongRequest(error))
    )
  }

  /** Starts a watch, which ends with BUSY once the visitor has used up its share. */
  async #watch(ticket: Ticket, run: Run): Promise<Answer> {
    const { call } = ticket
    const overdrawn = new AbortController()
    const answer = await run({
      ...call,
      signal: () => AbortSignal.any([call.signal(), overdrawn.signal])
    })
    return answer.changes
      ? { ...answer, changes: this.#states(ticket, answer.changes, overdrawn) }
      : answer
  }

  /** Passes on the states of a watch, and charges the handler runs and the output of each. */
  async *#states(
    { call, visit, paidMs, jwt }: Ticket,
    states: AsyncIterable<State>,
    overdrawn: AbortController
  ): AsyncGenerator<State, void, void> {
    // Until its first state, a watch is charged like a call: `firstMs` adds up its work, and
    // `settle` charges the sum. From then on `firstMs` is undefined, and work is charged as it
    // comes.
    let firstMs: number | undefined = 0
    const settle = (hasFailed: boolean): void => {
      if (firstMs !== undefined) this.#shares.settle(visit, paidMs, firstMs, hasFailed, this.#now())
      firstMs = undefined
    }
    const charge = (ms: number): void => {
      if (firstMs !== undefined) firstMs += ms
      else if (!overdrawn.signal.aborted) {
        const retryAfterMs = this.#shares.watched(visit, ms, this.#now())
        if (retryAfterMs > 0) overdrawn.abort(this.#busy(retryAfterMs))
      }
    }
    const unmeter = this.#addMeter(call, charge)
    // The meter is also removed on a disconnect. The `finally` below may never run if the client is
    // gone, because nobody then asks for the next state.
    call.signal().addEventListener('abort', unmeter)
    try {
      for await (const state of states) {
        if (state.error === undefined) charge(priceOfOutput(state.body))
        const isFirst = firstMs !== undefined
        settle(false)
        if (jwt && isFirst && state.error === undefined) await this.#identify(jwt)
        yield state
      }
    } catch (error) {
      settle(isWrongRequest(error))
      throw error
    } finally {
      settle(false)
      unmeter()
    }
    overdrawn.signal.throwIfAborted()
  }

  /** Returns a function that removes the meter, which is idempotent. */
  #addMeter({ address, params, about }: Call, meter: Meter): () => void {
    const path = about.calls === undefined ? params : [...params.slice(0, 2), about.calls]
    const name = `${about.isEndless === true} ${address} ${path.join('/')}`
    const meters = this.#meters.get(name) ?? new Set()
    this.#meters.set(name, meters.add(meter))
    return () => {
      if (meters.delete(meter) && meters.size === 0) this.#meters.delete(name)
    }
  }

  /**
   * Passes the price of a run to its request. If several requests match, they are charged in turn,
   * as the instance runs them in turn.
   */
  #meter({ node, address, path, isWatch, ms }: MethodRun): void {
    const meters =
      node === this.#node.id ? this.#meters.get(`${isWatch} ${address} ${path}`) : undefined
    const [meter] = meters ?? []
    if (meters === undefined || meter === undefined) return
    meters.delete(meter)
    meters.add(meter)
    meter(ms)
  }

  /**
   * Gives the user of a valid JWT a share of its own from now on. The JWT is verified here, because
   * some routes ignore it, so a request's success proves nothing. After any other route this is
   * cheap: the node has cached the result.
   */
  async #identify(jwt: string): Promise<void> {
    try {
      const { user } = await this.#node.identify(jwt)
      this.#users.set(sha256(jwt), `the user ${JSON.stringify(user)}`)
    } catch (error) {
      // The visitor of a refused JWT stays known by its address.
      if (!(error instanceof HalleyError)) throw error
    }
  }

  #busy(retryAfterMs: Millis): HalleyError {
    this.counts.refused++
    const message = 'this visitor has used up its share of the CPU of this node; nothing was done'
    return new HalleyError('BUSY', message, { retryAfterMs })
  }
}

/** A request that may begin. */
interface Ticket {
  readonly call: Call
  readonly visit: Visit
  readonly paidMs: number
  /** A JWT whose user is not known yet. */
  readonly jwt: string | undefined
}

async function pause({ pauseReading }: Call, ms: Millis): Promise<void> {
  const resume = ms > PAUSE_MS ? pauseReading?.() : undefined
  await setTimeout(ms)
  resume?.()
}
