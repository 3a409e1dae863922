// How a node without a member weighs the words of witnesses. The group's list is a to e, and x is
// far from it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TRANSITION_MS } from '@halley/model'
import type { GroupStatus } from '../src/group-messages.ts'
import { Witnesses } from '../src/groups/witnesses.ts'
import { ORDER_DEFAULTS } from '../src/options.ts'
import { BORN } from './cluster.ts'

const { electionMs, heartbeatMs } = ORDER_DEFAULTS

class Judge {
  now = 0
  questions = 0
  list = 'abcde'
  readonly witnesses: Witnesses

  constructor({ n = 3, mayBeCreator = false } = {}) {
    this.witnesses = new Witnesses({
      self: 'self',
      options: { electionMs, heartbeatMs, quorum: { n, r: n, w: n } },
      now: () => this.now,
      placement: { list: (_, found) => found([...this.list]) },
      memberOf: () => undefined,
      mayBeCreator: () => mayBeCreator,
      ask: () => this.questions++
    })
    this.witnesses.believes(0, 'anybody')
  }

  /**
   * Each witness names its voters, the leader first. Then time passes, by default until silent
   * witnesses are given up.
   */
  hears(words: Record<string, string>, { hasLeader = true, ms = 2 * heartbeatMs } = {}): this {
    for (const [witness, voters] of Object.entries(words)) {
      const members = { voters: [...voters].map((node) => BORN + node) }
      const status: Partial<GroupStatus> = {
        member: BORN + witness,
        members,
        ...(hasLeader && { leader: voters.charAt(0) })
      }
      this.witnesses.heard(0, witness, status as GroupStatus)
    }
    this.now += ms
    return this
  }

  believes(node: string): boolean {
    return this.witnesses.believes(0, node)
  }
}

test('a node is believed if as many others name it as object', () => {
  assert.equal(new Judge().hears({ a: 'ae', b: 'bc' }).believes('e'), true)
  assert.equal(new Judge().hears({ a: 'ae', b: 'bc', c: 'bc', e: 'ae' }).believes('e'), false)
})

test('silent witnesses are awaited unless a majority names the node, and are asked once in a heartbeat', () => {
  const judge = new Judge().hears({ a: 'abc' }, { ms: 0 })
  assert.equal(judge.believes('c'), false)
  assert.equal(judge.hears({ b: 'abc' }, { ms: 0 }).believes('c'), true)
  assert.equal(judge.questions, 5)
})

test('witnesses without a leader object only during an election, but some witness still has to name the node', () => {
  const [former, lapse] = [
    { b: 'bc', c: 'bc' },
    { hasLeader: false, ms: 3 * electionMs }
  ]
  const judge = new Judge().hears({ a: 'ae' }).hears(former, lapse)
  assert.equal(judge.believes('e'), false)
  assert.equal(judge.hears(former, lapse).believes('e'), true)
  assert.equal(new Judge().hears(former, lapse).hears(former, lapse).believes('e'), false)
})

test('if no witness has a member, a far node is believed only as the creator or with N = 1, and delivers no messages', () => {
  const verdicts = (judge: Judge, node: string) => [
    judge.hears({}).believes(node),
    judge.witnesses.wasMember(0, node)
  ]
  assert.deepEqual(verdicts(new Judge(), 'e'), [true, true])
  assert.deepEqual(verdicts(new Judge(), 'x'), [false, false])
  for (const options of [{ mayBeCreator: true }, { n: 1 }])
    assert.deepEqual(verdicts(new Judge(options), 'x'), [true, false])
})

test('a node that the witnesses have named counts for ten minutes', () => {
  const judge = new Judge().hears({ a: 'ax' })
  const verdicts = [0, TRANSITION_MS - 1, 1].flatMap((ms) => {
    judge.now += ms
    return [judge.believes('x'), judge.witnesses.wasMember(0, 'x')]
  })
  assert.deepEqual(verdicts, [true, true, true, true, false, false])
})

test('the word of a witness ends when it leaves the list', () => {
  const judge = new Judge({ mayBeCreator: true }).hears({ a: 'ax' })
  judge.list = 'bcde'
  assert.equal(judge.witnesses.wasMember(0, 'x'), false)
})
