// Real nodes start on the data folders that three killed networks of bbe72deb (0.8.0) left, which
// hold what was new in that release, and what a load leaves. They must serve all that the archive's
// expected.json lists. Its export and its backups must be restored.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import type { CreateNodeOptions, HintsView, Status } from 'halley'
import {
  announcePath,
  httpGet
} from '../../../packages/applications/bittorrent/test/tracker/client.ts'
import { acquainted } from '../../faults/force/processes.ts'
import { eventually } from '../../support/wait.ts'
import { PENDING_MS, startShifted, unpack } from './archive.ts'
import { hasCopies, hasWrites, type WithLoad } from './bbe72deb-load.ts'
import {
  addsLetters,
  deploysMailboxes,
  GROUPS,
  hasLoneSide,
  hasMailboxes,
  type WithMailboxes
} from './bbe72deb-mailboxes.ts'
import { connect, readJson, restoreInEmpty, settled } from './nodes.ts'
import { openStored, type Stored } from './stored-network.ts'

interface Crossed extends WithMailboxes {
  readonly ticks: number
}

interface Loaded extends WithLoad {
  readonly tracker: string
  readonly runs: Record<
    string,
    { readonly cleanupError: string | null; readonly inheritedCleanupError: string }
  >
}

/** How many hints node-1 and node-2 of `loaded` have stored for node-3. */
const HINTS = [395, 396]

const open = <Expected>(t: TestContext, name: string, first: string[]): Promise<Stored<Expected>> =>
  openStored(t, 'bbe72deb', name, ['payout'], first)

describe('the networks of bbe72deb', { concurrency: 2 }, () => {
  test('loaded', async (t) => {
    const network = await open<Loaded>(t, 'loaded', ['node-1', 'node-2'])
    const { nodes, options } = network
    await acquainted(nodes, options.token)
    await t.test('has every acknowledged write, without the node that was killed first', () =>
      hasWrites(network)
    )
    await t.test('hands over its hints for that node', (t) => checkHints(t, network))
    await t.test('has three equal copies of each key', () => hasCopies(network))
    await t.test('still has every acknowledged write', () => hasWrites(network))
    await t.test('has its strict tracker object and its swarm', () =>
      checkTracker(network.expected)
    )
    await t.test('tells own from inherited failures of cleanups', () => checkRuns(network))
  })

  for (const name of ['private', 'open'])
    test(name, async (t) => {
      const lone = await open<Crossed>(t, name, ['node-3'])
      await t.test('has the side of the lone node', () => hasLoneSide(lone))
      const loneClock = await eventually(() => readClock(lone))
      assert.equal(loneClock.edition, 1)
      assert.ok(loneClock.ticks >= lone.expected.ticks, `${loneClock.ticks} ticks`)

      const network = await withAllNodes(t, lone)
      await t.test('keeps the ticks that crossed a deploy', () =>
        checkClock(network, loneClock.ticks)
      )
      for (const group of GROUPS) {
        await t.test(`has both sides' changes of ${group}/*`, () =>
          hasMailboxes(network, group, name === 'open')
        )
        await t.test(`deploys to ${group}/*`, () => deploysMailboxes(network, group))
        await t.test(`writes to ${group}/*`, () => addsLetters(network, group))
      }
      await t.test("has its user's object", (t) =>
        checkDiary(t, network, membershipOf(network.folder, name))
      )
    })

  test('export', checkExport)
  test('backups', checkBackups)
})

/**
 * A hint whose home stays away for too long goes to the other homes instead, so both ends count.
 */
async function checkHints(
  t: TestContext,
  { nodes, options, start }: Stored<Loaded>
): Promise<void> {
  await start('node-3')
  for (const [at, node] of nodes.entries()) {
    const { ask } = connect(t, [node], options.token)
    await eventually(
      async () => assert.equal((await ask<HintsView>('/v1/hints')).copies, 0),
      PENDING_MS
    )
    const { counters } = await ask<Status>('/v1/status')
    const handedOver = counters.hintsDelivered! + counters.hintsRehomed!
    assert.ok(handedOver >= HINTS[at]!, `${handedOver} of ${HINTS[at]} hints`)
    assert.deepEqual([counters.corruptHints, counters.hintsGivenUp], [0, 0])
  }
}

