// Tests that rooms and React's hooks recover from stale JWTs, sign-outs, refusals and a broken
// deploy, at a real node. The subtests run concurrently, each in a room of its own.
import '../../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { createElement } from 'react'
import { createRoot } from 'react-dom/client'
import { classCode } from '../../../../../test/support/class-code.ts'
import {
  IdentityProvider,
  ISSUER,
  inSeconds
} from '../../../../../test/support/identity-provider.ts'
import { eventually, LIMIT_MS, until } from '../../../../../test/support/wait.ts'
import { type ClientOptions, createClient } from '../../src/index.ts'
import { useRoom, useUser, useWatch } from '../../src/react/index.ts'
import { startProxy } from '../proxy.ts'

/**
 * A room with one seat, for signed-in users. `history` lists its joins and leaves.
 * @param mistake a statement that `onJoin` runs first
 */
const gameCode = ({ mistake = '', graceMs = 0 } = {}) =>
  classCode(`import { comet, Refusal, Room } from 'halley-dht/object'
  export default class Game extends Room {
    static roomOptions = { maxConnections: 1, graceMs: ${graceMs} }
    hooks = []
    isClosed = false
    onJoin({ user }, name = '') {
      ${mistake}
      if (!user) throw new Refusal('SIGN_IN')
      if (this.isClosed) throw new Refusal('CLOSED_TODAY')
      this.hooks.push('join ' + name)
    }
    onLeave(_, reason, successor) { this.hooks.push(successor ? 'return' : 'leave') }
    close(isClosed) { this.isClosed = isClosed }
    kick() { this.room.disconnect(this.room.connection) }
    history() { return this.hooks }
    who() { return comet.caller.user ?? null }
  }`)

const Blank = ({ onRender }: { onRender: () => unknown }) => void onRender()

/**
 * Runs a hook in a component that draws nothing, so that a stub can stand for the page. `seen` has
 * the result of each render.
 */
function mount<Props, Result>(
  t: TestContext,
  hook: (props: Props) => Result,
  first: NoInfer<Props>
) {
  const target = { addEventListener() {}, removeEventListener() {} }
  Object.assign(globalThis, { window: { HTMLIFrameElement: class {} } })
  const root = createRoot({
    ...target,
    nodeType: 1,
    tagName: 'DIV',
    ownerDocument: target
  } as never)
  const seen: Result[] = []
  const render = (props: Props, key?: string) =>
    root.render(createElement(Blank, { onRender: () => seen.push(hook(props)), key }))
  const shows = async (condition: (result: Result) => unknown): Promise<Result> => {
    const describe = () => `${condition} of ${JSON.stringify(seen.at(-1))}`
    await until(() => seen.length > 0 && condition(seen.at(-1)!), describe)
    return seen.at(-1)!
  }
  t.after(() => root.unmount())
  render(first)
  return { seen, render, shows }
}

