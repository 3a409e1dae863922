// Visitors are charged for what their requests cause at a real node. The shares' clock stands
// still, so nothing is paid back.

import assert from 'node:assert/strict'
import { generateKeyPairSync, sign } from 'node:crypto'
import test, { type TestContext } from 'node:test'
import { outlineOf, type SignedEntry, signedText } from '@halley/model'
import { HalleyError, type RoomConnection } from 'halley'
import { classCode } from '../../../../test/support/class-code.ts'
import { Nodes } from '../../../../test/support/ordered-nodes.ts'
import { eventually, until } from '../../../../test/support/wait.ts'
import { limited } from '../src/access/limited.ts'
import { ParsedValues } from '../src/access/sizes.ts'
import { Visits } from '../src/access/visits.ts'
import type { Call, Joining, Route } from '../src/call.ts'
import { methodRoutes } from '../src/routes/methods.ts'
import { ownedRoutes } from '../src/routes/owned.ts'
import { roomRoutes } from '../src/routes/rooms.ts'
import { bearer, fileOf, opened, served } from './served.ts'

const SEATS = `import { Room } from 'halley-dht/object'
export default class Seats extends Room {
  booked = 0
  isFree(seat) { return seat >= this.booked }
  book() { this.booked++ }
  search() { const text = 'ab'.repeat(4_000); for (let at = 0; at < 100; at++) text.indexOf('c'); return this.booked >= 0 }
  tell(isSlow, isLast) { if (isSlow) this.search(); this.room.broadcast('told', isLast) }
  fail() { this.search(); throw new Error('nothing found') }
}`

const [EVE, ANN] = ['10.0.0.1', '10.0.0.2']
const WRONG = JSON.stringify([1, Array(30_000).fill(0)])

/** Takes a JWT such as `ann.valid` for one of that user, and refuses any other. */
async function identify(jwt: string) {
  const [user = '', signature] = jwt.split('.')
  if (signature !== 'valid') throw new HalleyError('JWT_INVALID', 'forged')
  return { user }
}

/** Sends requests to routes, each on a connection of its own. */
function visiting(t: TestContext, routes: readonly Route[], id = '') {
  const visits = new Visits({ id, identify }, () => 0)
  t.after(visits.begin())
  return async (
    address: string,
    method: string,
    params: string[],
    text?: string,
    more: Partial<Call> = {}
  ) => {
    const route = routes.find((one) => one.method === method) as Route
    const body =
      text === undefined
        ? undefined
        : ({ type: 'json', text, values: outlineOf(text).values } as const)
    const fixed = {
      id: 'id',
      query: '',
      headers: {},
      connection: {},
      isVisitor: () => true,
      requireRight: () => {},
      signal: () => t.signal
    }
    const call = { ...fixed, about: route.about, method, params, body, address, ...more }
    return limited(route, new ParsedValues(), visits).answer(call)
  }
}

/** The outcomes of a repeated request, up to the first BUSY. */
async function untilBusy(request: (count: number) => Promise<unknown>): Promise<string[]> {
  const codes = new Set<string>()
  for (let count = 0; count < 100 && !codes.has('BUSY'); count++)
    codes.add(
      await request(count).then(
        () => 'ok',
        (error) => error.code
      )
    )
  return [...codes]
}

