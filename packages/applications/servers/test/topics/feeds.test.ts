// The readers of a topic share one watch. The watches here are stand-ins that the test controls.
import assert from 'node:assert/strict'
import { EventEmitter, on } from 'node:events'
import { test } from 'node:test'
import { setImmediate as settled } from 'node:timers/promises'
import { Feeds } from '../../src/topics/feeds.ts'

const recent = (id: string) => [{ id, text: '' }]

/**
 * Each new reader begins a watch for its first result. Watches are numbered in that order: `emit`
 * lets one report something, and `running` lists those that were not aborted.
 */
function setUp() {
  const watches: { signal: AbortSignal; events: EventEmitter }[] = []
  const feeds = new Feeds(async function* (_, signal) {
    const events = new EventEmitter()
    watches.push({ signal, events })
    // Like a real watch, it may still have a result after it was aborted.
    for await (const [result] of on(events, 'result', { close: ['end'] })) yield result
  })
  const emit = async (at: number, event: string, argument?: unknown) => {
    watches[at]!.events.emit(event, argument)
    await settled()
  }
  const open = (name = 'news') => {
    const stop = new AbortController()
    const results = feeds.follow(name, stop.signal)
    return { stop, results, next: async () => (await results.next()).value?.[0]?.id }
  }
  /** A reader that has got its first result. */
  const join = async (id: string, name?: string) => {
    const reader = open(name)
    const first = reader.next()
    await emit(watches.length - 1, 'result', { value: recent(id) })
    assert.equal(await first, id)
    return reader
  }
  const running = () => watches.flatMap(({ signal }, at) => (signal.aborted ? [] : at))
  return { emit, open, join, running }
}

test('readers begin with a fresh result, and then share a watch until the last one leaves', async () => {
  const { emit, join, running } = setUp()
  const [first, second, other] = [await join('a'), await join('b'), await join('x', 'other')]
  assert.deepEqual(running(), [0, 2])
  const waiting = first.next()
  await emit(0, 'result', { value: recent('c') })
  assert.equal(await waiting, 'c')
  first.stop.abort()
  await emit(0, 'result', { value: recent('d') })
  assert.equal(await second.next(), 'd')
  const third = await join('d')
  const fourth = await join('d')
  fourth.stop.abort()
  assert.deepEqual(running(), [0, 2])
  const last = second.next()
  await settled()
  second.stop.abort()
  assert.equal(await last, undefined)
  third.stop.abort()
  await other.results.return()
  assert.deepEqual(running(), [])
  await emit(0, 'result', { value: recent('e') })
  await join('f')
  assert.deepEqual(running(), [5])
})

test('an outage fails only a new reader', async () => {
  const { emit, open, join } = setUp()
  const error = new Error('no majority')
  const waiting = (await join('a')).next()
  await emit(0, 'result', { error })
  const refused = assert.rejects(open().next(), error)
  await emit(1, 'result', { error })
  await refused
  await emit(0, 'result', { value: recent('b') })
  assert.equal(await waiting, 'b')
})

test('the end or failure of a watch reaches all its readers, and the next reader begins again', async () => {
  const { emit, join, running } = setUp()
  const pair = async () => {
    const readers = [await join('a'), await join('a')]
    return readers.map(({ results }) => Array.fromAsync(results))
  }
  // This reader is slow, so it is still there when the next one comes.
  const slow = await join('a')
  const ended = await pair()
  await emit(0, 'end')
  await Promise.all(ended)
  const error = new Error('the class is gone')
  const failed = (await pair()).map((next) => assert.rejects(next, error))
  assert.deepEqual(running(), [3])
  await emit(3, 'error', error)
  await Promise.all(failed)
  assert.equal(await slow.next(), undefined)
})
