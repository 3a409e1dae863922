// Tests that a socket resumes on another channel if its own falls silent, and that peers can open
// further sockets beside their first. swarm-world.ts has the set-up.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { createPrng } from '@halley/basics'
import type { SwarmSocket } from '../src/swarm/api.ts'
import { FRAME } from '../src/swarm/wire.ts'
import { record, SwarmWorld, stateOf } from './swarm-world.ts'
import { MINUTE, SECOND } from './world.ts'

const FILE = randomBytes(5_000_000)

/**
 * Makes all existing channels lose what is sent, and tells the nodes that something has changed.
 */
function silence(world: SwarmWorld): void {
  for (const end of world.ends) end.isSilent = true
  for (const listener of world.listeners.values()) listener.onChange()
}

test('whenever its channels fall silent or it leaves a relay, a socket delivers each byte once', async () => {
  for (let seed = 0; seed < 150; seed++) {
    const [world, prng] = [new SwarmWorld(`${seed}`), createPrng(`${seed}`)]
    world.isDirect = prng.chance(0.5)
    world.routeMs = () => 1 + prng.below(40)
    const { ann, ben, near, far } = await world.pair()
    const sides = [near, far].map((socket) => ({ socket, ...record(socket), written: 0 }))
    for (let step = 0; step < 12; step++) {
      const [side, act] = [prng.pick(sides), prng.below(12)]
      if (act < 2) {
        silence(world)
        await world.pass(prng.below(2) * 25 * SECOND)
      } else if (act === 2) world.becomeDirect()
      else if (act === 3) side.socket.end()
      else if (act === 4) side.socket[side.socket.isPaused() ? 'resume' : 'pause']()
      else if (side.socket.writable) {
        const chunk = FILE.subarray(side.written).subarray(0, prng.below(400_000))
        side.written += chunk.length
        side.socket.write(chunk)
      }
      await world.pass(prng.below(30))
    }
    for (const { socket } of sides) socket.resume().end()
    await world.pass(MINUTE, () => near.closed && far.closed)
    // The very last acknowledgement can be lost with its channel.
    assert.ok([near, far].map(stateOf).includes('ended, closed'), `seed ${seed}`)
    for (const [writer, reader] of [sides, sides.toReversed()]) {
      assert.ok(reader!.socket.readableEnded, `seed ${seed}`)
      assert.ok(reader!.bytes().equals(FILE.subarray(0, writer!.written)), `seed ${seed}`)
    }
    await world.outcome(Promise.all([ann.leave(), ben.leave()]))
    assert.equal(world.timers.size, 0, `seed ${seed}`)
  }
})

test('a silent socket keeps trying, also past a dial that hangs', async () => {
  const world = new SwarmWorld()
  const { near, far } = await world.pair()
  world.dialMs = () => 10 * MINUTE
  silence(world)
  near.write('hello')
  const reading = record(far)
  await world.pass(20 * SECOND)
  world.dialMs = () => 10
  await world.pass(10 * SECOND)
  assert.deepEqual([`${reading.bytes()}`, world.openEnds], ['hello', world.ends.slice(2)])
})

test('a socket that its peer has given up is replaced at once', async () => {
  const world = new SwarmWorld()
  const { ann, near, far } = await world.pair()
  world.ends[1]!.isSilent = true
  far.destroy()
  silence(world)
  await world.pass(3 * SECOND)
  assert.deepEqual(
    [stateOf(near), ann.sockets.map(stateOf).at(-1)],
    ['the peer has restarted, or has lost this socket', 'open']
  )
})

test('a peer resumes only its own sockets, and cannot skip bytes', async () => {
  const world = new SwarmWorld()
  const ben = await world.join('ben', { dial: false })
  await world.greet('ann', 'ben')
  const resumption = { moves: 1, resumes: true }
  assert.equal((await world.greet('eve', 'ben', resumption)).answer?.refusal, 'gone')
  assert.equal(
    (await world.greet('ann', 'ben', { ...resumption, session: 2 })).answer?.refusal,
    'gone'
  )
  const { wire, answer } = await world.greet('ann', 'ben', resumption)
  assert.equal(answer?.refusal, undefined)
  wire.send(FRAME.resumed, Buffer.of(0, 0, 0, 0, 0, 1))
  await world.pass(100)
  assert.equal(stateOf(ben.sockets[0]!), 'the peer has broken the protocol')
})