test('at a node', async (t) => {
  await using nodes = new Nodes({ n: 1, r: 1, w: 1 })
  await nodes.start('a')
  const node = nodes.at('a')
  const code = await classCode(SEATS)
  await eventually(() => node.classes.deploy('seats', { code }))
  const open = (t: TestContext) => visiting(t, methodRoutes(node.classes, t.signal), node.id)

  await t.test('large wrong calls are soon refused, and all others are still served', async (t) => {
    const send = open(t)
    const wrong = (address: string, more = {}) =>
      send(address, 'POST', ['seats', 'a', 'isFree'], WRONG, more)
    assert.deepEqual(await untilBusy(() => wrong(EVE)), ['ARGUMENTS_INVALID', 'BUSY'])
    assert.equal((await send(EVE, 'POST', ['seats', 'a', 'isFree'], '[1]')).status, 200)
    await assert.rejects(wrong(ANN), { code: 'ARGUMENTS_INVALID' })
    await assert.rejects(wrong(EVE, { isVisitor: () => false }), { code: 'ARGUMENTS_INVALID' })
  })

  await t.test(
    'a method that computes and then throws is charged, but only beside others',
    async (t) => {
      const [send, connection] = [open(t), {}]
      const fail = (count: number) =>
        send(EVE, 'POST', ['seats', `${count}`, 'fail'], '[]', { connection })
      assert.deepEqual(await untilBusy(fail), ['METHOD_THREW'])
      await send(ANN, 'POST', ['seats', 'a', 'isFree'], '[1]')
      assert.deepEqual((await untilBusy(fail)).at(-1), 'BUSY')
      assert.equal((await send(EVE, 'POST', ['seats', 'a', 'isFree'], '[1]')).status, 200)
      assert.equal((await send(ANN, 'POST', ['seats', 'a', 'search'])).status, 200)
    }
  )

  await t.test(
    'a watch that keeps running a slow method ends, although its result never changes',
    async (t) => {
      const send = open(t)
      await send(ANN, 'POST', ['seats', 'watched', 'book'])
      // This leaves the watch only a few runs.
      await send(EVE, 'POST', ['seats', 'a', 'isFree'], JSON.stringify([Array(32_000).fill(0)]))
      const { changes } = await send(EVE, 'GET', ['seats', 'watched', 'search'])
      assert.ok(changes)
      assert.ok((await changes.next()).value?.error === undefined)
      let ended: unknown
      changes.next().then(
        (state) => (ended = state),
        (error) => (ended = error.code)
      )
      await eventually(async () => {
        await node.classes.call('seats', 'watched', 'book')
        assert.equal(ended, 'BUSY')
      })
    }
  )

  await t.test('slow emits are charged and soon dropped, and quick ones are not', async (t) => {
    const send = visiting(t, roomRoutes(node.classes), node.id)
    const join = async (address: string) => {
      const heard: string[] = []
      let connection!: RoomConnection
      const rooms = {
        join: async (_: number, { open }: Joining) => {
          connection = open(({ type }) => heard.push(type))
          t.after(() => connection.leave())
          await until(() => heard.includes('joined'))
          return { status: 200 }
        }
      }
      await send(address, 'POST', ['seats', address], undefined, {
        socket: { request: 1, rooms } as never
      })
      return async (emits: number, isSlow: boolean) => {
        await using listener = node.room('seats', address)
        const told: unknown[] = []
        listener.on('told', (isLast) => told.push(isLast))
        await listener.ready
        for (let sent = 0; sent < emits; sent++) connection.emit('tell', [isSlow, false])
        connection.leave()
        await until(() => heard.includes('left'))
        await listener.call.tell!(false, true)
        await until(() => told.includes(true))
        return told.length - 1
      }
    }
    const [ann, eve] = [await join(ANN), await join(EVE)]
    const slow = await eve(200, true)
    assert.ok(slow > 0 && slow < 100, `${slow} have run`)
    assert.equal(await ann(200, false), 200)
  })

  await t.test('the signatures of an owned put are charged before they are checked', async (t) => {
    const send = visiting(t, ownedRoutes(node.owned, t.signal))
    const author = generateKeyPairSync('ed25519').publicKey.export({ format: 'jwk' }).x
    const entry = { author, seq: 1, kind: 'value', body: '0', signature: 'A'.repeat(86) }
    const entries = Array.from({ length: 1_200 }, (_, at) => ({ ...entry, name: `${at}` }))
    await send(ANN, 'GET', [`${author}/other`])
    const put = () =>
      send(EVE, 'PUT', [`${author}/list`], JSON.stringify({ entries })).catch((error) => error.code)
    const codes = await Promise.all([put(), put(), put(), put()])
    assert.deepEqual(codes, ['SIGNATURE_INVALID', 'BUSY', 'BUSY', 'BUSY'])
    assert.equal((await send(EVE, 'GET', [`${author}/other`])).status, 200)
  })

  await t.test(
    'an owned put pays for the whole key, also if it is shown only a part',
    async (t) => {
      const { publicKey, privateKey } = generateKeyPairSync('ed25519')
      const author = publicKey.export({ format: 'jwk' }).x as string
      const key = `${author}/large`
      const entryOf = (name: string, body: string): SignedEntry => {
        const entry = { author, name, seq: 1, kind: 'value', body } as const
        const signature = sign(null, Buffer.from(signedText(key, entry)), privateKey)
        return { ...entry, signature: signature.toString('base64url') }
      }
      const large = Array.from({ length: 5 }, (_, at) => entryOf(`${at}`, '1'.repeat(60_000)))
      await node.owned.write(key, large)
      const small = entryOf('small', '1')
      const body = JSON.stringify({ entries: [{ ...small, knownRules: 0 }] })
      const send = visiting(t, ownedRoutes(node.owned, t.signal))
      await send(ANN, 'GET', [`${author}/other`])
      assert.deepEqual((await send(EVE, 'PUT', [key], body)).body, { entries: [small] })
      assert.deepEqual(await untilBusy(() => send(EVE, 'PUT', [key], body)), ['ok', 'BUSY'])
    }
  )
})

