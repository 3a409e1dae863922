// Tests rooms through the client and on a raw WebSocket: presence, events and calls, who may join,
// rejoining, and clients that misbehave. There are three real nodes with tokens, an identity
// provider, and a proxy with a path prefix. Each subtest has its own instance of board.ts.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { type TestContext, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { inspect } from 'node:util'
import { readObject } from '@halley/aso'
import { sessionOf } from '@halley/class-model'
import { type Gateway, startGateway } from '@halley/gateway'
import { encodeValue, type Value } from '@halley/model'
import * as fc from 'fast-check'
import {
  IdentityProvider,
  ISSUER,
  inSeconds
} from '../../../../../test/support/identity-provider.ts'
import { Nodes } from '../../../../../test/support/ordered-nodes.ts'
import { eventually, LIMIT_MS, until } from '../../../../../test/support/wait.ts'
import { ask, bearer, fileOf, opened } from '../../../gateway/test/served.ts'
import {
  type ClientOptions,
  createClient,
  createUser,
  type RoomHandle,
  type RoomOptions
} from '../../src/index.ts'
import { presenceToJson } from '../../src/values.ts'
import { startProxy } from '../proxy.ts'
import type Board from './board.ts'

const TOKENS = 'call:board page\ncall:other elsewhere\nread reader\noperate operator\n'

/** Waits until the room's peers have exactly these presences. */
const sees = (room: RoomHandle<Board>, ...presences: unknown[]) =>
  eventually(async () =>
    assert.deepEqual(
      room.peers.map(({ presence }) => presence),
      presences
    )
  )

test('the client refuses each presence that a node would', async () => {
  const values = fc
    .oneof(
      fc.jsonValue({ maxDepth: 2 }),
      fc.uint8Array(),
      fc.array(fc.bigInt()),
      fc.set(fc.date({ noInvalidDate: true }))
    )
    .filter((value) => !inspect(value, { depth: null }).includes('__proto__'))
  /** Pads a value so that a node encodes it in exactly `bytes`. A presence may take 4,096. */
  const padded = (value: unknown, bytes: number) => {
    const { length } = encodeValue([value, 'x'.repeat(300)] as Value, 'it', 1e6)
    return [value, 'x'.repeat(bytes + 300 - length)]
  }
  const isRefused = (value: unknown) =>
    assert.throws(() => presenceToJson(padded(value, 4_097)), { code: 'VALUE_TOO_LARGE' })
  await fc.assert(fc.property(values, isRefused), { seed: 54 })
  presenceToJson(padded({ at: [0.1, -300], name: 'é', bytes: new Uint8Array(30) }, 4_096))
})

