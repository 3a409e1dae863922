// Tests checked gets: the coordinator answers from its own copy (`alone`), while the client's node
// reads a second home to confirm that the copy is current. The traces (scenario.ts) are those of
// the client's node A, which is no home of `k`. The second home is late after 100 ms.
import { describe, it } from 'node:test'
import { scenario } from './scenario.ts'

/** A cannot answer the get itself. It asks the coordinator B for the reply, and C for its copy. */
const BEGIN = `
      > request 5 get k
        locate k
      > located k BCDA
        coordinate 5: get k directly
      > coordinated 5 HEDGE_DECLINED
        to C: read 1 k
        to B: request 2 get k, checked`

describe('a checked get', () => {
  it('is answered when the second home has said that it knows no more', () => {
    scenario(`${BEGIN}
      > from B response 2 alone {a1 b1} b1=x
      > from C record 1 {a1 b1} b1=x
        answer 5: ok {a1 b1}
      > load?
        0 routes, 0 reads, 0 writes, 0 questions, 0 hints
    `)
  })

  it('is answered if the second home is behind', () => {
    scenario(`${BEGIN}
      > from C record 1 {a1} a1=w
      > from B response 2 alone {a1 b1} b1=x
        answer 5: ok {a1 b1}
    `)
  })

  it('is forwarded if the second home knows a later version, or that a version was superseded', () => {
    for (const copy of ['{a1 b1 c1} c1=y', '{a1 b1 c1} '])
      scenario(`${BEGIN}
      > from C record 1 ${copy}
      > from B response 2 alone {a1 b1} b1=x
        to B: request 3 get k
      > from B response 3 ok
        answer 5: ok {}
      `)
  })

  it('is repeated if the second home is late, is lost or cannot read its copy', () => {
    for (const what of ['at 100', 'lost C', 'from C failed 1'])
      scenario(`${BEGIN}
      > from B response 2 alone {a1} a1=x
      > ${what}
        to B: request 3 get k
      `)
  })

  it('avoids a second home whose answer is overdue', () => {
    scenario(`${BEGIN}
      > at 100
      > request 6 get k
        to D: read 3 k
        to B: request 4 get k, checked
    `)
  })

  it('is answered by the coordinator alone if the handler does more than answer; such a key is not checked again', () => {
    scenario(`${BEGIN}
      > from B response 2 ok
        answer 5: ok {}
      > from C record 1 {a1} a1=x
      > request 6 get k
        to B: request 3 get k
    `)
  })

  it('goes to the next coordinator if the first is lost, with another second home', () => {
    scenario(`${BEGIN}
      > from C record 1 {a1} a1=x
      > down B
        to D: read 3 k
        to C: request 4 get k, checked
    `)
  })
})
