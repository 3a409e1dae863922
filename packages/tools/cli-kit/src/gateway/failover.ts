// Lets a command use all nodes of its settings file. Its requests go to one node until that fails,
// and then to the next.
//
// 1. A node is probed before it gets its first request, so no write is sent to a node that is
//    paused already.
// 2. A failed request is sent to the next node only if it is idempotent, or cannot have run. A
//    request with an id (`attempt`) that may have run is retried by its sender (objects.ts). Any
//    other fails, and its error says that the outcome is unknown.
// 3. While a request that can be repeated waits, its node is probed again, so a pause costs seconds
//    instead of the request's timeout.
import { setTimeout } from 'node:timers/promises'
import { effectOf } from '@halley/model/retries'
import { asResult, CliError } from '../errors.ts'
import { printWarning, type Terminal } from '../output/terminal.ts'
import {
  type ApiRequest,
  ask,
  isIdempotent,
  type NodeChoice,
  type Send,
  type Target
} from './ask.ts'
import { isTransient } from './retries.ts'

/** A node has this long to answer a probe before the next one is probed as well. */
const HEAD_START_MS = 2_000
const PROBE_MS = 5_000
/** The interval of the probes while a request waits. */
const RECHECK_MS = 3_000

class Failover implements NodeChoice {
  /** In the order of preference. A node that fails moves to the end. */
  nodes: readonly string[]
  /**
   * The node that gets all requests. Undefined at first and after a failure, until a request looks
   * for one.
   */
  #chosen: Promise<string> | undefined
  /** The probe that all waiting requests of a node share. */
  readonly #rechecks = new Map<string, Promise<boolean>>()

  constructor(nodes: readonly string[]) {
    this.nodes = nodes
  }

  async send<T>(target: Target, apiRequest: ApiRequest, send: Send<T>): Promise<T> {
    for (let left = this.nodes.length; ; left--) {
      this.#chosen ??= firstToAnswer(target, this.nodes)
      const chosen = this.#chosen
      let node: string | undefined
      try {
        node = await chosen
        return await this.#sendWhileAlive(at(target, node), apiRequest, send)
      } catch (error) {
        // After a transient error, another node may succeed. For example, this node may be cut off
        // from the others, and so reach neither replicas nor leaders.
        if (!isTransient(error)) throw error
        // If several requests fail together, only the first one moves on to the next node.
        if (this.#chosen === chosen) this.#moveOnFrom(node)
        if (node === undefined || left === 1 || !mayResend(apiRequest, error)) throw error
      }
    }
  }

  /** @param node undefined if no node has answered its probe */
  #moveOnFrom(node: string | undefined): void {
    this.#chosen = undefined
    const next = node === undefined ? 0 : this.nodes.indexOf(node) + 1
    this.nodes = [...this.nodes.slice(next), ...this.nodes.slice(0, next)]
  }

  /** Rule 3: abandons a repeatable request as soon as its node fails a probe. */
  async #sendWhileAlive<T>(target: Target, apiRequest: ApiRequest, send: Send<T>): Promise<T> {
    if (!isIdempotent(apiRequest) && apiRequest.attempt === undefined)
      return send(target, apiRequest)
    const abandon = new AbortController()
    const recheck = async (): Promise<void> => {
      if (await this.#isSilent(target)) abandon.abort()
    }
    const timer = setInterval(recheck, RECHECK_MS)
    try {
      return await send(target, { ...apiRequest, signal: abandon.signal })
    } finally {
      clearInterval(timer)
    }
  }

  /** Probes the node, or joins the probe in flight. A node that sends an error is not silent. */
  #isSilent(target: Target): Promise<boolean> {
    const isSilent =
      this.#rechecks.get(target.node) ??
      probe(target).then((failure) => {
        this.#rechecks.delete(target.node)
        return failure?.code === 'NODE_UNREACHABLE'
      })
    this.#rechecks.set(target.node, isSilent)
    return isSilent
  }
}

