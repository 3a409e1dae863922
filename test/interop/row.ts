// Each row is one BitTorrent client that finds one seeder in one way: by the DHT, or by a tracker over HTTP or UDP. The seeder (seeder.ts)
// is announced at the first gateway, and must be found at the second one. Then the client starts, which knows the third gateway only. So
// everything that it finds has passed through the network.
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { announce, idOf, isFound, trackedPeers } from './asking.ts'
import { type Choice, LOG } from './clients.ts'
import type { Network } from './gateways.ts'
import { hostAt } from './namespace.ts'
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
/** How many characters of a failed client's output are printed. */
const PRINTED = 1_000
const SEEDER_PORT = 7_000
const CLIENT_PORT = 7_001
/** The hosts before this one belong to the gateways and the seeder. */
const FIRST_HOST = 20

/** Runs all rows at the same time, because clients mostly wait. @throws Error if a client has not done all that it should */
export async function runRows(network: Network, choices: readonly Choice[]): Promise<void> {
  const rows = await Promise.all(choices.map((choice, at) => runRow(choice, network, FIRST_HOST + at)))
  print(rows)
  const failed = rows
    .filter(
      ({ client, way, found, announced, got }) => !(found && announced && (got || client.faults?.[way]))
    )
    .map(({ client, way }) => `${client.name} by ${way}`)
  if (failed.length > 0) throw new Error(`failed: ${failed.join(', ')}`)
}

/** @param number of the client's host (hostAt) */
async function runRow({ client, way }: Choice, network: Network, number: number): Promise<Row> {
  const folder = mkdtempSync(join(tmpdir(), 'halley-interop-'))
  const [downloads, own] = [join(folder, 'downloads'), join(folder, 'own')]
  for (const path of [downloads, own]) mkdirSync(path)
  const [one, two, three] = network.dht as readonly [string, string, string]
  const tracker = network.trackers[2]!
  const url = way === 'http' ? `http://${tracker}/announce` : `udp://${tracker}/announce`
  const seederIp = hostAt(19)
  // The clients of the other rows are DHT nodes too, and rtorrent announces itself only to the three nearest nodes. One has to be a gateway.
  const near = way === 'dht' ? await idOf(three, seederIp) : undefined
  const torrent = makeTorrent(`${client.name}-${way}`, [three], way === 'dht' ? undefined : url, near)
  const file = join(folder, `${torrent.name}.torrent`)
  writeFileSync(file, torrent.file)
  const ip = hostAt(number)
  const port = SEEDER_PORT + number
  const seeder = await startSeeder(torrent, seederIp, port)
  const isAtSecond = async (peer: { ip: string; port?: number }) =>
    way === 'dht'
      ? isFound(two, torrent.infoHash, seederIp, peer)
      : (await trackedPeers(network.trackers[1]!, torrent.infoHash, seederIp, 0)).some(
          ({ ip }) => ip === peer.ip
        )
  if (way === 'dht') await announce(one, torrent.infoHash, seederIp, port)
  else await trackedPeers(network.trackers[0]!, torrent.infoHash, seederIp, port)
  const found = await isAtSecond({ ip: seederIp, port })
  const begun = Date.now()
  const running = client.start({
    torrent: file,
    downloads,
    own,
    ip,
    port: CLIENT_PORT,
    gateway: three,
    gateways: network.mainline,
    infoHash: torrent.infoHash
  })
  const printed = () => readFileSync(join(own, LOG), 'utf8')
  const hasGot = () => {
    if (client.findsOnly) return printed().includes(`${seederIp}:${port}`)
    const saved = join(downloads, torrent.name)
    return existsSync(saved) && readFileSync(saved).equals(torrent.content)
  }
  const fault = client.faults?.[way]
  let [got, announced] = [false, false]
  const waited = () => (Date.now() - begun) / 1_000
  let seconds = 0
  while (waited() < PATIENCE_S && running.exitCode === null && !((got || fault !== undefined) && announced)) {
    await delay(500)
    if (!got) seconds = waited()
    got ||= hasGot()
    announced ||= await isAtSecond({ ip })
  }
  if (running.pid !== undefined && running.exitCode === null) process.kill(-running.pid, 'SIGKILL')
  if (!got && fault === undefined) console.log(printed().slice(-PRINTED))
  seeder.close()
  // The client may write for a moment after it was killed.
  rmSync(folder, { recursive: true, force: true, maxRetries: 10 })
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
