// Tests the DNS server with valid and malformed queries.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { test } from 'node:test'
import {
  decode,
  encode,
  type OptAnswer,
  type RecordType,
  streamDecode,
  streamEncode
} from 'dns-packet'
import * as fc from 'fast-check'
import { freePort } from '../../../../../test/support/program.ts'
import { answerOf, serveDns } from '../../src/web-cache/dns.ts'

const ZONES = {
  names: ['www.example'],
  proxies: { nearest: () => ['10.0.0.1', '2001:db8::1', '10.0.0.2'] },
  servers: { nearest: () => ['10.0.0.53'] }
}
const question = (name: string, type: RecordType) =>
  encode({ type: 'query', id: 7, flags: 0x0100, questions: [{ name, type }] })

test('names of sites have the addresses of proxies, and other names are refused', () => {
  for (const [name, type, rcode, addresses] of [
    ['www.example', 'A', 'NOERROR', ['10.0.0.1', '10.0.0.2']],
    ['WWW.Example', 'AAAA', 'NOERROR', ['2001:db8::1']],
    ['www.example', 'TXT', 'NOERROR', []],
    ['www.example', 'NS', 'NOERROR', ['ns.www.example']],
    ['ns.www.example', 'A', 'NOERROR', ['10.0.0.53']],
    ['x.www.example', 'A', 'NXDOMAIN', []],
    ['xwww.example', 'A', 'REFUSED', []],
    ['other.example', 'A', 'REFUSED', []]
  ] as const) {
    const answer = decode(answerOf(question(name, type), ZONES)!) as ReturnType<typeof decode> & {
      rcode: string
    }
    assert.deepEqual([answer.id, answer.type, answer.rcode], [7, 'response', rcode])
    assert.deepEqual(
      answer.answers?.map((one) => 'data' in one && one.data),
      addresses
    )
    const isNegative = rcode !== 'REFUSED' && addresses.length === 0
    assert.deepEqual(
      answer.authorities?.map(({ type }) => type),
      isNegative ? ['SOA'] : []
    )
  }
})

test('other bytes have no answer, or a short one', async () => {
  const changed = fc.tuple(fc.uint8Array({ maxLength: 40 }), fc.nat(28)).map(([bytes, at]) => {
    const packet = Buffer.from(question('www.example', 'A'))
    packet.set(bytes.subarray(0, Math.max(packet.length - at, 0)), at)
    return packet
  })
  await fc.assert(
    fc.property(fc.oneof(changed, fc.uint8Array({ maxLength: 600 }).map(Buffer.from)), (bytes) => {
      assert.ok((answerOf(bytes, ZONES)?.length ?? 0) < 700)
    }),
    { seed: 7, numRuns: 2_000 }
  )
})

test('EDNS is answered in kind, and an unknown version of it with BADVERS', () => {
  for (const [ednsVersion, extendedRcode, answers] of [
    [0, 0, 1],
    [1, 1, 0]
  ]) {
    const additionals = [
      { type: 'OPT', name: '.', udpPayloadSize: 4_096, ednsVersion } as OptAnswer
    ]
    const query = encode({
      type: 'query',
      questions: [{ name: 'www.example', type: 'SOA' }],
      additionals
    })
    const answer = decode(answerOf(query, ZONES)!)
    const option = answer.additionals?.[0] as OptAnswer
    assert.deepEqual(
      [option.ednsVersion, option.extendedRcode, answer.answers?.length],
      [0, extendedRcode, answers]
    )
  }
})

test('by TCP several queries share a connection, however their bytes are cut', async (t) => {
  const [port, stopping] = [await freePort(), new AbortController()]
  t.after(() => stopping.abort())
  await serveDns({ address: '127.0.0.1', port }, ZONES, stopping.signal)
  const query = (id: number) =>
    streamEncode({ type: 'query', id, questions: [{ name: 'www.example', type: 'A' }] })
  const both = Buffer.concat([query(1), query(2)])
  const socket = connect(port, '127.0.0.1')
  t.after(() => socket.destroy())
  for (const [id, bytes] of [
    both.subarray(0, query(1).length + 1),
    both.subarray(query(1).length + 1)
  ].entries()) {
    socket.write(bytes)
    const answer = streamDecode((await once(socket, 'data'))[0])
    assert.deepEqual([answer.id, answer.answers?.length], [id + 1, 2])
  }
})

test('a query of more than 1,232 bytes is not decoded', () => {
  const padded = (length: number) => Buffer.concat([question('www.example', 'A')], length)
  assert.notEqual(answerOf(padded(1_232), ZONES), undefined)
  assert.equal(answerOf(padded(1_233), ZONES, 'tcp'), undefined)
})
