// How long and how many failed sends a group keeps.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeValue, type Failure } from '@halley/model'
import type { OrderOptions } from '../src/options.ts'
import type { SavedSend } from '../src/outbox/format.ts'
import type { Query, Result, ResultOf } from '../src/questions.ts'
import { Cluster, NODES } from './cluster.ts'
import { PUT, savedWebhook } from './odd-messages.ts'

function start(options: Partial<OrderOptions> = {}) {
  const cluster = new Cluster(options)
  cluster.request('a', PUT)
  cluster.pass(5_000)
  const ask = (query: Query<'dead' | 'resend' | 'cancel' | 'keep' | 'revive' | 'discard'>) =>
    cluster.answer<Result | Failure>('a', (core, done) => core.ask({ ...query, group: 0 }, done))
  const kept = () => (ask({ kind: 'dead', withContent: true }) as ResultOf<'dead'>).letters
  const send = (...sends: SavedSend[]): void => {
    ask({ kind: 'resend', sends })
    cluster.pass(2_000)
  }
  const storedBytes = () =>
    cluster.answer<number>('a', (core, done) => done(core.condition.storedBytes))
  return { cluster, ask, kept, send, storedBytes }
}

/** These nodes have no destinations, so its only attempt fails. */
function doomed(id: string, to = 'shop'): SavedSend {
  const send = savedWebhook(id)
  return {
    ...send,
    envelope: { ...send.envelope, to, maxAttempts: 1 },
    context: encodeValue('x'.repeat(1_000))
  }
}

test('a failed send counts as storage, and is gone after seven days', () => {
  const { cluster, kept, send, storedBytes } = start()
  const before = storedBytes()
  send(doomed('one'))
  assert.ok(storedBytes() > before + 1_000)
  const later = (hours: number): void => {
    cluster.aheadMs += hours * 3_600_000
    for (const node of NODES) cluster.start(node)
    kept()
    cluster.pass(20_000)
  }
  later(7 * 24 - 1)
  assert.equal(kept().length, 1)
  later(2)
  assert.deepEqual([kept(), storedBytes()], [[], before])
})

test('failed sends take a tenth of the storage at most, and one destination displaces no other', () => {
  const { cluster, kept, send, storedBytes } = start({ storageBytes: 60_000 })
  const before = storedBytes()
  send(doomed('rare', 'bank'))
  for (let at = 0; at < 6; at++) send(doomed(`common${at}`))
  assert.deepEqual(
    kept().map(({ id }) => id),
    ['rare', 'common3', 'common4', 'common5']
  )
  assert.ok(storedBytes() <= before + 6_000)
  cluster.at('a', (core) =>
    assert.deepEqual(core.backlog.failed, { webhook: 4, message: 0, answer: 0 })
  )
})

test('an answer is kept when onAnswer is given up, and runs again when it is resent', () => {
  const { cluster, ask, kept, send } = start()
  let runs = 0
  cluster.mailFailure = () => (++runs === 1 ? { code: 'SENDS_EXCEEDED', message: '' } : undefined)
  send({ ...savedWebhook('paid'), answer: { status: 200 } })
  const [{ serial, answer } = assert.fail()] = kept()
  assert.equal(answer?.status, 200)
  ask({ kind: 'revive', serials: [serial, serial], withNewIds: false })
  cluster.pass(2_000)
  assert.deepEqual([runs, kept()], [2, []])
})

test('if onAnswer never took a failure, it is told what becomes of the resend', () => {
  const { cluster, ask, kept, send } = start()
  let runs = 0
  cluster.mailFailure = () => (++runs === 1 ? { code: 'SENDS_EXCEEDED', message: '' } : undefined)
  send(doomed('one'))
  for (let time = 0; time < 2; time++) {
    ask({ kind: 'revive', serials: kept().map(({ serial }) => serial), withNewIds: false })
    cluster.pass(2_000)
    assert.deepEqual([runs, kept().length], [2, 1])
  }
})
