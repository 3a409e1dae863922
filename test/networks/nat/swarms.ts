// Tests `topics.join` between laptops behind routers.
//
//   npm run nat -- swarm-pair [FOLDER]                 a slow line, a gap, a crash, and peers that
//                                                      have only a relay
//   npm run nat -- swarm-crowd [PEERS] [MAX_PEERS]     fifty peers lose a third of their number,
//                                                      and then a relay
//   npm run nat -- lan                                 laptops in one home find each other by
//                                                      multicast, without a server
//
// With FOLDER, the server runs that checkout of the previous release.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { setTimeout as pause } from 'node:timers/promises'
import type { CreateNodeOptions, HalleyNode, Swarm, SwarmOptions, SwarmSocket } from 'halley'
import { type Internet, ip4, ip6 } from '../../support/internet.ts'
import { until } from '../../support/wait.ts'
import type { Scope } from './node.ts'
import { ANY, addressOf, homeOf, SINGLE, startAt, VISITOR } from './scenes.ts'
import type { TestNode } from './test-node.ts'

interface Reading {
  readonly socket: SwarmSocket
  bytes: number
}

interface Member {
  swarm: Swarm
  readings: Reading[]
}

function join(member: TestNode, topic: string, options: SwarmOptions = {}): Promise<void> {
  return member.run(
    async ({ node, kept }: Scope<Member>, topic, options) => {
      kept.readings = []
      kept.swarm = await node.topics.join(topic, options)
      kept.swarm.on('peer', (socket) => {
        const reading = { socket, bytes: 0 }
        kept.readings.push(reading)
        socket.on('data', ({ length }) => (reading.bytes += length))
      })
    },
    topic,
    options
  )
}

function socketsOf(member: TestNode) {
  return member.run(({ kept }: Scope<Member>) =>
    kept.readings.map(({ socket, bytes }) => ({
      bytes,
      isDirect: socket.isDirect,
      end: socket.errored?.message ?? (socket.readableEnded ? 'complete' : 'open')
    }))
  )
}

function write(member: TestNode, bytes: number): Promise<unknown> {
  return member.run(
    ({ kept }: Scope<Member>, bytes) => kept.readings.at(-1)!.socket.write(Buffer.alloc(bytes)),
    bytes
  )
}

/** Waits until the member's sockets so far match, and prints how long that took. */
async function expect(what: string, member: TestNode, ...expected: object[]): Promise<void> {
  const begun = performance.now()
  let sockets: object[] = []
  const matches = (one: object, at: number) =>
    Object.entries(one).every(([name, value]) => Object(sockets[at])[name] === value)
  const isMet = async () => {
    sockets = await socketsOf(member)
    return sockets.length === expected.length && expected.every(matches)
  }
  // A punch that a busy machine has spoiled is repeated after a minute.
  await until(isMet, () => `${what}, but has ${JSON.stringify(sockets)}`, 150_000)
  console.log(`${what}: ${Math.round(performance.now() - begun)} ms`)
}

export async function runLan(internet: Internet): Promise<void> {
  const { router, laptop } = await homeOf(internet, 101)
  const others = await Promise.all(
    [11, 12].map((host) => internet.home(`laptop ${host}`, router, host))
  )
  const options = { ...VISITOR, mdns: true }
  const [ann, ben, eve] = await Promise.all([
    startAt(internet, laptop, options),
    startAt(internet, others[0]!, options),
    // Nothing answers at this address.
    startAt(internet, others[1]!, { ...options, bootstrap: [addressOf(4, 11)] })
  ])
  await Promise.all([join(ann, 'ours'), join(ben, 'ours')])
  await expect('two visiting nodes meet without a network', ann, { isDirect: true })
  await ann.run(({ kept }: Scope<Member>) => kept.swarm.ready())
  await write(ann, 1_000)
  await join(eve, 'ours')
  await expect('a node whose server is away meets them', ben, { bytes: 1_000 }, { isDirect: true })
}

