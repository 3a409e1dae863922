import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Contacts } from '../src/repair/contacts.ts'

const START = 1_000_000
const GRACE_MS = 86_400_000

/**
 * Whether a node that has been cut off since its restart takes a version of this time for one that
 * the home may lack.
 */
function wasApart(heardAt: number, writtenAt: number, isSuspected: boolean): boolean {
  let wall = START
  const stored = { since: 0, nodes: [{ node: 'home', heardAt, isDown: false, silence: undefined }] }
  const contacts = new Contacts({ graceMs: GRACE_MS, stored, wall: () => wall, changed() {} })
  assert.equal(contacts.wasApart('home', writtenAt), false)
  if (isSuspected) contacts.down('home')
  wall += 2 * GRACE_MS
  return contacts.wasApart('home', writtenAt)
}

for (const isSuspected of [false, true])
  test(`a restart keeps the last contact with a ${isSuspected ? 'suspected' : 'silent'} home, unless its time is implausible`, () => {
    assert.equal(wasApart(START - 2_000, START - 1_000, isSuspected), false)
    assert.equal(wasApart(START + 2_000, START + 2_000, isSuspected), false)
    assert.equal(wasApart(START + 2_000, START + 2_001, isSuspected), true)
    assert.equal(wasApart(START + 3_600_000, START + 2_000, isSuspected), true)
  })
