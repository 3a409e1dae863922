// The command line of `npm run bench`, and the page that is written from the results.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { temporaryFolder } from '../../test/support/folder.ts'
import { EXCERPTS } from '../src/excerpts.ts'
import { CHART, MANUAL, PAGES, README, renewPage } from '../src/page.ts'
import { SUITES } from '../src/suites.ts'

function run(...words: readonly string[]) {
  return spawnSync(process.execPath, [join(import.meta.dirname, '../src/main.ts'), ...words], {
    encoding: 'utf8'
  })
}

test('--help has a line for each suite, with what it measures and how long it takes', () => {
  const { stdout, status } = run('--help')
  assert.equal(status, 0)
  for (const [name, { what, takes }] of Object.entries(SUITES)) {
    const line = stdout.split('\n').find((one) => one.startsWith(`  ${name} `))
    assert.ok(line?.includes(takes) && line.endsWith(what), name)
  }
})

test('a wrong name or input ends the program before it measures anything', () => {
  const wrong = run('peers', 'piers')
  assert.deepEqual([wrong.status, wrong.stdout], [2, ''])
  assert.match(
    wrong.stderr,
    /^There is no suite piers\. The suites are counters, compare, peers, dht, joins, load, /
  )
  assert.match(run('Bulk=3').stderr, /^bulk takes no input/)
  const peers = run('peers=3,reddis', '--short')
  assert.equal(peers.status, 2)
  assert.match(peers.stderr, /3,reddis is not a list .*\(halley, .*redis\)/)
})

test('a suite that fails does not keep the next one from running', () => {
  const { status, stderr } = run('peers=reddis', 'counters=none', '--short')
  assert.equal(status, 2)
  assert.match(stderr, /peers=reddis has failed.*none is not a list of rows/s)
})

test('no suite is shown both in the manual and in benchmarks/tables', () => {
  const twice = Object.keys(EXCERPTS).filter((name) => SUITES[name]!.section !== undefined)
  assert.deepEqual(twice, [])
})

test('each bar of the chart is a rate in the table that the chart cites', () => {
  const read = (path: string) => readFileSync(join(import.meta.dirname, '../..', path), 'utf8')
  const table = read('benchmarks/tables/classes.md')
    .split('\n## ')
    .find((section) => section.startsWith('A busy object'))!
  const rates = [...read(CHART).matchAll(/>(?:Halley|workerd|etcd) ([\d,]*\d)/g)].map(
    ([, rate]) => rate
  )
  assert.equal(rates.length, 12)
  for (const rate of rates) assert.ok(new RegExp(` ${rate} [|±(]`).test(table), rate)
})

test('the pages on performance, their chart and the README’s table agree with the results; npm run bench -- page renews them', async (t) => {
  const folder = temporaryFolder(t)
  for (const path of [...PAGES, MANUAL, CHART])
    mkdirSync(join(folder, dirname(path)), { recursive: true })
  await renewPage(folder)
  for (const path of [...PAGES, MANUAL, CHART, README]) {
    const committed = readFileSync(join(import.meta.dirname, '../..', path), 'utf8')
    assert.equal(readFileSync(join(folder, path), 'utf8'), committed)
  }
})
