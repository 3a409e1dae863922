// Tests conditional puts and deletes: `if absent`, `if there`, and `if a1`, which needs the object
// to be as the context a1 describes it. ../support/rows.ts and ../support/scenario.ts explain the
// notation. "Leave" is the permission to write.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ClientResponse, Conditions } from '@halley/model'
import { record, vector } from '../../../model/test/words.ts'
import { Objects } from '../../src/objects.ts'
import { OBJECTS_DEFAULTS } from '../../src/options.ts'
import { rows } from '../support/rows.ts'
import { scenario } from '../support/scenario.ts'

const FAILS = 'respond 1 PRECONDITION_FAILED'

describe('a put where nothing may be', () => {
  rows([
    {
      it: 'makes the object, with leave: a second coordinator would find what the first one made',
      does: 'put x if absent',
      meets: '{}',
      ends: 'permit → commit 1 [x#new] as 3.2.2'
    },
    {
      it: 'makes it over a tombstone',
      does: 'put x if absent',
      meets: '{a1} a1=†',
      ends: 'permit → commit 1 [x#new over a1] as 3.2.2 local=none'
    },
    {
      it: 'makes it over what has expired',
      does: 'put x if absent',
      meets: '{a1} a1=old@99',
      ends: 'permit → commit 1 [x#new over a1] as 3.2.2 local=none'
    },
    { it: 'fails where an object is', does: 'put y if absent', meets: '{a1} a1=x', ends: FAILS },
    {
      it: 'fails whatever the client has seen',
      does: 'put y over a1 if absent',
      meets: '{a1} a1=x',
      ends: FAILS
    },
    {
      it: 'asks no handler then',
      does: 'put y!put if absent',
      meets: '{a1} a1=x!update',
      ends: FAILS
    }
  ])
})

describe('a put over the object as the client saw it', () => {
  rows([
    {
      it: 'supersedes it without a context of its own',
      does: 'put y if a1',
      meets: '{a1} a1=x',
      ends: 'permit → commit 1 [y over a1] as 3.2.2'
    },
    {
      it: 'supersedes all concurrent versions, if all were seen',
      does: 'put z if a1 b1',
      meets: '{a1 b1} a1=x b1=y',
      ends: 'permit → commit 1 [z over a1 b1] as 3.2.2'
    },
    {
      it: 'supersedes the equal of a version that a second coordinator made',
      does: 'put z if a1',
      meets: '{a1 b1} a1=x b1=x',
      ends: 'permit → commit 1 [z over a1 b1] as 3.2.2'
    },
    { it: 'fails if one was not', does: 'put z if a1', meets: '{a1 b1} a1=x b1=y', ends: FAILS },
    { it: 'fails over a later version', does: 'put z if a1', meets: '{a2} a2=y', ends: FAILS },
    {
      it: 'fails if one of several versions was deleted since',
      does: 'put z if a1 b1',
      meets: '{a2 b1} a2=† b1=y',
      ends: FAILS
    },
    { it: 'fails where it was deleted', does: 'put z if a1', meets: '{a2} a2=†', ends: FAILS },
    { it: 'fails where it has expired', does: 'put z if a1', meets: '{a1} a1=x@99', ends: FAILS },
    {
      it: 'still asks the object, which decides',
      does: 'put y update if a1',
      meets: '{a1} a1=x!update',
      asks: ['update x, incoming y → refuse'],
      ends: 'respond 1 REFUSED'
    }
  ])

  it('asks everybody before a version that nobody nearby knows counts as gone', () => {
    scenario(`
      > arrive 1 put z if a2
      read 1
      > reconciled 1 {a1} a1=x
      read 1 everyone
      > reconciled 1 {a2} a2=y
      permit 1
      > permitted 1 yes
      commit 1 [z over a2] as 3.2.2
    `)
    scenario(`
      > arrive 1 put z if a2
      read 1
      > reconciled 1 {}
      read 1 everyone
      > reconciled 1 {}
      respond 1 PRECONDITION_FAILED
    `)
  })
})

describe('a put over any object', () => {
  rows([
    {
      it: 'supersedes what its context covers',
      does: 'put y over a1 if there',
      meets: '{a1 b1} a1=x b1=z',
      ends: 'permit → commit 1 [y over a1] as 3.2.2'
    },
    { it: 'fails where none is', does: 'put y if there', meets: '{a1} a1=†', ends: FAILS }
  ])
})

describe('a delete of the object as the client saw it', () => {
  rows([
    {
      it: 'deletes it',
      does: 'delete if a1',
      meets: '{a1} a1=x',
      ends: 'permit → commit 1 [† over a1] as 3.2.2'
    },
    { it: 'fails over a later version', does: 'delete if a1', meets: '{a2} a2=x', ends: FAILS },
    { it: 'fails where there is none', does: 'delete if a1', meets: '{a1} a1=†', ends: FAILS }
  ])
})

describe('of two puts at once where nothing may be', () => {
  it('the second one looks when the first one has written', () => {
    scenario(`
      > arrive 1 put x if absent
      read 1
      > arrive 2 put y if absent
      read 2
      > reconciled 1 {}
      permit 1
      > reconciled 2 {}
      > permitted 1 yes
      commit 1 [x#new] as 3.2.2
      > committed 1 {a1} a1=x as a1
      respond 1 ok {a1} wrote a1
      refresh 2
      > refreshed 2 {a1} a1=x
      respond 2 PRECONDITION_FAILED
    `)
  })
})

it('the failure says what is there', () => {
  const messageOf = (conditions: Conditions, versions: string): string | undefined => {
    const answers: ClientResponse[] = []
    const core = new Objects({
      ...{ self: 'A', secret: '', options: OBJECTS_DEFAULTS, wall: () => 100 },
      emit: (effect) => effect.type === 'respond' && answers.push(effect.response)
    })
    core.arrive(1, { op: 'delete', key: 'k', conditions }, { id: 'client' }, 100)
    const found = { record: record(versions), local: null, quorum: { n: 3, r: 2, w: 2 } }
    core.reconciled(1, { ...found, list: ['A'], answers: new Map() }, 100)
    const [answer] = answers
    return answer?.ok === false ? answer.failure.message : undefined
  }
  assert.equal(
    messageOf({ match: '*' }, '{}'),
    'there is no object under this key; nothing was written'
  )
  assert.equal(
    messageOf({ noneMatch: '*' }, '{a1} a1=x'),
    'there is an object under this key already: it is version aaaaaaaa:1; nothing was written'
  )
  assert.equal(
    messageOf({ noneMatch: [vector('a1')] }, '{a1} a1=x'),
    'there is an object under this key already: it is version aaaaaaaa:1; nothing was written'
  )
  assert.equal(
    messageOf({ match: [vector('a1')] }, '{a1 b1} a1=x b1=y'),
    'the object is not as the given context has it: it has the concurrent versions aaaaaaaa:1, bbbbbbbb:1; nothing was written'
  )
})
