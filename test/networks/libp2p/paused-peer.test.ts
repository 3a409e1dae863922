// A program sends its last bytes to a peer whose process is paused, closes the stream, and stops
// its node. The stop must wait if those bytes could be lost, and must not wait otherwise.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { multiaddr } from '@multiformats/multiaddr'
import { hasUnconfirmedWrites } from '../../../packages/dht/network/src/libp2p/unconfirmed.ts'
import { Program } from '../../support/program.ts'
import { until } from '../../support/wait.ts'
import { startNode } from './nodes.ts'

const SINK = '/sink/1.0.0'
const PEER = `const { createNode } = await import('halley-dht')
  const node = await createNode({ n: 1, workers: 1 })
  await node.libp2p.handle('${SINK}', async (stream) => {
    const chunks = await Array.fromAsync(stream, (chunk) => chunk.subarray())
    console.log('has read', Buffer.concat(chunks).length, 'bytes')
  })
  console.log(JSON.stringify(node.addresses()))`

test('the stop leaves a few bytes to the machine, and waits if they could be lost', async (t) => {
  const peer = new Program(process.execPath, ['--input-type=module', '--eval', PEER], {
    stderr: 'inherit'
  })
  t.after(() => peer.child.kill('SIGKILL'))
  const bootstrap: string[] = JSON.parse(await peer.says('["'))
  const connect = async () => {
    const node = await startNode(t, { n: 1, visitor: true, bootstrap })
    const open = () => node.libp2p.dialProtocol(multiaddr(bootstrap[0]), SINK)
    await until(() => node.peers().some(({ addresses }) => addresses.length > 0), 'the meeting')
    const stream = await open()
    const sendAndStop = async (bytes: number): Promise<void> => {
      stream.send(new Uint8Array(bytes))
      await stream.close()
      await node.stop()
    }
    return { node, open, sendAndStop }
  }
  const [few, many, reporting] = [await connect(), await connect(), await connect()]
  await reporting.open()
  // Only the bytes since the last answer to a ping count.
  const earlier = await few.open()
  earlier.send(new Uint8Array(100_000))
  await earlier.close()
  await peer.says('has read 100000 bytes')
  const [connection] = few.node.libp2p.getConnections()
  await until(() => !hasUnconfirmedWrites(connection!), 'the confirmation')

  peer.child.kill('SIGSTOP')
  const waiting = [many.sendAndStop(200_000), reporting.sendAndStop(6)]
  const late = (ms: number) => setTimeout(ms, 'it waits', { ref: false })
  // A stop that waited for the peer would take 45 s.
  assert.equal(await Promise.race([few.sendAndStop(5), late(30_000)]), undefined)
  assert.equal(await Promise.race([...waiting, late(2_000)]), 'it waits')
  peer.child.kill('SIGCONT')
  await Promise.all(waiting)
  for (const bytes of [5, 6, 200_000]) await peer.says(`has read ${bytes} bytes`)
})
