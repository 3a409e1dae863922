// Starts the nodes that a suite measures, as processes of `halley start`, and deploys classes on
// them.
import { mkdtempDisposable, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Client, createClient, type User } from '@halley/client'
import { Cluster } from '../../test/faults/force/cluster.ts'
import {
  acquainted,
  Processes,
  type Started,
  type Surroundings
} from '../../test/faults/force/processes.ts'
import { classCode } from '../../test/support/class-code.ts'
import { eventually, LIMIT_MS } from '../../test/support/wait.ts'

/** The flags of a node without peers. */
export const ALONE = ['--n', '1', '--r', '1', '--w', '1']

/** The token that a suite's own requests carry. Nodes without tokens ignore it. */
export const OPERATOR = 'o'.repeat(32)

export const temporaryFolder = (parent = tmpdir()) =>
  mkdtempDisposable(join(parent, 'halley-bench-'))

export interface Setup {
  readonly flags?: readonly string[]
  /** The contents of files, by the flags that name them. */
  readonly files?: Readonly<Record<string, string>>
  /** The sources of the classes to deploy, by their names. */
  readonly classes?: Readonly<Record<string, string>>
  /** Called before each start, for what differs between the nodes. */
  readonly placeNode?: () => Promise<Surroundings & { readonly flags: readonly string[] }>
}

export type Nodes = Awaited<ReturnType<typeof startNodes>>

/** Starts a network with default flags, and waits until its nodes know each other. */
export async function startNodes(
  count: number,
  { flags = [], files = {}, classes = {}, placeNode }: Setup = {}
) {
  await using starting = new AsyncDisposableStack()
  const processes = starting.adopt(await Processes.create(), (all) => all.close())
  const words = [...flags, ...(count === 1 ? ALONE : [])]
  for (const [flag, text] of Object.entries(files)) {
    await writeFile(processes.folderOf(flag), text)
    words.push(flag, processes.folderOf(flag))
  }
  const all: Started[] = []
  while (all.length < count) {
    const place = { flags: [], hasAllWorkers: true, ...(await placeNode?.()) }
    all.push(
      await processes.start(`n${all.length}`, all[0]?.addresses, [...words, ...place.flags], place)
    )
  }
  await acquainted(all, OPERATOR)
  const url = (at = 0): string => (all[at % count] as Started).http
  for (const [name, source] of Object.entries(classes))
    await deploy(url(), name, await classCode(source))
  const opened = starting.move()
  /** A new client of one node. It is closed with the nodes. */
  const connect = (at: number, token = OPERATOR, user?: User): Client => {
    const client = createClient({
      nodes: url(at),
      token,
      timeoutMs: LIMIT_MS,
      ...(user && { user })
    })
    return opened.adopt(client, () => client.close())
  }
  const clients: Client[] = []
  return {
    all,
    processes,
    pids: all.map(({ process }) => process.pid as number),
    url,
    connect,
    /** The shared client of a node. Here and in `url` and `connect`, the number wraps around. */
    client: (at = 0): Client => (clients[at % count] ??= connect(at)),
    [Symbol.asyncDispose]: () => opened.disposeAsync()
  }
}

/** The nodes of `startProxied`. */
export const NAMES = ['a', 'b', 'c']

export type Proxied = Awaited<ReturnType<typeof startProxied>>

/** Starts three nodes behind proxies, which can delay and cut their links. */
export async function startProxied(seed: string) {
  const cluster = await Cluster.start({ names: NAMES, placement: 'xor', seed })
  return Object.assign(cluster, {
    url: (name: string) => cluster.http(name) as string,
    pids: () => NAMES.map((name) => cluster.pid(name) as number),
    [Symbol.asyncDispose]: () => cluster.close()
  })
}

/** Deploys compiled code. A new network refuses that until it has its groups. */
export async function deploy(url: string, name: string, code: string): Promise<void> {
  await eventually(() => ask(`${url}/v1/classes/${name}`, 'PUT', { code }))
}

/**
 * Makes a request as the operator, and returns the JSON of its response.
 * @throws Error unless it succeeds
 */
export async function ask<T>(url: string, method = 'GET', body?: object): Promise<T> {
  const headers = {
    authorization: `Bearer ${OPERATOR}`,
    ...(body && { 'content-type': 'application/json' })
  }
  const answer = await fetch(url, { method, headers, body: JSON.stringify(body) })
  if (!answer.ok) throw new Error(`${method} ${url}: ${await answer.text()}`)
  return (await answer.json()) as T
}
