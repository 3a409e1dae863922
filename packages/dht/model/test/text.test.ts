// Text as Windows saves it, and names as people paste them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { decodeText, trimPasted } from '../src/values/text.ts'

const utf16be = (text: string): Buffer => Buffer.from(`\ufeff${text}`, 'utf16le').swap16()

test('text is decoded from every encoding that has a mark', async () => {
  await fc.assert(
    fc.property(fc.string({ unit: 'binary', minLength: 1 }), (text) => {
      if (text.startsWith('\ufeff')) return
      const saved = [text, `\ufeff${text}`].map((all) => Buffer.from(all))
      for (const bytes of [...saved, Buffer.from(`\ufeff${text}`, 'utf16le'), utf16be(text)])
        assert.equal(decodeText(bytes), text)
    }),
    { seed: 8, numRuns: 300 }
  )
})

test('other bytes are not text', () => {
  for (const bytes of [[0xff, 0xfe], [0xe9], [0xff, 0xfe, 0x61], [0xff, 0xfe, 0x00, 0xd8]])
    assert.equal(decodeText(Uint8Array.from(bytes)), undefined)
})

test('spaces and quotes around a name are removed, and those in it stay', () => {
  for (const text of ['a.b c', ' a.b c\r\n', '“a.b c”,', "\u00a0'a.b c'.", '\ufeffa.b c\u200b'])
    assert.equal(trimPasted(text), 'a.b c')
  for (const text of ['', ' ', '“”', ' . ']) assert.equal(trimPasted(text), '')
})
