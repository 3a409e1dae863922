// Tests how many gets a node makes for the clients that watch an object, and what they are shown.
// Replication is a fake.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  type ClientResponse,
  encodeValue,
  type GetRequest,
  NO_USAGE,
  type Usage
} from '@halley/model'
import type { SeenVersions } from '@halley/replication'
import { dot, vector } from '../../model/test/words.ts'
import type { WatchCursor } from '../src/watchers.ts'
import { Watchers, type WatchersInit } from '../src/watchers.ts'

/** The usage of a get in which a handler has run. */
const RAN: Usage = { instructions: 20, steps: 1_024, memory: 100 }
const BUSY: ClientResponse = {
  ok: false,
  failure: { code: 'READ_QUORUM_UNMET', message: 'too few' }
}

function got(version: string, usage = NO_USAGE): ClientResponse {
  const replies = [{ value: encodeValue(version), dot: dot(version) }]
  return { ok: true, op: 'get', coordinator: 'A', context: vector(version), usage, replies }
}

/**
 * Watchers of the object k, whose homes have `version`. `gets` has the open gets, and `answer`
 * answers the oldest. `shown` has what each client was last told.
 */
function watchersOf(version: string) {
  const gets: { readonly id: number; readonly request: GetRequest }[] = []
  const shown = new Map<number, WatchCursor>()
  const present = { version }
  let now = 0
  const watchedKeys = {
    follow: () => {},
    unfollow: () => {},
    knownOf: () => ({ context: vector(present.version) }),
    changeSince: (_: string, { context }: SeenVersions) =>
      JSON.stringify(context) === JSON.stringify(vector(present.version)) ? 'none' : 'settled'
  }
  const watchers = new Watchers({
    origin: { start: (id, request) => void gets.push({ id, request: request as GetRequest }) },
    trackerOf: () => watchedKeys as unknown as ReturnType<WatchersInit['trackerOf']>,
    coordinates: () => undefined,
    now: () => now,
    answer: (client, seen) => shown.set(client, seen)
  })
  return {
    gets,
    shown,
    watchers,
    watch: (client: number, seen?: WatchCursor) =>
      watchers.watch(client, { op: 'get', key: 'k' }, { id: 'A' }, seen),
    answer: (response: ClientResponse) => watchers.answered(gets.shift()?.id ?? 0, response),
    write: (next: string) => {
      present.version = next
      watchers.onChange('k')
    },
    pass: (ms: number) => {
      now += ms
      watchers.tick(now)
    }
  }
}

describe('the room for watchers', () => {
  for (const [what, allowed, keyOf] of [
    ['watchers', 50_000, () => 'k'],
    ['watched objects', 15_000, String]
  ] as const) {
    it(`leaves a fifth of the ${what} to others, whichever addresses of a /64 a client uses`, () => {
      const { watchers, shown } = watchersOf('a1')
      const isRefused = (client: number, address: string) => {
        watchers.watch(client, { op: 'get', key: keyOf(client) }, { id: 'A', address }, undefined)
        return shown.get(client)?.isRefused === true
      }
      let client = 0
      while (!isRefused(client, `2001:db8::${client.toString(16)}`)) client++
      assert.equal(client, 0.8 * allowed)
      assert.equal(isRefused(client + 1, '2001:db8:0:1::1'), false)
    })
  }
})

describe('watchers of an object', () => {
  it('without handlers share one get', () => {
    const { gets, shown, watch, answer, write, pass } = watchersOf('a1')
    for (let client = 0; client < 100; client++) watch(client)
    assert.equal(gets.length, 1)
    answer(got('a1'))
    // The client asked first, so the answer may be older than what others have written since.
    assert.deepEqual([shown.size, gets.length], [1, 1])
    answer(got('a1'))
    assert.deepEqual([shown.size, gets.length], [100, 0])
    for (const [client, seen] of [...shown]) watch(client, seen)
    shown.clear()
    write('a2')
    pass(50)
    assert.deepEqual(
      gets.map(({ request }) => request.watching),
      [true]
    )
    answer(got('a2'))
    assert.deepEqual([shown.size, gets.length], [100, 0])
  })

  it('with an onGet have a get each, twelve at a time', () => {
    const { gets, shown, watch, answer } = watchersOf('a1')
    for (let client = 0; client < 30; client++) watch(client)
    answer(got('a1', RAN))
    assert.deepEqual([shown.size, gets.length], [1, 12])
    while (gets.length > 0) answer(got('a1', RAN))
    assert.equal(shown.size, 30)
  })

  it('are told of a failure of the network only if it lasts, and of the state after it', () => {
    const { gets, shown, watch, answer, pass } = watchersOf('a1')
    watch(1)
    let gone = 0
    for (; shown.size === 0; gone += 100) {
      if (gets.length > 0) answer(BUSY)
      pass(100)
    }
    assert.ok(gone >= 5_000 && gone <= 12_000, `after ${gone} ms`)
    const seen = shown.get(1)
    assert.equal(seen?.response.ok, false)
    shown.clear()
    watch(1, seen)
    while (gets.length === 0) pass(100)
    answer(got('a1'))
    assert.equal(shown.get(1)?.response.ok, true)
  })

  it('are not shown the same version again', () => {
    const { gets, shown, watch, answer, write, pass } = watchersOf('a1')
    watch(1)
    answer(got('a1'))
    const seen = shown.get(1)
    shown.clear()
    watch(1, seen)
    write('b1')
    pass(50)
    answer({ ...got('a1'), context: vector('a1 b1') } as ClientResponse)
    assert.deepEqual([shown.size, gets.length], [0, 0])
  })

  it('are refused beyond 50,000', () => {
    const { shown, watch, watchers } = watchersOf('a1')
    for (let client = 0; client < 50_001; client++) watch(client)
    assert.deepEqual(
      [...shown].map(([client, { isRefused }]) => [client, isRefused]),
      [[50_000, true]]
    )
    for (let client = 0; client < 50_000; client++) watchers.gone(client)
    assert.equal(watchers.size, 0)
  })
})
