// Helpers for the applications' front ends, the code that turns a client's protocol into requests
// to Halley: addresses, instances of classes, and retries for transient errors. http.ts has what
// their HTTP servers share, and serving.ts starts and stops them.
import { hash, randomUUID } from 'node:crypto'
import { lookup } from 'node:dns/promises'
import { setTimeout as delay } from 'node:timers/promises'
import { retry } from '@halley/clock'
import { backoffMs } from '@halley/model/retries'
import { machineAddresses } from '@halley/network/machine'
import {
  type HalleyError,
  type HalleyNode,
  type Remote,
  retryOf,
  type Storable,
  type Watched
} from 'halley-dht'

/** The interval and the timeout for polling the node's readiness. */
const READY_MS = 200
const READY_WITHIN_MS = 20_000

/** The most attempts of `retried`: about 40 s in total. A dead node is replaced within 20 s. */
const ATTEMPTS = 15
const FIRST_PAUSE_MS = 200
const LONGEST_PAUSE_MS = 4_000
/**
 * A retry at the same node cannot help after these errors: the node stops, the handler has run, or
 * the client has had its share.
 */
const FINAL_HERE = ['STOPPING', 'CLOSED', 'NO_REPLY', 'TOO_MANY_INSTANCES']

/**
 * Passes a value to an object's onUpdate, retrying transient errors. Creates the object first if it
 * does not exist.
 * @returns the object's answer
 */
export function update<T>(
  node: Pick<HalleyNode, 'put'>,
  key: string,
  code: string,
  value: Storable<T> & {}
): Promise<unknown> {
  const put = async () => (await node.put<T>(key, { value, update: true })).value
  return retried(async () => {
    try {
      return await put()
    } catch (error) {
      if ((error as HalleyError).code !== 'NOT_FOUND') throw error
      await node.put(key, { code, ifAbsent: true })
      return put()
    }
  }, 'PRECONDITION_FAILED')
}

/** The value of a key, retrying transient errors. */
export async function valueAt<T>(
  node: Pick<HalleyNode, 'get'>,
  key: string
): Promise<T | undefined> {
  return (await retried(() => node.get<T>(key))).value
}

export type ClassNode = Pick<HalleyNode, 'classes' | 'object'>

/** The instances of a class, which is deployed when it is first needed. */
export class Instances<T> {
  readonly #node: ClassNode
  readonly #name: string
  readonly #deployed: () => Promise<void>

  constructor(node: ClassNode, name: string, code: string) {
    const once = oncePerKey()
    this.#node = node
    this.#name = name
    this.#deployed = () => once(name, () => retried(() => deployOrShare(node, name, code)))
  }

  /** A stub for the instance. Calls are retried after transient errors, and take effect once. */
  of(id: string): Remote<T> {
    const call = async (method: string, args: unknown[]) => {
      await this.#deployed()
      const idempotencyKey = randomUUID()
      let attempts = 0
      return retried(async () => {
        // `elapsedMs: 0` tells the nodes that this is a first attempt. Without it, they would store
        // the response even of a read.
        const options = { idempotencyKey, ...(attempts++ === 0 && { elapsedMs: 0 }) }
        return this.#node.object(this.#name, id, options)[method]?.(...args)
      })
    }
    // The stub must not have a `then`, or `await` would take it for a promise.
    const get = (_: object, method: string) =>
      method === 'then' ? undefined : (...args: unknown[]) => call(method, args)
    return new Proxy({}, { get }) as Remote<T>
  }

  /** Watches a method without arguments, until the signal is aborted. */
  async *watch<Result>(id: string, method: keyof T & string, signal: AbortSignal) {
    await this.#deployed()
    yield* this.#node.classes.watch(this.#name, id, method, [], { signal }) as AsyncGenerator<
      Watched<Result>
    >
  }
}

