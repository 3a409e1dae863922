// How a socket ends, moves, and treats a peer that breaks the rules.
// swarm-world.ts has the set-up, and src/swarm/socket.ts explains the frames.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { createPrng } from '@halley/basics'
import { dataFramesOf, FRAME, HEADER_BYTES, PAYLOAD_BYTES } from '../src/swarm/wire.ts'
import { record, SwarmWorld, stateOf } from './swarm-world.ts'
import { MINUTE, SECOND } from './world.ts'

const FILE = randomBytes(5_000_000)
const LOST = 'the connection to the peer is lost'

test('finish waits until the peer has all bytes, and a cut before that is an error', async () => {
  for (const isCut of [false, true]) {
    const world = new SwarmWorld()
    const { near, far } = await world.pair()
    far.end()
    near.resume()
    await world.pass(SECOND)
    world.ends[0]!.isSilent = isCut
    near.end('hello')
    await world.pass(15)
    assert.equal(near.writableFinished, false)
    if (isCut) world.ends[1]!.abort()
    await world.pass(15)
    assert.deepEqual(
      [near.writableFinished, stateOf(near)],
      [!isCut, `ended, ${isCut ? LOST : 'closed'}`]
    )
  }
})

test('after the peer has ended, a cut is an error only if it may have lost bytes', async () => {
  for (const answer of ['', 'an answer']) {
    const world = new SwarmWorld()
    const { near, far } = await world.pair()
    far.end('a question')
    await world.pass(SECOND)
    near.write(answer)
    world.ends[1]!.abort()
    await world.pass(100)
    assert.equal(stateOf(near), 'open')
    const reading = record(near)
    await world.pass(100)
    assert.deepEqual(
      [`${reading.bytes()}`, stateOf(near)],
      ['a question', `ended, ${answer ? LOST : 'closed'}`]
    )
  }
})

test('a program that does not read sees an end that no bytes precede', async () => {
  const world = new SwarmWorld()
  const { ben, near, far } = await world.pair()
  near.end()
  far.write('unread')
  await world.pass(SECOND)
  assert.equal(stateOf(far), 'ended, open')
  await world.outcome(ben.leave())
  assert.deepEqual([stateOf(near), stateOf(far)], ['open', 'ended, closed'])
})

test('the bytes of a peer that has left can be read in pieces, and the error follows', async () => {
  for (const act of ['read', 'write', 'end']) {
    const world = new SwarmWorld()
    const { ben, near, far } = await world.pair()
    far.write('abcde')
    await world.outcome(ben.leave())
    assert.deepEqual([stateOf(near), stateOf(far)], ['open', 'closed'])
    if (act === 'write') near.write('late')
    else if (act === 'end') near.end()
    else assert.equal(`${near.read(2)}`, 'ab')
    await world.pass(100)
    if (act !== 'write') {
      assert.deepEqual([stateOf(near), near.writableFinished], ['open', act === 'end'])
      assert.equal(near.read(10), null)
      await world.pass(100)
    }
    assert.equal(stateOf(near), 'the peer has left the topic')
  }
})

test('a node that leaves can still read a complete direction', async () => {
  const world = new SwarmWorld()
  const { ann, near, far } = await world.pair()
  far.end(FILE.subarray(0, 500_000))
  await world.pass(SECOND)
  await world.outcome(ann.leave())
  assert.equal((await buffer(near)).length, 500_000)
  await world.pass(100)
  assert.equal(stateOf(near), 'ended, closed')
})

test('the same holds if that node has written, and a socket can finish after its peer has left', async () => {
  const world = new SwarmWorld()
  const { ann, near, far } = await world.pair()
  near.write('a question')
  far.end('an answer')
  await world.pass(SECOND)
  await world.outcome(ann.leave())
  near.resume()
  await world.pass(100)
  assert.equal(stateOf(near), 'ended, closed')

  const later = new SwarmWorld()
  const second = await later.pair()
  second.near.end('all')
  await later.outcome(second.ann.leave())
  second.far.on('end', () => second.far.end()).resume()
  await later.pass(100)
  assert.deepEqual([second.far.writableFinished, stateOf(second.far)], [true, 'ended, closed'])
})

