// Tests the reader of measured round trips. Each form in which spreadsheets, pandas and R save them
// gives the same matrix, or a message that names the cause.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'node:test'
import * as fc from 'fast-check'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { readMatrix } from '../src/overlay/matrix.ts'

function reader(t: TestContext) {
  const file = join(temporaryFolder(t), 'trips')
  return (content: string | Buffer): number[] => {
    writeFileSync(file, content)
    return [...readMatrix(file).rtt]
  }
}

const MATRIX = '0,40.5,1200\n40.5,0,95\n1200,95,0\n'
const PAIRS = 'a,b,40.5\na,c,1200\nb,c,95\n'

test('the forms in which people save round trips give the same matrix', (t) => {
  const read = reader(t)
  const forms = {
    'bare numbers': MATRIX,
    'three pairs': PAIRS,
    'three pairs of numbered hosts': '0 1 40.5\n0 2 1200\n1 2 95\n',
    'pairs with a header and an empty row': `from,to,rtt\n${PAIRS},,\n`,
    'pairs with the index of pandas': ',from,to,rtt\n0,a,b,40.5\n1,a,c,1200.0\n2,b,c,95.0\n',
    'pairs with more columns, in seconds':
      'RTT (s),date,src,dst\n0.0405,x,a,b\n1.2,x,a,c\n0.095,x,b,c\n',
    'a unit amid the corner':
      'rtt (s) from/to,a,b,c\na,0,0.0405,1.2\nb,0.0405,0,0.095\nc,1.2,0.095,0\n',
    'a unit in the corner': 'rtt (s),a,b,c\na,0,0.0405,1.2\nb,0.0405,0,0.095\nc,1.2,0.095,0\n',
    'a unit in camel case': 'src,dst,rttSeconds\na,b,0.0405\na,c,1.2\nb,c,0.095\n',
    'a title that names no unit': `Ping of host(s) in US cities every 5 seconds\n${MATRIX}`,
    'pairs that were measured twice': `${PAIRS}b,c,90\nb,c,100\nb,c,NaN\n`,
    'pairs in any spelling and order': 'rtt,to,from\n40.5,B,a\n1200,c,A.\n95,c,b\n',
    'units in the cells': 'a,b,40.5 ms\na,c,1.2 s\nb,c,95ms\n',
    'names on both sides': ',a,b,c\na,0,40.5,1200\nb,40.5,0,95\nc,1200,95,0\n',
    'names, and rows in another order': 'host,a,b,c\nc,1200,95,0\na,0,40.5,1200\nb,40.5,0,95\n',
    'names with commas': ',"Bonn, DE",b,c\n"Bonn, DE",0,40.5,1200\nb,40.5,0,95\nc,1200,95,0\n',
    'names that are numbers': ',701,13,8\n701,0,40.5,1200\n13,40.5,0,95\n8,1200,95,0\n',
    'names above': `a,b,c\n${MATRIX}`,
    'names beside': 'a,0,40.5,1200\nb,40.5,0,95\nc,1200,95,0\n',
    'the numbers of pandas': ',0,1,2\n0,0,40.5,1200\n1,40.5,0,95\n2,1200,95,0\n',
    'a table of R': '"a" "b" "c"\n"a" NA 40.5 1200\n"b" 40.5 NA 95\n"c" 1200 95 NA\n',
    'other names for the hosts of pairs': `here,there,rtt_ms\n${PAIRS}`,
    'half a matrix with names': ',a,b,c\na,,,\nb,40.5,,\nc,1200,95,\n',
    'an empty diagonal': ',40.5,1200\n40.5,,95\n1200,95,\n',
    'accents in either form': 'ö,b,40.5\no\u0308,c,1200\nb,c,95\n',
    'half a matrix': '0,,\n40.5,0,\n1200,95,0\n',
    'semicolons and decimal commas': 'sep=;\n0;40,5;1.200\n40,5;0;95\n1.200;95;0\n',
    'spaces and decimal commas': '0 40,5 1200\n40,5 0 95\n1200 95 0\n',
    'thousands separators': '0,40.5,"1,200"\n40.5,0,95\n"1,200",95,0\n',
    'a title and margins': ',,,,\nRound trips,,,,\n,0,40.5,1200,\n,40.5,0,95,\n,1200,95,0,\n'
  }
  for (const [name, content] of Object.entries(forms))
    assert.deepEqual(read(content), [40.5, 40.5, 1200, 40.5, 40.5, 95, 1200, 95, 95], name)
})

test('a symmetric table of three rows is a matrix, whatever its diagonal', (t) => {
  const read = reader(t)
  assert.deepEqual(read('1,40,90\n40,1,70\n90,70,1'), [1, 40, 90, 40, 1, 70, 90, 70, 1])
})

