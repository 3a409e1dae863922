// Checks the pinned versions of the libraries whose private parts or undocumented behaviour Halley
// relies on. An installation ignores the lock file, so every package.json names the exact version
// that the tests have run with.
// packages/dht/network/README.md lists those parts of libp2p.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { exists, read, readAllManifests } from './repository.ts'

const NETWORK = 'packages/dht/network/test'
const STORAGE = 'packages/dht/storage/test'

/**
 * Each library, with the tests that check what is assumed of it. Run them before you change its
 * version.
 */
const PINNED: Readonly<Record<string, readonly string[]>> = {
  libp2p: [
    `${NETWORK}/libraries.test.ts`,
    `${NETWORK}/clock.test.ts`,
    'test/networks/libp2p/programs.test.ts',
    'test/networks/libp2p/stock.test.ts'
  ],
  '@chainsafe/libp2p-noise': [`${NETWORK}/encrypter.test.ts`],
  '@libp2p/identify': [`${NETWORK}/identify.test.ts`, 'test/networks/libp2p/stock.test.ts'],
  '@libp2p/kad-dht': [
    `${NETWORK}/kad-dht.test.ts`,
    `${NETWORK}/libraries.test.ts`,
    'test/networks/libp2p/plain-peers.test.ts'
  ],
  '@libp2p/mdns': ['test/faults/descriptors/descriptors.test.ts'],
  '@libp2p/tcp': ['test/networks/libp2p/paused-peer.test.ts'],
  '@libp2p/utils': [
    `${NETWORK}/cut-off.test.ts`,
    `${NETWORK}/encrypter.test.ts`,
    `${NETWORK}/stalls.test.ts`
  ],
  '@libp2p/yamux': [
    `${NETWORK}/muxer.test.ts`,
    `${NETWORK}/heartbeats.test.ts`,
    `${NETWORK}/routes.test.ts`,
    `${NETWORK}/cut-off.test.ts`
  ],
  'udx-native': [`${NETWORK}/udp-socket.test.ts`],
  lmdb: [
    `${STORAGE}/lmdb-internals.test.ts`,
    `${STORAGE}/full.test.ts`,
    `${STORAGE}/exclusive.test.ts`
  ],
  'web-streams-polyfill': ['sandbox/test/http.test.ts', 'sandbox/test/streams.test.ts'],
  'prom-client': ['packages/interfaces/gateway/test/health.test.ts']
}

const { packages: locked } = JSON.parse(read('package-lock.json'))
const manifests = readAllManifests().map(({ path }) => [path, JSON.parse(read(path))] as const)

for (const [name, tests] of Object.entries(PINNED))
  it(`${name} is pinned to the version of the lock file`, () => {
    const { version } = locked[`node_modules/${name}`]
    for (const [path, { dependencies, optionalDependencies, devDependencies }] of manifests) {
      const wanted = { ...dependencies, ...optionalDependencies, ...devDependencies }[name]
      if (wanted !== undefined || path === 'package.json') assert.equal(wanted, version, path)
    }
    for (const test of tests) assert.ok(exists(test), test)
  })

it('each library whose private members the network lists is pinned', () => {
  const listed = [...read('packages/dht/network/README.md').matchAll(/^\| `(.+?)`/gm)].map(
    ([, name]) => name!
  )
  assert.ok(listed.length > 0)
  for (const name of listed) assert.ok(name in PINNED, name)
})
