// Upgrades the servers of an open network in the simulated Internet (support/internet.ts), and takes them back, while laptops behind routers
// run the last release and the current version.
//
//   node test/upgrade/internet.ts [SERVERS]
//
// Each laptop has a visiting node that stays throughout. After each restart of a server, it also starts a new one. Both put and get, find the
// laptops of the other version, and exchange bytes with them. The current laptops are also in a swarm.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { HalleyNode, Swarm } from 'halley'
import type { Scope } from '../nat/node.ts'
import { ANY, addressOf, homeOf, startAt, VISITOR } from '../nat/scenes.ts'
import type { TestNode } from '../nat/test-node.ts'
import { enterInternet, Internet, type IpVersion, isInside, type Router } from '../support/internet.ts'
import { eventually, LIMIT_MS, until } from '../support/wait.ts'
import { checkOut } from './checkout.ts'
import { RELEASES } from './releases.ts'

interface Line {
  readonly router: Router
  readonly version: IpVersion
}

/** Laptops connect directly if they have the same line, unless its router is symmetric. All others need a relay. */
const LINES: readonly Line[] = [
  { router: 'port-restricted', version: 4 },
  { router: 'symmetric', version: 4 },
  { router: 'port-restricted', version: 6 }
]

interface Laptop extends Line {
  readonly node: TestNode
  readonly from: string
}

interface Kept {
  /** The node that acts. */
  visitor: HalleyNode
  swarm: Swarm
  /** The last text from each peer of the swarm. */
  heard: Map<string, string>
}

/** A punch that a busy machine has spoiled is repeated after a minute. */
const PUNCH_MS = 150_000

// The checkout may need the package registry, which the simulated Internet does not have.
if (!isInside()) {
  const folder = mkdtempSync(join(tmpdir(), 'halley-upgrade-'))
  process.once('exit', () => rmSync(folder, { recursive: true }))
  process.env.UPGRADE_FOLDER = folder
  process.env.NODE_COMPILE_CACHE = join(folder, 'compiled')
  await checkOut(RELEASES.at(-1) as string, join(folder, 'release'))
  process.exit(enterInternet())
}

const FOLDER = process.env.UPGRADE_FOLDER as string
const RELEASED = join(FOLDER, 'release/dist/index.js')
const CURRENT = 'halley'
const HOSTS = Array.from({ length: Number(process.argv[2] ?? 3) }, (_, at) => 11 + at)
const addressesOf = (host: number): string[] => [addressOf(4, host), addressOf(6, host)]
const bootstrap = HOSTS.flatMap(addressesOf)

const internet = new Internet()
const laptops: Laptop[] = []
/** Each acknowledged put has its key as its value. */
const keys: string[] = []
await run().finally(() => internet.close())
process.exit(0)

async function run(): Promise<void> {
  const servers = []
  for (const host of HOSTS) {
    const machine = await internet.server(`server ${host}`, host, [4, 6])
    const others = HOSTS.filter((other) => other !== host).flatMap(addressesOf)
    const options = { listen: [ANY[4], ANY[6]], bootstrap: others, data: join(FOLDER, machine.name) }
    const start = (from: string) => startAt(internet, machine, options, from)
    servers.push({ start, node: await start(RELEASED) })
  }
  for (const from of [RELEASED, CURRENT]) for (const line of LINES) await addLaptop(line, from)
  await check('all servers run the release')

  for (const from of [CURRENT, RELEASED])
    for (const server of servers) {
      const maySpare = async ({ node }: Scope) => (await node.health()).beforeStop.length === 0
      await until(() => server.node.run(maySpare), 'the network to spare a server', 3 * LIMIT_MS)
      await server.node.ask('stop')
      server.node.kill()
      server.node = await server.start(from)
      await check(`${server.node.machine.name} runs ${nameOf(from)}`)
    }
}

async function addLaptop(line: Line, from: string): Promise<void> {
  const { laptop } = await homeOf(internet, 101 + laptops.length, line.router, [line.version])
  const node = await startAt(internet, laptop, { ...VISITOR, bootstrap }, from)
  laptops.push({ ...line, node, from })
  await node.run(async ({ node }) => {
    await node.libp2p.handle('/echo/1.0.0', async (stream) => {
      for await (const chunk of stream) stream.send(chunk)
      await stream.close()
    })
  })
  await eventually(() => node.ask('announce', { key: node.id }))
  if (from === RELEASED) return
  await node.run(async ({ node, kept }: Scope<Kept>) => {
    kept.heard = new Map()
    kept.swarm = await node.topics.join('swarm')
    kept.swarm.on('peer', (socket, { id }) => socket.on('data', (text) => kept.heard.set(id, String(text))))
  })
}