test('recovery', { concurrency: true }, async (t) => {
  await using idp = await IdentityProvider.start()
  const node = await createNode({
    n: 1,
    r: 1,
    w: 1,
    workers: 0,
    tuning: { orderedGroups: 1 },
    ...idp.options
  })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop().then(() => node.stop()))
  const [code, broken] = await Promise.all([gameCode(), gameCode({ mistake: 'name.no.such' })])
  for (const name of ['game', 'fragile']) await node.classes.deploy(name, { code })
  const [ann, bob] = [await idp.sign('ann'), await idp.sign('bob')]
  const stale = await idp.sign('ann', { exp: inSeconds(-1) })
  const connect = (t: TestContext, options: ClientOptions) => {
    const client = createClient({ nodes: gateway.url, timeoutMs: LIMIT_MS, ...options })
    t.after(() => client.close())
    return client
  }
  /** A client whose next request breaks its socket. */
  const flaky = async (t: TestContext, options: ClientOptions) => {
    const proxy = await startProxy(t, gateway.url)
    const breakSocket = () => Object.assign(proxy, { loses: 'answer' })
    return { client: connect(t, { nodes: proxy.url, ...options }), breakSocket }
  }
  const gameOf = (t: TestContext) => node.object('game', t.name)

  await Promise.all([
    t.test('a room outlasts a stale JWT, and a function that throws', async (t) => {
      let jwt = (): string => stale
      const { client, breakSocket } = await flaky(t, { jwt: () => jwt() })
      const room = client.room('game', t.name)
      const statuses = new Set<string>()
      room.onStatus((status) => statuses.add(status))
      await until(() => room.error?.code === 'JWT_EXPIRED')
      jwt = () => ann
      await room.ready
      jwt = () => assert.fail('the provider is down')
      breakSocket()
      await until(() => room.error?.code === 'JWT_UNAVAILABLE')
      const waiting = room.call.who!()
      jwt = () => stale
      await until(() => room.error?.code === 'JWT_EXPIRED')
      jwt = () => ann
      assert.equal(await waiting, `${ISSUER}#ann`)
      assert.deepEqual([[...statuses], room.error], [['joining', 'joined'], undefined])
    }),

    t.test('a first join gives up on a JWT that stays stale', async (t) => {
      const room = connect(t, { jwt: () => stale, timeoutMs: 1_000 }).room('game', t.name)
      await assert.rejects(room.ready, { code: 'JWT_EXPIRED' })
    }),

    t.test('a room waits for a sign-in, and runs no call as the next user', async (t) => {
      let jwt: string | undefined = ann
      const room = connect(t, { jwt: () => jwt }).room('game', t.name)
      await room.ready
      jwt = undefined
      await until(() => room.error?.code === 'SIGN_IN')
      jwt = stale
      await until(() => room.error?.code === 'JWT_EXPIRED')
      const ofAnn = room.call.who!()
      jwt = bob
      await assert.rejects(ofAnn, { code: 'NOT_JOINED' })
      assert.equal(await room.call.who!(), `${ISSUER}#bob`)
    }),

    t.test(
      'a room outlasts a deploy whose onJoin is broken, which a first join reports',
      async (t) => {
        let jwt = ann
        const client = connect(t, { jwt: () => jwt })
        const room = client.room('fragile', t.name)
        await room.ready
        await node.classes.deploy('fragile', { code: broken })
        await assert.rejects(client.room('fragile', 'new').ready, { code: 'METHOD_THREW' })
        jwt = bob
        await until(() => room.error?.code === 'METHOD_THREW')
        assert.equal(room.status, 'left')
        await assert.rejects(room.call.who!(), { code: 'METHOD_THREW' })
        await node.classes.deploy('fragile', { code })
        await until(() => room.status === 'joined')
      }
    ),

    t.test('a refusal of the class ends a room, until the program joins again', async (t) => {
      let jwt = ann
      const room = connect(t, { jwt: () => jwt }).room('game', t.name)
      await room.ready
      await gameOf(t).close!(true)
      jwt = bob
      await until(() => room.status === 'left')
      await assert.rejects(room.call.who!(), { code: 'CLOSED_TODAY' })
      await gameOf(t).close!(false)
      room.rejoin()
      await room.ready
      await room.leave()
      room.rejoin()
      assert.equal(room.status, 'left')
    }),

    t.test('useRoom leaves with its membership, and returns with it', async (t) => {
      const members = `import { comet, Room } from 'halley-dht/object'
      export default class Club extends Room {
        isOpen = true
        open(isOpen) { this.isOpen = isOpen }
        admits() { return this.isOpen }
        async onJoin() { return comet.object('club', 'office').admits() }
      }`
      await node.classes.deploy('club', { code: await classCode(members) })
      const client = connect(t, { jwt: ann })
      const { shows } = mount(t, () => useRoom(client, 'club', 'bar'), undefined)
      await shows(({ status }) => status === 'joined')
      await node.object('club', 'office').open!(false)
      await shows(({ status, error }) => status === 'left' && error?.code === 'REFUSED')
      await node.object('club', 'office').open!(true)
      await shows(({ status }) => status === 'joined')
    }),

    t.test(
      'a join does not compete with the connection that its client has just left',
      async (t) => {
        const client = connect(t, { jwt: ann })
        let room = client.room('game', t.name, { args: ['first'] })
        await room.ready
        for (const name of ['skipped', 'second']) {
          void room.leave()
          room = client.room('game', t.name, { args: [name] })
        }
        await room.ready
        assert.deepEqual(await gameOf(t).history!(), ['join first', 'leave', 'join second'])
      }
    ),

    t.test('a closed tab keeps its seat for the grace period', async (t) => {
      await node.classes.deploy('patient', { code: await gameCode({ graceMs: 600_000 }) })
      const tab = connect(t, { jwt: ann })
      const first = tab.room('patient', 'p')
      await first.call.who!()
      tab.close()
      await until(
        async () => (await node.classes.connections('patient', 'p')).connections[0]?.gateway === '-'
      )
      const second = connect(t, { jwt: ann }).room('patient', 'p')
      await second.ready
      await second.leave()
      const history = () => node.object('patient', 'p').history!()
      await eventually(async () =>
        assert.deepEqual(await history(), ['join ', 'return', 'join ', 'leave'])
      )
    }),

    t.test('useRoom follows a sign-in and its arguments, and joins again on request', async (t) => {
      let jwt: string | undefined
      const client = connect(t, { jwt: () => jwt })
      const { seen, render, shows } = mount(
        t,
        (name: string) => useRoom(client, 'game', t.name, { args: [name] }),
        'A'
      )
      await shows(({ status, error }) => status === 'left' && error?.code === 'SIGN_IN')
      jwt = ann
      const { id } = await shows(({ status }) => status === 'joined')
      render('B')
      const room = await shows((room) => room.status === 'joined' && room.id !== id)
      assert.ok(seen.every(({ error }) => error?.code !== 'ROOM_FULL'))
      for (const retry of [() => room.rejoin(), () => render('B', 'afresh')]) {
        await room.call.kick!()
        await shows(({ error }) => error?.code === 'DISCONNECTED')
        retry()
        await shows(({ status }) => status === 'joined')
      }
      const hooks = ['join A', 'leave', 'join B', 'leave', 'join B', 'leave', 'join B']
      await eventually(async () => assert.deepEqual(await gameOf(t).history!(), hooks))
    }),

    t.test(
      'hooks drop the value of a user who has signed out, even if the next one is refused',
      async (t) => {
        let jwt = ann
        const client = connect(t, { jwt: () => jwt })
        const { seen, shows } = mount(
          t,
          () => [useWatch(client.object('game', t.name).who), useUser(client)],
          undefined
        )
        await shows((lives) => lives.every(({ value }) => value))
        seen.length = 0
        jwt = `${bob}broken`
        await shows((lives) => lives.every(({ error }) => error?.code === 'JWT_INVALID'))
        assert.doesNotMatch(JSON.stringify(seen), /#ann/)
        jwt = bob
        await shows(([watched]) => watched?.value === `${ISSUER}#bob`)
      }
    )
  ])
})
