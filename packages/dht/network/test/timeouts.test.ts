// Tests the timeouts that grow while the node is starved of CPU.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import type { DialTransportOptions, Transport } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import {
  afterAdaptiveTimeout,
  withAdaptiveTimeout,
  withDialTimeout
} from '../src/libp2p/timeouts.ts'

const untilAborted = async (signal: AbortSignal) => {
  if (!signal.aborted) await once(signal, 'abort')
  return signal.reason
}

test('on a node that keeps up, a timeout ends once and on time, unless it is cancelled', (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const ended: number[] = []
  for (const ms of [50, 250, 5_000]) afterAdaptiveTimeout(ms, () => ended.push(ms))
  afterAdaptiveTimeout(100, () => ended.push(100))()
  const after = (ms: number): string => {
    t.mock.timers.tick(ms)
    return ended.splice(0).join()
  }
  // Each step lets this many milliseconds pass, and shows the timeouts that end in it.
  assert.deepEqual([49, 1, 199, 3, 4_747, 1, 10_000].map(after), [
    '',
    '50',
    '',
    '250',
    '',
    '5000',
    ''
  ])
})

test('an attempt is aborted by its timeout or by its caller, and not after it has ended', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const caller = new AbortController()
  const ended = await withAdaptiveTimeout(100, async (signal) => signal, caller.signal)
  const attempts = [
    withAdaptiveTimeout(100, untilAborted),
    withAdaptiveTimeout(200, untilAborted, caller.signal)
  ]
  t.mock.timers.tick(100)
  caller.abort({ name: 'caller' })
  attempts.push(withAdaptiveTimeout(200, untilAborted, caller.signal))
  t.mock.timers.tick(200)
  const reasons = (await Promise.all(attempts)).map(({ name }) => name)
  assert.deepEqual([reasons, ended.aborted], [['TimeoutError', 'caller', 'caller'], false])
})

test("a dial is aborted by its caller's signal, or else by its timeout", async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const silent: Partial<Transport> = {
    dial: async (_, { signal }) => Promise.reject(await untilAborted(signal))
  }
  const transport = withDialTimeout(() => silent as Transport, 100)({} as never)
  const dial = ({ signal }: AbortController) =>
    transport.dial(multiaddr('/ip4/127.0.0.1/tcp/1'), { signal } as DialTransportOptions)
  const caller = new AbortController()
  const abandoned = assert.rejects(dial(caller), { name: 'AbortError' })
  const unanswered = assert.rejects(dial(new AbortController()), { name: 'TimeoutError' })
  caller.abort()
  t.mock.timers.tick(100)
  await Promise.all([abandoned, unanswered])
})
