// Ten real nodes, six of them behind routers. Every node puts, gets and runs handlers, while one of
// the servers, which relay for the homes, is killed. Then a router restarts and machines move,
// while their nodes put objects.
import assert from 'node:assert/strict'
import type { Status } from 'halley'
import type { Internet, Machine, Router } from '../../support/internet.ts'
import { eventually, until } from '../../support/wait.ts'
import type { Request } from './node.ts'
import { TestNode } from './test-node.ts'

const SERVERS = 4
/** Homes behind each router. The forgetful one is itself behind that of a carrier. */
const ROUTERS: readonly (readonly [Router, number])[] = [
  ['full-cone', 1],
  ['restricted', 1],
  ['port-restricted', 1],
  ['symmetric', 2],
  ['forgetful', 1]
]
/**
 * The failures allowed per thousand requests. The goal is one, but here ten nodes share one
 * machine.
 */
const FAILURES_OF_1000 = 20
const ROUNDS = 4
/**
 * Ten nodes that start at once on busy cores miss their first dials, and repeat them with a
 * backoff.
 */
const SETTLE_MS = 180_000
/** Puts in flight when the network changes. */
const PUTS = 20
/**
 * The time within which a node must be served again after a network change. A move takes a few
 * seconds, and a router restart is noticed after twenty.
 */
const CHANGE_MS = 45_000

const OBJECT = 'export default { value: 0, onGet() { return { value: this.value, sum: 1 + 1 } } }'

/** Gets a key, and returns its value as JSON. */
async function read(node: TestNode, key: string): Promise<string | undefined> {
  return JSON.stringify((await node.ask<{ value?: unknown }>('get', { key })).value)
}

/** What clients saw. */
class Tally {
  /** For each key whose put was acknowledged: what a get has to answer, as JSON. */
  readonly acknowledged = new Map<string, string>()
  readonly failures: string[] = []
  requests = 0
  readonly #tookMs: number[] = []

  /**
   * Puts a key, and records it if the put is acknowledged.
   * @param expected what a get has to answer
   */
  async put(
    node: TestNode,
    key: string,
    put: NonNullable<Request['put']>,
    expected: unknown
  ): Promise<void> {
    if (await this.#count(node, `put ${key}`, () => node.ask('put', { key, put })))
      this.acknowledged.set(key, JSON.stringify(expected))
  }

  /** Returns whether the get was answered. @throws Error if the answer is another one */
  async get(node: TestNode, key: string, expected: string): Promise<boolean> {
    let got: string | undefined
    const isAnswered = await this.#count(node, `get ${key}`, async () => {
      got = await read(node, key)
    })
    if (isAnswered) assert.equal(got, expected, `${node.machine.name} has lost ${key}`)
    return isAnswered
  }

  /** A latency quantile, in milliseconds. */
  tookMs(share: number): number {
    const sorted = this.#tookMs.toSorted((a, b) => a - b)
    return Math.round(sorted[Math.floor(sorted.length * share)] ?? 0)
  }

  async #count(node: TestNode, what: string, run: () => Promise<unknown>): Promise<boolean> {
    const from = performance.now()
    this.requests++
    try {
      await run()
      this.#tookMs.push(performance.now() - from)
      return true
    } catch (error) {
      this.failures.push(`${node.machine.name}: ${what}: ${(error as Error).message}`)
      return false
    }
  }
}

/**
 * @param wanted kinds of routers, which then share three servers. Default: all
 * @throws Error if an acknowledged write is lost, or too many requests fail
 */
export async function runRouters(internet: Internet, wanted: readonly string[]): Promise<void> {
  const known = ROUTERS.map(([kind]) => kind)
  const unknown = wanted.filter((kind) => !known.some((one) => one === kind))
  if (unknown.length > 0)
    throw new Error(`no such router: ${unknown.join(', ')}; there are ${known.join(', ')}`)
  const chosen = wanted.length === 0 ? ROUTERS : ROUTERS.filter(([kind]) => wanted.includes(kind))
  const count = wanted.length === 0 ? SERVERS : SERVERS - 1
  const { servers, homes, routers, outermost } = await startNodes(internet, chosen, count)
  const nodes = [...servers, ...homes]
  await settle(nodes)
  // The first handlers start the sandboxes, which takes seconds on a busy machine.
  await work(nodes, 0, new Tally())
  const before = new Tally()
  for (let round = 1; round <= ROUNDS; round++) await work(nodes, round, before)
  report('all nodes up', before)
  await showReach(nodes)
  assert.ok(
    before.failures.length * 1_000 <= before.requests * FAILURES_OF_1000,
    'too many requests failed'
  )

  const relay = await busiestRelay(servers)
  const after = new Tally()
  const left = nodes.filter((node) => node !== relay)
  relay.kill()
  // Requests may fail until the homes have found other relays. Then every write must be there.
  await Promise.all(
    [...before.acknowledged].map(([key, value], at) =>
      until(() => after.get(left[at % left.length]!, key, value), `${key} without the relay`)
    )
  )
  await work(left, ROUNDS + 1, after)
  report(`the relay ${relay.machine.name} killed`, after)

  const [home, laptop] = [homes[0]!, left.findLast((node) => servers.includes(node))!]
  const reader = left.find((node) => node !== laptop && servers.includes(node))!
  const move = ({ machine }: TestNode, router?: Machine): void => {
    internet.disconnect(machine)
    internet.connect(machine, router, 77)
  }
  const steps: [string, TestNode, () => void][] = [
    [
      'has a router that restarts with another address',
      homes.at(-1)!,
      () => internet.restart(outermost, 150)
    ],
    ['moves elsewhere', home, () => move(home, routers.at(-1))],
    ['moves from the open network behind a router', laptop, () => move(laptop, routers[0])],
    ['moves back', laptop, () => move(laptop)]
  ]
  for (const [what, node, change] of steps) await during(what, node, change, reader)
}

