// Tests links, the encrypted UDP paths between two machines: frames that are altered or replayed,
// links through a relay, and datagrams that take several frames.
import assert from 'node:assert/strict'
import { createCipheriv, randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { type Address, Link, Links } from '../../src/rendezvous/links.ts'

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
  const [honest, thief] = [1, 2].map((port) => ({ address: '127.0.0.1', port })) as [
    Address,
    Address
  ]
  listener.greet(port.offer())
  for (const [at, end] of [port, listener, port].entries()) end.take(sent[at]![0], honest)
  assert.deepEqual([port.reached, listener.reached], [1, 1])

  for (const [frame] of sent.splice(0))
    links.ends.get(frame.toString('hex', 0, 6))!.take(frame, thief)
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

test('ends that cannot reach each other meet at a relay, which forwards for nobody else', () => {
  const machines: Machine[] = []
  const at = (port: number) => ({ address: '127.0.0.1', port })
  const forwarded: Buffer[] = []
  /** All but the first are behind a router, and hear only from the first. */
  class Machine extends Links {
    readonly port = machines.push(this)
    override get reach() {
      return { addresses: ['127.0.0.1'], port: this.port }
    }
    override send(frame: Buffer, { port }: Address): void {
      if (port === 1 || this.port === 1) machines[port - 1]!.receive(frame, at(this.port))
    }
  }
  const [middle, here, there] = [new Machine(), new Machine(), new Machine()]
  const relay = new Link(middle, () => {})
  middle.forward = (frame, from) => {
    const to = relay.routeOf(frame, from)
    if (to !== undefined && forwarded.push(frame)) middle.send(frame, to)
  }
  const got: string[] = []
  const port = new Link(here, (body) => got.push(`${body}`))
  const listener = new Link(
    there,
    (body) => listener.send(body, Buffer.from('!')),
    port.offer().key
  )
  listener.greet(port.offer())
  port.register({ ...relay.offer(), key: new Uint8Array(32) })
  assert.deepEqual([port.needsRelay(1), port.offer().relay, relay.reached], [true, undefined, 0])

  port.register(undefined)
  port.register(relay.offer())
  listener.register(port.offer().relay)
  listener.greet(port.offer())
  port.send(Buffer.from('secret'))
  assert.deepEqual([got, port.reached, port.needsRelay(1)], [['secret!'], 1, true])
  assert.ok(forwarded.every((frame) => !frame.includes('secret')))

  middle.receive(forwarded.at(-1)!, at(4))
  assert.deepEqual(got, ['secret!'], 'a frame from an address that has not registered')
})

/** An end, whose frames the test delivers. */
function endOfLink() {
  const sent: Buffer[] = []
  const got: Buffer[] = []
  const reach = { addresses: ['127.0.0.1'], port: 1 }
  const links = {
    ends: new Map(),
    reach,
    send: (frame: Buffer) => sent.push(frame)
  } as unknown as Links
  const end = new Link(links, (body) => got.push(body))
  const { id, key } = end.offer()
  const from = { address: '127.0.0.1', port: 1 }
  let counter = 0
  /** Gives the end a frame of this kind and body, as another implementation would write it. */
  const give = (...text: number[]) => {
    const head = Buffer.concat([Buffer.from(id, 'hex'), Buffer.alloc(12, 1)])
    head.writeUIntBE(++counter, 12, 6)
    const cipher = createCipheriv('aes-256-gcm', key, head.subarray(6)).setAAD(head.subarray(0, 6))
    end.take(
      Buffer.concat([head, cipher.update(Buffer.from(text)), cipher.final(), cipher.getAuthTag()]),
      from
    )
  }
  return { sent, got, links, end, from, give }
}

test('no frame has more than 1,232 bytes, and a long datagram arrives whole or not at all', () => {
  const { sent, got, links, end, from } = endOfLink()
  const other = new Link(links, () => {}, end.offer().key)
  other.greet(end.offer())
  for (const link of [end, other, end]) link.take(sent.shift()!, from)
  const framesOf = (body: Buffer) => {
    other.send(body.subarray(0, 12), body.subarray(12))
    return sent.splice(0)
  }
  // A datagram's size, and the frames that it takes. One frame holds 1,197 bytes, or a part of
  // 1,195.
  for (const [bytes, count] of [
    [1_197, 1],
    [1_198, 2],
    [2_390, 2],
    [16_012, 14]
  ] as const) {
    const [lost, body] = [randomBytes(bytes), randomBytes(bytes)]
    const frames = [...framesOf(lost).slice(1), ...framesOf(body).reverse()]
    assert.equal(frames.length, 2 * count - 1)
    assert.ok(frames.every(({ length }) => length <= 1_232))
    for (const frame of frames) end.take(frame, from)
    assert.deepEqual(got.splice(0), [body])
  }
})

test('parts beyond the limits are dropped', () => {
  const { got, give } = endOfLink()
  // A frame of this kind has its index, the number of parts, and its bytes. Only the last one here
  // is valid. The others are empty, beyond the count, too long, or of too many parts.
  const PART = 4
  give(PART)
  give(PART, 1, 1, 7)
  give(PART, 0, 1, ...Buffer.alloc(1_196))
  for (let index = 0; index < 15; index++) give(PART, index, 15, 7)
  give(PART, 0, 1, 7)
  assert.deepEqual(got, [Buffer.of(7)])
})
