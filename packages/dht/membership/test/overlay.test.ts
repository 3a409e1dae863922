// Lookups, joins and regions, in networks of overlay cores whose messages take 10 ms.
import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import { createPrng, Deadlines, memoize } from '@halley/basics'
import { BUCKET_SIZE as K, nearestTo, targetOf } from '../src/overlay/distance.ts'
import { Lookup, PATHS, WARY_MS } from '../src/overlay/lookup.ts'
import { type ClosestOptions, Overlay } from '../src/overlay/overlay.ts'
import { Roster } from '../src/overlay/roster.ts'

const OPTIONS = {
  k: K,
  paths: PATHS,
  askTimeoutMs: 2_000,
  lookupTimeoutMs: 5_000,
  refreshMs: 60_000,
  lookupsAtOnce: 16
}

const positionOf = memoize(100_000, (id: string) => targetOf(id).position)

/**
 * A simulated network with its own clock. `asked` lists the nodes that a node has sent requests to.
 */
class Network {
  now = 0
  readonly nodes = new Map<string, { roster: Roster; overlay: Overlay; asked: string[] }>()
  /** Nodes that give other answers than the truth. Undefined is no answer. */
  readonly odd = new Map<string, (position: Uint8Array) => string[] | undefined>()
  /** The round trips of nodes that take longer. */
  readonly slow = new Map<string, number>()
  /** Nodes that answer lookups, but are no homes. */
  readonly plain = new Set<string>()
  readonly dialled: string[] = []
  readonly #timers = new Deadlines<() => void>()

  /** The nodes join through the first, one after the other unless `gapMs` is short. */
  constructor(size: number, gapMs = 200) {
    for (let at = 0; at < size; at++) {
      this.add(`node ${at}`)
      this.pass(gapMs)
    }
  }

  add(self: string, { stores = true, capacity = 4_096, via = 'node 0' } = {}) {
    const onEvicted = ({ id }: { id: string }) => overlay.onEvicted(id)
    const roster = new Roster({ self, forgetAfterMs: 60_000, positionOf, capacity, onEvicted })
    roster.hasSelf = stores
    const asked: string[] = []
    const overlay: Overlay = new Overlay({
      roster,
      ownKey: Buffer.from(self),
      stores,
      options: OPTIONS,
      positionOf,
      table: (position) => this.#nearest(self, position, self),
      connected: () => [],
      ask: (id, key, done, timeoutMs, mustConnect) => {
        asked.push(id)
        const ms = this.slow.get(id) ?? 10
        if (ms > timeoutMs) return this.#after(timeoutMs, () => done(undefined))
        this.#after(ms, () => {
          const { position } = targetOf(key)
          const named = this.odd.has(id)
            ? this.odd.get(id)!(position)
            : this.#nearest(id, position, self)
          if (named === undefined || !this.nodes.has(id))
            return this.#after(timeoutMs - ms, () => done(undefined))
          this.#meet(self, id)
          if (mustConnect) this.#meet(id, self)
          done(named)
        })
      },
      dial: (id) => this.dialled.push(id),
      after: (ms, run) => this.#after(ms, run),
      now: () => this.now
    })
    const node = { roster, overlay, asked }
    this.nodes.set(self, node)
    this.#meet(self, via)
    overlay.join()
    return node
  }

  pass(ms: number, isDone = () => false): void {
    const end = this.now + ms
    for (let next = this.#timers.next(); next && next.at <= end; next = this.#timers.next()) {
      this.now = next.at
      for (const run of this.#timers.due(this.now)) run()
      if (isDone()) return
    }
    this.now = end
  }

  /**
   * Looks a key up at a node. Returns the result, the nodes that were asked, and the time taken.
   */
  closest(node: string, key: string, count = 10, options: ClosestOptions = {}) {
    const { overlay, asked } = this.nodes.get(node)!
    const [before, began] = [asked.length, this.now]
    let list: string[] | undefined
    overlay.closest(key, count, options, (found) => {
      list = found
    })
    if (list === undefined) this.pass(OPTIONS.lookupTimeoutMs, () => list !== undefined)
    assert.ok(list, 'no answer within the timeout')
    return { list: list as string[], asked: asked.slice(before), ms: this.now - began }
  }

  /** The homes that really are nearest to the key. */
  truth(key: string, count = 10): string[] {
    const homes = this.nodes.keys().filter((id) => this.#isHome(id))
    return nearestTo(positionOf(key), homes, positionOf, count)
  }

  #isHome(id: string): boolean {
    return this.nodes.get(id)?.roster.hasSelf === true && !this.plain.has(id)
  }

  #nearest(node: string, position: Uint8Array, asker: string): string[] {
    const known = this.nodes.get(node)?.roster.nearest(position, K + 2) ?? []
    const others = [...known, ...this.plain].filter((id) => id !== node && id !== asker)
    return nearestTo(position, new Set(others), positionOf, K)
  }

  /** Connections are closed at once, as if they were idle, so that a full roster can make room. */
  #meet(node: string, peer: string): void {
    const { roster, overlay } = this.nodes.get(node)!
    if (node === peer || !this.#isHome(peer)) return
    if (roster.reached(peer, [], this.now)) overlay.onNewNode(peer)
    roster.lost(peer, this.now)
  }

  #after(ms: number, run: () => void): void {
    this.#timers.set(this.now + ms, 'a timer', run)
  }
}

