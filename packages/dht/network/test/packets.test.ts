// The packets of a lookup by datagram, and what a node does with those that it should not get.
import assert from 'node:assert/strict'
import crypto, { createHmac, createPrivateKey, randomBytes } from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import { test } from 'node:test'
import { crc32, deflateRawSync, inflateRawSync } from 'node:zlib'
import { generateKeyPair } from '@libp2p/crypto/keys'
import * as fc from 'fast-check'
import { Answerer, RATES } from '../src/datagrams/answerer.ts'
import { readQuestion, staticKeyOf, type Terms, writeQuestion } from '../src/datagrams/noise.ts'
import {
  decodeAnswers,
  encodeAnswer,
  encodeQuestion,
  PACKET_BYTES,
  piecesOf,
  type Report,
  unlessThrown,
  withHeader,
  withoutHeader
} from '../src/datagrams/packets.ts'

const SEEDED = { seed: 1, numRuns: 200 }
const bytes = (length: number) => new Uint8Array(randomBytes(length))
const key = await generateKeyPair('Ed25519')
const TERMS: Terms = {
  prologue: bytes(8),
  psk: bytes(32),
  staticKey: staticKeyOf(key.publicKey.raw)
}
const POSITION = bytes(32)
const REPORT: Report = {
  metAs: 'late',
  agent: 'halley',
  addresses: [bytes(8)],
  nearest: bytes(900)
}

/** A new question, on the node's terms except for those in `changed`. */
function questionOn(changed: Partial<Terms> = {}) {
  const terms = { ...TERMS, ...changed }
  const { message, readAnswer } = writeQuestion(
    terms,
    encodeQuestion({ piece: 0, position: POSITION })
  )
  return { packet: withHeader(terms, message), message, readAnswer }
}

/** A node that accepts these pre-shared keys, as a function from a packet to its answer. */
function node(psks = [TERMS.psk]) {
  const answerer = new Answerer(key.raw, () => REPORT)
  return (packet: Uint8Array, from = '192.0.2.1', now = 0) =>
    answerer.answer(packet, from, { prologue: TERMS.prologue, psks }, now)
}

const answersOf = (report: Report) =>
  Array.from({ length: piecesOf(encodeAnswer(report, 0)) }, (_, piece) =>
    encodeAnswer(report, piece)
  )
/** The report with arrays for its bytes, so that Buffers and Uint8Arrays compare as equal. */
const plain = (report?: Report) =>
  report && {
    ...report,
    nearest: [...report.nearest],
    addresses: report.addresses.map((one) => [...one])
  }

/** Flips a bit, or cuts the end off. */
const damage = fc
  .tuple(fc.nat(PACKET_BYTES - 1), fc.nat(9))
  .map(([place, bit]) => (packet: Uint8Array) => {
    const at = place % packet.length
    return bit < 8 ? packet.with(at, packet[at]! ^ (1 << bit)) : packet.subarray(0, at)
  })

// The vector for Noise_NKpsk0_25519_ChaChaPoly_SHA256 in vectors/cacophony.txt of
// https://github.com/haskell-cryptography/cacophony.
test('the handshake matches Noise’s published vector', (t) => {
  const hex = (text: string) => Buffer.from(text, 'hex')
  const secretOf = (text: string) =>
    createPrivateKey({
      key: hex(`302e020100300506032b656e04220420${text}`),
      format: 'der',
      type: 'pkcs8'
    })
  const terms = {
    prologue: hex('4a6f686e2047616c74'),
    psk: hex('54686973206973206d7920417573747269616e20706572737065637469766521'),
    staticKey: hex('31e0303fd6418d2f8c0e78b91f22e8caed0fbe48656dcf4767e4834f701b8f62')
  }
  const staticSecret = secretOf('4a3acbfdb163dec651dfa3194dece676d437029c62a408b4c5ea9114246e4893')
  const ephemerals = [
    '893e28b9dc6ca8d611ab664754b8ceb7bac5117349a4439a6b0569da977c464a',
    'bbdb4cdbd309f1a1f2e1456967fe288cadd6f712d65dc7b7793d5e63da6b375b'
  ].map(secretOf)
  const payloads = ['4c756477696720766f6e204d69736573', '4d757272617920526f746862617264']
  const ciphertexts = [
    'ca35def5ae56cec33dc2036731ab14896bc4c75dbb07a61f879f8e3afa4c7944190fec41487219f2069c3ba7b7f9521437045935231f0ed399dfd4baf6bd825b',
    '95ebc60d2b1fa672c1f46a8aa265ef51bfe38e7ccb39ec5be34069f14480884385010e0c56e886e6da0c69aee7388bcf4000cc357af5ebd11a46a169a3712c'
  ]
  const { mock } = t.mock.method(crypto, 'generateKeyPairSync', () => {
    const privateKey = ephemerals.shift()!
    return { privateKey, publicKey: privateKey.export({ format: 'jwk' }) }
  })
  syncBuiltinESMExports()
  t.after(() => {
    mock.restore()
    syncBuiltinESMExports()
  })
  const { message, readAnswer } = writeQuestion(terms, hex(payloads[0]!))
  const { payload, writeAnswer } = readQuestion(terms, staticSecret, message)
  const answer = writeAnswer(hex(payloads[1]!))
  const texts = [message, answer, payload, readAnswer(answer)].map((one) =>
    Buffer.from(one).toString('hex')
  )
  assert.deepEqual(texts, [...ciphertexts, ...payloads])
})

