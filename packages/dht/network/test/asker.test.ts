// Tests the asking side of a lookup by UDP (../src/datagrams/asker.ts): when it repeats a question,
// how many pieces of the answer it asks for at once, and which packets it reads.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { createSocket, type RemoteInfo, Socket } from 'node:dgram'
import { getEventListeners, once } from 'node:events'
import { type TestContext, test } from 'node:test'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { LIMIT_MS, until } from '../../../../test/support/wait.ts'
import { Asker, type Exchange } from '../src/datagrams/asker.ts'
import { readQuestion, staticKeyOf, staticSecretOf } from '../src/datagrams/noise.ts'
import {
  decodeQuestion,
  encodeAnswer,
  MAX_PIECES,
  PACKET_BYTES,
  withoutHeader
} from '../src/datagrams/packets.ts'
import { stopTime } from './time.ts'

/** With time stopped, a wrong asker would wait for ever. */
const LIMITED = { timeout: LIMIT_MS }
/** Without a position, an exchange only tests whether the node answers. */
const AS_TEST = { position: undefined! }
const key = await generateKeyPair('Ed25519')
const TERMS = {
  prologue: randomBytes(8),
  psk: randomBytes(32),
  staticKey: staticKeyOf(key.publicKey.raw)
}
/** A report that takes this many packets. Its bytes are random, so they do not compress. */
const reportOf = (pieces: number) => ({
  metAs: undefined,
  agent: '',
  addresses: [],
  nearest: randomBytes(1_000 * pieces)
})

/** An asker, and a node that answers when the test says so. */
async function setUp(t: TestContext) {
  const node = createSocket('udp4')
  t.after(() => node.close())
  await once(node.bind(0, '127.0.0.1'), 'listening')
  const arrived: [Buffer, RemoteInfo][] = []
  node.on('message', (...packet) => arrived.push(packet))
  const sends = t.mock.method(Socket.prototype, 'send').mock
  const pass = stopTime(t)
  const asker = new Asker()

  /**
   * Begins an exchange, and resolves when its first questions have arrived. `state()` gives the
   * number of packets that the asker has sent, and of its calls of `onOverdue`.
   */
  async function begin(changed: Partial<Exchange> = {}) {
    const request = new AbortController()
    t.after(() => request.abort())
    const to = { host: '127.0.0.1', port: node.address().port }
    const sent = () => sends.calls.filter((call) => call.this !== node)
    arrived.length = 0
    sends.resetCalls()
    let overdue = 0
    const onOverdue = () => overdue++
    const result = asker.ask({
      to,
      terms: TERMS,
      position: randomBytes(32),
      signal: request.signal,
      onOverdue,
      ...changed
    })
    /** The questions so far. */
    const questions = async () => {
      await until(() => sent().length > 0 && arrived.length === sent().length, 'the questions')
      return arrived.map(([packet, { port }]) => {
        const { payload, writeAnswer } = readQuestion(
          TERMS,
          staticSecretOf(key.raw),
          withoutHeader(TERMS, packet)!
        )
        const { piece } = decodeQuestion(payload)
        const send = (bytes: Uint8Array) => node.send(bytes, port, '127.0.0.1')
        const answer = (report?: ReturnType<typeof reportOf>) =>
          send(writeAnswer(encodeAnswer(report, piece)))
        return { piece, send, answer }
      })
    }
    await questions()
    const socket = sent()[0]!.this as Socket
    return { result, request, socket, questions, state: () => [sent().length, overdue] }
  }

  /** Lets the asker measure one round trip of `afterMs`. */
  async function answered(afterMs: number): Promise<void> {
    const { result, questions } = await begin()
    await pass(afterMs)
    ;(await questions())[0]!.answer(reportOf(1))
    assert.equal((await result)?.length, 1)
  }

  /** The times at which an unanswered question is repeated, and at which it is first overdue. */
  async function unanswered(changed: Partial<Exchange> = {}, stepMs = 25) {
    const { result, request, state, questions } = await begin(changed)
    const repeated: number[] = []
    let overdueAt: number | undefined
    for (let ms = 0; ms <= 40 * stepMs; ms += stepMs, await pass(stepMs)) {
      const [sent, overdue] = state()
      if (sent! > repeated.length + 1) repeated.push(ms)
      if (overdue! > 0) overdueAt ??= ms
    }
    await questions()
    request.abort()
    assert.equal(await result, undefined)
    return { repeated, overdueAt }
  }
  return { asker, pass, begin, answered, unanswered }
}

