// How node A borrows locks. The notation is that of dht/replication/test/scenario.ts, with these
// inputs added:
//
//   > acquire 1     turn 1 has conditions, and needs the locks of k
//   > renew 1       it is about to write
import { it } from 'node:test'
import { REPLICATION_DEFAULTS } from '@halley/replication'
import { scenario as play, showMessage } from '../../replication/test/scenario.ts'
import { Locks } from '../src/request/locks.ts'

function scenario(text: string): void {
  play(text, {}, (replication, { now, say }) => {
    const locks = new Locks({
      self: 'A',
      options: REPLICATION_DEFAULTS,
      replication,
      isDown: replication.shared.isDown,
      now,
      send: (to, message) => say(`to ${to}: ${showMessage(message)}`)
    })
    return (input, next) => {
      const [verb, turn] = input.split(' ')
      if (verb === 'acquire')
        return locks.acquire(Number(turn), 'k', 'conditions', () => say(`locked ${turn}`))
      if (verb === 'renew') return locks.renew(Number(turn)) ? 'may write' : 'must not write'
      return next()
    }
  })
}

// A borrower may begin to write for 4,800 ms: 80 % of the lease, which is `coordinatorTimeoutMs`.
it('a turn with conditions does not write once the lender may have taken its lock back', () => {
  scenario(`
    > acquire 1
      locate k
    > located k BAC
      to B: lock 1
      to B: ping 2
    > from B pong 2
    > from B confirmed 1
      locked 1
    > at 4000
    > renew 1
      may write
    > at 6000
    > renew 1
      must not write
  `)
})
