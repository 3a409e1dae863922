// Filling a home that lacks many copies, between whole replication cores: who sends them, and how
// much is in flight. The rates are tested in packages/measuring/simulator/test/moves.test.ts.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Failure, Message, NodeId, ObjectRecord, Ranges } from '@halley/model'
import { record } from '../../model/test/words.ts'
import { FETCHING, isOverload } from '../src/repair/inbound.ts'
import { everything, Homes, type HomesOptions } from './homes.ts'

const SECOND = 1_000
const KEYS = 2_000
const SMALL = record('{a1} a1=x')
const TWO: HomesOptions = { quorum: { n: 2, r: 1, w: 1 } }
const NOTHING: Ranges = { complete: true, of: () => [] }
const BUSY: Failure = { code: 'BUSY', message: 'too many wait' }

/** Nodes that have yet to start. Each of `holders` has all KEYS copies. */
function holding(
  names: string,
  holders: string,
  options: HomesOptions,
  copyOf = (_at: number) => SMALL
): Homes {
  const homes = new Homes(names, options)
  for (const name of holders)
    for (let at = 0; at < KEYS; at++) homes.hold(name, `key ${at}`, copyOf(at))
  return homes
}

/** A has the keys, but their homes are B and C, which have none. */
function handingOver(options: HomesOptions = {}, copyOf?: (at: number) => ObjectRecord): Homes {
  const homes = holding('BCA', 'A', { ...TWO, ...options }, copyOf)
  homes.start((name) => (name === 'A' ? NOTHING : everything(['B', 'C'])))
  return homes
}

/** The ranges with which only B begins exchanges. */
function onlyB(name: NodeId): Ranges {
  return everything(name === 'B' ? ['A', 'B'] : [name])
}

function sent(homes: Homes, type: Message['type']): number {
  return homes.traffic.get(type)?.messages ?? 0
}

/** Asserts that the node has all keys within `ms`. */
function fill(homes: Homes, name: NodeId, ms: number): void {
  homes.pass(ms, () => homes.disk(name).index.entries().length === KEYS)
  assert.equal(homes.keys(name).length, KEYS)
}