test('the packets have a fixed layout', () => {
  const { packet, message } = questionOn()
  const check = createHmac('sha256', TERMS.staticKey)
    .update(TERMS.prologue)
    .update(message)
    .digest()
  assert.deepEqual([...packet], [1, ...check.subarray(0, 16), ...message])
  for (const odd of [packet.with(1, ~packet[1]!), withHeader(TERMS, message.subarray(1))])
    assert.equal(withoutHeader(TERMS, odd), undefined)
  const question = encodeQuestion({ piece: 2, position: POSITION })
  assert.deepEqual([...question], [2, ...POSITION, ...new Uint8Array(1_102)])
  for (const [state, metAs] of ([undefined, 'empty', 'late'] as const).entries()) {
    const answer = encodeAnswer(
      { metAs, agent: 'a', addresses: [Uint8Array.of(7)], nearest: Uint8Array.of(8, 9) },
      0
    )
    const { buffer, engine } = inflateRawSync(answer.subarray(5), { info: true }) as unknown as {
      buffer: Buffer
      engine: { bytesWritten: number }
    }
    // The state, the agent "a", the number of addresses, the address, and the nearest nodes. Each
    // run of bytes follows its length.
    assert.deepEqual([...buffer], [state, 1, 97, 1, 1, 7, 2, 8, 9])
    assert.deepEqual(
      [answer[0], answer.readUInt32BE(1)],
      [1, crc32(answer.subarray(5, 5 + engine.bytesWritten))]
    )
  }
})

test('a report has up to six pieces, sixteen addresses and 128 bytes of agent', () => {
  assert.deepEqual(
    [0, 6, 7].map((pieces) => piecesOf(Uint8Array.of(pieces))),
    [0, 6, 0]
  )
  const piecesFor = (length: number) => encodeAnswer({ ...REPORT, nearest: bytes(length) }, 0)[0]
  assert.deepEqual([piecesFor(6_500), piecesFor(7_000)], [6, 0])
  const decode = (addresses: number, agent: number) => () =>
    decodeAnswers(
      answersOf({ ...REPORT, addresses: Array(addresses).fill(bytes(8)), agent: 'a'.repeat(agent) })
    )
  assert.ok(decode(16, 128)())
  for (const over of [decode(17, 128), decode(16, 129)]) assert.throws(over)
})

test('each key that is tried costs a turn, and the turns come back at the documented rates', () => {
  const answer = node([...Array.from({ length: 3 }, () => bytes(32)), TERMS.psk])
  const answered = (now: number, from: (at: number) => string): number => {
    let count = 0
    while (count < 70 && answer(questionOn().packet, from(count), now)) count++
    return count
  }
  const [one, many] = [() => '192.0.2.1', (at: number) => `198.51.100.${at}`]
  // The right key is the fourth, so an answer costs four turns. One address begins with 100 turns
  // and gains 50 a second, and all addresses together have 250.
  assert.deepEqual([answered(0, one), answered(1_000, one), answered(2_000, many)], [25, 12, 62])
})

test('an answer is as long as its question, and neither shows its content', () => {
  const { packet, readAnswer } = questionOn()
  const answer = node()(packet)!
  assert.deepEqual([packet.length, answer.length], [PACKET_BYTES, PACKET_BYTES])
  assert.deepEqual(plain(decodeAnswers([readAnswer(answer)])), plain(REPORT))
  for (const content of [
    POSITION,
    TERMS.staticKey,
    REPORT.nearest,
    readAnswer(answer),
    new Uint8Array(8)
  ])
    assert.ok(!Buffer.concat([packet, answer]).includes(Buffer.from(content.subarray(0, 8))))
})

