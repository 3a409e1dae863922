// An object learns of the replicas that its node cannot reach, although other nodes can.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createTestNetwork } from '../../../packages/measuring/testing/src/index.ts'

/**
 * Answers with all its nodes, and with the errors of a get to those that are marked unreachable.
 */
const PROBE = `export default {
  async onGet({ object }) {
    if (object) return 'here'
    local.runs = 1
    const key = comet.getASOKey()
    const all = await comet.lookup(key, { unreachable: true })
    const answers = await comet.get(key, all.filter((node) => node.unreachable))
    return {
      all: all.map(({ id }) => id),
      silent: answers.map(({ node, error }) => [node, error?.code]),
      isMarkedUnasked: (await comet.lookup()).some((node) => 'unreachable' in node)
    }
  }
}`

for (const placement of ['xor', 'ring'] as const)
  it(`a replica behind a cut link keeps its place, and is marked until the link heals (${placement})`, async () => {
    await using network = await createTestNetwork({ nodes: 5, placement })
    await network.nodes[0]!.put('probe', { code: PROBE })
    const before = (await network.nodes[0]!.get<{ all: string[] }>('probe')).value!
    assert.deepEqual(before, { all: before.all, silent: [], isMarkedUnasked: false })
    const [first, second] = before.all.map((id) => network.nodes.find((node) => node.id === id)!)
    network.cut(first!, second!)
    for (const time of placement === 'xor' ? ['45s', '2m', '15m'] : ['45s']) {
      await network.advance(time)
      assert.deepEqual(
        (await first!.get('probe')).value,
        { ...before, silent: [[second!.id, 'TIMEOUT']] },
        time
      )
    }
    network.heal()
    await network.advance('1m')
    assert.deepEqual((await first!.get('probe')).value, before)
  })
