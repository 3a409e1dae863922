// The key spaces that the gateway serves. Each gets all routes for objects, over HTTP, the fast path and WebSockets.
import type { HalleyNode } from 'halley'

/** The methods that the routes for objects call. */
export type Store = Pick<
  HalleyNode,
  'get' | 'put' | 'set' | 'delete' | 'deploy' | 'inspect' | 'logs' | 'source' | 'watch' | 'keys'
>

interface KeySpace {
  /** The path of one object. */
  readonly object: string
  /** The path that lists the keys. */
  readonly listing: string
  readonly store: (node: HalleyNode) => Store
}

export const KEY_SPACES: readonly KeySpace[] = [
  { object: '/v1/objects/:key', listing: '/v1/keys', store: (node) => node }
]
