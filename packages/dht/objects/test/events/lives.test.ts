// Tests the incarnations ("lives") of a key. An incarnation lasts from an object's creation to its
// deletion. The replica-local state (`local`) of one is hidden from the next.
// `x#7` is a version of incarnation 7. ../support/rows.ts and ../support/scenario.ts explain the
// rest of the notation.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  applyEdits,
  decodeValue,
  encodeValue,
  NO_USAGE,
  type ObjectRecord,
  packLocal,
  unpackLocal
} from '@halley/model'
import { actor, life, record } from '../../../model/test/words.ts'
import type { ObjectsEffect } from '../../src/effects.ts'
import { Objects } from '../../src/objects.ts'
import { OBJECTS_DEFAULTS } from '../../src/options.ts'
import { rows } from '../support/rows.ts'
import { scenario } from '../support/scenario.ts'

describe('an incarnation', () => {
  rows([
    {
      it: 'begins where nothing was',
      does: 'put x',
      meets: '{}',
      ends: 'permit → commit 1 [x#new] as 3.2.2'
    },
    {
      it: 'starts afresh after a deletion',
      does: 'put x',
      meets: '{a1} a1=†#7',
      ends: 'permit → commit 1 [x#new over a1] as 3.2.2 local=none'
    },
    {
      it: 'starts afresh after an expiry',
      does: 'put x over a1',
      meets: '{a1} a1=old@99#7',
      ends: 'commit 1 [x#new over a1] as 3.2.2 local=none'
    },
    {
      it: 'continues in what replaces the object',
      does: 'put y over a1',
      meets: '{a1} a1=x#7',
      ends: 'commit 1 [y#7 over a1] as 3.2.2'
    },
    {
      it: 'continues in what is put beside it',
      does: 'put y over nothing',
      meets: '{a1} a1=x#7',
      ends: 'commit 1 [y#7] as 3.2.2'
    },
    {
      it: 'continues in what the object makes of itself',
      does: 'get',
      meets: '{a1} a1=x!get#7',
      asks: ['get x → keep xx'],
      ends: 'permit → commit 1 [xx!get#7 over a1] as 3.2.2'
    },
    {
      it: 'is named by the mark of its end',
      does: 'delete over a1',
      meets: '{a1} a1=x#7',
      ends: 'commit 1 [†#7 over a1] as 3.2.2'
    },
    {
      it: 'also where the object ended itself',
      does: 'get',
      meets: '{a1} a1=x!get#7',
      asks: ['get x → keep deleteSelf'],
      ends: 'permit → commit 1 [†#7 over a1] as 3.2.2'
    },
    {
      it: 'is the latest one where two began unknown to each other',
      does: 'put z over a1 b1',
      meets: '{a1 b1} a1=x#1 b1=y#2',
      ends: 'commit 1 [z#2 over a1 b1] as 3.2.2'
    },
    {
      it: 'is the latest live one: a dead one beside it has none to give',
      does: 'put z over a1',
      meets: '{a1 b1} a1=x#1 b1=†#2',
      ends: 'commit 1 [z#1 over a1 b1] as 3.2.2'
    }
  ])
})

