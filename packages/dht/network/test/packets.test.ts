// The packets of a lookup by datagram, and what a node does with those that it should not get.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { deflateRawSync } from 'node:zlib'
import { generateKeyPair } from '@libp2p/crypto/keys'
import fc from 'fast-check'
import { Answerer, RATES } from '../src/datagrams/answerer.ts'
import { staticKeyOf, type Terms, writeQuestion } from '../src/datagrams/noise.ts'
import {
  decodeAnswers,
  encodeAnswer,
  encodeQuestion,
  PACKET_BYTES,
  piecesOf,
  type Report,
  unlessThrown,
  withHeader
} from '../src/datagrams/packets.ts'

const SEEDED = { seed: 1, numRuns: 200 }
const bytes = (length: number) => new Uint8Array(randomBytes(length))
const key = await generateKeyPair('Ed25519')
const TERMS: Terms = { prologue: bytes(8), psk: bytes(32), staticKey: staticKeyOf(key.publicKey.raw) }
const POSITION = bytes(32)
const REPORT: Report = { metAs: 'late', agent: 'halley', addresses: [bytes(8)], nearest: bytes(900) }

function questionOn(changed: Partial<Terms> = {}) {
  const terms = { ...TERMS, ...changed }
  const { message, readAnswer } = writeQuestion(terms, encodeQuestion({ piece: 0, position: POSITION }))
  return { packet: withHeader(terms, message), message, readAnswer }
}

function node(psks = [TERMS.psk]) {
  const answerer = new Answerer(key.raw, () => REPORT)
  return (packet: Uint8Array, from = '192.0.2.1', now = 0) =>
    answerer.answer(packet, from, { prologue: TERMS.prologue, psks }, now)
}

const answersOf = (report: Report) =>
  Array.from({ length: piecesOf(encodeAnswer(report, 0)) }, (_, piece) => encodeAnswer(report, piece))
const plain = (report?: Report) =>
  report && { ...report, nearest: [...report.nearest], addresses: report.addresses.map((one) => [...one]) }

/** Flips a bit, or cuts the end off. */
const damage = fc.tuple(fc.nat(PACKET_BYTES - 1), fc.nat(9)).map(([place, bit]) => (packet: Uint8Array) => {
  const at = place % packet.length
  return bit < 8 ? packet.with(at, packet[at]! ^ (1 << bit)) : packet.subarray(0, at)
})

test('an answer is as long as its question, and neither shows its content', () => {
  const { packet, readAnswer } = questionOn()
  const answer = node()(packet)!
  assert.deepEqual([packet.length, answer.length], [PACKET_BYTES, PACKET_BYTES])
  assert.deepEqual(plain(decodeAnswers([readAnswer(answer)])), plain(REPORT))
  for (const content of [POSITION, TERMS.staticKey, REPORT.nearest, readAnswer(answer), new Uint8Array(8)])
    assert.ok(!Buffer.concat([packet, answer]).includes(Buffer.from(content.subarray(0, 8))))
})

test('a node answers only questions to itself, from its cluster, with one of its secrets, and only once', () => {
  const answer = node([bytes(32), TERMS.psk])
  for (const wrong of [{ psk: new Uint8Array(32) }, { prologue: bytes(8) }, { staticKey: bytes(32) }])
    assert.equal(answer(questionOn(wrong).packet), undefined)
  const { packet } = questionOn()
  assert.ok(answer(packet))
  assert.equal(answer(packet, '192.0.2.2'), undefined)
})

test('a damaged question gets no answer, even with a valid check, and does not spoil the intact one', () => {
  const [answer, { packet, message }] = [node(), questionOn()]
  let seconds = 0
  const isIgnored = (one: Uint8Array) => answer(one, '192.0.2.1', 1_000 * seconds++) === undefined
  fc.assert(
    fc.property(
      damage,
      (change) => isIgnored(change(packet)) && isIgnored(withHeader(TERMS, change(message)))
    ),
    SEEDED
  )
  assert.ok(isIgnored(withHeader(TERMS, new Uint8Array(message.length))), 'a key of zeros')
  assert.ok(!isIgnored(packet))
})

test('an asker takes neither a damaged answer nor that to another question', () => {
  const { packet, readAnswer } = questionOn()
  const answer = node()(packet)!
  fc.assert(
    fc.property(damage, (change) => assert.throws(() => readAnswer(change(answer)))),
    SEEDED
  )
  assert.throws(() => readAnswer(node()(questionOn().packet)!))
  assert.ok(readAnswer(answer))
})

test('a flood gets a bounded number of key exchanges, and one address only its share', () => {
  const answer = node()
  const answered = (count: number, from: (at: number) => string) =>
    Array.from({ length: count }, (_, at) => answer(questionOn().packet, from(at))).filter(Boolean).length
  for (let at = 0; at < 1_000; at++) answer(bytes(PACKET_BYTES).with(0, 1), '2001:db8::1')
  assert.equal(
    answered(RATES.source.size + 10, (at) => `2001:db8::${at}`),
    RATES.source.size
  )
  const rest = RATES.all.size - RATES.source.size
  assert.equal(
    answered(rest + 10, (at) => `192.0.2.${at}`),
    rest
  )
  assert.ok(answer(questionOn().packet, '2001:db8::1', 1_000))
})

test('a report of any number of pieces arrives unchanged', () => {
  const reports = fc.record({
    metAs: fc.constantFrom(undefined, 'empty' as const, 'late' as const),
    agent: fc.string(),
    addresses: fc.array(fc.uint8Array()),
    nearest: fc.uint8Array({ maxLength: 6_000, size: 'max' })
  })
  fc.assert(
    fc.property(reports, (one) => assert.deepEqual(plain(decodeAnswers(answersOf(one))), plain(one))),
    SEEDED
  )
})

test('there is no report if it is too long, or has changed between its pieces', () => {
  assert.equal(decodeAnswers(answersOf({ ...REPORT, nearest: bytes(8_000) })), undefined)
  const pieces = [0, 1].map((piece) => encodeAnswer({ ...REPORT, nearest: bytes(2_000) }, piece))
  assert.equal(decodeAnswers(pieces), undefined)
})

test('a hostile report is refused, or holds no more than it should', () => {
  const decode = (content: Uint8Array) =>
    decodeAnswers([Buffer.concat([Buffer.alloc(5, 1), deflateRawSync(content)])])
  assert.throws(() => decode(new Uint8Array(1_000_000)), { code: 'ERR_BUFFER_TOO_LARGE' })
  fc.assert(
    fc.property(fc.uint8Array({ max: 3, maxLength: 40 }), (content) => {
      const report = unlessThrown(() => decode(content))
      return (
        report === undefined || Buffer.concat([...report.addresses, report.nearest]).length < content.length
      )
    }),
    SEEDED
  )
})