async function startNodes(internet: Internet, chosen: typeof ROUTERS, count: number) {
  const startAt = (machine: Machine, bootstrap: readonly string[]) =>
    new TestNode(internet, machine, { bootstrap }).started()
  const first = await startAt(await internet.server('server-1', 10), [])
  const starting: Promise<TestNode>[] = []
  for (let at = 1; at < count; at++)
    starting.push(startAt(await internet.server(`server-${at + 1}`, 10 + at), first.addresses))
  const servers = [first, ...(await Promise.all(starting.splice(0)))]
  const bootstrap = servers.flatMap(({ addresses }) => addresses)
  const routers: Machine[] = []
  let outermost: Machine | undefined
  for (const [kind, homes] of chosen) {
    const host = 101 + routers.length
    const carrier =
      kind === 'forgetful' ? await internet.carrier('carrier', 'port-restricted', host) : undefined
    const router = await internet.router(kind, kind, host, { carrier })
    routers.push(router)
    outermost = carrier ?? router
    for (let at = 0; at < homes; at++)
      starting.push(startAt(await internet.home(`${kind}-${at + 1}`, router, 10 + at), bootstrap))
  }
  return { servers, homes: await Promise.all(starting), routers, outermost: outermost! }
}

/** Every node puts a value and an object with a handler, and reads those of all others. */
async function work(nodes: readonly TestNode[], round: number, tally: Tally): Promise<void> {
  const keyOf = ({ machine }: TestNode): string => `${round}-${machine.name}`
  await Promise.all(
    nodes.map((node) => tally.put(node, keyOf(node), { value: 'a value' }, 'a value'))
  )
  await Promise.all(
    nodes.map((node) =>
      tally.put(node, `${keyOf(node)}-code`, { code: OBJECT }, { value: 0, sum: 2 })
    )
  )
  const written = [...tally.acknowledged].filter(([key]) => key.startsWith(`${round}-`))
  await Promise.all(
    nodes.map(async (node) => {
      for (const [key, expected] of written) await tally.get(node, key, expected)
    })
  )
}

/** Waits until the nodes know each other. */
async function settle(nodes: readonly TestNode[]): Promise<void> {
  let peers: number[] = []
  const areConnected = async (): Promise<boolean> => {
    peers = await Promise.all(nodes.map(async (node) => (await node.ask<Status>('status')).peers))
    return peers.every((count) => count === nodes.length - 1)
  }
  await until(
    areConnected,
    () => `all nodes to be connected, and not to ${peers.join(', ')} peers`,
    SETTLE_MS
  )
}

async function busiestRelay(servers: readonly TestNode[]): Promise<TestNode> {
  const clients = await Promise.all(
    servers.map(async (node) => (await node.ask<Status>('status')).reach?.relaying.clients ?? 0)
  )
  return servers[clients.indexOf(Math.max(...clients))]!
}

async function showReach(nodes: readonly TestNode[]): Promise<void> {
  for (const node of nodes) {
    const { reach } = await node.ask<Status>('status')
    const { clients = 0, relayed = 0, relayedBytes = 0 } = reach?.relaying ?? {}
    const relays = `${reach?.relays.length} relays`
    console.log(
      `  ${node.machine.name.padEnd(18)} reachable: ${reach?.reachable}, ${relays}; relays for ${clients}: ${relayed} connections, ${relayedBytes} bytes`
    )
  }
}

/**
 * Changes the network while a node puts objects. The node must be served again in time, and another
 * node must then find every object whose put was acknowledged.
 */
async function during(
  what: string,
  node: TestNode,
  change: () => void,
  reader: TestNode
): Promise<void> {
  const tally = new Tally()
  const put = (key: string): Promise<void> =>
    tally.put(node, `${what}: ${key}`, { value: 'a value' }, 'a value')
  const inFlight = Promise.all(Array.from({ length: PUTS }, (_, at) => put(`in flight ${at}`)))
  const from = performance.now()
  change()
  const isServed = (): boolean =>
    [...tally.acknowledged.keys()].some((key) => key.includes('after'))
  let count = 0
  await until(
    () => put(`after ${count++}`).then(isServed),
    `service after ${node.machine.name} ${what}`,
    CHANGE_MS
  )
  const tookMs = Math.round(performance.now() - from)
  await inFlight
  const kept = [...tally.acknowledged.keys()].filter((key) => key.includes('in flight')).length
  // Copies for nodes that were out of reach get there a moment later.
  for (const [key, value] of tally.acknowledged)
    await eventually(async () => assert.equal(await read(reader, key), value, `${key} is lost`))
  const codes = new Set(tally.failures.map((text) => /[A-Z_]{6,}/.exec(text)?.[0]))
  const others = kept === PUTS ? '' : `, the others failed with ${[...codes].join(', ')}`
  console.log(
    `${node.machine.name} ${what}: served again after ${tookMs} ms; of ${PUTS} puts in flight ${kept} were acknowledged${others}`
  )
}

function report(what: string, tally: Tally): void {
  const { requests, failures } = tally
  console.log(
    `${what}: ${requests} requests, ${failures.length} failed, median ${tally.tookMs(0.5)} ms, 99 % ${tally.tookMs(0.99)} ms`
  )
  for (const failure of failures.slice(0, 10)) console.log(`  ${failure}`)
}