export async function runSwarmPair(
  internet: Internet,
  [checkout]: readonly string[]
): Promise<void> {
  internet.name('node.example', ip4(11), ip6(11))
  const server = await internet.server('server', 11, [4, 6])
  await startAt(
    internet,
    server,
    { ...SINGLE, listen: [ANY[4], ANY[6]] },
    checkout && `${checkout}/dist/index.js`
  )
  const options = { ...VISITOR, bootstrap: ['/dns/node.example/tcp/4001'] }
  const [slow, fast] = [await homeOf(internet, 101), await homeOf(internet, 102)]
  const [four, six] = [
    await homeOf(internet, 103, 'symmetric'),
    await homeOf(internet, 104, 'symmetric', [6])
  ]
  const data = mkdtempSync(`${tmpdir()}/halley-swarm-`)
  process.once('exit', () => rmSync(data, { recursive: true }))
  const start = ({ laptop }: typeof slow, more?: CreateNodeOptions) =>
    startAt(internet, laptop, { ...options, ...more })
  const [ann, ben, eve, joe] = await Promise.all([
    start(slow),
    start(fast, { data }),
    start(four),
    start(six)
  ])

  await Promise.all([
    join(ann, 'punched'),
    join(ben, 'punched'),
    join(eve, 'relayed'),
    join(joe, 'relayed')
  ])
  await expect('a socket moves to a punched connection', ann, { isDirect: true })
  await expect('peers of different IP versions meet at a relay', eve, { isDirect: false })

  const endGaps = [slow, four].map(({ router }) => internet.interrupt(router))
  await Promise.all([write(ann, 1_000), write(eve, 1_000)])
  await pause(20_000)
  for (const endGap of endGaps) endGap()
  await expect('a punched socket outlasts a gap', ben, { bytes: 1_000, end: 'open' })
  await expect('a relayed socket outlasts a gap', joe, { bytes: 1_000, end: 'open' })
  await expect('a socket that has resumed at the relay moves back', ann, { isDirect: true })

  ben.kill()
  const restarted = await start(fast, { data })
  // The peer has to find out by itself.
  await join(restarted, 'punched', { dial: false })
  await expect(
    'a restart replaces the socket',
    ann,
    { isDirect: true },
    { isDirect: true, end: 'open' }
  )
  assert.notEqual((await socketsOf(ann))[0]!.end, 'complete')

  const sendAndStop = async ({ node, kept }: Scope<Member>, bytes: number) => {
    kept.readings.at(-1)!.socket.end(Buffer.alloc(bytes))
    await node.stop()
  }
  for (const { router } of [slow, four]) internet.throttle(router)
  await Promise.all([ann, eve].map((sender) => sender.run(sendAndStop, FILE_BYTES)))
  assert.deepEqual(await socketsOf(restarted), [
    { bytes: FILE_BYTES, isDirect: true, end: 'complete' }
  ])
  const relayed = await socketsOf(joe)
  assert.deepEqual(relayed, [{ bytes: 1_000 + FILE_BYTES, isDirect: false, end: 'complete' }])
  console.log(
    `a stop has delivered ${FILE_BYTES} bytes at 1 Mbit/s, directly and through the relay`
  )
}

/**
 * More than a yamux window. At 1 Mbit/s, it also takes longer than a stop waits without progress.
 */
const FILE_BYTES = 3_000_000

interface Crowd {
  members: { node: HalleyNode; swarm: Swarm }[]
  /** The sockets on which a byte has arrived since the last fault. */
  heard: Set<SwarmSocket>
}

const MAX_PEERS = 8
const LAPTOPS = 6

