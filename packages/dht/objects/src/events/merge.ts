// onMerge: an object merges its concurrent versions into one, before the get or the update that found them continues.
//
//   [a1: x] [b1: y]  ──merge──► z, which replaces a1 and b1 ──get, update──► one edit that supersedes a1 and b1
//
// - Only versions with the same code are merged with each other (model/record/record.ts).
// - A merge is a pure function of these versions: it has no clock, no caller and no `local`. So two coordinators that merge the same
//   versions make equal ones, which count as one.
// - If onMerge fails, the versions stay as they were. An error in it must not make the object unreadable.
// - If replication finds concurrent versions without any request, the merge is an event of its own (storeMergedStep).
import { mergeGroups, mergeTimers, type Sibling, showDot } from '@halley/model'
import { dotsOf, mergeEdit } from '../edits.ts'
import type { MergedVersion, Outcome } from '../invocation.ts'
import { asHeirOf, hasRivals } from '../rivals.ts'
import { siblingsFull } from '../size-limits.ts'
import { type EventContext, handles, invoke, type Step } from '../step.ts'
import { deploys } from '../turn-request.ts'
import { sorted } from './timers.ts'

/** Versions with the same code, to be merged, in the order of their dots. */
type Group = readonly Sibling[]

/** Whether a get would merge some of the live versions. */
export function wouldMerge(live: readonly Sibling[]): boolean {
  return mergeGroups(live).length > 0
}

/**
 * The next merge to run. After the last one: the event context with the merged versions in place of the concurrent ones, and without the
 * outcomes of the merges.
 *
 * @param handler only versions that also define this handler are merged, because the event does not run the others
 */
export function mergeStep<S extends EventContext>(ctx: S, handler?: string): { next: Step } | { ctx: S } {
  const groups = groupsOf(ctx.live, handler)
  const group = groups[ctx.outcomes.length]
  if (group !== undefined) return { next: invokeMerge(ctx, group) }
  if (groups.length === 0) return { ctx }
  const made = new Map(ctx.made)
  let { live } = ctx
  groups.forEach((versions, at) => {
    const outcome = mergedVersion(versions, ctx.outcomes[at] as Outcome)
    if (outcome === undefined) return
    const merged = asHeirOf(outcome, versions, ctx.options)
    made.set(
      merged,
      versions.flatMap((version) => dotsOf(ctx, version))
    )
    live = live.flatMap((version) => {
      if (!versions.includes(version)) return version
      return version === versions.at(-1) ? merged : []
    })
  })
  // If the merge has joined the last rivals, `local` is no table any more.
  const local = hasRivals(ctx) && !hasRivals({ ...ctx, live }) ? null : ctx.local
  return { ctx: { ...ctx, live, made, local, outcomes: ctx.outcomes.slice(groups.length) } }
}

/** Stores the merged versions, if there are any. */
export function storeMergedStep(ctx: EventContext): Step {
  const edits = ctx.live.flatMap((version) => mergeEdit(ctx, version) ?? [])
  const failure = siblingsFull(ctx.record, edits)
  if (failure !== undefined) return { do: 'fail', failure }
  return { do: 'commit', edits, quorum: ctx.quorum, answer: ({ context }) => ({ context }) }
}

/** The outcomes of the merges that ran before the event's own handlers. */
export function mergedBy({ request, live, outcomes }: EventContext): readonly Outcome[] {
  if (deploys(request)) return []
  const { op } = request
  const handler = op === 'put' ? 'onUpdate' : op === 'tick' ? 'onTimer' : undefined
  return outcomes.slice(0, groupsOf(live, handler).length)
}

function groupsOf(live: readonly Sibling[], handler: string | undefined): readonly Group[] {
  if (live.length < 2) return []
  return mergeGroups(handler === undefined ? live : live.filter((version) => handles(version, handler)))
}

function invokeMerge(ctx: EventContext, group: Group): Step {
  const latest = group.at(-1) as Sibling
  const siblings = group.map(
    ({ state, dot, writtenAt }): MergedVersion => ({ state, version: showDot(dot), writtenAt })
  )
  return invoke(ctx, latest.code as NonNullable<Sibling['code']>, 'merge', {
    state: latest.state,
    siblings
  })
}

// The state comes from onMerge, the times are the latest ones, the timers are merged, and all else is the latest version's. So every
// coordinator gets the same result from the same versions.
function mergedVersion(versions: Group, outcome: Outcome): Sibling | undefined {
  if (!outcome.ok) return undefined
  const { expiresAt: _, timers: __, ...latest } = versions.at(-1) as Sibling
  const neverExpires = versions.some(({ expiresAt }) => expiresAt === undefined)
  return {
    ...latest,
    ...sorted(mergeTimers(versions)),
    state: outcome.state,
    writtenAt: Math.max(...versions.map(({ writtenAt }) => writtenAt)),
    ...(neverExpires ? {} : { expiresAt: Math.max(...versions.map(({ expiresAt }) => expiresAt as number)) })
  }
}
