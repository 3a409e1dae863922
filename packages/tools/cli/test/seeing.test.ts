// Tests what `halley status`, `hints` and `ring` print, for a fake node whose answers each test
// chooses.
import assert from 'node:assert/strict'
import test, { type TestContext } from 'node:test'
import { startGateway } from '@halley/gateway'
import { TROUBLE } from '@halley/node/trouble'
import type { HealthView, HintsView, RingView, Status } from 'halley'
import { COUNTERS } from 'halley/internal'
import { FakeNode } from '../../../interfaces/gateway/test/fake-node.ts'
import { type Captured, captured } from './captured.ts'

interface Says {
  readonly status?: Partial<Status>
  readonly hints?: HintsView
  readonly ring?: RingView
  readonly health?: HealthView | (() => HealthView)
}

/** What the command prints for people. */
async function printed(t: TestContext, command: string, says: Says): Promise<string> {
  const { code, out, err } = await answered(t, [command], says)
  assert.equal(code, 0, err)
  return out
}

async function answered(
  t: TestContext,
  words: readonly string[],
  { status, hints, ring, health }: Says
): Promise<Captured> {
  const node = new FakeNode()
  const usual = node.status()
  const gateway = await startGateway(
    Object.assign(node, {
      status: () => ({ ...usual, ...status }),
      ...(hints === undefined ? {} : { hinting: () => hints }),
      ...(health === undefined
        ? {}
        : { checking: async () => (typeof health === 'function' ? health() : health) }),
      ringing: () => ring
    }),
    { host: '127.0.0.1', port: 0 }
  )
  t.after(() => gateway.stop())
  return captured(...words, '--node', gateway.url)
}

const ALLOWED = { copies: 100_000, copiesOfOneHome: 25_000 }

test('status shows counters that are not 0, and lists trouble separately', async (t) => {
  const zeros = Object.fromEntries(Object.keys(COUNTERS).map((name) => [name, 0]))
  const quiet = await printed(t, 'status', {
    status: { load: { reads: 0, hints: 0 }, counters: zeros }
  })
  assert.match(quiet, /in flight +nothing\n +trouble +none\n +counted +nothing yet\n/)
  const counters = { ...zeros, puts: 12_345, storesRefused: 2, readQuorumsUnmet: 1 }
  const busy = await printed(t, 'status', { status: { load: { reads: 3, hints: 0 }, counters } })
  assert.match(
    busy,
    /in flight +reads 3\n +trouble +readQuorumsUnmet 1, storesRefused 2\n +counted +puts 12,345\n/
  )
})

test('status shows the CPU share that handlers have used', async (t) => {
  const out = await printed(t, 'status', {
    status: { uptimeMs: 10_000, counters: { shareMicros: 123_000 } }
  })
  assert.match(out, /handlers +used 1\.2 % of a core since the start\n/)
})

test('status lists the versions of all nodes if they differ', async (t) => {
  const program = { version: '1.3.0', forms: 3 }
  const same = await printed(t, 'status', {
    status: { programs: { ...program, readByAll: 3, others: [{ ...program, nodes: 4 }] } }
  })
  assert.match(same, /version +1\.3\.0\n/)
  const others = [{ ...program, nodes: 2 }, { version: '1.2.0', forms: 1, nodes: 1 }, { nodes: 1 }]
  const mixed = await printed(t, 'status', {
    status: { programs: { ...program, readByAll: 1, others } }
  })
  assert.match(
    mixed,
    /version +1\.3\.0 \(forms 3\); not all nodes run the same:\n +2 × 1\.3\.0 \(forms 3\)\n +1 × 1\.2\.0 \(forms 1\)\n +1 × unknown/
  )
})

test('status shows the budgets', async (t) => {
  const out = await printed(t, 'status', {})
  assert.match(out, /budgets +25\.0 % of the CPU share for handlers is used up at present\n/)
  assert.match(out, /over budget: 2 objects, 1 owner\n/)
  assert.match(out, /5,000 bytes are stored, 50\.0 % of the allowed storage\n/)
  assert.match(out, /without storage left: 3 owners\n/)
})

test('status wraps its lines, even if no counter is 0', async (t) => {
  const counters = Object.fromEntries(Object.keys(COUNTERS).map((name) => [name, 1_000_000]))
  const out = await printed(t, 'status', { status: { counters } })
  for (const name of Object.keys(COUNTERS)) assert.match(out, new RegExp(`\\b${name} 1,000,000\\b`))
  for (const line of out.split('\n')) assert.ok(line.length <= 120, line)
  for (const name of TROUBLE) assert.ok(name in COUNTERS, name)
})

