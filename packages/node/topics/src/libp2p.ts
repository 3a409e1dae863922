// Connects topics to libp2p: its keys and peer ids, and the service behind the option
// `contentRouting`.
import { untilAborted } from '@halley/clock'
import type { Identity, NodeLibp2p } from '@halley/network'
import { privateKeyFromProtobuf, publicKeyFromRaw } from '@libp2p/crypto/keys'
import {
  type ContentRoutingProvider,
  contentRoutingSymbol,
  UnsupportedOperationError
} from '@libp2p/interface'
import { peerIdFromPublicKey, peerIdFromString } from '@libp2p/peer-id'
import type { NodeTopics, TopicParts } from './topics.ts'

export function signingAs({ privateKey }: Identity): Pick<TopicParts, 'key' | 'idOf'> {
  return {
    key: privateKeyFromProtobuf(privateKey),
    idOf: (peer) => peerIdFromPublicKey(publicKeyFromRaw(Buffer.from(peer, 'hex'))).toString()
  }
}

/**
 * The topic of a CID is its multihash, so all CIDs of the same content have the same providers, as
 * in kad-dht.
 * @param started libp2p's services start before the node does, so their requests wait for it
 */
export function contentRouter(started: () => Promise<NodeTopics>): ContentRoutingProvider {
  return {
    [contentRoutingSymbol]: {
      async provide({ multihash }, { signal } = {}) {
        const topics = await untilAborted(started(), signal)
        await topics.announce(multihash.bytes, { signal })
      },
      async cancelReprovide({ multihash }, { signal } = {}) {
        const topics = await untilAborted(started(), signal)
        await untilAborted(topics.withdraw(multihash.bytes), signal)
      },
      async *findProviders({ multihash }, { signal } = {}) {
        const topics = await untilAborted(started(), signal)
        for (const { id, multiaddrs } of await topics.find(multihash.bytes, {
          includeSelf: true,
          signal
        }))
          yield { id: peerIdFromString(id), multiaddrs, routing: 'halley' }
      }
    }
  }
}

/**
 * Makes `contentRouting.put` fail if no service stores its records. libp2p's own would resolve,
 * although nothing was stored.
 */
export function refuseLostPuts({ services, contentRouting }: NodeLibp2p): void {
  if (Object.values(services).some((service) => Object(service)[contentRoutingSymbol]?.put)) return
  contentRouting.put = async () => {
    throw new UnsupportedOperationError(
      'no service of this node stores the records of contentRouting.put: add a kadDHT() to its services, or use node.put'
    )
  }
}
