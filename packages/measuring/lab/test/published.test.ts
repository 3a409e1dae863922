// Tests data files in published formats, also gzipped. They give the same data as the lab's own
// tables, or a message that names the cause.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'node:test'
import { gzipSync } from 'node:zlib'
import * as fc from 'fast-check'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { runExperiment } from '../src/library.ts'
import { readMatrix } from '../src/overlay/matrix.ts'
import { readTrace } from '../src/overlay/trace.ts'

type TraceFormat = NonNullable<Parameters<typeof readTrace>[3]>
type MatrixFormat = NonNullable<Parameters<typeof readMatrix>[2]>

function readers(t: TestContext) {
  const path = join(temporaryFolder(t), 'data')
  const warnings: string[] = []
  const warn = (text: string) => warnings.push(text)
  return {
    warnings,
    /** Each node's sessions in seconds, such as `0-5,7-9`. */
    trace: (format: TraceFormat, content: string | Buffer) => {
      writeFileSync(path, content)
      const nodes = readTrace(path, warn, undefined, format)
      return nodes.map((own) => own.map(({ from, to }) => `${from / 1_000}-${to / 1_000}`).join())
    },
    matrix: (format: MatrixFormat, content: string | Buffer) => {
      writeFileSync(path, content)
      return [...readMatrix(path, { warn }, format).rtt]
    }
  }
}

const FTA_HEADER =
  'event_id component_id node_id platform_id node_name event_type event_start_time event_stop_time event_end_reason'

function ftaRow(
  node: number,
  type: number,
  from: number,
  to: number | string,
  component = 0
): string {
  return [0, component, node, 3, `host ${node}`, type, from, to, 'NULL']
    .map((cell) => `  ${cell}`)
    .join('\t')
}

/** For each node, the times at which it comes and leaves in turn. */
type Times = readonly (readonly number[])[]

const WRITERS: Readonly<Record<TraceFormat, (nodes: Times) => string[]>> = {
  table: (nodes) =>
    nodes.flatMap((own, node) =>
      own.flatMap((time, at) => (at % 2 ? `${node},${own[at - 1]},${time}` : []))
    ),
  avt: (nodes) => nodes.map((own, node) => `n${node}\t${own.length / 2}\t ${own.join('  ')} `),
  evt: (nodes) =>
    nodes.flatMap((own, node) =>
      own.map((time, at) => `${time.toFixed(6)} n${node} ${at % 2 ? 'down by a crash' : 'up'}`)
    ),
  fta: (nodes) =>
    nodes.flatMap((own, node) =>
      own.slice(1).map((time, at) => ftaRow(node, 1 - (at % 2), own[at]!, time))
    )
}

const shuffled = <T>(all: T[]) => fc.shuffledSubarray(all, { minLength: all.length })

/** The ways in which a file is saved. */
const savings = fc
  .tuple(
    fc.constantFrom('', '\ufeff', '# in 2005\n\n'),
    fc.constantFrom('\n', '\r\n', '\r', ' \n\n'),
    fc.boolean()
  )
  .map(([head, end, isGzipped]) => (lines: readonly string[]) => {
    const text = head + lines.join(end) + end
    return isGzipped ? gzipSync(text) : text
  })

test('any trace has the same sessions in every format, order and way of saving', async (t) => {
  const { trace, warnings } = readers(t)
  const own = fc
    .uniqueArray(fc.nat(9_999), { minLength: 2, maxLength: 12 })
    .map((all) => all.slice(all.length % 2).sort((a, b) => a - b))
  const files = fc
    .tuple(fc.array(own, { minLength: 1, maxLength: 5 }), fc.constantFrom(0, 1_100_000_000))
    .map(([nodes, zero]) => nodes.map((times) => times.map((time) => zero + time / 2)))
    .chain((nodes) =>
      fc
        .constantFrom('avt', 'evt', 'fta')
        .chain((format) =>
          shuffled(WRITERS[format](nodes)).map((lines) => ({ nodes, format, lines }))
        )
    )
  const property = fc.property(files, savings, ({ nodes, format, lines }, saved) => {
    assert.deepEqual(
      trace(format, saved(lines)).sort(),
      trace('table', WRITERS.table(nodes).join('\n')).sort()
    )
    // No other format takes the file, and each names the right one.
    for (const other of Object.keys(WRITERS) as TraceFormat[])
      if (other !== format)
        assert.throws(
          () => trace(other, saved(lines)),
          new RegExp(`It looks like churn.format: ${format}$`)
        )
  })
  await fc.assert(property, { seed: 1, numRuns: 100 })
  assert.deepEqual(warnings, [])
})

