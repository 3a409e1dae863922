// Decides a put at a bucket of a topic (node/topics/src). A bucket belongs to nobody,
// and holds only entries that their peers renew. So it departs from the rules for other objects:
//
//   - A put that has a value and pins the bucket's code adds an entry: its value goes to onUpdate.
//     If the bucket does not exist yet, the same put first creates it from the code that it brings.
//   - The last writer is the owning node, which pays for the bucket's storage. So a node that has
//     used up its storage blocks only its own writes.
//   - Each caller has budgets of its own (`spenderOf` in ../turns/turn.ts).
//   - A write needs no permission, because entries are idempotent and carry their order
//     (../steps/next-step.ts).
//   - No request waits for homes that are down (`scopeOf` in ../turns/turn.ts).
import type { Code, Content, Edit, PutRequest } from '@halley/model'
import { type EventFacts, invoke, refused, type Step } from '../steps/step.ts'
import { putStep } from './put.ts'
import { commitPut } from './put-commit.ts'

/** The next step of the put. The caller becomes the owner of each version that it writes. */
export function bucketPutStep(facts: EventFacts<PutRequest>): Step {
  const step = entryStep(facts)
  if (step.do !== 'commit') return step
  const owned = ({ content, ...edit }: Edit): Edit => ({
    ...edit,
    ...(content && { content: { ...content, owner: facts.caller.id } })
  })
  return { ...step, edits: step.edits.map(owned) }
}

/** Passes the entry to onUpdate, after creating the bucket if necessary. */
function entryStep(facts: EventFacts<PutRequest>): Step {
  const { code: _, ...update } = facts.request
  // Without a pin or a value, the put is not an entry, and the rules for other objects apply.
  if (update.pin === undefined || update.value === undefined) return putStep(facts)
  if (facts.live.length > 0) return putStep({ ...facts, request: { ...update, update: true } })

  // The bucket is new, so two handlers run: onPut, whose outcome `putStep` takes, and then onUpdate
  // on the state that onPut has left. Only the state after both is written.
  const created = putStep(facts)
  if (created.do !== 'commit') return created
  const [{ supersedes, content }] = created.edits as [Edit & { readonly content: Content }]
  const [_ofOnPut, updated] = facts.outcomes
  if (updated === undefined)
    return invoke(facts, content.code as Code, 'update', {
      state: content.state,
      incoming: update.value
    })
  if (!updated.ok) return { do: 'fail', failure: updated.failure }
  if (updated.decision === 'refuse') return refused('onUpdate')
  return commitPut(facts, [{ supersedes, content: { ...content, state: updated.state } }])
}
