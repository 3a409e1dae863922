// Tests the retries of an answer whose onAnswer keeps failing for a normally transient reason.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeValue } from '@halley/model'
import type { ResultOf } from '../src/questions.ts'
import { Cluster } from './cluster.ts'
import { PUT, savedWebhook } from './odd-messages.ts'

test('an answer that always runs out of time lets later ones pass, and is given up in the end', () => {
  const cluster = new Cluster()
  cluster.request('a', PUT)
  cluster.mailFailure = (argument) =>
    Buffer.from(argument).includes('slow')
      ? { code: 'WALL_CLOCK_EXCEEDED', message: '' }
      : undefined
  const answered = (id: string, attempts: number) => {
    const send = savedWebhook(id)
    return { ...send, envelope: { ...send.envelope, attempts }, answer: { value: encodeValue(1) } }
  }
  const sends = [answered('slow-first', 0), answered('quick', 0), answered('slow-last', 439)]
  cluster.answer('a', (core, done) => core.ask({ group: 0, kind: 'resend', sends }, done))
  const waiting = () => {
    const page = cluster.answer<unknown>('a', (core, done) =>
      core.ask({ group: 0, kind: 'sends' }, done)
    )
    return (page as ResultOf<'sends'>).sends.map(({ id }) => id)
  }
  cluster.pass(100_000)
  assert.deepEqual(waiting(), ['slow-first', 'quick', 'slow-last'])
  cluster.pass(30_000)
  assert.deepEqual(waiting(), ['slow-first'])
})