/**
 * Deploys a class, or else uses the one that another node has deployed. On an open network, only
 * the node that first deployed a class may deploy it again. Its class is used only if it has this
 * same code. Other code may be a stranger's, and calls would give it the users' secrets.
 */
async function deployOrShare({ classes }: ClassNode, name: string, code: string): Promise<void> {
  try {
    await classes.deploy(name, { code })
  } catch (error) {
    const { code: reason, details } = error as HalleyError
    if (reason !== 'NOT_OWNER') throw error
    const { versions = [], stable = 0 } =
      (await classes.list()).find((one) => one.name === name) ?? {}
    const serving = versions.filter(({ version }) => version >= stable)
    if (serving.length > 0 && serving.every((one) => one.hash === hash('sha256', code))) return
    const creator = details.creator ?? details.owner ?? 'an unknown node'
    throw new Error(
      `the class ${name} has other code than this program, and belongs to ${creator}. Upgrade that node and use this application there once, or give the cluster a secret`,
      { cause: error }
    )
  }
}

/** Keys that `oncePerKey` remembers. */
const REMEMBERED = 10_000

/**
 * Returns a function that runs a task unless one with its key is running, or has succeeded lately.
 */
export function oncePerKey(): (key: string, task: () => Promise<unknown>) => Promise<void> {
  const runs = new Map<string, Promise<unknown>>()
  return async (key, task) => {
    if (runs.size === REMEMBERED && !runs.has(key)) runs.clear()
    const run = runs.get(key) ?? task()
    runs.set(key, run)
    await run.catch((error) => {
      if (runs.get(key) === run) runs.delete(key)
      throw error
    })
  }
}

/** Reads `HOST:PORT` of the command line. Ends the program if it is invalid. */
export async function addressOf(text: string) {
  const [, host, port] = /^\[?(.+?)\]?:(\d+)$/.exec(text) ?? []
  if (host === undefined || Number(port) > 65_535) return fail(`${text} is not HOST:PORT`, 2)
  return { ...(await lookup(host).catch((error) => fail(error))), port: Number(port) }
}

/**
 * The addresses at which others reach a server, the best first. For a wildcard address, these are
 * the machine's IPv4 addresses, with loopback last.
 */
export function ownAddresses(address: string): string[] {
  if (address !== '::' && address !== '0.0.0.0') return [address]
  const all = machineAddresses()
  const outer = all.filter(({ internal, family }) => !internal && family === 'IPv4')
  return [...outer.map((one) => one.address), '127.0.0.1']
}

/**
 * Waits for the node to become ready, because most clients retry only a few times.
 * @returns why it is still not ready, if so
 */
export async function notReadyReasons(node: HalleyNode): Promise<readonly string[]> {
  for (let waited = 0; ; waited += READY_MS) {
    const { reasons } = node.readiness()
    if (reasons.length === 0 || waited >= READY_WITHIN_MS) return reasons
    await delay(READY_MS)
  }
}

export function isTransient(error: HalleyError): boolean {
  return retryOf(error) !== 'no' && !FINAL_HERE.includes(error.code)
}

/** Retries transient errors. @param also another error code to retry */
export function retried<T>(act: () => Promise<T>, also?: string): Promise<T> {
  let attempts = 0
  return retry(act, {
    sleep: delay,
    pauseAfter(error) {
      const { code } = error as HalleyError
      // An attempt that ends with NO_MAJORITY has already waited for 8 s, so it counts as five.
      attempts += code === 'NO_MAJORITY' ? 5 : 1
      const isRetryable = isTransient(error as HalleyError) || (also !== undefined && code === also)
      if (attempts >= ATTEMPTS || !isRetryable) return 'give up'
      return backoffMs(attempts - 1, FIRST_PAUSE_MS, LONGEST_PAUSE_MS) * (0.5 + Math.random() / 2)
    }
  })
}

/** Ends the program. */
export function fail(error: Error | string, status = 1): never {
  console.error(error instanceof Error ? error.message : error)
  process.exit(status)
}
