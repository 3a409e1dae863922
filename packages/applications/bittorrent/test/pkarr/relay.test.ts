// The pkarr relay of a real node, by HTTP.
import '../../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { generateKeyPairSync, sign } from 'node:crypto'
import { once } from 'node:events'
import { request } from 'node:http'
import { after, test } from 'node:test'
import { encode } from '@halley/mainline'
import dns from 'dns-packet'
import { createNode } from 'halley'
import { HalleyItems } from '../../src/items/halley-items.ts'
import { targetOf } from '../../src/items/item.ts'
import { startBittorrent } from '../../src/start.ts'
import { rawClient } from '../mainline/clients.ts'

/** What the npm package `pkarr` 1.3.0 has sent for one TXT record with a TTL of 300. */
const RECORDED = {
  path: '7jfgaa9nutjyixzikb7tgmsf9gkwq7iqz498zr1nd5ig1fng4esy',
  k: Buffer.from('ea4a6c63e29c520abef5507b132ec5f9954776aebebe7b92421eea691446d22c', 'hex'),
  payload: Buffer.from(
    'e6fLEf8n/flzPf3rFHVPBKm39CCbInKQ3Xd1g6xIhUjFBzf3lSxiMRqKV0x2hVenW4eymOTkhPHQdA5GBstzBAAGY4bvUj6AAACAAAAAAAEAAAAABF9mb280N2pmZ2FhOW51dGp5aXh6aWtiN3RnbXNmOWdrd3E3aXF6NDk4enIxbmQ1aWcxZm5nNGVzeQAAEAABAAABLAAEA2Jhcg==',
    'base64'
  )
}

const node = await createNode({ n: 1, r: 1, w: 1, workers: 1 })
const gateway = await startBittorrent(node, {
  mainline: ['127.0.0.1:0'],
  pkarr: '127.0.0.1:0',
  trackerProxies: ['127.0.0.1']
})

after(async () => {
  await gateway.stop()
  await node.stop()
})

/**
 * A new key, and its URL at the relay, which has it in z-base-32. `signed` makes the body of a put:
 * a signature of 64 bytes, a timestamp of 8, and a DNS packet.
 */
function publisher() {
  const { privateKey, publicKey } = generateKeyPairSync('ed25519')
  const k = publicKey.export({ format: 'der', type: 'spki' }).subarray(-32)
  const digits = (BigInt(`0x${k.toString('hex')}`) << 4n).toString(32).padStart(52, '0')
  const path = digits.replace(/./g, (digit) =>
    'ybndrfg8ejkmcpqxot1uwisza345h769'.charAt(Number.parseInt(digit, 32))
  )
  const url = `http://${gateway.pkarr}/${path}`
  const signed = (
    timestamp: bigint,
    packet = dns.encode({ answers: [{ type: 'TXT', name: 'a', data: 'b' }] })
  ) => {
    const signature = sign(
      null,
      Buffer.concat([Buffer.from(`3:seqi${timestamp}e1:v`), encode(packet)]),
      privateKey
    )
    const payload = Buffer.concat([signature, Buffer.alloc(8), packet])
    payload.writeBigUInt64BE(timestamp, 64)
    return payload
  }
  const put = async (body: Buffer, headers = {}) => {
    const response = await fetch(url, { method: 'PUT', body: new Uint8Array(body), headers })
    await response.arrayBuffer()
    return response.status
  }
  return { k, url, signed, put }
}

test('a packet of a real client is stored, served with its cache headers, and is an item of the DHT too', async (t) => {
  const { path, k, payload } = RECORDED
  const url = `http://${gateway.pkarr}/${path}`
  assert.equal((await fetch(url)).status, 404)
  assert.equal((await fetch(url, { method: 'PUT', body: payload })).status, 204)
  const response = await fetch(url)
  assert.deepEqual(Buffer.from(await response.arrayBuffer()), payload)
  assert.equal(response.headers.get('cache-control'), 'public, max-age=300')
  assert.equal(response.headers.get('access-control-allow-origin'), '*')
  assert.ok(Math.abs(Date.parse(response.headers.get('memento-datetime')!) - Date.now()) < 600_000)
  assert.equal((await fetch(url, { method: 'OPTIONS' })).status, 204)
  const dht = await rawClient(gateway.mainline[0] as string)
  t.after(() => dht.close())
  const { r } = await dht.ask('get', { target: targetOf({ k, v: k }) })
  assert.deepEqual(Buffer.from(r.sig), payload.subarray(0, 64))
})

test('only a later packet replaces the stored one, and If-Match has to name that', async () => {
  const { url, signed, put } = publisher()
  const beyondSafe = 2n ** 60n
  assert.equal(await put(signed(20n)), 204)
  assert.equal(await put(signed(20n)), 204)
  assert.equal(await put(signed(10n)), 409)
  assert.equal(await put(signed(30n), { 'if-match': '10' }), 412)
  assert.equal(await put(signed(beyondSafe), { 'if-match': '20' }), 204)
  assert.deepEqual(Buffer.from(await (await fetch(url)).arrayBuffer()), signed(beyondSafe))
})

test('what is forged, malformed or too large is refused, and an item that is no packet is not served', async () => {
  const { k, url, signed, put } = publisher()
  const noDns = signed(1n, Buffer.from('no DNS'))
  assert.equal(await put(publisher().signed(1n)), 400)
  assert.equal(await put(noDns), 400)
  assert.equal(await put(Buffer.alloc(71)), 400)
  assert.equal(await put(signed(2n ** 63n)), 400)
  assert.equal(await put(signed(1n), { 'if-match': 'yesterday' }), 400)
  // One byte more than the 72 of the head and the 1,000 that a packet may have.
  assert.equal(await put(Buffer.alloc(1_073)), 413)
  assert.equal((await fetch(url.slice(0, -1))).status, 400)
  assert.equal((await fetch(url, { method: 'DELETE' })).status, 405)
  const item = { k, seq: 1, sig: noDns.subarray(0, 64), v: encode('no DNS') }
  assert.equal(await new HalleyItems(node).put(targetOf(item), item), 'stored')
  const { status, headers } = await fetch(url)
  assert.deepEqual([status, headers.get('pkarr-invalid-signed-packet-seq')], [404, '1'])
})

test('of packets that are put at the same time, the latest is stored, and clients behind a proxy have their own limits', async () => {
  for (let client = 1; client <= 30; client++) {
    const { url, signed, put } = publisher()
    const headers = { 'x-forwarded-for': `192.0.2.${client}` }
    const statuses = await Promise.all(
      [1n, 3n, 2n].map((timestamp) => put(signed(timestamp), headers))
    )
    assert.match(`${statuses}`, /^(204|409),204,(204|409)$/)
    assert.deepEqual(Buffer.from(await (await fetch(url)).arrayBuffer()), signed(3n))
  }
})

test('If-Modified-Since does not hide a later packet of the same second', async () => {
  const { url, signed, put } = publisher()
  await put(signed(5_000_000n))
  const headers = { 'if-modified-since': (await fetch(url)).headers.get('last-modified') as string }
  assert.equal((await fetch(url, { headers })).status, 304)
  await put(signed(5_000_001n))
  assert.equal((await fetch(url, { headers })).status, 200)
})

test('an offer of a WebSocket is ignored', async () => {
  const headers = { connection: 'upgrade', upgrade: 'websocket' }
  const [response] = await once(
    request(publisher().url, { headers, agent: false }).end(),
    'response'
  )
  assert.equal(response.resume().statusCode, 404)
})
