// @halley/gateway: the HTTP and WebSocket interface of a node. Start reading at call.ts.
export { GatewayError, type GatewayErrorCode } from './errors/errors.ts'
export { statusOf } from './errors/statuses.ts'
export { GATEWAY_LIMITS } from './limits.ts'
export type { BackupState } from './monitoring/warnings.ts'
export { mediaTypeOf } from './page/media-types.ts'
export { differences } from './routes/differences.ts'
export type { TimelineItem } from './routes/timeline.ts'
export { type Gateway, type GatewayOptions, startGateway } from './start.ts'
