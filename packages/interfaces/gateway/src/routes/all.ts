// All routes of the gateway, in the order of their reference (docs/reference/http-api.md and
// ../../operator-api.md).
import type { HalleyNode } from 'halley'
import type { Route } from '../call.ts'
import { activityRoutes } from './activity.ts'
import { classRoutes } from './classes.ts'
import { clientRoutes } from './clients.ts'
import { CONSOLE_ROUTES } from './console.ts'
import { exportRoutes } from './exports.ts'
import { groupRoutes } from './groups.ts'
import { healthRoutes } from './health.ts'
import { incomingRoute } from './incoming.ts'
import { keysRoutes } from './keys.ts'
import { methodRoutes } from './methods.ts'
import { keySpaceRoutes } from './objects.ts'
import { type Monitoring, operatorRoutes } from './operators.ts'
import { outboxRoutes } from './outbox.ts'
import { ownedRoutes } from './owned.ts'
import { queryRoutes } from './queries.ts'
import { releaseRoutes } from './releases.ts'
import { repairRoutes } from './repair.ts'
import { ringRoutes } from './ring.ts'
import { roomRoutes } from './rooms.ts'
import { runRoutes } from './runs.ts'
import { type TrackerControl, trackerRoutes } from './tracker.ts'

/** @param stopping ends all watches */
export function allRoutes(
  node: HalleyNode,
  monitoring: Monitoring,
  stopping: AbortSignal,
  tracker: () => TrackerControl | undefined = () => undefined
): Route[] {
  return [
    ...keySpaceRoutes(node, stopping),
    ...ownedRoutes(node.owned, stopping),
    ...keysRoutes(node),
    ...outboxRoutes(node.ordered),
    ...methodRoutes(node.classes, stopping),
    ...queryRoutes(node.classes, stopping),
    ...roomRoutes(node.classes),
    ...classRoutes(node.classes),
    ...activityRoutes(node.activity),
    ...runRoutes(node.classes, stopping),
    incomingRoute(node.classes),
    ...releaseRoutes(node.releases),
    ...clientRoutes(node),
    ...CONSOLE_ROUTES,
    ...operatorRoutes(node, monitoring),
    ...healthRoutes(node, monitoring.warnings),
    ...repairRoutes(node),
    ...ringRoutes(node),
    ...groupRoutes(node.ordered),
    ...trackerRoutes(tracker),
    ...exportRoutes(node)
  ]
}
