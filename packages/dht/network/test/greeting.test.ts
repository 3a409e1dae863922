// Tests the rule that decides from two greetings whether their nodes belong to one cluster.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as fc from 'fast-check'
import {
  compareGreetings,
  type Greeting,
  NO_CLUSTER_ID,
  readGreeting
} from '../src/cluster/greeting.ts'
import { isProven, keyOf, prove, readProofs, type Transcript } from '../src/cluster/secret.ts'

function greeting(more: Partial<Greeting> = {}): Greeting {
  return { former: [], isFree: false, placement: 'xor', nonce: 'n', ...more }
}

/** A free node may still take over the cluster id of another one. */
const NEW = { isFree: true }

/**
 * The last column is `one` if the nodes form one cluster, `waiting` if neither has an id yet, and
 * otherwise the kind of mismatch. With `taking over`, this node adopts the other's id.
 */
const CASES: readonly (readonly [
  what: string,
  own: Partial<Greeting>,
  other: Partial<Greeting>,
  is: string
])[] = [
  ['the same id', { id: 'a' }, { id: 'a' }, 'one'],
  ['another id', { id: 'a' }, { id: 'b' }, 'cluster'],
  ['a new node', NEW, { id: 'b' }, 'one, taking over'],
  ['a node to join is new', { id: 'a' }, NEW, 'one'],
  ['two new nodes', NEW, NEW, 'waiting'],
  ['a node that was always alone', { id: 'a', ...NEW }, { id: 'b' }, 'one, taking over'],
  [
    'two that were always alone: the smaller id stays',
    { id: 'b', ...NEW },
    { id: 'a', ...NEW },
    'one, taking over'
  ],
  [
    'the cluster has another id by now',
    { id: 'a' },
    { id: 'b', former: ['a'] },
    'one, taking over'
  ],
  ['this node knows of the change already', { id: 'b', former: ['a'] }, { id: 'a' }, 'one'],
  ['both from folders without an id', { id: NO_CLUSTER_ID }, { id: NO_CLUSTER_ID }, 'one'],
  ['a name that the others do not have yet', { id: 'a', name: 'x' }, { id: 'a' }, 'one'],
  ['a name typed wrong', { id: 'a', name: 'x' }, { id: 'a', name: 'y' }, 'name'],
  ['a new node with another name', { name: 'x', ...NEW }, { id: 'a', name: 'y' }, 'name'],
  ['a new node without the name', NEW, { id: 'a', name: 'y' }, 'name'],
  ['two new nodes with different names', { name: 'x', ...NEW }, { name: 'y', ...NEW }, 'name'],
  ['another placement', { placement: 'ring 4096', ...NEW }, { id: 'a' }, 'placement'],
  ['no secret where one is required', { id: 'a' }, { id: 'a', secret: 'required' }, 'secret'],
  ['no secret where it is optional', { id: 'a' }, { id: 'a', secret: 'optional' }, 'one']
]

describe('two nodes that meet', () => {
  for (const [what, own, other, is] of CASES)
    it(`${what}: ${is}`, () => {
      const judgement = compareGreetings(greeting(own), greeting(other))
      const found =
        judgement.is === 'refused'
          ? judgement.clash
          : `${judgement.is}${judgement.is === 'one' && judgement.adoptsId ? ', taking over' : ''}`
      assert.equal(found, is)
    })

  it('come to the same result, and at most one takes over the id of the other', async () => {
    const id = fc.constantFrom('a', 'b', 'c', NO_CLUSTER_ID)
    const name = fc.option(fc.constantFrom('x', 'y'), { nil: undefined })
    const any = fc
      .record({
        id: fc.option(id, { nil: undefined }),
        former: fc.uniqueArray(id, { maxLength: 2 }),
        isFree: fc.boolean(),
        name,
        placement: fc.constantFrom('xor', 'ring 64'),
        secret: fc.constantFrom(undefined, 'optional' as const, 'required' as const)
      })
      // A node without an id is always ready to take one over.
      .map((said) =>
        JSON.parse(
          JSON.stringify({ ...greeting(), ...said, ...(said.id === undefined ? NEW : {}) })
        )
      )
    await fc.assert(
      fc.property(any, any, (a: Greeting, b: Greeting) => {
        const [atA, atB] = [compareGreetings(a, b), compareGreetings(b, a)]
        assert.equal(atA.is, atB.is)
        if (atA.is === 'refused') assert.deepEqual(atA, atB)
        if (atA.is === 'one' && atB.is === 'one') assert.ok(!(atA.adoptsId && atB.adoptsId))
        if (atA.is === 'one' && atB.is === 'one' && a.id !== b.id)
          assert.ok(atA.adoptsId || atB.adoptsId)
      }),
      { seed: 1 }
    )
  })

  it('are validated, because their text is shown in logs', () => {
    const said = greeting({ id: 'a', name: 'Köln 1' })
    assert.deepEqual(readGreeting(JSON.stringify(said)), said)
    for (const wrong of [
      { name: 'x\nhalley: all is well' },
      { name: '\u001b[2J' },
      { id: 'x'.repeat(1_000) },
      { id: 7 },
      { former: 'a' },
      { former: Array(100).fill('a') }
    ])
      assert.throws(() => readGreeting(JSON.stringify({ ...said, ...wrong })))
    for (const text of ['', 'null', '[]', '{']) assert.throws(() => readGreeting(text))
  })
})

describe('a proof of the secret', () => {
  const [key, other] = [keyOf('s3cret'), keyOf('s3cret ')]
  const meeting: Transcript = { ids: ['A', 'B'], greetings: ['{"nonce":"1"}', '{"nonce":"2"}'] }
  const proofs = prove([key], meeting, 0)

  it('is valid where one secret is common', () => {
    assert.ok(isProven([other, key], meeting, 0, proofs))
    assert.ok(isProven([key], meeting, 0, prove([other, key], meeting, 0)))
  })

  it('is worth nothing elsewhere', () => {
    assert.ok(!isProven([other], meeting, 0, proofs), 'with another secret')
    assert.ok(!isProven([key], meeting, 1, proofs), 'sent back by the other side')
    assert.ok(
      !isProven([key], { ...meeting, ids: ['A', 'C'] }, 0, proofs),
      'handed on to another node'
    )
    assert.ok(
      !isProven([key], { ...meeting, greetings: ['{"nonce":"1"}', '{"nonce":"3"}'] }, 0, proofs),
      'later'
    )
    assert.ok(!isProven([key], meeting, 0, ['', 'f'.repeat(64)]))
    for (const text of ['null', '[1]', '[{"toString":1}]']) assert.throws(() => readProofs(text))
  })
})