test('rooms', async (t) => {
  // Nodes and clients share this thread. A gateway that finds it busy shrinks a visitor's share of
  // the CPU, and refuses a flood with BUSY before the limits of rooms apply.
  t.mock.method(performance, 'eventLoopUtilization', () => ({ idle: 0, active: 0, utilization: 0 }))
  await using provider = await IdentityProvider.start()
  await using nodes = new Nodes(provider.options)
  const tokens = await fileOf(t, TOKENS)
  const faults: unknown[] = []
  await using gateways = new AsyncDisposableStack()
  const serve = async (name: string): Promise<Gateway> => {
    const options = {
      host: '127.0.0.1',
      port: 0,
      tokens,
      onNotice: () => {},
      onFault: (fault: unknown) => faults.push(fault)
    }
    return gateways.adopt(await startGateway(nodes.at(name), options), ({ stop }) => stop())
  }
  await nodes.start('abc')
  const [a, b] = [await serve('a'), await serve('b')]
  await eventually(async () =>
    nodes
      .at('a')
      .classes.deploy('board', { code: await readObject(new URL('board.ts', import.meta.url)) })
  )
  // After a change of leader, clients are told that they may have missed events.
  await nodes.settled()
  const idOf = (t: TestContext) => `${t.name.slice(0, 40)}/é ?`
  const connect = (t: TestContext, options: ClientOptions) => {
    const client = createClient({ nodes: a.url, token: 'page', timeoutMs: LIMIT_MS, ...options })
    t.after(() => client.close())
    return client
  }
  /** Begins to join with a new client. `heard` collects what is said, and "missed" for each gap. */
  const open = (t: TestContext, options: ClientOptions & RoomOptions<Board> = {}) => {
    const { presence, args = [], ...rest } = options
    const room = connect(t, rest).room<Board>('board', idOf(t), { presence, args })
    const heard: unknown[] = []
    room.on('said', ({ what }) => heard.push(what))
    room.onMissed(() => heard.push('missed'))
    return Object.assign(room, { heard })
  }
  const join = async (...args: Parameters<typeof open>) => {
    const room = open(...args)
    await room.ready
    return room
  }
  const reasonsOf = (t: TestContext, id: string | undefined) =>
    nodes
      .at('a')
      .object<Board>('board', idOf(t))
      .reasonsOf(id as string)
  const hasLeft = (t: TestContext, id: string | undefined, reason: string) =>
    eventually(async () => assert.deepEqual(await reasonsOf(t, id), [reason]))
  /**
   * Joins on a raw WebSocket, with the request id 1. `last` skips the room's updates, and returns
   * the next answer that ends a request.
   */
  const raw = async (t: TestContext) => {
    const socket = await opened(a.url)
    t.after(() => socket.socket.terminate())
    const request = { method: 'POST', path: `/v1/rooms/board/${encodeURIComponent(idOf(t))}` }
    socket.send({ token: 'page' })
    const { body } = await socket.ask({ id: 1, ...request, body: { presence: 'raw' } })
    const last = async () => {
      for (;;) {
        const answer = await socket.next()
        if (!answer.more) return answer
      }
    }
    return { ...socket, request, last, id: body.updates[0].id as string }
  }

  await t.test('peers, events and calls cross gateways and a proxy', async (t) => {
    const user = await createUser()
    const ann = await join(t, {
      nodes: (await startProxy(t, a.url, '/halley')).url,
      user,
      args: ['Ann'],
      presence: 1
    })
    const bob = await join(t, { nodes: b.url, args: [undefined] })
    await sees(bob, 1)
    assert.deepEqual(bob.peers, [{ id: ann.id, user: user.id, info: 'Ann', presence: 1 }])
    const rich = { at: new Date(5), bytes: new Uint8Array([1]), $bytes: new Set([1n]) }
    for (let x = 0; x < 10_000; x++) bob.setPresence({ x })
    bob.setPresence(rich)
    await sees(ann, rich)
    assert.throws(() => bob.setPresence('é'.repeat(2_100)), { code: 'VALUE_TOO_LARGE' })

    const by: unknown[] = []
    bob.on('said', (said) => by.push(said.by))
    const counts = Array.from({ length: 30 }, (_, at) => at + 1)
    assert.deepEqual(await Promise.all(counts.map(() => ann.call.add())), counts)
    ann.emit.say(rich)
    await eventually(async () =>
      assert.deepEqual([bob.heard, new Set(by)], [[...counts, rich], new Set([ann.id])])
    )

    const listed = await ask(b.url, 'GET', `/v1/rooms/board/${encodeURIComponent(idOf(t))}`, {
      headers: bearer('operator')
    })
    assert.equal(listed.json.count, 2)
    const ids = [ann.id, bob.id]
    await ann.leave()
    await hasLeft(t, ids[0], 'left')
    await sees(bob)
    assert.equal(await bob.call.quit(), 'done')
    await until(() => bob.status === 'left')
    assert.deepEqual([bob.error?.code, bob.error?.message], ['DISCONNECTED', 'goodbye'])
  })

  await t.test('the class and the token decide who joins', async (t) => {
    // The class refuses with the code BUSY. The client retries that only if a node reports it.
    await assert.rejects(join(t, { args: ['eve'] }), { code: 'BUSY', message: 'not you' })
    for (const token of ['elsewhere', 'reader'])
      await assert.rejects(join(t, { token }), { code: 'RIGHT_MISSING' })
    await assert.rejects(join(t, { token: 'wrong' }), { code: 'TOKEN_INVALID' })
    await assert.rejects(connect(t, { token: 'operator' }).room('absent', '1').ready, {
      code: 'CLASS_UNKNOWN'
    })
    assert.equal(
      (await ask(a.url, 'GET', '/v1/rooms/board/1', { headers: bearer('page') })).status,
      403
    )

    const [ann, eve] = [await join(t), await raw(t)]
    const path = `/v1/classes/board/${encodeURIComponent(idOf(t))}/quit`
    eve.send({ id: 2, method: 'POST', path, headers: { 'halley-connection': ann.id } })
    assert.equal((await eve.last()).body.error.code, 'NOT_JOINED')
  })

  await t.test('a revoked token ends its connections', async (t) => {
    await writeFile(tokens, `${TOKENS}call:board brief\n`)
    await a.reload()
    const ann = await join(t, { token: 'brief' })
    const { id } = ann
    await writeFile(tokens, TOKENS)
    await a.reload()
    await hasLeft(t, id, 'expired')
    await until(() => ann.error?.code === 'TOKEN_INVALID')
  })

  await t.test(
    'a client joins again after a lost socket, and at another gateway after a stop',
    async (t) => {
      const [c, bob] = [await serve('c'), await join(t, { nodes: b.url })]
      const [first, second] = [await startProxy(t, c.url), await startProxy(t, a.url)]
      second.badGateways = Infinity
      const ann = await join(t, { nodes: [first.url, second.url], presence: 'first' })
      const ids = [ann.id]
      first.loses = 'answer'
      const added = Promise.all([ann.call.add(), ann.call.add()])
      await until(() => ann.status === 'joining' || ann.id !== ids[0])
      ann.setPresence('second')
      assert.deepEqual(await added, [1, 2])
      await sees(bob, 'second')
      await until(() => ann.status === 'joined')
      // The gateway's report of the broken socket races with the new join.
      assert.match(String(await reasonsOf(t, ids[0])), /^(left|lost)$/)
      ids.push(ann.id)
      assert.equal(sessionOf(ids[0]!), sessionOf(ids[1]!))
      second.badGateways = 0
      await c.stop()
      await hasLeft(t, ids[1], 'lost')
      await bob.call.say(await ann.call.add())
      await eventually(async () => assert.deepEqual(ann.heard.slice(-3), ['missed', 3, 3]))
      assert.equal(ann.heard[0], 'missed')
      assert.deepEqual(bob.heard, [1, 2, 3, 3])
      await sees(bob, 'second')
    }
  )

  await t.test('only the secret of a session replaces its connection', async (t) => {
    const [ann, eve] = [await join(t), await raw(t)]
    const joinWith = async (id: number, session: unknown) => {
      eve.send({ id, ...eve.request, body: { session } })
      for (;;) {
        const answer = await eve.next()
        if (answer.id === id) return answer.body.error?.code ?? answer.body.updates[0].id
      }
    }
    const { id } = ann
    const first = await joinWith(2, id)
    await joinWith(3, id)
    assert.deepEqual([await reasonsOf(t, first), await reasonsOf(t, id)], [['lost'], []])
    assert.equal(await joinWith(4, 'short'), 'REQUEST_INVALID')
  })

  await t.test('a wrong message ends only its connection', async (t) => {
    const bob = await join(t)
    const wrong = {
      VALUE_TOO_LARGE: { presence: 'x'.repeat(5_000) },
      VALUE_INVALID: { presence: { $bytes: '?' } },
      BODY_TOO_LARGE: { presence: Array(70_000).fill(0) },
      REQUEST_INVALID: { emit: { method: 1 } }
    }
    for (const [code, body] of Object.entries(wrong)) {
      const eve = await raw(t)
      eve.send({ to: 1, body })
      const [left] = (await eve.last()).body.updates
      assert.deepEqual([left.reason, left.error.code], ['refused', code])
      await hasLeft(t, eve.id, 'left')
      eve.send({ to: 1, body })
      assert.equal((await eve.ask({ id: 2, path: '/healthz' })).status, 200)
    }
    await sees(bob)
  })

  await t.test('a flood of joins is refused, and others at its address still join', async (t) => {
    const eve = await raw(t)
    // A visitor's WebSocket may join 100 times. So 300 of these 400 joins, with the first, are
    // refused.
    for (let id = 2; id <= 400; id++) eve.send({ id, ...eve.request })
    for (let refused = 0; refused < 300; refused++)
      assert.equal((await eve.last()).body.error.code, 'ROOMS_EXCEEDED')
    const bob = await join(t)
    await until(() => bob.peers.length === 100)
    eve.socket.terminate()
    await sees(bob)
  })

  await t.test(
    'a client that floods is slowed, and its neighbour at the address is not',
    async (t) => {
      const [bob, eve] = [await join(t), await raw(t)]
      for (let at = 0; at < 100_000; at++) {
        eve.send({ to: 1, body: at % 2 ? { presence: at } : { emit: { method: 'say' } } })
        // The nodes share this thread.
        if (at % 1_000 === 0) await setImmediate()
      }
      await until(() => typeof bob.peers[0]?.presence === 'number')
      for (let count = 1; count <= 3; count++) assert.equal(await bob.call.add(), count)
      // The gateway has slowed the flood to one read a second, so it would take a minute to arrive.
      assert.ok((bob.peers[0]?.presence as number) < 90_000)
    }
  )

  await t.test('a client that does not read is told what it has missed', async (t) => {
    const eve = await raw(t)
    const alive = setInterval(() => eve.send({ to: 1 }), 200)
    t.after(() => clearInterval(alive))
    eve.socket.pause()
    const board = nodes.at('a').object<Board>('board', idOf(t))
    for (let round = 0; round < 40; round++) await board.shout(10)
    eve.socket.resume()
    let events = 0
    for (
      let types: string[] = [];
      !types.includes('missed');
      events += types.filter((type) => type === 'event').length
    )
      types = (await eve.next()).body.updates.map(({ type }: { type: string }) => type)
    // 40 rounds of 10 were sent, so the gateway must have dropped some.
    assert.ok(events < 400, `${events} events were buffered`)
  })

  await t.test('over time', { concurrency: true }, async (t) => {
    await Promise.all([
      t.test('a silent client leaves, and an idle one stays', async (t) => {
        const [bob, eve] = [await join(t), await raw(t)]
        await sees(bob, 'raw')
        eve.socket.pause()
        await hasLeft(t, eve.id, 'left')
        await sees(bob)
        assert.deepEqual([bob.status, bob.heard], ['joined', []])
      }),

      t.test(
        'a connection ends with its JWT, continues with a renewal, and follows the user',
        async (t) => {
          const exp = inSeconds(8)
          let jwt = await provider.sign('ann', { exp })
          const [ann, bob] = await Promise.all([
            join(t, { jwt: () => jwt }),
            join(t, { jwt: await provider.sign('bob', { exp }) })
          ])
          const ids = [ann.id, bob.id]
          jwt = await provider.sign('ann')
          await until(() => bob.status === 'left', 'the JWT to expire', 2 * LIMIT_MS)
          assert.equal(bob.error?.code, 'JWT_EXPIRED')
          await hasLeft(t, ids[1], 'expired')
          await ann.call.add()
          assert.equal(ann.id, ids[0])
          const other = await join(t)
          jwt = await provider.sign('cy')
          await eventually(async () =>
            assert.deepEqual(
              other.peers.map(({ user }) => user),
              [`${ISSUER}#cy`]
            )
          )
        }
      )
    ])
  })

  assert.deepEqual(faults, [])
})
