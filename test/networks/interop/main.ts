// `npm run interop`: tests installed clients of other protocols against a Halley network of three
// nodes. Each part runs in a simulated Internet of its own (test/support/internet.ts), so the
// clients cannot reach the real one, and the parts can run side by side.
//
//   npm run interop                              all parts
//   npm run interop -- topics                    one part
//   npm run interop -- archive 1000              with a folder of 1,000 MB for restic
//   npm run interop -- bittorrent rtorrent udp   only these clients, in these ways
//
// A part ends with exit code 1 if it fails, or cannot run because a client is missing or the
// machine allows no namespace.
import { enterInternet, Internet, isInside } from '../../support/internet.ts'
import {
  fail,
  type Need,
  type PartName,
  program,
  requireInstalled,
  runAllParts,
  shareCompiledCode
} from '../../support/parts.ts'
import { Scene } from './applications/scene.ts'
import { ARIA2, chooseRows, LIBTORRENT_MODULE, TRANSMISSION } from './clients.ts'
import type { Network } from './gateways.ts'

interface Part {
  needs(words: readonly string[]): readonly Need[]
  /** Imports what it runs, because loading Halley takes seconds. @throws Error if the part fails */
  run(words: readonly string[]): Promise<void>
}

const NTFY: Need = { ...program('ntfy'), install: 'ntfy 2.21, from https://docs.ntfy.sh/install' }
const WEBTORRENT: Need = {
  probe: ['sh', '-c', 'test -f "$WEBTORRENT"'],
  install:
    'npm pack webtorrent@3 && tar xf webtorrent-*.tgz && export WEBTORRENT=$PWD/package/dist/webtorrent.min.js'
}

const PARTS: Readonly<Record<PartName<'interop'>, Part>> = {
  'web-cache': {
    needs: () => [
      program('curl'),
      program('nginx', 'nginx-light'),
      program('dig', 'bind9-dnsutils'),
      program('chromium')
    ],
    run: async () =>
      inScene('web-cache', 8_080, (await import('./applications/web-cache.ts')).runWebCache)
  },
  bittorrent: {
    needs: (words) => chooseRows(words).map(({ client }) => client),
    run: async (words) => {
      const { runRows } = await import('./row.ts')
      await inNetwork((network) => runRows(internet, network, chooseRows(words)))
    }
  },
  manual: {
    needs: () => [ARIA2, TRANSMISSION, LIBTORRENT_MODULE],
    run: async () => (await import('./manual.ts')).runManual(internet)
  },
  transmissions: {
    needs: () => [TRANSMISSION],
    run: async () => (await import('./manual.ts')).runTransmissions(internet)
  },
  topics: {
    needs: () => [program('curl'), NTFY],
    run: async () => inScene('topics', 8_100, (await import('./applications/topics.ts')).runTopics)
  },
  telephone: {
    needs: () => [program('curl'), program('sipp', 'sip-tester'), program('baresip')],
    run: async () =>
      inScene('telephone', 5_060, (await import('./applications/telephone.ts')).runTelephone)
  },
  archive: {
    needs: () => [program('curl'), program('restic')],
    run: async ([megabytes = '20']) => {
      const { runArchive } = await import('./applications/archive.ts')
      await inScene('archive', 8_000, (scene) => runArchive(scene, Number(megabytes)))
    }
  },
  rendezvous: {
    needs: () => [program('curl'), program('socat')],
    run: async () =>
      inScene('rendezvous', 8_200, (await import('./applications/rendezvous.ts')).runRendezvous)
  },
  webtorrent: {
    needs: () => [WEBTORRENT, program('chromium')],
    run: async () => inNetwork((await import('./webtorrent.ts')).runWebTorrent)
  },
  'private-tracker': {
    needs: () => [LIBTORRENT_MODULE],
    run: async () => inNetwork((await import('./private-tracker.ts')).runPrivateTracker)
  }
}

async function inScene(
  application: string,
  port: number,
  run: (scene: Scene) => Promise<void>
): Promise<void> {
  const scene = new Scene(internet, application, port)
  await run(scene).finally(() => scene.close())
}

async function inNetwork(
  run: (network: Network, internet: Internet) => Promise<void>
): Promise<void> {
  const network = await (await import('./gateways.ts')).startNetwork(internet)
  await run(network, internet).finally(() => network.stop())
}

const [name, ...words] = process.argv.slice(2)
shareCompiledCode()
if (name === undefined) process.exit(runAllParts('interop'))
const part =
  PARTS[name as PartName<'interop'>] ??
  fail(`there is no part "${name}", only ${Object.keys(PARTS).join(', ')}`)
if (!isInside()) {
  requireInstalled([program('ip', 'iproute2'), program('nft', 'nftables'), ...part.needs(words)])
  process.exit(enterInternet())
}
const internet = new Internet()
await part.run(words).finally(() => internet.close())
process.exit(0)
