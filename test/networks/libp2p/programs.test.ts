// A program that brings its own key, transports and services to createNode, and uses node.libp2p.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { generateKeyPair, privateKeyToProtobuf } from '@libp2p/crypto/keys'
import { identify } from '@libp2p/identify'
import { kadDHT, passthroughMapper } from '@libp2p/kad-dht'
import { peerIdFromPrivateKey, peerIdFromString } from '@libp2p/peer-id'
import { tcp } from '@libp2p/tcp'
import { createNode } from 'halley'
import { temporaryFolder } from '../../support/folder.ts'
import { eventually, until } from '../../support/wait.ts'
import { inProcess } from './in-process.ts'
import { ECHO, echo, say, startNode } from './nodes.ts'

describe('a key', () => {
  it('gives the node its id, and stays with the data folder', async (t) => {
    const [data, privateKey] = [temporaryFolder(t), await generateKeyPair('Ed25519')]
    const id = peerIdFromPrivateKey(privateKey).toString()
    const start = async (options: object) => {
      const node = await createNode(options)
      await node.stop()
      return [node.id, node.libp2p.peerId.toString()]
    }
    for (const options of [{ privateKey }, { privateKey, data }, { data }])
      assert.deepEqual(await start(options), [id, id])
    await assert.rejects(start({ data, privateKey: await generateKeyPair('Ed25519') }), {
      code: 'FOLDER_OF_ANOTHER_NODE',
      message: new RegExp(`belongs to the node ${id}, but privateKey`)
    })
    assert.deepEqual(await start({ data, privateKey }), [id, id])
    rmSync(join(data, 'identity.key'))
    await assert.rejects(start({ data }), { code: 'FOLDER_OF_ANOTHER_NODE' })
    assert.deepEqual(
      await start({ data, privateKey }),
      [id, id],
      'the refused start has left no key behind'
    )
  })

  it('of another kind is refused', async (t) => {
    const key = await generateKeyPair('Ed25519')
    await assert.rejects(startNode(t, { privateKey: await generateKeyPair('secp256k1') }), {
      code: 'IDENTITY_INVALID',
      message: 'a node needs an Ed25519 key, this one is secp256k1'
    })
    for (const wrong of [
      key.publicKey,
      peerIdFromPrivateKey(key),
      privateKeyToProtobuf(key),
      'text',
      '',
      null
    ])
      await assert.rejects(startNode(t, { privateKey: wrong as never }), {
        code: 'IDENTITY_INVALID',
        message: /^privateKey takes a private key of libp2p/
      })
  })

  it('lets a node that kept nothing rejoin under its id, and read the ordered objects', async (t) => {
    const keys = await Promise.all([1, 2, 3].map(() => generateKeyPair('Ed25519')))
    const first = await startNode(t, { privateKey: keys[0]! })
    const second = await startNode(t, { privateKey: keys[1]!, bootstrap: first.addresses() })
    await startNode(t, { privateKey: keys[2]!, bootstrap: first.addresses() })
    await eventually(() => first.ordered.set('key', 'kept'))
    await first.stop()
    const again = await startNode(t, { privateKey: keys[0]!, bootstrap: second.addresses() })
    assert.equal((await eventually(() => again.ordered.get('key'))).value, 'kept')
  })
})

describe('a transport', () => {
  it("carries Halley's traffic, and its addresses are remembered", async (t) => {
    const [transports, folders] = [[inProcess()], [temporaryFolder(t), temporaryFolder(t)]]
    const start = (at: number, bootstrap: string[] = []) =>
      startNode(t, { n: 2, transports, listen: [`/memory/${at}`], data: folders[at]!, bootstrap })
    const first = await start(0)
    const second = await start(1, ['/memory/0'])
    assert.deepEqual(second.addresses(), [`/memory/1/p2p/${second.id}`])
    await until(() => first.status().peers === 1 && second.status().peers === 1)
    await first.set('key', 'x'.repeat(200_000))
    assert.ok(first.status().deployedLimits, 'the cluster is private')
    await Promise.all([first.stop(), second.stop()])
    const again = [await start(0), await start(1)]
    await until(() => again.every((node) => node.status().peers === 1))
    assert.equal((await eventually(() => again[1]!.get('key'))).value, 'x'.repeat(200_000))
    await Promise.all(again.map((node) => node.stop()))
  })

  it('replaces the built-in one of its kind', async (t) => {
    let dials = 0
    const counting: ReturnType<typeof tcp> = (components) => {
      const transport = tcp()(components)
      const dial = transport.dial.bind(transport)
      transport.dial = (...asked) => {
        dials++
        return dial(...asked)
      }
      return transport
    }
    const first = await startNode(t)
    const second = await startNode(t, { transports: [counting], bootstrap: first.addresses() })
    await until(() => second.status().peers === 1)
    assert.deepEqual([dials > 0, second.addresses().length], [true, 1])
  })

  it('that is none is refused', async (t) => {
    for (const transports of [[tcp], [() => ({})], ['tcp'], [tcp(), tcp()]])
      await assert.rejects(startNode(t, { transports: transports as never }), {
        code: 'BAD_OPTION',
        message: new RegExp(`^transports\\[${transports.length - 1}\\] cannot be used`)
      })
  })
})

