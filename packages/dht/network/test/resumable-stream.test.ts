// A punched connection continues on another UDX stream after a timeout. `npm run nat -- gaps` lets
// real ones time out.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { it, type TestContext } from 'node:test'
import { until } from '../../../../test/support/wait.ts'
import { ResumableStream } from '../src/reach/resumable-stream.ts'
import { UdpSocket, type UdxStream } from '../src/reach/udp-socket.ts'

const host = '127.0.0.1'

/**
 * Both ends of a resumable stream. `streams` has the UDX streams of an end by their number: 0 is in
 * use at first, and 1 is the spare one. An end that changes to its spare stream first sends a
 * "count" there, in six bytes: how many bytes it has received so far.
 */
async function pair(t: TestContext) {
  const sockets = [await UdpSocket.open(host), await UdpSocket.open(host)] as const
  const all: UdxStream[] = []
  t.after(async () => {
    t.mock.restoreAll()
    for (const stream of all) stream.destroy()
    await Promise.all(sockets.map((socket) => socket.close()))
  })
  const end = (own: 0 | 1, other: 0 | 1) => {
    const streams: UdxStream[] = []
    const stream = new ResumableStream((turn) => {
      streams[turn] = sockets[own].connect(100 * own + turn + 1, 100 * other + turn + 1, {
        host,
        port: sockets[other].port
      })
      all.push(streams[turn])
      return streams[turn]
    })
    const heard = { text: '' }
    stream.on('data', (bytes) => (heard.text += Buffer.from(bytes)))
    /** Writes into a gap, in which the stream with this number then times out. */
    const lose = (turn: number, text: string): void => {
      t.mock.method(streams[turn]!, 'write', () => true)
      t.mock.method(streams[turn]!, 'flush', async () => false)
      t.mock.method(streams[turn]!, 'destroy', () => {})
      stream.write(Buffer.from(text))
      streams[turn]!.emit('error', Object.assign(new Error('timed out'), { code: 'ETIMEDOUT' }))
      streams[turn]!.emit('close')
    }
    return { stream, streams, heard, lose }
  }
  return [end(0, 1), end(1, 0)] as const
}

it('each byte arrives once, whichever ends have timed out', { timeout: 60_000 }, async (t) => {
  const [a, b] = await pair(t)
  const hears = (atA: string, atB: string) =>
    until(
      () => a.heard.text === atA && b.heard.text === atB,
      () => `${a.heard.text} and ${b.heard.text}`
    )
  a.stream.write(Buffer.from('a'))
  b.stream.write(Buffer.from('1'))
  await hears('1', 'a')
  a.lose(0, 'b')
  a.stream.write(Buffer.from('c'))
  await hears('1', 'abc')
  a.lose(1, 'd')
  b.lose(1, '2')
  await hears('12', 'abcd')
  a.stream.end()
  await once(b.stream, 'end')
})

it('a reset is no gap, and nor is a count of bytes that were never written', {
  timeout: 60_000
}, async (t) => {
  const [a, b] = await pair(t)
  a.stream.destroy()
  assert.equal((await once(b.stream, 'error'))[0].code, 'ECONNRESET')
  const [liar, honest] = await pair(t)
  liar.streams[1]!.write(Buffer.from([0, 0, 0, 0, 0, 1]))
  await once(honest.stream, 'close')
})

it('a count may arrive in pieces, and may not ask for bytes that were acknowledged', {
  timeout: 60_000
}, async (t) => {
  const [, patient] = await pair(t)
  for (const piece of [
    [0, 0],
    [0, 0, 0],
    [0, ...Buffer.from('late')]
  ])
    patient.streams[1]!.emit('data', Buffer.from(piece))
  assert.equal(patient.heard.text, 'late')

  const [liar, honest] = await pair(t)
  honest.stream.write(Buffer.from('a'))
  await honest.streams[0]!.flush()
  liar.streams[1]!.write(Buffer.alloc(6))
  await once(honest.stream, 'close')
})
