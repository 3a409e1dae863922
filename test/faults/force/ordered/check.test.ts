// The checker of ordered histories accepts a right one, and finds each kind of anomaly.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkOrder, type Seen } from './check.ts'

function seen(
  id: string,
  did: Seen['did'],
  count: number,
  startedAt: number,
  more: Partial<Seen> = {}
): Seen {
  return {
    key: 'k',
    id,
    node: 'n',
    did,
    count,
    revision: 10 + count,
    startedAt,
    endedAt: startedAt + 5,
    ...more
  }
}

const RIGHT = [
  seen('a', 'changed', 1, 0),
  seen('b', 'changed', 2, 10),
  seen('b', 'changed', 2, 10, { endedAt: 50 }),
  seen('c', 'read', 1, 12, { ids: ['a'] }),
  seen('d', 'refused', 1, 20)
]

test('retries, concurrent reads and late refusals are no anomaly', () => {
  assert.deepEqual(checkOrder(RIGHT), [])
})

for (const [what, check, wrong] of [
  ['a request that took effect twice', 'same answer', seen('b', 'changed', 3, 10)],
  ['a number that was drawn twice', 'one winner', seen('x', 'changed', 2, 10)],
  ['a change that nobody made', 'nothing else', seen('x', 'read', 3, 20)],
  ['a list with a discarded change', 'nothing else', seen('x', 'read', 2, 20, { ids: ['a', 'y'] })],
  ['a stale read', 'real time', seen('x', 'read', 1, 20)],
  ['a refusal without a cause', 'real time', seen('x', 'refused', 2, 1)],
  [
    'a revision that was issued before',
    'growing revisions',
    seen('x', 'changed', 3, 20, { revision: 12 })
  ]
] as const)
  test(`${what} is found`, () => {
    const found = checkOrder([...RIGHT, wrong]).map((violation) => violation.check)
    assert.deepEqual(new Set(found), new Set([check]))
  })
