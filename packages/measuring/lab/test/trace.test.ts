// Tests the reader of churn traces. Each form in which crawlers and spreadsheets save them gives
// the same sessions, or a message that names the cause.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { it, type TestContext } from 'node:test'
import * as fc from 'fast-check'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { readExperiment } from '../src/experiment/read.ts'
import { runExperiment } from '../src/library.ts'
import { readTrace } from '../src/overlay/trace.ts'
import { sessionsFor } from '../src/overlay/trace-fit.ts'

function reader<T>(t: TestContext, read: (path: string) => T): (text: string) => T {
  const path = join(temporaryFolder(t), 'data.csv')
  return (text) => {
    writeFileSync(path, text)
    return read(path)
  }
}

const SESSIONS = [[{ from: 0, to: Infinity }], [{ from: 1_800_000, to: 5_400_000 }]]
const FORMS = [
  'a 0 Infinity\nb   1800 5400',
  '# node, and the seconds at which it came and left (Infinity: it was still up)\na\t0\tInfinity\nb\t1800\t5400.000\n# north looks around every 10 min',
  'peer_id,first_seen,duration (min)\na,0,\nb,1800,60',
  'node,start_ms,end_ms\na,0,NaN\nb,1800000,5400000',
  'Sessions of "May\n\nnode;start (h);end (h)\na;0;\n;;\nb;0,5;1,5',
  'Sessions from start to end\na,0,\nb,1800,5400',
  'Week 12\nnode start end\na 0 inf\nb 1800 5400',
  'a 0,0 inf\nb 1800,0 5400,0',
  '# node start_min duration_h\n1 0 inf\n2 30 1',
  '# start, end, and so on\na\t0\t\nb\t1800\t5400',
  'node,start,end,duration\na,0,,99\nb,1800,5400,3600',
  ',node,start,end\n0,a,0.0,\n1,b,1800.0,5400.0',
  'node|start|end\na|0|\nNODE|START|END\nb|1800|3000\nb|2000|5400',
  'node,start,end\na,0,-1\nb,30 min,1.5 h',
  'node,start,end\na,1700000000,\nb,1700001800,1700005400',
  'node,start (ns),end (ns)\na,1700000000000000000,\nb,1700001800000000000,1700005400000000000',
  'a,2024-03-31T00:00:00Z,\nb,2024-03-31T01:30:00+01:00,2024-03-31T03:30:00.000+02:00',
  'Times in hours\nnode,first_seen,last_seen\na,2024-03-01,NaT\nb,2024-03-01 00:30:00,2024-03-01 01:30',
  '\uFEFFNode;Start;End\r\na;01.02.2024 23:00;\r\nb;01.02.2024 23:30;02.02.2024 00:30\r\n',
  'node,start,end\ra,1/12/24 11:00 PM,\rb,1/12/24 11:30 PM,1/13/24 12:30 AM',
  'node,start,end\na,12/01/2024 23:00,\nb,12/01/2024 23:30,13/01/2024 00:30',
  'node,start,end\na,31-Mar-24 23:00,\nb,31 MAR 2024 23:30,"April 1, 2024 12:30 AM"',
  'node,start,end,isUp\na,0,900,True\nb,1800,5400,False',
  'node,start,duration,censored\na,0,0,1\nb,1800,3600,',
  'host,joined,END,Start,Node\nx,7,,0,a\nx,7,5400,1800,b',
  'NODE,STARTMS,ENDMS,ISUP\na,0,900,TRUE\nb,1800000,5400000,FALSE',
  'a,0,,tcp;quic\nb,1800,5400,tcp;ws',
  'a,0,,"two\nlines"\nb,1800,5400,x',
  'node;start;end\na;0;-1.0\nb;1.800;5.400,0',
  'note,node,start,end\n#N/A,a,0,\n,b,1800,5400',
  '"sep=;"\na;2024-Mar-13;\nb;13. 3. 2024 0:30;Mar. 13, 2024 1:30\n"# seen from north; south";;'
]

it('reads the same sessions from every form, without a warning', (t) => {
  const read = warningsOf(t)
  for (const text of FORMS) assert.deepEqual(read(text), { sessions: SESSIONS, warnings: [] }, text)
})

