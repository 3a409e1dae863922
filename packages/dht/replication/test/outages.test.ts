// Tests when a node refuses to say "not found", because all homes of the key may be down. The key
// is then "in doubt". src/repair/outages.ts explains views and advice, and
// src/repair/inheritance.ts explains claims, tellers, heirs and the kinds of notices.
//
// `new Observer('D', 'ABCDE').sees('DE')` is node D, which has seen A to E up, and now sees only
// itself and E. So the three homes A, B and C have gone together. Each `sees` lets 5 s pass by
// default.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Tenures } from '@halley/membership'
import {
  DEFAULT_QUORUM,
  MEETING_MS,
  type Message,
  positionOf,
  REGION_BITS,
  TRANSITION_MS
} from '@halley/model'
import { TRUSTED_MEMBERS } from '../src/preference-lists.ts'
import { covers, DOUBTS_OF_A_NODE, notice, type Span, union } from '../src/repair/inheritance.ts'
import { HOMES_MISSING, readMissingHomes } from '../src/repair/missing-homes.ts'
import { LEFT_NOTICE, Outages, type StoredOutages } from '../src/repair/outages.ts'

const DAY = 24 * 3_600_000

/** The first 32 bits of a node's position. A larger `shift` spreads the nodes further apart. */
const wordOf = (id: string, shift = 0): number =>
  (positionOf('key').high ^ (id.charCodeAt(0) << shift)) >>> 0

/** A node among A to G, which are nearest to the key in this order. V has no data folder. */
class Observer {
  readonly sent: Message[] = []
  isCatchingUp = false
  /** What the node has written to its disk. */
  readonly stores: (StoredOutages | undefined)[] = []
  readonly outages: Outages
  readonly options
  readonly standings = { ...TRUSTED_MEMBERS }
  /** Nodes that share a machine. */
  together = ''
  sighted = ''
  readonly #shift: number
  readonly #tenures: Tenures
  #now = 0

