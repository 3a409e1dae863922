// The demo: what it tells, and that it leaves neither folders nor processes behind.
import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { after } from 'node:test'
import { captured, running } from './captured.ts'

// Demos make their folders here, where no other demo of the machine makes any.
const folder = mkdtempSync(join(tmpdir(), 'halley-demo-test-'))
Object.assign(process.env, { TMPDIR: folder, TEMP: folder })
after(() => rmSync(folder, { recursive: true, maxRetries: 5 }))

test('the demo shows all its steps, ends with a healthy network, and leaves no process or folder behind', async (t) => {
  const demo = running(t, ['demo', '--json', '--nodes', '4'])
  // Each step has a time limit of its own.
  for (const step of ['"started"', '"message"', '"offers"', '"put"', '"tickets"'])
    await demo.says(step)
  const killed = JSON.parse(await demo.says('"killed"'))
  await demo.says('written while a node is down')
  assert.equal(JSON.parse(await demo.says('"restarted"')).id, killed.id)
  assert.deepEqual(JSON.parse(await demo.says('"health"')), { event: 'health', healthy: true })
  const { commands, nodes } = JSON.parse(await demo.says('"ready"'))
  assert.equal(nodes.length, 4)
  const outputs: string[] = []
  for (const command of commands) {
    const { code, out, err } = await captured(...command.split(' ').slice(2))
    assert.equal(code, 0, `${command}\n${err}`)
    outputs.push(out)
  }
  assert.ok(
    outputs.some((out) => out.startsWith('"blue"\n')),
    outputs.join('\n')
  )
  demo.child.kill('SIGINT')
  await demo.says('"stopped"')
  assert.deepEqual(await demo.ended, { code: 0, signal: null })
  assert.equal(demo.err, '')
  const events = (name: string) =>
    demo.lines.map((line) => JSON.parse(line)).filter(({ event }) => event === name)
  assert.deepEqual(
    events('tickets')
      .flatMap(({ numbers }) => numbers)
      .sort(),
    [1, 2, 3, 4, 5, 6, 7]
  )
  assert.deepEqual(
    events('booking').map(({ answer }) => answer),
    ['booked', 'booked', 'NO_MAJORITY', 'booked']
  )
  assert.deepEqual(
    events('healed').map(({ value }) => value.owners),
    [['Ann', 'Ben'], ['Ben']]
  )
  assert.match(events('message')[0].value, /^Burn after reading\. You are reader \d+\.$/)
  assert.equal(events('message').at(-1).found, false)
  assert.deepEqual(
    events('offers').map(({ peer, offered }) => [peer, offered[0].peer, offered.length]),
    [
      ['Frankfurt', 'London', 5],
      ['Tokyo', 'Seoul', 5],
      ['New York', 'Chicago', 5]
    ]
  )
  const reportsOfKilled = events('replicas').map(({ replicas }) =>
    replicas.find(({ node }: { node: string }) => node === killed.node)
  )
  assert.equal(reportsOfKilled.length, 2)
  assert.notEqual(reportsOfKilled[0], undefined)
  assert.notEqual(reportsOfKilled[1]?.answers, true)
  assert.match(killed.node, /^node \d$/)
  assert.deepEqual(readdirSync(folder), [])
})
