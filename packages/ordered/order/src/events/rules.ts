// The extra rules for events of an ordered object. It has one version, and every member of its Raft
// group must be able to continue from the log alone. So this file refuses whatever would create
// siblings, or keep state at one node (`local`). Each error names an alternative.
import { covers, type Edit, type Failure, hasSeenObject, isOrdered } from '@halley/model'
import {
  type EventFacts,
  LOCAL_WITHHELD,
  type OrderedRules,
  type Outcome,
  SELECT_HANDLER,
  type Step,
  type TurnRequest
} from '@halley/objects'
import { checkSends, sendingOf } from './sending.ts'

/** The node gives these to the objects core, which runs the events. */
export const ORDERED_RULES: OrderedRules = {
  step: orderedStep,
  checkOutcome: (event, invocation, outcome, destinations) =>
    checkSends(event, invocation, withoutLocal(event.request, outcome), destinations),
  sendingOf
}

/** The step that `decide` finds for an ordered object. */
function orderedStep(facts: EventFacts, decide: (facts: EventFacts) => Step): Step {
  const { request, record, live } = facts
  const refusal = requestRefusal(facts)
  if (refusal !== undefined) return { do: 'fail', failure: refusal }
  // A write replaces the version that is there, whether or not the client names it. A put of code
  // replaces no live version, and is judged by the client's own context.
  const writes = request.op === 'put' && (request.code === undefined || request.over !== undefined)
  const replacesCurrent =
    writes || ((request.op === 'put' || request.op === 'delete') && live.length === 0)
  const step = decide(
    replacesCurrent ? { ...facts, request: { ...request, context: record.context } } : facts
  )
  let failure: Failure | undefined
  if (step.do === 'commit') for (const edit of step.edits) failure ??= editRefusal(edit)
  return failure === undefined ? step : { do: 'fail', failure, violation: failure }
}

/** Why an ordered object cannot take this put, if so. `live` has its one version, or is empty. */
function requestRefusal({ request, live }: EventFacts): Failure | undefined {
  if (request.op !== 'put') return undefined
  const [version] = live
  if (request.quorum !== undefined) return OWN_QUORUM
  if ((request.restored?.siblings.length ?? 0) > 1) return SEVERAL_VERSIONS
  const { context, conditions, update } = request
  if (context === undefined || conditions?.match !== undefined) return undefined
  // At an always-writable object, a put with a stale context becomes a sibling. Here it would
  // silently overwrite what the client has not seen.
  if (version !== undefined)
    return covers(context, version.dot) || version.code ? undefined : conflict('has changed')
  // A put whose context saw an object must not create it again. Otherwise the holder of an expired
  // lock would retake it without noticing.
  const wouldRecreate = hasSeenObject(context) && conditions?.noneMatch !== '*' && update !== true
  return wouldRecreate ? conflict('was deleted or has expired') : undefined
}

function conflict(what: string): Failure {
  const message = `the object ${what} since the answer with this context; nothing was written. Get it again, or put without a context`
  return { code: 'CONFLICT', message }
}

function editRefusal({ content }: Edit): Failure | undefined {
  if (content?.quorum !== undefined) return OWN_QUORUM
  return content && replicaRefusal(content.code?.handlers ?? [], content.timers ?? [])
}

/** The reason why an ordered object cannot have these handlers and timers, or undefined. */
export function replicaRefusal(
  handlers: readonly string[],
  timers: readonly { readonly on?: unknown }[]
): Failure | undefined {
  if (handlers.includes(SELECT_HANDLER))
    return unsupported(`cannot choose its copies: its group holds them. Remove ${SELECT_HANDLER}`)
  if (timers.length > 0 && timers.some(({ on }) => on === 'replica'))
    return unsupported(
      "has no timers at each replica. Leave out on: 'replica', so that the timer runs once for the object"
    )
  return undefined
}

/** The outcome, with the reason if its handler used `local` in an ordered object. */
function withoutLocal({ key }: TurnRequest, outcome: Outcome): Outcome {
  if (outcome.ok || outcome.failure.code !== LOCAL_WITHHELD || !isOrdered(key)) return outcome
  return { ...outcome, failure: NO_LOCAL }
}

export const NO_LOCAL = unsupported(
  'has no `local`, because the next leader would not have it. Keep the data in `this`'
)

export const SEVERAL_VERSIONS = unsupported(
  'has one version, and the export has several. Merge them first'
)

export const OWN_QUORUM = unsupported(
  "has the cluster's N copies and needs a majority of them. Leave out n, r and w"
)

function unsupported(what: string): Failure {
  return { code: 'ORDERED_UNSUPPORTED', message: `an ordered object ${what}` }
}
