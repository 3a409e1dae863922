// Adapts an outgoing message to a peer of the previous release, by removing the fields that this
// peer would refuse. Each node announces a protocol level, `forms`, which says what it can read
// (packages/dht/model/wire.md, "New forms").
import type { PeerVersions } from '@halley/membership'
import { OLDEST_PEER } from '@halley/membership'
import type { Message, NodeId, Reply } from '@halley/model'

/** The level from which a peer reads `Reply.yields` and `Reply.isPartial`. */
const CONFLICTS_LEVEL = 42

/** The message in a form that the peer can read. */
export function inFormsOf(
  versions: Pick<PeerVersions, 'of'>,
  peer: NodeId,
  message: Message
): Message {
  if (message.type !== 'response') return message
  const { response } = message
  if (!response.ok || response.op !== 'get' || !response.replies.some(isMarked)) return message
  if ((versions.of(peer) ?? OLDEST_PEER).forms >= CONFLICTS_LEVEL) return message
  return { ...message, response: { ...response, replies: response.replies.map(unmarked) } }
}

function isMarked({ yields, isPartial }: Reply): boolean {
  return yields === true || isPartial === true
}

function unmarked({ yields: _, isPartial: __, ...reply }: Reply): Reply {
  return reply
}
