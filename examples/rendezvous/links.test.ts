// Tests the frames of a link against somebody who alters and replays them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Address, Link, type Links } from './links.ts'

test('a link takes only authentic frames, and a replayed greeting does not divert it', () => {
  const sent: [Buffer, Address][] = []
  const reach = { addresses: ['127.0.0.1'], port: 1 }
  const links = {
    ends: new Map(),
    reach,
    send: (...frame: [Buffer, Address]) => sent.push(frame)
  } as unknown as Links
  const got: string[] = []
  const port = new Link(links, (body) => got.push(`${body}`))
  const listener = new Link(links, () => {}, port.offer().key)
  const [honest, thief] = [1, 2].map((port) => ({ address: '127.0.0.1', port })) as [Address, Address]
  listener.greet(port.offer())
  for (const [at, end] of [port, listener, port].entries()) end.take(sent[at]![0], honest)
  assert.deepEqual([port.reached, listener.reached], [1, 1])

  for (const [frame] of sent.splice(0)) links.ends.get(frame.toString('hex', 0, 6))!.take(frame, thief)
  port.send(Buffer.from('secret'))
  assert.deepEqual(
    sent.map(([frame, { port }]) => [frame.includes('secret'), port]),
    [[false, 1]]
  )

  listener.send(Buffer.from('hello'))
  const [frame] = sent.at(-1)!
  for (let at = 0; at < frame.length; at++) {
    port.take(Buffer.from(frame.with(at, frame[at]! ^ 1)), honest)
    port.take(frame.subarray(0, at), honest)
  }
  port.take(frame, honest)
  assert.deepEqual(got, ['hello'])
})
