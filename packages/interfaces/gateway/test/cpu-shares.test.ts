// The rules for visitors' shares of the CPU (access/shares.ts), in simulated time.
import assert from 'node:assert/strict'
import test from 'node:test'
import { HEAVY_MS, Shares } from '../src/access/shares.ts'

interface Flood {
  readonly inputMs: number
  readonly workMs?: number
  readonly fails?: boolean
  /**
   * From the start of one request to that of the next. Default: as fast as the node serves them.
   */
  readonly everyMs?: number
  /**
   * The address of another client, which makes a light request every 100 ms on a connection of its
   * own. The flood comes from 'eve'.
   */
  readonly other?: string | undefined
}

const [WARM_MS, RUN_MS] = [5_000, 65_000]

/**
 * Returns the share of the time that the flood took after its start, and its refusals. The other
 * client is never delayed.
 */
function run(
  { inputMs, workMs = 0, fails = false, everyMs = 0, other }: Flood,
  shares = new Shares(),
  from = 0
) {
  const visit = { visitor: 'eve', connection: {}, kind: 'flood', inputMs }
  const light = { visitor: other ?? '', connection: {}, kind: 'light', inputMs: 0.2 }
  let [takenMs, refused, otherAt] = [0, 0, from]
  for (let now = from; now < from + RUN_MS;) {
    if (other !== undefined && now >= otherAt) {
      otherAt = now + 100
      shares.seen(other, now)
      assert.deepEqual(shares.decide(light, now), { waitMs: 0, paidMs: 0.2 })
      shares.settle(light, 0.2, 0, false, now)
    }
    shares.seen('eve', now)
    const decision = shares.decide(visit, now)
    if ('retryAfterMs' in decision) {
      refused++
      now += 100
      continue
    }
    const done = now + decision.waitMs + inputMs + workMs
    shares.settle(visit, decision.paidMs, workMs, fails, done)
    if (now >= from + WARM_MS) takenMs += inputMs + workMs
    now = Math.max(done, now + everyMs)
  }
  return { share: takenMs / (RUN_MS - WARM_MS), refused }
}

const HEAVY: Flood[] = [{ inputMs: 100 }, { inputMs: HEAVY_MS + 1 }, { inputMs: 0.2, workMs: 30 }]

test('a visitor who is alone may take the whole node', () => {
  for (const flood of [...HEAVY, { inputMs: 2 }]) {
    const { share, refused } = run(flood)
    assert.ok(share > 0.99 && refused === 0, JSON.stringify([flood, share]))
  }
})

test('beside others, also at its own address, a flood of heavy requests gets less than a hundredth of the time', () => {
  for (const other of ['ann', 'eve'])
    for (const flood of HEAVY) {
      const { share } = run({ ...flood, other })
      assert.ok(share > 0.001 && share < 0.007, JSON.stringify([other, flood, share]))
    }
})

test('heavy requests at a moderate rate are all served, and so are they again after a flood', () => {
  const shares = new Shares()
  const moderate = { inputMs: 40, everyMs: 500, other: 'ann' }
  assert.equal(run(moderate, shares).refused, 0)
  assert.ok(run({ inputMs: 40, other: 'ann' }, shares, RUN_MS).refused > 0)
  assert.equal(run(moderate, shares, 2 * RUN_MS + 35_000).refused, 0)
})

test('a flood of light requests is slowed to a third of the time, and none is refused', () => {
  const { share, refused } = run({ inputMs: 2, other: 'ann' })
  assert.ok(share > 0.3 && share < 0.35 && refused === 0, `${share}`)
})

test('while the node is busy that share shrinks, but a visitor who is alone keeps all', () => {
  const shareAfter = (samples: readonly number[], other?: string): number => {
    const shares = new Shares()
    for (const utilization of samples) shares.sampled(utilization)
    return Math.round(100 * run({ inputMs: 2, other }, shares).share)
  }
  const [saturated, relaxed] = [Array(20).fill(1), Array(8).fill(0.4)]
  assert.equal(shareAfter(saturated, 'ann'), 1)
  assert.equal(shareAfter(saturated), 100)
  assert.equal(shareAfter([...saturated, ...relaxed], 'ann'), 33)
})

test('heavy requests that are wrong get 2 % even of an idle node', () => {
  const { share } = run({ inputMs: 100, fails: true })
  assert.ok(share > 0.015 && share < 0.025, `${share}`)
})

test('requests that arrive together cannot overdraw a share together', () => {
  const shares = new Shares()
  shares.seen(undefined, 0)
  const admitted = (inputMs: number): number =>
    Array.from({ length: 1_000 }, () =>
      shares.decide({ visitor: 'eve', connection: {}, kind: '', inputMs }, 0)
    ).filter((decision) => 'waitMs' in decision).length
  assert.equal(admitted(90), 2)
  assert.equal(admitted(3), 233)
})

test('a stall does not make the others look absent, but a flood is served again once they have left', () => {
  const shares = new Shares()
  const isAdmitted = (now: number): boolean =>
    'waitMs' in shares.decide({ visitor: 'eve', connection: {}, kind: '', inputMs: 250 }, now)
  shares.seen('ann', 0)
  assert.deepEqual([0, 0, 3_000, 11_000, 11_000].map(isAdmitted), [true, false, false, true, true])
})
