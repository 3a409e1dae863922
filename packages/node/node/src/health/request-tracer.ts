// Request tracing. If a client asks for a trace, each node that the request touches logs a line
// with its id.
//
//   client ──► this node ──traced, request──► coordinator ──traced, write──► replica
//                 │                              │                              │
//          request 7f: put "k"            request 7f: put "k"            request 7f: write "k"
//
// The node's state machines turn inputs into effects, and are unaware of tracing. So this file
// infers it: an effect belongs to the request whose input has caused it, and an answer to the
// request whose effect it answers. If requests wait for each other at a busy object, one may get
// the lines of another. The message `traced` goes just before an RPC, has the same id, and names
// its request.

import { LruMap, type Millis, type Rate, TokenBucket } from '@halley/basics'
import type { RequestName } from '@halley/local-client'
import {
  bareKey,
  type ClientRequest,
  type ClientResponse,
  type Failure,
  type Message,
  type NodeId
} from '@halley/model'
import type { Input } from '../cores/index.ts'
import { steadyNow } from '../driver/clock.ts'
import type { UntimedEvent } from './event-monitor.ts'

/**
 * RPCs of traced requests that are remembered. An answer that is overtaken by this many other RPCs
 * is not logged.
 */
const MAX_TRACKED_RPCS = 1_000

/**
 * Rate limits for the log: the burst size, and the interval after which one more request may be
 * logged. Proxies can ask for all requests to be traced, and when nodes are down, all requests may
 * fail.
 */
const TRACED_RATE: Rate = { size: 100, gain: 1, everyMs: 10_000 }
const FAILED_RATE: Rate = { size: 20, gain: 1, everyMs: 60_000 }
const TRACED_BY_PEERS_RATE: Rate = { size: 200, gain: 1, everyMs: 2_000 }

/** Failures of the network, which are logged. All others concern only the client. */
const NETWORK_FAILURES: ReadonlySet<string> = new Set([
  'READ_QUORUM_UNMET',
  'WRITE_QUORUM_UNMET',
  'NO_REPLICA',
  'NO_MAJORITY',
  'FOUNDER_UNREACHABLE',
  'CLASS_UNAVAILABLE',
  'INSTANCE_UNREACHABLE',
  'TIMEOUT',
  'STORAGE_FAILED',
  'SANDBOX_FAULT',
  'CHAIN_LOST',
  'CHAIN_TIMEOUT'
])

interface TracedRpc {
  readonly request: string
  readonly since: Millis
  /** `put "k"`; absent until the RPC itself has arrived. */
  what?: string
}

export class RequestTracer {
  readonly #log: (event: UntimedEvent) => void
  /** Inputs that belong to traced requests, until the node takes them. */
  readonly #inputs = new Map<Input, string>()
  /**
   * For each RPC that this node has sent for a traced request, that request. See `nameOf` for the
   * keys.
   */
  readonly #sentRpcs = new LruMap<string, string>(MAX_TRACKED_RPCS)
  /** The RPCs of traced requests that this node has received and not yet answered. */
  readonly #receivedRpcs = new LruMap<string, TracedRpc>(MAX_TRACKED_RPCS)
  readonly #traced = new TokenBucket(TRACED_RATE)
  readonly #failed = new TokenBucket(FAILED_RATE)
  readonly #tracedByPeers = new TokenBucket(TRACED_BY_PEERS_RATE)

  constructor(log: (event: UntimedEvent) => void) {
    this.#log = log
  }

  // ── clients of this node ──

  /** A client sends a request. Returns whether it is traced. */
  begins({ isTraced }: RequestName): boolean {
    return isTraced && this.#traced.take(steadyNow())
  }

  /** The client's request is answered. @param wasTraced the result of `begins` */
  ended(
    { id }: RequestName,
    wasTraced: boolean,
    request: ClientRequest,
    response: ClientResponse,
    since: Millis
  ): void {
    const failure = response.ok ? undefined : response.failure
    const isNetworkFailure = failure !== undefined && NETWORK_FAILURES.has(failure.code)
    if (wasTraced || (isNetworkFailure && this.#failed.take(steadyNow())))
      this.#logStep(id, operationOf(request), since, failure)
  }

  // ── inputs of this node ──

  add(input: Input, request: string): void {
    this.#inputs.set(input, request)
  }

  /** The request that the input belongs to, if it is traced. */
  take(input: Input): string | undefined {
    if (this.#inputs.size === 0) return undefined
    const request = this.#inputs.get(input)
    this.#inputs.delete(input)
    return request
  }

  // ── messages ──

  /** A message arrived. Returns the request that it belongs to, if it is traced. */
  received(from: NodeId, message: Message): string | undefined {
    if (message.type === 'traced') {
      const since = steadyNow()
      if (this.#tracedByPeers.take(since))
        this.#receivedRpcs.set(nameOf(from, message), { request: message.request, since })
      return undefined
    }
    if (this.#receivedRpcs.size === 0 && this.#sentRpcs.size === 0) return undefined
    if (!isWaitedFor(message)) return this.#sentRpcs.take(nameOf(from, message))
    const served = this.#receivedRpcs.peek(nameOf(from, message))
    if (served !== undefined) served.what = textOf(message)
    return served?.request
  }

  /**
   * A message is sent.
   *
   * @param request the traced request that it belongs to, if there is one
   * @returns the message that has to go before it, if any
   */
  sent(to: NodeId, message: Message, request: string | undefined): Message | undefined {
    if (this.#receivedRpcs.size > 0) this.#answered(to, message)
    if (request === undefined || !isWaitedFor(message)) return undefined
    this.#sentRpcs.set(nameOf(to, message), request)
    return { type: 'traced', id: message.id, request }
  }

  #answered(to: NodeId, message: Message): void {
    if (isWaitedFor(message)) return
    const served = this.#receivedRpcs.take(nameOf(to, message))
    if (served?.what === undefined) return
    this.#logStep(served.request, `${served.what} for ${to}`, served.since, failureIn(message))
  }

  #logStep(request: string, what: string, since: Millis, failure: Failure | undefined): void {
    const ms = steadyNow() - since
    const outcome = failure === undefined ? 'answered' : `failed with ${failure.code}`
    this.#log({
      level: failure === undefined ? 'info' : 'warn',
      event: 'request',
      message: `request ${request}: ${what}: ${outcome} after ${ms} ms`,
      ...(failure && { cause: failure.message }),
      details: { request, ms, ...(failure && { code: failure.code }) }
    })
  }
}

function nameOf(node: NodeId, { id }: Message): string {
  return `${id} ${node}`
}

type Rpc = Extract<Message, { type: 'request' | 'read' | 'write' }>

/** Whether a client's request waits for the answer to this message. */
export function isWaitedFor(message: Message): message is Rpc {
  return (
    message.type === 'request' ||
    ((message.type === 'read' || message.type === 'write') && !message.background)
  )
}

function textOf(rpc: Rpc): string {
  return rpc.type === 'request'
    ? operationOf(rpc.request)
    : `${rpc.type} ${JSON.stringify(bareKey(rpc.key))}`
}

function operationOf({ op, key }: ClientRequest): string {
  return `${op} ${JSON.stringify(bareKey(key))}`
}

function failureIn(message: Message): Failure | undefined {
  if (message.type === 'failed') return message.failure
  return message.type === 'response' && !message.response.ok ? message.response.failure : undefined
}
