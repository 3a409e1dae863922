// Who the client behind proxies is, and what the client and the operator are told if that is
// unknown.
import assert from 'node:assert/strict'
import type { IncomingHttpHeaders } from 'node:http'
import { test } from 'node:test'
import { Proxies } from '../../src/tracker/proxies.ts'
import { ProxyWarnings } from '../../src/tracker/proxy-warnings.ts'

const LISTED = ['127.0.0.1', '10.0.0.0/8', 'fd00::/8', '198.51.100.7']

/** A request from this address. A text for `headers` is the value of X-Forwarded-For. */
function from(remoteAddress: string, headers: IncomingHttpHeaders | string) {
  return {
    socket: { remoteAddress },
    headers: typeof headers === 'string' ? { 'x-forwarded-for': headers } : headers
  }
}

function watched() {
  const clock = { now: 0 }
  const lines: string[] = []
  const warnings = new ProxyWarnings(
    (line) => lines.push(line),
    () => clock.now
  )
  return { clock, lines, warnings, proxies: new Proxies(LISTED, warnings) }
}

test('proxies: the client is the right-most address that is not a listed proxy', () => {
  const { proxies, lines } = watched()
  const cases = [
    ['127.0.0.1', '', '127.0.0.1'],
    ['::ffff:192.0.2.1', {}, '192.0.2.1'],
    ['::ffff:127.0.0.1', '192.0.2.1', '192.0.2.1'],
    ['127.0.0.1', '192.0.2.1,10.1.2.3 ', '192.0.2.1'],
    ['127.0.0.1', '192.0.2.1, 192.0.2.1', '192.0.2.1'],
    ['127.0.0.1', '192.168.1.5, 192.0.2.1', '192.0.2.1'],
    ['127.0.0.1', '192.0.2.66, 10.0.0.5, 192.0.2.1, 10.1.2.3', '192.0.2.1'],
    ['127.0.0.1', 'unknown, 192.0.2.1', '192.0.2.1'],
    ['127.0.0.1', '10.0.0.5, 10.0.0.6', '10.0.0.5'],
    ['fd00::1', '2001:DB8:0::1', '2001:db8::1'],
    ['10.0.0.1', '[2001:db8::1]:4711', '2001:db8::1'],
    ['10.0.0.1', '192.0.2.1:4711', '192.0.2.1'],
    ['10.0.0.1', '::ffff:192.0.2.1', '192.0.2.1'],
    [
      '10.0.0.1',
      { forwarded: 'For="[2001:db8::1]:4711";proto=https, for=10.0.0.2' },
      '2001:db8::1'
    ],
    ['10.0.0.1', { 'cf-connecting-ip': '192.0.2.1', via: '1.1 cdn' }, '192.0.2.1'],
    ['10.0.0.1', { 'x-real-ip': '192.0.2.1', 'true-client-ip': '192.0.2.66' }, '192.0.2.1']
  ] as const
  for (const [remote, headers, client] of cases) {
    const request = from(remote, headers)
    assert.deepEqual([proxies.clientOf(request), proxies.senderOf(request)], [client, client])
  }
  assert.deepEqual(lines, [])
  for (const odd of ['proxy.example', '10.0.0.0/33', '10.0.0.0/', '10.0.0.0/8/8', '::/129', ''])
    assert.throws(() => new Proxies([odd]), { code: 'ADDRESS_INVALID' })
})

test('proxies: a request through an unlisted one is refused, and is charged to that proxy', () => {
  const { proxies, warnings } = watched()
  const cases = [
    ['127.0.0.2', '192.0.2.1', '127.0.0.2'],
    ['127.0.0.2', '127.0.0.2', '127.0.0.2'],
    ['192.0.2.9', '10.0.0.5', '192.0.2.9'],
    ['127.0.0.1', '192.0.2.66, 172.16.0.1,10.1.2.3 ', '172.16.0.1'],
    ['127.0.0.1', '192.0.2.66, 127.0.0.2', '127.0.0.2'],
    ...['x-real-ip', 'true-client-ip', 'via', 'x-forwarded-proto', 'forwarded'].map(
      (name) => ['192.0.2.8', { [name]: 'anything' }, '192.0.2.8'] as const
    )
  ] as const
  for (const [remote, headers, proxy] of cases) {
    const request = from(remote, headers)
    const message = new RegExp(`by ${proxy}, .* --tracker-proxy`)
    assert.throws(() => proxies.clientOf(request), { code: 'TRACKER_REFUSED', message })
    assert.match(warnings.current[0]!.remedy, new RegExp(`add --tracker-proxy ${proxy}\\.`))
    assert.equal(proxies.senderOf(request), proxy)
  }
})

test('proxies: a public address that forwards for another is served behind a listed one, with a warning', () => {
  const { proxies, warnings } = watched()
  assert.equal(proxies.clientOf(from('127.0.0.1', '192.0.2.66, 192.0.2.1')), '192.0.2.1')
  assert.match(warnings.current[0]!.message, /offers a peer at 192\.0\.2\.1,/)
  assert.match(warnings.current[0]!.remedy, /add --tracker-proxy 192\.0\.2\.1\./)
})

test('proxies: a request from a listed one that names no client is refused', () => {
  for (const odd of [
    'unknown',
    '192.0.2.1, _hidden',
    '192.0.2.1/8',
    { 'x-forwarded-proto': 'https' }
  ]) {
    const { proxies, warnings } = watched()
    assert.throws(() => proxies.clientOf(from('127.0.0.1', odd)), /X-Forwarded-For/)
    assert.match(warnings.current[0]!.message, /127\.0\.0\.1, because they name no client/)
    if (typeof odd === 'string')
      assert.throws(() => proxies.senderOf(from('127.0.0.1', odd)), { code: 'TRACKER_REFUSED' })
  }
})

test('proxies: a crowd is suspect only at a private or listed address', () => {
  const { proxies, warnings } = watched()
  assert.deepEqual(
    [proxies.suspect('192.0.2.1', () => 50), proxies.suspect('172.17.0.1', () => 4)],
    [undefined, undefined]
  )
  assert.equal(warnings.current.length, 0)
  for (const ip of ['172.17.0.1', '198.51.100.7']) {
    assert.match(proxies.suspect(ip, () => 5)!, /--tracker-proxy/)
    assert.match(warnings.current[0]!.message, new RegExp(`many peers at ${ip}`))
  }
})

test('proxies: a stranger neither floods the log nor leaves a lasting warning', () => {
  const { proxies, warnings, lines, clock } = watched()
  const pose = (at = 1) =>
    assert.throws(() => proxies.clientOf(from(`192.0.2.${at}`, '203.0.113.1')))
  for (let at = 1; at < 250; at++) {
    pose(at)
    clock.now += 1_000
  }
  assert.deepEqual([lines.length, warnings.current.length], [1, 1])
  clock.now += 299_000
  assert.deepEqual(warnings.current, [])
  pose()
  for (let count = 0; count < 100; count++) {
    assert.equal(warnings.current.length, 1)
    proxies.clientOf(from('203.0.113.1', {}))
  }
  assert.deepEqual([lines.length, warnings.current], [2, []])
  pose()
  assert.equal(warnings.current.length, 1)
})