describe('a home that lacks many copies', () => {
  it('fetches them, and the other homes send it none', () => {
    const homes = holding('ABC', 'AB', {})
    homes.start()
    fill(homes, 'C', 2 * SECOND)
    homes.pass(60 * SECOND)
    assert.deepEqual([sent(homes, 'record'), sent(homes, 'write')], [KEYS, 0])
  })

  it('fetches them at once when another home’s comparison shows that', () => {
    const wide = record('{a1} a1=x/2.1.1')
    const homes = holding('AB', 'A', { quorum: { n: 1, r: 1, w: 1 } }, () => wide)
    let isAsked = false
    homes.bend = (_, message) => {
      isAsked ||= message.type === 'compare' && message.n === 2
      return message
    }
    homes.start()
    homes.pass(60 * SECOND, () => isAsked)
    fill(homes, 'B', 2 * SECOND)
    assert.equal(sent(homes, 'write'), 0)
  })

  it('is sent them if it does not know that it shares their keys with that home', () => {
    const homes = holding('AB', 'A', TWO)
    const half: Ranges = {
      complete: true,
      of: () => [
        { prefix: 0, bits: 1, homes: ['A', 'B'] },
        { prefix: 1, bits: 1, homes: ['B'] }
      ]
    }
    homes.start((name) => (name === 'A' ? everything(['A', 'B']) : half))
    fill(homes, 'B', 120 * SECOND)
  })

  it('is sent them if it cannot fetch them', () => {
    const homes = holding('AB', 'A', TWO)
    const failure = { code: 'NOT_A_HOME', message: 'not for you' }
    homes.bend = (_, message) =>
      message.type === 'record' ? { type: 'failed', id: message.id, failure } : message
    homes.start()
    fill(homes, 'B', 600 * SECOND)
  })

  it('asks again at once for those that a busy home has refused, and then for fewer at a time', () => {
    const homes = holding('AB', 'A', TWO)
    let answers = 0
    homes.bend = (_, message) =>
      message.type === 'record' && ++answers === 500
        ? { type: 'failed', id: message.id, failure: BUSY }
        : message
    homes.start(onlyB)
    let fewest = Number.POSITIVE_INFINITY
    homes.pass(2 * SECOND, () => {
      if (answers >= 500)
        fewest = Math.min(fewest, homes.core('B').background(homes.now).state.inFlight)
      return answers > 1_000
    })
    assert.ok(fewest < 100, `at least ${fewest} copies stayed in flight`)
    fill(homes, 'B', SECOND)
  })

  it('continues with the next home without a pause', () => {
    const homes = new Homes('ABC')
    for (let at = 0; at < KEYS; at++) homes.hold(at % 2 === 0 ? 'A' : 'C', `key ${at}`, SMALL)
    homes.start((name) => (name === 'B' ? everything(homes.list) : everything([name])))
    homes.pass(SECOND, () => sent(homes, 'read') > 0)
    fill(homes, 'B', 200)
  })

  it('continues with the ranges that it keeps, if others change meanwhile', () => {
    const homes = holding('AB', 'A', TWO)
    const rangesUpTo = (length: number): Ranges => ({
      complete: true,
      of: () => Array.from({ length }, (_, at) => ({ prefix: 2 * at, bits: 8, homes: ['A', 'B'] }))
    })
    homes.start((name) => (name === 'B' ? rangesUpTo(128) : everything(['A'])))
    homes.pass(SECOND, () => sent(homes, 'read') > 0)
    homes.core('B').background(homes.now).rangesChanged(rangesUpTo(64), homes.now)
    homes.pass(SECOND)
    assert.ok(homes.keys('B').length > KEYS / 5)
  })

  it('leaves to a former home those that it has asked about first', () => {
    const homes = holding('AB', 'A', TWO)
    homes.start(onlyB)
    const offered = Array.from({ length: 500 }, (_, at) => `key ${at}`)
    for (const key of offered) homes.forge('A', 'B', { type: 'versions', id: 1, n: 2, key })
    homes.pass(SECOND, () => sent(homes, 'read') > 0)
    for (const key of offered) homes.forge('A', 'B', { type: 'write', id: 1, key, record: SMALL })
    fill(homes, 'B', SECOND)
    assert.equal(sent(homes, 'read'), KEYS - offered.length)
  })

  it('puts off a former home that asks about a copy while it is being fetched', () => {
    const homes = holding('AB', 'A', TWO)
    let key = ''
    let answer: Message | undefined
    homes.bend = (_, message) => {
      if (message.type === 'read') key = message.key
      if (message.id === 1) answer = message
      return message.type === 'record' ? { type: 'failed', id: message.id, failure: BUSY } : message
    }
    const ask = (about: string): Message | undefined => {
      homes.forge('A', 'B', { type: 'versions', id: 1, n: 2, key: about })
      return answer
    }
    homes.start(onlyB)
    homes.pass(SECOND, () => key !== '')
    const fetched = key
    assert.deepEqual(ask(fetched), { type: 'failed', id: 1, failure: FETCHING })
    homes.pass(10)
    assert.equal(ask(fetched)?.type, 'known')
    assert.deepEqual([FETCHING, BUSY].map(isOverload), [false, true])
  })

  it('fetches those that a former home has asked about, but never sends', () => {
    const homes = holding('AB', 'A', TWO)
    homes.start(onlyB)
    for (let id = 0; id < KEYS; id++)
      homes.forge('A', 'B', { type: 'versions', id, n: 2, key: `key ${id}` })
    fill(homes, 'B', 2 * SECOND)
  })
})

