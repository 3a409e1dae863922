// What a node does for `halley dev`: it warns of large states, and drops caches at random.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { classCode } from '../../support/class-code.ts'
import { Nodes } from '../../support/ordered-nodes.ts'
import { eventually } from '../../support/wait.ts'

const NOTES = `export default class Notes {
  text = ''
  keep(bytes) { this.text = 'x'.repeat(bytes) }
  load() { return comet.cached('load', Math.random) }
}`

for (const development of [true, false])
  test(`a node ${development ? 'for development warns once of a large state, and drops caches' : 'for production does neither'}`, async () => {
    const lines: string[] = []
    await using nodes = new Nodes({
      n: 1,
      development,
      onObjectLog: (key, { text }) => lines.push(`${key} ${text}`)
    })
    await nodes.start('a')
    const code = await classCode(NOTES)
    await eventually(() => nodes.at('a').classes.deploy('notes', { code }))
    const notes = nodes.at('a').object<{ keep(bytes: number): void; load(): number }>('notes', 'n')
    for (const bytes of [90_000, 150_000, 160_000, 0]) await notes.keep(bytes)
    const loads = new Set<number>()
    for (let call = 0; call < 40; call++) loads.add(await notes.load())
    assert.equal(loads.size > 1, development)
    assert.equal(lines.length, Number(development))
    if (development) assert.match(lines[0]!, /^notes\/n warning: the state has grown to 150 KB/)
  })
