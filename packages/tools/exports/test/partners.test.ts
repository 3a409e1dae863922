// Which classes an undo takes for partners, by their compiled code.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isWorkflow } from '@halley/model'
import { classCode } from '../../../../test/support/class-code.ts'
import { partnersOf, possibleLinks } from '../src/undo/partners.ts'

const classWith = (members: string) =>
  `const ANY = ['*']; export default class { take() {}; ${members} }`
const flowWith = (body: string) => `export default async function (name: string) { ${body} }`

const SOURCES = {
  plain: classWith(''),
  listed: classWith(`static senders = { take: ['plain'] }`),
  starred: classWith(`static senders = { take: ['*'] }`),
  computed: classWith('static senders = { take: ANY }'),
  handling: classWith('onMessage() {}'),
  naming: classWith(`go(id: string) { comet.send(\`plain/\${id}\`).take() }`),
  choosing: classWith('go(key: string) { comet.send(key).take() }'),
  reading: classWith(`async go() { await comet.object('plain', 'a').take() }`),
  starting: classWith(`go() { comet.workflow('calling', 'a').start() }`),
  calling: flowWith(`await comet.object('plain', name).take()`),
  querying: flowWith(`await comet.queries('plain').all()`),
  guessing: flowWith(`await comet.object(name, 'a').take()`)
}

test('partners are found by senders, sends and calls of workflows, and through each other', async () => {
  const all = await Promise.all(
    Object.entries(SOURCES).map(async ([name, source]) => {
      const code = await classCode(source)
      return { name, code, isWorkflow: isWorkflow(code) }
    })
  )
  // Each row has the deployed classes, and the expected partners of the first of them.
  for (const [names, partners] of [
    ['plain starred handling querying', ''],
    ['plain listed starred', 'listed plain'],
    ['plain naming choosing', 'naming plain'],
    ['choosing plain starred computed handling calling', 'choosing computed handling starred'],
    ['starting calling plain querying', 'calling plain starting'],
    ['plain guessing querying', 'guessing plain']
  ] as const) {
    const deployed = all.filter(({ name }) => names.split(' ').includes(name))
    assert.equal(
      partnersOf(names.split(' ', 1), possibleLinks(deployed)).join(' '),
      partners,
      names
    )
  }
})

test('a class that only reads another is not its partner', async () => {
  const names = ['plain', 'reading'] as const
  const versions = await Promise.all(
    names.map(async (name) => ({ name, code: await classCode(SOURCES[name]) }))
  )
  assert.deepEqual(partnersOf(['reading'], possibleLinks(versions)), [])
})
