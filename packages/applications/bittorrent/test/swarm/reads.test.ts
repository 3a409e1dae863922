// Tests when a keeper (the store of swarms in objects) reads its objects, what it asks them, and
// how they get deployed code.
import assert from 'node:assert/strict'
import { hash as digest } from 'node:crypto'
import { test } from 'node:test'
import type { HalleyNode, Value } from 'halley'
import {
  CALM_RATE,
  MAX_CONCURRENT_GETS,
  VIEW_MS,
  VIEW_PEERS,
  VIEW_STALE_MS,
  VIEW_WAIT_MS
} from '../../src/swarm/limits.ts'
import { checksumsOf } from '../../src/swarm/shortcuts.ts'
import { upgrading } from '../../src/swarm/upgrading.ts'
import {
  atPort,
  CLIENT,
  fail,
  hash,
  idle,
  portsOf,
  range,
  stubbedKeeper,
  view,
  WANT
} from './stub-node.ts'

/** The operator's own object, which keeps its peers, and does not run for each client. */
const KEEPING = { declared: { perClient: false, probe: true } }

test('an object with perClient is asked for each client, and so is one branch of each level', async () => {
  const stub = stubbedKeeper({ declared: { perClient: true, probe: false } })
  stub.onGet = ({ key }) => (key.split('/').length === 3 ? view([1, 2], [3], 2) : view([4]))
  const ask = async (seedsFirst: boolean, max: number, client = atPort(2)) =>
    portsOf(
      await stub.keeper.peers(hash(1), client, { max, family: 4, seedsFirst, protocol: 'udp' })
    )
  assert.deepEqual(await ask(true, 9), [3, 4, 1])
  assert.deepEqual(stub.gets[0]!.payload, {
    most: 9,
    client: { ...atPort(2), seed: false, wanted: 9, protocol: 'udp' }
  })
  assert.deepEqual(await ask(false, 3, atPort(2, '10.0.0.2')), [1, 4, 2])
  for (const _ of range(60)) await ask(true, 1)
  assert.equal(new Set(stub.gets.map(({ key }) => key)).size, 3)
  assert.equal(stub.keeper.counts(hash(1), 4).seeds, 1)
})

test('only an object with perClient has its clients timed, and only with probe are they probed', () => {
  const timingOf = (perClient: boolean, probe: boolean) =>
    stubbedKeeper({ declared: { perClient, probe } }).keeper.timing
  assert.deepEqual(
    [timingOf(false, true), timingOf(true, false), timingOf(true, true)],
    [undefined, 'cheap', 'probe']
  )
})

test('a chooser’s cache has all peers, and each of them occurs in its samples', async () => {
  const [usual, stub] = [stubbedKeeper(), stubbedKeeper({ cachesAll: true })]
  await usual.keeper.peers(hash(1), CLIENT, WANT)
  stub.onGet = () => view(range(20), range(20, 21))
  const ask = (isSample: boolean) =>
    stub.keeper.peers(hash(1), CLIENT, { max: 8, family: 4, isSample })
  const firsts = async (isSample: boolean) =>
    (await Promise.all(range(600).map(() => ask(isSample)))).flatMap((peers) =>
      portsOf(peers.slice(0, 2))
    )
  assert.deepEqual([new Set(await firsts(false)).size, new Set(await firsts(true)).size], [2, 40])
  assert.deepEqual(
    [usual.gets[0]!.payload, stub.gets[0]!.payload],
    [{ most: VIEW_PEERS }, { most: VIEW_PEERS, all: true }]
  )
})

test('the operator’s object is read again for a newcomer to a small swarm, even if a read was in flight', async () => {
  const stub = stubbedKeeper(KEEPING)
  const ask = async () => portsOf(await stub.keeper.peers(hash(1), CLIENT, WANT))
  const early = Promise.withResolvers<Value>()
  stub.onGet = () => early.promise
  const first = ask()
  await stub.keeper.announce(hash(1), atPort(2), { seed: true })
  stub.onGet = () => view([1], [2])
  const later = [ask(), ask()]
  early.resolve(view([1]))
  assert.deepEqual(await Promise.all([first, ...later]), [[1], [2, 1], [2, 1]])
  assert.ok(Array.isArray(stub.keeper.peers(hash(1), CLIENT, WANT)), 'the cache answers again')
  const getsAfter = async (port: number, seed: boolean) => {
    stub.now += 200
    await stub.keeper.announce(hash(1), atPort(port), { seed })
    await ask()
    return stub.gets.splice(0).length
  }
  assert.deepEqual(
    [await getsAfter(1, false), await getsAfter(2, true), await getsAfter(1, true)],
    [2, 0, 1]
  )
  stub.onGet = () => view(range(VIEW_PEERS))
  assert.deepEqual([await getsAfter(500, false), await getsAfter(501, false)], [1, 0])
})

