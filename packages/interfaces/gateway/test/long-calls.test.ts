// A visitor may make one long call, and pays for it afterwards, also if it fails at another node.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { HalleyError } from 'halley'
import { priceOfFailure } from '../src/access/prices.ts'
import { Shares } from '../src/access/shares.ts'
import type { Call } from '../src/call.ts'

test('after a long call that has failed, a visitor keeps its light calls, and has to wait for the next long one', () => {
  const shares = new Shares()
  const decide = (kind: string, now: number) => {
    const visit = { visitor: '10.0.0.1', connection: {}, kind, inputMs: 0.2 }
    shares.seen('10.0.0.2', now)
    shares.seen(visit.visitor, now)
    return { visit, decision: shares.decide(visit, now) }
  }
  const { visit, decision } = decide('sort', 0)
  assert.deepEqual(decision, { waitMs: 0, paidMs: 0.2 })
  const thrown = new HalleyError('HANDLER_THREW', 'no', { method: 'sort', steps: 2 ** 27 })
  const price = priceOfFailure({ about: {} } as Call, thrown)
  assert.ok(price > 1_000)
  shares.settle(visit, 0.2, price, false, 1_000)
  assert.ok('retryAfterMs' in decide('sort', 1_001).decision)
  assert.ok('waitMs' in decide('read', 1_002).decision)
  assert.ok('waitMs' in decide('sort', 60_000).decision)
})
