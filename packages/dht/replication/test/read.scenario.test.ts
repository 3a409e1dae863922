// Quorum reads at coordinator A, as traces.
// The notation is in scenario.ts. A `narrow` read asks only R homes at first. `told C {a1} a1=x`: C
// has forwarded the request, and has sent these versions along.
import { describe, it } from 'node:test'
import { scenario } from './scenario.ts'

describe('reading an object', () => {
  it('the coordinator’s copy and the first answer are a quorum, and a late stale answer is repaired', () => {
    scenario(`
      > read 1 k
        load k
        locate k
      > located k ABCDE
      > loaded k {a1} a1=x
        to B: read 1 k
        to C: read 2 k
      > from B record 1 {a1} a1=x
        reconciled 1: {a1} a1=x as 3.2.2
      > from C record 2 {}
        to C: write 3 k {a1} a1=x
      > from C stored 3
      > load?
        0 reads, 0 writes, 0 questions, 0 hints
    `)
  })

  it('concurrent versions come back together, and all homes learn of both', () => {
    scenario(`
      > read 1 k
        load k
        locate k
      > loaded k {a1} a1=x
      > located k ABC
        to B: read 1 k
        to C: read 2 k
      > from C record 2 {c1} c1=y
        reconciled 1: {a1 c1} a1=x c1=y as 3.2.2
      > from B record 1 {a1} a1=x
        load k
        to C: write 3 k {a1 c1} a1=x c1=y
        to B: write 4 k {a1 c1} a1=x c1=y
      > loaded k {a1} a1=x
        store 0: k {a1 c1} a1=x c1=y
      > written 0
      > from C stored 3
      > from B stored 4
      > load?
        0 reads, 0 writes, 0 questions, 0 hints
    `)
  })

  it('follows the (N, R, W) of the request until the object’s own is known', () => {
    scenario(`
      > read 1 k as 4.3.2
        load k
        locate k
      > located k ABCDE
      > loaded k {}
        to B: read 1 k
        to C: read 2 k
        to D: read 3 k
        to E: read 4 k
      > from B record 1 {b1} b1=x
      > from C record 2 {}
        reconciled 1: {b1} b1=x as 4.3.2
    `)
  })

  it('follows the object’s own (N, R, W) if that asks for more than the request', () => {
    scenario(`
      > read 1 k as 1.1.1
        load k
        locate k
      > located k ABC
      > loaded k {a1} a1=x/3.2.2
        to B: read 1 k
        to C: read 2 k
      > from C record 2 {}
        reconciled 1: {a1} a1=x/3.2.2 as 3.2.2
    `)
  })

  it('a fallback answers for a home that is down, and is not repaired', () => {
    scenario(`
      > down B
      > read 1 k
        load k
        locate k
      > located k ABCD
      > loaded k {a1} a1=x
        to D: read 1 k
        to C: read 2 k
      > from D record 1 {}
        reconciled 1: {a1} a1=x as 3.2.2
      > from C record 2 {a1} a1=x
      > load?
        0 reads, 0 writes, 0 questions, 0 hints
    `)
  })

  it('a silent home is reported, and a fallback is asked instead', () => {
    scenario(`
      > read 1 k
        load k
        locate k
      > loaded k {a1} a1=x
      > located k ABCD
        to B: read 1 k
        to C: read 2 k
      > from C failed 2
        to D: read 3 k
      > at 999
      > at 1000
        unread 1: READ_QUORUM_UNMET need 2 got 1
        silent B
        silent D
      > from B record 1 {b1} b1=late
    `)
  })

  it('a node whose channel breaks is given up at once', () => {
    scenario(`
      > read 1 k
        load k
        locate k
      > loaded k {}
      > located k ABC
        to B: read 1 k
        to C: read 2 k
      > lost B
      > lost C
        unread 1: READ_QUORUM_UNMET need 2 got 1
      > load?
        0 reads, 0 writes, 0 questions, 0 hints
    `)
  })

  it('a coordinator that cannot read its own disk does not coordinate', () => {
    scenario(`
      > read 1 k
        load k
        locate k
      > located k ABC
      > unloaded k
        unread 1: STORAGE_FAILED
      > load?
        0 reads, 0 writes, 0 questions, 0 hints
    `)
  })

  it('a coordinator that is no home merges its own copy with the answers of the homes', () => {
    scenario(`
      > read 1 k
        load k
        locate k
      > located k BCDA
      > loaded k {a1 b1} a1=hinted
        to B: read 1 k
        to C: read 2 k
        to D: read 3 k
      > from B record 1 {b1} b1=x
      > from C record 2 {b1} b1=x
        reconciled 1: {a1 b1} a1=hinted as 3.2.2
      > from D record 3 {b1} b1=x
    `)
  })

  it('no further node is asked when the request has no time left', () => {
    scenario(
      `
      > read 1 k
        load k
        locate k
      > loaded k {a1} a1=x
      > located k ABCDEF
        to B: read 1 k
        to C: read 2 k
      > at 1000
        to D: read 3 k
        to E: read 4 k
        silent B
        silent C
      > at 1500
        unread 1: READ_QUORUM_UNMET need 2 got 1
        silent D
        silent E
    `,
      { requestTimeoutMs: 1500 }
    )
  })

  it('preference lists are cached, and looked up again when the overlay changes', () => {
    scenario(`
      > read 1 k
        load k
        locate k
      > located k A
      > loaded k {}
        unread 1: READ_QUORUM_UNMET need 2 got 1
      > read 2 k
        load k
      > loaded k {}
        unread 2: READ_QUORUM_UNMET need 2 got 1
      > placement-changed
      > read 3 k
        load k
        locate k
      > loaded k {}
      > located k AB
        to B: read 1 k
    `)
  })
})

