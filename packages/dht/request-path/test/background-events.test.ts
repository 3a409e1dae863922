// When a replica stores the failure of its tick with the object.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { FORMS } from '@halley/model'
import { BackgroundEvents } from '../src/background-events.ts'

/** The time at which the third node of the list begins to store a failure, if it does. */
function storedAt(levelOfFirst: number, declines?: object): number | undefined {
  let at: number | undefined
  const events = new BackgroundEvents({
    self: 'C',
    now: () => 0,
    nextTurn: () => 1,
    declines: () => declines,
    levelOf: (node: string) => (node === 'A' ? levelOfFirst : undefined),
    replication: {
      nodesOf: (_key: string, _now: number, found: (list: string[]) => void) => found([...'ABC'])
    },
    objects: { arrive: (_turn: number, _request: object, _caller: object, now: number) => (at = now) }
  } as never)
  events.tickFailed({ type: 'tick.failed', key: 'k' } as never)
  events.tick(events.deadline()?.at ?? Number.POSITIVE_INFINITY)
  return at
}

it('a replica waits for those before it', () => assert.equal(storedAt(FORMS.release07), 2_000))

it('nothing is stored beside a node of 0.6.0, or by a node that is leaving', () => {
  assert.equal(storedAt(FORMS.release06), undefined)
  assert.equal(storedAt(FORMS.release07, { code: 'STOPPING' }), undefined)
})