/** Undefined for a single node, which needs no probes. */
export function failoverOf(nodes: readonly string[]): NodeChoice | undefined {
  const distinct = [...new Set(nodes)]
  return distinct.length > 1 ? new Failover(distinct) : undefined
}

/**
 * The target with only the first node of the settings file, and no failover. It is for commands
 * such as `halley compact`, which act on the very node that they ask.
 */
export function firstNode<T extends Target>(target: T): T {
  return at(target, target.node)
}

/**
 * Chooses the node of a command. `first` is the first node that answers, and `others` follow it in
 * the settings file.
 */
export type ChooseNode = (first: Target, others: readonly Target[]) => Promise<Target>

/**
 * The first node that answers, for a command whose requests all have to reach the same one. Warns
 * if that is not the first of the file.
 * @throws CliError NODE_UNREACHABLE
 */
export async function oneNode<T extends Target & { readonly json?: boolean }>(
  target: T,
  terminal: Terminal,
  choose: ChooseNode = async (first) => first
): Promise<T> {
  if (target.failover === undefined) return target
  const { nodes } = target.failover
  const first = await firstToAnswer(target, nodes)
  const others = nodes.slice(nodes.indexOf(first) + 1).map((other) => at(target, other))
  const { node } = await choose(at(target, first), others)
  const warning = `${target.node} does not answer, so ${node} is asked instead`
  if (first !== target.node) printWarning(terminal, target, warning)
  return at(target, node)
}

function at<T extends Target>(target: T, node: string): T {
  return { ...target, node, failover: undefined }
}

/** Rule 2: whether the failed request may be sent to the next node. */
function mayResend(apiRequest: ApiRequest, error: CliError): boolean {
  if (isIdempotent(apiRequest)) return true
  if (apiRequest.attempt !== undefined) return effectOf(error) === 'none'
  // A node may have taken some steps of a request before it reports an error, so only a failed
  // connect proves that nothing has run.
  const { code, syscall } = (error.cause ?? {}) as NodeJS.ErrnoException
  return code === 'ECONNREFUSED' || syscall === 'connect' || syscall === 'getaddrinfo'
}

/**
 * Probes the nodes in their order, and returns the first that passes. If none passes, it returns
 * the first that has answered with an error, because a proxy may hide /healthz.
 * @throws CliError NODE_UNREACHABLE
 */
async function firstToAnswer(target: Target, nodes: readonly string[]): Promise<string> {
  const found = new AbortController()
  const { signal } = found
  const probes: Promise<CliError | undefined>[] = []
  let winner: string | undefined
  for (const node of nodes) {
    const probed = probe(at(target, node), signal).then((failure) => {
      if (failure !== undefined) return failure
      winner ??= node
      found.abort()
      return undefined
    })
    probes.push(probed)
    await Promise.race([probed, setTimeout(HEAD_START_MS, undefined, { ref: false })])
    if (winner !== undefined) break
  }
  const failures = await Promise.all(probes)
  winner ??= nodes[failures.findIndex((failure) => failure?.code !== 'NODE_UNREACHABLE')]
  if (winner !== undefined) return winner
  const [{ code, message, details, cause }] = failures as [CliError]
  throw new CliError(code, `${message}; nor at ${nodes.slice(1).join(', ')}`, details, cause)
}

/**
 * Asks /healthz, which needs no token, and resolves to the failure, if any. It does not ask
 * /readyz: a node that has recently been asked for /readyz assumes that it is behind a load
 * balancer, and delays its shutdown by 10 s (`--drain`).
 */
function probe({ node, ca }: Target, signal?: AbortSignal): Promise<CliError | undefined> {
  const apiRequest = { method: 'GET', path: '/healthz', silenceMs: PROBE_MS, signal } as const
  return ask({ node, ...(ca && { ca }) }, apiRequest).then(() => undefined, asResult)
}