describe('what this replica keeps for an incarnation', () => {
  rows([
    {
      it: 'is seen in that life',
      does: 'get',
      meets: '{a1} a1=x!get#7 local=6#7',
      asks: ['get x, local 6 → keep reply=hi'],
      ends: 'respond 1 ok {a1} a1=hi'
    },
    {
      it: 'is not seen in another, though nobody has forgotten it here',
      does: 'get',
      meets: '{a1} a1=x!get#7 local=6#1',
      asks: ['get x → keep reply=hi'],
      ends: 'respond 1 ok {a1} a1=hi'
    },
    {
      it: 'is kept under the life that it belongs to, in the place of an earlier one’s',
      does: 'get',
      meets: '{a1} a1=x!get#7 local=6#1',
      asks: ['get x → keep local=1'],
      ends: 'commit 1 [] as 3.2.2 local=1#7'
    },
    {
      it: 'is kept under the new one by an onPut, which sees nothing of the old',
      does: 'put x!put',
      meets: '{a1} a1=†#1 local=6#1',
      asks: ['put x → keep x local=7'],
      ends: 'permit → commit 1 [x!put#new over a1] as 3.2.2 local=7#new'
    },
    {
      it: 'stays with the object through an update',
      does: 'put y update',
      meets: '{a1} a1=x!update#7 local=6#7',
      asks: ['update x, incoming y, local 6 → keep y local=8'],
      ends: 'permit → commit 1 [y!update#7 over a1] as 3.2.2 local=8#7'
    },
    {
      it: 'of two that began unknown to each other, is seen if it is of the latest',
      does: 'get',
      meets: '{a1 b1} a1=x!get#1 b1=y!get#2 local=6#2',
      asks: ['get x, local 6 → keep', 'get y, local 6 → keep local=7'],
      ends: 'commit 1 [] as 3.2.2 local=7#2'
    }
  ])

  it('is seen by the next turn of the same incarnation', () => {
    scenario(`
      > arrive 1 put x!get.update
        read 1
      > arrive 2 put y update
        read 2
      > reconciled 1 {}
        invoke 1 put x
      > reconciled 2 {}
      > finished 1 keep x local=1
        permit 1
      > permitted 1 yes
        commit 1 [x!get.update#new] as 3.2.2 local=1#new
      > committed 1 {a1} a1=x!get.update#7 as a1
        respond 1 ok {a1} wrote a1
        refresh 2
      > refreshed 2 {a1} a1=x!get.update#7 local=1#7
        invoke 2 update x, incoming y, local 1
    `)
  })
})

describe('what this replica keeps while two lives stand side by side', () => {
  const quorum = { n: 3, r: 2, w: 2 }
  const kept = {
    ok: true,
    decision: 'keep',
    state: encodeValue('xx'),
    stateChanged: true,
    local: encodeValue(7),
    localChanged: true,
    deleteSelf: false,
    handlers: ['onGet'],
    usage: NO_USAGE
  } as const

  /**
   * Runs a get in which the version of incarnation 1 changes its state and its `local`. Returns the
   * `local` that the next get sees.
   */
  function nextSees(object: ObjectRecord): unknown {
    const effects: ObjectsEffect[] = []
    const emit = (effect: ObjectsEffect): void => void effects.push(effect)
    const core = new Objects({
      self: 'A',
      secret: '',
      options: OBJECTS_DEFAULTS,
      wall: () => 100,
      emit
    })
    const get = (turn: number, record: ObjectRecord, local: Uint8Array | null): void => {
      core.arrive(turn, { op: 'get', key: 'k' }, { id: 'client' }, 100)
      core.reconciled(turn, { record, local, quorum, list: ['A'], answers: new Map() }, 100)
    }
    get(1, object, null)
    core.finished(1, kept, 100)
    core.permitted(1, true)
    const written = effects.at(-1)
    assert.ok(written?.type === 'commit')
    const after = applyEdits(object, actor('a'), written.commit.edits)
    core.committed(1, after, [])
    get(2, after, written.commit.local ?? null)
    const asked = effects.at(-1)
    assert.ok(asked?.type === 'sandbox.invoke')
    const { local } = asked.invocation
    return local === undefined ? 'nothing' : decodeValue(local)
  }

  it('is seen by the next event if the other incarnation is the latest before and after', () =>
    assert.equal(nextSees(record('{a1 b5} a1=x!get#1 b5=y#2')), 7))

  it('is seen by the next event if the change makes its incarnation the latest', () =>
    assert.equal(nextSees(record('{a1 b1} a1=x!get#1 b1=y#2')), 7))

  it('is seen by the next event if its incarnation is the latest before and after', () =>
    assert.equal(nextSees(record('{a2 b1} a2=x!get#1 b1=y#2')), 7))
})

describe('packLocal and unpackLocal', () => {
  const local = encodeValue({ gets: 1 })

  it('what goes in comes out, of the same incarnation', () => {
    assert.deepEqual(
      Buffer.from(unpackLocal([life('7')], packLocal(life('7'), local)) ?? []),
      Buffer.from(local)
    )
  })

  it('nothing comes out of another incarnation, of none, and of nothing', () => {
    assert.equal(unpackLocal([life('1')], packLocal(life('7'), local)), null)
    assert.equal(unpackLocal([''], packLocal(life('7'), local)), null)
    assert.equal(unpackLocal([life('7')], null), null)
  })

  it('nothing comes out of bytes that are no packed state', () => {
    for (const bytes of [Uint8Array.of(), Uint8Array.of(1, 2), local])
      assert.equal(unpackLocal([life('7')], bytes), null)
  })
})