test(
  'a question is sent three times, two usual round trips apart, and is overdue at once while UDP does not pass',
  LIMITED,
  async (t) => {
    const { answered, unanswered } = await setUp(t)
    // The pause between tries is twice the usual round trip, but from 75 to 300 ms. A new asker
    // uses the longest pause, and assumes that UDP is blocked.
    assert.deepEqual(await unanswered(), { repeated: [300, 600], overdueAt: 0 })
    await answered(0)
    assert.deepEqual(await unanswered(), { repeated: [75, 150], overdueAt: 150 })
    // The usual round trip moves an eighth of the way from 0 to 400 ms, so the pause becomes
    // 100 ms. A test pauses for 1.5 s instead, and does not count as a miss.
    await answered(400)
    for (let count = 0; count < 2; count++) {
      assert.deepEqual(await unanswered(AS_TEST, 500), {
        repeated: [1_500, 3_000],
        overdueAt: 3_000
      })
      assert.deepEqual(await unanswered(), { repeated: [100, 200], overdueAt: 200 })
      assert.deepEqual(await unanswered(), { repeated: [100, 200], overdueAt: 200 })
    }
    // After four misses in a row, UDP counts as blocked again.
    assert.equal((await unanswered()).overdueAt, 0)
  }
)

test('the first round trip counts in full', LIMITED, async (t) => {
  const { answered, unanswered } = await setUp(t)
  await answered(100)
  assert.deepEqual((await unanswered()).repeated, [200, 400])
})

test(
  'further pieces are asked for at once, and each long report adds one to the next first flight',
  LIMITED,
  async (t) => {
    const { begin } = await setUp(t)
    // For each exchange, how many pieces it asks for before it has any answer.
    const flights: number[] = []
    for (const pieces of [3, 3, 3, 0, 3, 1, 1]) {
      const report = pieces === 0 ? undefined : reportOf(pieces)
      const { result, questions, state } = await begin()
      const first = await questions()
      flights.push(first.length)
      // A duplicate does no harm.
      for (let count = 0; count < 2; count++) first[0]!.answer(report)
      await until(() => state()[0]! >= pieces, 'the further questions')
      const all = await questions()
      assert.deepEqual(
        all.map(({ piece }) => piece),
        [...Array(Math.max(pieces, first.length)).keys()]
      )
      for (const { answer } of all.slice(1, pieces)) answer(report)
      assert.equal((await result)?.length, pieces)
      // A test in between asks one question, for a piece that no report has, and changes nothing.
      if (flights.length !== 2) continue
      const check = await begin(AS_TEST)
      const asked = await check.questions()
      assert.deepEqual(
        asked.map(({ piece }) => piece),
        [MAX_PIECES]
      )
      asked[0]!.answer()
      assert.deepEqual(await check.result, [])
    }
    assert.deepEqual(flights, [1, 2, 3, 3, 3, 3, 1])
  }
)

test('a question pays for reading two packets of the right size', LIMITED, async (t) => {
  const { begin, pass } = await setUp(t)
  const { result, questions, socket } = await begin()
  let received = 0
  socket.on('message', () => received++)
  const { send, answer } = (await questions())[0]!
  for (const bytes of [PACKET_BYTES, PACKET_BYTES]) send(randomBytes(bytes))
  answer(reportOf(1))
  await until(() => received === 3)
  await pass(300)
  assert.equal((await questions()).length, 2, 'the answer was not read')
  for (const bytes of [1, PACKET_BYTES + 1, PACKET_BYTES]) send(randomBytes(bytes))
  answer(reportOf(1))
  assert.equal((await result)?.length, 1)
})

test(
  'an exchange leaves nothing behind, and ends at once at a closed port or with an invalid key',
  LIMITED,
  async (t) => {
    const { asker, begin, pass } = await setUp(t)
    const { result, request, questions, socket, state } = await begin()
    ;(await questions())[0]!.answer()
    await result
    await pass(1_000, 100)
    assert.equal(state()[0], 1)
    assert.deepEqual(getEventListeners(request.signal, 'abort'), [])
    assert.throws(() => socket.address(), { code: 'ERR_SOCKET_DGRAM_NOT_RUNNING' })
    const closed = createSocket('udp4').bind(0, '127.0.0.1')
    await once(closed, 'listening')
    const to = { host: '127.0.0.1', port: closed.address().port }
    const ends = async (terms: Exchange['terms']) => {
      const results: unknown[] = []
      void asker.ask({ to, terms, signal: t.signal }).then((one) => results.push(one))
      assert.deepEqual(await until(() => results.length > 0 && results), [undefined])
    }
    await ends({ ...TERMS, staticKey: new Uint8Array(32) }).finally(() => closed.close())
    await ends(TERMS)
  }
)