it('refuses what it would have to guess, and names the file, the line and the cause', (t) => {
  const read = reader(t, readTrace)
  for (const [text, cause] of [
    ['', /data\.csv:1: no table begins .* node, start, and end or duration/],
    ['node,start,end', /:1: no rows follow/],
    ['node,start,end\na,1,1', /:1: no session has a length/],
    ['n\0o\0d\0e\0', /data\.csv is not UTF-8; save it as UTF-8/],
    [
      'Title\nwho,joined,left\na,0,9',
      /:2: 'who joined left' is no session and no header; name the columns/
    ],
    ['a,,9\nb,0,9', /:1: 'a {2}9' is no session/],
    ['start,end\n0,9', /:1: .*name the columns node/],
    ['a,0\nb,5', /:1: .*name the columns node/],
    ['node,start,start_s,end\na,0,1,9', /'start' and 'start_s' mean the same/],
    ['node,start (min),end\na,0,9', /name the units of both/],
    ['node,start,end (min)\na,0,9', /name the units of both/],
    [
      'Sessions in hours\nnode,start,end\na,0,9',
      /:1: a title names the unit 'hours'.*start \(min\)/
    ],
    ['# peer joined uptime\na 5 9', /:1: this comment seems to name a duration; name the columns/],
    ['a,1700000000000,', /:1: .* is too large; .* start \(ms\)/],
    ['a,1801430001,1.80144E+09', /'1\.80144E\+09' in column 3 is a rounded Unix time/],
    ['a;1.800;5.400', /'1\.800' in column 2 may have decimals or a thousands separator/],
    ['a,-5,9', /'-5' in column 2 is negative/],
    ['a,0,soon', /'soon' in column 3 is no time/],
    ['a,0,9 years', /'9 years' in column 3 is no time/],
    ['a,5,1', /:1: the session ends before it starts/],
    ['a,1/2/2024,1/3/2024', /the day or the month; write it as 2024-01-31/],
    ['a,0,2024-03-05', /is a date among numbers/],
    ['a 2024-03-01 10:00:00 2024-03-01 11:00:00', /'10:00:00' in column 3 is no date/],
    ['a,2024-03-01,2024-03-13 01:00:75', /is no date/],
    ['a,2024-03-01,13 Marhc 2024', /is no date/],
    ['a,0024-03-01,2024-03-02', /is before 1970/],
    ['node,start,end,censored\na,0,9,maybe', /'maybe' in column 4 is none of true/],
    ['a,0,9\n,5,20', /:2: '' in column 1 is empty/],
    ['a,0,9\n#REF!,5,20', /:2: '#REF!' in column 1 is a failed formula/],
    ['a,0,9\nAverage,0,9', /:2: .* a total/],
    ['node,start,end,note\na,0,,"\nb,1,2,"', /:2: a quote encloses the next row/],
    ['a,0,9\nnode,start,end\nb,1,2', /:1: this looks like a row, but the header is in line 2/]
  ] as const)
    assert.throws(() => read(text), cause, text)
})

function warningsOf(t: TestContext) {
  return reader(t, (path) => {
    const warnings: string[] = []
    return { sessions: readTrace(path, (text) => warnings.push(text)), warnings }
  })
}

it('a warning is among those of the experiment, for both simulators', async (t) => {
  const folder = temporaryFolder(t)
  const trace = join(folder, 'sessions.csv')
  writeFileSync(trace, 'a,0,9\nb,0,9\nB,0,9')
  for (const [name, workload] of Object.entries({
    overlay: { lookups: 3 },
    nodes: { objects: 1 }
  })) {
    const experiment = { duration: '10 s', seeds: 1, churn: { trace }, workload }
    const { warnings } = await runExperiment(experiment, { out: join(folder, name), threads: 1 })
    assert.ok(
      warnings.some(({ text }) => text.includes('count as two nodes')),
      name
    )
  }
})

it('continues a censored session with the next one that begins after its last sighting', (t) => {
  const read = warningsOf(t)
  const head = 'node,start,end,censored\na,0,10,true\n'
  const { sessions, warnings } = read(`${head}a,20,30,false\na,40,50,true`)
  assert.deepEqual(sessions, [
    [
      { from: 0, to: 30_000 },
      { from: 40_000, to: Infinity }
    ]
  ])
  assert.match(warnings.join(), /1 of the nodes return after a censored session/)
  for (const text of [`${head}a,5,8,false`, `${head}a,20,30,true`, 'a,0,\na,20,30'])
    assert.deepEqual(read(text), { sessions: [[{ from: 0, to: Infinity }]], warnings: [] }, text)
})

