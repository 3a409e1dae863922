// A client behind a proxy that stalls its connections, joins and splits their packets, and resets
// them, all at random. Each result that the client reports is checked against what the node did.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { type TestContext, test } from 'node:test'
import { setTimeout as after } from 'node:timers/promises'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { forReleaseIf } from '../../../../test/support/release.ts'
import { createClient, type HalleyError } from '../src/index.ts'

/** An object that records the name of each write, so that a duplicate shows. */
const LEDGER = 'export default { made: [], onUpdate(name) { this.made.push(name) } }'

/** The generator of Park and Miller. */
function seeded(seed: number): () => number {
  let state = seed * 1_000_003
  return () => {
    state = (state * 48_271) % 2_147_483_647
    return state / 2_147_483_647
  }
}

/** Starts that proxy in front of the gateway, and returns its URL. */
async function badLink(t: TestContext, gateway: string, random: () => number): Promise<string> {
  const sockets = new Set<Socket>()
  // Whatever arrives during a stall is read as one piece.
  const carry = async (from: Socket, to: Socket) => {
    for await (const bytes of from) {
      const cut = Math.floor(random() * bytes.length)
      for (const piece of [bytes.subarray(0, cut), bytes.subarray(cut)]) {
        to.write(piece)
        if (random() < 0.04) return void from.resetAndDestroy()
        if (random() < 0.3) await after(random() * 30)
      }
    }
  }
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ port: Number(new URL(gateway).port), host: '127.0.0.1', noDelay: true })
    const end = () => {
      near.destroy()
      far.destroy()
    }
    for (const socket of [near, far]) sockets.add(socket.on('error', end))
    Promise.race([carry(near, far), carry(far, near)]).then(end, end)
  })
  t.after(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

for (const seed of [1, 2, 3])
  test(
    forReleaseIf(
      seed > 1,
      `an acknowledged write is made once, and a refused one never (seed ${seed})`
    ),
    async (t) => {
      const random = seeded(seed)
      const node = await createNode({ n: 1, r: 1, w: 1 })
      const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
      const client = createClient({
        nodes: await badLink(t, gateway.url, random),
        timeoutMs: 60_000
      })
      t.after(async () => {
        client.close()
        await gateway.stop()
        await node.stop()
      })
      for (const space of [node, node.ordered]) await space.put('ledger', { code: LEDGER })
      const results = new Map<string, 'made' | 'refused' | 'unknown'>()
      const write = async (writer: number) => {
        for (let count = 0; count < 10; count++) {
          const name = `${writer}.${count}`
          // The first writer of each key space never aborts.
          const options =
            writer > 1 && random() < 0.4
              ? { signal: AbortSignal.timeout(Math.floor(random() * 40)) }
              : {}
          await (writer % 2 === 0 ? client : client.ordered)
            .set('ledger', name, { ...options, update: true })
            .then(
              () => results.set(name, 'made'),
              (error: Partial<HalleyError>) =>
                results.set(name, error.details?.outcome ? 'unknown' : 'refused')
            )
        }
      }
      const writers = Array.from({ length: 8 }, (_, writer) => write(writer))
      // The client is closed while the other writers may still have requests in flight.
      await Promise.all(writers.slice(0, 2))
      client.close()
      await Promise.all(writers)
      const made: string[] = []
      for (const space of [node, node.ordered])
        made.push(...((await space.get('ledger')).value as { made: string[] }).made)
      assert.ok([...results.values()].includes('made'))
      for (const [name, result] of results) {
        const times = made.filter((one) => one === name).length
        assert.ok(
          { made: [1], refused: [0], unknown: [0, 1] }[result].includes(times),
          `${name}: ${result}, made ${times} times`
        )
      }
    }
  )
