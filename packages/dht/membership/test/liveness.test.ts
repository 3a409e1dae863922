// Which peers count as up. Each test is the log of what one node reports of its peers.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as fc from 'fast-check'
import { MEMBERSHIP_DEFAULTS } from '../src/options.ts'
import { Liveness, type LivenessOptions } from '../src/peers/liveness.ts'

const OPTIONS = { probeAfterMs: 100, probeAtMostMs: 800, forgetAfterMs: 5_000, downAtMost: 3 }

function setUp(options: Partial<LivenessOptions> = {}): {
  liveness: Liveness
  take: () => string[]
} {
  const lines: string[] = []
  const liveness = new Liveness({ ...OPTIONS, ...options }, ({ type, peer }) =>
    lines.push(`${type} ${peer}`)
  )
  return { liveness, take: () => lines.splice(0) }
}

/** Ticks at each deadline up to `end`. Returns the reports with their times, as `100 probe B`. */
function pass(liveness: Liveness, take: () => string[], end: number): string[] {
  const said: string[] = []
  for (
    let next = liveness.deadline();
    next !== undefined && next.at <= end;
    next = liveness.deadline()
  ) {
    liveness.tick(next.at)
    said.push(...take().map((line) => `${next?.at} ${line}`))
  }
  return said
}

describe('liveness: suspicion', () => {
  it('a peer that was never suspected is up, and there is no deadline', () => {
    const { liveness, take } = setUp()
    liveness.heard('B')
    assert.equal(liveness.isDown('B'), false)
    assert.equal(liveness.deadline(), undefined)
    assert.deepEqual(take(), [])
  })

  it('a suspected peer is down at once, and reported once', () => {
    const { liveness, take } = setUp()
    liveness.suspect('B', 0)
    liveness.suspect('B', 50)
    assert.equal(liveness.isDown('B'), true)
    assert.deepEqual(take(), ['down B'])
    assert.deepEqual(liveness.deadline(), { at: 100, reason: 'probe a silent peer' })
  })

  it('any message from it makes it up again at once, is reported once, and ends the probing', () => {
    const { liveness, take } = setUp()
    liveness.suspect('B', 0)
    liveness.heard('B')
    liveness.heard('B')
    assert.equal(liveness.isDown('B'), false)
    assert.equal(liveness.deadline(), undefined)
    assert.deepEqual(take(), ['down B', 'up B'])
  })

  it('each peer is judged by itself', () => {
    const { liveness, take } = setUp()
    liveness.suspect('B', 0)
    liveness.suspect('C', 0)
    liveness.heard('B')
    assert.deepEqual([liveness.isDown('B'), liveness.isDown('C')], [false, true])
    assert.deepEqual(take(), ['down B', 'down C', 'up B'])
  })
})

