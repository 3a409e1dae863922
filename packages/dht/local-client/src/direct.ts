// Lets the gateway hand its usual requests straight to the node's driver. The usual requests are
// plain gets and puts. They have no options to check, so they can skip most of client.ts.
import type { GetRequest, PutRequest } from '@halley/model'
import type { PutOptions } from './options.ts'
import type { Success } from './results.ts'

/** Who has sent a request, and which attempt it is. */
export type Sender = Pick<
  PutOptions,
  | 'address'
  | 'requestId'
  | 'traced'
  | 'idempotencyKey'
  | 'idempotencyScope'
  | 'elapsedMs'
  | 'signal'
>

/**
 * Counts the request, and resolves with the driver's response.
 * @throws HalleyError as `Client` does for the same request
 */
export type SendDirectly = (request: GetRequest | PutRequest, sender: Sender) => Promise<Success>

/** The methods that `SendDirectly` stands in for. */
interface Bypassed {
  readonly get: unknown
  readonly put: unknown
  readonly set: unknown
}

const offered = new WeakMap<object, Bypassed & { readonly send: SendDirectly }>()

/** Registers the shortcut for a node, and remembers its original methods. */
export function offerDirectly(node: Bypassed, send: SendDirectly): void {
  offered.set(node, { get: node.get, put: node.put, set: node.set, send })
}

/**
 * The shortcut of a node. Undefined if `createNode` has not made the node, or if the program has
 * replaced its `get`, `put` or `set`, as it may to log or guard requests.
 */
export function directlyTo(node: Bypassed): SendDirectly | undefined {
  const offer = offered.get(node)
  const isIntact = offer?.get === node.get && offer?.put === node.put && offer?.set === node.set
  return isIntact ? offer?.send : undefined
}