describe('serving other coordinators', () => {
  it('a read is answered from the disk', () => {
    scenario(`
      > from B read 7 k
        load k
      > loaded k {b1} b1=x
        to B: record 7 {b1} b1=x
    `)
  })

  it('a copy that the disk cannot read is answered with a failure', () => {
    scenario(`
      > from B read 7 k
        load k
      > unloaded k
        to B: failed 7 STORAGE_FAILED
    `)
  })

  it('a copy is acknowledged when it is durable', () => {
    scenario(`
      > from B write 7 k {b1} b1=x
        load k
      > loaded k {}
        store 0: k {b1} b1=x
      > written 0
        to B: stored 7
    `)
  })

  it('a copy that the disk cannot store is answered with a failure', () => {
    scenario(`
      > from B write 7 k {b1} b1=x
        load k
      > loaded k {}
        store 0: k {b1} b1=x
      > unwritten 0
        to B: failed 7 STORAGE_FAILED
    `)
  })

  it('an answer to no pending RPC, or from a node that was not asked, is ignored', () => {
    scenario(`
      > from B stored 7
      > read 1 k
        load k
        locate k
      > located k ABC
      > loaded k {}
        to B: read 1 k
        to C: read 2 k
      > from D record 1 {d9} d9=forged
      > from C record 1 {d9} d9=forged
      > from C pong 2
      > from B stored 1
        unread 1: READ_QUORUM_UNMET need 2 got 1
    `)
  })

  it('a get that another home hands over reads no other copy if this one has all that the home knows', () => {
    scenario(`
      > read 1 k narrow told C {a1} a1=x
        load k
        locate k
      > loaded k {a2} a2=y
      > located k ABC
        reconciled 1: {a2} a2=y as 3.2.2
      > load?
        0 reads, 0 writes, 0 questions, 0 hints
    `)
  })

  it('otherwise it reads the copy of that home first', () => {
    scenario(`
      > read 1 k narrow told C {a1 c1} a1=x c1=y
        load k
        locate k
      > loaded k {a1} a1=x
      > located k ABC
        to C: read 1 k
      > from C record 1 {a1 c1} a1=x c1=y
        to B: read 2 k
        reconciled 1: {a1 c1} a1=x c1=y as 3.2.2
    `)
  })

  it('a home whose last answer was stale is not asked first', () => {
    scenario(`
      > read 1 k
        load k
        locate k
      > loaded k {a1} a1=x
      > located k ABC
        to B: read 1 k
        to C: read 2 k
      > from C record 2 {a1} a1=x
        reconciled 1: {a1} a1=x as 3.2.2
      > from B record 1 {}
        to B: write 3 k {a1} a1=x
      > read 2 k narrow
        load k
      > loaded k {a1} a1=x
        to C: read 4 k
    `)
  })

  it('the word of a node that is no home does not count', () => {
    scenario(`
      > read 1 k narrow told D {a1} a1=x
        load k
        locate k
      > loaded k {a1} a1=x
      > located k ABCDE
        to B: read 1 k
    `)
  })
})
