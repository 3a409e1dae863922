// One client's calls on one instance run in the order in which they were made. The tests use three
// real nodes, and inject faults at their gateways.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { type TestContext, test } from 'node:test'
import { setImmediate, setTimeout } from 'node:timers/promises'
import { createPrng } from '@halley/basics'
import { startGateway } from '@halley/gateway'
import { parseNumbered } from '@halley/model'
import { type Classes, HalleyError, type HalleyNode } from 'halley'
import { WebSocket, WebSocketServer } from 'ws'
import { classCode, MERGING } from '../../../../test/support/class-code.ts'
import { IdentityProvider, inSeconds } from '../../../../test/support/identity-provider.ts'
import { Nodes } from '../../../../test/support/ordered-nodes.ts'
import { LIMIT_MS, until } from '../../../../test/support/wait.ts'
import { type ClientOptions, createClient, createUser, type Remote } from '../src/index.ts'

/** `add` returns the new count and its argument. `next` waits for the reply of the next `add`. */
const source = (members = '') => `export default class Log {
  count = 0
  waiting = []
  add(echo?: unknown) {
    comet.replyAll(this.waiting.splice(0), this.count + 1)
    return [++this.count, echo ?? null]
  }
  read() { return [this.count, null] }
  fail() { throw new Error(String(this.count)) }
  next() { this.waiting.push(comet.caller.capability) }
  ${members}
}`

interface Log {
  add(echo?: unknown): [number, unknown]
  read(): [number, null]
  fail(): [number, null]
  next(): number
}

/**
 * Makes calls that write, read and throw, without waiting. Each result shows how many writes ran
 * before it.
 */
async function checkOrder(log: Remote<Log>, calls = 40): Promise<void> {
  let count = 0
  const wanted: number[] = []
  const results = Array.from({ length: calls }, (_, at) => {
    const method = at % 4 === 2 ? 'read' : at % 8 === 3 ? 'fail' : 'add'
    wanted.push(method === 'add' ? ++count : count)
    return log[method]().then(
      ([count]) => count,
      (error) => (error.details.method === 'fail' ? Number(error.message) : error)
    )
  })
  assert.deepEqual(await Promise.all(results), wanted)
}

type Frame = { id?: number; headers?: Record<string, string> }

/** Passes messages on to a gateway, unless a function returns false. */
async function relay(
  t: TestContext,
  url: string,
  passes: { request?(frame: Frame, near: WebSocket): boolean; answer?(near: WebSocket): boolean }
): Promise<string> {
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0 })
  t.after(() => server.close())
  server.on('connection', (near) => {
    const far = new WebSocket(`${url.replace('http', 'ws')}/v1/socket`)
    near.pause()
    far.on('open', () => near.resume())
    far.on('error', () => near.terminate())
    near.on('close', () => far.terminate())
    near.on(
      'message',
      (text) => (passes.request?.(JSON.parse(String(text)), near) ?? true) && far.send(String(text))
    )
    far.on('message', (text) => (passes.answer?.(near) ?? true) && near.send(String(text)))
  })
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

