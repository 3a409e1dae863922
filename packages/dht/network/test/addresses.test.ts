// Tests the parsing of multiaddrs, and which addresses from peers are usable.
import assert from 'node:assert/strict'
import test from 'node:test'
import { isLoopback, isPrivate } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import * as fc from 'fast-check'
import {
  isStorable,
  parseAddress,
  peerAddresses,
  peerAddressText,
  webSocketOf,
  withinLimit
} from '../src/addresses.ts'

const ID = '12D3KooWLoSG7mFMvkiUuRQDPaTWQCUmQG6bkzuXXLTwV4yyFr99'
const RELAYED = `/ip4/203.0.113.7/tcp/1/p2p/${ID}/p2p-circuit`

test('an address may have spaces or the end of a line behind it', () => {
  const address = '/ip4/127.0.0.1/tcp/4001'
  for (const end of ['\n', '\r\n', ' '])
    assert.equal(parseAddress(address + end).toString(), address)
})

test('a WebSocket address names a host, a port, and whether it has TLS', () => {
  const plain = { host: 'a.example', port: 443, family: 0, isSecure: true, serverName: undefined }
  for (const [address, differences] of [
    ['/dns/a.example/tcp/443/wss', {}],
    [
      '/dns4/a.example/tcp/443/tls/ws/p2p/12D3KooWNt2igwTVzA22BqGUJHpo9nMgD7LAAmbbaEuGRNXUSUcp',
      { family: 4 }
    ],
    ['/ip6/fd00::1/tcp/443/ws', { host: 'fd00::1', family: 6, isSecure: false }],
    [
      '/ip4/10.0.0.1/tcp/443/tls/sni/a.example/ws',
      { host: '10.0.0.1', family: 4, serverName: 'a.example' }
    ]
  ] as const)
    assert.deepEqual(webSocketOf(address), { ...plain, ...differences })
})

test('a peer cannot choose the path or the query of a request by the name of a host', () => {
  for (const host of ['a.example:7070\\v1', 'a.example?x', 'a@b.example', 'a.example#'])
    assert.equal(webSocketOf(`/dns/${host}/tcp/80/ws`), undefined)
})

test('a peer’s address is usable as text, as bytes and parsed, unless it is odd', () => {
  const formsOf = (text: string) => [text, multiaddr(text), multiaddr(text).bytes]
  for (const text of [
    RELAYED,
    '/memory/first',
    '/ip6/fd00::1/udp/1/quic-v1',
    // This address has 400 characters, the most that are allowed.
    `/dns/${'x'.repeat(389)}/tcp/1`
  ])
    assert.deepEqual(peerAddresses(formsOf(text)).map(String), [text, text, text])
  // None of the following is usable, although the peer store could hold the second group.
  const unstorable = ['/unix/socket', '/ip4/127.0.0.1/ipcidr/999', '/ip4/127.0.0.1/tcp/1/p2p/1111']
  const storable = [
    `/p2p/${ID}/p2p-circuit`,
    `/dns/${'x'.repeat(390)}/tcp/1`,
    '/dns/a\nb/tcp/1',
    '/'
  ]
  assert.deepEqual(peerAddresses([...unstorable, ...storable].flatMap(formsOf)), [])
  const stored = [...unstorable, ...storable].filter((text) => isStorable(multiaddr(text)))
  assert.deepEqual(stored, storable)
  // The bytes of a name with slashes, and text whose last value becomes the bytes of /tls.
  const disguised = [
    Uint8Array.of(53, 7, ...Buffer.from('a/tcp/1')),
    `/ip4/127.0.0.1/ipcidr/${0x08c003}`
  ]
  assert.deepEqual(peerAddresses([...disguised, '/new/1', null, 7, [RELAYED], {}]), [])
  assert.equal(isStorable(multiaddr(disguised[0])), false)
})

test('libp2p can store, sort and extend every usable address', async () => {
  const names =
    'ip4 ip6 ip6zone ipcidr dns dnsaddr tcp udp unix p2p onion3 garlic32 sni certhash http-path memory'
  const values = [
    '127.0.0.1',
    '::FFFF:1.2.3.4',
    'fd00:0::1',
    '080',
    '999',
    '-1',
    '%2F',
    '%',
    'uEiA',
    ID
  ]
  const part = fc.oneof(
    fc.constantFrom('/ws', '/p2p-circuit', '/ip4/10.0.0.1', '/tcp/1'),
    fc
      .tuple(fc.constantFrom(...names.split(' ')), fc.constantFrom(...values))
      .map((pair) => `/${pair.join('/')}`)
  )
  let usable = 0
  const property = fc.property(fc.array(part, { maxLength: 3 }), (parts) => {
    for (const address of peerAddresses([parts.join('')])) {
      usable++
      assert.equal(`${multiaddr(address.bytes)}`, `${address}`)
      assert.equal(`${multiaddr(address.encapsulate(`/p2p/${ID}`).bytes)}`, `${address}/p2p/${ID}`)
      assert.doesNotThrow(() => [isPrivate(address), isLoopback(address)])
    }
  })
  await fc.assert(property, { seed: 1, numRuns: 1_500 })
  assert.ok(usable > 100)
})

test('of many addresses the first and the last are kept, because relays come last', () => {
  const many = [...Array(100).keys()]
  assert.deepEqual(withinLimit(many), [...many.slice(0, 8), ...many.slice(-8)])
  assert.deepEqual(withinLimit(many.slice(0, 16)), many.slice(0, 16))
})

test('the shortcut for plain addresses reads what libp2p reads', async () => {
  const byte = fc.oneof(fc.constantFrom(0, 4, 6, 255), fc.nat(255))
  const anything = fc.array(byte, { minLength: 7, maxLength: 9 })
  const plain = fc.tuple(fc.constant(4), byte, byte, byte, byte, fc.constant(6), byte, byte)
  const isSame = (values: readonly number[]) => {
    const bytes = Uint8Array.from(values)
    assert.equal(peerAddressText(bytes), peerAddresses([bytes])[0]?.toString())
  }
  await fc.assert(fc.property(fc.oneof(plain, anything), isSame), { seed: 1, numRuns: 400 })
  for (const address of [
    '/ip6/::1/tcp/1',
    '/ip4/10.0.0.1/tcp/1/ws',
    '/dns/abc/tcp/1',
    '/ip4/10.0.0.1/dccp/1',
    '/ip4/10.0.0.1/udp/4001',
    '/ip4/10.0.0.1/udp/4001/quic-v1',
    '/ip4/10.0.0.1/sctp/4001',
    '/dns/abc/udp/4001'
  ])
    assert.equal(peerAddressText(multiaddr(address).bytes), address)
})
