// Checks the puts without a context in a simulated run, which replace the plain values that they
// find:
//
// 1. Such a put takes effect at most once. A second run would undo whatever was written or deleted
//    since the first. As with any call, an attempt may still be repeated by a coordinator that does
//    not see its write, or that cannot know of its retry (once.ts).
// 2. In a run without faults, no later get shows a value that was written before the put began.
//
// acknowledged.ts checks that it does not undo a write that began after it had ended.
import { isCalm, type Plan, plainKeysOf, quorumOf } from '../plan/plan.ts'
import { missesOtherWriters, missesReceipt, overtaken } from './once.ts'
import {
  type Checker,
  endOf,
  type Operation,
  type Story,
  successOf,
  type Violation
} from './story.ts'
import { TagHistory, tagOf, tagsIn } from './tags.ts'
import { holds, knows, nameOf } from './versions.ts'

const check = 'replacing'

export const replacing: Checker = function* (story, plan) {
  const plainKeys = plainKeysOf(plan)
  const puts = story.operations.filter(
    ({ request }) =>
      request.op === 'put' && request.context === undefined && plainKeys.has(request.key)
  )
  if (puts.length === 0) return
  yield* secondRuns(puts, story, plan)
  if (isCalm(plan)) yield* replacedValuesShown(puts, story, plan)
}

/** Rule 1. */
function* secondRuns(puts: readonly Operation[], story: Story, plan: Plan): Iterable<Violation> {
  const tags = new TagHistory(story)
  const late = overtaken(story)
  for (const put of puts) {
    const { call, id, request, isRetry, askedAt } = put
    const [first, ...others] = tags.versionsOf(request.key, tagOf(request) as string)
    if (first === undefined || (isRetry && missesOtherWriters(plan))) continue
    const isOvertaken = late.some(({ retry }) => retry.id === id)
    const isRepeated = isRetry || wasRefusedByDisk(put, story)
    for (const { version, record } of others) {
      // Two coordinators that do not see each other's write make two equal versions, which readers
      // see as one. The first may have reached the second's disk meanwhile, and then stays there.
      const { dot } = first.version
      if (isRepeated && (!knows(record.context, dot) || holds(record, dot))) continue
      if (isOvertaken && missesReceipt(record.context, first.record.context, plan)) continue
      const message = `call ${call} is carried out again, as ${nameOf(request.key, version.dot)}`
      yield { check, message, at: askedAt }
    }
  }
}

/** Such a put goes on to another coordinator, but its first store may be there after a crash. */
function wasRefusedByDisk(put: Operation, { only }: Story): boolean {
  return only('unstored').some(
    ({ key, at }) => key === put.request.key && at >= put.askedAt && at <= endOf(put)
  )
}

/** Rule 2. A retry is not judged, because it may get the answer to an earlier attempt. */
function* replacedValuesShown(
  puts: readonly Operation[],
  story: Story,
  plan: Plan
): Iterable<Violation> {
  const writes = story.operations.filter(({ request }) => request.op !== 'get')
  for (const get of story.operations) {
    const success = successOf(get)
    if (success?.op !== 'get' || get.isRetry) continue
    const ofKey = ({ request }: Operation): boolean => request.key === get.request.key
    const last = puts.findLast((put) => ofKey(put) && successOf(put) && endOf(put) < get.askedAt)
    if (last === undefined || !overlaps(plan, get)) continue
    const shown = success.replies.flatMap(({ value }) => tagsIn(value))
    // `last` is the last replacing put that had ended before the get began. A write that had ended
    // before `last` began must not be shown.
    const older = writes.find(
      (write) =>
        ofKey(write) &&
        !write.isRetry &&
        write.askedAt >= story.formedAt &&
        endOf(write) < last.askedAt &&
        shown.includes(tagOf(write.request) ?? '')
    )
    if (older === undefined) continue
    const message = `call ${get.call} is shown ${tagOf(older.request)}, which call ${last.call} had replaced`
    yield { check, message, at: get.askedAt }
  }
}

/** Whether the key's read and write quorums overlap. */
function overlaps(plan: Plan, { request }: Operation): boolean {
  const { n, r, w } = quorumOf(plan, request.key)
  return r + w > n
}
