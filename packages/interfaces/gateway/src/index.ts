// @halley/gateway: the HTTP and WebSocket interface of a node. Start reading at call.ts.
export { statusOf } from './errors/statuses.ts'
export type { BackupState } from './monitoring/warnings.ts'
export { mediaTypeOf } from './page/media-types.ts'
export { differences } from './routes/differences.ts'
export type { TimelineItem } from './routes/timeline.ts'
export { type Gateway, type GatewayOptions, serversOf, startGateway } from './start.ts'
