// Tests that the sandbox withstands every attack of the catalogue. examine.ts judges each one.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { after, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { readAttacks } from './catalogue.ts'
import { ExaminerThread } from './thread.ts'

const attacks = await readAttacks()
const thread = new ExaminerThread()
after(() => thread.close())
/** How all steps ended, in the order of the catalogue. */
const outcomes: string[] = []

test('there are at least a hundred attacks, each with cases of its own', () => {
  assert.ok(attacks.length >= 100, `${attacks.length} attacks`)
  const sources = attacks.flatMap(({ attack }) =>
    Object.values(attack.cases).filter((source) => typeof source === 'string')
  )
  assert.equal(new Set(sources).size, sources.length)
})

for (const [index, { group, name, attack }] of attacks.entries()) {
  test(`${group}/${name}: ${attack.tries}`, async () => {
    const findings = await thread.attack(index)
    assert.equal(findings.length, Object.keys(attack.cases).length)
    outcomes.push(...findings.flatMap((finding) => finding.outcomes))
    assert.deepEqual(
      findings.flatMap(({ name: variant, problems }) =>
        problems.map((problem) => `${variant}: ${problem}`)
      ),
      []
    )
  })
}

test('in another process, in the opposite order and without workers, each ends the same way', () => {
  const elsewhere = fileURLToPath(new URL('elsewhere.ts', import.meta.url))
  const printed = execFileSync(process.execPath, [elsewhere], { encoding: 'utf8', maxBuffer: 1e9 })
  assert.deepEqual(JSON.parse(printed), outcomes)
})