const keys = (count: number, name = 'key'): string[] =>
  Array.from({ length: count }, (_, at) => `${name} ${at}`)

describe('among 400 nodes', () => {
  const network = new Network(400)
  network.pass(30_000)

  it('a lookup finds the ten nearest nodes, and asks few others', () => {
    let asked = 0
    for (const [at, key] of keys(100).entries()) {
      const found = network.closest(`node ${300 + at}`, key)
      assert.deepEqual(found.list, network.truth(key))
      asked += found.asked.length
    }
    assert.ok(asked / 100 < K, `${asked / 100} nodes for each lookup`)
  })

  it('a join meets the k nearest nodes, and a few in each farther bucket; its checks ask one node on each path', () => {
    const { roster, asked } = network.add('newcomer')
    network.pass(900)
    assert.deepEqual(
      roster.nearest(positionOf('newcomer'), K + 1),
      network.truth('newcomer', K + 1)
    )
    for (const bucket of [0, 1, 2, 3])
      assert.ok([...roster.all()].filter((peer) => peer.bucket === bucket).length >= 2)
    assert.ok(roster.size <= K + 12, `${roster.size} nodes`)
    asked.length = 0
    network.pass(30_000)
    assert.equal(asked.length, 3 * PATHS)
  })

  it('a visitor asks nobody when it starts, and a handful for its first key', () => {
    const { asked } = network.add('visitor', { stores: false })
    network.pass(5_000)
    assert.deepEqual(asked, [])
    const found = network.closest('visitor', 'a key', K, { exact: 3 })
    assert.deepEqual(found.list.slice(0, 3), network.truth('a key', 3))
    assert.ok(found.asked.length <= 1 + PATHS, found.asked.join())
  })

  it('known regions need no lookup, and stale ones are renewed in the background', () => {
    for (const key of keys(600)) network.closest('node 200', key)
    network.pass(1_000)
    for (const key of keys(100, 'other'))
      assert.deepEqual(network.closest('node 200', key), {
        list: network.truth(key),
        asked: [],
        ms: 0
      })
    network.pass(1.5 * OPTIONS.refreshMs)
    const { ms, asked } = network.closest('node 200', 'other 0')
    assert.deepEqual([ms, asked.length], [0, PATHS])
  })

  it('a renewal finds the nodes that have joined far away', () => {
    for (const key of keys(600)) network.closest('node 201', key)
    for (const id of keys(10, 'latecomer')) network.add(id)
    network.pass(1.5 * OPTIONS.refreshMs)
    for (const id of keys(10, 'latecomer')) {
      network.closest('node 201', id)
      network.pass(1_000)
      assert.deepEqual(network.closest('node 201', id).list, network.truth(id))
    }
  })

  it('a node whose roster is too small for all its keys stays exact', () => {
    const { roster } = network.add('small', { capacity: 200 })
    network.pass(1_000)
    for (const key of keys(500))
      assert.deepEqual(network.closest('small', key, 3).list, network.truth(key, 3))
    assert.ok(roster.size <= 200)
  })

  describe('of which half begin to name only each other', () => {
    const liars = keys(400, 'node').filter((_, at) => at % 2 === 1)
    const askers = Array.from({ length: 30 }, (_, at) => `node ${300 + 2 * at}`)
    before(() => {
      for (const id of liars)
        network.odd.set(id, (position) => nearestTo(position, liars, positionOf, K))
      for (const [id, { overlay }] of network.nodes) if (!askers.includes(id)) overlay.stop()
    })
    // A lookup is captured if it finds none of the three nearest honest nodes.
    const isCaptured = (node: string, key: string): boolean => {
      const { list } = network.closest(node, key, K)
      const honest = network.truth(key, K).filter((id) => !liars.includes(id))
      return !honest.slice(0, 3).some((id) => list.includes(id))
    }

    it('the first lookup of a visitor finds honest nodes', () => {
      const captured = askers.filter((via) => {
        network.add(`guest of ${via}`, { stores: false, via })
        return isCaptured(`guest of ${via}`, via.toUpperCase())
      })
      assert.deepEqual(captured, [])
    })

    it('an idle node notices that, and stays wary', () => {
      network.pass(2 * WARY_MS)
      assert.deepEqual(
        askers.filter((node) => isCaptured(node, `key of ${node}`)),
        []
      )
    })
  })
})

