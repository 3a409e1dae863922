// Tests every kind of request along every route: signed or not, through each interface, and with
// both placements. Each is sent to the key's coordinator, to another of its homes (the nodes that
// store it), and to a node without a copy.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode, type HalleyNode, type Value } from 'halley'
import { forReleaseIf } from '../../../../test/support/release.ts'
import { until } from '../../../../test/support/wait.ts'
import { createClient, createUser, type User } from '../src/index.ts'
import { prove } from '../src/user.ts'

/** Each handler answers with the user who has made the request. */
const CODE = `export default {
  onPut({ user = 'nobody' }) { comet.answer(user) },
  onUpdate(_, { user = 'nobody' }) { this.last = user; comet.answer(user) },
  onUpgrade() {},
  onGet({ user = 'nobody', payload, capability }) {
    if (payload) this.gets = (this.gets ?? 0) + 1
    if (capability) comet.reply(capability, user)
    else return user
  },
  onDelete({ user = 'nobody' }) { comet.answer(user); return true }
}`

/** A request, independent of the interface that sends it. */
interface Asked {
  readonly method: 'get' | 'watch' | 'put' | 'set' | 'deploy' | 'delete'
  /**
   * The state that an earlier watch has left at the node. A watch may begin with it, until the
   * homes' notices arrive.
   */
  readonly after?: Value
  readonly options?: {
    readonly value?: Value
    readonly code?: string
    readonly payload?: Value
    readonly wait?: string
    readonly ifMatch?: '*'
    readonly ttl?: string
    readonly update?: true
  }
}

const USER = Symbol('the user, or "nobody"')

/** The steps in the life of one key, each with the value of its answer. */
const STEPS: readonly (readonly [Asked, Value | typeof USER | undefined])[] = [
  [{ method: 'put', options: { value: 1, ttl: '1h' } }, undefined],
  [{ method: 'set', options: { value: 2, ttl: 'keep' } }, undefined],
  [{ method: 'get' }, 2],
  [{ method: 'watch' }, 2],
  [{ method: 'delete', options: { ifMatch: '*' } }, undefined],
  [{ method: 'put', options: { code: CODE } }, USER],
  [{ method: 'get' }, USER],
  [{ method: 'get', options: { payload: 'counts' } }, USER],
  [{ method: 'get', options: { wait: '1m' } }, USER],
  [{ method: 'watch', after: 2 }, USER],
  [{ method: 'put', options: { value: {}, update: true } }, USER],
  [{ method: 'put', options: { value: {}, update: true, ifMatch: '*' } }, USER],
  [{ method: 'set', options: { value: {}, update: true } }, USER],
  [{ method: 'deploy', options: { code: `${CODE} // new` } }, undefined],
  [{ method: 'delete' }, USER]
]

/** Sends a request through one interface. Resolves with the value of the answer. */
type Way = (key: string, asked: Asked) => Promise<unknown>

/** The library and the client have the same methods. */
function byMethods(target: object, sign?: (key: string, asked: Asked) => Promise<object>): Way {
  // biome-ignore lint/suspicious/noExplicitAny: the table names the method
  const methods = target as Record<Asked['method'], (...given: unknown[]) => any>
  return async (key, asked) => {
    const { method } = asked
    const options = { ...asked.options, ...(await sign?.(key, asked)) }
    if (method === 'watch')
      for await (const { value, error } of methods.watch(key, options))
        if (error !== undefined || value !== asked.after) return error ?? value
    const { value, ...others } = options
    return (
      await (method === 'set' ? methods.set(key, value, others) : methods[method](key, options))
    ).value
  }
}

