// Tests a deploy that survives only in a tombstone: a concurrent version takes the new code from
// it, and has to remember that deploy in its history.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  applyEdits,
  type Content,
  type ObjectRecord,
  type Sibling,
  successorsAmong,
  withCodeOf
} from '../src/index.ts'
import { dot, record } from './words.ts'

const OLD = record('{a1} a1=x!update')

/** The version that the writer makes of the record's first one. A change of code is a deploy. */
function written(from: ObjectRecord, writer: string, change: Partial<Content>): Sibling {
  const version = from.siblings[0]!
  const basis = { version, ...(change.code && { isDeploy: true as const }) }
  const edit = { supersedes: [version.dot], content: { ...version, ...change }, basis }
  return applyEdits(from, dot(`${writer}1`).actor, [edit]).siblings[0]!
}

test("a version with a tombstone's code passes it on when the tombstone is gone", () => {
  const tombstone = written(OLD, 'a', {
    kind: 'tombstone',
    code: { source: 'new', hash: 'new', handlers: [] }
  })
  const upgraded = withCodeOf(written(OLD, 'b', {}), tombstone)
  const late = written(OLD, 'c', {})
  assert.deepEqual([...successorsAmong([upgraded, late])], [[late, upgraded]])
})