test('what the formats have besides plain sessions', (t) => {
  const { trace, warnings } = readers(t)
  assert.deepEqual(trace('avt', 'never 0\na 1 5 9\na 2 0 1. 8 1.2e1'), ['0-1,5-12'])
  assert.deepEqual(trace('evt', '0 a DOWN\n0 b up\n4 a Up\n5 b down\n5 b up'), [
    '4-Infinity',
    '0-5,5-Infinity'
  ])
  const rows = [
    ftaRow(1, 1, 0, 5),
    ftaRow(1, 1, 5, 9),
    ftaRow(1, 0, 6, 7),
    ftaRow(1, 1, 20, 'NULL')
  ]
  const sessions = ['0-6,7-9,20-Infinity']
  for (const header of [
    FTA_HEADER,
    `# ${FTA_HEADER}`,
    FTA_HEADER.toUpperCase().replace('STOP', 'END')
  ])
    assert.deepEqual(trace('fta', [header, ...rows].join('\n')), sessions)
  const cells = [
    FTA_HEADER.split(' '),
    ...rows.map((row) => row.split('\t').map((cell) => cell.trim()))
  ]
  const forms = [
    cells.map((row) => row.toReversed().map((cell) => `"${cell}"`)).map((row) => row.join(';')),
    cells.map((row) => row.join(',')),
    cells.map((row, at) => (at === 0 ? '# ' : '') + row.toReversed().join('\t')),
    ['# node_id is a number', ...rows],
    cells.map((row) => row.join('  ').replace('host ', 'h')),
    rows.map((row) => row.replace(/NULL$/, '')),
    rows.map((row) => row.replace('host 1', '')),
    rows.map((row) => row.replaceAll('\t', '\t \t'))
  ]
  for (const lines of forms) assert.deepEqual(trace('fta', lines.join('\n')), sessions, lines[0])
  assert.deepEqual(warnings, [])
  const parts = [ftaRow(1, 1, 0, 5), ftaRow(1, 1, 0, 9, 1), ftaRow(2, 0, 0, 9)]
  assert.deepEqual(trace('fta', parts.join('\n')), ['0-5', '0-9'])
  assert.match(warnings.join(), /2 machines have 3 components.*1 of the 3 nodes are left out/)
})