describe('a home whose peer says that it fetches', () => {
  /** A has all keys, and B those that `isAtB` selects. B says that it fetches, but never does. */
  function withFetchingPeer(isAtB: (at: number) => boolean): Homes {
    const homes = holding('AB', 'A', TWO)
    for (let at = 0; at < KEYS; at++) if (isAtB(at)) homes.hold('B', `key ${at}`, SMALL)
    homes.bend = (_, message) => (message.type === 'sums' ? { ...message, fetches: true } : message)
    homes.start((name) => everything(name === 'A' ? ['A', 'B'] : ['B']))
    homes.pass(SECOND)
    return homes
  }

  it('does not list what only it has', () => {
    assert.equal(
      sent(
        withFetchingPeer(() => false),
        'list'
      ),
      0
    )
  })

  it('sends nothing in an urgent exchange, and ends any other at once', () => {
    const homes = withFetchingPeer((at) => at % 2 === 0)
    assert.ok(sent(homes, 'list') > 0 && sent(homes, 'write') === 0)
    homes.traffic.clear()
    homes.pass(60 * SECOND)
    assert.deepEqual([...homes.traffic.keys()], ['compare', 'sums'])
  })
})

it('a former home that has dropped many copies soon offers the others again', () => {
  const homes = handingOver()
  let answers = 0
  homes.bend = (_, message) =>
    message.type === 'known' && ++answers === 1
      ? { type: 'failed', id: message.id, failure: FETCHING }
      : message
  homes.pass(20 * SECOND, () => answers > 0)
  homes.pass(500)
  assert.equal(homes.keys('A').length, 1)
  homes.pass(SECOND)
  assert.deepEqual(homes.keys('A'), [])
})

// 17 are the 16 `transfersAtOnce`, and the one value of 1 MiB that fits into the window
// (throttle.ts).
describe('large values', () => {
  const state = new Uint8Array(1024 * 1024)
  const large = { ...SMALL, siblings: SMALL.siblings.map((one) => ({ ...one, state })) }

  it('are fetched no more than 17 at a time, also among many small ones', () => {
    const homes = holding('AB', 'A', TWO, (at) => (at % 10 > 0 ? SMALL : large))
    const inFlight = new Set<number>()
    const most = { large: 0, all: 0 }
    homes.bend = (_, message) => {
      if (message.type === 'read' && Number(message.key.slice(4)) % 10 === 0)
        inFlight.add(message.id)
      if (message.type === 'record') inFlight.delete(message.id)
      most.large = Math.max(most.large, inFlight.size)
      most.all = Math.max(most.all, homes.core('B').background(homes.now).state.inFlight)
      return message
    }
    homes.start()
    fill(homes, 'B', 2 * SECOND)
    assert.ok(most.large <= 17 && most.all > 100, JSON.stringify(most))
  })

  it('are handed over no more than 17 at a time', () => {
    const homes = handingOver({}, (at) => (at % 10 > 0 ? SMALL : large))
    const begun = new Set<string>()
    let most = 0
    homes.bend = (_, message) => {
      if (message.type !== 'versions' || Number(message.key.slice(4)) % 10 > 0) return message
      begun.add(message.key)
      most = Math.max(
        most,
        [...begun].filter((key) => homes.held('A', key).siblings.length > 0).length
      )
      return message
    }
    homes.pass(20 * SECOND)
    assert.deepEqual(homes.keys('A'), [])
    assert.ok(most <= 17, `${most} at a time`)
  })
})

it('on an open network, a home checks each copy of a former home with the other homes, and refuses none for their number', () => {
  const homes = handingOver({ isOpenNetwork: true, limitsCopies: true })
  const inquiries = new Set<number>()
  let most = 0
  homes.bend = (from, message) => {
    if (from === 'B' && message.type === 'read' && !message.background) inquiries.add(message.id)
    if (from === 'C' && message.type === 'record') inquiries.delete(message.id)
    most = Math.max(most, inquiries.size)
    return message
  }
  for (let id = 0; id < 1_000; id++)
    homes.forge('A', 'B', { type: 'write', id, key: `key ${id}`, record: SMALL, background: true })
  homes.pass(100)
  // 224 checks run at a time (BACKGROUND_INQUIRIES in senders.ts), and the others wait.
  assert.deepEqual([sent(homes, 'read'), sent(homes, 'stored'), most], [1_000, 1_000, 224])
})
