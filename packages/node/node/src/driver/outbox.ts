// Executes two effects with which ordered objects deliver their sends
// (packages/ordered/order/src/outbox/transport.ts): posting a webhook, and finding the class of a
// message's receiver. Each function returns the result as an input for the cores.

import type { NodeClasses } from '@halley/classes'
import { bareKey } from '@halley/model'
import type { Effect, Input } from '../cores/index.ts'
import type { Poster } from './webhooks/poster.ts'

export async function postWebhook(
  poster: Poster | undefined,
  { id, webhook }: Effect & { type: 'order.post' },
  now: () => number
): Promise<Input> {
  const result = (await poster?.post(webhook, now)) ?? { problem: 'this node has no destinations' }
  return { type: 'order.posted', id, result }
}

export async function findClass(
  classes: Pick<NodeClasses, 'receiverOf'> | undefined,
  { id, key, query }: Effect & { type: 'order.findClass' }
): Promise<Input> {
  const result = classes
    ? await classes.receiverOf(bareKey(key), query)
    : { code: 'CLASS_UNKNOWN', message: 'this node has no classes' }
  return { type: 'order.class', id, result }
}
