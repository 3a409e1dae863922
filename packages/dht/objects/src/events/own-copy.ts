// Decides a get that a client wants answered from its node's own copy, without a quorum.
//
// One copy cannot take a write, and discarding a get's changes would defeat an object that counts
// its gets or deletes itself when read. So the get fails unless an ordinary get of this copy would
// have changed nothing. One copy cannot prove that there is no object either.
import type { GetRequest } from '@halley/model'
import { isBehind } from '../classes/instance.ts'
import { hasSideEffects } from '../handlers/invocation.ts'
import type { EventFacts, Step } from '../steps/step.ts'
import { getStep } from './get.ts'
import { wouldMerge } from './merge.ts'

export function ownCopyStep(facts: EventFacts<GetRequest>): Step {
  const { live, target, outcomes } = facts
  if (live.length === 0)
    return unavailable(
      'absent',
      'this node has no live copy of the object; other nodes may have one'
    )
  if (wouldMerge(live) || (target !== undefined && isBehind(live, target)))
    return unavailable(
      'changes',
      'this node’s copy has to be merged or upgraded first, which needs a quorum'
    )
  if (outcomes.some((outcome) => outcome.ok && hasSideEffects(outcome)))
    return unavailable(
      'changes',
      'the object’s onGet makes changes, which need a quorum; none was made'
    )
  return getStep(facts)
}

function unavailable(reason: 'absent' | 'changes', message: string): Step {
  return { do: 'fail', failure: { code: 'OWN_COPY_UNAVAILABLE', message, details: { reason } } }
}
