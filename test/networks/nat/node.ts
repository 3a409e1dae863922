// The process of a Halley node that a test drives through test-node.ts: it gets one request in each
// line of standard input, and answers in lines of standard output.
import { createInterface } from 'node:readline'
import { setTimeout } from 'node:timers/promises'
import { runInThisContext } from 'node:vm'
import { multiaddr } from '@multiformats/multiaddr'
import type { CreateNodeOptions } from 'halley'
import { until } from '../../support/wait.ts'

export interface Request {
  readonly number: number
  readonly call:
    | 'put'
    | 'get'
    | 'status'
    | 'peers'
    | 'stop'
    | 'logged'
    | 'dial'
    | 'announce'
    | 'run'
  /** For `run`: the source of a function, and its arguments after the `Scope`. */
  readonly source?: string
  readonly args?: readonly unknown[]
  readonly key?: string
  readonly addresses?: readonly string[]
  readonly isOrdered?: boolean
  readonly put?: { readonly value?: string; readonly code?: string }
}

/**
 * The first argument of a function that `TestNode.run` sends to this process. The function travels
 * as text, so it cannot use its closure.
 */
export interface Scope<Kept = object> {
  readonly node: Awaited<ReturnType<typeof createNode>>
  /** State that is kept from one call to the next. */
  readonly kept: Kept
  readonly until: typeof until
  /** For further nodes in the same process. */
  readonly createNode: typeof createNode
}

export interface Answer {
  readonly number: number
  readonly result?: unknown
  readonly error?: string
}

const say = (message: object): void => void process.stdout.write(`${JSON.stringify(message)}\n`)

const logged: string[] = []
const { createNode } = (await import(process.argv[3] ?? 'halley')) as typeof import('halley')
const options = JSON.parse(process.argv[2] ?? '{}') as CreateNodeOptions
const node = await createNode({ ...options, log: ({ event }) => logged.push(event) })
const scope: Scope = { node, kept: {}, until, createNode }
say({ id: node.id, addresses: node.addresses() })

for await (const line of createInterface({ input: process.stdin })) void answer(JSON.parse(line))
await node.stop()

async function answer({
  number,
  call,
  key = '',
  isOrdered,
  put = {},
  addresses = [],
  source,
  args = []
}: Request): Promise<void> {
  const objects = isOrdered ? node.ordered : node
  const calls = {
    put: () => objects.put(key, put),
    get: () => objects.get(key),
    status: () => node.status(),
    peers: () => node.peers(),
    stop: () => node.stop(),
    logged: () => logged,
    announce: () => node.topics.announce(key),
    dial: () => dialDirectly(addresses),
    run: () => runInThisContext(`(${source})`)(scope, ...args)
  }
  try {
    say({ number, result: (await calls[call]()) ?? null })
  } catch (error) {
    say({ number, error: `${(error as { code?: string }).code}: ${(error as Error).message}` })
  }
}

/**
 * Waits for a direct connection as docs/build/libp2p.md shows, but for longer. Resolves to the
 * address of the one that carried a stream.
 */
async function dialDirectly(addresses: readonly string[]): Promise<string> {
  let connection = await node.libp2p.dial(addresses.map((address) => multiaddr(address)))
  for (let tries = 0; !connection.direct && tries < 1_000; tries++) {
    await setTimeout(100)
    connection =
      node.libp2p.getConnections(connection.remotePeer).find((one) => one.direct) ?? connection
  }
  await (await connection.newStream('/ipfs/ping/1.0.0')).close()
  return connection.remoteAddr.toString()
}
