// The commands of the lab as their users type them: what they print, and their exit codes.
import assert from 'node:assert/strict'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { captured } from './captured.ts'

const SMALL = 'title: Small\nnodes: 40\nduration: 10 min\nworkload.lookups: 20\nseeds: 2\n'

test('an experiment is run, compared with itself, and one of its lookups explained', async (t) => {
  const folder = temporaryFolder(t)
  const [file, out] = [join(folder, 'small.yaml'), join(folder, 'results')]
  await writeFile(file, `${SMALL}expect: { success: above 50 % }\n`)
  const ran = await captured('lab', 'run', file, '--out', out, '--threads', '1')
  assert.equal(ran.code, 0, ran.err)
  assert.match(ran.out, /^Small\n {2}success +\d.* %\n/)
  assert.match(ran.out, /met {2}success .* expected: above 50 %/)
  assert.match(ran.out, /^Warnings\n {2}latency.p99 is taken from too few samples/m)
  assert.match(ran.out, /Open .*report\.html$/)
  assert.match((await captured('lab', 'compare', out, out)).out, /the same, to the last byte/)
  assert.match((await captured('lab', 'why', out, '3')).out, /^Lookup 3 \(all, seed 1\)/)
  assert.equal(JSON.parse((await captured('lab', 'why', out, '3', '--json')).out).number, 3)
  await writeFile(file, `${SMALL}expect: { hops.mean: above 1000 }\n`)
  const missed = await captured('lab', 'run', file, '--out', out, '--json')
  assert.equal(missed.code, 1)
  assert.equal(JSON.parse(missed.err).error.code, 'EXPECTATION_MISSED')
  assert.equal(JSON.parse(missed.out).expectations[0].isMet, false)
  await writeFile(file, `${SMALL}expect: [{ hops.mean: above 1000, missed: It is too small. }]\n`)
  const known = await captured('lab', 'run', file, '--out', out)
  assert.equal(known.code, 1)
  assert.match(known.out, /A known miss: hops.mean\. It is too small\./)
})

test('a run says in one line what it has taken from a data file', async (t) => {
  const folder = temporaryFolder(t)
  await writeFile(join(folder, 'trips.csv'), 'a,b,40\na,c,50\nb,c,60\n')
  await writeFile(
    join(folder, 'small.yaml'),
    `${SMALL}latency: { model: matrix, file: trips.csv }\n`
  )
  const words = [
    'lab',
    'run',
    join(folder, 'small.yaml'),
    '--out',
    join(folder, 'results'),
    '--threads',
    '1'
  ]
  const line = 'trips.csv: a list of pairs with 3 hosts, round trips for 3 of 3 pairs, mean 50 ms'
  assert.ok((await captured(...words)).out.includes(`\nData\n  ${line}\n\n`))
  assert.deepEqual(
    JSON.parse((await captured(...words, '--json')).out).data,
    [line],
    'also of kept runs'
  )
})

test('a bound between two seeds is undecided, and the exit code follows the mean', async (t) => {
  const folder = temporaryFolder(t)
  const file = join(folder, 'small.yaml')
  const run = async (more: string, ...flags: string[]) => {
    await writeFile(file, SMALL + more)
    return captured(
      'lab',
      'run',
      file,
      '--out',
      join(folder, 'results'),
      '--threads',
      '1',
      ...flags
    )
  }
  const [one, other] = JSON.parse((await run('', '--json')).out).variants[0].runs
  const values = [one, other].map(({ metrics }) => metrics['latency.mean'])
  const bound = (0.25 * Math.min(...values) + 0.75 * Math.max(...values)).toFixed(3)
  const inside = await run(`expect: { latency.mean: below ${bound} ms }`)
  assert.equal(inside.code, 0, inside.err)
  assert.match(inside.out, /^ {2}undecided {2}latency.mean .*; about \d+ seeds would decide it$/m)
  const outside = await run(`expect: { latency.mean: above ${bound} ms }`, '--json')
  assert.equal(outside.code, 1)
  const { outcome, isMet, seedsNeeded } = JSON.parse(outside.out).expectations[0]
  assert.deepEqual([outcome, isMet, seedsNeeded > 2], ['undecided', false, true])
})

