// Tests that a data file is refused if the lab would overlook a part of its meaning, or if it
// cannot fit the experiment.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { readExperiment } from '../src/experiment/read.ts'
import { runnerFor } from '../src/runners.ts'
import { Script } from '../src/script.ts'

const TRACE = 'churn.trace: data'
const MATRIX = 'latency.model: matrix\nlatency.file: data'

function settingsFor(t: TestContext) {
  const folder = temporaryFolder(t)
  return (content: string, fields: string) => {
    writeFileSync(join(folder, 'data'), content)
    return readExperiment(fields, join(folder, 'one.yaml')).runs[0]!.settings
  }
}

/** Returns a function that begins a run with a data file, and returns its warnings. */
function starter(t: TestContext) {
  const settingsOf = settingsFor(t)
  return (content: string, fields: string, on: 'sim' | 'local' = 'sim'): string => {
    const warnings: string[] = []
    new Script(settingsOf(content, fields), 1, { warn: (text) => warnings.push(text) }, on)
    return warnings.join()
  }
}

const rows = (length: number, row: (at: number) => string) =>
  Array.from({ length }, (_, at) => row(at)).join('\n')

test('a column that may change the meaning of a row is refused, and a note is not', (t) => {
  const start = starter(t)
  const named = (name: string, cell: string) =>
    start(`node,start,end,${name}\na,0,,\nb,0,9,${cell}`, TRACE)
  for (const column of [
    ...[
      'status down',
      'Status U',
      'event_type 0',
      'online false',
      'is_down true',
      'type 0',
      'open true',
      'still_up yes',
      'note Offline'
    ],
    ...[
      'unit min',
      'start2 20',
      'End.1 20',
      'timezone CET',
      'uptime no',
      ' 20',
      ' 2024-03-01',
      ' lost'
    ]
  ]) {
    const [name = '', cell = ''] = column.split(' ')
    assert.throws(
      () => named(name, cell),
      new RegExp(`data:3: column 4 .*'${cell}' may change what`),
      column
    )
  }
  for (const column of [
    'status up',
    'online 1',
    'is_down no',
    'type desktop',
    'tz UTC',
    'uptime 9',
    'port 0',
    ' tcp'
  ])
    assert.equal(named(...(column.split(' ') as [string, string])), '', column)
  assert.throws(() => named('state', 'down'), /data:3: 'down' in column 4 is none of the states/)
  assert.throws(
    () => start('a,0,9,20,30', TRACE),
    /data:1: column 4 has no name, .* name it in a header/
  )
  assert.throws(
    () => start('from,to,rtt,unit\na,b,40,us', MATRIX),
    /data:2: column 4 \('unit'\) is not read/
  )
})

test('round trips in another unit than they are read in are refused, or get a warning', (t) => {
  const start = starter(t)
  const square = (trip: string | number) => `0,${trip}\n${trip},0`
  const topology = (delay: number) => `node 1\nnode 2\n1,2 ${delay}`
  const as = (format: string) => `${MATRIX}\nlatency.format: ${format}`
  assert.throws(
    () => start(square(2_001), MATRIX),
    /data is 2000 ms\. .* probably microseconds: .*: king, or name/
  )
  assert.throws(() => start(topology(40_000), as('mking')), /probably microseconds: .*: uking\.$/)
  assert.throws(
    () => start(square(80), as('king')),
    /0.08 ms\. .* probably milliseconds: leave latency.format out/
  )
  assert.throws(() => start(topology(40), as('uking')), /probably milliseconds: .*: mking\.$/)
  assert.match(start(square(0.08), MATRIX), /may be seconds/)
  for (const slow of [square(1_000), square('3 s'), 'from,to,rtt (ms)\na,b,3000'])
    assert.match(start(slow, MATRIX), /most requests exceed overlay.timeout/)
  assert.equal(start(square(80_000), `${MATRIX}\nlatency.roundTrip: 80 ms`), '')
  assert.equal(start(square(2_000), `${MATRIX}\noverlay.timeout: 3 rtt`), '')
  for (const fine of [square(1), square(999), square('0.08 ms')])
    assert.equal(start(fine, MATRIX), '')
})

