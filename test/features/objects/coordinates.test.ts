// Tests network coordinates, as handlers and clients see them, with nodes that are far apart.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Value } from '@halley/model'
import { distance } from 'halley'
import { createTestNetwork } from '../../../packages/measuring/testing/src/index.ts'

type Coordinate = Parameters<typeof distance>[0]

const WHERE =
  'export default { onGet({ coordinates }) { return [coordinates ?? null, comet.coordinates() ?? null] } }'
/** Each node's position on a plane, in milliseconds: two groups of three that are far apart. */
const CITIES: Readonly<Record<string, readonly [number, number]>> = {
  n0: [0, 0],
  n1: [4, 0],
  n2: [0, 3],
  n3: [60, 0],
  n4: [60, 5],
  n5: [57, 2]
}

const wayMs = (from: string, to: string) => {
  const [[a, b], [c, d]] = [CITIES[from]!, CITIES[to]!]
  return 2 + Math.hypot(a - c, b - d)
}

describe('test network: coordinates', () => {
  it('are measured if latencyMs is a function, and handlers see their own and their caller’s', async () => {
    await using network = await createTestNetwork({ nodes: 6, latencyMs: wayMs })
    const { nodes, advance } = network
    await advance('10m')
    for (const a of nodes)
      for (const b of nodes.filter((node) => node !== a)) {
        const [told, true_] = [distance(a.coordinates()!, b.coordinates()!), 2 * wayMs(a.id, b.id)]
        assert.ok(
          Math.abs(told - true_) < 4 + true_ / 4,
          `${a.id} ${b.id}: ${told} ms, not ${true_}`
        )
      }
    await nodes[0]!.put('where', { code: WHERE })
    for (const node of nodes) {
      const { value, coordinator } = await node.get('where')
      const [caller, here] = value as unknown as readonly Coordinate[]
      assert.deepEqual(caller, node.coordinates())
      assert.deepEqual(here, nodes.find(({ id }) => id === coordinator)!.coordinates())
    }
  })

  it('are not measured if all latencies are equal, unless the option asks for it', async () => {
    const told = async (coordinates: boolean): Promise<Value | undefined> => {
      await using network = await createTestNetwork({ nodes: 3, coordinates })
      await network.advance('1m')
      await network.nodes[0]!.put('where', { code: WHERE })
      return (await network.nodes[1]!.get('where')).value
    }
    assert.deepEqual(await told(false), [null, null])
    const [caller] = (await told(true)) as unknown as readonly Coordinate[]
    assert.equal(caller?.vector.length, 3)
  })
})
