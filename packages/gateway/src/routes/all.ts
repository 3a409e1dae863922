// All routes of the gateway, in the order of docs/http-api.md.
import type { HalleyNode } from 'halley'
import type { Route } from '../call.ts'
import { CLIENT_ROUTE } from './client-file.ts'
import { CONSOLE_ROUTES } from './console.ts'
import { exportRoutes } from './exports.ts'
import { healthRoutes } from './health.ts'
import { KEY_SPACES } from './key-spaces.ts'
import { keysRoute } from './keys.ts'
import { objectRoutes } from './objects.ts'
import { type Monitoring, operatorRoutes } from './operators.ts'
import { repairRoutes } from './repair.ts'
import { ringRoutes } from './ring.ts'
import { SOCKET_ROUTE } from './socket.ts'
import { watchRoute } from './watching.ts'

/** @param stopping ends all watches */
export function allRoutes(node: HalleyNode, monitoring: Monitoring, stopping: AbortSignal): Route[] {
  return [
    ...KEY_SPACES.flatMap(({ object, listing, store }) => [
      ...objectRoutes(object, store(node), node.id),
      watchRoute(`${object}/watch`, store(node), stopping),
      keysRoute(listing, store(node))
    ]),
    SOCKET_ROUTE,
    CLIENT_ROUTE,
    ...CONSOLE_ROUTES,
    ...operatorRoutes(node, monitoring),
    ...healthRoutes(node, monitoring.warnings),
    ...repairRoutes(node),
    ...ringRoutes(node),
    ...exportRoutes(node)
  ]
}
