// The limits of hinted handoff, as traces of node A: retries, the limits on hints, homes that never
// come back.
// The notation is in scenario.ts. Handoff is retried every 10,000 ms (`handoffRetryMs`).
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { REPLICATION_DEFAULTS } from '../src/options.ts'
import { Replication } from '../src/replication.ts'
import { scenario } from './scenario.ts'
import { put } from './words.ts'

describe('hinted handoff: retries', () => {
  it('a home that is up and did not store its copy gets it again after handoffRetryMs', () => {
    scenario(`
      > hinted C k
      > up C
        load k
      > loaded k {b1} b1=x
        to C: write 1 k {b1} b1=x
      > from C failed 1
      > at 9999
      > at 10000
        load k
      > loaded k {b1} b1=x
        to C: write 2 k {b1} b1=x
    `)
  })

  it('a copy that could not be read here is tried again, too', () => {
    scenario(`
      > hinted C k
      > up C
        load k
      > unloaded k
      > at 10000
        load k
      > loaded k {b1} b1=x
        to C: write 1 k {b1} b1=x
    `)
  })

  it('a copy that is on its way is not sent a second time', () => {
    scenario(
      `
      > hinted C k
      > up C
        load k
      > loaded k {b1} b1=x
        to C: write 1 k {b1} b1=x
      > at 10000
      > from C stored 1
        load k
      > loaded k {b1} b1=x
        store 0: k unhints C
    `,
      { replicaTimeoutMs: 20_000 }
    )
  })

  it('a hint stays if the disk refuses to remove it, and its copy is delivered once more', () => {
    scenario(`
      > hinted C k
      > up C
        load k
      > loaded k {b1} b1=x
        to C: write 1 k {b1} b1=x
      > from C stored 1
        load k
      > loaded k {b1} b1=x
        store 0: k unhints C
      > unwritten 0
      > load?
        0 reads, 0 writes, 0 questions, 1 hints
      > at 10000
        load k
      > loaded k {b1} b1=x
        to C: write 2 k {b1} b1=x
    `)
  })

  it('there is no deadline when no hint is left', () => {
    scenario(`
      > hinted C k
      > up C
        load k
      > loaded k {b1} b1=x
        to C: write 1 k {b1} b1=x
      > from C stored 1
        load k
      > loaded k {b1} b1=x
        store 0: k unhints C
      > written 0
      > at 10000
      > at 20000
    `)
  })
})

describe('hinted handoff: a home that does not come back', () => {
  it('its copies wait for it as long as the overlay counts it among the homes', () => {
    scenario(`
      > down C
      > hinted C k
      > at 10000
        locate k
      > located k BCA
        load k
      > loaded k {b1} b1=x
      > load?
        0 reads, 0 writes, 0 questions, 1 hints
    `)
  })

  it('once the overlay does not, its copies go to the homes of now, and the hints are dropped', () => {
    scenario(`
      > down C
      > hinted C k
      > at 10000
        locate k
      > located k BADE
        load k
      > loaded k {b1} b1=x
        to B: write 1 k {b1} b1=x
        to D: write 2 k {b1} b1=x
      > from B stored 1
      > from D stored 2
        load k
      > loaded k {b1} b1=x
        store 0: k unhints C
    `)
  })

  it('its other copies follow as soon as one has arrived', () => {
    scenario(
      `
      > down C
      > hinted C j
      > hinted C k
      > at 10000
        locate j
      > located j BADE
        load j
      > loaded j {b1} b1=x
        to B: write 1 j {b1} b1=x
        to D: write 2 j {b1} b1=x
      > from B stored 1
      > from D stored 2
        load j
        locate k
    `,
      { handoffsAtOnce: 1 }
    )
  })

  it('its copies are tried again if one of the new homes did not store them', () => {
    scenario(`
      > down C
      > hinted C k
      > at 10000
        locate k
      > located k BADE
        load k
      > loaded k {b1} b1=x
        to B: write 1 k {b1} b1=x
        to D: write 2 k {b1} b1=x
      > from B stored 1
      > from D failed 2
      > at 20000
        load k
      > loaded k {b1} b1=x
        to B: write 3 k {b1} b1=x
        to D: write 4 k {b1} b1=x
    `)
  })

  it('the object’s own N decides which nodes are its homes', () => {
    scenario(`
      > down C
      > hinted C k
      > at 10000
        locate k
      > located k BADE
        load k
      > loaded k {b1} b1=x/1.1.1
        to B: write 1 k {b1} b1=x/1.1.1
    `)
  })

  it('a late failure of an earlier delivery does not count for a later one', () => {
    scenario(`
      > down C
      > hinted C k
      > at 10000
        locate k
      > located k BADE
        load k
      > loaded k {b1} b1=old
        to B: write 1 k {b1} b1=old
        to D: write 2 k {b1} b1=old
      > from B failed 1
      > up C
        load k
      > loaded k {b1} b1=old
        to C: write 3 k {b1} b1=old
      > from D failed 2
      > from B write 7 k {b2} b2=new for C
        load k
      > loaded k {b1} b1=old
        store 0: k {b2} b2=new hints C
      > written 0
        to B: stored 7
      > from C stored 3
        load k
      > load?
        0 reads, 0 writes, 0 questions, 1 hints
    `)
  })
})

