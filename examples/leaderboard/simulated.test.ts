// The leaderboard in a simulated network. test/manual/pages/hostile.test.ts sends it malformed
// requests.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readObject } from 'halley-dht/object'
import { createTestNetwork } from 'halley-dht/testing'

const code = await readObject(new URL('./leaderboard.aso.js', import.meta.url))

test('after repeated partitions, every node has the best score of the ten best players', async () => {
  for (const seed of [1, 2, 3]) {
    await using network = await createTestNetwork({ nodes: 3, r: 1, w: 1, seed: `${seed}` })
    const { nodes, advance } = network
    await nodes[0]!.put('scores', { code })
    await advance('1s')
    const best = new Map<string, number>()
    for (const [round, isolated] of nodes.entries()) {
      network.partition([isolated])
      for (let at = 0; at < 20; at++) {
        // 17 players and few distinct scores, so that players repeat and scores tie.
        const [name, score] = [`player ${(at * 7 + round) % 17}`, ((at * seed * 5) % 7) + round]
        await nodes[at % 3]!.put('scores', { value: { name, score }, update: true })
        best.set(name, Math.max(score, best.get(name) ?? 0))
      }
      network.heal()
      await advance(round === 1 ? '200ms' : '2m')
    }
    const top = [...best.keys()]
      .sort()
      .map((name) => ({ name, score: best.get(name)! }))
      .sort((a, b) => b.score - a.score)
      .slice(0, 10)
    for (const node of nodes) assert.deepEqual((await node.get('scores')).value, { top })
  }
})

test('a version that a stranger forged during a partition is merged without its junk', async () => {
  const [ada, eve] = [
    { name: 'Ada', score: 120 },
    { name: 'Eve', score: 1 }
  ]
  const forgeries = [
    [{ top: null, junk: 'x' }, [ada]],
    [{ top: 'x'.repeat(90_000) }, [ada]],
    [{ top: Array(50_000).fill(0) }, [ada]],
    [{ top: Array(3_000).fill(eve) }, [ada, eve]],
    [{ top: [null, { name: 'Ada', score: '999' }, { ...eve, junk: 'x' }] }, [ada, eve]]
  ] as const
  for (const [forged, top] of forgeries) {
    await using network = await createTestNetwork({ nodes: 3, r: 1, w: 1 })
    const [maker, stranger] = [network.nodes[0]!, network.nodes[1]!]
    network.partition([stranger])
    await maker.put('scores', { code })
    await maker.put('scores', { value: ada, update: true })
    await stranger.put('scores', { code, value: forged })
    network.heal()
    await network.advance('2m')
    assert.deepEqual((await maker.get('scores')).value, { top })
  }
})
