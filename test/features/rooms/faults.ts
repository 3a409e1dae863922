// One seeded run of a room under faults, and what must hold afterwards. faults.test.ts runs
// it, also with planted faults.
import assert from 'node:assert/strict'
import { readObject } from '@halley/aso'
import { createPrng } from '@halley/basics'
import type { RoomHandle } from 'halley'
import {
  createTestNetwork,
  type TestNetwork,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'
import type Board from '../../support/board.ts'

const code = await readObject(`${import.meta.dirname}/../../support/board.ts`)

const codeWithGrace = await readObject(`${import.meta.dirname}/../../support/patient-board.ts`)

/**
 * An event that a client has heard. After a report of missed events, the client instead reads how
 * many things have been said (`read`).
 */
type Heard = { readonly number: number; readonly text?: string } | { read?: number }

interface User {
  readonly room: RoomHandle<Board>
  readonly heard: Heard[]
  readonly pings: unknown[]
}

/** With an even seed, only leaders fail, and never the clients' gateway. @throws AssertionError */
export async function runRoom(seed: number, { hasGrace = false } = {}): Promise<void> {
  const prng = createPrng(`room ${seed}`)
  const isCalm = seed % 2 === 0
  const latencyMs = prng.pick([1, 5, 20])
  await using network = await createTestNetwork({
    nodes: prng.pick([3, 5]),
    seed: `${seed}`,
    latencyMs,
    placement: seed % 5 === 0 ? 'ring' : 'xor',
    story: false
  })
  const [first] = network.nodes as [TestNode]
  await first.classes.deploy('board', { code: hasGrace ? codeWithGrace : code })
  const id = await instanceLedElsewhere(network)
  const board = first.object<Board>('board', id)
  const everybody: User[] = []
  const join = (): User => {
    const node = isCalm ? first : prng.pick(network.nodes)
    const user: User = {
      room: node.room<Board>('board', id, { presence: { x: 0 } }),
      heard: [],
      pings: []
    }
    user.room.on('welcome', (number) => user.heard.push({ number }))
    user.room.on('said', (said) => user.heard.push(said))
    user.room.on('ping', ({ value }) => user.pings.push(value))
    user.room.onMissed(() => {
      const missed: { read?: number } = {}
      user.heard.push(missed)
      ignore(
        node
          .object<Board>('board', id)
          .texts()
          .then(({ length }) => Object.assign(missed, { read: length }))
      )
    })
    everybody.push(user)
    return user
  }
  const users = Array.from({ length: 5 }, join)
  let leader = first
  let serial = 0

  const act = (): void => {
    const at = prng.below(users.length)
    const { room } = users[at] as User
    const choice = prng.below(20)
    if (choice < 6) ignore(room.call.say(`text ${serial++}`))
    else if (choice < 7) ignore(room.call.sayAndFail('failed'))
    else if (choice < 12) room.emit.ping(serial++)
    else if (choice < 18) room.setPresence({ x: serial++ })
    else if (choice < 19 && !isCalm) network.dropConnection(room)
    else {
      ignore(room.leave())
      users[at] = join()
    }
  }
  const work = async (ms: number, actions: number): Promise<void> => {
    for (let done = 0; done < actions; done++) {
      act()
      await network.advance(prng.chance(0.5) ? 1 : Math.ceil((2 * ms) / actions))
    }
  }

  for (let round = 0; round < 5; round++) {
    await work(500, 10)
    const { coordinator } = await first.classes
      .call('board', id, 'present')
      .catch(() => ({ coordinator: '' }))
    leader = network.nodes.find((node) => node.id === coordinator) ?? leader
    const fault = prng.pick(
      isCalm ? ['crash', 'partition'] : ['crash', 'partition', 'pause', 'loss', 'all']
    )
    const victim = isCalm || prng.chance(0.6) ? leader : prng.pick(network.nodes)
    if (isCalm && victim === first) continue
    const ms = isCalm ? 4_000 : prng.pick([1_000, 6_000, 25_000])
    const down = fault === 'all' ? network.nodes : fault === 'crash' ? [victim] : []
    await work(10, 4)
    for (const node of down) node.crash()
    if (fault === 'partition') network.partition([victim])
    if (fault === 'pause') victim.pause(ms)
    if (fault === 'loss') network.drop(0.2)
    await work(300, 10)
    await work(ms, 10)
    await network.advance(fault === 'pause' ? ms : 1)
    for (const node of down) node.restart()
    network.heal()
    await network.advance(isCalm ? '5s' : prng.pick([1, 3_000]))
  }

  const isRight = ({ room }: User): boolean => {
    const others = users
      .filter((user) => user.room !== room)
      .map((user) => `${user.room.id} ${user.room.presence.x}`)
    const seen = room.peers.map((peer) => `${peer.id} ${peer.presence.x}`)
    return room.status === 'joined' && seen.sort().join() === others.sort().join()
  }
  await network
    .until(() => users.every(isRight), '15s')
    .catch(() => assert.fail('the peers are still wrong'))
  await network.advance(hasGrace ? '35s' : '25s')
  await board.say('last')
  await network.advance('1s')

  const texts = await board.texts()
  for (const { heard, pings } of everybody) {
    checkEvents(heard, texts)
    assert.equal(new Set(pings).size, pings.length, 'an emitted call has run twice')
  }
  for (const { heard } of users)
    assert.deepEqual(heard.at(-1), { number: texts.length, text: 'last' })
  const present = users.map(({ room }) => room.id)
  assert.deepEqual(
    (await board.present()).ids.sort(),
    present.toSorted(),
    'a connection has not left'
  )
  for (const [connection, reasons] of Object.entries(await board.history())) {
    assert.equal(
      reasons.length,
      present.includes(connection) ? 0 : 1,
      'a join has not exactly one leave'
    )
    assert.ok(!(isCalm && reasons[0] === 'lost'), 'a change of leader has made somebody leave')
  }
}

/**
 * Checks that a client has heard only stored events, in order, and each at most once. A gap is
 * allowed only after a report of missed events, and only for events that the following read has
 * covered.
 */
function checkEvents(heard: readonly Heard[], texts: readonly string[]): void {
  let [last, highestNext] = [0, Number.POSITIVE_INFINITY]
  for (const one of heard) {
    if (!('number' in one)) {
      highestNext = (one.read ?? Number.POSITIVE_INFINITY) + 1
      continue
    }
    if (one.text !== undefined) {
      assert.equal(one.text, texts[one.number - 1], 'a discarded run was broadcast')
      assert.ok(one.number > last, 'an event has come twice, or out of order')
      assert.ok(one.number <= highestNext, 'an event was lost silently')
    }
    last = one.number
    highestNext = last + 1
  }
}

/** An instance whose leader is not the first node. */
async function instanceLedElsewhere(network: TestNetwork): Promise<string> {
  const [{ id, classes }] = network.nodes as [TestNode]
  await network.advance('10s')
  for (let number = 0; ; number++)
    if ((await classes.call('board', `b${number}`, 'present')).coordinator !== id)
      return `b${number}`
}

function ignore(call: Promise<unknown>): void {
  call.catch(() => 'a call may fail during a fault')
}