test('a trace of which the run would see no churn is refused, or gets a warning', (t) => {
  const start = starter(t)
  const inMs = rows(10, (at) => `${at},0,${3_600 + 600_000 * at}`)
  assert.throws(
    () => start(inMs, TRACE),
    /data, the first node leaves after 60 min, but the run lasts 60 min.* seconds/
  )
  assert.equal(start(inMs, `${TRACE}\nwarmup: 1 s`), '')
  assert.match(start(`${inMs}\nlate,9,`, TRACE), /the first node leaves after 60 min/)
  assert.throws(() => start('a,3600,9000', TRACE), /no node is online .* between 60 min and 3 h/)
  assert.throws(() => start('a,0,60', `${TRACE}\nwarmup: 1 min`), /no node is online/)
  const early = rows(10, (at) => `${at},0,3000`)
  assert.match(start(early, TRACE), /ends after 50 min, .* Nobody is online in the rest/)
  assert.equal(start(`${early}\nstays,0,`, TRACE), '')
  assert.match(
    start(`${early}\nstays,0,`, `${TRACE}\nduration: 2 h`),
    /Nobody comes or leaves in the rest/
  )
})

test('a trace with more nodes online than its runner can have is refused', (t) => {
  const start = starter(t)
  const online = (nodes: number) => rows(nodes, (at) => `${at},0,`)
  assert.equal(start(`${online(300)}\nlater,3600,`, TRACE, 'local'), '')
  assert.throws(
    () => start(online(301), TRACE, 'local'),
    /301 nodes online after 0 s, but at most 300/
  )
  assert.throws(() => start(online(1_001), TRACE), /at most 1000/)
})

test('a trace lasts through all phases, in both simulators', async (t) => {
  const settingsOf = settingsFor(t)
  const phases = (churn: string) =>
    `${TRACE}\nphases: [{ duration: 1 s }, { duration: 9 s, churn: { ${churn} } }]`
  for (const churn of ['trace: other', 'format: avt'])
    assert.throws(() => settingsOf('', phases(churn)), /a trace lasts for the whole run/)
  const settings = settingsOf('a,0,\nb,0,3\nb,4,', phases('graceful: 100 %'))
  let sessions = 0
  const recorder = { lookup: () => {}, node: () => void sessions++, progress: () => {} }
  await (await runnerFor(settings, 'sim'))(settings, 1, recorder, new AbortController().signal)
  const left = [...new Script(settings, 1).acts()].filter(({ type }) => type === 'leave')
  assert.deepEqual([sessions, left.map(({ at }) => at)], [3, [3_000]])
})

test('a trace that begins nearly empty is refused, or gets a warning, with a skip that works', (t) => {
  const start = starter(t)
  // The crowd comes after more than the longest warm-up.
  const at = 400 * 86_400
  const crowd = (first: number, gap: number) =>
    rows(40, (node) => `${node},${at + node},${at + first + gap * node}`)
  for (const trace of [crowd(600, 600), crowd(90_000, 600)].flatMap((late) =>
    ['early,0,', 'early,0,1', 'early,0,\nother,0,9'].map((early) => `${early}\n${late}`)
  )) {
    let said = ''
    try {
      said = start(trace, `${TRACE}\nwarmup: 2 s`)
    } catch (error) {
      said = (error as Error).message
    }
    const [remedy = assert.fail(said)] = /churn\.skip: \d+ s/.exec(said) ?? []
    assert.equal(start(trace, `${TRACE}\nwarmup: 2 s\n${remedy}`), '')
  }
  assert.equal(start(`early,0,\nother,0,9\n${crowd(600, 600)}`, `${TRACE}\nchurn.skip: 1 s`), '')
  assert.throws(() => start('a,0,9', `${TRACE}\nchurn.skip: 9 s`), /ends within churn.skip/)
  const script = new Script(settingsFor(t)('a,0,5\nb,0,8\nc,7,', `${TRACE}\nchurn.skip: 5 s`), 1)
  const changes = [...script.acts()].filter(({ type }) => type === 'leave' || type === 'come')
  assert.deepEqual([script.first, changes.map(({ at }) => at)], [[0], [2_000, 3_000]])
})

test('a trace decides the size of the network, whatever nodes says', async (t) => {
  const settingsOf = settingsFor(t)
  const runWith = async (nodes: number) => {
    const fields = `${TRACE}\nnodes: ${nodes}\noverlay.ids: even\nduration: 5 min`
    const settings = settingsOf(
      rows(8, (at) => `${at},0,`),
      fields
    )
    const seen: object[] = []
    const add = (row: object) => void seen.push(row)
    const run = await runnerFor(settings, 'sim')
    await run(
      settings,
      1,
      { lookup: add, node: add, progress: () => {} },
      new AbortController().signal
    )
    return seen
  }
  assert.deepEqual(await runWith(2), await runWith(500))
  // The default of nodes is more than real nodes allow.
  assert.equal(readExperiment(TRACE, 'one.yaml', undefined, 'local').runs.length, 1)
})