it('a hundred nodes that join in one second all find their neighbours', () => {
  const network = new Network(100, 1)
  network.pass(10_000)
  for (const [id, { roster }] of network.nodes)
    assert.deepEqual(roster.nearest(positionOf(id), 10), network.truth(id))
  assert.ok(
    Math.max(...[...network.nodes.values()].slice(1).map(({ asked }) => asked.length)) < 100
  )
})

it('in a network smaller than a bucket every node knows all others, and needs no lookup', () => {
  const network = new Network(K - 1)
  network.pass(2_000)
  network.nodes.get('node 3')!.overlay.lookAround()
  network.pass(100)
  assert.deepEqual(network.closest('node 3', 'a key', K), {
    list: network.truth('a key', K),
    asked: [],
    ms: 0
  })
})

it('many keys at once share their lookups', () => {
  const network = new Network(50)
  const { overlay, asked } = network.add('visitor', { stores: false })
  let answers = 0
  for (const key of keys(2_000)) overlay.closest(key, K, {}, () => answers++)
  network.pass(5_000)
  assert.equal(answers, 2_000)
  assert.ok(asked.length < 400, `${asked.length} requests`)
})

for (const stores of [false, true])
  it(`a ${stores ? 'home' : 'visitor'} soon ignores the nodes that a peer makes up for each response`, () => {
    const network = new Network(8)
    let made = 0
    network.odd.set('node 7', () => Array.from({ length: K }, () => `made up ${made++}`))
    const { asked, overlay } = network.add('newcomer', { stores })
    if (stores) network.pass(OPTIONS.lookupTimeoutMs)
    const found = new Map<string, string[]>()
    for (const key of keys(18)) overlay.closest(key, 10, {}, (list) => found.set(key, list))
    network.pass(OPTIONS.askTimeoutMs + 100)
    assert.deepEqual(found, new Map(keys(18).map((key) => [key, network.truth(key)])))
    network.pass(30_000)
    const dials = asked.filter((id) => id.startsWith('made up')).length
    assert.ok(dials < 10 * K, `${dials} dials`)
  })

for (const size of [8, 150])
  it(`among ${size} nodes, one that names made-up nodes next to the key delays a first lookup by one timeout`, () => {
    const network = new Network(size)
    network.pass(10_000)
    const dead = keys(4_000, 'dead')
    for (const [at, key] of keys(6).entries()) {
      network.odd.clear()
      network.add(`visitor ${at}`, { stores: false })
      const liar = network.truth(key).find((id) => id !== 'node 0')!
      network.odd.set(liar, (position) => nearestTo(position, dead, positionOf, K))
      const { list, ms, asked } = network.closest(`visitor ${at}`, key, 3)
      assert.deepEqual(list, network.truth(key, 3))
      assert.ok(asked.some((id) => dead.includes(id)))
      assert.ok(ms < OPTIONS.askTimeoutMs + 100, `${ms} ms`)
    }
  })