it('does not take a pause of the lab’s crawler for a departure', (t) => {
  const rows = [
    'a,0,1,lost,1,false',
    'b,0,1,lost,1,false',
    'a,5,6,ended,1,false',
    'b,7,,open,1,true',
    'a,8,,open,1,false'
  ]
  const { sessions, warnings } = warningsOf(t)(
    `node,start,end,state,seconds,start_known\n${rows.join('\n')}`
  )
  const spans = sessions.map((all) => all.map(({ from, to }) => `${from}-${to}`).join())
  assert.deepEqual([spans, warnings], [['0-6000,8000-Infinity', '0-1000,7000-Infinity'], []])
})

it('reads a crawl’s sessions alike with any further columns, order and letter case', async (t) => {
  const read = warningsOf(t)
  const at = (minute: number) => `2024-03-13T12:0${minute}:00.000Z`
  const own = [
    ['node', 'a', 'b', 'a', 'a', 'b'],
    ['start', at(0), at(0), at(3), at(6), at(7)],
    ['end', at(0), at(1), at(4), at(8), ''],
    ['state', 'lost', 'lost', 'lost', 'ended', 'open'],
    ['start_known', 'false', 'false', 'false', 'false', 'true']
  ]
  const further = Object.entries({
    seconds: '1,500',
    host: 'x',
    first_seen: '0.5',
    status: 'open',
    ratio: '#DIV/0!',
    transports: 'tcp|quic',
    note: 'a "slow" one,\n# 2'
  }).map(([name, cell]) => [name, ...Array(5).fill(cell)])
  const shuffled = <T>(all: T[]) => fc.shuffledSubarray(all, { minLength: all.length })
  const property = fc.property(
    fc.subarray(further).chain((some) => shuffled([...own, ...some])),
    shuffled([1, 2, 3, 4, 5]),
    fc.constantFrom(',', ';', '\t'),
    fc.boolean(),
    (columns, rows, delimiter, isUpperCase) => {
      const saved = (cell: string) =>
        /[",\n]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell
      const text = [0, ...rows]
        .map((row) => columns.map((cells) => saved(cells[row])).join(delimiter))
        .join('\r\n')
      const { sessions, warnings } = read(isUpperCase ? text.toUpperCase() : text)
      const spans = sessions.map((all) =>
        all.map(({ from, to }) => `${from / 60_000}-${to / 60_000}`).join()
      )
      assert.deepEqual([spans.sort(), warnings], [['0-1,7-Infinity', '0-8'], []], text)
    }
  )
  await fc.assert(property, { seed: 1, numRuns: 200 })
})

it('warns if a crawl’s sessions lack a column that tells a pause from a departure', (t) => {
  const read = warningsOf(t)
  assert.match(
    read('node,start,end,state\na,0,1,lost').warnings.join(),
    /the column start_known is missing/
  )
  assert.match(
    read('node,start,end,start_known\na,0,1,false').warnings.join(),
    /the column state is missing/
  )
  assert.deepEqual(read('node,start,end,state\na,0,1,ended').warnings, [])
})

it('warns of nodes whose names differ only in their letter case or a final dot', (t) => {
  const { sessions, warnings } = warningsOf(t)('a,0,1\nb,0,1\nB.,2,3')
  assert.equal(sessions.length, 3)
  assert.match(warnings.join(), /'b' and 'B\.' count as two nodes/)
})

it('warns of sessions that a # in an unused first column turns into comments', (t) => {
  const read = warningsOf(t)
  const sessions = [[{ from: 0, to: 9_000 }]]
  for (const text of [
    'note,node,start,end\nx,a,0,9\n# check,b,0,9\n#2,c,0,',
    ';node;start;end\n;a;0;9\n# check;b;0;9\n#2;c;0;',
    'note,state,start_known,node,start,end\n,ended,true,a,0,9\n# check,ended,true,b,0,9\n#2,open,true,c,0,'
  ]) {
    assert.deepEqual(read(text).sessions, sessions, text)
    assert.match(read(text).warnings.join(), /begin with # \(2, the first in line 3\)/, text)
  }
  for (const text of [
    'a,0,9\n# b,0',
    'note,node,start,end\nx,a,0,9\n# a remark\n# see,rows,two,and 3'
  ])
    assert.deepEqual(read(text), { sessions, warnings: [] }, text)
})

it('has the same sessions after sorting, with the nodes in the order of their first rows', (t) => {
  const read = reader(t, readTrace)
  assert.deepEqual(read('b,7,8\na,0,9\nb,1,2'), read('a,0,9\nb,1,2\nb,7,8').reverse())
})

/** A crawler sees 20 nodes, ten seconds apart. */
const CRAWLED = `peer_id,first_seen,last_seen\n${Array.from({ length: 20 }, (_, at) => `${at},${10 * at},`).join('\n')}`

it('stores the objects of a crawler’s trace in the whole network, in both simulators', async (t) => {
  const folder = temporaryFolder(t)
  const trace = join(folder, 'sessions.csv')
  writeFileSync(trace, CRAWLED)
  const experiment = {
    ...{
      warmup: '200 s',
      duration: '5 s',
      seeds: 1,
      churn: { trace },
      upkeep: '1 min',
      overlay: { k: 4 }
    },
    ...{
      workload: { objects: 30, lookups: 50 },
      measure: ['stored.max'],
      sweep: { depth: ['overlay', 'nodes'] }
    }
  }
  const { variants, warnings } = await runExperiment(experiment, {
    out: join(folder, 'out'),
    threads: 1
  })
  assert.deepEqual(
    variants.map(({ estimate }) => [estimate('success')?.mean, estimate('stored.max')!.mean < 25]),
    [
      [1, true],
      [1, true]
    ]
  )
  assert.match(
    warnings.map(({ text }) => text).join(),
    /begins with 1 of its usual 20 nodes\. So that/
  )
})

it('changes only the warm-up of a trace that begins too small, and says if that is too short', (t) => {
  const path = join(temporaryFolder(t), 'data.csv')
  const fit = (trace: string, fields: string) => {
    writeFileSync(path, trace)
    const warnings: string[] = []
    const { settings } = readExperiment(`duration: 1 h\n${fields}`, '/one.yaml').runs[0]!
    const sessions = sessionsFor(path, settings, (text) => warnings.push(text))
    return {
      sessions,
      first: sessions.filter(([one]) => one?.from === 0).length,
      said: warnings.join()
    }
  }
  const objects = 'workload.objects: 1\nwarmup:'
  const [short, none] = [fit(CRAWLED, `${objects} 50 s`), fit(CRAWLED, `${objects} 0`)]
  assert.deepEqual([short.first, none.first], [6, 1])
  assert.match(short.said, /the 6 that are online after 50 s.*Only 6 .* warmup: 190 s/)
  assert.match(none.said, /20 nodes\. Only 1 /)
  assert.match(short.said, /churn\.fill: no/)
  const kept = fit(CRAWLED, `${objects} 50 s\nchurn.fill: no`)
  assert.deepEqual(kept, { sessions: readTrace(path), first: 1, said: '' })
  const quick = fit('a,0,\nb,1,\nc,36,inf', `${objects} 0`)
  assert.deepEqual([quick.first, fit('a,0,\nb,1,\nc,37,inf', `${objects} 0`).first], [3, 1])
  assert.match(quick.said, /the 3 that are online after 36 s are online from the start\.$/)
  const { first, said } = fit(CRAWLED, 'warmup: 1 h')
  assert.deepEqual([first, said], [1, ''])
  assert.equal(fit('a,0,inf\nb,0,\nc,5,', `${objects} 1 h`).said, '')
  const { sessions } = fit('a,0,1\na,2,9\na,20,\nb,1,2\nc,3,\nd,4,', `${objects} 1 h`)
  assert.deepEqual(
    sessions.map((all) => all.map(({ from }) => from)),
    [[0, 20_000], [1_000], [0], [0]]
  )
  const brief = Array.from({ length: 10 }, (_, at) => `${at},0,60`).join('\n')
  assert.match(
    fit(brief, '').said,
    /^The trace .* ends after 60 s, but the run lasts 60 min\. Nobody[^.]*\.$/
  )
})

it('gives valid sessions for a damaged file, or an error with its name', async (t) => {
  const read = reader(t, readTrace)
  const noise = fc.string({ unit: fc.constantFrom(...'019,;:-./ \n"#e('), maxLength: 4 })
  const property = fc.property(
    fc.constantFrom(...FORMS),
    fc.nat(),
    fc.nat(9),
    noise,
    (form, place, cut, added) => {
      const at = place % form.length
      let nodes: ReturnType<typeof read>
      try {
        nodes = read(form.slice(0, at) + added + form.slice(at + cut))
      } catch (error) {
        return error instanceof RangeError && error.message.includes('data.csv')
      }
      return nodes.every((all) =>
        all.every(({ from, to }, index) => to > from && from >= (all[index - 1]?.to ?? 0))
      )
    }
  )
  await fc.assert(property, { seed: 1, numRuns: 500 })
})