test('a user who has signed in has a share of its own, and a JWT that was refused names nobody', async (t) => {
  const [{ about }] = methodRoutes({} as never, t.signal) as [Route]
  const answer: Route['answer'] = ({ headers }) => {
    if (String(headers['halley-jwt']).endsWith('forged'))
      throw Object.assign(new Error(), { code: 'JWT_INVALID' })
    return { status: 200 }
  }
  const send = visiting(t, [
    {
      method: 'POST',
      path: '',
      about: { ...about, bodyLimit: { bytes: 1e6, values: 1e6 } },
      answer
    }
  ])
  const call = (address: string, jwt: string, text = WRONG) =>
    send(address, 'POST', ['seats', 'a', 'book'], text, { headers: { 'halley-jwt': jwt } })
  for (const user of ['ann', 'eve']) await call(EVE, `${user}.valid`, '[]')
  assert.deepEqual(await untilBusy(() => call(EVE, 'eve.valid')), ['ok', 'BUSY'])
  await assert.rejects(call(ANN, 'eve.valid'), { code: 'BUSY' })
  assert.deepEqual(await untilBusy(() => call(EVE, 'ann.forged')), ['JWT_INVALID', 'BUSY'])
  assert.equal((await call(EVE, 'ann.valid')).status, 200)
})

test('a forged JWT names nobody, even at a route that succeeds without reading it', async (t) => {
  const [{ about }] = methodRoutes({} as never, t.signal) as [Route]
  const bodyLimit = { bytes: 1e6, values: 1e6 }
  const answer = () => ({ status: 200 })
  const send = visiting(t, [{ method: 'POST', path: '', about: { ...about, bodyLimit }, answer }])
  const call = (address: string, jwt: string, text: string) =>
    send(address, 'POST', ['seats', 'a', 'book'], text, { headers: { 'halley-jwt': jwt } })
  const forged = `e30.${btoa('{"sub":"ann"}')}.forged`
  await call(ANN, 'ann.valid', '[]')
  for (const jwt of [forged, 'no JWT at all']) await call(EVE, jwt, '[]')
  assert.equal((await untilBusy(() => call(EVE, forged, WRONG))).at(-1), 'BUSY')
  await assert.rejects(call(EVE, 'another', WRONG), { code: 'BUSY' })
  assert.equal((await call(ANN, 'ann.valid', '[]')).status, 200)
})

test('a gateway refuses a visitor over HTTP and WebSockets, reads the socket again, and counts it', async (t) => {
  const { gateway, ask } = await served(
    t,
    {},
    { tokens: await fileOf(t, 'call:seats page\nmonitor eye') }
  )
  const [path, body] = ['/v1/classes/seats/a/book', Array(65_000).fill(0)]
  const post = () => ask('POST', path, { headers: bearer('page'), body: JSON.stringify(body) })
  let answer = await post()
  for (let count = 0; count < 10 && answer.status !== 429; count++) answer = await post()
  assert.equal(answer.json.error.code, 'BUSY')
  assert.ok(Number(answer.headers['retry-after']) >= 1)
  const socket = await opened(gateway.url)
  await socket.ask({ token: 'page', id: 1, path: '/v1/hello' })
  const call = async (body: unknown) =>
    (await socket.ask({ id: 1, method: 'POST', path, body })).body.error.code
  assert.ok([await call(body), await call(body)].includes('BUSY'))
  // The fake node has no classes.
  assert.equal(await call([1]), 'CLASS_UNKNOWN')
  assert.match(
    (await ask('GET', '/metrics', { headers: bearer('eye') })).text,
    /^halley_visitors_refused_total [23]$/m
  )
})
