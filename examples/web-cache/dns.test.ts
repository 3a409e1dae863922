// Tests the DNS server with valid and malformed queries.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decode, encode, type RecordType } from 'dns-packet'
import fc from 'fast-check'
import { answerOf } from './dns.ts'

const SITES = new Map([['www.example', new URL('http://127.0.0.1')]])
const DIRECTORY = { nearest: () => ['10.0.0.1', '2001:db8::1', '10.0.0.2'] }
const question = (name: string, type: RecordType) =>
  encode({ type: 'query', id: 7, flags: 0x0100, questions: [{ name, type }] })

test('names of sites have the addresses of proxies, and other names are refused', () => {
  for (const [name, type, rcode, addresses] of [
    ['www.example', 'A', 'NOERROR', ['10.0.0.1', '10.0.0.2']],
    ['WWW.Example', 'AAAA', 'NOERROR', ['2001:db8::1']],
    ['www.example', 'TXT', 'NOERROR', []],
    ['other.example', 'A', 'REFUSED', []]
  ] as const) {
    const answer = decode(answerOf(question(name, type), SITES, DIRECTORY)!) as ReturnType<typeof decode> & {
      rcode: string
    }
    assert.deepEqual([answer.id, answer.type, answer.rcode], [7, 'response', rcode])
    assert.deepEqual(
      answer.answers?.map((one) => 'data' in one && one.data),
      addresses
    )
  }
})

test('other bytes have no answer, or a short one', () => {
  const changed = fc.tuple(fc.uint8Array({ maxLength: 40 }), fc.nat(28)).map(([bytes, at]) => {
    const packet = Buffer.from(question('www.example', 'A'))
    packet.set(bytes.subarray(0, Math.max(packet.length - at, 0)), at)
    return packet
  })
  fc.assert(
    fc.property(fc.oneof(changed, fc.uint8Array({ maxLength: 600 }).map(Buffer.from)), (bytes) => {
      assert.ok((answerOf(bytes, SITES, DIRECTORY)?.length ?? 0) < 700)
    }),
    { seed: 7, numRuns: 2_000 }
  )
})