test('hints lists for each home the number, the age and the next try', async (t) => {
  assert.equal(
    await printed(t, 'hints', { hints: { copies: 0, homes: 0, allowed: ALLOWED, kept: [] } }),
    'no copies are kept for other nodes (room for 100,000, of which 25,000 for one node)'
  )
  const kept = [
    { home: 'nodeB', copies: 25_000, sending: 0, up: false, oldestMs: 7_200_000, nextTryMs: 4_000 },
    { home: 'nodeC', copies: 20, sending: 16, up: true, oldestMs: 5_000, nextTryMs: 4_000 },
    { home: 'nodeD', copies: 1, sending: 0, up: true, oldestMs: 5_000, nextTryMs: 4_000 }
  ]
  const out = await printed(t, 'hints', {
    hints: { copies: 25_024, homes: 5, allowed: ALLOWED, kept }
  })
  const [total, , ...rows] = out.split('\n').map((line) => line.trim().split(/ {2,}/))
  assert.match(total?.[0] ?? '', /^25,024 copies are kept for 5 other nodes /)
  assert.deepEqual(rows, [
    ['nodeB', 'down', '25,000 (full)', '2 h', 'when it is back'],
    ['nodeC', 'up', '20', '5 s', '16 on their way'],
    ['nodeD', 'up', '1', '5 s', 'in 4 s'],
    ['and 2 more, with fewer copies each'],
    [
      'Copies for a node that never returns go to other nodes; in a ring, after halley leave with its id'
    ]
  ])
})

test('ring shows how many members are up, and which one answered', async (t) => {
  const member = { weight: 1, addresses: [], self: false, up: true, first: 2, homes: 3 }
  const out = await printed(t, 'ring', {
    ring: {
      ...{ partitions: 4, copies: 2, digest: 'abc', gossipRounds: 1 },
      members: [
        { ...member, id: 'nodeA', status: 'joined', self: true },
        { ...member, id: 'nodeB', status: 'joined', up: false },
        { ...member, id: 'nodeC', status: 'left', first: 0, homes: 0 }
      ]
    }
  })
  assert.match(out, /^4 partitions, 2 copies each; members: 1 up, 1 down, 1 left\n/)
  assert.match(out, /nodeA +up +1 +3 +50\.0 % +2 +\(this node\)/)
  assert.match(out, /nodeB +down/)
  assert.match(out, /nodeC +left/)
})

test('health says whether another node may be stopped, and fails with --before-stop if not', async (t) => {
  const copies = { objects: 1_000, short: [12], unknown: 0, repairedInMs: 40_000 }
  const summary = '12 objects have one copy less than they should; repaired in about 40 s'
  const common = { kind: 'any', level: 'warn', nodes: [], remedy: 'Wait' } as const
  const problems = [
    { ...common, message: summary, effects: ['degraded'] },
    { ...common, message: 'the disk refuses writes', effects: [] }
  ] as const
  const health = {
    summary,
    copies,
    problems,
    beforeStop: [summary],
    warnings: ['the disk refuses writes']
  }
  assert.equal(
    await printed(t, 'health', { health }),
    `${summary}\n  warnings    the disk refuses writes\n  what to do  Wait\n  next stop   stop no other node now`
  )
  const early = await answered(t, ['health', '--before-stop'], { health })
  assert.deepEqual([early.code, early.out], [1, ''])
  assert.equal(early.err, `halley: stop no other node now: ${summary} (STOP_UNSAFE)`)
  const safe = await answered(t, ['health', '--before-stop'], {
    health: { ...health, beforeStop: [] }
  })
  assert.equal(safe.code, 0)
  assert.match(safe.out, /another node may be stopped now/)
})

test('compact says how much space was given back', async (t) => {
  assert.equal(await printed(t, 'compact', {}), '12 MB were given back; the database takes 5 MB')
})

test('repair --all --wait ends when no object lacks a copy, and shows the progress', async (t) => {
  const states = [[12], [12], []].map((short) => ({
    summary: `${short[0] ?? 0} objects lack a copy`,
    copies: { objects: 1_000, short, unknown: 0 },
    beforeStop: [],
    warnings: [],
    problems: []
  }))
  const { code, out } = await answered(t, ['repair', '--all', '--wait'], {
    health: () => states.shift() as HealthView
  })
  assert.equal(code, 0)
  assert.deepEqual(out.split('\n').slice(1), ['12 objects lack a copy', '0 objects lack a copy'])
})

test('health --check fails if requests would', async (t) => {
  const calm = {
    summary: 'fine',
    copies: { objects: 0, short: [], unknown: 0 },
    beforeStop: [],
    warnings: [],
    problems: []
  }
  const check = (health: Partial<HealthView>) =>
    answered(t, ['health', '--check'], { health: { ...calm, ...health } })
  assert.equal(
    (await check({ beforeStop: ['reads and writes need 2 nodes, and no more are up'] })).code,
    0
  )
  assert.equal(
    (await check({ failing: ['no room'] })).err,
    'halley: requests fail: no room (NOT_SERVING)'
  )
})