test('a damaged trace is refused with its line and the cause', (t) => {
  const { trace } = readers(t)
  for (const [format, text, cause] of [
    ['avt', 'a 1 0 5\nb 2 0 5 7', /data:2: the line states 2 sessions, but has 3 times/],
    ['avt', 'a 1 0 5 7 9', /states 1 session, but has 4 times; each needs a start and an end$/],
    ['avt', 'a,1,0,5', /:1: 'a,1,0,5' is not a node, .* with spaces between them/],
    ['avt', 'Skype in 2005\na 1 0 5', /:1: .* a comment begins with #/],
    ['avt', 'a 1 5 0', /the period from 5 ends before it starts/],
    ['avt', 'a 1 0 1,5', /'1,5' is no number of seconds/],
    ['avt', 'a 1 0 1700000000000', /too large for a number of seconds/],
    ['avt', 'a 1 1.1E+09 1.2E+09', /is a rounded Unix time/],
    ['avt', '# nothing', /no session has a length/],
    ['avt', `a 1 0 5${' '.repeat(4_000_000)}`, /:1: the line has more than 4000000 characters/],
    ['evt', '0 a up\n1 a up', /:2: 'a' comes up while it is up/],
    ['evt', '0 a up\n1 b down', /:2: 'b' goes down while it is not up/],
    ['evt', 'a 0 up', /'a' is no number of seconds/],
    ['evt', '0 a join', /is not a time, a node, and up or down/],
    ['fta', ftaRow(1, 2, 0, 5), /the event_type '2' is neither/],
    ['fta', ftaRow(1, 1, 5, 0), /ends before it starts/],
    ['fta', ftaRow(Number.NaN, 1, 0, 5), /the node_id 'NaN' is no number/],
    ['fta', 'node_id platform_id node_name', /the columns are not those of event_trace.tab/],
    ['fta', '0 0 1 3 a 1 0 5', /is not a row of event_trace.tab, with 9 cells/],
    [
      'table',
      `${FTA_HEADER}\n${ftaRow(1, 1, 0, 5).replace('host ', '')}`,
      /It looks like churn.format: fta$/
    ]
  ] as const)
    assert.throws(() => trace(format, text), cause, text.slice(0, 50))
})

test('any round trips are the same in every format and way of saving', async (t) => {
  const { matrix } = readers(t)
  const hosts = [0, 1, 2, 3]
  const pairs = hosts.flatMap((from) => hosts.slice(from + 1).map((to) => [from, to] as const))
  const trips = fc.array(fc.integer({ min: -20, max: 500 }), { minLength: 6, maxLength: 6 })
  const property = fc.property(trips, savings, (drawn, saved) => {
    const msOf = (a: number, b: number) =>
      a + b === 1
        ? 80
        : (drawn[pairs.findIndex((pair) => pair.join() === [a, b].sort().join())] ?? 0)
    const square = (cell: (ms: number) => number) =>
      hosts.map((from) => hosts.map((to) => `${cell(msOf(from, to))} `).join(''))
    const topology = (perMs: number) => [
      ...['topology E2EGraph 4', 'failure_model NullFailureModel', ''],
      ...hosts.map((host) => `node ${host + 1}`),
      ...pairs.map(([from, to]) => `${from + 1},${to + 1} ${(perMs * msOf(from, to)) / 2}`)
    ]
    const wanted = matrix('table', square((ms) => Math.max(-1, ms)).join('\n'))
    assert.deepEqual(matrix('king', saved(square((ms) => 1_000 * ms))), wanted)
    assert.deepEqual(
      matrix('king', saved(pairs.map(([a, b]) => `${a}\t${b}\t${1_000 * msOf(a, b)}`))),
      wanted
    )
    assert.deepEqual(matrix('mking', saved(topology(1))), wanted)
    assert.deepEqual(matrix('uking', saved(topology(1_000))), wanted)
  })
  await fc.assert(property, { seed: 1, numRuns: 50 })
})

test('damaged round trips, or those of another format, are refused with the cause', (t) => {
  const { matrix } = readers(t)
  const nodes = 'topology E2EGraph 2\nnode 1\nnode 2\n'
  for (const [format, text, cause] of [
    ['table', '0 700000\n700000 0', /if these are microseconds, write latency.format: king$/],
    ['king', '0 7e9\n7e9 0', /is no round trip from 0 to 10 min$/],
    ['king', `${nodes}1,2 40`, /It looks like a topology of p2psim: write latency.format: mking/],
    ['king', '10.0.0.1 --> 10.0.0.2 1 9000 4000', /the raw measurements of King/],
    ['mking', '0 40\n40 0', /no lines such as node 1 .* write latency.format: king$/],
    ['mking', `${nodes}1,3 40`, /:4: '1,3 40' has a host that no line/],
    ['mking', `${nodes}1,2 40\n1,2 50`, /:5: .* repeats a pair$/],
    ['mking', `${nodes}1,2 40\nnode 3`, /:5: .* is no pair with its delay/],
    ['mking', `${nodes}1,2 300001`, /has no round trip from 0 to 10 min/],
    ['mking', 'topology Euclidean\n1 20,30', /:1: .* is no topology E2EGraph/],
    [
      'mking',
      Array.from({ length: 10_001 }, (_, at) => `node ${at}`).join('\n'),
      /:10001: .* allowed are 10000/
    ]
  ] as const)
    assert.throws(() => matrix(format, text), cause, text.slice(0, 50))
})

test('a gzip bomb, a cut gzip file and a tar archive are refused', (t) => {
  const { trace } = readers(t)
  const megabyte = gzipSync(`${' '.repeat(2 ** 20 - 9)}a 1 0 5\n\n`)
  const joined = (count: number) => Buffer.concat(Array(count).fill(megabyte))
  assert.deepEqual(trace('avt', joined(8)), ['0-5'])
  for (const count of [9, 200])
    assert.throws(
      () => trace('avt', joined(count)),
      /data unpacks to more than 100 times its size; .* gunzip/
    )
  assert.throws(
    () => trace('avt', megabyte.subarray(0, -9)),
    /data is a damaged or incomplete gzip file/
  )
  const tar = Buffer.alloc(512).fill('ustar', 257, 262)
  assert.throws(() => trace('fta', gzipSync(tar)), /data is a tar archive; unpack it/)
})

test('both simulators give a gzipped, published file the results of the plain table', async (t) => {
  const folder = temporaryFolder(t)
  const file = (name: string, content: string | Buffer) => {
    writeFileSync(join(folder, name), content)
    return join(folder, name)
  }
  const nodes = Array.from({ length: 6 }, (_, node) => [0, 3 + node, 9, 99])
  const variants = {
    plain: {
      churn: { trace: file('plain.csv', WRITERS.table(nodes).join('\n')) },
      latency: { file: file('trips', '0 40\n40 0') }
    },
    published: {
      churn: {
        trace: file('hosts.avt.gz', gzipSync(WRITERS.avt(nodes).join('\n'))),
        format: 'avt'
      },
      latency: { file: file('matrix.gz', gzipSync('0 40000\n40000 0')), format: 'king' }
    }
  } as const
  const experiment = {
    ...{
      duration: '5 s',
      seeds: 1,
      latency: { model: 'matrix' },
      workload: { objects: 1, lookups: 9 }
    },
    ...{ variants, sweep: { depth: ['overlay', 'nodes'] } }
  } as const
  const results = await runExperiment(experiment, { out: join(folder, 'out'), threads: 1 })
  const figures = results.variants.map(({ estimate }) =>
    ['success', 'bytes.mean', 'latency.mean'].map(estimate)
  )
  assert.deepEqual(figures.slice(2), figures.slice(0, 2))
})
