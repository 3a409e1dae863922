// How a client's request finds its coordinator, as traces of node A, to which the client is
// connected.
// scenario.ts explains the notation and the timeouts. `responseOf` in
// dht/replication/test/scenario.ts explains failures such as `BUSY!` and `NO_REPLICA@E`.
import { describe, it } from 'node:test'
import { scenario } from './scenario.ts'

describe('routing a request', () => {
  it('the first node of the list coordinates: here, this node itself', () => {
    scenario(`
      > request 5 put k
        locate k
      > located k ABC
        coordinate 5: put k
      > coordinated 5 ok
        answer 5: ok {}
    `)
  })

  it('if another node coordinates, its answer is handed on to the client', () => {
    scenario(`
      > request 5 put k
        locate k
      > located k BCA
        to B: request 1 put k
      > from B response 1 ok
        answer 5: ok {}
      > load?
        0 routes, 0 reads, 0 writes, 0 questions, 0 hints
    `)
  })

  it('a home sends its versions along with a put, and reads them again for the next coordinator', () => {
    scenario(`
      > request 5 put k
        locate k
      > located k BCA
        load k
      > loaded k {b1} b1=x
        to B: request 1 put k, knows {b1}
      > lost B
        load k
      > loaded k {b2} b2=y
        to C: request 2 put k, knows {b2}
    `)
  })

  it('nodes that are down are skipped', () => {
    scenario(`
      > down B
      > request 5 put k
        locate k
      > located k BCA
        to C: request 1 put k
    `)
  })

  it('the next coordinator is asked if one is silent or lost', () => {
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
      > lost C
        coordinate 5: put k
      > from B response 1 ok
      > coordinated 5 REFUSED
        answer 5: REFUSED
    `)
  })

  it('a late coordinator that answers a ping is waited for, and pinged once for many requests', () => {
    scenario(`
      > request 5 put k
        locate k
      > located k BCA
        to B: request 1 put k
      > request 6 put k
        to B: request 2 put k
      > at 250
        to B: ping 3
      > from B pong 3
      > at 1300
      > from B response 1 ok
        answer 5: ok {}
      > from B response 2 REFUSED
        answer 6: REFUSED
    `)
  })

  it('the next coordinator is asked if the disk of one fails or it is stopping, and a verdict is the answer', () => {
    scenario(`
      > request 5 put k
        locate k
      > located k ABC
        coordinate 5: put k
      > coordinated 5 STORAGE_FAILED
        to B: request 1 put k
      > from B response 1 STOPPING
        to C: request 2 put k
      > from C response 2 REFUSED
        answer 5: REFUSED
    `)
  })

  it('a refusal becomes a timeout if an earlier coordinator may write without permission', () => {
    scenario(`
      > request 5 plain k
        locate k
      > located k BCDA
        to B: request 1 put k
      > request 6 put k
        to B: request 2 put k
      > lost B
        to C: request 3 put k
        to C: request 4 put k
      > from C response 3 REFUSED
        answer 5: TIMEOUT
      > from C response 4 REFUSED
        answer 6: REFUSED
    `)
  })

  it('any other failure then says that the outcome is unknown', () => {
    scenario(`
      > request 5 plain k
        locate k
      > located k BC
        to B: request 1 put k
      > lost B
        to C: request 2 put k
      > from C response 2 CLOCK_OFF
        answer 5: CLOCK_OFF outcome unknown
    `)
  })

  it('a node’s trouble sends the request on, to N nodes that are up, whether it marks the failure or not', () => {
    scenario(`
      > request 5 put k
        locate k
      > located k BCDE
        to B: request 1 put k
      > from B response 1 SANDBOX_FAULT!
        to C: request 2 put k
      > from C response 2 READ_QUORUM_UNMET
        to D: request 3 put k
      > from D response 3 BUSY!
        answer 5: BUSY
      > down C
      > down D
      > down E
      > request 6 put k
        to B: request 4 put k
      > from B response 4 BUSY!
        answer 6: BUSY
    `)
  })

  it('a limit counts once another node has the limits of this one', () => {
    scenario(`
      > request 5 put k
        locate k
      > located k ABCD
        coordinate 5: put k
      > coordinated 5 CODE_TOO_LARGE!usual
        to B: request 1 put k
      > from B response 1 STATE_TOO_LARGE!low
        to C: request 2 put k
      > from C response 2 HEDGE_DECLINED!usual
        answer 5: STATE_TOO_LARGE
    `)
  })

  it('a coordinator with permission is replaced only if it declines', () => {
    scenario(`
      > request 5 put k
        locate k
      > located k BCD
        to B: request 1 put k
      > from B confirm 7 1
        to B: confirmed 7
      > from B response 1 STORAGE_EXCEEDED!low
        to C: request 2 put k
      > from C confirm 8 2
        to C: confirmed 8
      > from C response 2 STORAGE_EXCEEDED
        answer 5: STORAGE_EXCEEDED
    `)
  })

  it('the next coordinator is taken from a list that was refreshed meanwhile', () => {
    scenario(`
      > request 5 put k
        locate k
      > located k CDE
        to C: request 1 put k
      > located k BCD
      > lost C
        to B: request 2 put k
    `)
  })

  it('the declines of an outdated list do not count against the new one', () => {
    scenario(`
      > request 5 put k
        locate k
      > located k BCD
        to B: request 1 put k
      > from B response 1 BUSY!
        to C: request 2 put k
      > from C response 2 BUSY!
        to D: request 3 put k
      > from D response 3 NO_REPLICA@E
        locate k
      > located k EFB
        to E: request 4 put k
      > from E response 4 BUSY!
        to F: request 5 put k
    `)
  })

  it('a node that has refused is not asked again because another one names it', () => {
    scenario(`
      > request 5 put k
        locate k
      > located k BCD
        to B: request 1 put k
      > from B response 1 CLUSTER_MISMATCH
        to C: request 2 put k
      > from C response 2 NO_REPLICA@B
        to D: request 3 put k
    `)
  })

  it('if a coordinator names the node that decides about conditions, that node is asked again, once', () => {
    scenario(`
      > request 5 put k
        locate k
      > located k BCA
        to B: request 1 put k
      > lost B
        to C: request 2 put k
      > from C response 2 NO_REPLICA@B
        to B: request 3 put k
      > lost B
        coordinate 5: put k
      > coordinated 5 NO_REPLICA@B
        answer 5: NO_REPLICA decides B
    `)
  })

  it('if all coordinators fail, the last failure is the answer', () => {
    scenario(`
      > request 5 put k
        locate k
      > located k AB
        coordinate 5: put k
      > coordinated 5 STORAGE_FAILED
        to B: request 1 put k
      > from B response 1 STORAGE_FAILED
        answer 5: STORAGE_FAILED
    `)
  })

  it('if no node is up, those that are down are tried', () => {
    scenario(`
      > down B
      > request 5 put k
        locate k
      > located k B
        to B: request 1 put k
      > lost B
        answer 5: NO_REPLICA
    `)
  })

  it('in an empty network no node is responsible', () => {
    scenario(`
      > request 5 put k
        locate k
      > located k
        answer 5: NO_REPLICA
      > request 6 put k
        locate k
    `)
  })

  it('a request that takes too long fails, its late answer is ignored, and no node counts as down', () => {
    scenario(`
      > request 5 put k
        locate k
      > located k BCDA
        to B: request 1 put k
      > at 250
        to B: ping 2
      > from B pong 2
      > at 6000
        to C: request 3 put k
      > at 6250
        to C: ping 4
      > from C pong 4
      > at 8000
        answer 5: TIMEOUT allowed 8000 tried 2
      > from C response 3 ok
      > load?
        0 routes, 0 reads, 0 writes, 0 questions, 0 hints
    `)
  })

  it('the time of a request includes the lookup', () => {
    scenario(`
      > request 5 put k
        locate k
      > at 8000
        answer 5: TIMEOUT allowed 8000 tried 0
      > located k ABC
    `)
  })

  it('requests for one key share a lookup', () => {
    scenario(`
      > request 5 put k
        locate k
      > request 6 put k
      > located k A
        coordinate 5: put k
        coordinate 6: put k
    `)
  })

  it('if a coordinator answers with the wrong message, the next one is asked', () => {
    scenario(`
      > request 5 put k
        locate k
      > located k BA
        to B: request 1 put k
      > from B stored 1
        coordinate 5: put k
    `)
  })
})

describe('a request that this node answers itself', () => {
  it('may be a get, whichever node is the coordinator', () => {
    scenario(`
      > request 5 get k
        locate k
      > located k BCA
        coordinate 5: get k directly
      > coordinated 5 ok
        answer 5: ok {}
      > counts?
        1 answeredDirectly
    `)
  })

  it('goes to the coordinator if handlers have to run, and so does the next request for the key, at once', () => {
    scenario(`
      > request 5 get k
        locate k
      > located k BCA
        coordinate 5: get k directly
      > coordinated 5 HEDGE_DECLINED
        load k
      > loaded k {b1} b1=x
        to B: request 1 get k, knows {b1}
      > from B response 1 ok
        answer 5: ok {}
      > request 6 get k
        load k
      > unloaded k
        to B: request 2 get k
      > from B response 2 ok
        answer 6: ok {}
      > counts?
        1 answeredDirectly, 1 directDeclined, 2 handedOver, 1 loadsRefused
    `)
  })

  it('goes to the coordinator if the quorum is not met here', () => {
    scenario(`
      > request 5 get k
        locate k
      > located k BCA
        coordinate 5: get k directly
      > coordinated 5 READ_QUORUM_UNMET
        load k
      > loaded k {}
        to B: request 1 get k, knows {}
      > from B response 1 ok
        answer 5: ok {}
      > request 6 get k
        coordinate 6: get k directly
    `)
  })

  it('does not exist if this node is the coordinator', () => {
    scenario(`
      > down B
      > request 5 get k
        locate k
      > located k BAC
        coordinate 5: get k
    `)
  })

  it('does not exist if quorums do not overlap', () => {
    scenario(
      `
      > request 5 get k
        locate k
      > located k BCA
        to B: request 1 get k
    `,
      { quorum: { n: 3, r: 1, w: 2 } }
    )
  })

  it('is never a get of the source', () => {
    scenario(`
      > request 5 source k
        locate k
      > located k BCA
        to B: request 1 get k
    `)
  })

  it('may be a put of a plain value if this node is a home', () => {
    scenario(`
      > request 5 plain k
        locate k
      > located k BCA
        coordinate 5: put k directly
      > request 6 plain l
        locate l
      > located l BCDA
        to B: request 1 put l
    `)
  })

  it('goes nowhere else once this node has permission to write', () => {
    scenario(`
      > request 5 plain k
        locate k
      > located k BCA
        coordinate 5: put k directly
      > permit 1 client 5
        permitted 1: yes
      > coordinated 5 STORAGE_FAILED
        answer 5: STORAGE_FAILED
    `)
  })

  it('may be a get even if a put of the same key was not', () => {
    scenario(`
      > request 5 plain k
        locate k
      > located k BCA
        coordinate 5: put k directly
      > coordinated 5 HEDGE_DECLINED
        to B: request 1 put k
      > request 6 get k
        coordinate 6: get k directly
      > request 7 plain k
        to B: request 2 put k
    `)
  })
})

it('requests that move on to the next coordinator are counted by the reason', () => {
  scenario(`
      > request 1 put k
        locate k
      > located k BCA
        to B: request 1 put k
      > lost B
        to C: request 2 put k
      > from C response 2 STORAGE_FAILED
        coordinate 1: put k
      > counts?
        2 handedOver, 1 movedOnSilence, 1 movedOnRefusal
    `)
})
