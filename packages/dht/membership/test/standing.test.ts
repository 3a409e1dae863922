// Tests the roles and ages of nodes (../src/overlay/standing.ts), as the node S sees them. Nodes
// are letters, and those in lower case were empty when S met them. N is 3, and W is 2.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  DEFAULT_QUORUM,
  EXPLORE_MS,
  HANDOVER_MS,
  INTRODUCTION_MS,
  MEETING_MS,
  SHORTAGE_MS,
  SUCCESSION_MS,
  TRANSITION_MS
} from '@halley/model'
import { Standing, type StandingEffect, type StandingInit } from '../src/overlay/standing.ts'
import { Tenures } from '../src/peers/tenures.ts'

const PRIVATE = { isOpenNetwork: false }
const TWENTY = 'abcdefghijklmnopqrst'

/**
 * The node S, with a clock that the test advances. `down` has the letters of the nodes that are
 * down.
 */
class Observer {
  readonly standing: Standing
  readonly effects: StandingEffect[] = []
  down = ''
  /** The copies that a handover has not moved. */
  left = 0
  #now = 0

  constructor(options: Partial<StandingInit['options']> = {}, isFresh = true) {
    const now = (): number => this.#now
    this.standing = new Standing({
      self: 'S',
      options: {
        quorum: DEFAULT_QUORUM,
        probationMs: TRANSITION_MS,
        isOpenNetwork: true,
        ...options
      },
      tenures: new Tenures({ self: 'S', options: { graceMs: 0 }, now, wall: now }),
      isFresh,
      isDown: (node) => this.down.includes(node),
      now,
      emit: (effect) =>
        effect.type === 'vacate' ? this.standing.vacated(this.left) : this.effects.push(effect)
    })
  }

  /**
   * S sees these homes, the nearest first, for `ms`. It has yet to meet `unmet` other neighbours.
   */
  sees(homes: string, ms = 0, unmet = 0): this {
    const neighbours = [...homes].map((id, at) => ({
      id,
      position: new Uint8Array(32).fill(at),
      metAs: id > 'Z' ? ('empty' as const) : undefined
    }))
    this.standing.neighbours(neighbours, unmet)
    this.pass(ms)
    return this
  }

