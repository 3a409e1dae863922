// Programs behind routers meet through a Mainline DHT of unmodified libtorrent, without any server
// of Halley. A quarter of its nodes are dead, and each line loses 5 % of the packets.
//
//   npm run nat -- mainline-pair [100ms]     a restart, a new address, symmetric NATs, and forged
//                                            entries
//   npm run nat -- mainline-crowd [100ms]    twenty peers
//   npm run nat -- mainline-tunnel [100ms]   examples/tunnel
//   npm run nat -- mainline-torrents         halley-dht/bittorrent and libtorrent find each other
//
// `100ms` sets the round trip between all machines, which needs vde-switch and vde-wirefilter.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { setTimeout as pause } from 'node:timers/promises'
import type { Swarm, SwarmOptions } from 'halley'
import { Secret } from '../../../packages/node/topics/src/swarm/greeting.ts'
import { type Internet, ip4, type Machine } from '../../support/internet.ts'
import { requireInstalled } from '../../support/parts.ts'
import { until } from '../../support/wait.ts'
import { LIBTORRENT_MODULE } from '../interop/clients.ts'
import { startMachines } from './crawl/machines.ts'
import type { Scope } from './node.ts'
import { homeOf, startAt, VISITOR } from './scenes.ts'
import type { TestNode } from './test-node.ts'

const NODES = 48
const OPTIONS = { ...VISITOR, mainline: true }
const TUNNEL = new URL('../../../examples/tunnel/tunnel.ts', import.meta.url).pathname

/**
 * Starts the DHT. Call it after all other machines exist, because it sets the loss and the delay of
 * their lines. The nodes of libtorrent are at the hosts 10 to 57.
 */
async function startMainline(internet: Internet, words: readonly string[]) {
  requireInstalled([LIBTORRENT_MODULE])
  const { call, start } = await startMachines(internet, 'libtorrent')
  const nodes = await Array.fromAsync({ length: NODES }, (_, at) => start(at))
  const meetAll = async (): Promise<boolean> => {
    for (const { name } of nodes) {
      const others = Array.from(
        { length: 16 },
        (_, step) => nodes[(name + 1 + 3 * step) % NODES]!.address
      )
      await call('meet', name, others)
    }
    await pause(3_000)
    const tables = await Array.fromAsync(nodes, ({ name }) => call('tell', name))
    return tables.every(([, table]) => table.length >= 12)
  }
  // Most nodes take a new id when they learn their address, so they meet a second time.
  await meetAll()
  await until(meetAll, 'filled tables')
  for (const { name } of nodes) if (name % 4 === 3) await call('stop', name)
  // Of the default bootstrap nodes, one works, one is dead, and the others have no address.
  internet.name('router.bittorrent.com', nodes[0]!.ip)
  internet.name('dht.transmissionbt.com', nodes[3]!.ip)
  const roundTripMs = Number.parseInt(words.find((word) => word.endsWith('ms')) ?? '0', 10)
  if (roundTripMs > 0) internet.delay(roundTripMs)
  internet.filter('meta l4proto udp numgen random mod 100 < 5 drop')
  return { call, nodes }
}

interface Member {
  swarm: Swarm
  warnings: string[]
  /** What has arrived on each socket so far. */
  texts: string[]
}

function join(member: TestNode, topic: string, options: SwarmOptions = {}): Promise<void> {
  const act = async ({ node, kept }: Scope<Member>, topic: string, options: SwarmOptions) => {
    Object.assign(kept, { swarm: await node.topics.join(topic, options), warnings: [], texts: [] })
    kept.swarm.on('warning', ({ code, message }) => kept.warnings.push(`${code}: ${message}`))
    kept.swarm.on('peer', (socket) => {
      const at = kept.texts.push('') - 1
      socket.on('data', (bytes) => (kept.texts[at] += bytes))
    })
  }
  return member.run(act, topic, options)
}

