// Downgrades a killed node that has an index. A version without indexes changes the instances without their entries, and yet the index
// has to equal them after the next upgrade.
import assert from 'node:assert/strict'
import type { Started } from '../force/processes.ts'
import { classCode } from '../support/class-code.ts'
import { eventually } from '../support/wait.ts'
import type { Turns } from './folder.ts'

const PLAYER = `import { indexes } from 'halley-dht/object'
export default class Player {
  static indexes = indexes({ best: { key: ['score'] } })
  score = 0
  play(score: number) { this.score = score }
}`

export const INDEX_TURNS: Turns = [
  async (node) => {
    await ask(node, 'classes/player', 'PUT', await classCode(PLAYER))
    await Promise.all([play(node, 'ann', 1), play(node, 'bob', 2)])
    assert.deepEqual(await ranking(node), ['ann', 'bob'])
  },
  async (node) => {
    await Promise.all([play(node, 'ann', 4), play(node, 'cy', 3)])
  },
  async (node) => assert.deepEqual(await ranking(node), ['bob', 'cy', 'ann'])
]

function ask(node: Started, path: string, method = 'GET', body?: string) {
  return eventually(async () => {
    const headers = { 'content-type': method === 'PUT' ? 'text/javascript' : 'application/json' }
    const answer = await fetch(`${node.http}/v1/${path}`, { method, ...(body && { headers, body }) })
    if (!answer.ok) throw new Error(await answer.text())
    return (await answer.json()) as { items?: { id: string }[] }
  })
}

const play = (node: Started, id: string, score: number) =>
  ask(node, `classes/player/${id}/play`, 'POST', `[${score}]`)

const ranking = async (node: Started) => (await ask(node, 'indexes/player/best')).items?.map(({ id }) => id)
