// Churn traces, as crawlers, pandas, R and spreadsheets save them.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { it, type TestContext } from 'node:test'
import * as fc from 'fast-check'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { readExperiment } from '../src/experiment/read.ts'
import { runExperiment } from '../src/library.ts'
import { readDate } from '../src/overlay/dates.ts'
import { readMatrix } from '../src/overlay/matrix.ts'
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
  'a 0 Infinity\nb 1800 5400',
  'a 0\nb 1800 5400',
  'who,x,y\na,0,\nb,1800,5400',
  'node,start_ms,end_ms\na,0,NaN\nb,1800000,5400000',
  'node start (min) end (min)\na 0 inf\nb 30 90',
  'node,from (min since start),to (min since start)\na,0,\nb,30,90',
  'Sessions in hours\nnode;start;end\na;0;\nb;0,5;1,5\nTotal;0,5;1,5',
  '# node start_min duration_h\n1 0 inf\n2 30 1',
  'node,start,duration\na,0,\nb,1800,3600',
  'node,start,end,duration\na,0,,99\nb,1800,5400,3600',
  'leftAt,agent,peerId,joinedAt\n,x,a,0\n5400,x,b,1800',
  'name,t0,t1,host,first_ip\na,0,,x,::1\nb,1800,5400,x,::1',
  'a,0 days 00:00:00,NaT\nb,0 days 00:30:00,0 days 01:00:00\nb,0 days 00:40:00,0 days 01:30:00',
  'start,end\n0,\n1800,5400',
  ',node,start,end\n0,a,0.0,\n1,b,1800.0,5400.0\n2,Total,1800.0,5400.0',
  ',start,end\na,0,\nb,1800,3000\nb,2000,5400\nc,7,7',
  ',0,1,2\n0,a,0,\n1,b,1800,5400',
  '"node" "start" "end"\n"1" "a" 0 NA\n"2" "b" 1800 5400',
  'ip,start_h,end_h\n192.168.100.200,0,\n192.168.100.201,0.500,1.500',
  'node,start,end\na,0:00:00,\nb,30 min,1:30:00',
  'node,start,end\na,1700000000,\nb,1700001800,1700005400',
  'node,start,end\na,1700000000000,\nb,1700001800000,1700005400000',
  'a,2024-03-31T00:00:00Z,\nb,2024-03-31T01:30:00+01:00,2024-03-31T03:30:00.000+02:00',
  'node,first_seen,uptime\na,2024-03-01,NaT\nb,2024-03-01 00:30:00,0 days 01:00:00',
  '\uFEFFNode;Start;End\r\na;01.02.2024 23:00;\r\nb;01.02.2024 23:30;02.02.2024 00:30\r\n',
  'node,start,end\na,1/12/24 11:00 PM,\nb,1/12/24 11:30 PM,1/13/24 12:30 AM',
  'node,start,end\na,12/01/2024 23:00,\nb,12/01/2024 23:30,13/01/2024 00:30',
  'node,start,end\na,31-Mar-24 23:00,\nb,31 MAR 2024 23:30,"April 1, 2024 12:30 AM"',
  'a,2024-03-01T00:00:00Z,0001-01-01T00:00:00Z\nb,2024-03-01T00:30:00Z,2024-03-01T01:30:00Z',
  'node,start,end,isUp\na,0,900,True\nb,1800,5400,False',
  'node,start,duration,censored\na,0,0,1\nb,1800,3600,0',
  'node,open,close\na,0,\nb,1800,5400\nc,1,1',
  ',seen,seen\n,min,max\npeer,,\na,0,\nb,1800,5400',
  ',end,start\n,max,min\npeer,,\na,,0\nb,5400,1800',
  'host,joined,END,Start,Node\nx,7,,0,a\nx,7,5400,1800,b',
  'NODE,STARTMS,ENDMS,ISUP\na,0,900,TRUE\nb,1800000,5400000,FALSE',
  'node,start,end,transports\na,0,,tcp;quic\nb,1800,5400,tcp;ws',
  'Sessions, in hours, of May\na;0,0;-1,0\nb;0,5;1,5',
  'node;start_h;end_h;version\na;0;;0.18\nb;0,5;1,5;0.20',
  'node;start;end;share\na;0;;0,5\nb;1.800;5.400;0,25',
  'node,start_ms,end_ms\na,0,\nb,"18,00,000","54,00,000"',
  '"sep=;"\na;2024-Mar-13;\nb;13. 3. 2024 0:30;Mar. 13, 2024 1:30\n"# seen from north; south";;',
  '# a remark,"\na,0,,"5\nb,1800,5400,x',
  'end,node,start,duration\ncrash,a,0,\ncrash,b,1800,3600',
  'node,min,max\na,0,\nb,1800,5400',
  `id,peer_id,first_successful_visit,last_successful_visit,first_failed_visit,state,uptime
1,7,2024-03-01 00:00:00.25+00,2024-03-01 02:00:00+00,,open,"[""2024-03-01"",)"
2,8,2024-03-01 00:30:00.25+00,2024-03-01 01:30:00.25+00,2024-03-01 01:40:00+00,closed,`
]