function byHttp(
  url: string,
  sign: (key: string, asked: Asked) => Promise<{ proof?: string }>
): Way {
  return async (key, asked) => {
    const { payload, wait, ifMatch, update, ...body } = asked.options ?? {}
    const [method, rest] = {
      get: ['GET', `?${payload ? `payload="${payload}"` : ''}&${wait ? `wait=${wait}` : ''}`],
      watch: ['GET', '/watch'],
      put: ['PUT', ''],
      set: ['PUT', '?set=true'],
      deploy: ['POST', '/code'],
      delete: ['DELETE', '']
    }[asked.method] as [string, string]
    const { proof } = await sign(key, asked)
    const hasBody = Object.keys(body).length > 0
    const response = await fetch(`${url}/v1/objects/${key}${rest}`, {
      method,
      headers: {
        ...(proof && { 'halley-proof': proof }),
        ...(ifMatch && { 'if-match': ifMatch }),
        ...(update && { 'halley-update': 'true' }),
        ...(hasBody && { 'content-type': 'application/json' })
      },
      ...(hasBody && { body: JSON.stringify(body) })
    })
    let text = ''
    let state: string | undefined
    for await (const piece of response.body?.pipeThrough(new TextDecoderStream()) ?? []) {
      text += piece
      state = text
        .match(/(?<=^data: ).*(?=\n)/gm)
        ?.find((data) => !data.includes(`"value":${asked.after},`))
      if (state !== undefined) break
    }
    const { value, error } = JSON.parse(state ?? text)
    return error ?? value
  }
}

/**
 * Returns a function that signs a request as `user`, for the library and HTTP. The client signs its
 * own requests.
 */
function signer(node: HalleyNode, user: User | undefined) {
  return async (key: string, { method, options: { ttl, wait: _, ...given } = {} }: Asked) => {
    if (user === undefined) return {}
    const op = method === 'get' || method === 'watch' ? 'get' : method === 'delete' ? method : 'put'
    const over = method === 'set' || method === 'deploy' ? method : undefined
    return {
      proof: await prove(user, { op, key, over, ...given }, { ttl, aud: node.status().audience })
    }
  }
}

/** Timeouts so long that no node counts as failed, however busy the machine is. */
const TUNING = {
  gossipEveryMs: 100,
  replicaTimeoutMs: 60_000,
  coordinatorTimeoutMs: 90_000,
  requestTimeoutMs: 120_000
}

async function fourNodes(t: TestContext, placement: 'xor' | 'ring'): Promise<HalleyNode[]> {
  const nodes: HalleyNode[] = []
  t.after(() => Promise.all(nodes.map((node) => node.stop())))
  while (nodes.length < 4) {
    const bootstrap = nodes.flatMap((node) => node.addresses())
    nodes.push(await createNode({ placement, bootstrap, workers: 1, tuning: TUNING }))
  }
  for (const node of nodes) await until(async () => (await node.lookup('any')).length >= 4)
  return nodes
}

let keys = 0

/** A new key, and the node that has this place in its preference list. */
async function keyAt(nodes: readonly HalleyNode[], place: number): Promise<[string, number]> {
  const key = `key-${keys++}`
  const list = (await nodes[0]?.lookup(key)) ?? []
  return [key, nodes.findIndex(({ id }) => id === list[place])]
}

for (const placement of ['xor', 'ring'] as const)
  test(
    forReleaseIf(placement === 'ring', `every request is answered on every way (${placement})`),
    async (t) => {
      const nodes = await fourNodes(t, placement)
      const gateways = await Promise.all(
        nodes.map((node) => startGateway(node, { host: '127.0.0.1', port: 0 }))
      )
      t.after(() => Promise.all(gateways.map((gateway) => gateway.stop())))
      for (const user of [undefined, await createUser()])
        for (const [role, place] of Object.entries({ coordinator: 0, home: 1, stranger: 3 }))
          for (const name of ['library', 'HTTP', 'WebSocket'] as const) {
            const [key, at] = await keyAt(nodes, place)
            const [node, url] = [nodes[at] as HalleyNode, gateways[at]?.url as string]
            const client = createClient({ nodes: url, timeoutMs: 120_000, ...(user && { user }) })
            t.after(() => client.close())
            const sign = signer(node, user)
            const way = {
              library: byMethods(node, sign),
              HTTP: byHttp(url, sign),
              WebSocket: byMethods(client)
            }[name]
            for (const [step, [asked, value]] of STEPS.entries()) {
              const where = `step ${step} (${asked.method}), ${user ? 'signed' : 'unsigned'}, ${name}, at a ${role}`
              const answer = await way(key, asked).catch((error) => error)
              assert.deepEqual(
                answer,
                value === USER ? (user?.id ?? 'nobody') : value,
                `${where}: ${JSON.stringify(answer)}`
              )
            }
          }
    }
  )
