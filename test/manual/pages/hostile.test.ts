// Attacks every example and every object of the manual that claims some protection. The attackers
// have a token with the right `write`, and use another node than the object's creator (the maker),
// in a network without a secret. One signs as another user, and one does not sign.
import assert from 'node:assert/strict'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { readObject } from '@halley/aso'
import { createClient, createUser, type KeySpace, type Value } from '@halley/client'
import { startGateway } from '@halley/gateway'
import { createNode, createOperatorKey, type ObjectStore, signText } from 'halley'
import { forReleaseIf } from '../../support/release.ts'
import { pageOf, ROOT } from './blocks.ts'

interface Target {
  /** The file of an example, or a page and a word in its object. */
  readonly source: string | readonly [page: string, word: string]
  /** What the maker puts with the code. */
  readonly value?: Value
  /** The maker's first use of the object. */
  readonly begin?: (maker: Handle) => Promise<unknown>
  /** Well-formed requests of attackers. They are also sent with odd values for each property. */
  readonly puts?: readonly Record<string, Value>[]
  readonly gets?: readonly Record<string, Value>[]
  /** The largest request that the object takes, which is repeated until the object is full. */
  readonly fill?: readonly [
    times: number,
    request: (attacker: Handle, at: number) => Promise<unknown>
  ]
  /** Checks that the object still does what it promises. */
  readonly check: (maker: Handle) => Promise<void>
  /**
   * An attacker's watch, which starts before the object exists, and is checked once `after` has
   * been put. `sees` is what it has to show. Without `sees`, the watch has to fail, because its get
   * would change the object.
   */
  readonly watcher?: { readonly payload?: Value; readonly after?: Value; readonly sees?: Value }
}

/** No answer to an attacker may contain this. */
const SECRET = 'swordfish'
const OTHER_CODE = 'export default { onGet() { return this } }'
const HOUR = 3_600_000
const SIGNER = createOperatorKey()

const ODD: readonly Value[] = [
  ...[
    null,
    true,
    -1,
    0.5,
    1e308,
    2n ** 70n,
    Number.NaN,
    '',
    '__proto__',
    'constructor',
    'x'.repeat(40_000)
  ],
  ...[[], [[]], {}, { length: 1e9 }, new Uint8Array(3)]
]

/** The odd values that are tried with each change. All of `ODD` are tried before a release. */
const FEW_ODD: readonly Value[] = [null, 1e308, '__proto__', 'x'.repeat(40_000), { length: 1e9 }]

const shows =
  (expected: Value, payload?: Value): Target['check'] =>
  async (maker) =>
    assert.deepEqual(await maker.get(payload), expected)

const TRACKER = {
  gets: [
    { name: 'eve', address: '10.0.0.1', leaves: false, reports: { ann: 1 } },
    ...[1e308, -1e308].map((far) => ({
      name: `${far}`,
      coordinates: { vector: [far, far, far], height: far }
    }))
  ],
  fill: [205, (eve, at) => eve.get({ name: `${at}`.padEnd(48, 'x'), address: 'x'.repeat(48) })],
  async check(maker) {
    await maker.get({ name: 'ben' })
    assert.notEqual((await maker.get({ name: 'ann' })).length, 0)
    await assert.rejects(maker.get({ name: node.id }), { code: 'HANDLER_THREW' })
  },
  watcher: { payload: { name: 'eve' } }
} satisfies Omit<Target, 'source'>

const TOPIC = {
  puts: [{ news: 'rain' }],
  gets: [{ seen: [] }],
  fill: [12, (eve) => eve.put({ news: '漢'.repeat(998) })],
  async check(maker) {
    await maker.put({ news: 'snow' })
    assert.ok(Object.values(await maker.get()).includes('snow'))
  }
} satisfies Omit<Target, 'source'>

