// `npm run interop`: tests installed clients of other protocols against a Halley network of three nodes. All run in a network namespace
// that has loopback only, so the clients cannot reach the Internet.
//
//   npm run interop                     every client in every way
//   npm run interop -- aria2 rtorrent   only these clients
//   npm run interop -- rtorrent udp     only this client in this way
//   npm run interop -- webtorrent       two pages in Chromium alone (webtorrent.ts)
//   npm run interop -- private          libtorrent at a private tracker alone (private-tracker.ts)
//   npm run interop -- restic 1000      restic alone, with a folder of 1,000 MB
//   npm run interop -- ntfy             the clients of topics alone: ntfy and curl
//   npm run interop -- telephone        SIPp and baresip alone
//   npm run interop -- web-cache        curl, dig and Chromium in front of nginx alone
//
// The tests of the last four are in restic.ts, ntfy.ts, telephone.ts and web-cache.ts, and run first. The others are BitTorrent clients.
// Each row of their result is one client that finds one seeder in one way: by the DHT, or by a tracker over HTTP or UDP. The seeder
// (seeder.ts) is announced at the first gateway, and must be found at the second one. Then the client starts, which knows the third gateway
// only. So everything that it finds has passed through the network. All rows run at the same time, because clients mostly wait.
//
// The exit code is 1 if an installed client fails, and 2 if there is no right to make a namespace.
import { CLIENTS, isInstalled, WAYS, type Way } from './clients.ts'
import { startNetwork } from './gateways.ts'
import { enterNamespace, isolated } from './namespace.ts'
import { ntfyClients, runNtfy } from './ntfy.ts'
import { runPrivateTracker } from './private-tracker.ts'
import { hasRestic, runRestic } from './restic.ts'
import { hasPassed, type Row, runRow } from './row.ts'
import { runTelephones, telephones } from './telephone.ts'
import { missingForWebCache, runWebCache } from './web-cache.ts'
import { missingForWebTorrent, runWebTorrent } from './webtorrent.ts'

async function main(wanted: readonly string[]): Promise<boolean> {
  const [first = 'restic', megabytes = '20'] = wanted
  if (first === 'restic') {
    if (hasRestic()) await runRestic(Number(megabytes))
    else console.log('skipped restic, which is not installed: apt install restic curl')
    if (wanted.length > 0) return true
  }
  if (wanted.length === 0 || first === 'ntfy') {
    const clients = ntfyClients()
    if (!clients.includes('ntfy'))
      console.log('skipped ntfy, which is not installed: https://docs.ntfy.sh/install')
    if (clients.length > 0) await runNtfy(clients)
    if (wanted.length > 0) return true
  }
  if (wanted.length === 0 || first === 'telephone') {
    const clients = telephones()
    if (clients.length < 2)
      console.log('skipped SIP phones that are not installed: apt install sip-tester baresip')
    if (clients.length > 0) await runTelephones(clients)
    if (wanted.length > 0) return true
  }
  if (wanted.length === 0 || first === 'web-cache') {
    const missing = missingForWebCache()
    if (missing.length === 0) await runWebCache()
    else
      console.log(
        `skipped the web cache, for which ${missing} are missing: apt install nginx-light bind9-dnsutils curl`
      )
    if (wanted.length > 0) return true
  }
  const known = [...WAYS, 'webtorrent', 'private', ...CLIENTS.map(({ name }) => name)]
  const unknown = wanted.filter((name) => !known.includes(name))
  if (unknown.length > 0) throw new Error(`no such client or way: ${unknown.join(', ')}`)
  const named = wanted.filter((name) => !isWay(name))
  const ways = wanted.some(isWay) ? wanted.filter(isWay) : WAYS
  const chosen = CLIENTS.filter(({ name }) => named.length === 0 || named.includes(name))
  for (const { name, install } of chosen.filter((client) => !isInstalled(client)))
    console.log(`skipped ${name}, which is not installed: ${install}`)
  const clients = chosen.filter(isInstalled)
  const network = await startNetwork()
  try {
    if (wanted.length === 0 || named.includes('webtorrent')) {
      const missing = missingForWebTorrent()
      if (missing === undefined) await runWebTorrent(network)
      else console.log(`skipped webtorrent: ${missing}`)
    }
    if (wanted.length === 0 || named.includes('private')) {
      if (CLIENTS.some((client) => client.name === 'libtorrent' && isInstalled(client)))
        await runPrivateTracker(network)
      else console.log('skipped the private tracker: apt install python3-libtorrent')
    }
    const each = clients.flatMap((client) =>
      ways.filter((way) => client.ways?.includes(way) ?? true).map((way) => ({ client, way }))
    )
    let number = FIRST_HOST
    const rows = await Promise.all(each.map((one) => runRow({ ...one, network, number: number++ })))
    // Many clients at once may slow each other down. So a client that fails is tried once more alone.
    for (const [at, one] of each.entries())
      if (!hasPassed(rows[at]!)) rows[at] = await runRow({ ...one, network, number: number++ })
    if (rows.length > 0) print(rows)
    return rows.every(hasPassed)
  } finally {
    await network.stop()
  }
}

/** The hosts before this one belong to the gateways and the seeder. */
const FIRST_HOST = 20

function isWay(name: string): name is Way {
  return WAYS.some((way) => way === name)
}

function print(rows: readonly Row[]): void {
  console.log('\n| client | way | seeder found before | client announced itself | file | seconds |')
  console.log('| --- | --- | --- | --- | --- | ---: |')
  for (const row of rows) {
    const { client, way, found, announced, got, seconds, fault } = row
    const what = CLIENTS.find(({ name }) => name === client)?.findsOnly ? 'seeder found' : 'the same'
    const cells = [client, way, found, announced, got ? what : (fault ?? 'NOT THERE'), seconds.toFixed(0)]
    console.log(
      `| ${cells.map((cell) => (cell === true ? 'yes' : cell === false ? 'NO' : cell)).join(' | ')} |`
    )
  }
}

if (isolated()) process.exit((await main(process.argv.slice(2))) ? 0 : 1)
else process.exit(enterNamespace())
