// Tests what a node's log says, and how often. The monitor is given a series of snapshots.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  EventMonitor,
  quorumShortageWithoutOne,
  type UntimedEvent
} from '../../src/health/event-monitor.ts'
import type { SeenPeer, Snapshot } from '../../src/health/snapshot.ts'

const UP: Omit<SeenPeer, 'id'> = { up: true, connected: true }
const GONE: Omit<SeenPeer, 'id'> = { up: false, connected: false }

const CALM: Snapshot = {
  peers: [
    { id: 'b', ...UP },
    { id: 'c', ...UP }
  ],
  isRing: false,
  isLeaving: false,
  quorum: { n: 3, r: 2, w: 2 },
  disk: undefined,
  clockAheadMs: 0,
  counters: {},
  copies: undefined
}

/** An EventMonitor that gets a snapshot once a second. */
class Watched {
  readonly logged: UntimedEvent[] = []
  readonly watch = new EventMonitor((event) => this.logged.push(event))
  #now = 0

  constructor() {
    this.see({})
  }

  /** Shows the monitor this snapshot for some seconds. Returns the kinds of the events. */
  see(snapshot: Partial<Snapshot>, seconds = 1): string[] {
    this.logged.length = 0
    for (let left = seconds; left > 0; left--) {
      this.#now += 1_000
      this.watch.check({ ...CALM, ...snapshot }, this.#now)
    }
    return this.logged.map(({ event }) => event)
  }
}

test('a node that is down is logged once, with cause and remedy, and so is its return', () => {
  const watched = new Watched()
  const peers = [{ id: 'b', ...GONE }, CALM.peers[1]!]
  assert.deepEqual(watched.see({ peers }, 2), [])
  assert.deepEqual(watched.see({ peers }, 100), ['node-down'])
  const [down] = watched.logged
  assert.equal(down?.message, 'b is down; 2 nodes are up')
  assert.equal(down?.cause, 'the connection is gone')
  assert.match(down?.remedy ?? '', /Start it again/)
  assert.deepEqual([...watched.watch.warnings.values()], ['b is down'])
  assert.deepEqual(watched.see({}, 100), ['node-up'])
  assert.equal(watched.logged[0]?.message, 'b is back after 102 s; 3 nodes are up')
  assert.equal(watched.watch.warnings.size, 0)
})

test('a node that is away for a second is no event', () => {
  const watched = new Watched()
  for (let times = 0; times < 10; times++) {
    assert.deepEqual(watched.see({ peers: [{ id: 'b', ...GONE }, CALM.peers[1]!] }), [])
    assert.deepEqual(watched.see({}), [])
  }
})

test('many nodes that go at once make one line', () => {
  const watched = new Watched()
  const ids = Array.from({ length: 20 }, (_, at) => `node${at}`)
  assert.deepEqual(watched.see({ peers: ids.map((id) => ({ id, ...UP })) }), ['node-joined'])
  assert.deepEqual(watched.see({ peers: ids.map((id) => ({ id, ...GONE })) }, 9), ['node-down'])
  assert.equal(watched.logged[0]?.message, 'node0, node1, node2 and 17 more are down; 1 node is up')
})

test('a connection that breaks again and again for a day does not fill the log', () => {
  const watched = new Watched()
  let lines = 0
  for (let second = 0; second < 86_400; second += 10) {
    lines += watched.see({ peers: [{ id: 'b', ...GONE }, CALM.peers[1]!] }, 5).length
    lines += watched.see({}, 5).length
  }
  assert.ok(lines > 2 && lines < 50, `${lines} lines`)
})

test('in a ring, joins and departures of members are logged', () => {
  const watched = new Watched()
  assert.deepEqual(watched.see({ isRing: true, peers: [...CALM.peers, { id: 'd', ...UP }] }), [
    'node-joined'
  ])
  assert.deepEqual(watched.see({ isRing: true }), ['node-left'])
  assert.equal(watched.logged[0]?.message, 'd is out of the ring for good; 3 nodes are up')
})

test('a disk that refuses writes is logged with a remedy, and so is its recovery', () => {
  const watched = new Watched()
  const disk = { code: 'DISK_FULL', message: 'no room to write halley.mdb' }
  assert.deepEqual(watched.see({ disk, counters: { storesRefused: 100 } }, 100), ['disk-refuses'])
  const [{ level, cause, remedy } = {} as UntimedEvent] = watched.logged
  assert.deepEqual([level, cause], ['error', 'no room to write halley.mdb'])
  assert.match(remedy ?? '', /Make room/)
  assert.deepEqual(watched.see({ counters: { storesRefused: 100 } }, 100), ['disk-writes'])
})

test('timeouts alone are not blamed on missing nodes', () => {
  const messageFor = (counters: { requestsTimedOut: number; readQuorumsUnmet?: number }) => {
    const watched = new Watched()
    assert.deepEqual(watched.see({ counters }), ['requests-fail'])
    return watched.logged[0]?.message ?? ''
  }
  assert.match(messageFor({ requestsTimedOut: 3 }), /an object is too busy/)
  assert.match(messageFor({ requestsTimedOut: 3, readQuorumsUnmet: 1 }), /too few nodes answer/)
})

test('failures right after a pause of this node are not blamed on peers that are up', () => {
  const remedyFor = (snapshot: Partial<Snapshot>) => {
    const watched = new Watched()
    watched.see({ counters: { readQuorumsUnmet: 1 }, ...snapshot })
    return watched.logged[0]?.remedy ?? ''
  }
  assert.match(remedyFor({ sincePauseMs: 500 }), /itself was paused/)
  assert.match(remedyFor({ sincePauseMs: 60_000 }), /which nodes are down/)
  assert.match(remedyFor({ sincePauseMs: 500, peers: [] }), /which nodes are down/)
})

test('requests that miss their quorums are logged, and at the end their number', () => {
  const watched = new Watched()
  const alone = [GONE, GONE].map((gone, at) => ({ id: 'bc'[at]!, ...gone }))
  assert.deepEqual(watched.see({ peers: alone, counters: { readQuorumsUnmet: 3 } }), [
    'requests-fail'
  ])
  const failed = { readQuorumsUnmet: 5, writeQuorumsUnmet: 7 }
  assert.deepEqual(watched.see({ peers: alone, counters: failed }, 20), [
    'node-down',
    'quorums-lost'
  ])
  assert.deepEqual(watched.see({ counters: failed }, 20), [
    'node-up',
    'quorums-back',
    'requests-served'
  ])
  assert.match(watched.logged[2]?.message ?? '', /; 12 failed in/)
})

test('a node may be stopped while more nodes are up than quorums need', () => {
  assert.equal(quorumShortageWithoutOne(CALM), undefined)
  assert.match(
    quorumShortageWithoutOne({ ...CALM, peers: CALM.peers.slice(1) })!,
    /need 2 nodes, and no more are up/
  )
  const alone = { peers: [], quorum: { n: 1, r: 1, w: 1 } }
  assert.equal(quorumShortageWithoutOne(alone), 'this is the only node that is up')
})

test('a repair is logged when it begins and when it is over', () => {
  const watched = new Watched()
  assert.deepEqual(
    watched.see({ counters: { transfers: 3 } }),
    [],
    'requests in flight leave as much'
  )
  assert.deepEqual(watched.see({ counters: { transfers: 500 } }), ['repair-begins'])
  assert.deepEqual(watched.see({ counters: { transfers: 503, hintsDelivered: 500 } }), [])
  assert.deepEqual(watched.see({ counters: { transfers: 503, hintsDelivered: 500 } }, 20), [
    'repair-ends'
  ])
  assert.match(watched.logged[0]?.message ?? '', /^1000 copies were repaired/)
})

test('fault counters are logged with their help texts', () => {
  const watched = new Watched()
  assert.deepEqual(watched.see({ counters: { copiesDamaged: 2 } }), ['trouble'])
  const [{ message, remedy } = {} as UntimedEvent] = watched.logged
  assert.match(message ?? '', /^copiesDamaged grows: copies found permanently damaged on the disk/)
  assert.equal(remedy, 'Replace the disk')
  assert.deepEqual(watched.see({ counters: { copiesDamaged: 2 } }, 60), ['trouble-over'])
})

test('a wrong clock is reported until it agrees with the others', () => {
  const watched = new Watched()
  assert.deepEqual(watched.see({ clockAheadMs: -300_000 }, 60), ['clock-off'])
  assert.equal(
    watched.logged[0]?.message,
    'the clock of this machine is 5 min behind those of most nodes'
  )
  assert.deepEqual(watched.see({}, 60), ['clock-right'])
})

test('nodes of the other IP version are reported as long as nobody relays to them', () => {
  const watched = new Watched()
  assert.deepEqual(watched.see({ cutOffFrom: 'IPv6' }, 60), ['ip-version-unreachable'])
  assert.match(
    [...watched.watch.warnings.values()].join(),
    /cannot reach nodes that have only IPv6/
  )
  assert.deepEqual(watched.see({}, 60), ['ip-version-reachable'])
})

test('refused keys are reported with the missing nodes, the end of the wait, and the command that ends it', () => {
  const watched = new Watched()
  const missingHomes = { count: 3, nodes: ['X', 'Y'], until: Date.UTC(2100, 0) }
  assert.deepEqual(watched.see({ missingHomes }, 60), ['keys-refused'])
  assert.match(
    [...watched.watch.warnings.values()].join(),
    /until 2100-01-01.*X, Y and 1 more.*halley recover/
  )
  assert.deepEqual(watched.see({}, 60), ['keys-served'])
})

test('the advice on a node that is down fits what is left of the cluster', () => {
  /** `b C`: capitals are up. */
  const remedyFor = (nodes: string, rest: Partial<Snapshot> = {}) => {
    const watched = new Watched()
    const ids = nodes.split(' ')
    watched.see({ peers: ids.map((id) => ({ id, ...UP })), ...rest })
    watched.see(
      { peers: ids.map((id) => ({ id, ...(id === id.toUpperCase() ? UP : GONE) })), ...rest },
      3
    )
    return watched.logged.find(({ event }) => event === 'node-down')?.remedy ?? ''
  }
  assert.match(remedyFor('b C D'), /^Start it again, or do nothing/)
  assert.match(remedyFor('b C'), /^Start it again, or add a node: none is left/)
  assert.match(remedyFor('b c'), /^Start them again: requests fail/)
  assert.match(remedyFor('b c D E'), /^Start them again: some objects/)
  assert.match(remedyFor('b C', { quorum: { n: 1, r: 1, w: 1 } }), /^Start it again: some objects/)
  assert.match(remedyFor('b C D', { isRing: true }), /again, or run "halley leave"/)
  assert.match(remedyFor('b C', { isRing: true }), /add a node and run "halley leave"/)
})

test('a warning ends with its cause, also while the log waits for a flapping one to settle', () => {
  const watched = new Watched()
  const warnings = () => [...watched.watch.warnings.keys()].sort()
  const bad = { peers: [{ id: 'b', ...GONE }, CALM.peers[1]!], clockAheadMs: 300_000 }
  for (let round = 1; round <= 5; round++) {
    const counters = { copiesDamaged: round }
    watched.see({ ...bad, counters }, 3)
    assert.deepEqual(warnings(), ['clock', 'copiesDamaged', 'nodes'])
    watched.see({ counters })
    assert.deepEqual(warnings(), ['copiesDamaged'])
    watched.see({ counters }, 5)
    assert.deepEqual(warnings(), [])
    watched.see({ counters }, 100)
  }
})

test('a node that is gone for good is missed until another has taken its place', () => {
  const watched = new Watched()
  const c = CALM.peers[1]!
  watched.see({ peers: [{ id: 'b', ...GONE }, c] }, 3)
  watched.see({ peers: [c] }, 3)
  assert.equal(watched.watch.warnings.get('nodes'), 'b is down')
  watched.see({ peers: [c, { id: 'd', ...UP }] })
  assert.equal(watched.watch.warnings.size, 0)
})

test('a lone node blames the missing nodes for its timeouts', () => {
  const watched = new Watched()
  watched.see({ peers: [], counters: { requestsTimedOut: 1 } })
  assert.match(watched.logged[0]?.message ?? '', /too few nodes answer/)
})
