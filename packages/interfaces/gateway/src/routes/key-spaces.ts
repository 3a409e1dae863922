// The gateway serves two key spaces: always-writable objects under /v1/objects, and ordered (linearizable) ones under /v1/ordered. This
// file gives both the same routes, over HTTP, the fast path and WebSockets.
import type { HalleyNode, ObjectStore } from 'halley'
import type { Route } from '../call.ts'
import { objectRoutes } from './objects.ts'
import { watchRoute } from './watching.ts'

export const OBJECT_PATH = '/v1/objects/:key'
export const ORDERED_PATH = '/v1/ordered/:key'

/** @param stopping ends all watches */
export function keySpaceRoutes(node: HalleyNode, stopping: AbortSignal): Route[] {
  const routesOf = (path: string, store: ObjectStore): Route[] => [
    ...objectRoutes(path, store, node.id),
    watchRoute(`${path}/watch`, store, stopping)
  ]
  return [...routesOf(OBJECT_PATH, node), ...routesOf(ORDERED_PATH, node.ordered).map(asOrdered)]
}

function asOrdered(route: Route): Route {
  return { ...route, about: { ...route.about, isOrdered: true } }
}