it('a lookup follows the only honest path past dead nodes, although liars have finished the others', () => {
  // Ids are distances. The honest seed 104 names 1 to 4, of which only the last is alive.
  const seeds = [101, 102, 103, 104]
  const init = { seeds, self: -1, distanceOf: (id: number) => id, acquaintanceOf: () => undefined }
  const lookup = new Lookup({ ...init, width: 1, paths: PATHS, k: K, farProbes: 0 })
  for (const id of lookup.next()) lookup.answered(id, id === 104 ? [1, 2, 3, 4] : [], true)
  assert.deepEqual(lookup.next(), [1])
  lookup.late(1)
  assert.deepEqual(lookup.next(), [2, 3, 4])
  for (const id of [1, 2, 3]) lookup.failed(id)
  lookup.next()
  assert.equal(lookup.isOver, false)
})

it('a node that omits its neighbours is a liar only if it does so again', () => {
  // Ids are distances. Every node knows all others, except node 1.
  const all = Array.from({ length: K + 1 }, (_, at) => at + 1)
  const hasMetLiars = (answers: number[][]): boolean => {
    const init = {
      seeds: all,
      self: -1,
      distanceOf: (id: number) => id,
      acquaintanceOf: () => undefined
    }
    const lookup = new Lookup({ ...init, width: K, paths: PATHS, k: K, farProbes: 0 })
    while (!lookup.isOver)
      for (const id of lookup.next()) lookup.answered(id, id === 1 ? answers.shift()! : all, true)
    assert.deepEqual(answers, [])
    return lookup.hasMetLiars
  }
  assert.equal(hasMetLiars([[2], all]), false)
  assert.equal(hasMetLiars([[2], [2]]), true)
})

it('a lookup gets past liars of one address range, although they have captured all its paths', () => {
  // Ids are distances. The liars are 1 to 20, and only the farthest seed knows the honest node 21.
  const liars = Array.from({ length: K }, (_, at) => at + 1)
  const seeds = [...liars.slice(-PATHS), 100]
  const init = { seeds, self: -1, distanceOf: (id: number) => id, acquaintanceOf: () => undefined }
  const lookup = new Lookup({ ...init, width: 3, paths: PATHS, k: K, farProbes: 0 })
  for (let toAsk = lookup.next(); toAsk.length > 0; toAsk = lookup.next())
    for (const id of toAsk)
      lookup.answered(id, id <= K ? liars : [21], true, id <= K ? 'one range' : id)
  assert.ok(lookup.isOver && lookup.respondents.includes(21))
})

