// The part `bittorrent`, which prints a table. Each row is one BitTorrent client that finds one
// seeder in one way: by the DHT, or by a tracker over HTTP or UDP. The seeder (seeder.ts) is
// announced at the first gateway, and must be found at the second one. Then the client starts,
// which knows the third gateway only. So everything that it finds has passed through the network.
//
// The client's machine and the tracker's name have both versions of IP, and the seeder has only
// IPv4.
import { setTimeout as delay } from 'node:timers/promises'
import { WRITE_RATE } from '../../../packages/applications/bittorrent/src/ledger/limits.ts'
import { type Internet, ip4, ip6, type Machine } from '../../support/internet.ts'
import { announce, idOf, isFound, trackedPeers } from './asking.ts'
import type { Choice } from './clients.ts'
import { Download } from './download.ts'
import type { Network } from './gateways.ts'
import { addHosts } from './hosts.ts'
import { startSeeder } from './seeder.ts'
import { makeTorrent } from './torrent.ts'

interface Row extends Choice {
  /** Whether the seeder was found at the second gateway before the client started. */
  readonly found: boolean
  /** Whether the client has announced itself. */
  readonly announced: boolean
  /** Whether the client has downloaded the file, or found the seeder if it downloads nothing. */
  readonly got: boolean
  /** The time until then, or until the test gave up. */
  readonly seconds: number
}

/** When the test gives up. Transmission waits a while before it uses such a small DHT. */
const PATIENCE_S = 180
const SEEDER_HOST = 19
const SEEDER_PORT = 7_000
/** The hosts before this one belong to the gateways and the seeder. */
const FIRST_HOST = 40

/**
 * Runs all rows at the same time, because clients mostly wait.
 * @throws Error if a client has not done all that it should
 */
export async function runRows(
  internet: Internet,
  network: Network,
  choices: readonly Choice[]
): Promise<void> {
  addHosts(internet, [SEEDER_HOST])
  // Making a machine blocks this process, in which the gateways run. So all are made before any
  // client starts.
  const machines: Machine[] = []
  for (const [at, { client, way }] of choices.entries())
    machines.push(await internet.server(`${client.name} by ${way}`, FIRST_HOST + at, [4, 6]))
  const rows = await Promise.all(
    choices.map((choice, at) => runRow(choice, network, machines[at]!, FIRST_HOST + at))
  )
  print(rows)
  const failed = rows
    .filter(
      ({ client, way, found, announced, got }) =>
        !(found && announced && (got || client.faults?.[way]))
    )
    .map(({ client, way }) => `${client.name} by ${way}`)
  if (failed.length > 0) throw new Error(`failed: ${failed.join(', ')}`)
}

/**
 * Runs one client.
 * @param host the number of the client's host
 */
async function runRow(
  { client, way }: Choice,
  network: Network,
  machine: Machine,
  host: number
): Promise<Row> {
  const [one, two, three] = network.dht as readonly [string, string, string]
  const trackers = way === 'udp' && client.prefersUdp6 ? network.trackers : network.named
  const url = `${way}://${trackers[2]}/announce`
  const seederIp = ip4(SEEDER_HOST)
  // The clients of the other rows are DHT nodes too, and rtorrent announces itself only to the
  // three nearest nodes. One has to be a gateway.
  const near = way === 'dht' ? await idOf(three, seederIp) : undefined
  const torrent = makeTorrent(
    `${client.name}-${way}`,
    [three],
    way === 'dht' ? undefined : url,
    near
  )
  const port = SEEDER_PORT + host
  const seeder = await startSeeder(torrent, seederIp, port)
  /** A client may announce itself to a tracker by either version of IP. */
  const isAtSecond = async (of: number, port?: number) => {
    if (way === 'dht') return isFound(two, torrent.infoHash, seederIp, { ip: ip4(of), port })
    const peers = await trackedPeers(network.trackers[1]!, torrent.infoHash, seederIp, 0)
    return peers.some(({ ip }) => ip === ip4(of) || ip === ip6(of))
  }
  if (way === 'dht') await announce(one, torrent.infoHash, seederIp, port)
  else await trackedPeers(network.trackers[0]!, torrent.infoHash, seederIp, port)
  let found = await isAtSecond(SEEDER_HOST, port)
  // A busy tracker writes its log only every few seconds.
  for (let ms = 0; !found && way !== 'dht' && ms < 2 * WRITE_RATE.everyMs; ms += 500)
    found = await delay(500).then(() => isAtSecond(SEEDER_HOST, port))
  const begun = Date.now()
  using download = new Download(client, torrent, {
    machine,
    gateway: three,
    gateways: network.mainline
  })
  const hasGot = () =>
    client.findsOnly ? download.printed.includes(`${seederIp}:${port}`) : download.hasFile
  const fault = client.faults?.[way]
  let [got, announced] = [false, false]
  const waited = () => (Date.now() - begun) / 1_000
  let seconds = 0
  while (
    waited() < PATIENCE_S &&
    download.isRunning &&
    !((got || fault !== undefined) && announced)
  ) {
    await delay(500)
    if (!got) seconds = waited()
    got ||= hasGot()
    announced ||= await isAtSecond(host)
  }
  if (!got && fault === undefined) console.log(download.printed)
  seeder.close()
  return { client, way, found, announced, got, seconds }
}

function print(rows: readonly Row[]): void {
  console.log('| client | way | seeder found before | client announced itself | file | seconds |')
  console.log('| --- | --- | --- | --- | --- | ---: |')
  for (const { client, way, found, announced, got, seconds } of rows) {
    const file = got
      ? client.findsOnly
        ? 'seeder found'
        : 'the same'
      : (client.faults?.[way] ?? 'NOT THERE')
    const checks = [found, announced].map((isTrue) => (isTrue ? 'yes' : 'NO'))
    console.log(`| ${[client.name, way, ...checks, file, seconds.toFixed(0)].join(' | ')} |`)
  }
}