// A peer is "missed" when an operation has to do without it, because it is down.
describe('liveness: probing', () => {
  it('a peer that is missed is probed, each time after twice as long, up to a limit', () => {
    const { liveness, take } = setUp()
    liveness.suspect('B', 0)
    take()
    const said: string[] = []
    for (let now = 0; now <= 3_200; now += 50) {
      liveness.missed('B', now)
      liveness.tick(now)
      said.push(...take().map((line) => `${now} ${line}`))
    }
    const probes = [100, 300, 700, 1_500, 2_300, 3_100].map((at) => `${at} probe B`)
    assert.deepEqual(said, probes)
  })

  it('a peer that is not missed is probed once', () => {
    const { liveness, take } = setUp()
    liveness.suspect('B', 0)
    take()
    assert.deepEqual(pass(liveness, take, 5_000), ['100 probe B'])
    assert.equal(liveness.isDown('B'), true)
  })

  it('a peer that is missed again after a while is probed at once, and only once', () => {
    const { liveness, take } = setUp()
    liveness.suspect('B', 0)
    pass(liveness, take, 2_000)
    for (const now of [2_000, 2_010, 2_020]) liveness.missed('B', now)
    assert.deepEqual(take(), ['probe B'])
    assert.deepEqual(pass(liveness, take, 5_000), ['2400 probe B'])
  })

  it('a peer that is up is not probed', () => {
    const { liveness, take } = setUp()
    liveness.missed('B', 0)
    assert.deepEqual(take(), [])
    assert.equal(liveness.deadline(), undefined)
  })

  it('no probe comes before it is due, or twice at the same time', () => {
    const { liveness, take } = setUp()
    liveness.suspect('B', 0)
    take()
    liveness.tick(99)
    assert.deepEqual(take(), [])
    liveness.tick(100)
    liveness.tick(100)
    assert.deepEqual(take(), ['probe B'])
  })

  it('after a long sleep of this node there is one probe, not many', () => {
    const { liveness, take } = setUp()
    liveness.suspect('B', 0)
    take()
    liveness.tick(4_000)
    assert.deepEqual(take(), ['probe B'])
    assert.equal(liveness.deadline()?.at, 4_200)
  })

  it('the first probe comes soon again if the peer was up in between', () => {
    const { liveness, take } = setUp()
    liveness.suspect('B', 0)
    pass(liveness, take, 1_000)
    liveness.heard('B')
    liveness.suspect('B', 1_000)
    take()
    assert.deepEqual(pass(liveness, take, 1_200), ['1100 probe B'])
    liveness.missed('B', 1_200)
    assert.deepEqual(pass(liveness, take, 1_400), ['1300 probe B'])
  })
})

describe('liveness: bounds', () => {
  it('a peer that is silent for too long is forgotten', () => {
    const { liveness, take } = setUp()
    liveness.suspect('B', 0)
    take()
    const said = pass(liveness, take, 1_000_000)
    assert.equal(said.at(-1), '5001 up B')
    assert.equal(liveness.isDown('B'), false)
    assert.equal(liveness.deadline(), undefined)
  })

  it('if too many peers are down, the one that was suspected first is forgotten', () => {
    const { liveness, take } = setUp()
    for (const peer of 'BCDE') liveness.suspect(peer, 0)
    assert.deepEqual(take(), ['down B', 'down C', 'down D', 'up B', 'down E'])
    assert.equal(liveness.isDown('B'), false)
  })

  it('the defaults fit together', () => {
    const { probeAfterMs, probeAtMostMs, forgetAfterMs, downAtMost } = MEMBERSHIP_DEFAULTS
    assert.ok(0 < probeAfterMs && probeAfterMs <= probeAtMostMs && probeAtMostMs < forgetAfterMs)
    assert.ok(downAtMost > 0)
  })
})

it('liveness: reports of a peer alternate and agree with isDown, and only peers that are down are probed', async () => {
  const peers = fc.constantFrom('B', 'C', 'D', 'E', 'F')
  const steps = fc.array(
    fc.record({
      does: fc.constantFrom('heard', 'suspect', 'missed', 'tick'),
      peer: peers,
      ms: fc.nat(900)
    }),
    {
      maxLength: 80
    }
  )
  await fc.assert(
    fc.property(steps, (list) => {
      const down = new Set<string>()
      const liveness = new Liveness(OPTIONS, ({ type, peer }) => {
        assert.equal(down.has(peer), type !== 'down', `${type} ${peer}`)
        if (type === 'down') down.add(peer)
        if (type === 'up') down.delete(peer)
      })
      let now = 0
      for (const { does, peer, ms } of list) {
        now += ms
        if (does === 'heard') liveness.heard(peer)
        else if (does === 'suspect') liveness.suspect(peer, now)
        else if (does === 'missed') liveness.missed(peer, now)
        else liveness.tick(now)
        for (const name of 'BCDEF') assert.equal(liveness.isDown(name), down.has(name))
        assert.ok(down.size <= OPTIONS.downAtMost)
        assert.equal(liveness.deadline() === undefined, down.size === 0)
      }
    }),
    { seed: 81, numRuns: 300 }
  )
})
