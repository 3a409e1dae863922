// Tests the canonical text of IP addresses, and finding a client's address behind proxies.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { canonicalIp, clientBehind, hopsIn, listedProxies } from '../src/ip.ts'

const proxiesOf = (...listed: string[]) => listedProxies(listed, (entry) => new Error(entry))

test('every spelling of an address has one canonical text', () => {
  for (const [spelling, canonical] of [
    ['2001:0DB8:0:0:1:0:0:1', '2001:db8::1:0:0:1'],
    ['1:2:3:4:5:6:7::', '1:2:3:4:5:6:7:0'],
    ['fe80::1%br-lan.2', 'fe80::1'],
    ['::ffff:192.0.2.1', '192.0.2.1'],
    ['::FFFF:c000:201', '192.0.2.1'],
    ['::192.0.2.1', '::c000:201']
  ] as const)
    assert.equal(canonicalIp(spelling), canonical)
})

test('the client is the last hop that is not a listed proxy', () => {
  const isProxy = proxiesOf('10.0.0.0/8', 'fd00::1')
  for (const [remote, header, client] of [
    ['10.0.0.1', '192.0.2.66, 203.0.113.9:80,, [fd00::1]:443', '203.0.113.9'],
    ['10.0.0.1', '192.0.2.66, unknown', undefined],
    ['203.0.113.9', '192.0.2.66', '203.0.113.9']
  ] as const)
    assert.equal(clientBehind(isProxy, remote, hopsIn(header)), client)
})

test('a proxy is listed as an address or a range', () => {
  for (const entry of ['proxy.example', '10.0.0.0/33', '10.0.0.0/'])
    assert.throws(() => proxiesOf(entry), { message: entry })
})
