// A large body is parsed in pieces, with the same result as if it were parsed at once.
import assert from 'node:assert/strict'
import test from 'node:test'
import type { Call } from '../src/call.ts'
import { parsed, readImportBody, readListsBody } from '../src/parsing/large-bodies.ts'

function callWith(text: string): Call {
  const about = { body: { hashes: '', objects: '' } }
  return { about, query: '', body: { type: 'json', text } } as unknown as Call
}

function linesIn(text: string): unknown[] {
  const { hashes } = readListsBody(callWith(text), 'a list')
  assert(hashes instanceof Iterator)
  return [...hashes]
}

const LINES = Array.from({ length: 20_000 }, (_, at) =>
  at % 7 === 0 ? '' : `${at}, "€" C:\\new\\`
)

test('a long list gives its lines one by one, as an array and as a text', () => {
  assert.deepEqual(linesIn(JSON.stringify({ hashes: LINES }, null, 1)), LINES)
  for (const end of ['\n', '\r\n', '\r'])
    assert.deepEqual(linesIn(JSON.stringify({ hashes: LINES.join(end) }, null, 1)), LINES)
})

test('a long list that is malformed, or has an endless line, is refused', () => {
  const items = JSON.stringify(LINES).slice(1, -1)
  for (const list of [
    `[${items},]`,
    `[${items},,${items}]`,
    `[,${items}]`,
    `[${items}] 1`,
    `[${items}`
  ])
    assert.throws(() => linesIn(`{"hashes":${list}}`), { code: 'JSON_INVALID' })
  const endless = `"${'x'.repeat(7_000_000)}"`
  for (const list of [endless, `[${endless},""]`])
    assert.throws(() => linesIn(`{"hashes":${list}}`), /longer than 1 MiB/)
  assert.throws(() => linesIn(`{${endless}:1}`), /megabytes outside its lists/)
})

test('the large values of an import stay text, but a malformed one refuses the whole body', () => {
  const value = Array(300_000).fill(0)
  const text = JSON.stringify({ objects: [{}, { value: 1 }, { versions: [{ n: 1 }, { value }] }] })
  const { objects } = readImportBody(callWith(text))
  const [, small, large] = objects as [object, object, { versions: [object, { value: unknown }] }]
  const content = large.versions[1].value
  assert.deepEqual([small, Array.isArray(content), parsed(content)], [{ value: 1 }, false, value])
  assert.throws(() => readImportBody(callWith(text.replace('0]', 'o]'))), { code: 'JSON_INVALID' })
})
