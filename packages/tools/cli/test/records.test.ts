// The files of `halley call --each`, as people and spreadsheets save them.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { type TestContext, test } from 'node:test'
import * as fc from 'fast-check'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { jsonRecords } from '../src/load/json.ts'
import type { ColumnTypes } from '../src/load/record.ts'
import { readRecords } from '../src/load/records.ts'

function readerFor(t: TestContext) {
  const file = join(temporaryFolder(t), 'records')
  return (content: string | Buffer, types: ColumnTypes = new Map()) => {
    writeFileSync(file, content)
    return Array.fromAsync(readRecords(file, ['id'], types))
  }
}

test('the same records are read from every usual form', async (t) => {
  const read = readerFor(t)
  const records = [
    { id: '007', name: 'Zoë\nB' },
    { id: 'b', name: '5" disk' }
  ]
  const csv = 'id,name\n007,"Zoë\nB"\nb,"5"" disk"\n'
  const forms = [
    csv,
    csv.replace('id,name', 'Id\nID,Name'),
    csv.replace('id,name', 'ID,NAME').replace('b,', 'id,name\nb,'),
    `ID\n${csv}`,
    `\ufeff${csv.replaceAll('\n', '\r\n')}`,
    csv.replaceAll('\n', '\r').replaceAll(',', '\t'),
    `\ufeffsep=;\n${csv.replaceAll(',', ';')}`,
    'Our customers, in May\n\n"id", name ,\n007, "Zoë\nB",\n,,\n\nid,name,\nb,5" disk,',
    JSON.stringify(records),
    `\ufeff${JSON.stringify(records, null, 2)}`,
    records.map((record) => JSON.stringify(record)).join('\r\n\r\n')
  ]
  for (const form of forms)
    assert.deepEqual(
      (await read(form)).map(({ fields }) => fields),
      records,
      String(form)
    )
  assert.deepEqual(
    (await read(`title\r\n${csv.replaceAll('\n', '\r\n')}`)).map(({ line }) => line),
    [3, 5]
  )
})

test('a column has the type that it is given, and no number is guessed', async (t) => {
  const read = readerFor(t)
  const cell = async (text: string, type: 'number' | 'comma-number' | 'boolean' | 'json') =>
    (await read(`id;x\na;${text}`, new Map([['x', type]])))[0]?.fields.x
  assert.equal(await cell('-1,234.50', 'number'), -1234.5)
  assert.equal(await cell('1.234,5', 'comma-number'), 1234.5)
  for (const text of ['1 234', '1234.', '1234,0', '1.234e3'])
    assert.equal(await cell(text, 'number'), 1234, text)
  assert.equal(await cell('TRUE', 'boolean'), true)
  assert.deepEqual(await cell('[1]', 'json'), [1])
  assert.equal(await cell('', 'number'), undefined)
  for (const text of ['1,234', '1.234', '-', '4 €', '9007199254740993'])
    await assert.rejects(cell(text, 'number'), /line 2: /, text)
  await assert.rejects(
    cell('1,234', 'number'),
    /or use the type point-number for 1,234\.5, or comma-number/
  )
  await assert.rejects(cell('maybe', 'boolean'), /"maybe" in the column x is none of true/)
  // `1,250` alone is ambiguous. `4,5` in the next row shows that the comma is the decimal mark.
  const [first] = await read('id;x\na;1,250\nb;4,5', new Map([['x', 'number']]))
  assert.equal(first?.fields.x, 1.25)
})

test('the command chooses the spelling of a column', async (t) => {
  const types: ColumnTypes = new Map([
    ['unitPrice', 'point-number'],
    ['soldBy', 'text']
  ])
  const [record] = await readerFor(t)('ID,UNITPRICE,SOLDBY,MadeIn\na,"(1,250)",,Peru', types)
  assert.deepEqual(record?.fields, { id: 'a', unitPrice: -1250, soldBy: '', madeIn: 'Peru' })
})