test('the order of calls', async (t) => {
  await using provider = await IdentityProvider.start()
  await using nodes = new Nodes(provider.options)
  await nodes.start('abc')
  // The same class in both kinds: with `onMerge`, it is always-writable.
  await nodes.at('a').classes.deploy('ordered', { code: await classCode(source()) })
  await nodes.at('a').classes.deploy('merging', { code: await classCode(source(MERGING)) })
  await nodes.whole()

  /**
   * Starts a gateway for the named node, and returns its URL.
   * @param before runs before each call. It can delay the call, or fail it by throwing
   */
  const serve = async (t: TestContext, name: string, before?: () => Promise<unknown>) => {
    const node = nodes.at(name)
    const call: Classes['call'] = async (...given) => {
      await before?.()
      return node.classes.call(...given)
    }
    const faulty = new Proxy(node, {
      get: (_, name: keyof HalleyNode) => {
        const member = name === 'classes' ? { ...node.classes, call } : node[name]
        return typeof member === 'function' ? member.bind(node) : member
      }
    })
    const gateway = await startGateway(faulty, { host: '127.0.0.1', port: 0 })
    t.after(() => gateway.stop())
    return gateway.url
  }
  /** The client asks the nodes in the given order. */
  const connect = (t: TestContext, options: ClientOptions) => {
    const random = t.mock.method(Math, 'random', () => 0)
    const client = createClient({ timeoutMs: LIMIT_MS, ...options })
    random.mock.restore()
    t.after(() => client.close())
    return client
  }
  /** The first JWT takes longest, and has expired. */
  const renewing = async () => {
    const [stale, fresh] = [
      await provider.sign('ann', { exp: inSeconds(-1) }),
      await provider.sign('ann')
    ]
    let calls = 0
    return async ({ refresh }: { refresh: boolean }) => {
      const isFirst = calls++ === 0
      if (isFirst || refresh) await setTimeout(50)
      return isFirst ? stale : fresh
    }
  }

  for (const name of ['ordered', 'merging']) {
    await t.test(`${name}: with signatures, and while a JWT is fetched and renewed`, async (t) => {
      const url = await serve(t, 'a')
      await checkOrder(
        connect(t, { nodes: url, user: await createUser() }).object(name, 'signed'),
        100
      )
      await checkOrder(connect(t, { nodes: url, jwt: await renewing() }).object(name, 'renewed'))
    })

    await t.test(`${name}: while nodes are slow or busy`, async (t) => {
      const prng = createPrng(name)
      const fault = async () => {
        await setTimeout(prng.below(10))
        if (prng.chance(0.15)) throw new HalleyError('BUSY', 'too many requests')
      }
      await checkOrder(
        connect(t, { nodes: [await serve(t, 'a', fault), await serve(t, 'b', fault)] }).object(
          name,
          'busy'
        )
      )
    })

    await t.test(`${name}: when the answers to many calls are lost`, async (t) => {
      let answers = 0
      // The answers 3 to 20 are dropped, and then the connection breaks.
      const answer = (near: WebSocket) => {
        if (++answers === 20) near.terminate()
        return answers < 3 || answers > 20
      }
      const url = await relay(t, await serve(t, 'a'), { answer })
      await checkOrder(connect(t, { nodes: url }).object(name, 'lost'), 20)
    })

    await t.test(
      `${name}: a call that waits for its reply runs in its place, and holds up no other`,
      async (t) => {
        let calls = 0
        const client = connect(t, {
          nodes: await serve(t, 'a', () => setTimeout(calls++ === 0 ? 100 : 0))
        })
        for (const [id, from] of [
          ['client', client],
          ['library', nodes.at('b')]
        ] as const) {
          const [waiting, log] = [
            from.object<Log>(name, id, { wait: '1m' }),
            from.object<Log>(name, id)
          ]
          const results = await Promise.all([
            waiting.next(),
            waiting.next(),
            log.add(),
            waiting.next(),
            log.add()
          ])
          assert.deepEqual(results, [1, 1, [1, null], 2, [2, null]])
        }
      }
    )

    await t.test(`${name}: in the library, with a JWT that has yet to be verified`, async () => {
      const node = nodes.at('c')
      const jwt = await provider.sign(name)
      const echo = { n: 0 }
      const results = [{ jwt }, {}, {}].map((options) =>
        node.object<Log>(name, 'jwt', options).add(echo.n++ && echo)
      )
      // Each call has the argument as it was when the call was made, although `echo` changes later.
      assert.deepEqual(await Promise.all(results), [
        [1, 0],
        [2, { n: 2 }],
        [3, { n: 3 }]
      ])
      await checkOrder(node.object(name, 'many'))
    })
  }

  await t.test('calls are pipelined', async (t) => {
    // No call is answered until all have arrived.
    const all = Promise.withResolvers<void>()
    let calls = 0
    const url = await serve(t, 'a', () => {
      if (++calls === 40) all.resolve()
      return all.promise
    })
    const log = connect(t, { nodes: url }).object<Log>('ordered', 'pipelined')
    const results: Promise<[number, unknown]>[] = []
    for (let at = 1; at <= 40; at++) {
      results.push(log.add())
      await until(() => calls >= at)
    }
    assert.ok((await Promise.all(results)).every(([count], at) => count === at + 1))
  })

  await t.test('a call that is aborted or cannot be prepared gives up its place', async (t) => {
    let calls = 0
    const jwt = () => (++calls === 2 ? Promise.reject(new Error('offline')) : undefined)
    const client = connect(t, { nodes: await serve(t, 'a'), jwt })
    const aborter = new AbortController()
    const log = client.object<Log>('ordered', 'gaps')
    const results = [
      log.add(),
      log.add(),
      client.object<Log>('ordered', 'gaps', aborter).add(),
      log.add()
    ]
    aborter.abort(new Error('aborted'))
    const outcomes = results.map((result) =>
      result.then(
        ([count]) => count,
        ({ message }) => message
      )
    )
    assert.deepEqual(await Promise.all(outcomes), [1, 'offline', 'aborted', 2])
  })

  await t.test(
    'numbered calls keep their order, and run once, when the client fails over',
    async (t) => {
      const ids: string[] = []
      let answers = 0
      const request = ({ headers }: Frame) => ids.push(headers?.['idempotency-key'] ?? '') > 0
      const answer = (near: WebSocket) => {
        if (++answers === 20) near.terminate()
        return answers < 5 || answers > 20
      }
      const first = await relay(t, await serve(t, 'a'), { request, answer })
      const client = connect(t, {
        nodes: [first, await relay(t, await serve(t, 'b'), { request })]
      })
      const numbers = () => ids.splice(0).flatMap((id) => parseNumbered(id) ?? [])
      await client.object<Log>('ordered', 'first').add()
      assert.deepEqual(numbers(), [])
      await checkOrder(client.object('ordered', 'numbered'), 20)
      assert.equal(new Set(numbers().map(({ number }) => number)).size, 20)
      await client.object<Log>('ordered', 'first').add()
      // The mark says that the client has finished with all lower numbers: those of the 20 calls.
      assert.equal(numbers()[0]?.mark, 20)
      await client.object<Log>('merging', 'first').add()
      await client.object<Log>('merging', 'first').add()
      assert.deepEqual(numbers(), [])
    }
  )

  await t.test('over HTTP, a call is refused unless the one that it names has run', async (t) => {
    const url = await serve(t, 'a')
    const add = async (headers: Record<string, string>) =>
      (await fetch(`${url}/v1/classes/ordered/http/add`, { method: 'POST', headers })).status
    const [first, second] = [
      { 'idempotency-key': '"1"' },
      { 'idempotency-key': '2', 'halley-after': '"1"' }
    ]
    assert.deepEqual([await add(second), await add(first), await add(second)], [412, 200, 200])
  })

  await t.test(
    'requests for an object are sent in order, however long their JWTs take',
    async (t) => {
      let calls = 0
      const jwt = () => setTimeout(calls++ === 0 ? 100 : 0, undefined)
      const { ordered } = connect(t, { nodes: await serve(t, 'a'), jwt })
      await Promise.all([ordered.set('colour', 'red'), ordered.set('colour', 'blue')])
      assert.equal((await ordered.get('colour')).value, 'blue')
    }
  )

  await t.test('when a gateway hangs, and runs its calls much later', async (t) => {
    const resumed = Promise.withResolvers<void>()
    let calls = 0
    const hanging = await serve(t, 'a', () => (++calls > 5 ? resumed.promise : setImmediate()))
    const log = connect(t, { nodes: [hanging, await serve(t, 'b')] }).object<Log>(
      'ordered',
      'hangs'
    )
    await checkOrder(log).finally(resumed.resolve)
    // 25 of the 40 calls of `checkOrder` add. None has run a second time.
    assert.deepEqual(await log.add(), [26, null])
  })

  await t.test('when the leader stops, with its gateway', async (t) => {
    const leader = nodes.nameOf(
      (await nodes.at('a').classes.call('ordered', 'leader', 'read')).coordinator
    )
    const other = leader === 'a' ? 'b' : 'a'
    let calls = 0
    const urls = [await serve(t, leader, async () => calls++), await serve(t, other)]
    await Promise.all([
      checkOrder(connect(t, { nodes: urls }).object('ordered', 'leader'), 120),
      until(() => calls > 5).then(() => nodes.stop(leader))
    ])
  })
})
