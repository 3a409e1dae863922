// Runs the BitTorrent set-ups of the manual, word for word: one gateway on a rented server, and
// unmodified clients at public addresses.
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { commandsOf, pageOf, ROOT, sectionWith } from '../../manual/pages/blocks.ts'
import { type Internet, type IpVersion, ip4, ip6, type Machine } from '../../support/internet.ts'
import { LAUNCHER, type Program, Programs } from '../../support/program.ts'
import { until } from '../../support/wait.ts'
import { announce, namedNodes, trackedPeers } from './asking.ts'
import { ARIA2, type ForeignClient, LIBTORRENT, TRANSMISSION } from './clients.ts'
import { Download } from './download.ts'
import { addHosts, at } from './hosts.ts'
import { startSeeder } from './seeder.ts'
import { makeTorrent, type Torrent } from './torrent.ts'

const PAGES = {
  trackers: pageOf('docs/more/bittorrent.md'),
  dht: pageOf('docs/more/bittorrent-dht.md')
}
/** What the first page adds for a single node. */
const ALONE = '--n 1 --r 1 --w 1'
const HOSTS = { server: 1, seeder: 2, crowd: 3, firstClient: 10 }
/** The address that the pages name. */
const SERVER_IP = '203.0.113.7'
const SERVER_NAME = 'tracker.example.org'
const DHT = `${SERVER_IP}:6881`
const DHT_6 = `[${ip6(HOSTS.server)}]:6881`
const TRACKER = { 4: `${SERVER_IP}:6969`, 6: `[${ip6(HOSTS.server)}]:6969` }
/** More peers than a packet holds with IPv6. */
const CROWD = 100
const PATIENCE_MS = { usual: 180_000, transmissions: 420_000 }

/** @throws Error if a client does not get its file, or a command fails */
export async function runManual(internet: Internet): Promise<void> {
  const world = await World.create(internet)
  await world.withGateway(PAGES.trackers, async (setUp) => {
    await Promise.all([seedOfOtherVersion(setUp, 'the tracker'), crowdBehindTunnel(setUp)])
    await setUp
      .type(`npx halley tracker deploy ${join(ROOT, 'examples/tracker-objects/hide-seeds.aso.ts')}`)
      .succeeds()
    await seedOfOtherVersion(setUp, 'a tracker object')
    await changePolicy(setUp)
  })
  await world.withGateway(
    PAGES.dht,
    async (setUp) => {
      await Promise.all([withoutTracker(setUp), withoutIpv4(setUp), transmissionsAreNamed(setUp)])
    },
    `--bittorrent ${DHT_6}`
  )
}

/**
 * Twelve Transmissions, one of which has the file, use a single gateway. Transmission announces
 * nothing before it knows ten DHT nodes, so they have to learn of each other.
 */
export async function runTransmissions(internet: Internet): Promise<void> {
  const world = await World.create(internet)
  for (const [name, page] of Object.entries(PAGES))
    await world.withGateway(page, async (setUp) => {
      const torrent = makeTorrent('file', [], undefined)
      const downloads: Download[] = []
      for (let count = 0; count < 12; count++)
        downloads.push(setUp.download(TRANSMISSION, torrent, await world.machine([4]), count === 0))
      await arrives(
        `twelve Transmissions and one gateway (${name})`,
        downloads,
        PATIENCE_MS.transmissions
      )
    })
}

async function seedOfOtherVersion(setUp: SetUp, through: string): Promise<void> {
  const torrent = makeTorrent('file', [], `http://${SERVER_NAME}:6969/announce`)
  const ip = ip4(HOSTS.seeder)
  await trackedPeers(TRACKER[4], torrent.infoHash, ip, await setUp.seed(torrent, ip))
  const machine = await setUp.world.machine([4, 6])
  setUp.world.internet.throttle(machine)
  await arrives(`aria2 with both versions, on a slow line, finds an IPv4 seed through ${through}`, [
    setUp.download(ARIA2, torrent, machine)
  ])
}

/**
 * libtorrent asks for 200 peers, and would get none if the answer were too large for the tunnel.
 */
async function crowdBehindTunnel(setUp: SetUp): Promise<void> {
  const torrent = makeTorrent('file', [], `udp://${SERVER_NAME}:6969`)
  const ip = ip6(HOSTS.seeder)
  await trackedPeers(TRACKER[6], torrent.infoHash, ip, await setUp.seed(torrent, ip))
  for (let port = 1; port <= CROWD; port++)
    await trackedPeers(TRACKER[6], torrent.infoHash, ip6(HOSTS.crowd), 2_000 + port)
  const machine = await setUp.world.machine([6])
  setUp.world.internet.tunnel(machine)
  await arrives('libtorrent with only IPv6, behind a tunnel, joins a large swarm by UDP', [
    setUp.download(LIBTORRENT, torrent, machine)
  ])
}

async function changePolicy(setUp: SetUp): Promise<void> {
  const [allowed, other] = [Buffer.alloc(20, 1), Buffer.alloc(20, 2)]
  writeFileSync(join(setUp.folder, 'whitelist.txt'), allowed.toString('hex'))
  mkdirSync(join(setUp.folder, 'torrents'))
  const ofFiles = ['film.torrent', 'torrents/song.torrent'].map((path) => {
    const { file, infoHash } = makeTorrent('file', [], undefined)
    writeFileSync(join(setUp.folder, path), file)
    return infoHash
  })
  for (const command of commandsOf(sectionWith(PAGES.trackers, 'whitelist.txt')))
    await setUp.type(command).succeeds()
  const ask = (infoHash: Buffer) => trackedPeers(TRACKER[6], infoHash, ip6(HOSTS.seeder), 1)
  for (const infoHash of [allowed, ...ofFiles]) assert.deepEqual(await ask(infoHash), [])
  await assert.rejects(ask(other), /unregistered torrent/)
  console.log('ok: the commands of the policy')
}

