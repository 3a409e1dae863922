// Lets the real nodes in a test's process behave as they do beside a node of an earlier version.
import type { TestContext } from 'node:test'
import type { Millis, NodeId, PeerVersion } from '@halley/model'
import { Peers } from '../src/peers/peers.ts'

/** In its next handshakes the node seems to announce this version. Returns a function that ends this. */
export function announces(t: TestContext, node: NodeId, version: PeerVersion): () => void {
  const { connected } = Peers.prototype
  const { mock } = t.mock.method(
    Peers.prototype,
    'connected',
    function (this: Peers, peer: NodeId, now: Millis, announced: PeerVersion) {
      connected.call(this, peer, now, peer === node ? version : announced)
    }
  )
  return () => mock.restore()
}