  /**
   * @param up the nodes that are up at the start
   * @param stored what an earlier process has left on the disk, which makes this a restart
   * @param shift see `wordOf`
   */
  constructor(self: string, up: string, stored?: StoredOutages, shift = 0, isPrivate = false) {
    this.#shift = shift
    this.options = {
      quorum: DEFAULT_QUORUM,
      graceMs: 7 * DAY,
      outageMs: DAY,
      isOpenNetwork: !isPrivate
    }
    const clocks = { now: () => this.#now, wall: () => this.#now }
    this.#tenures = new Tenures({ self, options: { graceMs: DAY }, ...clocks })
    this.outages = new Outages({
      tenures: this.#tenures,
      standings: this.standings,
      self,
      options: this.options,
      stored,
      isVolatile: self === 'V',
      isCatchingUp: () => this.isCatchingUp,
      ...clocks,
      send: (_, message) => this.sent.push(message),
      changed: () => this.stores.push(this.outages.stored)
    })
    if (up !== '') this.sees(up)
  }

  /** Only these nodes are up, for some time. */
  sees(up: string, ms = 5_000): this {
    const neighbours = [...up].map((id) => {
      const position = Buffer.alloc(32)
      position.writeUInt32BE(wordOf(id, this.#shift))
      return {
        id,
        position,
        machine: this.together.includes(id) ? 'shared' : id,
        isOnlySighted: this.sighted.includes(id)
      }
    })
    this.#tenures.setHomes(neighbours)
    this.#tenures.setUp(neighbours)
    this.outages.update(neighbours, this.#now)
    return this.waits(ms)
  }

  waits(ms: number): this {
    this.#now += ms
    this.outages.tick(this.#now)
    return this
  }

  hears(from: string, message: Message): this {
    this.outages.receive(from, message)
    return this
  }

  /** How many notices of this kind the node has sent. */
  count(kind: string): number {
    return this.sent.filter((one) => one.type === 'failed' && one.failure.message === kind).length
  }

  get doubts(): boolean {
    return this.outages.missingFor('key') !== undefined
  }
}

test('homes that go one after the other leave a doubt only if the node has not caught up in between', () => {
  for (const isCatchingUp of [false, true]) {
    const node = Object.assign(new Observer('D', 'ABCDE'), { isCatchingUp })
    assert.equal(node.sees('BCDE').sees('CDE').sees('DE').doubts, isCatchingUp)
  }
})

test('a doubt ends after a day, or when one home has returned for long enough', () => {
  const outage = (): Observer => new Observer('D', 'ABCDE').sees('DE')
  assert.equal(outage().sees('DE', DAY - 10_000).doubts, true)
  assert.equal(outage().sees('DE', DAY).doubts, false)
  assert.equal(outage().sees('ADE', 0).sees('DE').doubts, true)
  assert.equal(outage().sees('ADE').sees('DE').doubts, false)
})

test('a home that has handed over is not missed, whether it says so before or after it goes', () => {
  const [before, after] = [new Observer('D', 'ABCDE'), new Observer('D', 'ABCDE').sees('DE')]
  for (const node of [before, after]) node.outages.receive('A', LEFT_NOTICE)
  assert.deepEqual([before.sees('DE').doubts, after.doubts], [false, false])
})

test('a node that hands over does not count itself among the homes that have stayed', () => {
  const leaver = (): Observer => new Observer('A', 'ABCDE').sees('BCDE', 0)
  assert.deepEqual([leaver().sees('E').doubts, leaver().sees('DE').doubts], [true, false])
})

test('a home that stopped just after the two others may lack a write, unlike one that had caught up', () => {
  for (const [ms, doubts] of [
    [0, true],
    [5_000, false]
  ] as const) {
    const { stored } = new Observer('A', 'ABCDE').sees('ADE', ms).outages
    assert.equal(new Observer('A', 'ADE', stored).doubts, doubts)
  }
})

test('after a restart, W missing nodes leave a doubt for ten minutes', () => {
  const { stored } = new Observer('A', 'ABCDE').outages
  assert.equal(new Observer('A', 'ABCD', stored).doubts, false)
  const node = new Observer('A', 'ABC', stored)
  assert.equal(new Observer('A', 'ABC', node.outages.stored).doubts, true, 'after a second restart')
  assert.deepEqual([node.doubts, node.sees('ABC', 600_000).doubts], [true, false])
})

test('after a restart, a node believes a neighbour that was there before, and not one that has just come', () => {
  const { stored } = new Observer('D', 'ABCD').outages
  for (const [ms, doubts] of [
    [60_000, false],
    [0, true]
  ] as const) {
    const [node, neighbour] = [
      new Observer('D', 'DEF', stored),
      new Observer('E', 'EF').sees('DEF', ms)
    ]
    neighbour.outages.receive('D', node.sent[0] as Message)
    node.outages.receive('E', neighbour.sent[0] as Message)
    assert.equal(node.doubts, doubts)
  }
})

test('neighbours that keep coming and going cause few stores, and the last state is stored', () => {
  const node = Object.assign(new Observer('D', 'ABCDE'), { isCatchingUp: true })
  for (let left = 100; left > 0; left--) node.sees('BCDE', 300).sees('ACDE', 300)
  assert.ok(node.stores.length < 50, `${node.stores.length} stores for 200 changes`)
  node.sees('DE', 0).sees('DE', 7_000)
  assert.deepEqual(node.stores.at(-1), node.outages.stored)
})

test('a node that misses more homes than a notice can name gives no advice', () => {
  // A notice names at most 372 homes (TOLD_HOMES in outages/advice.ts).
  for (const [count, notices] of [
    [300, 1],
    [400, 0]
  ] as const) {
    const homes = Array.from({ length: count }, (_, at) => [4_000_000_000 + at, 'missing'] as const)
    const node = new Observer('D', 'DE', {
      homes: [],
      machines: [],
      views: [{ at: 0, isOpen: false, homes }]
    })
    const [ask] = node.sent.splice(0)
    node.outages.receive('E', ask as Message)
    assert.equal(node.sent.length, notices)
  }
})

test('a neighbour that came after an outage cannot advise that it is over', () => {
  const node = new Observer('D', 'ABCDE').sees('ABCDE', 60_000).sees('DE').sees('DEF')
  node.outages.receive('F', notice('tell', { inTouchMs: DAY, homes: '' }))
  assert.equal(node.doubts, true)
})

/**
 * Says that three nodes have been missing for an hour, and held all keys. `homes` are their words,
 * and `keys` is the span of all 2 ** REGION_BITS regions.
 */
const claim = (homes = '1 2 3', ageMs = DAY / 24): Message =>
  notice('doubt', { ageMs, homes, keys: '0 1048576' })

/** The nodes A to G differ in the bits by which ranges are divided. */
const spread = (self: string, up: string): Observer => new Observer(self, up, undefined, 29)

test('a newcomer believes a doubt only for the keys of its teller, even if that was the first to speak', () => {
  for (const [teller, doubts] of [
    ['C', true],
    ['E', false]
  ] as const) {
    const [early, late] = [spread('A', 'A'), spread('A', 'ABCDE')]
    early.sees(`A${teller}`, 0)
    for (const node of [early, late]) node.outages.receive(teller, claim())
    assert.deepEqual([early.sees('ABCDE').doubts, late.doubts], [doubts, doubts])
  }
})

test('an inherited doubt survives a restart, and ends a day after the outage, or when it is given up', () => {
  const heir = (): Observer => {
    const node = spread('A', 'ABC')
    node.outages.receive('B', claim())
    return node
  }
  assert.equal(new Observer('A', 'ABC', heir().outages.stored, 29).doubts, true)
  // The outage was an hour old when it was claimed, so 0.958 days are left.
  assert.equal(heir().sees('ABC', 0.95 * DAY).doubts, true)
  assert.equal(heir().sees('ABC', 0.96 * DAY).doubts, false)
  const freed = heir()
  freed.outages.giveUp()
  freed.outages.receive('C', claim())
  assert.equal(freed.sees('ABC').doubts, false)
})

test('a node takes no doubt from within its own time as a home, nor a malformed one, nor any number', () => {
  const [old, node] = [spread('A', 'ABC').sees('ABC', DAY), spread('A', 'ABC')]
  old.outages.receive('B', claim())
  for (const details of [
    {},
    { ageMs: -1, homes: '1 2 3', keys: '0 1048576' },
    { ageMs: 1, homes: 'a b c' }
  ])
    node.outages.receive('B', notice('doubt', details))
  for (const [homes, keys] of [
    ['1 2 3.5', '0 1048576'],
    ['1 2 3', '0 1048576 5 6'],
    ['1 2 3', '0 1048576 1048577']
  ] as const)
    node.hears('B', notice('doubt', { ageMs: 1, homes, keys }))
  assert.deepEqual([old.doubts, node.doubts], [false, false])
  for (let first = 4; first < 100; first++)
    node.sees('ABC', 3_000).outages.receive('B', claim(`${first} 2 3`))
  // At most 16 doubts are accepted from one teller (DOUBTS_OF_A_NODE).
  assert.equal(node.outages.stored?.views.length, 16)
})

test('a cluster that has just joined that of a restarted node gives it no advice, and inherits its doubt', () => {
  const { stored } = spread('G', 'ABCG').outages
  const [old, young] = [
    new Observer('G', 'DEFG', stored, 29),
    spread('D', 'DEF').sees('DEF', 1_800_000)
  ]
  young.outages.rejoined(true)
  young.sees('DEFG', 0).outages.receive('G', old.sent[0] as Message)
  old.outages.receive('D', young.sent[0] as Message)
  assert.equal(old.doubts, true)
  old.sees('DEFG').sees('DEFG')
  young.sees('DEFG', 10_000)
  for (const message of old.sent) young.outages.receive('G', message)
  for (const id of 'EF') young.outages.receive(id, notice('new'))
  assert.equal(young.sees('DEFG', 60_000).doubts, true)
})

test('the new homes of a deserted region doubt, although the old ones were too far away for their views', () => {
  const idsFrom = (first: number): string =>
    String.fromCharCode(...Array.from({ length: 70 }, (_, at) => first + at))
  const [near, far] = [idsFrom(0), idsFrom(128)]
  const node = (): Observer => new Observer(far.charAt(0), near + far, undefined, 24)
  assert.deepEqual([node().doubts, node().sees(far).doubts], [false, true])
  assert.equal(
    node()
      .sees(far)
      .sees(near + far).doubts,
    false
  )
  assert.equal(node().sees(far).sees(far, DAY).doubts, false)
  assert.equal(
    new Observer(far.charAt(9), far, undefined, 24).doubts,
    false,
    'at a node that is no home'
  )
  assert.equal(new Observer(near.charAt(0), near, undefined, 24).doubts, false, 'in another region')
  const freed = node().sees(far)
  assert.equal(freed.outages.missing?.count, 3)
  freed.outages.giveUp()
  assert.equal(freed.sees(far).doubts, false)
})

test('a private cluster waits only if one of the missing homes has a data folder', () => {
  for (const [volatile, doubts] of [
    ['ABC', false],
    ['AB', true]
  ] as const) {
    const node = new Observer('D', 'ABCDE', undefined, 0, true)
    for (const id of volatile) node.outages.receive(id, notice('volatile'))
    assert.equal(node.outages.stored?.homes.length, 5 - volatile.length)
    assert.equal(node.sees('DE').doubts, doubts)
  }
})

test('a node names the homes that it waits for and the end of the wait, also after a restart', () => {
  const { outages } = spread('D', 'ABCDE').sees('DE')
  const missing = { count: 3, nodes: [...'ABC'], until: 5_000 + DAY }
  assert.deepEqual(outages.missingFor('key'), missing)
  assert.deepEqual(outages.missing?.nodes.toSorted(), missing.nodes)
  assert.deepEqual(new Observer('D', 'DE', outages.stored, 29).outages.missingFor('key'), missing)
  const restarted = new Observer('A', 'ABC', new Observer('A', 'ABCDE').outages.stored)
  assert.deepEqual(restarted.outages.missingFor('key'), {
    count: 2,
    nodes: [...'DE'],
    until: 600_000
  })
})

test('a node reports no missing homes if each key still has one', () => {
  assert.equal(spread('B', 'ABCDEFG').sees('BCEG').outages.missing, undefined)
})

test('with a wait of 0, no outage, restart or claim puts a key in doubt', () => {
  const heir = spread('A', 'A').sees('AB', 0)
  heir.outages.receive('B', claim())
  const { stored } = new Observer('A', 'ABCDE').outages
  for (const node of [
    heir,
    new Observer('D', 'ABCDE').sees('DE'),
    new Observer('A', 'ABC', stored)
  ]) {
    assert.equal(node.doubts, true)
    node.options.outageMs = 0
    assert.deepEqual([node.doubts, node.outages.missing], [false, undefined])
  }
})

test("of a peer's account of missing homes, only numbers and ids are passed on", () => {
  const details = { missing: 3, nodes: 'A \u001b[2J B', waitMs: 5 }
  assert.deepEqual(readMissingHomes(details, 1), { count: 3, nodes: [...'AB'], until: 6 })
  for (const odd of [undefined, { ...details, missing: 0.5 }, { ...details, waitMs: 'soon' }])
    assert.equal(readMissingHomes(odd, 1), undefined)
})

test('if the homes share a machine, the node with the additional copy has to be missing too', () => {
  const node = (): Observer =>
    Object.assign(new Observer('E', 'ABCDE'), { together: 'ABC' }).sees('ABCDE')
  assert.deepEqual([node().sees('DE').doubts, node().sees('E').doubts], [false, true])
})

test('a node that never catches up stops missing further homes after ten minutes', () => {
  const node = Object.assign(new Observer('D', 'ABCDE'), { isCatchingUp: true })
  assert.equal(node.sees('BCDE', TRANSITION_MS).sees('DE').doubts, false)
})

test('only a trusted node can end the wait, by saying that homes are lost or have no folder', () => {
  for (const isPrivate of [false, true]) {
    const node = (): Observer => new Observer('D', 'ABCDE', undefined, 0, isPrivate)
    assert.equal(node().sees('DE').hears('E', notice('lost')).doubts, !isPrivate)
    const told = node()
    for (const id of 'ABC') told.hears(id, notice('volatile'))
    assert.equal(told.sees('DE').doubts, !isPrivate)
  }
})

test('a node gives no advice while it is alone, stores nothing, or has doubts from its own restart', () => {
  const { stored } = new Observer('A', 'ABCDE').outages
  for (const node of [
    new Observer('A', 'A'),
    new Observer('A', 'BC'),
    new Observer('A', 'AB', stored)
  ])
    assert.equal(node.hears('B', notice('ask')).count('tell'), 0)
})

test('the wait after a restart ends when a neighbour has kept running, even if that one misses the same nodes', () => {
  const { stored } = new Observer('A', 'ABCDE').outages
  const advice = notice('tell', { inTouchMs: DAY, homes: stored!.homes.join(' ') })
  const once = new Observer('A', 'ABC', stored)
  assert.equal(once.hears('B', advice).doubts, false)
  const twice = new Observer('A', 'ADE', new Observer('A', 'ADE', stored).outages.stored)
  assert.equal(twice.hears('D', advice).doubts, false)
})

test('a doubt is passed on once, when the homes have been gone and the heir has been there for five seconds', () => {
  const node = Object.assign(spread('D', 'ABCDE'), { isCatchingUp: true }).sees('DE', 2_000)
  assert.equal(node.sees('ADE', 0).sees('DE', 3_000).count('doubt'), 0)
  assert.equal(node.sees('DE', 3_000).sees('DEF', 2_000).count('doubt'), 1)
  assert.equal(node.sees('DEF').sees('DEF').count('doubt'), 2)
  const patient = spread('D', 'ABCDE')
  patient.standings.leaving = ['A']
  assert.equal(patient.sees('DE').count('doubt'), 0)
})

test('a doubt is believed from a trusted node, and from one that was a home before newer nodes came', () => {
  const believes = (standings: Partial<Observer['standings']>, up = 'ABCD'): boolean => {
    const node = spread('A', 'ABCD').sees(up)
    Object.assign(node.standings, standings)
    return node.hears('D', claim()).doubts
  }
  const isB = (node: string): boolean => node === 'B'
  for (const standings of [{ isNew: () => true }, { isLatecomer: isB, cameAfter: isB }])
    assert.equal(believes(standings), true)
  for (const standings of [{}, { isLatecomer: isB }, { cameAfter: isB }])
    assert.equal(believes(standings), false)
  assert.equal(believes({ isLatecomer: isB, leaving: ['D'] }, 'ABC'), true)
  assert.equal(believes({ isNew: () => true }, 'ABC'), false)
  assert.equal(spread('A', 'ABCD').hears('D', claim()).hears('B', notice('new')).doubts, true)
  assert.equal(new Observer('A', 'ABCD', undefined, 29, true).hears('D', claim()).doubts, true)
})

test('after a claim, a newcomer tells each neighbour once that it is new, for ten minutes', () => {
  const node = spread('A', 'AB').sees('ABC')
  const restarted = new Observer('A', 'ABC', node.outages.stored, 29)
  for (const old of [restarted, spread('A', 'AB').sees('AB', TRANSITION_MS)])
    assert.equal(old.hears('B', claim()).count('new'), 0)
  node.hears('B', claim()).hears('C', claim())
  assert.equal(node.sees('ABCD', TRANSITION_MS).sees('ABCDE').count('new'), 3)
})

test('an inherited doubt outlasts the return of a former home by the time for its handover', () => {
  const missing = [...'EFG'].map((id) => wordOf(id, 29))
  const heir = (up: string): Observer => spread('A', up).hears('B', claim(missing.join(' ')))
  const node = heir('ABC').sees('ABCE')
  assert.deepEqual([node.doubts, node.sees('ABCE', MEETING_MS).doubts], [true, false])
  assert.equal(node.count('doubt'), 0, 'it is no longer passed on')
  assert.equal(heir('AB').sees('ABE').doubts, false)
})

test('giving up also ends a claim that has yet to be judged', () => {
  const node = spread('A', 'A').sees('AB', 0).hears('B', claim())
  node.outages.giveUp()
  assert.deepEqual([node.doubts, node.sees('AB').doubts], [false, false])
})

test('an interrupted view concerns only the keys that miss W homes, and survives another restart', () => {
  const restarted = (node: Observer, up: string) => new Observer('A', up, node.outages.stored)
  const doubts = (up: string) =>
    restarted(restarted(new Observer('A', 'ABCDE').sees(up, 0), up), up).doubts
  assert.deepEqual([doubts('ADE'), doubts('ABE')], [true, false])
})

test('a later outage of the same nodes is inherited with its own time', () => {
  const node = spread('A', 'ABC').hears('B', claim()).hears('C', claim('1 2 3', 0))
  assert.equal(node.outages.missingFor('key')?.until, 5_000 + DAY)
})

test('doubts about the same N or more nodes share a view, and a doubt about fewer gets none', () => {
  const node = spread('A', 'ABC')
  for (const homes of ['1 2 3 4', '1 2 3', '3 2 1', '1 2']) node.hears('B', claim(homes))
  assert.deepEqual(
    node.outages.stored?.views.map(({ homes }) => homes.length),
    [4, 3]
  )
})

test('a node that inherits a doubt still knows the machines of its neighbours', () => {
  assert.equal(spread('A', 'ABC').hears('B', claim()).outages.stored?.machines.length, 3)
})

test("a burst of doubts is stored after a pause, and uses up its teller's limit only until it expires", () => {
  const node = new Observer('A', 'ABC', undefined, 29, true)
  for (let at = 0; at < DOUBTS_OF_A_NODE; at++)
    node.hears('B', claim(`1 2 ${3 + at}`, DAY - MEETING_MS))
  assert.equal(node.waits(1_000).stores.at(-1)?.views.length, DOUBTS_OF_A_NODE)
  assert.deepEqual([node.waits(MEETING_MS).doubts, node.hears('B', claim()).doubts], [false, true])
})

test('an inherited doubt is passed on only once it is five seconds old', () => {
  const node = spread('A', 'AB').hears('B', claim()).waits(3_000).hears('B', claim('4 5 6', 0))
  assert.deepEqual([node.waits(2_000).count('doubt'), node.waits(5_000).count('doubt')], [1, 2])
})

test('only a node of a private cluster says that it has no folder, and nobody reports it as missing', () => {
  const says = (self: string, isPrivate: boolean) =>
    new Observer(self, 'AV', undefined, 0, isPrivate).count('volatile')
  assert.deepEqual([says('V', true), says('V', false), says('A', true)], [1, 0, 0])
  const node = new Observer('D', 'ABCDE', undefined, 29, true)
  for (const id of 'ABC') node.hears(id, notice('volatile'))
  assert.equal(node.sees('DE', 0).outages.missing, undefined)
})

test('a restarted node waits only ten minutes for fewer than N homes, and then gives advice again', () => {
  const node = new Observer('A', 'AD', new Observer('A', 'BC').outages.stored)
  assert.equal(node.outages.missingFor('key')?.until, TRANSITION_MS)
  assert.equal(node.waits(TRANSITION_MS).hears('D', notice('ask')).count('tell'), 1)
})

test('a key is not in doubt if one home has stayed, even after newcomers have displaced it, or after a restart', () => {
  assert.equal(new Observer('D', 'DEFG').sees('ABCD').doubts, false)
  const { stored } = new Observer('A', 'ABCDE').sees('AE').outages
  assert.equal(new Observer('A', 'AE', stored).doubts, false)
})

test('a restarted node that awaits its former neighbours also misses new homes that go at once', () => {
  const { stored } = new Observer('D', 'DEF').outages
  assert.equal(new Observer('D', '', stored).sees('ABCD', 0).sees('DEF').doubts, true)
})

test('a neighbour that saw the same outage cannot advise that it is over', () => {
  const advice = notice('tell', { inTouchMs: DAY, homes: '' })
  assert.equal(new Observer('D', 'ABCDE').sees('DE').hears('E', advice).doubts, true)
})

test('replaced homes are not missed again when another home returns', () => {
  const advice = notice('tell', { inTouchMs: DAY, homes: String(wordOf('E')) })
  const node = new Observer('D', 'ABCDE').sees('D').sees('DF').hears('F', advice)
  assert.equal(node.sees('DEF', 0).sees('DEFG').doubts, false)
})

test('a notice of an unknown kind changes nothing, and other messages are left to their handlers', () => {
  const node = new Observer('D', 'ABCD', undefined, 0, true).sees('DE')
  const failure = {
    code: HOMES_MISSING.code,
    message: 'unknown',
    details: { inTouchMs: DAY, homes: '' }
  }
  const messages: Message[] = [
    { type: 'failed', id: 0, failure },
    { type: 'failed', id: 0, failure: { code: 'BUSY', message: 'lost' } },
    { type: 'read', id: 0, key: 'key' }
  ]
  assert.deepEqual(
    messages.map((message) => node.outages.receive('E', message)),
    [true, false, false]
  )
  assert.equal(node.doubts, true)
})

test('a node whose cluster has joined another believes the home that it displaced for ten minutes, if it came empty', () => {
  const believes = (wasEmpty: boolean, ms: number): boolean => {
    const node = spread('A', 'ABCD')
    node.outages.rejoined(wasEmpty)
    return node.waits(ms).hears('D', claim()).doubts
  }
  assert.deepEqual(
    [believes(true, 5_000), believes(false, 5_000), believes(true, TRANSITION_MS)],
    [true, false, false]
  )
})

test('only a neighbour can say that it is new', () => {
  assert.equal(
    spread('A', 'ACD').hears('B', notice('new')).sees('ABCD').hears('D', claim()).doubts,
    false
  )
})

test('a span excludes its end, and a union keeps the gaps', () => {
  const at = positionOf('key').high >>> (32 - REGION_BITS)
  const before: Span = [0, at]
  const only: Span = [at, at + 1]
  const behind: Span = [at + 1, at + 2]
  assert.deepEqual([covers([only], 'key'), covers(union([before, behind]), 'key')], [true, false])
  assert.deepEqual(union([behind, before, only]), [[0, at + 2]])
})

test('nodes that were only sighted get no notice before they connect, and are not missed', () => {
  const node = new Observer('V', 'V', undefined, 0, true)
  node.sighted = 'ABC'
  assert.deepEqual(node.sees('ABCV').sent, [])
  assert.equal(node.sees('V', 0).doubts, false)
  node.sighted = 'AB'
  assert.equal(node.sees('ABCV').count('volatile'), 1)
})