export async function runSwarmCrowd(
  internet: Internet,
  [size = '50', most = `${MAX_PEERS}`]: readonly string[]
): Promise<void> {
  const maxPeers = Number(most)
  const bootstrap = [11, 12, 13].map((host) => addressOf(4, host))
  const servers: TestNode[] = []
  for (const host of [11, 12, 13]) {
    const options = { listen: [addressOf(4, host)], bootstrap: bootstrap.slice(0, servers.length) }
    servers.push(await startAt(internet, await internet.server(`server ${host}`, host), options))
  }
  // Each laptop runs several nodes in one process. No hole can be punched to those behind the
  // symmetric routers.
  let laptops: TestNode[] = []
  for (let at = 0; at < LAPTOPS; at++) {
    const { laptop } = await homeOf(
      internet,
      101 + at,
      at % 3 === 0 ? 'symmetric' : 'port-restricted'
    )
    laptops.push(await startAt(internet, laptop, { ...VISITOR, bootstrap }))
  }
  const populate = async (
    { node: first, kept, createNode }: Scope<Crowd>,
    count: number,
    bootstrap: string[],
    maxPeers: number
  ) => {
    kept.members = []
    kept.heard = new Set()
    while (kept.members.length < count) {
      const node =
        kept.members.length === 0
          ? first
          : await createNode({ visitor: true, bootstrap, log: () => {} })
      const swarm = await node.topics.join('crowd', { maxPeers })
      swarm.on('peer', (socket) => socket.on('data', () => kept.heard.add(socket)))
      kept.members.push({ node, swarm })
    }
  }
  const shareOf = (at: number): number => Math.ceil((Number(size) - at) / LAPTOPS)
  await Promise.all(
    laptops.map((laptop, at) => laptop.run(populate, shareOf(at), bootstrap, maxPeers))
  )

  /** Each survey also sends a byte on each socket. */
  const view = ({ kept }: Scope<Crowd>) =>
    kept.members.map(({ node, swarm: { peers } }) => {
      for (const socket of peers.values()) socket.write('.')
      return {
        id: node.id,
        heard: [...peers].flatMap(([id, socket]) => (kept.heard.has(socket) ? id : [])),
        sockets: peers.size,
        connected: node.libp2p.getPeers().length
      }
    })
  const heals = async (what: string): Promise<void> => {
    const begun = performance.now()
    await pause(1_000)
    await Promise.all(
      laptops.map((laptop) => laptop.run(({ kept }: Scope<Crowd>) => kept.heard.clear()))
    )
    let members: ReturnType<typeof view> = []
    let reached = new Set<string>()
    const isWhole = async (): Promise<boolean> => {
      await pause(1_000)
      members = (await Promise.all(laptops.map((laptop) => laptop.run(view)))).flat()
      assert.ok(members.every(({ sockets }) => sockets <= maxPeers))
      const heardBy = new Map(members.map(({ id, heard }) => [id, heard]))
      reached = new Set([members[0]!.id])
      for (const id of reached) for (const peer of heardBy.get(id) ?? []) reached.add(peer)
      // At rest, a node is connected only to its peers and the servers, and to a few that it is
      // trying.
      const isBounded = members.every(({ connected }) => connected <= 2 * maxPeers + servers.length)
      return isBounded && members.every(({ id }) => reached.has(id))
    }
    const range = (field: 'sockets' | 'connected'): string => {
      const counts = members.map((member) => member[field])
      return `${Math.min(...counts)} to ${Math.max(...counts)}`
    }
    const state = () =>
      `${members.length} peers with ${range('sockets')} sockets, and ${range('connected')} connected nodes`
    await until(
      isWhole,
      () => `${what}, one swarm of ${state()}; the first reaches ${reached.size}`,
      400_000
    )
    console.log(
      `${what}: after ${Math.round((performance.now() - begun) / 1_000)} s, one swarm of ${state()}`
    )
  }
  await heals('joined')
  for (const laptop of laptops.slice(-LAPTOPS / 3)) laptop.kill()
  laptops = laptops.slice(0, -LAPTOPS / 3)
  await heals('a third has crashed')
  const loads = await Promise.all(
    servers.map((server) =>
      server.run(
        ({ node }) => node.libp2p.getConnections().flatMap(({ streams }) => streams).length
      )
    )
  )
  servers[loads.indexOf(Math.max(...loads))]!.kill()
  await heals('the busiest relay has crashed')
}