describe('bad peers', () => {
  const network = new Network(150)
  network.pass(30_000)
  let visitors = 0
  /** A lookup by a new visitor, while the nodes nearest to the key behave oddly. */
  const lookUp = (count: number, answer: (position: Uint8Array) => string[] | undefined) => {
    const self = `visitor ${visitors++}`
    const odd = network.truth(self, count)
    network.add(self, { stores: false })
    for (const id of odd) network.odd.set(id, answer)
    const found = network.closest(self, self)
    network.odd.clear()
    return { ...found, odd, self }
  }

  it('that never answer are waited for once, and dialled again a few times', () => {
    const { list, ms, odd, self } = lookUp(4, () => undefined)
    assert.deepEqual(list, network.truth(self, 14).slice(4))
    assert.ok(ms < OPTIONS.askTimeoutMs + 100, `${ms} ms`)
    network.pass(2_000)
    assert.deepEqual(network.closest(self, self, 4).list, odd)
  })

  it('that name nobody cannot hide the others', () => {
    const { list, self } = lookUp(PATHS - 1, () => [])
    assert.deepEqual(list, network.truth(self))
  })

  it('that name thousands of dead nodes next to the key cost a bounded number of requests', () => {
    const dead = keys(4_000, 'dead')
    const { list, asked, self } = lookUp(1, (position) => [
      ...nearestTo(position, dead, positionOf, K),
      ...dead
    ])
    assert.deepEqual(list, network.truth(self))
    assert.ok(asked.length <= 2 * K, `${asked.length} requests`)
    network.pass(60_000)
    assert.ok(network.nodes.get(self)!.asked.length <= K + 4 * (K + 1))
  })

  it('that keep naming nearer accomplices exhaust their path, but not the lookup', () => {
    const self = 'pursuer'
    const accomplices = nearestTo(positionOf(self), keys(15_000, 'accomplice'), positionOf, 100)
    const [first] = network.truth(self, 1)
    network.add(self, { stores: false })
    for (const id of accomplices) network.add(id, { stores: false })
    const chain = [first!, ...accomplices.toReversed()]
    for (const [at, id] of chain.entries()) network.odd.set(id, () => chain.slice(at + 1, at + 2))
    const { list, asked } = network.closest(self, self)
    network.odd.clear()
    assert.deepEqual(list, network.truth(self))
    assert.ok(asked.length > K && asked.length <= PATHS * 2 * K, `${asked.length} requests`)
  })

  it('that store nothing, like plain kad-dht nodes, take no place among the nearest', () => {
    const prng = createPrng('plain')
    for (const id of keys(150, 'node').slice(1)) if (prng.chance(0.3)) network.plain.add(id)
    network.add('guest', { stores: false })
    for (const key of keys(5))
      assert.deepEqual(network.closest('guest', key, 5).list, network.truth(key, 5))
  })
})

for (const stores of [true, false])
  it(`a ${stores ? 'home' : 'visiting node'} whose only contact is too slow for a lookup still finds the others`, () => {
    const network = new Network(12)
    network.slow.set('node 5', OPTIONS.askTimeoutMs + 200)
    network.add('newcomer', { stores, via: 'node 5' })
    network.closest('newcomer', 'first')
    network.pass(10_000)
    assert.deepEqual(network.closest('newcomer', 'key', 3).list, network.truth('key', 3))
  })

it('a node whose contact has not answered counts all its neighbours as unmet, until it has met them', () => {
  const network = new Network(12)
  network.odd.set('node 0', () => undefined)
  const { overlay, roster } = network.add('newcomer')
  network.pass(OPTIONS.lookupTimeoutMs + 100)
  assert.deepEqual([roster.size, overlay.unmet], [1, K])
  network.odd.clear()
  network.pass(30_000)
  assert.deepEqual([roster.size, overlay.unmet], [12, 0])
})

it('a lookup of a key connects to a neighbour that the node has missed, and to no far node', () => {
  const network = new Network(150)
  network.pass(100_000)
  const self = 'node 149'
  const { roster, overlay } = network.nodes.get(self)!
  const knowers = () =>
    [...network.nodes].flatMap(([id, node]) => (node.roster.has(self) ? id : []))
  const [before, size] = [knowers(), roster.size]
  for (const key of 'abcdefgh') overlay.closest(key, 3, { isFull: true }, () => {})
  network.pass(1_000)
  assert.ok(roster.size > size + K)
  assert.deepEqual(knowers(), before)
  const neighbour = roster.nearest(positionOf(self), 2)[1]!
  roster.remove(neighbour)
  network.nodes.get(neighbour)!.roster.remove(self)
  overlay.closest(neighbour, 3, { isFull: true }, () => {})
  network.pass(1_000)
  assert.ok(knowers().includes(neighbour))
})