test('a node answers only questions to itself, from its cluster, with one of its secrets, and only once', () => {
  const answer = node([bytes(32), TERMS.psk])
  for (const wrong of [
    { psk: new Uint8Array(32) },
    { prologue: bytes(8) },
    { staticKey: bytes(32) }
  ])
    assert.equal(answer(questionOn(wrong).packet), undefined)
  const { packet } = questionOn()
  assert.ok(answer(packet))
  assert.ok(answer(questionOn().packet))
  assert.equal(answer(packet, '192.0.2.2'), undefined)
})

test('a damaged question gets no answer, even with a valid check, and does not spoil the intact one', async () => {
  const [answer, { packet, message }] = [node(), questionOn()]
  let seconds = 0
  const isIgnored = (one: Uint8Array) => answer(one, '192.0.2.1', 1_000 * seconds++) === undefined
  await fc.assert(
    fc.property(
      damage,
      (change) => isIgnored(change(packet)) && isIgnored(withHeader(TERMS, change(message)))
    ),
    SEEDED
  )
  assert.ok(isIgnored(withHeader(TERMS, new Uint8Array(message.length))), 'a key of zeros')
  assert.ok(!isIgnored(packet))
})

test('an asker takes neither a damaged answer nor that to another question', async () => {
  const { packet, readAnswer } = questionOn()
  const answer = node()(packet)!
  await fc.assert(
    fc.property(damage, (change) => assert.throws(() => readAnswer(change(answer)))),
    SEEDED
  )
  assert.throws(() => readAnswer(node()(questionOn().packet)!))
  assert.ok(readAnswer(answer))
})

test('a flood gets a bounded number of key exchanges, and one address only its share', () => {
  const answer = node()
  const answered = (count: number, from: (at: number) => string) =>
    Array.from({ length: count }, (_, at) => answer(questionOn().packet, from(at))).filter(Boolean)
      .length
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

test('a report of any number of pieces arrives unchanged', async () => {
  const reports = fc.record({
    metAs: fc.constantFrom(undefined, 'empty' as const, 'late' as const),
    agent: fc.string(),
    addresses: fc.array(fc.uint8Array()),
    nearest: fc.uint8Array({ maxLength: 6_000, size: 'max' })
  })
  await fc.assert(
    fc.property(reports, (one) =>
      assert.deepEqual(plain(decodeAnswers(answersOf(one))), plain(one))
    ),
    SEEDED
  )
})

test('there is no report if it is too long, or has changed between its pieces', () => {
  assert.equal(decodeAnswers(answersOf({ ...REPORT, nearest: bytes(8_000) })), undefined)
  const pieces = [0, 1].map((piece) => encodeAnswer({ ...REPORT, nearest: bytes(2_000) }, piece))
  assert.equal(decodeAnswers(pieces), undefined)
})

test('a hostile report is refused, or holds no more than it should', async () => {
  const decode = (content: Uint8Array) =>
    decodeAnswers([Buffer.concat([Buffer.alloc(5, 1), deflateRawSync(content)])])
  assert.throws(() => decode(new Uint8Array(1_000_000)), { code: 'ERR_BUFFER_TOO_LARGE' })
  await fc.assert(
    fc.property(fc.uint8Array({ max: 3, maxLength: 40 }), (content) => {
      const report = unlessThrown(() => decode(content))
      return (
        report === undefined ||
        Buffer.concat([...report.addresses, report.nearest]).length < content.length
      )
    }),
    SEEDED
  )
})

test('the position and the piece reach the node, and the sign of its key is ignored', () => {
  const asked: Uint8Array[] = []
  const long = { ...REPORT, nearest: bytes(2_000) }
  const answerer = new Answerer(key.raw, (position) => (asked.push(position) ? long : undefined))
  const { message, readAnswer } = writeQuestion(
    TERMS,
    encodeQuestion({ piece: 1, position: POSITION })
  )
  const answer = answerer.answer(
    withHeader(TERMS, message),
    '192.0.2.1',
    { ...TERMS, psks: [TERMS.psk] },
    0
  )!
  assert.deepEqual(
    [[...asked[0]!], [...readAnswer(answer)]],
    [[...POSITION], [...encodeAnswer(long, 1)]]
  )
  const { raw } = key.publicKey
  assert.deepEqual(staticKeyOf(raw.with(31, raw[31]! ^ 128)), TERMS.staticKey)
})
