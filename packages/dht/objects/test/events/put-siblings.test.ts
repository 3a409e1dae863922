// What a put does where there are several versions, and how many it may leave behind.
// ../support/rows.ts explains the notation of the tables.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  type ObjectRecord,
  type PutRequest,
  SIBLINGS,
  SIBLINGS_BYTES,
  VALUE_BYTES
} from '@halley/model'
import { actor, life, vector } from '../../../model/test/words.ts'
import { putStep } from '../../src/events/put.ts'
import { rows } from '../support/rows.ts'
import { timeless } from '../support/timeless.ts'

describe('put over siblings: each decides for itself', () => {
  rows([
    {
      it: 'only the last is written, even if the others would get the same state',
      does: 'put z update',
      meets: '{a1 b1} a1=x!update b1=y!update',
      asks: ['update x, incoming z → keep z', 'update y, incoming z, local {} → keep z'],
      ends: 'permit → commit 1 [z!update over b1] as 3.2.2'
    },
    {
      it: 'with the context of all, only the last is asked, and it replaces the others',
      does: 'put z update over a1 b1',
      meets: '{a1 b1} a1=x!update b1=y!update',
      asks: ['update y, incoming z → keep z'],
      ends: 'permit → commit 1 [z!update over a1 b1] as 3.2.2'
    },
    {
      it: 'a plain value beside the object is replaced as by any put',
      does: 'put z update',
      meets: '{a1 b1} a1=x!update b1=y',
      asks: ['update x, incoming z → keep'],
      ends: 'permit → commit 1 [x!update over a1 b1] as 3.2.2'
    },
    {
      it: 'so it stays if the context does not cover it',
      does: 'put z update over a1',
      meets: '{a1 b1} a1=x!update b1=y',
      asks: ['update x, incoming z → keep'],
      ends: 'respond 1 ok {a1} wrote nothing'
    },
    {
      it: 'one refuses: nothing happens, whatever the others said',
      does: 'put z update',
      meets: '{a1 b1} a1=x!update b1=y!update',
      asks: ['update x, incoming z → keep z', 'update y, incoming z, local {} → refuse'],
      ends: 'respond 1 CONFLICT'
    },
    {
      it: 'equal versions are asked once, and superseded together',
      does: 'put z update',
      meets: '{a1 b1} a1=x!update b1=x!update',
      asks: ['update x, incoming z → keep z'],
      ends: 'permit → commit 1 [z!update over a1 b1] as 3.2.2'
    },
    {
      it: 'of several keepers that changed, the latest alone is written: the put took effect once',
      does: 'put z update',
      meets: '{a1 b1 c1} a1=x!update b1=y!update c1=w!update',
      asks: [
        'update x, incoming z → keep xx',
        'update y, incoming z, local {} → keep yy',
        'update w, incoming z, local {} → keep'
      ],
      ends: 'permit → commit 1 [yy!update over b1] as 3.2.2'
    },
    {
      it: 'also where the latest of them deletes itself',
      does: 'put z update',
      meets: '{a1 b1} a1=x!update b1=y!update',
      asks: ['update x, incoming z → keep xx', 'update y, incoming z, local {} → keep deleteSelf'],
      ends: 'permit → commit 1 [† over b1] as 3.2.2'
    }
  ])
})

