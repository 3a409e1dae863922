// Tests the gets and puts that a node serves under a restriction, because it is not their
// coordinator or has not read a quorum (src/events/restricted.ts).
// In the traces (../support/scenario.ts), `direct` is the restriction `no-side-effects`, and
// HEDGE_DECLINED leaves the request to the coordinator.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { EMPTY_RECORD } from '@halley/model'
import { record, sibling } from '../../../model/test/words.ts'
import { shouldDecline } from '../../src/events/restricted.ts'
import { scenario } from '../support/scenario.ts'

describe('get: directly, from the coordinator’s own copy, because it has a second', () => {
  const declined = (text: string): boolean => {
    const held = record(text)
    const object = { record: held, list: [], quorum: { n: 1, r: 1, w: 1 } }
    return shouldDecline(
      { op: 'get', key: 'k', alone: true, restriction: 'no-side-effects' },
      object,
      held.siblings,
      'B'
    )
  }

  it('is answered, with or without a handler', () => {
    assert.equal(declined('{a1} a1=x!get'), false)
    assert.equal(declined('{a1} a1=x'), false)
  })

  it('is carried out as usual if there is no object, several versions are to be merged, or the object has its own quorum', () => {
    for (const text of ['{} ', '{a1 b1} a1=x!merge b1=y!merge', '{a1} a1=x!get/5.3.3'])
      assert.equal(declined(text), true, text)
  })
})

describe('get: directly, at a home that is not the coordinator', () => {
  it('is answered by handlers of which nothing comes but the reply', () => {
    scenario(`
      > arrive 1 get direct
        read 1
      > reconciled 1 {a1} a1=x!get
        invoke 1 get x, without local
      > finished 1 keep reply=r
        respond 1 ok {a1} a1=r
    `)
  })

  it('is left to the coordinator where they change the object, its own state here, or call others', () => {
    for (const outcome of ['keep y', 'keep x local=1', 'keep x deleteSelf']) {
      scenario(`
        > arrive 1 get direct
          read 1
        > reconciled 1 {a1} a1=x!get
          invoke 1 get x, without local
        > finished 1 ${outcome}
          respond 1 HEDGE_DECLINED
      `)
    }
    scenario(`
      > arrive 1 get direct
        read 1
      > reconciled 1 {a1} a1=x!get
        invoke 1 get x, without local
      > finished 1 calls lookup
        drop 1
        respond 1 HEDGE_DECLINED
    `)
  })

  it('fails for a watcher if the handler changes something, without a second run', () => {
    scenario(`
      > arrive 1 get watching direct
        read 1
      > reconciled 1 {a1} a1=x!get
        invoke 1 get x, without local
      > finished 1 keep y deleteSelf reply=r
        respond 1 METHOD_WRITES
    `)
  })

  it('is left to the coordinator by versions that are to be merged', () => {
    scenario(`
      > arrive 1 get direct
        read 1
      > reconciled 1 {a1 b1} a1=x!merge b1=y!merge
        respond 1 HEDGE_DECLINED
    `)
  })

  it('is left to the coordinator where the handler uses `local`, which it is not given here', () => {
    scenario(`
      > arrive 1 get direct
        read 1
      > reconciled 1 {a1} a1=x!get local=7
        invoke 1 get x, without local
      > finished 1 fails LOCAL_WITHHELD
        respond 1 HEDGE_DECLINED
    `)
  })

  it('is left to the coordinator where this node is no home', () => {
    const request = { op: 'get', key: 'k', restriction: 'no-side-effects' } as const
    const object = { record: EMPTY_RECORD, list: ['B', 'C', 'A'], quorum: { n: 3, r: 2, w: 2 } }
    assert.equal(shouldDecline(request, object, [sibling('a1=x!get')], 'A'), false)
    assert.equal(shouldDecline(request, object, [sibling('a1=x!get')], 'D'), true)
    assert.equal(
      shouldDecline({ ...request, watching: true }, object, [sibling('a1=x!get')], 'D'),
      false
    )
  })

  it('is left to the coordinator where quorums do not overlap: there only it sees what it has just written', () => {
    scenario(`
      > arrive 1 get direct
        read 1
      > reconciled 1 {a1} a1=x/3.1.2
        respond 1 HEDGE_DECLINED
    `)
  })

  it('fails where a handler fails, as it would at the coordinator', () => {
    scenario(`
      > arrive 1 get direct
        read 1
      > reconciled 1 {a1} a1=x!get
        invoke 1 get x, without local
      > finished 1 fails HANDLER_THREW
        respond 1 HANDLER_THREW
    `)
  })
})

describe('put: directly, at a home that is not the coordinator', () => {
  it('is made over nothing, and over a plain value', () => {
    scenario(`
      > arrive 1 put x direct over nothing
        read 1
      > reconciled 1 {}
        commit 1 [x#new] as 3.2.2
    `)
  })

  it('is left to the coordinator where code has to decide about it', () => {
    scenario(`
      > arrive 1 put x direct
        read 1
      > reconciled 1 {a1} a1=y!get
        respond 1 HEDGE_DECLINED
    `)
  })
})
