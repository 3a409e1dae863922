// halley/internal: the helpers that only Halley's own packages need. Programs cannot import this entry, so nothing in it is a promise. index.ts also
// exports those that were released before it existed.

export type { ClassParts } from '@halley/classes'
export { NodeClasses, objectOf, queriesOf, roomOf, workflowOf } from '@halley/classes'
export {
  type Asked,
  Client,
  directlyTo,
  Logs,
  Operators,
  type SendDirectly,
  type Sender,
  toGetResult,
  toWriteResult
} from '@halley/local-client'
export { hasDescriptorsFor, machineAddresses } from '@halley/network/machine'
export { listenUdp, type UdpListener, type UdpOptions, type UdpReceiver } from '@halley/network/udp'
export { readCopies, readSends, saveCopy, surveyCopies } from './backup/folder.ts'
export { evaluate, evaluateJob } from './driver/handlers/evaluate.ts'
