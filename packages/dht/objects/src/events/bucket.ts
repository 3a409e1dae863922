// Decides a put at a bucket of a topic (node/topics/src). A bucket belongs to nobody,
// and holds only entries that their peers renew. So it departs from the rules for other objects:
//
//   - A put that has the bucket's code and pins it creates the bucket if necessary, and then passes
//     its value to onUpdate.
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

export function bucketPutStep(facts: EventFacts<PutRequest>): Step {
  const step = entryStep(facts)
  if (step.do !== 'commit') return step
  const owned = ({ content, ...edit }: Edit): Edit => ({
    ...edit,
    ...(content && { content: { ...content, owner: facts.caller.id } })
  })
  return { ...step, edits: step.edits.map(owned) }
}

function entryStep(facts: EventFacts<PutRequest>): Step {
  const { code: _, ...update } = facts.request
  if (update.pin === undefined || update.value === undefined) return putStep(facts)
  if (facts.live.length > 0) return putStep({ ...facts, request: { ...update, update: true } })
  const created = putStep(facts)
  if (created.do !== 'commit') return created
  const [{ supersedes, content }] = created.edits as [Edit & { readonly content: Content }]
  const updated = facts.outcomes[1]
  if (!updated?.ok)
    return invoke(facts, content.code as Code, 'update', {
      state: content.state,
      incoming: update.value
    })
  if (updated.decision === 'refuse') return refused('onUpdate')
  return commitPut(facts, [{ supersedes, content: { ...content, state: updated.state } }])
}
