// Tests when a restarted node counts a home as last heard (src/repair/contacts.ts).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Contacts } from '../src/repair/contacts.ts'

const START = 1_000_000
const GRACE_MS = 86_400_000

/**
 * Whether the node concludes that the home may lack a version written at `writtenAt`. The node has
 * heard nothing from the home since its restart.
 * @param heardAt the stored time of the last contact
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