test('the dates of a column have one order of day and month', async (t) => {
  const read = readerFor(t)
  const dates = (...cells: string[]) =>
    read(`id,x\n${cells.map((cell) => `a,${cell}\n`).join('')}`, new Map([['x', 'date']]))
  assert.equal(
    (await dates('1/31/2024', '5/5/2024', '31.01.2024', '2024-01-31', '31 Jan 2024', '')).length,
    6
  )
  await assert.rejects(dates('1/31/2024', '5/5/2024', '31/1/2024'), /line 4: .* has the day first/)
  await assert.rejects(
    dates('1/2/2024', '5/5/2024'),
    /line 2: .* use the type dmy-date or mdy-date/
  )
  assert.match(
    JSON.stringify(await dates('1/2/2024', '1/31/2024', '3/4/2024')),
    /2024-01-02.*2024-03-04/
  )
  assert.match(JSON.stringify(await dates('1/2/2024', '31/1/2024')), /2024-02-01/)
})

test('without a named column, the first line is the header, and a title is reported', async (t) => {
  const file = join(temporaryFolder(t), 'records')
  const read = async (content: string) => {
    writeFileSync(file, content)
    const warnings: string[] = []
    const records = readRecords(file, [], new Map(), (text) => warnings.push(text))
    return { all: await Array.fromAsync(records, ({ fields }) => fields), warnings }
  }
  assert.deepEqual(await read('sep=;\n;\na;b\n1;2'), { all: [{ a: '1', b: '2' }], warnings: [] })
  assert.match(
    (await read('Report,May\na,b\n1,2')).warnings.join(),
    /columns Report, May by line 1/
  )
  await assert.rejects(read('Report\na;b\n1;2'), /line 1: this may be a title; .*--types NAME=text/)
  await assert.rejects(read(',,\n'), /has no header/)
})

test('a year of two digits is read, with one warning for its column', async (t) => {
  const file = join(temporaryFolder(t), 'records')
  writeFileSync(file, 'id,x\na,13/03/1965\nb,13/03/69\nc,13/03/70')
  const warnings: string[] = []
  const records = readRecords(file, ['id'], new Map([['x', 'date']]), (text) => warnings.push(text))
  const years = await Array.fromAsync(records, ({ fields }) => (fields.x as Date).getUTCFullYear())
  assert.deepEqual([years, warnings.length], [[1965, 2069, 1970], 1])
  assert.match(warnings.join(), /"13\/03\/69" in line 3 is 2069-03-13/)
})

test('a mistake is refused with its line and its cause', async (t) => {
  const read = readerFor(t)
  const cases = [
    ['', /is empty/],
    ['key,name\na,b', /no line is a header with id/],
    ['ID,Id\na,b', /line 1: two columns/],
    ['id,price\na,1\nTotal,1\n', /line 3: .*a total/],
    ['id,id\na,b', /line 1: two columns/],
    ['id,name\na,b\nc,d,e', /line 3: the row has 3 cells/],
    ['id,name\na,b\nc,"d\ne,f', /line 3: a quote/],
    ['id,,x\na,b,c', /line 2: column 2 has a value, but no name/],
    [
      Buffer.from(`id\n${'a\n'.repeat(70_000)}Zoë`, 'latin1'),
      /records is not UTF-8; save it as UTF-8/
    ],
    [Buffer.from('id\na', 'utf16le'), /records is not UTF-8/],
    [Buffer.from('{"id": "Zoë"}', 'latin1'), /records is not UTF-8/],
    ['{"id": 1}\n{"id": 2,}', /line 2: the record is not JSON/],
    ['{"id": 1}\n{"id": 2\n', /line 2: .*cut off/],
    ['[{"id": 1},\n', /no closing \]/],
    ['[\n[1]]', /line 2: a record is an object/]
  ] as const
  for (const [content, message] of cases) await assert.rejects(read(content), message)
})

test('JSON is split as JSON.parse reads it, wherever its chunks end, and damaged JSON is refused in order', async () => {
  const text = fc.string({ unit: fc.constantFrom(...'a{}[]",\\\né') })
  const records = fc.array(
    fc.dictionary(text, fc.oneof(text, fc.array(fc.dictionary(text, fc.integer()))))
  )
  const split = async (...chunks: string[]) =>
    (await Array.fromAsync(jsonRecords(Readable.from(chunks)))).map(({ fields }) => fields)
  const same = fc.property(records, fc.nat(), text, async (all, seed, noise) => {
    const json = JSON.stringify(all, null, seed % 2)
    const [head, tail] = [json.slice(0, seed % json.length), json.slice(seed % json.length)]
    assert.deepEqual(await split(head, tail), JSON.parse(json))
    await split(head, noise, tail).catch((error) => assert.equal(error.code, 'FILE_INVALID'))
  })
  await fc.assert(same, { seed: 1, numRuns: 50 })
})
