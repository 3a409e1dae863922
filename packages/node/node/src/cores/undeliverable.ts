// Tells the driver what to do with a message that the network has no room for.
import type { Failure, Message, NodeId } from '@halley/model'
import type { Effect } from './effects.ts'
import type { Input } from './inputs.ts'

const ANSWERS = new Set<Message['type']>(['response', 'record', 'records', 'same', 'history'])
const QUESTIONS = new Set<Message['type']>([
  'request',
  'write',
  'read',
  'read-many',
  'import-many',
  'probe-many',
  'write-many'
])

/**
 * Replaces a message that cannot be sent with a failure, so that nobody waits for a timeout. If the
 * message is an answer, the peer gets the failure. If it starts an RPC, this node does. For any
 * other message, the peer counts as lost.
 */
export function undeliverable(
  to: NodeId,
  { type, id }: Message,
  failure: Failure
): (Effect & { type: 'message.send' }) | Input {
  const message: Message =
    type === 'response' || type === 'request'
      ? { type: 'response', id, response: { ok: false, failure } }
      : { type: 'failed', id, failure }
  if (ANSWERS.has(type)) return { type: 'message.send', to, message }
  if (QUESTIONS.has(type)) return { type: 'message.received', from: to, message }
  return { type: 'peer.lost', peer: to }
}
