// The info-hashes of .torrent files.
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { test } from 'node:test'
import { infoHashesOf } from '../src/policy/torrent-file.ts'

/** The bencoded entries that make an `info` dictionary one of version 1, and of version 2. */
const PIECES = `6:pieces20:${'\xfe'.repeat(20)}`
const V2 = `9:file treed1:ad0:d6:lengthi1eeee12:meta versioni2e`

const hashesOf = (text: string) => infoHashesOf(Buffer.from(text, 'latin1'))
const digest = (algorithm: string, text: string) =>
  hash(algorithm, Buffer.from(text, 'latin1')).slice(0, 40)

test('torrent files: version 1 has a SHA-1, version 2 a truncated SHA-256, and a hybrid both', () => {
  for (const [info, ...algorithms] of [
    [`d${PIECES}e`, 'sha1'],
    [`d9:root hash20:${'r'.repeat(20)}e`, 'sha1'],
    [`d${V2}e`, 'sha256'],
    [`d${V2}${PIECES}e`, 'sha1', 'sha256']
  ] as [string, ...string[]][])
    assert.deepEqual(
      hashesOf(`d7:comment8:4:infode4:info${info}8:url-listl1:aee`),
      algorithms.map((algorithm) => digest(algorithm, info))
    )
})

test('torrent files: the hash covers the original bytes, of any order, depth and size', () => {
  for (const info of [
    `d${PIECES}4:name01:a6:lengthi007e4:name1:be`,
    `d${PIECES}4:tree${'d1:a'.repeat(100_000)}le${'e'.repeat(100_000)}e`,
    `d6:pieces10000000:${'p'.repeat(10_000_000)}e`
  ])
    assert.deepEqual(hashesOf(`d4:info${info}4:infodee\r\n`), [digest('sha1', info)])
})

test('torrent files: anything else is refused', () => {
  const whole = `d4:infod${V2}${PIECES}ee`
  const truncated = Array.from(whole, (_, length) => whole.slice(0, length))
  const others = ['<html>', 'de', 'd4:infodee', 'd4:infoe', 'd4:infod12:meta versioni3eee']
  for (const text of [...truncated, ...others, `d4:infol${PIECES}ee`])
    assert.throws(() => hashesOf(text), { code: 'REQUEST_INVALID' }, text)
})
