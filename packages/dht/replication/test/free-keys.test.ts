// Tests which nodes (the "witnesses") have to confirm that they lack a key before a batch of
// imports treats it as free.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type FreeKeysInit, findFreeKeys, witnessesOf } from '../src/import/free-keys.ts'
import { REPLICATION_DEFAULTS } from '../src/options.ts'
import { TRUSTED_MEMBERS } from '../src/preference-lists.ts'

const FULL_LIST = 'ABCDEFGHIJKLMNOPQRST'

// With N = 3 and R = W = 2, the list is followed until five nodes are up and not new. There are no
// witnesses if two on the way are down, if fewer than two are up, or if a full list of 20 ends
// first.
for (const [list, newNodes, down, witnesses] of [
  ['ABCDEFG', '', '', 'ABCDE'],
  ['ABCDEFG', '', 'B', 'ACDEF'],
  ['ABCDEFG', '', 'FG', 'ABCDE'],
  ['ABCDEFG', '', 'BE', undefined],
  ['ABCDEFG', 'C', '', 'ABCDEF'],
  ['ABCDEFG', 'ABCDEFG', '', 'ABCDEFG'],
  ['AB', '', '', 'AB'],
  ['A', '', '', undefined],
  [FULL_LIST, FULL_LIST.slice(0, 15), '', FULL_LIST],
  [FULL_LIST, FULL_LIST.slice(0, 16), '', undefined]
] as const)
  test(`the witnesses on the list ${list}, with "${newNodes}" new and "${down}" down`, () => {
    const standings = { ...TRUSTED_MEMBERS, isNew: (node: string) => newNodes.includes(node) }
    const isDown = (node: string) => down.includes(node)
    const found = witnessesOf({ options: REPLICATION_DEFAULTS, standings, isDown }, [...list])
    assert.equal(found?.join(''), witnesses)
  })

test('no key is free while this node joins, or while others hand their copies over', () => {
  const freeWith = (changes: object): number | undefined => {
    const init: Partial<FreeKeysInit> = {
      self: 'A',
      options: { ...REPLICATION_DEFAULTS, quorum: { n: 1, r: 1, w: 1 } },
      standings: { ...TRUSTED_MEMBERS, ...changes },
      isDown: () => false,
      probeHere: (_keys, done) => done([true])
    }
    let count: number | undefined
    findFreeKeys(init as FreeKeysInit, [{ key: 'k', list: ['A'] }], (free) => (count = free.length))
    return count
  }
  assert.deepEqual([{}, { isJoining: true }, { leaving: ['B'] }].map(freeWith), [1, 0, 0])
})
