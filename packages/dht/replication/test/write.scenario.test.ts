// Quorum writes at coordinator A, as traces.
// The notation is in scenario.ts.
import { describe, it } from 'node:test'
import { scenario } from './scenario.ts'

describe('writing an object', () => {
  it('the coordinator and the other homes store their copies at the same time, and W durable copies acknowledge', () => {
    scenario(`
      > write 1 k x on {}
        locate k
      > located k ABCDE
        load k
      > loaded k {}
        to B: write 1 k {a1} a1=x
        to C: write 2 k {a1} a1=x
        store 0: k {a1} a1=x
      > written 0
      > from C stored 2
        committed 1: {a1} a1=x as [a1]
      > from B stored 1
      > load?
        0 reads, 0 writes, 0 questions, 0 hints
    `)
  })

  it('W other copies do not acknowledge while the coordinator’s own is not durable', () => {
    scenario(`
      > write 1 k x on {}
        locate k
      > located k ABC
        load k
      > loaded k {}
        to B: write 1 k {a1} a1=x
        to C: write 2 k {a1} a1=x
        store 0: k {a1} a1=x
      > from B stored 1
      > from C stored 2
      > written 0
        committed 1: {a1} a1=x as [a1]
    `)
  })

  it('a new version supersedes only the versions that it was decided on', () => {
    scenario(`
      > write 1 k y over b1 on {b1} b1=x
        locate k
      > located k ABC
        load k
      > loaded k {b1 c1} b1=x c1=meanwhile
        to B: write 1 k {a1 b1 c1} a1=y c1=meanwhile
        to C: write 2 k {a1 b1 c1} a1=y c1=meanwhile
        store 0: k {a1 b1 c1} a1=y c1=meanwhile
      > written 0
    `)
  })

  it('if the coordinator’s disk refuses, the next version has another name, and is stored before other nodes hear of it', () => {
    scenario(`
      > write 1 k x on {}
        locate k
      > located k ABC
        load k
      > loaded k {}
        to B: write 1 k {a1} a1=x
        to C: write 2 k {a1} a1=x
        store 0: k {a1} a1=x
      > unwritten 0
        uncommitted 1: STORAGE_FAILED, others may have it
      > from B failed 1
      > from C stored 2
      > write 2 k y on {}
        load k
      > loaded k {}
        store 1: k {61} 61=y
      > written 1
        to B: write 3 k {61} 61=y
        to C: write 4 k {61} 61=y
      > load?
        0 reads, 1 writes, 2 questions, 0 hints
    `)
  })

  it('a fallback keeps a hinted copy for a home that is down or silent, and so does the coordinator if all are', () => {
    scenario(`
      > down B
      > write 1 k x on {}
        locate k
      > located k ABCDE
        load k
      > loaded k {}
        to D: write 1 k {a1} a1=x for B
        to C: write 2 k {a1} a1=x
        store 0: k {a1} a1=x
      > written 0
      > from D stored 1
        committed 1: {a1} a1=x as [a1]
      > at 1000
        to E: write 3 k {a1} a1=x for C
        silent C
      > from E stored 3
        load k
      > loaded k {a1} a1=x
        store 1: k hints B C
      > written 1
      > load?
        0 reads, 0 writes, 0 questions, 2 hints
    `)
  })

  it('an unmet quorum says how many copies there are', () => {
    scenario(`
      > write 1 k x on {}
        locate k
      > located k ABC
        load k
      > loaded k {}
        to B: write 1 k {a1} a1=x
        to C: write 2 k {a1} a1=x
        store 0: k {a1} a1=x
      > written 0
      > lost B
      > from C failed 2
        uncommitted 1: WRITE_QUORUM_UNMET need 2 got 1
        load k
    `)
  })

  it('the coordinator keeps hints for homes that no fallback stands in for, and hands the copies over later', () => {
    scenario(`
      > write 1 k x on {}
        locate k
      > located k ABC
        load k
      > loaded k {}
        to B: write 1 k {a1} a1=x
        to C: write 2 k {a1} a1=x
        store 0: k {a1} a1=x
      > written 0
      > from B stored 1
        committed 1: {a1} a1=x as [a1]
      > down C
        load k
      > loaded k {a1} a1=x
        store 1: k hints C
      > written 1
      > load?
        0 reads, 0 writes, 0 questions, 1 hints
      > up C
        load k
      > loaded k {a1} a1=x
        to C: write 3 k {a1} a1=x
      > from C stored 3
        load k
      > loaded k {a1} a1=x
        store 2: k unhints C
      > written 2
      > load?
        0 reads, 0 writes, 0 questions, 0 hints
    `)
  })

  it('the coordinator keeps no hint for a write that its disk refused', () => {
    scenario(`
      > down B
      > down C
      > write 1 k x on {}
        locate k
      > located k ABC
        load k
      > loaded k {}
        store 0: k {a1} a1=x
      > unwritten 0
        uncommitted 1: STORAGE_FAILED, others may have it
      > load?
        0 reads, 0 writes, 0 questions, 0 hints
    `)
  })

  it('the coordinator keeps no more hints than it may, and the next read repairs the rest', () => {
    scenario(
      `
      > hinted D l
      > down B
      > down C
      > write 1 k x on {}
        locate k
      > located k ABC
        load k
      > loaded k {}
        store 0: k {a1} a1=x
      > written 0
        uncommitted 1: WRITE_QUORUM_UNMET need 2 got 1
      > load?
        0 reads, 0 writes, 0 questions, 1 hints
    `,
      { hintsAtMost: 1 }
    )
  })

  it('the coordinator gives up a hint that its disk refused, and the next read repairs the home', () => {
    scenario(`
      > down B
      > write 1 k x on {}
        locate k
      > located k ABC
        load k
      > loaded k {}
        to C: write 1 k {a1} a1=x
        store 0: k {a1} a1=x
      > written 0
      > from C stored 1
        committed 1: {a1} a1=x as [a1]
        load k
      > loaded k {a1} a1=x
        store 1: k hints B
      > unwritten 1
      > load?
        0 reads, 0 writes, 0 questions, 0 hints
    `)
  })

  it('a coordinator that is a fallback keeps its own copy as the hinted one', () => {
    scenario(`
      > down B
      > write 1 k x on {}
        locate k
      > located k BCDA
        load k
      > loaded k {}
        to C: write 1 k {a1} a1=x
        to D: write 2 k {a1} a1=x
        store 0: k {a1} a1=x hints B
      > written 0
      > from C stored 1
        committed 1: {a1} a1=x as [a1]
      > from D stored 2
      > load?
        0 reads, 0 writes, 0 questions, 1 hints
    `)
  })

  it('no other node is told the state that only this replica has', () => {
    scenario(`
      > write 1 k local=7 on {b1} b1=x
        locate k
      > located k ABC
        load k
      > loaded k {b1} b1=x
        store 0: k local=7
      > written 0
        committed 1: {b1} b1=x as []
    `)
  })

  it('a coordinator whose copy was stale answers with what the quorum knew, even if only its own state changed', () => {
    scenario(`
      > write 1 k local=7 on {b2} b2=new
        locate k
      > located k ABC
        load k
      > loaded k {b1} b1=old
        store 0: k {b2} b2=new local=7
      > written 0
        committed 1: {b2} b2=new as []
    `)
  })

  it('a write that has too few nodes stores nothing', () => {
    scenario(`
      > write 1 k x on {}
        locate k
      > located k A
        uncommitted 1: WRITE_QUORUM_UNMET need 2 got 1
    `)
  })

  it('two turns of one key are stored together', () => {
    scenario(`
      > write 1 k x on {} as 1.1.1
        locate k
      > located k A
        load k
      > loaded k {}
        store 0: k {a1} a1=x
      > write 2 k y on {} as 1.1.1
      > write 3 k z on {} as 1.1.1
      > written 0
        committed 1: {a1} a1=x as [a1]
        store 1: k {a3} a1=x a2=y a3=z
      > written 1
        committed 2: {a3} a1=x a2=y a3=z as [a2]
        committed 3: {a3} a1=x a2=y a3=z as [a3]
    `)
  })
})

