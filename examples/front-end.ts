// Code shared by the example applications' front ends: their options, a Halley node and an HTTP server that start and stop together, and
// retries for transient errors.
import { lookup } from 'node:dns/promises'
import { createServer, IncomingMessage, type Server } from 'node:http'
import { networkInterfaces } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import { type ParseArgsConfig, parseArgs } from 'node:util'
import {
  type CreateNodeOptions,
  createNode,
  type HalleyError,
  type HalleyNode,
  type Storable
} from 'halley-dht'

const TEXT = { type: 'string' } as const
const USUAL = {
  listen: TEXT,
  data: TEXT,
  copies: TEXT,
  bootstrap: { type: 'string' as const, multiple: true as const, default: [] as string[] }
}
const USAGE = 'usage: serve.ts --listen HOST:PORT [--data FOLDER] [--bootstrap ADDRESS]... [--copies COUNT]'
/** The idle timeout of a client. */
const SILENCE_MS = 600_000
/** Clients in Go, such as restic, close an idle connection after 90 s. A server that does so first may race with their next request. */
const IDLE_MS = 120_000
/** The grace period for open requests at shutdown. */
const STOP_MS = 10_000

/** The interval and the timeout for polling the node's readiness. */
const READY_MS = 200
const READY_WITHIN_MS = 20_000

/** About 40 s in total. A dead node is replaced within 20 s. */
const ATTEMPTS = 15
const LONGEST_PAUSE_MS = 4_000
const TRANSIENT =
  /^(BUDGET_EXCEEDED|BUSY|CHAIN_LOST|CLOCK_OFF|NO_REPLICA|(READ|WRITE)_QUORUM_UNMET|STORAGE_FAILED|TIMEOUT|WALL_CLOCK_EXCEEDED)$/

/** Thrown to answer a request with an HTTP error. */
export class HttpError extends Error {
  readonly status: number
  readonly headers: Record<string, string>

  constructor(status: number, message: string, headers: Record<string, string> = {}) {
    super(message)
    this.status = status
    this.headers = headers
  }
}

/**
 * Passes a value to an object's onUpdate, retrying transient errors. Creates the object first if it does not exist.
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

type Options = NonNullable<ParseArgsConfig['options']>
type Values<T extends Options> = ReturnType<typeof parseArgs<{ options: T }>>['values']

/**
 * Serves an application as the command line says.
 * @param name the program's name
 * @param attach makes the server answer requests. The signal is aborted when the program stops. What it returns is awaited before the
 * program says that it serves
 * @param own the options that only this application has, as `parseArgs` takes them. `usage` shows them
 */
export async function serve<T extends Options = Record<never, never>>(
  name: string,
  tuning: CreateNodeOptions['tuning'],
  attach: (node: HalleyNode, server: Server, stopping: AbortSignal, given: Values<T>) => unknown,
  own?: { readonly usage: string; readonly options: T }
): Promise<void> {
  const usage = [USAGE, own?.usage].join(' ')
  const { listen, data, bootstrap, copies, ...given } = options(usage, own?.options)
  const { address, family, port } = await addressOf(listen)
  const node = await createNode({
    ...(data === undefined ? {} : { data }),
    ...(copies === undefined ? {} : { n: Number(copies) }),
    ...(tuning === undefined ? {} : { tuning }),
    bootstrap,
    listen: [`/ip${family}/${address}/tcp/0`]
  }).catch((error) => fail(error))
  const server = createServer({ requestTimeout: 0, keepAliveTimeout: IDLE_MS, IncomingMessage: Upgradable })
  const stopping = new AbortController()
  const attached = attach(node, server, stopping.signal, given as Values<T>)
  server.setTimeout(SILENCE_MS)
  const stop = async (status: number) => {
    stopping.abort()
    setTimeout(() => server.closeAllConnections(), STOP_MS).unref()
    if (server.listening) await new Promise((resolve) => server.close(resolve))
    await node.stop()
    process.exit(status)
  }
  server.listen(port, address, async () => {
    await attached
    console.log(`${name}: http://${listen}/`)
    console.log(`for other machines: --bootstrap ${node.addresses().join(' --bootstrap ')}`)
    if (bootstrap.length === 0 && copies === undefined)
      console.log('2 machines have to be up, since data are kept at 3; for a machine alone add --copies 1')
  })
  server.on('error', (error) => {
    console.error(error.message)
    void stop(1)
  })
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => void stop(0))
}

/** Reads `HOST:PORT` of the command line. Ends the program if it is invalid. */
export async function addressOf(text: string) {
  const [, host, port] = /^\[?(.+?)\]?:(\d+)$/.exec(text) ?? []
  if (host === undefined || Number(port) > 65_535) return fail(`${text} is not HOST:PORT`, 2)
  return { ...(await lookup(host).catch((error) => fail(error))), port: Number(port) }
}

/** The address at which others reach a server. For a wildcard address, this is the machine's first address that is not loopback. */
export function reachable(address: string): string {
  if (address !== '::' && address !== '0.0.0.0') return address
  const all = Object.values(networkInterfaces()).flatMap((some) => some ?? [])
  return all.find(({ internal, family }) => !internal && family === 'IPv4')?.address ?? '127.0.0.1'
}

/**
 * A request that is an upgrade only if it opens a WebSocket. Some clients send `Upgrade: h2c` with each request, and Node.js would give
 * these no answer.
 */
class Upgradable extends IncomingMessage {
  declare private isAsked: boolean

  // The parser sets this before it adds the headers, and reads it after them.
  get upgrade(): boolean {
    return this.isAsked && /^websocket$/i.test(this.headers.upgrade ?? '')
  }

  set upgrade(isAsked: boolean | null) {
    this.isAsked = isAsked === true
  }
}

/** Waits for the node to become ready, because most clients retry only a few times. @returns why it is still not ready, if so */
export async function notReadyReasons(node: HalleyNode): Promise<readonly string[]> {
  for (let waited = 0; ; waited += READY_MS) {
    const { reasons } = node.readiness()
    if (reasons.length === 0 || waited >= READY_WITHIN_MS) return reasons
    await delay(READY_MS)
  }
}

/** Whether an error is transient. */
export function isTransient({ code }: HalleyError): boolean {
  return TRANSIENT.test(code)
}

/** Retries transient errors. @param also another error code to retry */
export async function retried<T>(act: () => Promise<T>, also?: string): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await act()
    } catch (error) {
      const isLast = attempt === ATTEMPTS
      if (isLast || !(isTransient(error as HalleyError) || (error as HalleyError).code === also)) throw error
      await delay(Math.min(100 * 2 ** attempt, LONGEST_PAUSE_MS) * (0.5 + Math.random() / 2))
    }
  }
}

function options(usage: string, own: Options = {}) {
  try {
    const values = parseArgs({ options: { ...own, ...USUAL } }).values as Values<typeof USUAL>
    const { listen, ...others } = values
    if (listen === undefined) throw new Error('--listen is missing')
    return { ...others, listen }
  } catch (error) {
    return fail(`${(error as Error).message}\n${usage}`, 2)
  }
}

/** Ends the program. */
export function fail(error: Error | string, status = 1): never {
  console.error(error instanceof Error ? error.message : error)
  process.exit(status)
}