async function withoutTracker(setUp: SetUp): Promise<void> {
  const torrent = makeTorrent('file', [], undefined)
  const ip = ip4(HOSTS.seeder)
  await announce(DHT, torrent.infoHash, ip, await setUp.seed(torrent, ip))
  const { internet } = setUp.world
  const router = await internet.router('router', 'port-restricted', 101)
  internet.tunnel(router)
  await arrives('aria2, and libtorrent behind NAT and a tunnel, find a seed by the DHT', [
    setUp.download(ARIA2, torrent, await setUp.world.machine([4])),
    setUp.download(LIBTORRENT, torrent, await internet.home('laptop', router, 10))
  ])
}

async function withoutIpv4(setUp: SetUp): Promise<void> {
  const torrent = makeTorrent('file', [], undefined)
  const ip = ip6(HOSTS.seeder)
  await announce(DHT_6, torrent.infoHash, ip, await setUp.seed(torrent, ip))
  const place = { machine: await setUp.world.machine([6]), gateway: DHT_6, gateways: [] }
  await arrives('libtorrent with only IPv6 finds a seed by the DHT', [
    setUp.use(new Download(LIBTORRENT, torrent, place))
  ])
}

/**
 * Checks that the gateway names Transmissions as DHT nodes, which `runTransmissions` depends on.
 */
async function transmissionsAreNamed(setUp: SetUp): Promise<void> {
  const machines = [await setUp.world.machine([4]), await setUp.world.machine([4, 6])]
  for (const machine of machines)
    setUp.download(TRANSMISSION, makeTorrent('file', [], undefined), machine)
  const areNamed = async () => {
    const nodes = await namedNodes(DHT, ip4(HOSTS.seeder))
    return machines.every(({ host }) => nodes.some(({ ip }) => ip === ip4(host)))
  }
  await until(areNamed, 'the gateway to name two Transmissions', PATIENCE_MS.usual)
  console.log('ok: the gateway names Transmissions, whose ids are random')
}

async function arrives(
  what: string,
  downloads: readonly Download[],
  limitMs = PATIENCE_MS.usual
): Promise<void> {
  const begun = Date.now()
  const lacking = () => downloads.filter(({ hasFile }) => !hasFile)
  const why = () =>
    `${what}; ${lacking().length} lack the file, and one says:\n${lacking()[0]?.printed}`
  await until(() => lacking().length === 0, why, limitMs)
  console.log(`ok: ${what} (${Math.round((Date.now() - begun) / 1_000)} s)`)
}

/** The Internet with the server in it. */
class World {
  readonly internet: Internet
  readonly server: Machine
  #nextHost = HOSTS.firstClient

  constructor(internet: Internet, server: Machine) {
    this.internet = internet
    this.server = server
  }

  static async create(internet: Internet): Promise<World> {
    const server = await internet.server('server', HOSTS.server, [4, 6])
    internet.addAddress(server, SERVER_IP)
    internet.name(SERVER_NAME, SERVER_IP, ip6(HOSTS.server))
    addHosts(internet, [HOSTS.seeder, HOSTS.crowd])
    return new World(internet, server)
  }

  async machine(versions: readonly IpVersion[]): Promise<Machine & { readonly host: number }> {
    const host = this.#nextHost++
    return Object.assign(await this.internet.server(`host ${host}`, host, versions), { host })
  }

  /** Runs the first command of the page at the server, for as long as `use` takes. */
  async withGateway(
    { blocks }: typeof PAGES.dht,
    use: (setUp: SetUp) => Promise<void>,
    ...flags: string[]
  ): Promise<void> {
    await using setUp = new SetUp(this)
    const gateway = setUp.type([commandsOf(blocks)[0], ALONE, ...flags].join(' '))
    await gateway.prints(DHT)
    await use(setUp)
    assert.equal(await gateway.stop(), 0, gateway.err)
  }
}

/** The programs and files of one set-up, which end with it. */
class SetUp extends AsyncDisposableStack {
  readonly world: World
  readonly folder = this.adopt(mkdtempSync(join(tmpdir(), 'halley-interop-')), (path) =>
    rmSync(path, { recursive: true })
  )
  readonly #programs = this.use(new Programs())

  constructor(world: World) {
    super()
    this.world = world
  }

  /** Runs a command of the manual at the server. */
  type(command: string): Program {
    const words = command.replace('npx halley ', '').replaceAll("'", '').split(' ')
    const options = { cwd: this.folder, env: { ...process.env, HOME: this.folder } }
    return this.#programs.start(
      ...at(this.world.server, process.execPath, [LAUNCHER, ...words]),
      options
    )
  }

  /** Starts a seeder at an address of this process. @returns its port */
  async seed(torrent: Torrent, ip: string): Promise<number> {
    const seeder = this.adopt(await startSeeder(torrent, ip, 0), (server) => void server.close())
    return (seeder.address() as { port: number }).port
  }

  download(client: ForeignClient, torrent: Torrent, machine: Machine, isSeed = false): Download {
    return this.use(
      new Download(client, torrent, { machine, gateway: DHT, gateways: [DHT] }, isSeed)
    )
  }
}