test('a dialler whose peer closes each socket backs off further than after a cut', async () => {
  for (const isCut of [false, true]) {
    const world = new SwarmWorld()
    const { ben, far } = await world.pair()
    ben.on('peer', (socket) =>
      world.timer(50, () => (isCut ? world.ends.at(-1)!.abort() : socket.destroy()))
    )
    far.destroy()
    await world.pass(2 * MINUTE)
    assert.ok(
      isCut ? world.dials.length > 24 : world.dials.length < 14,
      `${world.dials.length} dials`
    )
  }
})

test('leave waits for a slow reader for two minutes, and for 20 s if the peer takes nothing', async () => {
  // A writer may be 2 MiB ahead of its reader. At 100,000 bytes a second, the rest takes 29 s.
  for (const [bytesPerSecond, seconds, state] of [
    [100_000, 29, 'ended, closed'],
    [10_000, 120, LOST],
    [0, 20, LOST]
  ] as const) {
    const world = new SwarmWorld()
    const { ann, ben, near, far } = await world.pair()
    near.end(FILE)
    const [begun, left] = [world.now, ann.leave().then(() => world.now)]
    for (let second = 0; second < 125; second++) {
      await world.pass(SECOND)
      if (bytesPerSecond > 0) far.read(Math.min(bytesPerSecond, far.readableLength || 1))
    }
    const leftAfter = ((await left) - begun) / SECOND
    assert.ok(leftAfter >= seconds && leftAfter < seconds + 1, `${leftAfter} s`)
    far.resume()
    await world.outcome(ben.leave())
    assert.deepEqual([stateOf(far), world.timers.size, world.openEnds], [state, 0, []])
  }
})

test('a socket that is destroyed gives up on a silent peer', async () => {
  const world = new SwarmWorld()
  const { ann, near } = await world.pair()
  world.ends[1]!.isSilent = true
  near.destroy()
  assert.deepEqual(await world.outcome(ann.leave()), ['done', 20 * SECOND])
})

test('through a relay, the first bytes leave at once, and the rest waits 5 s for a direct connection', async () => {
  for (const isPunched of [true, false]) {
    const world = new SwarmWorld()
    world.isDirect = false
    const { near, far } = await world.pair()
    const readings = [record(near.end(FILE)), record(far.end(FILE))]
    await world.pass(4 * SECOND)
    for (const { bytes } of readings) assert.equal(bytes().length, 2 ** 16)
    if (isPunched) world.becomeDirect()
    await world.pass(isPunched ? 500 : 1_500)
    for (const { bytes } of readings) assert.ok(bytes().equals(FILE))
    assert.deepEqual(
      [near.isDirect, far.isDirect, world.ends.length],
      [isPunched, isPunched, isPunched ? 4 : 2]
    )
    assert.equal(world.ends[0]!.sentBytes < 70_000, isPunched)
  }
})

test('a move that fails leaves the socket at its relay, and is repeated', async () => {
  const world = new SwarmWorld()
  world.isDirect = false
  const { near, far } = await world.pair()
  world.becomeDirect()
  await world.pass(15)
  world.ends[3]!.isSilent = true
  world.becomeDirect()
  const reading = record(far)
  near.write('hello')
  await world.pass(19 * SECOND)
  assert.deepEqual(
    [`${reading.bytes()}`, near.isDirect, far.isDirect, world.dials.length],
    ['hello', false, false, 2]
  )
  await world.pass(MINUTE)
  assert.deepEqual(
    [stateOf(near), near.isDirect, far.isDirect, world.openEnds],
    ['open', true, true, world.ends.slice(4)]
  )
})

