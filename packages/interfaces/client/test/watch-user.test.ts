// A watch follows the user of its client: through a sign-out, a change of user, and renewals.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { classCode } from '../../../../test/support/class-code.ts'
import {
  IdentityProvider,
  ISSUER,
  inSeconds,
  WHO
} from '../../../../test/support/identity-provider.ts'
import { LIMIT_MS, until } from '../../../../test/support/wait.ts'
import { createClient, type JwtSource } from '../src/index.ts'

const [ANN, BO] = [`${ISSUER}#ann`, `${ISSUER}#bo`]

type State = { readonly value?: unknown; readonly error?: { readonly code: string } | undefined }

/** Collects values and the codes of errors. */
function collect(states: AsyncIterable<State>) {
  const seen: unknown[] = []
  void (async () => {
    for await (const { value, error } of states) seen.push(error?.code ?? value)
  })().catch((error) => seen.push(error))
  return { seen, reaches: (wanted: unknown) => until(() => isDeepStrictEqual(seen.at(-1), wanted)) }
}

test('the user of a watch', { concurrency: true }, async (t) => {
  await using idp = await IdentityProvider.start()
  const node = await createNode({ n: 1, r: 1, w: 1, workers: 0, ...idp.options })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop().then(() => node.stop()))
  const code =
    'export default class { who() { return [comet.caller.user ?? null, comet.caller.claims?.role ?? null, 0] } }'
  await node.classes.deploy('who', { code: await classCode(code) })
  const connect = (t: TestContext, jwt: JwtSource) => {
    const client = createClient({ nodes: gateway.url, jwt, timeoutMs: LIMIT_MS })
    t.after(() => client.close())
    return client
  }
  /**
   * Watches a new object, and waits until it answers as Ann. Its value is [user, role, number of
   * puts].
   */
  const watched = async (t: TestContext, jwt: JwtSource) => {
    await node.deploy(t.name, { code: WHO })
    const client = connect(t, jwt)
    const watch = collect(client.watch(t.name))
    await watch.reaches([ANN, null, 0])
    return { client, ...watch }
  }

  await Promise.all([
    t.test('changes without any call, and while the object stays the same', async (t) => {
      await Promise.all([
        node.deploy('idle', { code: WHO }),
        node.ordered.deploy('idle', { code: WHO })
      ])
      let jwt: string | undefined
      const client = connect(t, () => jwt)
      const method = client.object<{ who(): unknown }>('who', 'idle').who.watch()
      const watches = [client.watch('idle'), client.ordered.watch('idle'), method].map(collect)
      for (const [sub, role] of [['ann'], ['ann', 'admin'], ['bo'], []]) {
        jwt = sub && (await idp.sign(sub, { role }))
        const wanted = [sub ? `${ISSUER}#${sub}` : null, role ?? null, 0]
        await Promise.all(watches.map(({ reaches }) => reaches(wanted)))
      }
    }),

    t.test('gets nothing for the former user after a call as the next one', async (t) => {
      let jwt = await idp.sign('ann')
      const { client, seen, reaches } = await watched(t, () => jwt)
      jwt = await idp.sign('bo')
      await client.ordered.get('other')
      await node.put(t.name, { value: 0, update: true })
      await reaches([BO, null, 1])
      assert.ok(!seen.some((state) => isDeepStrictEqual(state, [ANN, null, 1])))
    }),

    t.test('is not disturbed by new JWTs with the same claims', async (t) => {
      let calls = 0
      const { seen } = await watched(t, () => idp.sign('ann', { jti: String(calls++) }))
      await until(() => calls > 2)
      assert.equal(seen.length, 1)
    }),

    t.test('is unknown while the function fails', async (t) => {
      let jwt: string | undefined = await idp.sign('ann')
      const { seen, reaches } = await watched(
        t,
        () => jwt ?? Promise.reject(new Error('login required'))
      )
      jwt = undefined
      await reaches('JWT_UNAVAILABLE')
      await node.put(t.name, { value: 0, update: true })
      jwt = await idp.sign('bo')
      await reaches([BO, null, 1])
      assert.deepEqual(seen.filter(Array.isArray), [
        [ANN, null, 0],
        [BO, null, 1]
      ])
    }),

    t.test('changes although an earlier call of the function hangs', async (t) => {
      const ann = await idp.sign('ann')
      await node.deploy(t.name, { code: WHO })
      // The client's timeout is so long that it cannot be what ends the hanging call.
      let current = (): Promise<string> | string | undefined => ann
      const client = createClient({
        nodes: gateway.url,
        jwt: () => current(),
        timeoutMs: 100 * LIMIT_MS
      })
      t.after(() => client.close())
      const { reaches } = collect(client.watch(t.name))
      await reaches([ANN, null, 0])
      // The next call of the function never returns. All later ones say that Ann has signed out.
      current = () => {
        current = () => undefined
        return new Promise(() => {})
      }
      await reaches([null, null, 0])
    }),

    t.test('stays through renewals that fail at first, and then are slow', async (t) => {
      await node.deploy(t.name, { code: WHO })
      // The function returns `stale`, which expires in 4 s, unless it is asked to renew. The first
      // renewal fails (JWT_UNAVAILABLE), and the second returns `stale` again (JWT_EXPIRED). Later
      // ones return `fresh`, but take longer than the second between two polls of the function.
      const [fresh, stale] = [await idp.sign('ann'), await idp.sign('ann', { exp: inSeconds(4) })]
      const renewals = [() => Promise.reject(new Error('offline')), () => stale]
      const client = connect(t, ({ refresh }) =>
        refresh ? (renewals.shift()?.() ?? setTimeout(1_500, fresh)) : stale
      )
      const { seen, reaches } = collect(client.watch(t.name))
      await until(() => seen.includes('JWT_EXPIRED'))
      await node.put(t.name, { value: 0, update: true })
      await reaches([ANN, null, 1])
      assert.ok(seen.includes('JWT_UNAVAILABLE'))
    }),

    t.test('of a request stays the one who made it', async (t) => {
      // Ann's JWT has expired, and its renewal returns Bo's. Her request must fail, instead of
      // being repeated as Bo.
      const [ann, bo] = [await idp.sign('ann', { exp: inSeconds(-1) }), await idp.sign('bo')]
      await assert.rejects(connect(t, ({ refresh }) => (refresh ? bo : ann)).set('mine', 1), {
        code: 'JWT_EXPIRED'
      })
    })
  ])
})
