// Which answers to a read count on an open network. The homes are A, B and C, and D follows them in
// the list.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { EMPTY_RECORD, type ObjectRecord } from '@halley/model'
import { record } from '../../model/test/words.ts'
import { Screening } from '../src/coordinate/screening.ts'

/** A record whose versions have an onUpdate (a "guard"), and are of the incarnation `born`. */
function guarded(text: string, born: string): ObjectRecord {
  const { context, siblings } = record(text)
  const code = { source: '', hash: '', handlers: ['onUpdate'] }
  return { context, siblings: siblings.map((one) => ({ ...one, born, code })) }
}

const KNOWN = guarded('{a2} a2=mine', 'own')
const FORGED = guarded('{a3} a3=theirs', 'other')

const screening = ({ down = '', isLate = false } = {}) =>
  new Screening(
    [...'ABCD'],
    (node) => down.includes(node),
    () => isLate
  )

/** Whether D's answer counts. */
function counts(read: Screening, record: ObjectRecord, known = KNOWN): boolean | undefined {
  read.answered({ node: 'D', record, isFull: false })
  return read.release(3, () => known, 0)?.counts
}

test('any answer of a stand-in counts: of one for a home that is down, silent or full, but not for one that withholds', () => {
  const [silent, full, withheld] = [screening(), screening(), screening()]
  silent.failed('A', false)
  withheld.failed('A', true)
  full.answered({ node: 'A', record: KNOWN, isFull: true })
  full.release(3, () => KNOWN, 0)
  const reads = [screening({ down: 'A' }), silent, full, withheld]
  assert.deepEqual(
    reads.map((read) => counts(read, FORGED)),
    [true, true, true, false]
  )
})

test("another node's answer counts if it is empty, meets no guard, adds nothing, or is proved and not late", () => {
  const [older, newer] = [guarded('{a1} a1=old', 'own'), guarded('{a3} a3=new', 'own')]
  assert.equal(counts(screening(), FORGED, EMPTY_RECORD), true)
  assert.equal(counts(screening(), newer), true)
  assert.deepEqual(
    [EMPTY_RECORD, older, newer].map((one) => counts(screening({ isLate: true }), one)),
    [true, true, false]
  )
})

test('a reader is shut out only if it is no replica, and a replica withholds its copy', () => {
  const read = screening()
  assert.equal(read.isShutOut(3, 'D'), false)
  read.failed('A', true)
  assert.deepEqual([read.isShutOut(3, 'D'), read.isShutOut(3, 'B')], [true, false])
})