test('a peer that left the operator’s object and returns is offered again', async () => {
  const stub = stubbedKeeper(KEEPING)
  stub.onGet = () => view([1])
  await stub.keeper.peers(hash(1), CLIENT, WANT)
  for (const [what, ports] of [
    [{ event: 'stopped' }, []],
    [{}, [1]]
  ] as const) {
    stub.now += 200
    await stub.keeper.announce(hash(1), atPort(1), what)
    assert.deepEqual(portsOf(await stub.keeper.peers(hash(1), CLIENT, WANT)), ports)
  }
})

test('a built-in swarm that was just found empty is created with one put', async () => {
  const creates = async (
    options: object,
    found: Value | undefined,
    waitMs = 0,
    isSecond = false
  ) => {
    const stub = stubbedKeeper(options)
    stub.onGet = () => found
    await stub.keeper.peers(hash(1), CLIENT, WANT)
    if (isSecond) await stub.keeper.announce(hash(1), atPort(2), {})
    stub.now += waitMs
    await stub.keeper.announce(hash(1), atPort(1), {})
    return stub.puts.at(-1)!.creates
  }
  assert.equal(await creates({}, undefined, VIEW_STALE_MS - 1), true)
  assert.equal(await creates({}, undefined, VIEW_STALE_MS), false)
  assert.equal(await creates({}, undefined, 200, true), false)
  assert.equal(await creates({}, view([])), false)
  assert.equal(await creates(KEEPING, undefined), false)
})

test('a client waits only briefly for an object that has peers in the cache, but gets its refusal', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const errors: string[] = []
  const stub = stubbedKeeper({ onError: ({ code }) => errors.push(code) })
  const ask = async (swarm: number) => portsOf(await stub.keeper.peers(hash(swarm), CLIENT, WANT))
  stub.onGet = () => view([1])
  await ask(1)
  stub.now += VIEW_STALE_MS + 1
  stub.onGet = () => fail('HANDLER_THREW')
  await assert.rejects(ask(1), { code: 'SWARM_REFUSED' })
  assert.deepEqual([errors, stub.gets.length], [['SWARM_REFUSED'], 2])
  stub.now += VIEW_MS
  stub.onGet = () => new Promise(() => {})
  const asked = [ask(1), ask(2)]
  const answersAfter = (ms: number) => {
    t.mock.timers.tick(ms)
    return Promise.all(asked.map((answer) => Promise.race([answer, idle()])))
  }
  assert.deepEqual(await answersAfter(VIEW_WAIT_MS - 1), [undefined, undefined])
  assert.deepEqual(await answersAfter(1), [[1], undefined])
})

test('without a quorum the node’s own copy is offered, beside the peers that wait', async () => {
  for (const [code, ports] of [
    ['READ_QUORUM_UNMET', [1, 2]],
    ['BUDGET_EXCEEDED', [2]]
  ] as const) {
    const stub = stubbedKeeper()
    stub.onGet = ({ ownCopy }) => (ownCopy ? view([1]) : fail(code))
    await stub.keeper.announce(hash(1), atPort(2), {})
    stub.now++
    assert.deepEqual(portsOf(await stub.keeper.peers(hash(1), CLIENT, WANT)), ports)
  }
})

test('gets in flight are limited, and the addresses that wait take turns', async () => {
  const stub = stubbedKeeper()
  const waiting: (() => void)[] = []
  stub.onGet = () => new Promise((resolve) => waiting.push(() => resolve(view([]))))
  const ask = (swarm: number, ip: string) => stub.keeper.peers(hash(swarm), atPort(1, ip), WANT)
  const asked = range(MAX_CONCURRENT_GETS).map((at) => ask(0x100 + at, `10.0.1.${at}`))
  asked.push(
    ...[1, 2, 3].map((at) => ask(at, '10.0.2.1')),
    ...[4, 5].map((at) => ask(at, '10.0.2.2'))
  )
  await idle()
  assert.equal(stub.gets.splice(0).length, MAX_CONCURRENT_GETS)
  while (waiting.length > 0) {
    waiting.shift()!()
    await idle()
  }
  // The swarms 1 to 3 of one address alternate with 4 and 5 of the other.
  assert.equal(stub.gets.map(({ key }) => key.at(-1)).join(''), '14253')
  await Promise.all(asked)
})