test('a wrong file ends with exit code 2, and a line for each fault', async (t) => {
  const file = join(temporaryFolder(t), 'wrong.yaml')
  await writeFile(file, 'nodes: many\noverlay.kk: 3\nexpect: { speed: above 3 }\n')
  const { code, err, out } = await captured('lab', 'run', file)
  assert.equal(code, 2)
  assert.equal(out, '')
  const lines = err.split('\n')
  assert.match(lines[0] ?? '', /^halley: .*wrong\.yaml:1: nodes is 'many'; allowed: a whole number/)
  assert.match(lines[1] ?? '', /:2: there is no field 'overlay\.kk'/)
  assert.match(lines[2] ?? '', /:3: there is no metric speed/)
  assert.equal(lines.length, 3)
})

test('without an experiment, or with one that is not there, the command says what to do', async () => {
  const nothing = await captured('lab', 'run')
  assert.equal(nothing.code, 2)
  assert.match(nothing.err, /your own file, or one of those that 'halley lab list' shows/)
  const absent = await captured('lab', 'run', 'nonsense.yaml')
  assert.equal(absent.code, 2)
  assert.match(
    absent.err,
    /no file nonsense\.yaml, and no experiment of this name; there are .*rfm19\.1/
  )
})

test('the experiments that come along are listed, and their files printed', async (t) => {
  const { out } = await captured('lab', 'list')
  assert.match(out, /^rfm19\.1: .*\n {2}ProbeLab.*; takes about \d+ (?:s|min)$/m)
  assert.match(
    out,
    /^mainline: .*\n.*\n {2}0 of 1 published result met\n {2}NOT MET: latency.p50 above 1 min\. The model/m
  )
  const file = join(temporaryFolder(t), 'mine.yaml')
  await writeFile(file, (await captured('lab', 'list', 'rfm19.1')).out)
  assert.match(await readFile(file, 'utf8'), /^title: /m)
  assert.match((await captured('lab', 'list', 'nonsense')).err, /there is no experiment nonsense/)
})

test('a folder without results is named', async (t) => {
  const folder = join(temporaryFolder(t), 'empty')
  assert.match((await captured('lab', 'why', folder)).err, /there is no folder .*RESULTS_INVALID/)
  await mkdir(folder)
  assert.match(
    (await captured('lab', 'compare', folder, folder)).err,
    /has no results of halley lab run/
  )
})

test('a trace replaces nodes with a warning, and an invalid data file is a usage error', async (t) => {
  const folder = temporaryFolder(t)
  const [file, out] = [join(folder, 'small.yaml'), join(folder, 'results')]
  await writeFile(join(folder, 'a.avt'), 'a 1 0 900\nb 2 0 300 900 950\nc 1 0 300\nd 1 0 900\n')
  await writeFile(join(folder, 'trips'), '0 80000\n80000 0\n')
  const run = async (more: string) => {
    await writeFile(file, SMALL + more)
    return captured('lab', 'run', file, '--out', out, '--threads', '1')
  }
  for (const [more, cause] of [
    [
      'churn.trace: a.avt',
      /^halley: \S+a\.avt:\d: [^;]* It looks like churn.format: avt \(DATA_INVALID\)$/
    ],
    ['latency: { model: matrix, file: trips }', /^halley: The median round trip .*DATA_INVALID/],
    ['churn.trace: absent', /DATA_UNREADABLE/]
  ] as const) {
    const { code, err } = await run(more)
    assert.match(err, cause)
    assert.equal(code, 2)
  }
  const ran = await run('churn: { trace: a.avt, format: avt, sessions.mean: 1 h }')
  assert.match(
    ran.out,
    /churn.trace replaces nodes, churn.sessions.mean\. On average, it has 3 nodes online/
  )
  const { variants } = JSON.parse(await readFile(join(out, 'manifest.json'), 'utf8'))
  assert.equal(variants[0].settings.nodes, 3)
  assert.equal((await captured('lab', 'why', out, '3')).code, 0)
})