describe('writing an object that changes with every get', () => {
  /**
   * Two gets change the object (`got=`), at 0 and at 400. The second version has gone only to B. C
   * is to get the latest one 500 ms later, at 900 (coordinate/late-copies.ts).
   */
  const ONCE = `
      > write 1 k got=x over a1 on {a1} a1=w
        locate k
      > located k ABC
        load k
      > loaded k {a1} a1=w
        to B: write 1 k {a2} a2=x
        to C: write 2 k {a2} a2=x
        store 0: k {a2} a2=x
      > written 0
      > from B stored 1
        committed 1: {a2} a2=x as [a2]
      > from C stored 2
      > at 400
      > write 2 k got=y over a2 on {a2} a2=x
        load k
      > loaded k {a2} a2=x
        to B: write 3 k {a3} a3=y
        store 1: k {a3} a3=y
      > written 1`

  it('the first change goes to all homes, the next ones to W of them, and soon the latest to the others', () => {
    scenario(`${ONCE}
      > from B stored 3
        committed 2: {a3} a3=y as [a3]
      > load?
        0 reads, 1 writes, 0 questions, 0 hints
      > write 3 k got=z over a3 on {a3} a3=y
        load k
      > loaded k {a3} a3=y
        to B: write 4 k {a4} a4=z
        store 2: k {a4} a4=z
      > written 2
      > from B stored 4
        committed 3: {a4} a4=z as [a4]
      > at 900
        to C: write 5 k {a4} a4=z
      > from C stored 5
      > load?
        0 reads, 0 writes, 0 questions, 0 hints
    `)
  })

  it('all homes get a version at once if one of the W is late or fails', () => {
    scenario(`${ONCE}
      > at 500
        to C: write 4 k {a3} a3=y
      > from C stored 4
        committed 2: {a3} a3=y as [a3]
      > write 3 k got=z over a3 on {a3} a3=y
        load k
      > loaded k {a3} a3=y
        to B: write 5 k {a4} a4=z
        store 2: k {a4} a4=z
      > from B failed 5
        to C: write 6 k {a4} a4=z
      > written 2
      > from C stored 6
        committed 3: {a4} a4=z as [a4]
        load k
    `)
  })

  it('a home that is gone when its turn comes is kept a copy for', () => {
    scenario(`${ONCE}
      > from B stored 3
        committed 2: {a3} a3=y as [a3]
      > down C
      > at 900
        load k
      > loaded k {a3} a3=y
        store 2: k hints C
      > written 2
      > load?
        0 reads, 0 writes, 0 questions, 1 hints
    `)
  })
})