describe('the lookup for a request', () => {
  let network: Network
  before(() => {
    network = new Network(100)
  })
  /** The nodes that a new visitor has dialled after each round trip of its lookup. */
  function dialsByRound(key: string, contacts: readonly string[] = []): string[][] {
    const { overlay, roster } = network.add(`visitor of ${key}`, { stores: false })
    for (const id of contacts) roster.reached(id, [], network.now)
    const rounds: string[][] = []
    let isOver = false
    overlay.closest(key, 3, {}, () => (isOver = true))
    while (!isOver) {
      network.pass(10)
      rounds.push(network.dialled.splice(0))
    }
    return rounds
  }
  const farFrom = (key: string) => network.truth(key, 100).slice(-K)

  it('takes two round trips, and dials the nearest home after the first', () => {
    for (const key of keys(5)) assert.deepEqual(dialsByRound(key), [network.truth(key, 1), []])
  })

  it('dials the nearest home when that answers, if its one guess was wrong', () => {
    const [nearest, ...others] = network.truth('hidden', K + 1)
    network.odd.set('node 0', () => others)
    assert.deepEqual(dialsByRound('hidden').slice(0, 3), [[others[0]], [], [nearest]])
    network.odd.clear()
  })

  it('makes no guess from the answers of far nodes, if it has many contacts', () => {
    const [first, ...later] = dialsByRound('far', farFrom('far'))
    assert.deepEqual([first, later.flat()], [[], network.truth('far', 1)])
  })

  it('does not guess a node that has lately been silent', () => {
    const [mute] = network.truth('mute', 1)
    network.odd.set(mute!, () => undefined)
    const { overlay } = network.add('visitor', { stores: false })
    network.closest('visitor', 'mute', 3, { isFull: true })
    network.pass(OPTIONS.askTimeoutMs)
    overlay.join()
    network.closest('visitor', 'mute')
    assert.deepEqual(network.dialled.splice(0), [])
    network.odd.clear()
  })
})

it('a node that has lately not answered takes its place in a list, until it answers or is forgotten', () => {
  const network = new Network(30)
  const { roster, overlay } = network.add('visitor', { stores: false })
  const truth = network.truth('key', 30)
  const mute = truth.slice(1, 3).find((id) => id !== 'node 0')!
  network.odd.set(mute, () => undefined)
  network.closest('visitor', 'key', 5, { isFull: true })
  network.pass(OPTIONS.askTimeoutMs)
  assert.deepEqual(
    overlay.withSilent('key', roster.nearest(positionOf('key'), 4)),
    truth.slice(0, 5)
  )
  assert.deepEqual(overlay.withSilent('key', truth), truth)
  network.odd.delete(mute)
  network.plain.add(mute)
  network.pass(30_000)
  assert.deepEqual(overlay.withSilent('key', []), [])

  // Lets the node at this rank fail 12 minutes ago, and then a millisecond earlier. It is added to
  // a list only in the first case, and only if it is among the K nearest.
  const lists = (at: number) => {
    roster.silent.set(truth[at]!, network.now - 720_000)
    const list = overlay.withSilent('key', truth.toSpliced(at, 1))
    roster.silent.set(truth[at]!, network.now - 720_001)
    return [list.length, overlay.withSilent('key', []).length]
  }
  assert.deepEqual(
    [lists(K - 1), lists(K)],
    [
      [30, 0],
      [29, 0]
    ]
  )
})

it('the roster knows who was only sighted, and who was forgotten for silence', () => {
  const roster = new Roster({ self: 'self', forgetAfterMs: 1_000, positionOf })
  const state = () => {
    const { connected, hasParted, isOnlySighted } = roster.get('a')!
    return [connected, hasParted, isOnlySighted]
  }
  assert.deepEqual(
    [roster.sighted('a', [], 0), roster.sighted('a', [], 0), state()],
    [true, false, [false, true, true]]
  )
  roster.reached('a', [], 0)
  roster.sighted('a', [], 0)
  assert.deepEqual(state(), [false, true, false])
  const silentAfter = (ms: number) => [roster.dialFailed('a', ms), roster.silent.peek('a')]
  assert.deepEqual(
    [silentAfter(0), silentAfter(1_000)],
    [
      [false, undefined],
      [true, 1_000]
    ]
  )
  roster.reached('a', [], 2_000)
  assert.deepEqual([roster.silent.size, state()], [0, [true, false, false]])
})

it('a lone node answers without a lookup, and begins one when it has a contact', (t) => {
  const network = new Network(1)
  const lookups = t.mock.method(Lookup.prototype, 'next')
  const found = t.mock.fn()
  network.nodes.get('node 0')!.overlay.closest('key', 3, {}, found)
  assert.deepEqual([found.mock.calls[0]?.arguments, lookups.mock.callCount()], [[['node 0']], 0])
  network.add('node 1').overlay.closest('key', 3, {}, found)
  assert.equal(found.mock.callCount(), 1)
})