const TARGETS: Record<string, Target> = {
  'access log': {
    source: 'access-log/access-log.aso.js',
    value: { value: 'read me', everywhere: true },
    puts: [{ value: 'a fake', owner: 'eve' }],
    gets: [{ log: true }],
    fill: [110, (eve) => eve.get()],
    async check(maker) {
      assert.equal(await maker.get(), 'read me')
      assert.equal((await maker.get({ log: true })).everywhere.at(-1).who, MAKER.id)
      for (const attacker of attackers)
        assert.equal(await handle(attacker, maker.key).get({ log: true }), null)
    },
    watcher: {}
  },
  'job queue': {
    source: 'job-queue/job-queue.aso.ts',
    puts: [{ done: 'later' }, { add: { id: 'junk', work: 'junk' } }],
    gets: [{ worker: 'eve' }],
    async check(maker) {
      await maker.put({ add: { id: 'later', work: 'work' } })
      assert.ok((await maker.get()).jobs.some(({ id }: { id: string }) => id === 'later'))
    },
    watcher: { payload: { worker: 'eve' }, after: { add: { id: 'job', work: 'work' } } }
  },
  leaderboard: {
    source: 'leaderboard/leaderboard.aso.js',
    begin: (maker) => maker.put({ name: 'Ann', score: 100 }),
    puts: [{ name: 'Ann', score: 1 }, { top: [] }],
    fill: [12, (eve, at) => eve.put({ name: `${at}`.padEnd(40, '漢'), score: at })],
    async check(maker) {
      await maker.put({ name: 'Ben', score: 200 })
      assert.deepEqual((await maker.get()).top[0], { name: 'Ben', score: 200 })
    }
  },
  lease: {
    source: 'lease/lease.aso.js',
    // A long lease, so that it does not end on a slow machine.
    value: { holder: 'ann', user: 'the key of Ann', token: 7, until: Date.now() + HOUR },
    puts: [{ holder: 'eve', token: 0 }],
    gets: [{ who: 'ann', forMs: 1, release: 7 }],
    async check(maker) {
      const { holder, until, token } = await maker.get({ who: 'ann' })
      assert.deepEqual([holder, until > Date.now() + HOUR / 2, token], ['ann', true, undefined])
    }
  },
  'free lease': {
    source: 'lease/lease.aso.js',
    check: shows({ holder: null }),
    watcher: { payload: { who: 'eve', forMs: 1_000 } }
  },
  'learning tracker': { source: 'tracker/learning-tracker.aso.js', ...TRACKER },
  'one-time value': {
    source: 'one-time/one-time.aso.js',
    value: { value: 'once' },
    begin: async (maker) => assert.equal(await maker.get(), 'once'),
    puts: [{ value: 'once', limit: 2, reads: 0 }],
    check: shows(null),
    watcher: {}
  },
  password: {
    source: 'password/password.aso.js',
    value: { salt: 'salt', password: 'open up', secret: SECRET },
    puts: [{ password: 'guess', next: 'mine', secret: 'a fake' }],
    check: shows(SECRET, 'open up'),
    watcher: { payload: 'guess', sees: null }
  },
  'rate limiter': {
    source: 'rate-limiter/rate-limiter.aso.js',
    value: { perSecond: 1e-6, burst: 2 },
    begin: (maker) => maker.get({ who: 'eve', cost: 2 }),
    puts: [{ burst: 1e9 }],
    gets: [{ who: 'ann', cost: 2 }],
    async check(maker) {
      assert.equal((await maker.get({ who: 'eve' })).allowed, false)
      assert.equal((await maker.get({ who: 'ann' })).allowed, true)
    },
    watcher: {}
  },
  'sealed bid': {
    source: 'time-release/time-release.aso.js',
    value: { value: SECRET, from: Date.UTC(2100, 0), until: Date.UTC(2101, 0) },
    puts: [{ from: 0 }],
    check: shows({ from: Date.UTC(2100, 0) }),
    watcher: { sees: { from: Date.UTC(2100, 0) } }
  },
  'open bid': {
    source: 'time-release/time-release.aso.js',
    value: { value: 1200, until: Date.now() + HOUR },
    puts: [{ value: 1201 }],
    check: shows({ value: 1200 })
  },
  topic: { source: 'pub-sub/pub-sub.aso.js', ...TOPIC },
  'root of a tree of topics': { source: 'pub-sub-tree/pub-sub-tree.aso.js', ...TOPIC },
  'leaf of a tree of topics': {
    source: 'pub-sub-tree/pub-sub-tree.aso.js',
    value: { parent: 'root' },
    puts: [{ news: 'a fake', parent: null, object: 'root' }],
    check: shows({})
  },
  tracker: { source: 'tracker/tracker.aso.js', ...TRACKER },
  trigger: {
    source: '../packages/applications/servers/src/rendezvous/trigger.aso.ts',
    value: { owner: SIGNER.publicKey },
    puts: [{ owner: '' }],
    gets: [{ listen: 'eve', at: Date.now(), signature: new Uint8Array(64) }],
    check: shows(0, { packet: { data: new Uint8Array(1) } }),
    watcher: { payload: { listen: 'eve' }, sees: 0 }
  },
  'manual: an object with an author': {
    source: ['docs/build/objects/guarding.md', 'this.author'],
    begin: (maker) => maker.put({ text: 'mine' }),
    puts: [{ text: 'a fake', author: '' }],
    check: async (maker) => assert.equal((await maker.get()).text, 'mine')
  },
  'manual: deleted with a word': {
    source: ['docs/build/objects/handlers.md', 'comet.hash(payload)'],
    puts: [{ text: 'a fake', hash: '' }],
    check: shows('Hello world!')
  },
  'manual: signed texts': {
    source: ['docs/build/objects/host.md', 'comet.verify'],
    value: { maker: SIGNER.publicKey },
    begin(maker) {
      const signature = signText(JSON.stringify([maker.key, 1, 'mine']), SIGNER.privateKey)
      return maker.put({ text: 'mine', sequence: 1, signature })
    },
    puts: [{ text: 'a fake', sequence: 2, signature: '' }],
    check: shows('mine')
  }
}