test('a peer that breaks the rules is cut off', async () => {
  const count = (number: number) => Buffer.of(0, 0, 0, 0, 0, number)
  const data = (bytes: number): [number, Buffer] => [FRAME.data, Buffer.alloc(bytes)]
  // In each list, only the last frame breaks a rule: an unknown type, a malformed credit, credit
  // for bytes that were never sent, a move without a new channel, too large a payload, more than
  // the window of 2 MiB in large frames and in empty ones (which count 128 bytes each), data after
  // the end, and two ends.
  const offences: [number, Buffer][][] = [
    [[99, count(0)]],
    [[FRAME.credit, Buffer.of(0)]],
    [[FRAME.credit, count(1)]],
    [[FRAME.moved, Buffer.of()]],
    [data(2 ** 16 + 1)],
    Array(33).fill(data(2 ** 16)),
    Array(2 ** 14 + 1).fill(data(0)),
    [[FRAME.end, count(0)], data(1)],
    [
      [FRAME.end, count(0)],
      [FRAME.end, count(0)]
    ]
  ]
  for (const frames of offences) {
    const world = new SwarmWorld()
    const ben = await world.join('ben', { dial: false })
    const { wire } = await world.greet('eve', 'ben')
    for (const frame of frames.slice(0, -1)) wire.send(...frame)
    await world.pass(100)
    assert.equal(ben.peers.size, 1)
    wire.send(...frames.at(-1)!)
    await world.pass(100)
    assert.deepEqual([ben.peers.size, world.ends[1]!.isClosed], [0, true])
    if (frames[0]![0] !== FRAME.end)
      assert.equal(stateOf(ben.sockets[0]!), 'the peer has broken the protocol')
  }
})

test('whenever a move, a leave, a destroy or a cut happens, a reader gets a prefix, and a clean end only after all of it', async () => {
  for (let seed = 0; seed < 300; seed++) {
    const [world, prng] = [new SwarmWorld(`${seed}`), createPrng(`${seed}`)]
    world.isDirect = false
    world.routeMs = () => 1 + prng.below(40)
    const { ann, ben, near, far } = await world.pair()
    const sides = [
      { swarm: ann, socket: near },
      { swarm: ben, socket: far }
    ].map((side) => ({
      ...side,
      ...record(side.socket),
      written: 0,
      hasEnded: false,
      owed: 0,
      hasLeft: false
    }))
    let isRough = false
    for (let step = 0; step < 12; step++) {
      const [side, act] = [prng.pick(sides), prng.below(20)]
      const mayWrite = !side.hasLeft && side.socket.writable
      if (act < 3) world.becomeDirect()
      else if (act < 5 && mayWrite) side.hasEnded = side.socket.end().writableEnded
      else if (act === 5 && !side.hasLeft) {
        if (!sides.some(({ hasLeft }) => hasLeft) && side.socket.errored === null)
          side.owed = side.written
        isRough ||= sides.some(({ hasLeft }) => hasLeft)
        side.hasLeft = true
        void side.swarm.leave()
      } else if (act === 6 && prng.chance(0.5)) {
        isRough = true
        if (prng.chance(0.5)) side.socket.destroy()
        else prng.pick(world.ends).abort()
      } else if (mayWrite) {
        const chunk = FILE.subarray(side.written).subarray(0, prng.below(90_000))
        side.written += chunk.length
        side.socket.write(chunk)
      }
      await world.pass(prng.below(30))
    }
    await world.pass(6 * SECOND)
    const [outcome, ms] = await world.outcome(Promise.all([ann.leave(), ben.leave()]))
    await world.pass(SECOND)
    assert.deepEqual(
      [outcome, ms < SECOND, world.timers.size, world.openEnds.length],
      ['done', true, 0, 0],
      `seed ${seed}`
    )
    for (const [writer, reader] of [sides, sides.toReversed()] as [
      (typeof sides)[0],
      (typeof sides)[0]
    ][]) {
      const bytes = reader.bytes()
      assert.ok(
        reader.socket.closed && bytes.equals(FILE.subarray(0, bytes.length)),
        `seed ${seed}`
      )
      if (reader.socket.readableEnded)
        assert.ok(writer.hasEnded && bytes.length === writer.written, `seed ${seed}`)
      if (!isRough) assert.ok(bytes.length >= writer.owed, `seed ${seed}`)
    }
  }
})