test('a file that can be read in two ways, or in none, is refused with the cause', (t) => {
  const read = reader(t)
  const refused = [
    ['0;1,200\n1,200;0\n', /:1: '1,200' in column 2 may have decimals or a thousands separator/],
    ['0;40,5\n40.5;0\n', /:2: '40.5' .* a decimal point, but its column has a decimal comma/],
    [',,,,\n1,,,,\n2,3,,,\n4,5,6,,\n7,8,9,10,\n', /half a matrix/],
    [`${PAIRS}d,,1335.5\n`, /:4: '' in column 2 is empty/],
    [`${PAIRS}c,d,slow\n`, /:4: 'slow' in column 3 is no time/],
    [`${PAIRS}c,d,1e9\n`, /:4: .* is no round trip from 0 to 10 min/],
    [`x,y,z\n${PAIRS}`, /:1: 'x y z' is no pair and no header; .* from,to,rtt/],
    [',40,90\n40,,70\n90,70,\n', /:1: this row may hold names or round trips/],
    [`${'1,'.repeat(10_001)}1\n"`, /:1: the row has 10002 cells; allowed are 10000 hosts/],
    [`${'1,'.repeat(10_000)}1\n`, /:1: the row has 10001 cells/],
    // The open quote would give another error if all rows were read first.
    [`${'1,2,3,4\n'.repeat(10_002)}"`, /:10002: there are too many hosts/],
    // The NUL would give another error if the whole file were decoded first.
    [`${'1,'.repeat(10_001)}1${'\n'.repeat(300)}\0`, /:1: the row has 10002 cells/],
    ['from,to,rtt min,rtt max\na,b,1,2\n', /name the round trips rtt/],
    ['host,a,b,c\na,0,1,2\nb,1,0,2\nd,1,2,0\n', /4 columns and 3 rows, and none for 'c'/],
    ['0,1.5,2,\n1.5,0,3,\n2,3,0,\n4,5,6,\n', /:1: '1.5' in column 2 is no host/],
    [
      `Round trips (ms)\n# in seconds\n${MATRIX}`,
      /:2: a title names the unit 'seconds'.* rtt \(s\)/
    ],
    ['0,0\n0,0\n', /has no round trips/],
    ['PK\x03\x04\0\0', /trips is not UTF-8; save it as UTF-8/],
    [
      Array.from({ length: 5_001 }, (_, at) => `a${at},b${at},1\n`)
        .join('')
        .concat('"'),
      /:5001: .* allowed are 10000/
    ]
  ] as const
  for (const [content, message] of refused) assert.throws(() => read(content), message)
})

test('a matrix that is read in many pieces has all its round trips', (t) => {
  const hosts = Array.from({ length: 250 }, (_, at) => at)
  const rows = hosts.map((from) => hosts.map((to) => (from === to ? 0 : 1 + from * to)))
  const rtt = reader(t)(rows.join('\r\n'))
  assert(rows.flat().every((ms, at) => ms === 0 || ms === rtt[at]))
})

test('any matrix is the same with any separator, names and quotes', async (t) => {
  const read = reader(t)
  const trips = fc.array(fc.integer({ min: 100, max: 9_999 }), { minLength: 36, maxLength: 36 })
  const separator = fc.constantFrom(',', ';', '\t', '|', ' ')
  const choices = fc.tuple(fc.boolean(), fc.boolean(), fc.boolean(), fc.boolean())
  const property = fc.property(
    fc.integer({ min: 2, max: 6 }),
    trips,
    separator,
    choices,
    (size, all, between, how) => {
      const [above, beside, isQuoted, hasCommas] = how
      const hosts = Array.from({ length: size }, (_, at) => `h${at}`)
      const rows = hosts.map((_, from) =>
        hosts.map((_, to) => (from === to ? 0 : (all[6 * from + to] ?? 0) / 10))
      )
      const table = [...(above ? [hosts] : []), ...rows].map((row, at) => [
        ...(beside ? [hosts[at - Number(above)] ?? 'host'] : []),
        ...row.map((cell) => String(cell).replace('.', hasCommas && isQuoted ? ',' : '.'))
      ])
      const saved = table.map((row) =>
        row.map((cell) => (isQuoted ? `"${cell}"` : cell)).join(between)
      )
      assert.deepEqual(read(saved.join('\n')), read(rows.join('\n')))
    }
  )
  await fc.assert(property, { seed: 1, numRuns: 100 })
})

test('any text gives positive round trips, or a message with the name of the file', async (t) => {
  const read = reader(t)
  const piece = fc.constantFrom(
    ...'0 1 2 40.5 1,200 -3 1e999 a rtt , , ; " \t \n \n \n'.split(' '),
    ' '
  )
  let accepted = 0
  const property = fc.property(fc.array(piece, { maxLength: 30, size: 'max' }), (pieces) => {
    try {
      const roundTrips = read(pieces.join(''))
      accepted++
      return roundTrips.every((ms) => ms > 0 && Number.isFinite(ms))
    } catch (error) {
      return error instanceof RangeError && error.message.includes('trips')
    }
  })
  await fc.assert(property, { seed: 1, numRuns: 1_000 })
  assert.ok(accepted > 0)
})
