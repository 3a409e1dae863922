// The restore event: a put of versions from an export. They replace whatever is there, and keep their state, code, timers, lifetimes and
// owners. No handler runs, because onPut already ran when the object was first put, and might reset the state.
//
// The object gets a new incarnation id, so it does not see the replica-local state (`local`) of an earlier object under this key. The
// versions count as written now. With their old times they would look like copies that have missed a deletion.
//
// An export made after a partition may have more versions than a put may leave, so only the limits of a record apply.
import { type Edit, EMPTY_VECTOR, type ObjectRecord, type PutRequest } from '@halley/model'
import { contextAfter, newIncarnation } from '../edits.ts'
import type { EventContext, Step } from '../step.ts'
import { SELECT_HANDLER } from './timers.ts'

export function restoreStep(ctx: EventContext<PutRequest>, { siblings }: ObjectRecord): Step {
  const { record, caller, now } = ctx
  const replaced = record.siblings.map(({ dot }) => dot)
  const born = newIncarnation(ctx)
  const edits = siblings.map(({ dot: _, ...content }, at): Edit => {
    return {
      supersedes: at === 0 ? replaced : [],
      content: { ...content, owner: content.owner ?? caller.id, born, writtenAt: now }
    }
  })
  return {
    do: 'commit',
    edits,
    ...(replaced.length === 0 ? {} : { local: null }),
    quorum: ctx.request.quorum ?? ctx.quorum,
    ...(siblings.some(({ code }) => code?.handlers.includes(SELECT_HANDLER)) ? { selects: true } : {}),
    answer: (after, dots) => ({ context: contextAfter(EMPTY_VECTOR, after, dots), dots })
  }
}