  /** Returns the time that has passed. */
  pass(ms: number, isDone = (): boolean => false): number {
    const from = this.#now
    while (this.#now < from + ms && !isDone()) {
      this.#now = Math.min(from + ms, Math.max(this.#now, this.standing.deadline()?.at ?? Infinity))
      this.standing.tick(this.#now)
    }
    return this.#now - from
  }

  /** The node says whether it stores objects. */
  declares(node: string, stores: boolean): this {
    this.standing.declared(node, stores)
    return this
  }

  count(type: StandingEffect['type']): number {
    return this.effects.filter((effect) => effect.type === type).length
  }

  /** The time until S becomes a home. */
  untilHome(): number {
    return this.pass(2 * TRANSITION_MS, () => this.standing.role === 'home')
  }

  /**
   * How long the handover takes, how many copies it reports as left, and whether it says farewell.
   */
  leaves(left: number, isForGood = false, meanwhile = (): unknown => undefined): unknown[] {
    this.left = left
    this.standing.leave(isForGood)
    meanwhile()
    const ms = this.pass(TRANSITION_MS, () => this.count('placement.left') > 0)
    return [
      ms,
      this.effects.find((effect) => effect.type === 'placement.left')?.left,
      this.count('farewell') > 0
    ]
  }
}

const among = (homes: string, ms = 0, unmet = 0): Observer => new Observer().sees(homes, ms, unmet)
const onProbation = (homes: string, unmet = 0): Observer =>
  among(homes, 0, unmet).declares('S', false)

test('an open network is established once N homes have been up for two minutes, or if a newcomer was told so', () => {
  for (const node of [among('SAB', 120_000), onProbation('A')])
    assert.equal(node.standing.isEstablished, true)
  for (const node of [
    among('SAB', 119_999),
    among('SA', 120_000),
    among('SAB', 120_000).declares('A', false),
    Object.assign(among('SAB', 120_000), { down: 'A' }),
    ...[PRIVATE, { probationMs: 0 }].map((options) => new Observer(options).sees('SAB', 120_000))
  ])
    assert.equal(node.standing.isEstablished, false)
})

test('a stranger is relied on after ten minutes, and expected back after an hour', () => {
  const verdicts = ({ standing }: Observer) => [standing.hasProved('A'), standing.mayVanish('A')]
  assert.deepEqual(verdicts(among('SA', TRANSITION_MS - 1)), [false, true])
  assert.deepEqual(verdicts(among('SA', TRANSITION_MS)), [true, true])
  assert.deepEqual(verdicts(among('SA', 3_600_000)), [true, false])
  assert.deepEqual(verdicts(among('SA', 3_600_000).sees('S').sees('SA')), [false, true])
  assert.deepEqual(verdicts(new Observer(PRIVATE).sees('SA')), [true, false])
})

test('probation ends early if homes fall below N, or shrink below 2N', () => {
  assert.equal(onProbation('ABC').untilHome(), TRANSITION_MS)
  assert.equal(onProbation('ABCDEFG').sees('ABCDEF').untilHome(), TRANSITION_MS)
  assert.equal(onProbation('AB').sees('ABC').untilHome(), TRANSITION_MS)
  assert.equal(onProbation('AB').untilHome(), SHORTAGE_MS.most)
  assert.equal(onProbation('ABCDEF').sees('ABCDE').untilHome(), SHORTAGE_MS.most)
  assert.equal(among('SA', 5_000).declares('S', false).untilHome(), SHORTAGE_MS.most)
  assert.equal(onProbation('A', 2).untilHome(), MEETING_MS)
  assert.equal(onProbation('ABC', 2).declares('A', false).untilHome(), SUCCESSION_MS.most)
})

test('a node on probation that has lost all homes waits for one, unless they are leaving or it has never met any', () => {
  const offline = (): Observer => Object.assign(onProbation('ABC'), { down: 'ABC' }).sees('ABC')
  assert.equal(offline().sees('', 2 * TRANSITION_MS).standing.role, 'probation')
  assert.ok(offline().sees('', MEETING_MS).sees('D').untilHome() > SHORTAGE_MS.least)
  assert.equal(onProbation('A').declares('A', false).untilHome(), SUCCESSION_MS.most)
  assert.equal(onProbation('').untilHome(), SHORTAGE_MS.most)
})

test('an outvoted node steps in last, then relies on nobody, and stores for the larger N', () => {
  const node = onProbation('ABCDE')
  node.standing.outvoted([5, 3, 3])
  assert.equal(node.sees('ABC', 2 * TRANSITION_MS).standing.role, 'probation')
  assert.equal(node.standing.hasProved('A'), true)
  assert.ok(node.sees('AB').untilHome() > SHORTAGE_MS.most)
  assert.deepEqual([node.standing.hasProved('A'), node.standing.largerQuorum?.n], [false, 5])
  const { standing } = new Observer(PRIVATE)
  standing.outvoted([5, 3, 3])
  assert.equal(standing.largerQuorum, undefined)
})

test('a visitor never stores, and looks for homes often only while they are few', () => {
  const visitor = (homes: string, ms: number) =>
    new Observer({ isVisitor: true }).declares('S', false).sees(homes, ms)
  assert.equal(visitor('A', 2 * TRANSITION_MS).standing.role, 'visitor')
  assert.equal(visitor('ABC', EXPLORE_MS.usual).count('placement.explore'), 1)
  assert.equal(
    visitor('A', EXPLORE_MS.usual).count('placement.explore'),
    SHORTAGE_MS.most / EXPLORE_MS.short
  )
})

test('an empty node is joining while it misses W neighbours or is in a crowd, for a minute at most', () => {
  const inPrivate = (homes: string): Observer => new Observer(PRIVATE).sees(homes, 0, 2)
  for (const node of [
    among('SA', 0, 2),
    among('Sa', 0, 2),
    among(`SA${TWENTY}`),
    inPrivate('S'),
    inPrivate('SA')
  ])
    assert.deepEqual([node.standing.isJoining, node.standing.isStranded], [true, false])
  assert.equal(among('S', 0, Infinity).standing.isStranded, true)
  for (const node of [
    among('SA', 0, 1),
    among('Sa', 0, 1),
    among('Sa', MEETING_MS, Infinity),
    among('S', TRANSITION_MS, Infinity),
    among(`SA${TWENTY}`, MEETING_MS),
    among(`SABC${TWENTY}`),
    inPrivate('Sa'),
    new Observer({}, false).sees('SA', 0, 2)
  ])
    assert.deepEqual([node.standing.isJoining, node.standing.isStranded], [false, false])
})

test('a home is early until it meets copies: anywhere at its arrival, and later among its nearest', () => {
  for (const node of [
    among('Sab'),
    among(`S${TWENTY}`, 10_000).sees(`S${TWENTY}A`),
    among(`S${TWENTY}`, 10_000).sees(`S${TWENTY}A`).sees('SaA'),
    among('Sa', MEETING_MS, 2)
  ])
    assert.equal(node.standing.isEarly(), true)
  for (const node of [
    among(`S${TWENTY}A`),
    among('Sa', 10_000).sees('SaA'),
    among('Sa', 0, 2),
    among('Sa', TRANSITION_MS)
  ])
    assert.equal(node.standing.isEarly(), false)
})

test('a late node knows latecomers by their word, and any other node by when it met them', () => {
  const latecomers = (node: Observer, ms = 0): string => {
    const { standing } = node.sees('SAb', 10_000).sees('SAbC', ms)
    return [...'SAbC'].filter((id) => standing.isLatecomer(id)).join('')
  }
  assert.equal(latecomers(new Observer()), 'Sb')
  assert.equal(latecomers(new Observer({}, false)), 'C')
  assert.equal(latecomers(new Observer(), TRANSITION_MS - 1), 'C')
  assert.equal(latecomers(new Observer(), TRANSITION_MS), '')
  const { standing } = among('SA', 1_000).sees('SAB', 10_000).sees('SABC')
  assert.deepEqual(
    [...'BCD'].map((id) => standing.cameAfter(id, 'A')),
    [false, true, false]
  )
})

test('a home that stops storing counts as leaving for as long as a handover may take', () => {
  const node = among('SAB').declares('A', false).declares('V', false)
  assert.deepEqual(node.standing.leaving, ['A'])
  assert.deepEqual(node.sees('SB', HANDOVER_MS.most).standing.leaving, [])
})

test('a node hands over if it has a successor on an open network, or leaves for good, until nothing moves', () => {
  assert.deepEqual(among('SABC').leaves(0), [0, 0, true])
  assert.deepEqual(among('SABC').leaves(5), [HANDOVER_MS.stalled, 5, false])
  assert.deepEqual(new Observer(PRIVATE).sees('SABC').leaves(5, true), [HANDOVER_MS.most, 5, false])
  assert.deepEqual(among('S').leaves(5, true), [0, 5, false])
  for (const node of [among('SAB'), onProbation('ABC'), new Observer(PRIVATE).sees('SABC')])
    assert.deepEqual(node.leaves(5), [0, 0, false])
})

test('a handover that makes progress gets more time', () => {
  const node = among('SABC')
  const moveOne = (): void => {
    node.pass(HANDOVER_MS.stalled / 2)
    node.left--
  }
  assert.deepEqual(node.leaves(5, false, moveOne), [
    HANDOVER_MS.every + HANDOVER_MS.stalled,
    4,
    false
  ])
})

test('one of N homes waits for a newcomer to succeed it, and then introduces it', () => {
  assert.deepEqual(among('SAB').declares('c', false).leaves(0), [HANDOVER_MS.lonely, 0, true])
  const node = among('SAB').declares('c', false)
  assert.deepEqual(
    node.leaves(0, false, () => node.declares('c', true).sees('ABc')),
    [INTRODUCTION_MS, 0, true]
  )
})

test('a node with N successors waits for no newcomer, and says farewell to the nodes that are up', () => {
  const node = Object.assign(among('SABCD'), { down: 'D' }).declares('e', false)
  assert.deepEqual(
    node.leaves(0, false, () => node.declares('F', true)),
    [0, 0, true]
  )
  assert.deepEqual(node.effects.find((effect) => effect.type === 'farewell')?.nodes, [...'ABCe'])
})

test('a node is not early before it knows the homes, or once it hands over', () => {
  const leaver = among('Sabc')
  leaver.standing.leave()
  for (const { standing } of [new Observer(), leaver]) assert.equal(standing.isEarly(), false)
})

test('a late node does not take a node that it has yet to meet for a former home', () => {
  assert.equal(among('SA').standing.isLatecomer('B'), true)
})

test('a home is reported as forgotten only if it is down and the overlay has dropped it', () => {
  const isReported = (down: string): boolean =>
    Object.assign(among('AB'), { down }).standing.neighbours([
      { id: 'A', position: new Uint8Array(32) }
    ])
  assert.deepEqual([...'AB'].map(isReported), [false, true])
})

test('a node on probation looks for homes at once and then regularly, and a home never does', () => {
  const searches = (node: Observer): number =>
    node.sees('ABC', 2 * EXPLORE_MS.usual).count('placement.explore')
  assert.deepEqual([onProbation('ABC'), among('SABC')].map(searches), [3, 0])
})
