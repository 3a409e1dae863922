// `halley health` against real nodes that fail.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode, type HalleyNode } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { until } from '../../../../test/support/wait.ts'
import { captured, running } from './captured.ts'

async function urlOf(t: TestContext, node: HalleyNode) {
  t.after(() => node.stop())
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  return gateway.url
}

test('--check fails while the quorums are unmet, and when only the groups have no majority', async (t) => {
  const options = { n: 2, r: 1, w: 1, workers: 0 }
  const lone = await urlOf(t, await createNode({ workers: 0 }))
  const { code, out } = await captured('health', '--node', lone)
  assert.equal(code, 0)
  assert.match(
    out,
    /requests fail +reads and writes need 2 nodes.*\n +warnings .*\n +what to do +Start more nodes/
  )
  assert.match((await captured('health', '--check', '--node', lone)).err, /NOT_SERVING/)

  const first = await createNode(options)
  const url = await urlOf(t, first)
  const second = await createNode({ ...options, bootstrap: first.addresses() })
  t.after(() => second.stop())
  await first.ordered.set('lock', 1)
  await until(async () =>
    (await first.ordered.groups()).every(
      ({ state, members }) => state === 'serving' && members.length === 2
    )
  )
  assert.equal((await captured('health', '--check', '--node', url)).code, 0)
  // Unlike a stop, this hands nothing over.
  await second.libp2p.stop()
  await until(async () =>
    /no majority.*NOT_SERVING/.test((await captured('health', '--check', '--node', url)).err)
  )
})

test('a request for more nodes than there are does not fail --check', async (t) => {
  const node = await createNode({ n: 1, r: 1, w: 1, workers: 0 })
  const url = await urlOf(t, node)
  assert.match(
    (await captured('set', 'z', '1', '--n', '3', '--w', '3', '--node', url)).err,
    /QUORUM_UNMET/
  )
  await until(() => /requests fail/.test(node.status().warnings.join()))
  assert.equal((await captured('health', '--check', '--node', url)).code, 0)
})

test('a member that restarts alone names its peer, and only a first node is advised to run on its own', async (t) => {
  const data = temporaryFolder(t)
  const peer = await createNode({ workers: 0 })
  t.after(() => peer.stop())
  const member = await createNode({ data, workers: 0, bootstrap: peer.addresses() })
  t.after(() => member.stop())
  await member.set('key', 1)
  await member.stop()
  await peer.stop()
  const start = (folder: string) =>
    running(t, ['start', '--data', folder, '--http', '127.0.0.1:0', '--workers', '1'])
  const [restarted, first] = [start(data), start(temporaryFolder(t))]
  assert.match(await restarted.says('a read needs'), /start the other nodes$/)
  assert.match(await first.says('a read needs'), /--n 1 --r 1 --w 1$/)
  const url = /http:\S+/.exec(await restarted.says('HTTP'))![0]
  assert.match(
    (await captured('get', 'key', '--node', url)).err,
    new RegExp(`cannot reach ${peer.id}`)
  )
})

test('a first node warns of its missing backup only until the others have started', async (t) => {
  const backups = ['--backup-every', '6h', '--backup-folder', temporaryFolder(t)]
  const first = running(t, [
    'start',
    '--data',
    temporaryFolder(t),
    '--http',
    '127.0.0.1:0',
    '--workers',
    '1',
    ...backups
  ])
  const url = /http:\S+/.exec(await first.says('HTTP'))![0]
  const address = /\/ip4\S+/.exec(await first.says('/ip4/127.0.0.1'))![0]
  const warns = async () =>
    /too few nodes are connected/.test((await captured('health', '--node', url)).out)
  await until(warns)
  const second = await createNode({ workers: 0, bootstrap: [address] })
  t.after(() => second.stop())
  // After any other failure, a backup waits for at least 30 s.
  await until(async () => !(await warns()), 'the backup', 28_000)
})

test('a lost majority is stated once', async (t) => {
  const options = { n: 2, r: 1, w: 1, workers: 0, tuning: { orderedGroups: 2 } }
  const first = await createNode(options)
  const url = await urlOf(t, first)
  const second = await createNode({ ...options, bootstrap: first.addresses() })
  t.after(() => second.stop())
  await first.ordered.set('lock', 1)
  await until(async () => (await first.health()).summary.endsWith('have all their members'))
  await second.libp2p.stop()
  await until(async () => (await first.ordered.groups()).every(({ state }) => state === 'lost'))
  const { out } = await captured('health', '--node', url)
  // Each phrase appears exactly once.
  for (const words of ['no majority', 'halley recover'])
    assert.equal(out.split(words).length, 2, out)
})