async function check(stage: string): Promise<void> {
  const begun = performance.now()
  for (const laptop of laptops) {
    await laptop.node.run(({ node, kept }: Scope<Kept>) => {
      kept.visitor = node
    })
    await visit(laptop, `${stage}, ${laptop.node.machine.name}, staying`)
    await laptop.node.run(async ({ kept, createNode }: Scope<Kept>, bootstrap) => {
      kept.visitor = await createNode({ bootstrap, visitor: true, log: () => {} })
    }, bootstrap)
    await visit(laptop, `${stage}, ${laptop.node.machine.name}, new`)
    await laptop.node.run(({ kept }: Scope<Kept>) => kept.visitor.stop())
  }
  await checkSwarm(stage)
  console.log(`${stage}: checked in ${Math.round((performance.now() - begun) / 1_000)} s`)
}

async function visit(laptop: Laptop, key: string): Promise<void> {
  const { node } = laptop
  const put = ({ kept }: Scope<Kept>, key: string) => kept.visitor.set(key, key)
  await retried(`${key}: put`, () => node.run(put, key))
  keys.push(key)
  const get = ({ kept }: Scope<Kept>, keys: string[]) =>
    Promise.all(keys.map(async (key) => (await kept.visitor.get(key)).value))
  assert.deepEqual(await retried(`${key}: get`, () => node.run(get, keys)), keys)

  const others = laptops.filter(({ from }) => from !== laptop.from)
  await Promise.all(
    others.map((other) => {
      const isDirect = [laptop, other].every(
        (one) => one.router !== 'symmetric' && one.version === other.version
      )
      const what = `${key}: a stream to ${other.node.machine.name}`
      return retried(what, async () => {
        const echoed = await node.run(echo, other.node.id, isDirect, PUNCH_MS)
        assert.deepEqual(echoed, { bytes: 100_000, isDirect })
      })
    })
  )
}

/** Finds a peer by its topic, and counts the bytes that it sends back. */
async function echo({ kept, until }: Scope<Kept>, topic: string, needsDirect: boolean, punchMs: number) {
  const { topics, libp2p } = kept.visitor
  const [peer] = await topics.find(topic)
  if (peer === undefined) throw new Error('the peer is not announced')
  const first = await libp2p.dial(peer.multiaddrs)
  const direct = () => libp2p.getConnections(first.remotePeer).find((one) => one.direct)
  const connection = needsDirect ? await until(direct, 'a direct connection', punchMs) : first
  const stream = await connection.newStream('/echo/1.0.0')
  stream.send(new Uint8Array(100_000))
  const closed = stream.close()
  let bytes = 0
  for await (const chunk of stream) bytes += chunk.byteLength
  await closed
  return { bytes, isDirect: connection.direct }
}

async function checkSwarm(stage: string): Promise<void> {
  const members = laptops.filter(({ from }) => from === CURRENT).map(({ node }) => node)
  const greet = ({ kept }: Scope<Kept>, text: string) => {
    for (const socket of kept.swarm.peers.values()) socket.write(text)
    return kept.heard.values().reduce((count, heard) => count + Number(heard.includes(text)), 0)
  }
  const isWhole = async () =>
    (await Promise.all(members.map((member) => member.run(greet, stage)))).every(
      (peers) => peers === members.length - 1
    )
  await until(isWhole, `${stage}: each member of the swarm to hear all others`, 3 * LIMIT_MS)
}

/** An attempt may fail just after a restart, or because the machine is busy. Each kind of failure is printed once. */
function retried<T>(what: string, attempt: () => Promise<T>): Promise<T> {
  const seen = new Set<string>()
  return eventually(() =>
    attempt().catch((error: Error) => {
      if (!seen.has(error.message)) console.log(`  ${what} is retried after ${error.message}`)
      seen.add(error.message)
      throw error
    })
  )
}

function nameOf(from: string): string {
  return from === RELEASED ? 'the release' : 'the current version'
}