// Attacks that run out of budget or time would test nothing.
const PATIENCE_MS = 60_000
const tuning = { objectCpuMs: HOUR, ownerCpuMs: HOUR, requestTimeoutMs: PATIENCE_MS }
const options = { n: 1, r: 1, w: 1, workers: 0, tuning }
const node = await createNode(options)
const visitor = await createNode({ ...options, visitor: true, bootstrap: node.addresses() })
const folder = await mkdtemp(join(tmpdir(), 'halley-hostile-'))
const tokens = join(folder, 'tokens')
await writeFile(tokens, 'write ordinary')
const listening = { host: '127.0.0.1', port: 0, tokens }
const gateway = await startGateway(node, listening)
const otherGateway = await startGateway(visitor, listening)
const MAKER = await createUser()
const connection = { token: 'ordinary', timeoutMs: PATIENCE_MS }
const owner = createClient({ ...connection, nodes: gateway.url, user: MAKER })
const attackers = [
  createClient({ ...connection, nodes: otherGateway.url, user: await createUser() }),
  createClient({ ...connection, nodes: otherGateway.url })
]

after(async () => {
  for (const client of [owner, ...attackers]) client.close()
  for (const running of [otherGateway, gateway, visitor, node]) await running.stop()
  await rm(folder, { recursive: true })
})

type Handle = ReturnType<typeof handle>

/** A client's requests for one object. */
function handle(client: KeySpace, key: string) {
  return {
    key,
    put: (value: Value) => client.put(key, { value, update: true }),
    // biome-ignore lint/suspicious/noExplicitAny: the checks look into answers of every form
    get: async (payload?: Value): Promise<any> =>
      (await client.get(key, payload === undefined ? {} : { payload })).value
  }
}

async function codeOf({ source }: Target): Promise<string> {
  if (typeof source === 'string') return readObject(join(ROOT, 'examples', source))
  const [page, word] = source
  return (
    pageOf(page).blocks.find(({ text }) => text.includes(word))?.text ??
    assert.fail(`no object in ${page}`)
  )
}

/** The requests, odd values in their place, and the requests with an odd value for one property. */
function variantsOf(
  odds: readonly Value[],
  requests: readonly Record<string, Value>[] = []
): Value[] {
  const [first = {}] = requests
  const spoilt = Object.keys(first).flatMap((name) =>
    odds.map((odd) => ({ ...first, [name]: odd }))
  )
  return [...requests, ...odds, ...spoilt]
}

function* attemptsOf(
  eve: KeySpace,
  key: string,
  code: string,
  { puts, gets }: Target,
  context: string,
  odds: readonly Value[]
) {
  const [value = {}] = puts ?? []
  for (const payload of odds) yield () => eve.delete(key, { payload })
  yield () => eve.delete(key)
  yield () => eve.delete(key, { context })
  for (const other of [code, OTHER_CODE]) {
    for (const how of [{}, { context }, { ifMatch: '*' }])
      yield () => eve.put(key, { code: other, value, ...how })
    for (const dryRun of [true, false]) yield () => eve.deploy(key, { code: other, dryRun })
  }
  yield () => eve.put(key, { value, context })
  yield () => eve.set(key, value)
  const update = (value: Value, how = {}) => eve.put(key, { value, update: true, ...how })
  for (const how of [{ context }, { ttl: '1h' }, { n: 2, r: 1, w: 1 }])
    yield () => update(value, how)
  yield () => update({ ...value, replication: { n: 2, lifetime: '1h' } })
  for (const value of variantsOf(odds, puts)) yield () => update(value)
  for (const payload of variantsOf(odds, gets)) yield () => eve.get(key, { payload })
}

/** What no attacker may change of any object. */
async function frameOf(store: ObjectStore, key: string) {
  const { versions, quorum } = await store.inspect(key)
  return {
    quorum,
    versions: versions.map(({ kind, codeHash, expiresAt }) => ({ kind, codeHash, expiresAt }))
  }
}

/** Errors that say nothing about the object's defences. */
const NO_VERDICT = new Set([
  'BUDGET_EXCEEDED',
  'BUSY',
  'NO_MAJORITY',
  'TIMEOUT',
  'PROOF_INVALID',
  'TOKEN_INVALID',
  undefined
])

/**
 * These are meant to be ordered objects. Their files still work as always-writable ones, except the
 * queue, which has rows.
 */
