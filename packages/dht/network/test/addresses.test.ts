import assert from 'node:assert/strict'
import test from 'node:test'
import { parseAddress, webSocketOf } from '../src/addresses.ts'

test('an address may have spaces or the end of a line behind it', () => {
  const address = '/ip4/127.0.0.1/tcp/4001'
  for (const end of ['\n', '\r\n', ' ']) assert.equal(parseAddress(address + end).toString(), address)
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
    ['/ip4/10.0.0.1/tcp/443/tls/sni/a.example/ws', { host: '10.0.0.1', family: 4, serverName: 'a.example' }]
  ] as const)
    assert.deepEqual(webSocketOf(address), { ...plain, ...differences })
})

test('a peer cannot choose the path or the query of a request by the name of a host', () => {
  for (const host of ['a.example:7070\\v1', 'a.example?x', 'a@b.example', 'a.example#'])
    assert.equal(webSocketOf(`/dns/${host}/tcp/80/ws`), undefined)
})
