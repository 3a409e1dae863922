// The counters of the driver and its adapters, which do a node's I/O. The state machines (cores)
// have counters of their own.

import { Counts } from '@halley/basics'
import { Timings } from './timings.ts'

export const DRIVER_COUNTS = {
  methodCalls: 'calls of methods asked of this node by its own clients',
  failedMethodCalls:
    'calls of its own clients that failed, or whose method threw; `failures` includes them',
  puts: 'puts asked of this node by its own clients',
  gets: 'gets asked of this node by its own clients',
  watches: 'times that a client of this node began to watch an object',
  deletes: 'deletes asked of this node by its own clients',
  inspections: 'inspections asked of this node by its own clients',
  roomGaps:
    'times that a connection of this node was told that it may have missed events of its room: after a change of leader, or because it read too slowly',
  roomEmitsDropped: 'emitted calls that were dropped because their connection sent them too fast',
  roomJoinsRefused:
    'joins that were refused because this node, or the client’s address, has too many connections or joins too fast',
  messagesSent: 'messages sent to other nodes',
  failures: 'requests of its own clients that failed',
  invocations: 'handler invocations run by this node',
  instructions: 'bytecode instructions that handlers have used on this node',
  rememberedInvocations:
    'gets answered from the cache of onGet results, without running the handler; `invocations` includes them',
  mergeInvocations: 'invocations of onMerge: an object was asked to merge concurrent versions',
  failedInvocations: 'invocations that failed: by a limit, an error of the object, or the sandbox',
  failedMerges:
    'invocations of onMerge that failed: the versions stay concurrent. Tell the author of the object: `halley logs KEY` says which handler it was',
  overInstructions:
    'invocations that used up their bytecode instructions. Tell the author of the object: `halley logs KEY` says which handler it was',
  overSteps:
    'invocations that used up their steps inside built-ins. Tell the author of the object: `halley logs KEY` says which handler it was',
  overMemory:
    'invocations that needed more memory than is allowed, or a deeper stack. Tell the author of the object: `halley logs KEY` says which handler it was',
  overState:
    'invocations that left a state larger than is allowed. Tell the author of the object: `halley logs KEY` says which handler it was',
  overWallClock:
    'invocations whose worker had to be replaced because it did not answer. The machine is overloaded, or was paused',
  threw:
    'invocations whose handler threw. Tell the author of the object: `halley logs KEY` says which handler it was',
  sandboxBusy:
    'invocations refused because too many waited for a worker: clients get 429. Raise `--workers` where cores are idle, or add nodes',
  sandboxFaults:
    'invocations that failed by a fault of the sandbox itself. Please report it, unless the machine is short of memory',
  malformedMessages:
    'messages from peers that could not be decoded. The peer runs another version, or lies: `halley peers` lists the peers',
  addressBookFailures:
    'times the addresses or versions of other nodes, or the id of the cluster, could not be written to the disk. Make room on the disk, or replace it',
  corruptHints: 'hints found damaged on the disk at the start. Replace the disk',
  corruptDebts:
    'stored budget overdrafts found damaged on the disk at the start: they are forgiven. Replace the disk',
  unwrittenDebts:
    'times that budget overdrafts could not be written to the disk: a restart forgives them. Make room on the disk, or replace it',
  corruptIndexEntries:
    'entries of the index found damaged on the disk at the start. Replace the disk',
  corruptMemberships:
    'times that the stored membership of the ring was unreadable at the start. Replace the disk',
  protocolFaults:
    'connections closed because a peer broke the protocol. The peer runs another version, or lies: `halley peers` lists the peers',
  runsStarted: 'runs of workflows that this node has started, as their leader',
  runSteps:
    'steps that those runs have begun: calls, requests, sleeps, and waits for signals and other runs',
  runsCompleted: 'runs of workflows that have completed at this node',
  runsCancelled: 'runs of workflows that have ended at this node because they were cancelled',
  runsFailed:
    'runs of workflows that have failed at this node. Tell their author: `halley run list WORKFLOW --state failed` names them',
  runCleanupsFailed:
    'runs whose cleanup has failed at this node, so a refund may be missing. Resume them: `halley run list WORKFLOW --state cleanup-failed` names them',
  runsResumed: 'failed runs and cleanups that an operator has resumed at this node'
} as const

type DriverCount = keyof typeof DRIVER_COUNTS

/** The counters of the driver and its adapters; the cores have their own. */
export class Counters extends Counts<DriverCount> {
  readonly timings = new Timings()

  constructor() {
    super(DRIVER_COUNTS)
  }
}

/** Codes of the sandbox that have a count of their own. */
const BY_CODE: Readonly<Record<string, DriverCount>> = {
  INSTRUCTIONS_EXCEEDED: 'overInstructions',
  STEPS_EXCEEDED: 'overSteps',
  MEMORY_EXCEEDED: 'overMemory',
  STACK_EXCEEDED: 'overMemory',
  STATE_TOO_LARGE: 'overState',
  WALL_CLOCK_EXCEEDED: 'overWallClock',
  HANDLER_THREW: 'threw',
  BUSY: 'sandboxBusy',
  SANDBOX_FAULT: 'sandboxFaults'
}

/** Counts a run of a handler. @param failed the error code, if it failed */
export function countInvocation(
  counters: Counters,
  event: string,
  failed: string | undefined
): void {
  counters.add('invocations')
  if (event === 'merge') counters.add('mergeInvocations')
  if (failed === undefined) return
  counters.add('failedInvocations')
  if (event === 'merge') counters.add('failedMerges')
  const name = Object.hasOwn(BY_CODE, failed) ? BY_CODE[failed] : undefined
  if (name !== undefined) counters.add(name)
}