describe('put: the number of siblings is bounded', () => {
  /** A record with `count` concurrent versions: `{a3} a1=v1 a2=v2 a3=v3`. */
  const siblings = (count: number, first = 'v1'): string =>
    `{a${count}} ${[first, ...Array.from({ length: count - 1 }, (_, at) => `v${at + 2}`)].map((value, at) => `a${at + 1}=${value}`).join(' ')}`

  rows([
    {
      it: 'a put that would make one too many is refused',
      does: 'put x over nothing',
      meets: siblings(SIBLINGS),
      ends: 'respond 1 SIBLINGS_FULL'
    },
    {
      it: 'the last one that fits is let in',
      does: 'put x over nothing',
      meets: siblings(SIBLINGS - 1),
      ends: 'commit 1 [x] as 3.2.2'
    },
    {
      it: 'a put that reconciles is never refused',
      does: `put x over a${SIBLINGS + 4}`,
      meets: siblings(SIBLINGS + 4),
      ends: `commit 1 [x over ${Array.from({ length: SIBLINGS + 4 }, (_, at) => `a${at + 1}`)
        .sort()
        .join(' ')}] as 3.2.2`
    },
    {
      it: 'one that leaves as many as there were, and that is too many, is refused',
      does: 'put x over a1',
      meets: siblings(SIBLINGS + 1),
      ends: 'respond 1 SIBLINGS_FULL'
    },
    {
      it: 'one that leaves fewer is let in, though there still are too many',
      does: 'put x over a2',
      meets: siblings(SIBLINGS + 2),
      ends: 'commit 1 [x over a1 a2] as 3.2.2'
    },
    {
      it: 'one that leaves as many as are allowed is let in',
      does: 'put x over a1',
      meets: siblings(SIBLINGS),
      ends: 'commit 1 [x over a1] as 3.2.2'
    },
    {
      it: 'an object that keeps itself, changed, is refused where there are too many',
      does: 'put x update over nothing',
      meets: siblings(SIBLINGS + 1, 'v1!update'),
      asks: ['update v1, incoming x → keep xx'],
      ends: 'respond 1 SIBLINGS_FULL'
    },
    {
      it: 'an object that keeps itself adds nothing, so it is not refused',
      does: 'put x update over nothing',
      meets: siblings(SIBLINGS + 1, 'v1!update'),
      asks: ['update v1, incoming x → keep'],
      ends: 'respond 1 ok {} wrote nothing'
    }
  ])
})

describe('put: the bytes of siblings are bounded', () => {
  /** This many versions, each as large as it may be. */
  function large(count: number): ObjectRecord {
    const siblings = Array.from({ length: count }, (_, at) => ({
      dot: { actor: actor('a'), counter: at + 1 },
      kind: 'value' as const,
      state: new Uint8Array(VALUE_BYTES).fill(at),
      born: life('0'),
      writtenAt: 0
    }))
    return { context: { [actor('a')]: count }, siblings }
  }

  function step(record: ObjectRecord, request: Omit<PutRequest, 'op' | 'key'>) {
    return putStep({
      request: { op: 'put', key: 'k', ...request },
      caller: { id: 'client' },
      record,
      live: record.siblings,
      local: null,
      ...timeless,
      quorum: { n: 3, r: 2, w: 2 },
      now: 100,
      seed: () => 's',
      made: new Map(),
      outcomes: []
    })
  }

  const value = new Uint8Array(VALUE_BYTES)
  const most = Math.floor(SIBLINGS_BYTES / VALUE_BYTES)

  it('a put that would make it too much is refused, with the counts', () => {
    const refused = step(large(most), { value, context: {} })
    assert.ok(refused.do === 'fail')
    assert.equal(refused.failure.code, 'SIBLINGS_FULL')
    assert.equal(refused.failure.details?.allowed, SIBLINGS_BYTES)
    assert.ok(Number(refused.failure.details?.used) > SIBLINGS_BYTES)
  })

  it('one that fits is let in', () =>
    assert.equal(step(large(most - 2), { value, context: {} }).do, 'commit'))

  it('one that reconciles all is let in, however much there was', () => {
    assert.equal(step(large(12), { value, context: vector('a12') }).do, 'commit')
  })

  it('one that leaves less than there was is let in', () => {
    assert.equal(step(large(12), { value, context: vector('a2') }).do, 'commit')
  })
})

describe('put: the quorum of what it replaces', () => {
  rows([
    {
      it: 'is the new version’s too',
      does: 'put y over a1',
      meets: '{a1} a1=x/5.3.4',
      ends: 'commit 1 [y/5.3.4 over a1] as 5.3.4'
    },
    {
      it: 'unless the put names its own',
      does: 'put y/1.1.1 over a1',
      meets: '{a1} a1=x/5.3.4',
      ends: 'commit 1 [y/1.1.1 over a1] as 1.1.1'
    },
    {
      it: 'stays where the object keeps itself, changed',
      does: 'put y/1.1.1 update',
      meets: '{a1} a1=x!update/5.3.4',
      asks: ['update x, incoming y → keep xy'],
      ends: 'permit → commit 1 [xy!update/5.3.4 over a1] as 5.3.4'
    }
  ])
})
