// Tests swarms and torrents through a Mainline DHT that consists of one gateway, on loopback.
// test/networks/nat/mainline.ts has routers and libtorrent.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { buffer } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import { promisify } from 'node:util'
import { startMainline } from '@halley/bittorrent'
import { type CreateNodeOptions, createNode, type SwarmOptions } from 'halley'
import { createMainline } from 'halley-dht/bittorrent'
import { six } from '../../../packages/applications/bittorrent/test/loopback.ts'
import {
  MemoryItems,
  MemorySwarms
} from '../../../packages/applications/bittorrent/test/mainline/memory.ts'
import { until } from '../../support/wait.ts'
import { startNode } from './nodes.ts'

const FILE = randomBytes(6_000_000)

async function gateway(
  t: TestContext,
  listen = '127.0.0.1:0'
): Promise<{ bootstrap: readonly string[] }> {
  const started = await startMainline({
    swarms: new MemorySwarms(),
    items: new MemoryItems(),
    listen: [listen]
  })
  t.after(() => started.stop())
  return { bootstrap: started.addresses }
}

/** A port that takes packets, and answers none. */
async function silence(
  t: TestContext,
  packets: Buffer[] = []
): Promise<{ bootstrap: readonly string[] }> {
  const socket = createSocket('udp4').bind(0, '127.0.0.1')
  await once(
    socket.on('message', (packet) => packets.push(packet)),
    'listening'
  )
  t.after(() => socket.close())
  return { bootstrap: [`127.0.0.1:${socket.address().port}`] }
}

async function join(
  t: TestContext,
  options: CreateNodeOptions,
  topic = 'ours',
  settings?: SwarmOptions
) {
  const node = await startNode(t, { visitor: true, ...options })
  return Object.assign(await node.topics.join(topic, settings), { node })
}

for (const [family, listen, needs] of [
  ['IPv4', '127.0.0.1:0', {}],
  ['IPv6', '[::1]:0', six]
] as const)
  test(
    `by ${family}, peers get sockets and nothing else, even if they are nodes of different clusters`,
    needs,
    async (t) => {
      const mainline = await gateway(t, listen)
      const ann = await join(t, { mainline, visitor: false }, 'ours', { dial: false })
      const eve = await join(t, { mainline }, 'theirs')
      await ann.on('socket', (socket) => socket.pipe(socket)).ready()
      const ben = await join(t, { mainline, secrets: ['the secret of another cluster'] }, 'ours', {
        accept: false
      })
      await until(() => ben.peers.get(ann.node.id)?.isDirect)
      const echo = async () => FILE.equals(await buffer((await ben.open(ann.node.id)).end(FILE)))
      assert.deepEqual(await Promise.all([echo(), echo(), echo()]), [true, true, true])
      assert.deepEqual(
        [eve.peers.size, ann.node.libp2p.getConnections(), ann.node.peers()],
        [0, [], []]
      )
      await eve.leave()
      assert.deepEqual(eve.node.logged('swarm-failed'), [])
      const received = buffer(ann.peers.get(ben.node.id)!)
      ben.peers.get(ann.node.id)!.end(FILE)
      await ben.node.stop()
      assert.ok(FILE.equals(await received))
    }
  )

test('either source is enough', async (t) => {
  const [mainline, dead] = [await gateway(t), await silence(t)]
  const home = await startNode(t, { n: 1 })
  const bootstrap = home.addresses()
  const meet = async (options: CreateNodeOptions, topic: string) => {
    const swarms = [await join(t, options, topic), await join(t, options, topic)]
    await Promise.all(swarms.map((swarm) => swarm.ready()))
    await until(() => swarms.every(({ peers }) => peers.size === 1))
    return swarms
  }
  const [first] = await meet({ n: 1, bootstrap, mainline: dead }, 'by the network')
  await until(() => first!.node.logged('swarm-failed').length > 0)
  await home.stop()
  await meet({ n: 1, bootstrap, mainline }, 'by Mainline')
})

