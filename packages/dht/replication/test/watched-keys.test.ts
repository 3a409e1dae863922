// When the subscriptions of many watched keys are renewed, with a stand-in for their home.
// At most 256 renewals are in flight, so renewing all keys takes 4 s.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { Message } from '@halley/model'
import type { Parts } from '../src/parts.ts'
import { WatchedKeys } from '../src/watch/watched-keys.ts'

const KEYS = 10_000
const ROUND_TRIP_MS = 100

/** A node that has followed KEYS keys at the home H for so long that routine renewals are rare. */
function following() {
  let now = 0
  const inFlight: { readonly key: string; readonly done: (answer?: Message) => void }[] = []
  const home = { refuses: false, isSilent: false, isDown: false, mostInFlight: 0 }
  const keys = new WatchedKeys({
    self: 'A',
    options: { quorum: { n: 1, r: 1, w: 1 } },
    now: () => now,
    isDown: () => home.isDown,
    rpcDeadline: () => now,
    preferences: { find: (_: string, __: number, found: (list: string[]) => void) => found(['H']) },
    rpcs: {
      query: (_: string, __: number, { key }: { key: string }, done: () => void) =>
        inFlight.push({ key, done })
    }
  } as unknown as Parts)
  /** Lets time pass, and returns how many keys the home was asked for. */
  const renewedIn = (ms: number): number => {
    const renewed = new Set<string>()
    for (const end = now + ms; now < end; now += ROUND_TRIP_MS) {
      keys.tick(now)
      home.mostInFlight = Math.max(home.mostInFlight, inFlight.length)
      for (const { key, done } of inFlight.splice(0)) {
        renewed.add(key)
        done(home.isSilent ? undefined : ({ type: home.refuses ? 'failed' : 'present' } as Message))
      }
    }
    return renewed.size
  }
  for (let at = 0; at < KEYS; at++) keys.follow(`key ${at}`)
  assert.equal(renewedIn(4_500), KEYS)
  renewedIn(10_000)
  assert.equal(renewedIn(20_000), 0)
  return { keys, home, renewedIn }
}

it('renews all keys within seconds when their home is back, but not all at once', () => {
  const { keys, home, renewedIn } = following()
  home.isDown = true
  keys.livenessChanged('H')
  assert.equal(renewedIn(1_000), 0)
  home.isDown = false
  keys.livenessChanged('H')
  assert.equal(renewedIn(4_500), KEYS)
  assert.equal(home.mostInFlight, 256)
})

it('renews the keys of a broken channel, and all after a pause', () => {
  const { keys, renewedIn } = following()
  keys.lost('another node')
  assert.equal(renewedIn(10_000), 0)
  keys.lost('H')
  assert.equal(renewedIn(10_000), KEYS)
  keys.paused()
  assert.equal(renewedIn(10_000), KEYS)
})

it('repeats a renewal that has failed', () => {
  const { keys, home, renewedIn } = following()
  home.refuses = true
  keys.moved()
  assert.equal(renewedIn(4_500), KEYS)
  home.refuses = false
  assert.equal(renewedIn(6_000), KEYS)
  assert.equal(renewedIn(10_000), 0)
})

it('pauses before it asks a silent home again', () => {
  const { keys, home, renewedIn } = following()
  home.isSilent = true
  keys.moved()
  assert.equal(renewedIn(4_500), KEYS)
  assert.equal(renewedIn(400), 0)
  assert.equal(renewedIn(5_000), KEYS)
})

it('does not renew a key that is given up while it waits', () => {
  const { keys, renewedIn } = following()
  keys.moved()
  const first = renewedIn(2 * ROUND_TRIP_MS)
  for (let at = 0; at < KEYS; at++) keys.unfollow(`key ${at}`)
  assert.equal(renewedIn(200_000), first)
  keys.follow('new')
  assert.equal(renewedIn(ROUND_TRIP_MS), 1)
})
