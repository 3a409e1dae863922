// `npm run nat`: real nodes in a simulated Internet (support/internet.ts). Each part has an
// Internet of its own, so the parts can run side by side.
//
//   npm run nat                                    all parts
//   npm run nat -- rendezvous                      one part
//   npm run nat -- routers symmetric restricted    only these kinds of routers
//
// A part ends with exit code 1 if it fails, or cannot run because a program is missing or the
// machine allows no namespace.

import { enterInternet, Internet, isInside } from '../../support/internet.ts'
import {
  fail,
  type PartName,
  program,
  requireInstalled,
  runAllParts,
  shareCompiledCode
} from '../../support/parts.ts'
import { runChurn } from './crawl/churn.ts'
import { runCrawl } from './crawl/trial.ts'
import { runDualStack } from './dual-stack.ts'
import { runFileDrop } from './file-drop.ts'
import { runFirewalls } from './firewalls.ts'
import { runGaps } from './gaps.ts'
import { checkInternet } from './internet.ts'
import { formOneNetwork, warnWithoutRelay } from './ip-versions.ts'
import { runLookups } from './lookups.ts'
import {
  runMainlineCrowd,
  runMainlinePair,
  runMainlineTorrents,
  runMainlineTunnel
} from './mainline.ts'
import { runOpenNetwork } from './open-network.ts'
import { runOperating } from './operating.ts'
import { runProduction } from './production.ts'
import { runRendezvous } from './rendezvous.ts'
import { runRentedServers } from './rented-servers.ts'
import { runRouters } from './routers.ts'
import { runSlowLine } from './slow-line.ts'
import { runSlowRequests } from './slow-requests.ts'
import { runLan, runSwarmCrowd, runSwarmPair } from './swarms.ts'
import { runVisitors } from './visitors.ts'

/** Each throws if it fails. */
const PARTS: Readonly<
  Record<PartName<'nat'>, (internet: Internet, words: readonly string[]) => Promise<void>>
> = {
  internet: checkInternet,
  routers: runRouters,
  'rented-servers': runRentedServers,
  'dual-stack': runDualStack,
  'slow-line': runSlowLine,
  'slow-line-gap': (internet) => runSlowLine(internet, ['punched', 'gap']),
  'slow-requests': runSlowRequests,
  gaps: runGaps,
  firewalls: runFirewalls,
  'open-network': runOpenNetwork,
  operating: runOperating,
  'production-ipv4': (internet) => runProduction(internet, 4),
  'production-ipv6': (internet) => runProduction(internet, 6),
  'crawl-libtorrent': (internet) => runCrawl(internet, 'libtorrent'),
  'crawl-kad-dht': (internet) => runCrawl(internet, 'kad-dht'),
  'crawl-churn-libtorrent': (internet) => runChurn(internet, 'libtorrent'),
  'crawl-churn-kad-dht': (internet) => runChurn(internet, 'kad-dht'),
  'ip-versions-xor': (internet) => formOneNetwork(internet, 'xor'),
  'ip-versions-ring': (internet) => formOneNetwork(internet, 'ring'),
  'ip-versions-no-relay': warnWithoutRelay,
  'file-drop': runFileDrop,
  lan: runLan,
  'swarm-pair': runSwarmPair,
  'swarm-crowd': runSwarmCrowd,
  'mainline-pair': runMainlinePair,
  'mainline-crowd': runMainlineCrowd,
  'mainline-tunnel': runMainlineTunnel,
  'mainline-torrents': runMainlineTorrents,
  lookups: runLookups,
  visitors: runVisitors,
  rendezvous: runRendezvous
}

const [name, ...words] = process.argv.slice(2)
shareCompiledCode()
if (name === undefined) process.exit(runAllParts('nat'))
requireInstalled([
  program('unshare', 'util-linux'),
  program('ip', 'iproute2'),
  program('tc', 'iproute2'),
  program('nft', 'nftables'),
  ...(name === 'rendezvous' ? [program('curl'), program('socat')] : []),
  ...(name === 'operating' ? [program('curl')] : []),
  ...(name === 'firewalls' ? [program('nginx', 'nginx-light'), program('openssl')] : [])
])
const run =
  PARTS[name as PartName<'nat'>] ??
  fail(`there is no part "${name}", only ${Object.keys(PARTS).join(', ')}`)
if (!isInside()) process.exit(enterInternet())
const internet = new Internet()
await run(internet, words).finally(() => internet.close())
process.exit(0)