test('a Mainline that does not answer is named', async (t) => {
  const mainline = await silence(t)
  const failure = { code: 'MAINLINE_UNREACHABLE', message: RegExp(mainline.bootstrap[0]!) }
  await using client = await createMainline(mainline)
  await Promise.all([
    assert.rejects((await join(t, { mainline })).ready(), failure),
    assert.rejects(client.find(randomBytes(20)), failure),
    assert.rejects(client.announce(randomBytes(20), 1), failure)
  ])
})

test('an announcement that has failed or was withdrawn is not repeated', async (t) => {
  const packets: Buffer[] = []
  const options = await silence(t, packets)
  await using client = await createMainline(options)
  const [failed, withdrawn, kept] = [randomBytes(20), randomBytes(20), randomBytes(20)]
  const pending = client.announce(withdrawn, 1)
  client.withdraw(withdrawn)
  await Promise.all([pending, assert.rejects(client.announce(failed, 1))])
  packets.length = 0
  // This takes longer than the pause before another round.
  await assert.rejects(client.find(kept))
  assert.ok(packets.every((packet) => packet.includes(kept)))
})

test('a program announces a torrent, and another finds it', async (t) => {
  const options = await gateway(t)
  await using ann = await createMainline(options)
  await using ben = await createMainline(options)
  const infoHash = randomBytes(20)
  assert.deepEqual(await ben.find(infoHash), [])
  for (let port = 6_881; port < 6_886; port++)
    await ann.announce(` ${infoHash.toString('hex').toUpperCase()}\n`, port)
  const ports = (await ben.find(infoHash)).map(({ host, port }) => `${host}:${port}`)
  assert.ok(ports.includes('127.0.0.1:6885'), `${ports}`)
})

test('mistakes are refused before anything is sent', async (t) => {
  for (const mainline of [
    'true',
    ['127.0.0.1:1'],
    {},
    { bootstraps: ['127.0.0.1:1'] },
    { bootstrap: undefined },
    null
  ])
    await assert.rejects(createNode({ mainline } as never), {
      message: /"mainline" of createNode takes true/
    })
  for (const bootstrap of [[], ['127.0.0.1'], ['/ip4/127.0.0.1/tcp/4001'], ['127.0.0.1:0']]) {
    await assert.rejects(createMainline({ bootstrap }), { code: 'ADDRESS_INVALID' })
    await assert.rejects(join(t, { mainline: { bootstrap } }), { code: 'ADDRESS_INVALID' })
  }
  const client = await createMainline(await silence(t))
  for (const infoHash of ['abc', randomBytes(32), 7 as never])
    await assert.rejects(client.find(infoHash), { code: 'INFO_HASH_INVALID' })
  for (const port of [0, 65_536, '6881' as never])
    await assert.rejects(client.announce(randomBytes(20), port), { code: 'REQUEST_INVALID' })
  const finding = assert.rejects(client.find(randomBytes(20)), { code: 'MAINLINE_CLOSED' })
  await client.close()
  await finding
})

test('a node loads Mainline only for a swarm that uses it, and a program ends by itself', async (t) => {
  const program = `
    const loaded = []
    process.getBuiltinModule('node:module').registerHooks({ load: (url, context, next) => (loaded.push(url), next(url, context)) })
    const hasLoaded = () => console.log(loaded.some((url) => url.includes('/dht/mainline/')))
    const { createNode } = await import('halley')
    const options = { visitor: true, mainline: ${JSON.stringify(await gateway(t))} }
    const nodes = [await createNode(options), await createNode(options), await createNode({ visitor: true })]
    await nodes[2].topics.join('ours')
    hasLoaded()
    const swarms = [await nodes[0].topics.join('ours'), await nodes[1].topics.join('ours')]
    hasLoaded()
    await new Promise((resolve) => swarms[0].once('peer', resolve))
    void nodes[0].topics.join('late').catch(({ code }) => code)
    for (const node of nodes) await node.stop()`
  const args = ['--input-type=module', '--eval', program]
  const { stdout } = await promisify(execFile)(process.execPath, args, {
    cwd: import.meta.dirname,
    timeout: 90_000
  })
  assert.equal(stdout, 'false\ntrue\n')
})
