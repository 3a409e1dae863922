// Text as Windows saves it, and names as people paste them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { decodeText, trimPasted } from '../src/values/text.ts'

test('any text is decoded from UTF-8, with or without a byte order mark', async () => {
  const texts = fc.string({ unit: 'binary' }).filter((text) => !/^\ufeff|\0/.test(text))
  const isDecoded = fc.property(texts, (text) => {
    for (const saved of [text, `\ufeff${text}`]) assert.equal(decodeText(Buffer.from(saved)), text)
  })
  await fc.assert(isDecoded, { seed: 8, numRuns: 300 })
})

test('other encodings are refused, also UTF-16 without a byte order mark', () => {
  const utf16 = (text: string) => Buffer.from(text, 'utf16le')
  for (const bytes of [
    Buffer.from('café', 'latin1'),
    utf16('\ufeffa'),
    utf16('a'),
    utf16('a').swap16()
  ])
    assert.equal(decodeText(bytes), undefined)
})

test('spaces and quotes around a name are removed, and those in it stay', () => {
  for (const text of ['a.b c', ' a.b c\r\n', '“a.b c”,', "\u00a0'a.b c'.", '\ufeffa.b c\u200b'])
    assert.equal(trimPasted(text), 'a.b c')
  for (const text of ['', ' ', '“”', ' . ']) assert.equal(trimPasted(text), '')
})