const ORDERED = ['job queue', 'lease', 'free lease', 'one-time value']

const RUNS = [
  ...Object.keys(TARGETS)
    .filter((name) => name !== 'job queue')
    .map((name) => [name, false] as const),
  ...ORDERED.map((name) => [name, true] as const)
]

for (const [name, isOrdered] of RUNS)
  describe(isOrdered ? `${name}, ordered` : name, () => {
    const target = TARGETS[name]!
    const store = isOrdered ? node.ordered : node
    const inSpace = (client: typeof owner): KeySpace => (isOrdered ? client.ordered : client)
    const [own, others] = [inSpace(owner), attackers.map(inSpace)]
    const { value = {}, begin, fill, check, watcher } = target

    for (const odds of [FEW_ODD, ODD])
      it(
        forReleaseIf(
          odds === ODD,
          `cannot be taken over, read or broken with ${odds.length} odd values`
        ),
        async () => {
          const key = `${name} ${odds.length}`
          const [code, maker] = [await codeOf(target), handle(own, key)]
          await own.put(key, { code, value })
          await begin?.(maker)
          const frame = await frameOf(store, key)
          for (const eve of others)
            for (const attempt of attemptsOf(
              eve,
              key,
              code,
              target,
              (await store.inspect(key)).context,
              odds
            )) {
              const answer = await attempt().catch(({ code, message }) => {
                assert.ok(!NO_VERDICT.has(code), message)
                return { value: message }
              })
              assert.ok(!JSON.stringify(answer.value ?? null).includes(SECRET), `${attempt}`)
              assert.deepEqual(await frameOf(store, key), frame, `${attempt}`)
            }
          await check(maker)
        }
      )

    if (fill !== undefined)
      it('works when it is full', async () => {
        const [key, [times, request]] = [`full ${name}`, fill]
        await own.put(key, { code: await codeOf(target), value })
        for (let at = 0; at < times; at++) await request(handle(others[1]!, key), at)
        await check(handle(own, key))
      })

    if (watcher !== undefined)
      it('gives a watcher nothing for free', async () => {
        const key = `watched ${name}`
        await using states = store.watch(
          key,
          watcher.payload === undefined ? {} : { payload: watcher.payload }
        )
        assert.equal((await states.next()).value?.found, false)
        await own.put(key, { code: await codeOf(target), value })
        if (watcher.after !== undefined) {
          await states.next()
          await own.put(key, { value: watcher.after, update: true })
        }
        const { value: state } = await states.next()
        const code = watcher.sees === undefined ? 'METHOD_WRITES' : undefined
        assert.deepEqual([state?.error?.code, state?.value ?? null], [code, watcher.sees ?? null])
      })
  })

interface ClassTarget {
  /**
   * A method and its arguments: first the maker's call, then those of attackers, which are also
   * sent with each argument odd.
   */
  readonly calls: readonly (readonly [method: string, ...args: Value[]])[]
  // biome-ignore lint/suspicious/noExplicitAny: the checks look into answers of every form
  readonly check: (maker: any) => Promise<void>
}

const CLASSES: Record<string, ClassTarget> = {
  'chat-room': {
    calls: [
      ['say', 'first', 'Ann', 'hello'],
      ['say', 'second', ' Ann ', 'a fake']
    ],
    async check(maker) {
      const ofAnn = (await maker.read()).filter(
        ({ name }: { name: string }) => name.trim() === 'Ann'
      )
      assert.deepEqual([ofAnn.length, ofAnn[0].text], [1, 'hello'])
    }
  },
  seats: {
    calls: [['book', 7], ['cancel', 7], ['hold', 7], ['book', 7], ['#release'], ['onPut']],
    check: async (maker) =>
      assert.deepEqual(await maker.plan(), { held: [], booked: [7], yours: [7] })
  }
}

for (const [name, { calls, check }] of Object.entries(CLASSES))
  it(`the class ${name} cannot be broken by its methods`, async () => {
    await node.classes.deploy(name, {
      code: await readObject(join(ROOT, 'examples', name, `${name}.ts`))
    })
    const [method, ...args] = calls[0]!
    await owner.object(name, 'attacked')[method]!(...args)
    for (const eve of attackers)
      for (const [method, ...args] of calls.slice(1))
        for (const sent of [args, ...args.flatMap((_, at) => ODD.map((odd) => args.with(at, odd)))])
          await eve.object(name, 'attacked')[method]!(...sent).catch(({ code, message }) =>
            assert.ok(!NO_VERDICT.has(code), message)
          )
    await check(owner.object(name, 'attacked'))
  })

it('an object with an owner is not made without a user', async () => {
  const code = await codeOf(TARGETS['manual: an object with an author']!)
  await assert.rejects(attackers[1]!.put('of nobody', { code }), { code: 'VALUE_INVALID' })
})