test('a reader of whole messages learns at once that its peer has left in the middle of one', async () => {
  const world = new SwarmWorld()
  const { near, far } = await world.pair()
  near.on('readable', () => near.read(10))
  far.write('half')
  await world.pass(100)
  far.destroy()
  await world.pass(100)
  assert.equal(stateOf(near), 'the peer has closed the socket')
})

test('the bytes of a peer that has gone wait 20 s for each read, and leave no timer after a leave', async () => {
  for (const leaves of [false, true]) {
    const world = new SwarmWorld()
    const { ann, ben, near, far } = await world.pair()
    far.write('abc')
    await world.outcome(ben.leave())
    await world.pass(15 * SECOND)
    assert.equal(`${near.read(1)}`, 'a')
    await world.pass(15 * SECOND)
    assert.equal(stateOf(near), 'open')
    if (leaves) await world.outcome(ann.leave())
    assert.equal(world.timers.size === 0, leaves)
    await world.pass(6 * SECOND)
    assert.equal(stateOf(near), leaves ? 'open' : 'the peer has left the topic')
  }
})

test('traffic postpones a timeout, and a socket that has closed has none', async () => {
  const world = new SwarmWorld()
  const { ann, ben, near, far } = await world.pair()
  let timeouts = 0
  near.setTimeout(10 * SECOND).on('timeout', () => timeouts++)
  await world.pass(8 * SECOND)
  far.write('x')
  await world.pass(8 * SECOND)
  assert.equal(timeouts, 0)
  await world.pass(30 * SECOND)
  assert.equal(timeouts, 1)
  near.setTimeout(MINUTE)
  await world.outcome(Promise.all([ann.leave(), ben.leave()]))
  near.setTimeout(MINUTE)
  assert.equal(world.timers.size, 0)
})

test('small writes of one turn share their frames', async () => {
  const world = new SwarmWorld()
  const { near, far } = await world.pair()
  const [reading, before] = [record(far), world.ends[0]!.sentBytes]
  for (let at = 0; at < 1_000; at++) near.write(FILE.subarray(10 * at, 10 * at + 10))
  await world.pass(SECOND)
  assert.deepEqual(reading.bytes(), FILE.subarray(0, 10_000))
  assert.ok(world.ends[0]!.sentBytes - before < 10_100)
})

test('the pause before a redial does not grow while each socket has a question and an answer', async () => {
  const world = new SwarmWorld()
  const [ann, ben] = [
    await world.join('ann', { accept: false }),
    await world.join('ben', { dial: false })
  ]
  ann.on('peer', (socket) => socket.end('question').resume())
  ben.on('peer', (socket) => socket.pipe(socket))
  await world.pass(20 * SECOND)
  assert.ok(ann.sockets.length >= 15, `${ann.sockets.length} sockets`)
})

test('chunks of any sizes fill their payloads', () => {
  const prng = createPrng('payloads')
  const sizes = [0, 1, 10, PAYLOAD_BYTES - 1, PAYLOAD_BYTES, PAYLOAD_BYTES + 1, 2 * PAYLOAD_BYTES]
  for (let round = 0; round < 100; round++) {
    let at = 0
    const next = () => {
      const size = prng.pick(sizes)
      at += size
      return FILE.subarray(at - size, at)
    }
    const frames = [...dataFramesOf(Array.from({ length: round % 6 }, next))]
    const payloads = frames.map((frame) => frame.subarray(HEADER_BYTES))
    assert.ok(Buffer.concat(payloads).equals(FILE.subarray(0, at)))
    assert.equal(payloads.length, Math.ceil(at / PAYLOAD_BYTES))
    assert.ok(payloads.every(({ length }) => length <= PAYLOAD_BYTES))
  }
})
