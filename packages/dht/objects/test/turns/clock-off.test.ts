// A node whose clock is an hour behind leaves lifetimes and timers to others.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { encodeValue } from '@halley/model'
import { record } from '../../../model/test/words.ts'
import { clockFailure, lifetimeFailure } from '../../src/turns/clock-off.ts'

const HOUR = 3_600_000
const put = { op: 'put', key: 'k', value: encodeValue(1) } as const
const plain = record('{a1} a1=x')
const mortal = { siblings: plain.siblings.map((sibling) => ({ ...sibling, expiresAt: 5 })) }
const content = { kind: 'value', state: encodeValue(1), born: '', writtenAt: 1 } as const

describe('with a wrong clock, a coordinator', () => {
  it('leaves lifetimes and ticks to others', () => {
    assert.equal(clockFailure(HOUR, { ...put, expiresAt: 9 }, plain)?.code, 'CLOCK_OFF')
    assert.equal(clockFailure(HOUR, { op: 'get', key: 'k' }, mortal)?.code, 'CLOCK_OFF')
    assert.equal(
      clockFailure(HOUR, { op: 'tick', key: 'k', on: 'primary' }, plain)?.code,
      'CLOCK_OFF'
    )
    assert.equal(
      lifetimeFailure(HOUR, [{ supersedes: [], content: { ...content, expiresAt: 9 } }])?.code,
      'CLOCK_OFF'
    )
  })
  it('sets no timer, and leaves objects with timers to others', () => {
    const timers = [{ name: 'beat', due: 5, on: 'primary' }] as const
    const ticking = { siblings: plain.siblings.map((sibling) => ({ ...sibling, timers })) }
    assert.equal(clockFailure(HOUR, put, ticking)?.code, 'CLOCK_OFF')
    assert.equal(
      lifetimeFailure(HOUR, [{ supersedes: [], content: { ...content, timers } }])?.code,
      'CLOCK_OFF'
    )
  })
  it('does all else', () => {
    assert.equal(clockFailure(HOUR, put, plain), undefined)
    assert.equal(clockFailure(HOUR, { op: 'get', key: 'k' }, plain), undefined)
    assert.equal(lifetimeFailure(HOUR, [{ supersedes: [], content }]), undefined)
  })
  it('does everything once its clock is right', () => {
    assert.equal(clockFailure(0, { ...put, expiresAt: 9 }, mortal), undefined)
  })
})
