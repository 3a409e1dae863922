// The files of `halley call --each`, as people and spreadsheets save them.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { type TestContext, test } from 'node:test'
import * as fc from 'fast-check'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { jsonRecords } from '../src/load/json.ts'
import { numberIn } from '../src/load/numbers.ts'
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
    Buffer.from(`\ufeffsep=;\n${csv.replaceAll(',', ';')}`, 'utf16le'),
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
  for (const text of ["'1234", '１２３４', '1234.', '1.234e3'])
    assert.equal(await cell(text, 'number'), 1234, text)
  assert.equal(await cell('TRUE', 'boolean'), true)
  assert.deepEqual(await cell('[1]', 'json'), [1])
  assert.equal(await cell('', 'number'), undefined)
  for (const text of ['1,234', '1.234', '1,5', '-', '4 €', '9007199254740993'])
    await assert.rejects(cell(text, 'number'), /line 2: /, text)
  await assert.rejects(cell(' -   ', 'comma-number'), /may mean zero or no value/)
})

test('the command chooses the spelling of a column', async (t) => {
  const types: ColumnTypes = new Map([
    ['unitPrice', 'point-number'],
    ['soldBy', 'text']
  ])
  const [record] = await readerFor(t)('ID,UNITPRICE,SOLDBY,MadeIn\na,"(1,250)",,Peru', types)
  assert.deepEqual(record?.fields, { id: 'a', unitPrice: -1250, soldBy: '', madeIn: 'Peru' })
})

test('a number of any locale is read by its type, and the type number never misreads it', async () => {
  const locales = fc.constantFrom('en-US', 'en-IN', 'de-CH', 'de-DE', 'fr-FR', 'sv-SE')
  const isRead = fc.property(locales, fc.integer(), fc.nat(9), fc.nat(3), (locale, seed, cut, decimals) => {
    const value = Math.trunc(seed / 10 ** cut) / 10 ** decimals
    const text = value.toLocaleString(locale)
    const type = (0.5).toLocaleString(locale).includes(',') ? 'comma-number' : 'point-number'
    const [declared, plain] = [numberIn(text, type, ';'), numberIn(text, 'number', ';')]
    assert.equal('json' in declared && Number(declared.json), value)
    if ('json' in plain) assert.deepEqual(plain, declared)
    else assert.ok(plain.why.includes(type))
  })
  await fc.assert(isRead, { seed: 1, numRuns: 500 })
  const isJson = fc.property(fc.string({ unit: fc.constantFrom(...'0159,.-+() e') }), (text) => {
    const read = numberIn(text, 'point-number', ',')
    return 'why' in read || typeof JSON.parse(read.json) === 'number'
  })
  await fc.assert(isJson, { seed: 1, numRuns: 1000 })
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
  await assert.rejects(dates('1/2/2024', '5/5/2024'), /line 2: .* is ambiguous/)
  assert.match(JSON.stringify(await dates('1/2/2024', '1/31/2024', '3/4/2024')), /2024-01-02.*2024-03-04/)
  assert.match(JSON.stringify(await dates('1/2/2024', '31/1/2024')), /2024-02-01/)
})

test('a CSV file in Windows-1252 is read with a warning', async (t) => {
  const file = join(temporaryFolder(t), 'records')
  const warnings: string[] = []
  const ids = (content: Buffer | string) => {
    writeFileSync(file, content)
    const records = readRecords(file, ['id'], new Map(), (text) => warnings.push(text))
    return Array.fromAsync(records, ({ fields }) => fields.id)
  }
  assert.deepEqual([await ids('id\nZo\ufffd'), warnings], [['Zo\ufffd'], []])
  assert.deepEqual(await ids(Buffer.from('id\nZoë \x80', 'latin1')), ['Zoë €'])
  assert.match(warnings.join(), /Windows-1252/)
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
    [Buffer.concat([Buffer.from('id\né\n'), Buffer.from('Zoë\n', 'latin1')]), /line 3: .*save it as UTF-8/],
    [Buffer.from('{"id": "Zoë"}', 'latin1'), /line 1: .*save it as UTF-8/],
    ['{"id": 1}\n{"id": 2,}', /line 2: the record is not JSON/],
    ['{"id": 1}\n{"id": 2\n', /line 2: .*cut off/],
    ['[{"id": 1},\n', /no closing \]/],
    ['[\n[1]]', /line 2: a record is an object/]
  ] as const
  for (const [content, message] of cases) await assert.rejects(read(content), message)
})

test('JSON is split as JSON.parse reads it, wherever its chunks end, and damaged JSON is refused in order', async () => {
  const text = fc.string({ unit: fc.constantFrom(...'a{}[]",\\\né') })
  const records = fc.array(fc.dictionary(text, fc.oneof(text, fc.array(fc.dictionary(text, fc.integer())))))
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
