// Tests which peers a swarm dials, and when (swarm/peers.ts).
// Each peer is one letter, and the node itself is `m`. So the next peer on the ring is the next one
// in the alphabet, wrapping round after z. `dials` returns the peers whose dials begin at that
// time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Peers, type Policy } from '../src/swarm/peers.ts'
import { MINUTE, SECOND } from './world.ts'

/**
 * The peers are ordered at random by a `lot`. Here each lot is lower than the one before, and a
 * pause has nearly its full length.
 */
function start(ids: string, policy: Partial<Policy> = {}) {
  let lot = 1
  const peers = new Peers(
    { self: 'm', maxPeers: 6, dial: true, accept: true, ...policy },
    () => (lot -= 1e-9)
  )
  /**
   * Reports a search that has found these peers, one letter each. Capital letters are overdue, and
   * the others were announced at `announcedAt`.
   */
  const find = (found: string, now = 0, announcedAt = 0) =>
    peers.found(
      'topic',
      [...found].map((id) => ({
        id,
        multiaddrs: [],
        ageMs: now - announcedAt + (id < 'a' ? 7 * MINUTE : 0)
      })),
      true,
      now
    )
  find(ids)
  const dials = (now: number): string =>
    peers
      .startDials(now)
      .map(({ id }) => id)
      .join('')
  const open = (opened: string, now = 0) => {
    for (const id of opened) peers.opened(id, true, now)
  }
  return { peers, find, dials, open }
}

test('a node dials the next peer on the ring, and random ones up to half of its limit', () => {
  assert.equal(start('pzabc').dials(0), 'pcb')
  assert.equal(start('abcd').dials(0), 'adc')
  assert.equal(start('pzabc', { maxPeers: 2 }).dials(0), 'p')
  assert.equal(start('pzabc', { maxPeers: 1 }).dials(0), 'c')
  assert.equal(start('pzabc', { maxPeers: 4, accept: false }).dials(0), 'cbaz')
})

test('overdue peers come last, and those that have failed before them', () => {
  const { peers, dials } = start('aXbcYd', { accept: false })
  peers.ended('d', -MINUTE, false)
  assert.equal(dials(0), 'cbadYX')
})

test('a node with enough sockets dials only a nearer successor, unless that is not on the ring', () => {
  const { peers, find, dials, open } = start('abcqr')
  open('abr')
  assert.deepEqual([dials(0), peers.startGreeting('q'), dials(MINUTE)], ['q', true, ''])
  peers.opened('q', false, 0)
  peers.ended('q', 0, true)
  assert.equal(dials(MINUTE), '')
  find('abcqrp')
  assert.equal(dials(MINUTE), 'p')
})

test('slow dials make room for others, up to 32, and a late one is not greeted', () => {
  const { peers, dials, open } = start('pabcde')
  assert.deepEqual(
    [dials(0), peers.nextDialAt(0), dials(999), dials(SECOND)],
    ['ped', SECOND, '', 'acb']
  )
  assert.equal(peers.nextDialAt(2 * SECOND), Number.POSITIVE_INFINITY)
  open('ab')
  assert.deepEqual(
    [...'edp'].map((id) => peers.startGreeting(id)),
    [true, false, true]
  )
  assert.equal(dials(MINUTE), '')

  const crowd = start(
    String.fromCharCode(
      ...Array(50)
        .keys()
        .map((at) => 200 + at)
    ),
    { maxPeers: Infinity }
  )
  assert.deepEqual([crowd.dials(0).length, crowd.dials(MINUTE)], [32, ''])
})

test('the pause doubles, and begins again after a lasting socket or a new announcement', () => {
  const { peers, find, dials, open } = start('ab')
  let now = 0
  const pause = (isOnPurpose = false, afterMs = 0): number => {
    const endedAt = now + afterMs
    peers.ended('a', endedAt, isOnPurpose)
    now = peers.nextDialAt(endedAt)
    return (now - endedAt) / SECOND
  }
  assert.deepEqual(
    [pause(), pause(), pause(), pause(), pause(false, MINUTE), pause(true)],
    [1, 2, 4, 5, 5, 30]
  )
  open('b')
  assert.deepEqual([pause(), dials(now - 1), dials(now)], [30, '', 'a'])
  open('a', now)
  assert.equal(pause(false, 29 * SECOND), 30)
  open('a', now)
  assert.deepEqual([pause(false, 30 * SECOND), pause()], [1, 2])
  find('ab', now - 1, 500)
  assert.equal(dials(now - 1), '')
  find('ab', now - 1, now - 1)
  assert.deepEqual([dials(now - 1), pause()], ['a', 1])
})

test('a peer that a search no longer finds is not dialled, and is forgotten after its pause', () => {
  const { peers, find, dials } = start('a')
  peers.ended('a', 0, true)
  find('', 10)
  assert.equal(dials(MINUTE), '')
  find('a', 20)
  assert.equal(dials(20), '')
  find('', MINUTE)
  peers.ended('a', MINUTE, true)
  assert.equal(peers.nextDialAt(MINUTE), MINUTE + SECOND)
})

test('a dial that has been greeted holds a place', () => {
  const { peers, dials } = start('a', { maxPeers: 1 })
  assert.deepEqual([dials(0), peers.admits('b', true), peers.startGreeting('a')], ['a', true, true])
  assert.deepEqual([peers.admits('b', true), peers.admits('a', true)], [false, true])
})

test('of two dials that cross, that of the smaller id wins, and a node that only dials admits nobody', () => {
  const { peers, dials } = start('az')
  const admitted = () => [...'az'].map((id) => peers.admits(id, true))
  assert.deepEqual(
    [peers.isTrying, dials(0), peers.isTrying, admitted()],
    [false, 'za', true, [true, true]]
  )
  for (const id of 'az') peers.startGreeting(id)
  assert.deepEqual(admitted(), [true, false])
  for (const id of 'az') peers.ended(id, 0, false)
  assert.deepEqual([dials(MINUTE), peers.isTrying], ['za', false])
  assert.equal(start('a', { accept: false }).peers.admits('a', true), false)
})

test('a full node admits only its neighbours on the ring, and names the others as spare', () => {
  const { peers } = start('', { maxPeers: 3 })
  assert.deepEqual(
    [...'kpz'].map((id) => peers.opened(id, true, 0)),
    [[], [], []]
  )
  assert.deepEqual(
    [...'ajlnq'].filter((id) => peers.admits(id, true)),
    ['l', 'n']
  )
  assert.deepEqual(peers.opened('n', true, 0), ['p', 'z'])
})

test('a search is repeated soon only while sockets are missing', () => {
  const { peers, open } = start('')
  open('ab')
  assert.equal(peers.searchPauseMs(0, false), SECOND)
  open('c')
  assert.equal(peers.searchPauseMs(0, false), 30 * SECOND)
})
