// @halley/classes: classes, and what is built on them: calls, queries, rooms, workflows and
// releases. All are clients of the cores, so a real node and a simulated one share them. Start
// reading at calls/calls.ts.

export { proveOwner } from '@halley/local-client'
export { ClassActivity } from './activity/activity.ts'
export type * from './activity/api.ts'
export type * from './classes/api.ts'
export { Arrivals } from './classes/arrivals.ts'
export { CATALOG_KEY } from './classes/catalog.ts'
export { NodeClasses } from './classes/classes.ts'
export { UNDER_HASH } from './classes/guard.ts'
export { mentionsCache } from './classes/mentions-cache.ts'
export { objectOf, queriesOf } from './classes/object.ts'
export type { ClassParts, Scan, StoredVersion } from './classes/parts.ts'
export { Sources } from './classes/sources.ts'
export type * from './releases/api.ts'
export { releasesOf } from './releases/releases.ts'
export type * from './rooms/api.ts'
export { roomOf } from './rooms/handle.ts'
export { countRunEvent } from './workflows/counts.ts'
export { evaluateRun, isRunBehind } from './workflows/events.ts'
export { workflowOf } from './workflows/handle.ts'
export type { ListedRun, RunCounts, RunsOptions, RunsPage } from './workflows/listing.ts'
