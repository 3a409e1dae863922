// Tests a peer that is too busy to answer libp2p's identify request. libp2p asks only once, so the
// node has to ask again.
import assert from 'node:assert/strict'
import { after, type TestContext, test } from 'node:test'
import type { StreamHandler } from '@libp2p/interface'
import type { Host } from '../src/libp2p/host.ts'
import { HALLEY_PROTOCOL } from '../src/protocol.ts'
import { Recorder } from './recorder.ts'
import { plainHost, startNode, stopAll } from './world.ts'

after(stopAll)

/** A host that answers identify only when it is asked again. */
async function slowHost(t: TestContext): Promise<{ host: Host; asked(): number }> {
  const host = await plainHost()
  t.after(() => host.stop())
  await host.handle(HALLEY_PROTOCOL, () => {})
  await host.start()
  const service = host.services.identify as unknown as {
    protocol: string
    handleProtocol: StreamHandler
  }
  const answer = service.handleProtocol
  let asked = 0
  await host.unhandle(service.protocol)
  await host.handle(service.protocol, (stream, connection) => {
    if (asked++ === 0) stream.abort(new Error('busy'))
    else return answer(stream, connection)
  })
  return { host, asked: () => asked }
}

test('a peer that did not answer the first identify becomes a neighbour all the same', async (t) => {
  const { host, asked } = await slowHost(t)
  const recorder = new Recorder()
  const bootstrap = host.getMultiaddrs().map(String)
  const node = await startNode(recorder, { bootstrap, redialFirstMs: 20 })
  assert.ok(asked() >= 2)
  assert.ok(recorder.connected.has(host.peerId.toString()))
  assert.deepEqual(
    new Set(await node.closest('key', 3)),
    new Set([node.self, host.peerId.toString()])
  )
})
