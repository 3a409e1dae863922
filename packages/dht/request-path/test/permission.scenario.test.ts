// Permission for writes that must not be made twice, as traces of node A. As the coordinator, A
// asks for it. As the client's node, A gives it.
// scenario.ts explains the notation and the timeouts.
import { describe, it } from 'node:test'
import { scenario } from './scenario.ts'

describe('asking for permission to write', () => {
  it('this node gives it to itself, once, while its own client waits', () => {
    scenario(`
      > request 5 get k
        locate k
      > located k ABC
        coordinate 5: get k
      > permit 1 client 5
        permitted 1: yes
      > permit 2 client 5
        permitted 2: no
    `)
  })

  it('this node refuses it to itself when its client waits no longer', () => {
    scenario(`
      > request 5 get k
        locate k
      > located k ABC
        coordinate 5: get k
      > at 8000
        answer 5: TIMEOUT allowed 8000 tried 1
      > permit 1 client 5
        permitted 1: no
    `)
  })

  it('the peer that handed the request over is asked', () => {
    scenario(`
      > permit 1 B 7
        to B: confirm 1 for 7
      > from B confirmed 1
        permitted 1: yes
      > permit 2 B 8
        to B: confirm 2 for 8
      > from B failed 2
        permitted 2: no
    `)
  })

  it('a peer that counts as down is still waited for, because it may only be slow', () => {
    scenario(`
      > permit 1 B 7
        to B: confirm 1 for 7
      > down B
      > from B confirmed 1
        permitted 1: yes
    `)
  })

  it('a peer that is silent or lost gives no permission', () => {
    scenario(`
      > permit 1 B 7
        to B: confirm 1 for 7
      > permit 2 C 8
        to C: confirm 2 for 8
      > lost C
        permitted 2: no
      > at 1000
        permitted 1: no
        silent B
      > from B confirmed 1
    `)
  })
})

describe('giving permission to write', () => {
  it('the coordinator that has the request gets it, once', () => {
    scenario(`
      > request 5 put k
        locate k
      > located k BCA
        to B: request 1 put k
      > from B confirm 9 1
        to B: confirmed 9
      > from B confirm 10 1
        to B: failed 10 TIMEOUT
    `)
  })

  it('no other node gets it, and not for an unknown RPC', () => {
    scenario(`
      > request 5 put k
        locate k
      > located k BCA
        to B: request 1 put k
      > from C confirm 9 1
        to C: failed 9 TIMEOUT
      > from B confirm 9 2
        to B: failed 9 TIMEOUT
    `)
  })

  it('a coordinator that was given up does not get it, because another one has the request', () => {
    scenario(`
      > request 5 put k
        locate k
      > located k BCA
        to B: request 1 put k
      > at 250
        to B: ping 2
      > at 1250
        to C: request 3 put k
        silent B
      > from B confirm 9 1
        to B: failed 9 TIMEOUT
      > from C confirm 9 3
        to C: confirmed 9
    `)
  })

  it('after that no other coordinator is asked, because the first may have written', () => {
    scenario(`
      > request 5 put k
        locate k
      > located k BCA
        to B: request 1 put k
      > from B confirm 9 1
        to B: confirmed 9
      > lost B
        answer 5: TIMEOUT
      > load?
        0 routes, 0 reads, 0 writes, 0 questions, 0 hints
    `)
  })

  it('after that the coordinator’s failure is the answer, even if it could not coordinate', () => {
    scenario(`
      > request 5 put k
        locate k
      > located k BCA
        to B: request 1 put k
      > from B confirm 9 1
        to B: confirmed 9
      > from B response 1 STORAGE_FAILED
        answer 5: STORAGE_FAILED
    `)
  })

  it('the coordinator then has all the time of the request, because its object may be busy', () => {
    scenario(`
      > request 5 put k
        locate k
      > located k BCA
        to B: request 1 put k
      > request 6 put k
        to B: request 2 put k
      > from B confirm 9 1
        to B: confirmed 9
      > from B confirm 10 2
        to B: confirmed 10
      > at 7999
      > from B response 1 ok
        answer 5: ok {}
      > at 8000
        answer 6: TIMEOUT allowed 8000 tried 1
      > load?
        0 routes, 0 reads, 0 writes, 0 questions, 0 hints
    `)
  })

  it('the coordinator is then waited for even if it counts as down', () => {
    scenario(`
      > request 5 put k
        locate k
      > located k BCA
        to B: request 1 put k
      > request 6 put k
        to B: request 2 put k
      > at 250
        to B: ping 3
      > from B confirm 9 1
        to B: confirmed 9
      > at 1250
        silent B
      > down B
        to C: request 4 put k
      > from B response 1 ok
        answer 5: ok {}
      > from C response 4 ok
        answer 6: ok {}
    `)
  })

  it('permission for a request whose client gave up is refused', () => {
    scenario(`
      > request 5 put k
        locate k
      > located k BCDA
        to B: request 1 put k
      > at 6000
        to C: request 2 put k
      > at 8000
        to C: ping 3
        answer 5: TIMEOUT allowed 8000 tried 2
      > from C confirm 9 2
        to C: failed 9 TIMEOUT
    `)
  })
})