const say = (member: TestNode, words: string) =>
  member.run(
    ({ kept }: Scope<Member>, words) => [...kept.swarm.peers.values()].at(-1)!.write(words),
    words
  )
const textsOf = (member: TestNode) => member.run(({ kept }: Scope<Member>) => kept.texts)
const warningsOf = (member: TestNode) => member.run(({ kept }: Scope<Member>) => kept.warnings)

async function timed(what: string, condition: () => Promise<unknown>): Promise<void> {
  const begun = performance.now()
  await until(condition, what, 150_000)
  console.log(`${what}: ${((performance.now() - begun) / 1_000).toFixed(1)} s`)
}

const has =
  (member: TestNode, ...texts: string[]) =>
  async () =>
    JSON.stringify(await textsOf(member)) === JSON.stringify(texts)

export async function runMainlinePair(internet: Internet, words: readonly string[]): Promise<void> {
  const homes = [await homeOf(internet, 101), await homeOf(internet, 102)] as const
  const symmetric = [
    await homeOf(internet, 103, 'symmetric'),
    await homeOf(internet, 104, 'symmetric')
  ] as const
  const victim = await internet.server('victim', 105)
  await startMainline(internet, words)
  const start = ({ laptop }: { laptop: Machine }) => startAt(internet, laptop, OPTIONS)
  const [ann, ben, eve, joe] = await Promise.all([
    start(homes[0]),
    start(homes[1]),
    start(symmetric[0]),
    start(symmetric[1])
  ])
  const countKnocks = await forgeEntries(internet, victim, 'ours')

  await Promise.all([join(ann, 'ours', { dial: false }), join(eve, 'theirs'), join(joe, 'theirs')])
  await ann.run(({ kept }: Scope<Member>) => kept.swarm.ready())
  await join(ben, 'ours', { accept: false })
  await timed('two peers get a socket', has(ben, ''))
  await say(ben, 'hello')
  await until(has(ann, 'hello'))

  internet.restart(homes[0].router, 111)
  await Promise.all([say(ann, 'there?'), say(ben, ' again')])
  await timed('the socket moves to a new address', has(ann, 'hello again'))
  await until(has(ben, 'there?'))

  ben.kill()
  const restarted = await start(homes[1])
  await join(restarted, 'ours', { accept: false })
  await timed('a peer returns after a restart', has(restarted, ''))

  for (const member of [eve, joe]) {
    const warning = await until(async () => (await warningsOf(member))[0])
    assert.match(warning, /^NO_DIRECT_PATH: .*symmetric NAT.*bootstrap/)
  }
  assert.deepEqual(await warningsOf(ann), [])

  // The bound: three nodes have joined the topic, and one of them has moved, which makes four
  // senders. Each sends an entry at most twelve hole-punching packets in 17 minutes.
  const { packets, bytes } = countKnocks()
  console.log(`${FORGED} forged entries have cost ${packets} packets with ${bytes} bytes`)
  assert.ok(packets >= FORGED && packets <= 4 * 12 * FORGED && bytes <= 140 * packets)
}

const FORGED = 5

/**
 * Announces ports of the victim under a topic's hash. Resolves to a function that counts what
 * arrives there.
 */
async function forgeEntries(internet: Internet, victim: Machine, topic: string) {
  const rule = `udp dport 2000-${2_000 + FORGED - 1} counter drop`
  internet.run(
    victim,
    `nft 'table inet victim { chain in { type filter hook input priority 0; ${rule}; }; }'`
  )
  const forge = `for (let port = 2_000; port < ${2_000 + FORGED}; port++)
    await mainline.announce('${new Secret(topic).mainline.infoHash.toString('hex')}', port)`
  await withMainline(internet, victim, forge)
  return () => {
    const [, packets, bytes] = /packets (\d+) bytes (\d+)/.exec(
      internet.run(victim, 'nft list table inet victim')
    )!
    return { packets: Number(packets), bytes: Number(bytes) }
  }
}

