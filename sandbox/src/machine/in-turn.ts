// Runs several events of one object as one job in a worker, each on the state that the last
// successful one left. The caller's thread (../batch.ts) may still reject an outcome, and then
// sends the later events again.
import { BATCH, SHORT_RUN } from '../limits.ts'
import type { RowChannel } from '../rows.ts'
import { joinMessages, NO_BYTES, splitMessages, withState } from './frame.ts'
import { CREATING_EVENTS } from './handlers.ts'
import type { Decision, MachineReply, MachineRequest, RequestType, Usage } from './outcome.ts'

/** What an event has cost in steps, with the sandbox's own work for its input and output. */
export function workOf({ steps, instructions, loading = 0 }: Usage, frameBytes: number): number {
  return steps + instructions + Math.max(loading, BATCH.stepsPerByte * frameBytes)
}

/** Whether the run has exceeded one of the limits that the short lane lowers (../pool/lanes.ts). */
export function isExceeded(reply: MachineReply): boolean {
  return !reply.ok && reply.error.limit !== undefined && reply.error.limit in SHORT_RUN.limits
}

/**
 * Runs the job's own event, and as many of its `following` events as it can.
 * @returns the reply of the first event, with those of the others in its `following`
 */
export function runInTurn(
  run: (request: MachineRequest) => MachineReply,
  job: MachineRequest
): MachineReply {
  const { following, ...first } = job
  if (following === undefined) return run(job)
  const replies: MachineReply[] = []
  /** The last reply that has changed the state. */
  let changed: { readonly index: number; readonly message: Uint8Array } | undefined
  let work = 0
  for (let index = 0; index <= following.length && work < BATCH.steps; index++) {
    let hasWritten = false
    const rows: RowChannel | undefined =
      job.rows &&
      ((exchange) => {
        hasWritten ||= exchange.writes.length > 0
        return job.rows!({ ...exchange, event: index })
      })
    // Undefined at index 0, whose event is the job itself.
    const event = following[index - 1]
    const frame =
      event && withState(event.frame, changed?.message ?? splitMessages(job.frame).first)
    const request = { ...first, ...event, frame: frame ?? job.frame, rows }
    const reply = run(request)
    replies.push(reply)
    work += workOf(reply.usage, request.frame.length)
    // An event that exceeds the short lane's limits will run again with its full limits, and the
    // caller ignores all later replies. So the job ends here: if a later event were suspended,
    // nobody would drop its handler.
    if (job.limits.isShort && isExceeded(reply)) break
    if (!reply.ok) continue
    if (reply.stored !== undefined) {
      if (changed !== undefined) replies[changed.index] = withoutMessage(replies[changed.index]!)
      changed = { index, message: splitMessages(reply.frame!).first }
    }
    // A worker can pass only a translated state to the next event. So the job ends if the state
    // could not be translated, or if the event has changed `local` or written rows. Only the
    // caller's thread can pass those on.
    const isStateKnown = !reply.stateChanged || reply.stored !== undefined
    hasWritten ||= (reply.rows?.writes.length ?? 0) > 0
    const isLast = reply.decision === 'wait' || endsBatch(request.type, reply.decision)
    if (!isStateKnown || reply.localChanged || hasWritten || isLast) break
  }
  return { ...replies[0]!, following: replies.slice(1) }
}

/** Whether the event has created or deleted the object. */
export function endsBatch(type: RequestType, decision: Decision): boolean {
  return decision === 'keep' && (type === 'delete' || CREATING_EVENTS.has(type))
}

/**
 * Drops the state in QuickJS's format from a reply. The caller needs only the CBOR of a state that
 * a later event has replaced.
 */
function withoutMessage(reply: MachineReply): MachineReply {
  return reply.ok
    ? { ...reply, frame: joinMessages(NO_BYTES, splitMessages(reply.frame!).second) }
    : reply
}