async function checkTracker({ tracker }: Loaded): Promise<void> {
  const hash = Buffer.from('film'.padEnd(20, '-'))
  const announce = async (port: number, query = '') =>
    (await httpGet(tracker, announcePath(hash, port, `&left=1&compact=1${query}`))).answer
  const portsOffered = async () => {
    const peers = Buffer.from((await announce(7100)).get('peers') as Uint8Array)
    return Array.from({ length: peers.length / 6 }, (_, at) =>
      peers.readUInt16BE(6 * at + 4)
    ).sort()
  }
  await eventually(async () => assert.deepEqual(await portsOffered(), [7001, 7002]))
  const refusal = (await announce(7666)).get('failure reason') as Uint8Array
  assert.equal(Buffer.from(refusal).toString(), 'not you')

  // Only a strict object is asked about a client that wants no peers. The next such client shows
  // that both have been dealt with.
  for (const port of [7666, 7003]) await announce(port, '&numwant=0')
  await eventually(async () => assert.deepEqual(await portsOffered(), [7001, 7002, 7003]))
}

async function checkRuns({ ask, client, expected, servingGroups }: Stored<Loaded>): Promise<void> {
  await servingGroups()
  for (const [id, codes] of Object.entries(expected.runs)) {
    const { state, cleanupError, inheritedCleanupError } = await client
      .workflow('payout', id)
      .status()
    assert.equal(state, 'completed')
    assert.deepEqual(
      {
        cleanupError: cleanupError?.code ?? null,
        inheritedCleanupError: inheritedCleanupError?.code
      },
      codes
    )
  }
  const { runs } = await eventually(() =>
    ask<{ runs: { id: string }[] }>('/v1/workflows/payout?state=cleanup-failed')
  )
  assert.deepEqual(runs.map(({ id }) => id).sort(), Object.keys(expected.runs).sort())
}

/**
 * Starts the other side. Requests then go to node-1, which has put the objects, and so may deploy
 * to them on an open network.
 */
async function withAllNodes(t: TestContext, lone: Stored<Crossed>): Promise<Stored<Crossed>> {
  const nodes = [...(await Promise.all(['node-1', 'node-2'].map(lone.start))), ...lone.nodes]
  await acquainted(nodes, lone.options.token)
  return { ...lone, ...connect(t, nodes, lone.options.token), nodes }
}

async function readClock({ client }: Stored<Crossed>) {
  const { value, siblings } = await client.get<{ edition: number; ticks: number }>('clock')
  assert.equal(siblings, undefined)
  return value!
}

async function checkClock(network: Stored<Crossed>, loneTicks: number): Promise<void> {
  const { edition, ticks } = await eventually(async () => {
    await settled(network, 'clock')
    return readClock(network)
  }, PENDING_MS)
  assert.equal(edition, 2)
  assert.ok(ticks >= loneTicks, `${ticks} of the lone node's ${loneTicks} ticks`)
  await eventually(async () => assert.ok((await readClock(network)).ticks > ticks))
}

/** The options with which a node joins this network. */
function membershipOf(folder: string, name: string): CreateNodeOptions {
  if (name === 'open') return {}
  const secret = readFileSync(join(folder, name, 'node-1/secret'), 'utf8').trim()
  return { cluster: readJson(folder, name, 'node-1/node.json').cluster, secrets: [secret] }
}

async function checkDiary(
  t: TestContext,
  { expected, nodes, shiftMs }: Pick<Stored<Crossed>, 'expected' | 'nodes' | 'shiftMs'>,
  options: CreateNodeOptions
): Promise<void> {
  const bootstrap = nodes.map(({ addresses }) => addresses[0])
  const words = [{ bootstrap, ...options }, expected.user].map((one) => JSON.stringify(one))
  await startShifted(t, shiftMs, join(import.meta.dirname, 'bbe72deb-user.ts'), ...words).succeeds()
}

async function checkExport(t: TestContext): Promise<void> {
  const folder = unpack(t, 'bbe72deb')
  const expected = readJson(folder, 'expected.json').networks.private
  const shiftMs = expected.openAt - Date.now()
  // Without a secret, only the node that has put an object could deploy to it.
  const flags = ['--secret-file', join(folder, 'private/node-1/secret')]
  const restored = await restoreInEmpty(t, shiftMs, join(folder, 'private/export.jsonl'), ...flags)
  const target = { ...restored, expected, folder, shiftMs }
  await hasMailboxes(target, 'met')
  await deploysMailboxes(target, 'met')
  await addsLetters(target, 'met')
  await checkDiary(t, target, { secrets: membershipOf(folder, 'private').secrets! })
}

async function checkBackups(t: TestContext): Promise<void> {
  const folder = unpack(t, 'bbe72deb')
  const { days, openAt } = readJson(folder, 'expected.json').networks.backups
  const shiftMs = openAt - Date.now()
  for (const [name, day] of Object.entries(days))
    await t.test(`restores ${name}`, async (t) => {
      const { client } = await restoreInEmpty(t, shiftMs, join(folder, 'backups', name))
      assert.equal((await client.get('day')).value, day)
    })
}