test('a busy gateway skips the get of a swarm only if that is small, whole and unchanged', async () => {
  // The gets that a stale swarm costs, if its object has answered `found` before.
  const getsOf = async (found: Value, checksum: number | undefined, isBusy = true) => {
    const stub = stubbedKeeper({ checksumOf: () => checksum })
    stub.onGet = ({ key }) => (key.endsWith('01') ? found : undefined)
    await stub.keeper.peers(hash(1), CLIENT, WANT)
    stub.now += VIEW_STALE_MS + 1
    if (isBusy)
      for (const at of range(CALM_RATE.size)) await stub.keeper.peers(hash(at << 8), CLIENT, WANT)
    stub.gets.length = 0
    assert.notDeepEqual(await stub.keeper.peers(hash(1), CLIENT, WANT), [])
    return stub.gets.length
  }
  assert.equal(await getsOf(view(range(VIEW_PEERS - 1)), 7), 0)
  assert.equal(await getsOf(view([1]), 7, false), 1)
  assert.equal(await getsOf(view([1]), undefined), 1)
  assert.equal(await getsOf(view(range(VIEW_PEERS)), 7), 1)
  assert.equal(await getsOf(view([1], [], 2), 7), 3)
})

test('a busy gateway caches nothing for an unknown swarm', async () => {
  const stub = stubbedKeeper({ checksumOf: () => null })
  for (const at of range(CALM_RATE.size + 9))
    assert.deepEqual(await stub.keeper.peers(hash(at), CLIENT, WANT), [])
  assert.deepEqual(
    [stub.gets.length, stub.keeper.remembered.swarms],
    [CALM_RATE.size, CALM_RATE.size]
  )
})

test('shortcuts: a copy counts only at a node that gets all writes, and its absence only at a home of every key', () => {
  const shortcuts = (status: object, peers: object[] = [{}, {}, { visitor: true }]) =>
    checksumsOf({
      status: () => ({ quorum: { n: 3 }, ...status }),
      peers: () => peers,
      copyChecksum: (key: string) => (key === 'stored' ? 7 : null)
    } as unknown as HalleyNode)
  const checksums = (status: object, peers?: object[]) =>
    ['stored', 'absent'].map(shortcuts(status, peers))
  assert.deepEqual(
    [checksums({}), checksums({ copies: {} })],
    [
      [7, null],
      [7, null]
    ]
  )
  assert.deepEqual(checksums({}, [{}, {}, {}]), [7, undefined])
  for (const status of [{ role: 'visitor' }, { copies: { refusing: true } }])
    assert.deepEqual(checksums(status), [undefined, undefined])
})

test('an object with other code gets the deployed code, and continues with its own if that fails', async () => {
  // Lists what one request causes: each attempt (`pinned` to the new code, or for `any` code), a
  // deploy, a report, and an error's code. The pinned attempt fails with `code`, unless that is ''.
  const requests = async (
    request: 'get' | 'put',
    options: object,
    code: string,
    deploy: () => object = () => ({})
  ) => {
    const seen: unknown[] = []
    const answer = async (_key: string, { pin, ...rest }: { pin?: string }) => {
      assert.deepEqual(rest, options)
      seen.push(pin === undefined ? 'any' : pin === digest('sha256', 'new') && 'pinned')
      if (pin !== undefined && code !== '') fail(code)
    }
    const node = {
      get: answer,
      put: answer,
      deploy: async (_key: string, what: object) => seen.push(what) && deploy()
    }
    const store = upgrading(node as unknown as HalleyNode, 'new', () => seen.push('reported'))
    await (request === 'get' ? store.get('key', options) : store.put('key', options)).catch(
      (error) => seen.push(error.code)
    )
    return seen
  }
  const deployed = { code: 'new', update: true }
  assert.deepEqual(await requests('get', { payload: 1 }, ''), ['pinned'])
  assert.deepEqual(await requests('get', { ownCopy: true }, ''), ['any'])
  assert.deepEqual(await requests('put', { code: 'new' }, ''), ['any'])
  assert.deepEqual(await requests('get', {}, 'TIMEOUT'), ['pinned', 'TIMEOUT'])
  assert.deepEqual(await requests('put', { update: true }, 'PIN_MISMATCH'), [
    'pinned',
    deployed,
    'any'
  ])
  assert.deepEqual(await requests('get', {}, 'PIN_MISMATCH', () => fail('NOT_FOUND')), [
    'pinned',
    deployed,
    'any'
  ])
  assert.deepEqual(await requests('get', {}, 'PIN_MISMATCH', () => fail('REFUSED')), [
    'pinned',
    deployed,
    'reported',
    'any'
  ])
})
