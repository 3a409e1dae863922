// halley/internal: what only Halley's own packages need. Programs cannot import this entry.

export { readCopies, readSends, saveCopy, surveyCopies } from '@halley/backups/folder'
export type { ClassParts } from '@halley/classes'
export { NodeClasses, objectOf, queriesOf, roomOf, workflowOf } from '@halley/classes'
export {
  type Asked,
  Client,
  directlyTo,
  exportLine,
  Logs,
  Operators,
  type SendDirectly,
  type Sender,
  TIMING_BOUNDS,
  toGetResult,
  toWriteResult
} from '@halley/local-client'
export { hasDescriptorsFor, machineAddresses } from '@halley/network/machine'
export { listenUdp, type UdpListener, type UdpOptions, type UdpReceiver } from '@halley/network/udp'
export { type HostedServer, isLoopbackHost, refuseExposure, SERVERS } from '@halley/node/exposure'
export { evaluate, evaluateJob } from '@halley/node/handlers'
export { COUNTERS } from '@halley/node/health'