test('either side opens further sockets, which outlast the first, resume, and end with a leave', async () => {
  const world = new SwarmWorld()
  const { ann, ben, near } = await world.pair()
  const accepted: [SwarmSocket, object][] = []
  for (const swarm of [ann, ben])
    swarm.on('socket', (socket, peer) => accepted.push([socket.pipe(socket), peer]))
  const opening = Promise.all([ann.open('ben'), ann.open('ben'), ben.open('ann')])
  await world.outcome(opening)
  const opened = await opening
  assert.deepEqual(
    accepted.map(([, peer]) => peer),
    ['ann', 'ann', 'ben'].map((id) => ({ id, isInitiator: false }))
  )
  assert.deepEqual([ann.sockets.length, [...ann.peers.values()]], [1, [near]])
  near.destroy()
  await world.pass(100)
  silence(world)
  const readings = opened.map((socket, at) => socket.write(`${at}`) && record(socket))
  await world.pass(SECOND)
  assert.deepEqual(
    readings.map((one) => one && `${one.bytes()}`),
    ['0', '1', '2']
  )
  await world.outcome(ben.leave())
  await world.pass(100)
  assert.deepEqual(opened.map(stateOf), [
    'the peer has left the topic',
    'the peer has left the topic',
    'closed'
  ])
})

test('a further socket is refused with its cause', async () => {
  const world = new SwarmWorld()
  let isBanned = false
  const ben = await world.join('ben', { dial: false, refuse: () => isBanned })
  const ann = await world.join('ann', { accept: false })
  await world.outcome(ann.ready())
  const open = async (swarm: typeof ann, id: string) => {
    const opened = swarm.open(id).then(stateOf, ({ code, message }) => `${code}: ${message}`)
    await world.outcome(opened)
    return opened
  }
  assert.match(await open(ann, 'eve'), /^ENOTCONN/)
  assert.match(await open(ann, 'ben'), /^ECONNREFUSED: .*listener for the event "socket"/)
  ben.on('socket', () => {})
  assert.equal((await world.greet('eve', 'ben', { isFurther: true })).answer?.refusal, 'stranger')
  isBanned = true
  assert.match(await open(ann, 'ben'), /^ECONNREFUSED: .*refuses it/)
  isBanned = false
  const all = await Promise.all([
    world.pass(SECOND),
    ...Array.from({ length: 512 }, () => ann.open('ben'))
  ])
  assert.match(await open(ann, 'ben'), /^ECONNREFUSED: .*512/)
  all[1]!.destroy()
  await world.pass(100)
  assert.equal(await open(ann, 'ben'), 'open')
  // A peer whose greeting has no version would take a further socket for a new first one.
  await world.greet('old', 'ben')
  assert.match(await open(ben, 'old'), /^ECONNREFUSED: .*release/)
  world.dialMs = () => 10 * MINUTE
  assert.match(await open(ann, 'ben'), /^ECONNRESET/)
})

test('a resumption sends again only what the peer has not taken', async () => {
  const world = new SwarmWorld()
  const { near, far } = await world.pair()
  const reading = record(far)
  near.write(FILE)
  await world.pass(5 * SECOND)
  silence(world)
  await world.pass(SECOND)
  assert.ok(reading.bytes().equals(FILE) && world.ends[2]!.sentBytes < 600_000)
})

test('a silent socket dials every second and searches soon, until its node leaves', async () => {
  const world = new SwarmWorld()
  const { ann } = await world.pair()
  await world.pass(MINUTE)
  world.listeners.delete('ben')
  const [dials, requests] = [world.dials.length, world.requests.length]
  silence(world)
  await world.pass(1_100)
  assert.ok(world.requests.length > requests)
  await world.pass(9 * SECOND)
  assert.equal(world.dials.length - dials, 11)
  void ann.leave()
  await world.pass(MINUTE)
  assert.deepEqual([world.dials.length - dials, world.timers.size], [11, 0])
})

test('the end that has accepted a silent socket dials too, if it knows where, but moves nothing', async () => {
  const world = new SwarmWorld()
  await world.join('ann', { dial: false })
  const ben = await world.join('ben', {
    refuse: () => world.dials.length === 0 && world.ends.length === 0
  })
  await world.outcome(ben.ready())
  await world.greet('ann', 'ben', { version: 2 })
  const dials = world.dials.length
  silence(world)
  await world.pass(500)
  assert.deepEqual(
    [world.dials.length - dials, ben.sockets.map(stateOf), world.ends.at(-2)!.sentBytes],
    [1, ['open'], 0]
  )
})

test('the limit on further sockets is that of each peer', async () => {
  const world = new SwarmWorld()
  const { ann, ben } = await world.pair()
  ben.on('socket', () => {})
  await Promise.all([world.pass(SECOND), ...Array.from({ length: 512 }, () => ann.open('ben'))])
  await world.greet('eve', 'ben')
  const { answer } = await world.greet('eve', 'ben', { count: 2, isFurther: true })
  assert.deepEqual([answer?.refusal, answer?.version], [undefined, 2])
})

test('a socket that has resumed at a relay moves back at once if it can', async () => {
  const world = new SwarmWorld()
  const { near } = await world.pair()
  await world.pass(MINUTE)
  world.isDirect = false
  silence(world)
  await world.pass(15)
  world.becomeDirect()
  await world.pass(100)
  assert.deepEqual([world.ends[2]!.isDirect, near.isDirect], [false, true])
})