describe('hinted handoff: the limits on hints', () => {
  it('beyond them a hinted copy is refused, and an ordinary one is not', () => {
    scenario(
      `
      > down C
      > hinted C k
      > from B write 7 l {b1} b1=x for C
        to B: failed 7 BUSY
      > from B write 8 l {b1} b1=x
        load l
      > loaded l {b1} b1=x
        to B: stored 8
    `,
      { hintsAtMost: 1 }
    )
  })

  it('a copy that is hinted for this node itself is an ordinary one', () => {
    scenario(
      `
      > down C
      > hinted C k
      > from B write 7 l {b1} b1=x for A
        load l
    `,
      { hintsAtMost: 1 }
    )
  })

  it('a coordinator without room does not stand in, and its own copy does not count towards W', () => {
    scenario(
      `
      > hinted D l
      > down B
      > write 1 k x on {}
        locate k
      > located k BCDAE
        load k
      > loaded k {}
        to E: write 1 k {a1} a1=x for B
        to C: write 2 k {a1} a1=x
        to D: write 3 k {a1} a1=x
        store 0: k {a1} a1=x
      > written 0
      > from C stored 2
      > from E stored 1
        committed 1: {a1} a1=x as [a1]
    `,
      { hintsAtMost: 1 }
    )
  })

  it('if no fallback has room either, no hint is kept', () => {
    scenario(
      `
      > hinted D l
      > down B
      > write 1 k x on {}
        locate k
      > located k BCDAE
        load k
      > loaded k {}
        to E: write 1 k {a1} a1=x for B
        to C: write 2 k {a1} a1=x
        to D: write 3 k {a1} a1=x
        store 0: k {a1} a1=x
      > written 0
      > from E failed 1
      > from C stored 2
      > from D stored 3
        committed 1: {a1} a1=x as [a1]
      > load?
        0 reads, 0 writes, 0 questions, 1 hints
    `,
      { hintsAtMost: 1 }
    )
  })

  it('a coordinator that is a home itself needs no room', () => {
    scenario(
      `
      > hinted D l
      > down B
      > write 1 k x on {}
        locate k
      > located k ABCD
        load k
      > loaded k {}
        to D: write 1 k {a1} a1=x for B
        to C: write 2 k {a1} a1=x
        store 0: k {a1} a1=x
    `,
      { hintsAtMost: 1 }
    )
  })

  it('apply to one home, too, and leave room for the others', () => {
    scenario(
      `
      > down C
      > hinted C k
      > from B write 7 l {b1} b1=x for C
        to B: failed 7 BUSY
      > from B write 8 l {b1} b1=x for D
        load l
    `,
      { hintsAtMost: 9, hintsOfOneHomeAtMost: 1 }
    )
  })

  it('do not keep a newer copy from replacing an older one', () => {
    scenario(
      `
      > down C
      > hinted C k
      > from B write 7 k {b2} b2=y for C
        load k
      > loaded k {b1} b1=x
        store 0: k {b2} b2=y hints C
      > written 0
        to B: stored 7
      > load?
        0 reads, 0 writes, 0 questions, 1 hints
    `,
      { hintsAtMost: 1 }
    )
  })

  it('let a coordinator stand in for a later home if there is no room for the first one', () => {
    scenario(
      `
      > hinted B l
      > down B
      > down C
      > write 1 k x on {}
        locate k
      > located k BCDA
        load k
      > loaded k {}
        to D: write 1 k {a1} a1=x
        store 0: k {a1} a1=x hints C
    `,
      { hintsOfOneHomeAtMost: 1 }
    )
  })

  it('apply to copies that this node keeps as the coordinator, too', () => {
    let stores = 0
    const core = new Replication({
      self: 'A',
      actor: 'aaaaaaaaaaaaaaaa',
      epoch: 0,
      uptime: undefined,
      boot: 0,
      options: { ...REPLICATION_DEFAULTS, hintsAtMost: 1 },
      wall: () => 0,
      emit: (effect) => {
        if (effect.type === 'storage.store') stores++
      }
    })
    core.down('B', 0)
    const quorum = { n: 3, r: 2, w: 2 }
    const base = { context: {}, siblings: [] }
    for (const [turn, key] of ['k', 'l', 'm'].entries()) {
      core.write(turn, { key, base, edits: [put('x')], at: 0, quorum }, 0)
      core.located(key, ['B', 'C', 'D', 'A'], 0)
      core.loaded(key, { record: base, local: null }, 0)
      core.written(stores - 1, 0)
    }
    assert.ok(core.load.hints <= 1, `${core.load.hints} hints are kept; at most 1 is allowed`)
  })
})
