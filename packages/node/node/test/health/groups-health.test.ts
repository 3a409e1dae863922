// What `halley health` says about the groups of ordered objects.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { GroupMember, GroupView } from '../../src/cores/index.ts'
import { judgeGroups } from '../../src/health/groups.ts'

/** `A b C`: capitals are current, and the others silent. */
function members(text: string): GroupMember[] {
  return text.split(' ').map((name) => ({
    node: name.toUpperCase(),
    state: name === name.toUpperCase() ? 'current' : 'silent'
  }))
}

/**
 * Judges two groups: a healthy one, and one with these members.
 * @param down a node that is known to be down, whatever the group says
 */
function judged(text: string, rest: Partial<GroupView> = {}, down = '') {
  const whole: GroupView = {
    group: 0,
    state: 'serving',
    members: members('X Y Z'),
    revision: 5,
    era: 0
  }
  return judgeGroups(
    [whole, { ...whole, group: 1, members: members(text), ...rest }],
    (node) => node === down
  )
}

test('a node may be stopped only if every group keeps its majority', () => {
  const mayStop = (...given: Parameters<typeof judged>) => judged(...given).beforeStop === undefined
  assert.deepEqual(
    ['A B C', 'A B c', 'A B C D e', 'A B C d e', 'A B', 'A'].map((text) => mayStop(text)),
    [true, false, true, false, false, false]
  )
  assert.equal(mayStop('A B C', {}, 'C'), false, 'the leader has not noticed the stop yet')
  assert.equal(
    mayStop('A B D', { outgoing: members('A B c') }),
    false,
    'the former members count during a change'
  )
  assert.equal(mayStop('A B C', { state: 'electing' }), false)
})

test('the summary names the worst state, and who is missing', () => {
  assert.deepEqual(judged('A B C'), {
    summary: 'all 2 groups of ordered objects have all their members',
    warning: undefined,
    beforeStop: undefined
  })
  assert.equal(
    judged('A B c').warning,
    '1 of the 2 groups of ordered objects lacks a member (down or behind: C)'
  )
  assert.match(
    judged('A b c', { state: 'lost' }).summary,
    /has no majority \(down or behind: B, C\)\. Bring .* back.*Only if .*halley recover.*can lose/
  )
})

test('no node may be stopped while a leader is silent: only it knows who has caught up', () => {
  assert.match(judged('a B C D E', { leader: 'A' }).beforeStop ?? '', /electing a leader/)
})

test('a group with fewer than N members lacks one', () => {
  const group: GroupView = {
    group: 0,
    state: 'serving',
    members: members('A B'),
    revision: 5,
    era: 0
  }
  assert.match(judgeGroups([group], () => false, 3).summary, /lacks a member/)
})

test('requests fail when a group has lost its majority, even before it has noticed', () => {
  assert.equal(judged('A B C', {}, 'C').failing, undefined)
  assert.equal(judged('A B C', { state: 'electing' }).failing, undefined)
  assert.match(judged('A B', {}, 'B').failing ?? '', /^1 of the 2 groups .* no majority/)
  assert.match(judged('A b c', { state: 'lost' }).failing ?? '', /no majority/)
})
