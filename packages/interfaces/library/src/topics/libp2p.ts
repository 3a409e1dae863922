// Connects topics to libp2p: its keys and peer ids, and the service behind the option `contentRouting`.
import type { Identity } from '@halley/network'
import { privateKeyFromProtobuf, publicKeyFromRaw } from '@libp2p/crypto/keys'
import { type ContentRoutingProvider, contentRoutingSymbol } from '@libp2p/interface'
import { peerIdFromPublicKey, peerIdFromString } from '@libp2p/peer-id'
import type { TopicParts, Topics } from './topics.ts'

export function signingAs({ privateKey }: Identity): Pick<TopicParts, 'key' | 'idOf'> {
  return {
    key: privateKeyFromProtobuf(privateKey),
    idOf: (peer) => peerIdFromPublicKey(publicKeyFromRaw(Buffer.from(peer, 'hex'))).toString()
  }
}

/**
 * The topic of a CID is its multihash, so all CIDs of the same content have the same providers, as in kad-dht.
 * @param started libp2p's services start before the node does, so their requests wait for it
 */
export function contentRouter(started: Promise<{ readonly topics: Topics }>): ContentRoutingProvider {
  return {
    [contentRoutingSymbol]: {
      async provide({ multihash }, { signal } = {}) {
        const { topics } = await started
        signal?.throwIfAborted()
        await topics.announce(multihash.bytes)
      },
      cancelReprovide: async ({ multihash }) => (await started).topics.withdraw(multihash.bytes),
      async *findProviders({ multihash }, { signal } = {}) {
        const { topics } = await started
        for (const { id, multiaddrs } of await topics.find(multihash.bytes, { includeSelf: true, signal }))
          yield { id: peerIdFromString(id), multiaddrs, routing: 'halley' }
      }
    }
  }
}