it('reads the same sessions from every form', (t) => {
  const read = reader(t, readTrace)
  for (const text of FORMS) assert.deepEqual(read(text), SESSIONS, text)
})

it('refuses what it would have to guess, and names the cause', (t) => {
  const read = reader(t, readTrace)
  for (const [text, cause] of [
    ['a,1/2/2024,1/3/2024', /the day or the month/],
    ['a,2024-02-30,2024-03-05', /:1: .*'2024-02-30' is not a time/],
    ['a 2024-03-01 10:00:00 2024-03-01 11:00:00', /mixes dates/],
    [
      'node,start date,start time,end date,end time\na,2024-03-01,10:00:00,2024-03-02,11:00:00',
      /which of the columns/
    ],
    ['node,start,start time,end\na,2024-03-01,10:00:00,2024-03-02', /which of the columns/],
    ['node,duration\na,5', /which of the columns/],
    ['node,duration,end\na,5,20', /which of the columns/],
    ['node,time,event\na,5,join', /'join' is not a time/],
    ['a,0,9\n,5,20', /names no node/],
    ['a,1.71033E+12,\nb,1.71033E+12,1.71034E+12', /rounded Unix times/],
    ['node,start,end', /has no sessions/]
  ] as const)
    assert.throws(() => read(text), cause, text)
})

function warningsOf(t: TestContext) {
  return reader(t, (path) => {
    const warnings: string[] = []
    return { sessions: readTrace(path, (text) => warnings.push(text)), warnings }
  })
}

it('warns if a comment or an unknown column changes how the first three are read', (t) => {
  const read = warningsOf(t)
  for (const [text, reading] of [
    ['# recorded in days 3 to 5\na,0,300', /column 2 \(in days\).*, and not as .*column 2 \(in seconds\)/],
    [
      'node,up,down,prefix_length\na,0,300,24',
      /its duration in column 4 .*, and not as .*its end in column 3/
    ],
    ['node,up,path_length\na,10,300', /its duration in column 3/],
    ['node,start,end # sampled every 5 min\na,0,300', /its end in column 3 \(in minutes\)/],
    ['node,start,end (sampled every 5 min)\na,0,300', /its end in column 3 \(in minutes\)/],
    ['n,u,d\na,0,300', /its end in column 3 \(in days\)/],
    ['# who, when they join, for which length\na,10,300', /its duration in column 3/],
    ['node,start,end,status\na,0,300,open', /no end if 'status' says so/],
    ['node,start,end,open\na,0,300,1', /no end if 'open' says so/],
    ['who,start,end,node\na,0,300,x\nb,0,300,x', /a node in column 4/]
  ] as const)
    assert.match(read(text).warnings.join(), reading, text)
})

it('does not warn of known names, nor of what changes nothing', (t) => {
  const read = warningsOf(t)
  for (const text of [
    '# recorded early, in seconds\nnode,up,down,prefix\na,0,300,24',
    'node,start_ms,end_ms\na,0,300',
    'start,end,peer\n0,300,a\n400,500,a',
    'peer_id,first_seen,duration (min),agent,censored\na,5,300,x,1\nb,5,300,x,0',
    'node,start,end,isUp\na,0,300,true',
    ',node,start,end\n0,1,2,300'
  ])
    assert.deepEqual(read(text).warnings, [], text)
})

it('reads the first three columns, with a warning, if only the rest is unclear', (t) => {
  const read = warningsOf(t)
  for (const text of [
    '# in seconds, in hours 3 to 5\na,0,300',
    'node,up,down,path_length\na,0,300,1\na,0,300,x'
  ]) {
    const { sessions, warnings } = read(text)
    assert.deepEqual(sessions, [[{ from: 0, to: 300_000 }]])
    assert.match(
      warnings.join(),
      /without its comments and further columns: .*(several units|'x' is not a time)/
    )
  }
})