/** Runs a program that has `mainline`, and resolves to what it prints. */
async function withMainline(internet: Internet, machine: Machine, body: string): Promise<string> {
  const program = `import { createMainline } from 'halley-dht/bittorrent'
    await using mainline = await createMainline()
    ${body}`
  const child = internet.start(machine, ['--input-type=module', '--eval', program])
  const [printed, [code]] = await Promise.all([text(child.stdout!), once(child, 'exit')])
  assert.equal(code, 0)
  return printed
}

export async function runMainlineTorrents(
  internet: Internet,
  words: readonly string[]
): Promise<void> {
  const { laptop } = await homeOf(internet, 101)
  const { call, nodes } = await startMainline(internet, words)
  const [ours, theirs] = [randomBytes(20).toString('hex'), randomBytes(20).toString('hex')]
  await call('seek', 1, theirs)
  await withMainline(internet, laptop, `await mainline.announce('${ours.toUpperCase()}', 51_413)`)
  await timed('libtorrent finds the program', async () =>
    (await call('peers', 2, ours)).includes(`${ip4(101)}:51413`)
  )
  const find = `for (const { host, port } of await mainline.find('${theirs}')) console.log(host + ':' + port)`
  await timed(
    'the program finds libtorrent',
    async () => (await withMainline(internet, laptop, find)) === `${nodes[1]!.address}\n`
  )
}

export async function runMainlineCrowd(
  internet: Internet,
  words: readonly string[]
): Promise<void> {
  const homes = await Array.fromAsync({ length: 5 }, (_, at) => homeOf(internet, 101 + at))
  await startMainline(internet, words)
  const laptops = await Promise.all(homes.map(({ laptop }) => startAt(internet, laptop, OPTIONS)))
  type Crowd = Scope<{ swarms: Swarm[] }>
  const populate = async ({ node, kept, createNode }: Crowd) => {
    const others = await Array.fromAsync({ length: 3 }, () =>
      createNode({ visitor: true, mainline: true })
    )
    kept.swarms = await Promise.all([node, ...others].map((one) => one.topics.join('crowd')))
  }
  await Promise.all(laptops.map((laptop) => laptop.run(populate)))
  // These routers do no hairpinning, so each peer can reach the 16 in other
  // homes.
  const counts = () =>
    Promise.all(
      laptops.map((one) => one.run(({ kept }: Crowd) => kept.swarms.map(({ peers }) => peers.size)))
    )
  await timed('each of twenty peers has ten sockets, and so all form one swarm', async () =>
    (await counts()).flat().every((size) => size > 9)
  )
}

export async function runMainlineTunnel(
  internet: Internet,
  words: readonly string[]
): Promise<void> {
  const [ann, ben] = [(await homeOf(internet, 101)).laptop, (await homeOf(internet, 102)).laptop]
  await startMainline(internet, words)
  const echo = `net.createServer({ allowHalfOpen: true }, (socket) => socket.pipe(socket)).listen(3000)`
  internet.start(ann, ['--eval', echo])
  internet.start(ann, [TUNNEL, 'share', 'a name', '3000'])
  const lines: string[] = []
  const { stdout } = internet.start(ben, [TUNNEL, 'use', 'a name', '8080'])
  createInterface({ input: stdout! }).on('line', (line) => lines.push(line))
  await timed('both sides start, and meet', async () => lines[0]?.startsWith('connected to '))
  const use = `const { buffer } = require('node:stream/consumers')
    const echoes = async () => {
      const sent = crypto.randomBytes(100_000)
      return sent.equals(await buffer(net.connect(8080, 'localhost').end(sent)))
    }
    Promise.all(Array.from({ length: 30 }, echoes)).then((all) => console.log(all.every(Boolean)))`
  assert.equal(await text(internet.start(ben, ['--eval', use]).stdout!), 'true\n')
}
