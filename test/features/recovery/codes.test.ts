// Tests, for every error code, whether rooms, watches and hooks recover from it. A fake gateway
// fails with one code for a while, and then works again.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { type TestContext, test } from 'node:test'
import { type Recovery, recoveryOf, recoveryPauseMs } from '@halley/aso/recovery'
import { WebSocketServer } from 'ws'
import { CLIENT_ERRORS } from '../../../packages/interfaces/client/src/errors.ts'
import { createClient } from '../../../packages/interfaces/client/src/index.ts'
import { keepLive, type Live } from '../../../packages/interfaces/client/src/react/live.ts'
import { STATUSES } from '../../../packages/interfaces/gateway/src/errors/statuses.ts'
import { LIMIT_MS, until } from '../../support/wait.ts'

const CODES = [...new Set([...Object.keys(STATUSES), ...Object.keys(CLIENT_ERRORS)])]

/** Only these end a room that has joined. */
const DELIBERATE = ['DISCONNECTED', 'PROOF_INVALID', 'REFUSED', 'RIGHT_MISSING', 'TOKEN_INVALID']

/**
 * Each instance follows the script in its id, such as `ok,BUSY,BUSY`: one step for each request,
 * and then it works. After `ok`, the request succeeds and is then lost.
 */
async function scripted(t: TestContext) {
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0 })
  const counts = new Map<string, number>()
  server.on('connection', (socket) =>
    socket.on('message', (data) => {
      const { id, path } = JSON.parse(String(data))
      const send = (status: number, body: object, more?: true) =>
        socket.send(JSON.stringify({ id, status, body, more }))
      if (id === undefined) return
      if (path === '/healthz') return send(200, {})
      const [, , kind, , script = ''] = decodeURIComponent(path).split('/')
      const count = counts.get(path) ?? 0
      counts.set(path, count + 1)
      const step = script.split(',')[count]
      const isRoom = kind === 'rooms'
      const fail = (code: string) =>
        send((STATUSES as Record<string, number>)[code] ?? 500, { error: { code, message: code } })
      if (step !== undefined && step !== 'ok') return fail(step)
      const value = step ?? 'recovered'
      send(200, isRoom ? { updates: [{ type: 'joined', id: value, peers: [] }] } : { value }, true)
      if (step === undefined) return
      if (isRoom) send(200, { updates: [{ type: 'left', reason: 'lost' }] })
      else fail('STOPPING')
    })
  )
  await once(server, 'listening')
  const nodes = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const client = createClient({ nodes, jwt: () => 'a.b.c', timeoutMs: LIMIT_MS })
  t.after(() => {
    client.close()
    server.close()
  })
  return { client, counts }
}

/** The client repeats a request once by itself after some codes. */
const failing = (code: string) => `${code},${code}`

test('every code', { concurrency: true }, async (t) => {
  const each = (check: (code: string, recovery: Recovery) => Promise<void>) =>
    Promise.all(CODES.map((code) => check(code, recoveryOf({ code }))))

  await Promise.all([
    t.test('a room that has joined recovers, unless it was refused on purpose', async (t) => {
      const { client } = await scripted(t)
      await each(async (code) => {
        const room = client.room('game', `ok,${failing(code)}`)
        const isFinal = DELIBERATE.includes(code)
        await until(() => (isFinal ? room.status === 'left' : room.id === 'recovered'), code)
        assert.equal(room.error?.code, isFinal ? code : undefined)
        while (room.id !== 'recovered') {
          room.rejoin()
          await room.ready.catch((error) => assert.equal(error.code, code))
        }
      })
    }),

    t.test(
      'a room that keeps trying recovers from a refused first join, but not from DISCONNECTED',
      async (t) => {
        const { client, counts } = await scripted(t)
        const rooms = CODES.map((code) => client.room('game', failing(code), { keepTrying: true }))
        const outside = () =>
          rooms.filter(({ status }) => status !== 'joined').map(({ error }) => error?.code)
        await until(() => outside().length === 1)
        assert.deepEqual(outside(), ['DISCONNECTED'])
        assert.equal(counts.get(`/v1/rooms/game/${encodeURIComponent(failing('DISCONNECTED'))}`), 1)
      }
    ),

    t.test('a watch that has begun continues after whatever passes without a deploy', async (t) => {
      const { client } = await scripted(t)
      await each(async (code, recovery) => {
        // For a watch of a key, this is a state.
        if (code === 'NOT_FOUND') return
        const watch = async () => {
          for await (const { value } of client.object('game', `ok,${failing(code)}`).one!.watch())
            if (value === 'recovered') return
        }
        if (['now', 'later', 'login'].includes(recovery)) await watch()
        else await assert.rejects(watch(), { code })
      })
    }),

    t.test('a hook recovers from all of them', async (t) => {
      const { client } = await scripted(t)
      await each(async (code) => {
        let live: Live<unknown> | undefined
        const { stop } = keepLive(client, {
          async run(show) {
            for await (const state of client.object('game', failing(code)).one!.watch()) show(state)
          },
          followsUser: true
        })((shown) => {
          live = shown
        })
        t.after(stop)
        await until(() => live?.value === 'recovered', code)
      })
    })
  ])
})

test('a code that a class throws is its decision, whatever Halley means by it', () => {
  for (const code of ['BUSY', 'JWT_EXPIRED', 'DISCONNECTED', 'BANNED', 'constructor'])
    assert.equal(recoveryOf({ code, details: { method: 'onJoin' } }), 'consent', code)
  assert.equal(recoveryOf({ code: 'METHOD_THREW', details: { method: 'onJoin' } }), 'repair')
})

test('pauses double, up to a limit', () => {
  const pausesOf = (code: string) =>
    [0, 1, 3, 5, 2_000].map((failures) => recoveryPauseMs({ code }, failures))
  assert.deepEqual(pausesOf('METHOD_THREW'), [500, 1_000, 4_000, 5_000, 5_000])
  assert.deepEqual(pausesOf('REFUSED'), [500, 1_000, 4_000, 15_000, 15_000])
})