it('the warning is among those of the experiment, for both simulators', async (t) => {
  const folder = temporaryFolder(t)
  const trace = join(folder, 'sessions.csv')
  writeFileSync(trace, '# in days 3 to 5\na,0,9\nb,0,9\nc,0,9')
  for (const [name, workload] of Object.entries({ overlay: { lookups: 3 }, nodes: { objects: 1 } })) {
    const experiment = { duration: '10 s', seeds: 1, churn: { trace }, workload }
    const { warnings } = await runExperiment(experiment, { out: join(folder, name), threads: 1 })
    assert.ok(
      warnings.some(({ text }) => text.includes('sessions.csv is read as')),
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
  const { sessions, warnings } = warningsOf(t)(`node,start,end,state,seconds,start_known\n${rows.join('\n')}`)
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
    joined: '0.5',
    status: 'open',
    censored: '1',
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
      const saved = (cell: string) => (/[",\n]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell)
      const text = [0, ...rows]
        .map((row) => columns.map((cells) => saved(cells[row])).join(delimiter))
        .join('\r\n')
      const { sessions, warnings } = read(isUpperCase ? text.toUpperCase().replace('TRUE', 'WAHR') : text)
      const spans = sessions.map((all) => all.map(({ from, to }) => `${from / 60_000}-${to / 60_000}`).join())
      assert.deepEqual([spans.sort(), warnings], [['0-1,7-Infinity', '0-8'], []], text)
    }
  )
  await fc.assert(property, { seed: 1, numRuns: 200 })
})

it('warns if a crawl’s sessions lack a column that tells a pause from a departure', (t) => {
  const read = warningsOf(t)
  assert.match(read('node,start,end,state\na,0,1,lost').warnings.join(), /lacks the column start_known/)
  assert.match(read('node,start,end,start_known\na,0,1,false').warnings.join(), /lacks the column state/)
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
  for (const text of ['a,0,9\n# b,0,9', 'note,node,start,end\nx,a,0,9\n# a remark\n# see,rows,2,and 3'])
    assert.deepEqual(read(text), { sessions, warnings: [] }, text)
})

it('warns of rounded Unix times in any notation, even if only one is rounded', (t) => {
  const read = warningsOf(t)
  for (const text of ['a,1.80144E+9,inf', 'a;1,801441e+12;inf', 'a,1801430001,1.80144E+09'])
    assert.match(read(text).warnings.join(), /rounded Unix times, such as 1.80144/, text)
  assert.throws(() => read('a,1.80144E+9,1.80144E+9'), /rounded Unix times/)
  for (const text of ['a,1e3,1e9', 'a,1.801440001e+09,inf', 'node,start,duration\na,1801440001,1e3'])
    assert.deepEqual(read(text).warnings, [], text)
})

it('has the same sessions after sorting, with the nodes in the order of their first rows', (t) => {
  const read = reader(t, readTrace)
  assert.deepEqual(read('b,7,8\na,0,9\nb,1,2'), read('a,0,9\nb,1,2\nb,7,8').reverse())
})

/** A crawler sees 20 nodes, ten seconds apart. */
const CRAWLED = `peer,first_seen,last_seen\n${Array.from({ length: 20 }, (_, at) => `${at},${10 * at},`).join('\n')}`

it('stores the objects of a crawler’s trace in the whole network, in both simulators', async (t) => {
  const folder = temporaryFolder(t)
  const trace = join(folder, 'sessions.csv')
  writeFileSync(trace, CRAWLED)
  const experiment = {
    ...{ warmup: '200 s', duration: '5 s', seeds: 1, churn: { trace }, upkeep: '1 min', overlay: { k: 4 } },
    ...{
      workload: { objects: 30, lookups: 50 },
      measure: ['stored.max'],
      sweep: { depth: ['overlay', 'nodes'] }
    }
  }
  const { variants, warnings } = await runExperiment(experiment, { out: join(folder, 'out'), threads: 1 })
  assert.deepEqual(
    variants.map(({ estimate }) => [estimate('success')?.mean, estimate('stored.max')!.mean < 25]),
    [
      [1, true],
      [1, true]
    ]
  )
  assert.match(warnings.map(({ text }) => text).join(), /begins with 1 of its usual 20 nodes\. So that/)
})

it('changes only the warm-up of a trace that begins too small, and says if that is too short', (t) => {
  const path = join(temporaryFolder(t), 'data.csv')
  const fit = (trace: string, fields: string) => {
    writeFileSync(path, trace)
    const warnings: string[] = []
    const { settings } = readExperiment(`duration: 1 h\n${fields}`, '/one.yaml').runs[0]!
    const sessions = sessionsFor(path, settings, (text) => warnings.push(text))
    return { sessions, first: sessions.filter(([one]) => one?.from === 0).length, said: warnings.join() }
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

it('reads units and totals of round trips in the same way', (t) => {
  const read = reader(t, readMatrix)
  for (const text of [
    'from,to,rtt_ns\na,b,40000000\nTotal,,40000000',
    'from,to,rtt_min\na,b,40',
    ',a,b,Total\na,0,40,40\nb,40,0,40\nTotal,40,40,80'
  ])
    assert.deepEqual(read(text), read('a,b,40'), text)
})

it('reads any date that JavaScript writes', async () => {
  const isRead = (ms: number) => Math.round(readDate(new Date(ms).toISOString(), 'month')) === ms
  await fc.assert(fc.property(fc.integer({ min: 0, max: 4e12 }), isRead), { seed: 1 })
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

it('reads a damaged date that still has a meaning, and warns of it', (t) => {
  const warnings: string[] = []
  const read = reader(t, (path) => readTrace(path, (text) => warnings.push(text)))
  const ends = [
    '2004-03-13 01:00:75',
    '13 Marhc 2004 01:01:15',
    '13.3.4 01:01:15',
    '0004-03-13 01:01:15',
    '2004-03-13 13:01:15 AM',
    '2004-03-14T03:11:15+25:70'
  ]
  for (const end of ends) {
    assert.deepEqual(read(`node,start,end\na,2004-03-13 01:00,${end}`), [[{ from: 0, to: 75_000 }]], end)
    assert.match(warnings.splice(0).join(), /damaged dates.* 2004-03-13T01:01:15/)
  }
  read('node,start,end\na,2004-03-13 01:00,0001-01-01 00:00')
  assert.deepEqual(warnings, [])
})

it('skips the rows of a trace or a matrix that a failed formula has destroyed', (t) => {
  for (const row of ['#REF!,#REF!,#REF!', '#NAME?,1,2']) {
    const warnings: string[] = []
    const read = reader(t, (path) => readTrace(path, (text) => warnings.push(text)))
    assert.deepEqual(read(`node,start,end\na,0,\n${row}\nb,1800,5400`), SESSIONS)
    assert.match(warnings.join(), /spreadsheet error .*line 3/)
    assert.equal(reader(t, readMatrix)(`from,to,rtt\na,b,3\na,c,4\nb,c,5\n${row}`).size, 3)
  }
})

it('also skips a destroyed row that is quoted, or follows an empty column', (t) => {
  for (const text of [
    'node,start,end\na,0,\n"#REF!",1,2\nb,1800,5400',
    'node,start,end\na,0,\n"#REF!","#REF!","#REF!"\nb,1800,5400',
    ',node,start,end\n,a,0,\n,#REF!,1,2\n,b,1800,5400'
  ]) {
    const warnings: string[] = []
    const read = reader(t, (path) => readTrace(path, (warning) => warnings.push(warning)))
    assert.deepEqual(read(text), SESSIONS)
    assert.match(warnings.join(), /spreadsheet error .*line 3/)
  }
  assert.throws(() => reader(t, readTrace)('"#REF!",1,2'), /has no sessions/)
})

it('ignores ditto marks and stray numbers in a column of notes', (t) => {
  assert.deepEqual(reader(t, readTrace)('node,start,end,note\na,0,,"\nb,1800,5400,"'), SESSIONS)
  assert.equal(reader(t, readMatrix)('from;to;rtt;note\na;b;3,5;+1.5\na;c;4;.5\nb;c;5;').rtt[1], 3.5)
})

it('ignores ditto marks in any column, but keeps a note of several lines in one cell', (t) => {
  for (const text of [
    'note,node,start,end\n",a,0,\n",b,1800,5400',
    'node;note;start;end\na;";0;\nb;";1800;5400',
    'node,start,end,note,site\na,0,,",x\nb,1800,5400,",y',
    'node,start,end,site,os\na,0,,",bsd\nb,1800,5400,south,"',
    'node,start,end,site,os\na,0,,north,"\nb,1800,5400,",bsd',
    'node,note,start,end\na,"\nseen 2 times, slow, lost\n",0,\nb,,1800,5400',
    'node,note,start,end\na,"; seen 2 times,\nthen lost",0,\nb,,1800,5400'
  ])
    assert.deepEqual(reader(t, readTrace)(text), SESSIONS, text)
})

it('keeps the delimiters in a quoted note whose other quotes are not those of CSV', (t) => {
  for (const note of ['"slow, said \\"busy\\" twice"', '"x, y" he said'])
    assert.deepEqual(reader(t, readTrace)(`node,note,start,end\na,${note},0,\nb,,1800,5400`), SESSIONS, note)
})

it('skips the hints of the delimiter in joined files, but no row that only begins like one', (t) => {
  assert.deepEqual(reader(t, readTrace)('sep=,\nnode,start,end\na,0,\nsep=,\nsep=b,1800,5400'), SESSIONS)
})