describe('a service', () => {
  it('has its type, and may use the built-in ones', async (t) => {
    const services = () => ({
      records: kadDHT({
        protocol: '/own/kad/1.0.0',
        clientMode: false,
        peerInfoMapper: passthroughMapper,
        initialQuerySelfInterval: 0
      })
    })
    const first = await startNode(t, { services: services() })
    const second = await startNode(t, { services: services(), bootstrap: first.addresses() })
    assert.equal(second.libp2p.services.records.getMode(), 'server')
    // @ts-expect-error it was not given
    assert.equal(second.libp2p.services.pubsub, undefined)
    const cid = peerIdFromString('QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N').toCID()
    await first.libp2p.contentRouting.provide(cid)
    const providers = () => Array.fromAsync(second.libp2p.contentRouting.findProviders(cid))
    await until(async () => (await providers()).some(({ id }) => id.toString() === first.id))
    assert.ok((await second.libp2p.services.ping.ping(first.libp2p.peerId)) >= 0)
    assert.deepEqual(
      [first, second].flatMap((node) => node.logged('libp2p-handler-failed')),
      []
    )
  })

  it('is refused under a name that is taken, or if it is no factory', async (t) => {
    for (const [services, message] of [
      [{ identify: identify() }, /"identify".*leave these out/],
      ...['dht', 'peerStore', 'metrics'].map(
        (name) => [{ [name]: () => ({}) }, /another name/] as const
      ),
      [{ pubsub: {} }, /"pubsub" is not a factory/],
      [{ records: kadDHT }, /"records" is not a factory/],
      [{ late: () => Promise.reject(new Error('broken')) }, /"late" is async/],
      [[identify()], /takes an object/],
      [identify(), /takes an object/]
    ] as const)
      await assert.rejects(startNode(t, { services: services as never }), {
        code: 'BAD_OPTION',
        message
      })
    await assert.rejects(startNode(t, { services: { id: identify() } }), {
      code: 'SERVICE_FAILED',
      message: /"id" failed in start\(\).*every node runs identify/
    })
  })

  for (const phase of [
    'factory',
    'beforeStart',
    'start',
    'afterStart',
    'beforeStop',
    'stop',
    'afterStop'
  ])
    it(`that throws in its ${phase} is named, and nothing stays open`, async (t) => {
      const [data, cause] = [temporaryFolder(t), new Error('broken')]
      const sockets = () =>
        process.getActiveResourcesInfo().filter((kind) => kind.startsWith('TCP'))
      const fail = (): never => {
        throw cause
      }
      const running = new Set<string>()
      const services = {
        good: () => ({ start: () => running.add('good'), stop: () => running.delete('good') }),
        bad: phase === 'factory' ? fail : () => ({ start() {}, stop() {}, [phase]: fail })
      }
      await assert.rejects(
        createNode({ data, services }).then((node) => node.stop()),
        {
          name: 'HalleyError',
          code: 'SERVICE_FAILED',
          message: new RegExp(`"bad" failed in .*${phase}.*: broken`)
        }
      )
      assert.equal(running.size, 0)
      await until(() => sockets().length === 0)
      // The folder is no longer locked.
      await (await createNode({ data })).stop()
    })
})

it('an announced address that nobody can dial is named', async (t) => {
  const announce = ['/ip4/0.0.0.0/tcp/4001', '/ip4/127.0.0.1/tcp/0/ws', '/ip4/127.0.0.1/tcp/4001']
  const named: unknown[] = []
  await startNode(t, {
    announce,
    log: ({ event, message }) =>
      event === 'announce-undialable' && named.push(message.split(' ').at(-1))
  })
  assert.deepEqual(named, announce.slice(0, 2))
})

it('a topology hears of the nodes that were met during the start, and of their end', async (t) => {
  const first = await startNode(t)
  await first.libp2p.handle(ECHO, echo)
  const second = await startNode(t, { bootstrap: first.addresses() })
  const seen = new Set<string>()
  await second.libp2p.register(ECHO, {
    onConnect: (peer) => void seen.add(peer.toString()),
    onDisconnect: (peer) => void seen.delete(peer.toString())
  })
  await until(() => seen.has(first.id))
  assert.equal(await say(second.libp2p, first.libp2p.peerId, 'hello'), 'hello')
  await first.stop()
  await until(() => seen.size === 0)
})

it("libp2p's types compile with and without those of a browser, even if libraries are checked", () => {
  const root = new URL('../../../', import.meta.url)
  for (const lib of ['es2024', 'es2024,dom']) {
    const flags =
      `--ignoreConfig --noEmit --strict --module nodenext --types node --lib ${lib}`.split(' ')
    const words = [
      'node_modules/typescript/bin/tsc',
      ...flags,
      'packages/dht/network/src/libp2p/types.ts'
    ]
    const { stdout, status } = spawnSync(process.execPath, words, { cwd: root, encoding: 'utf8' })
    assert.deepEqual([stdout, status], ['', 0])
  }
})
