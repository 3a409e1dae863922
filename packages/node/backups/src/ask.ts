// The types and helpers with which exports, imports and snapshots ask the leaders of Raft groups.
// packages/ordered/order/src/questions.ts declares the questions and their answers.

import { eachOf } from '@halley/clock'
import { errorOf } from '@halley/local-client'
import type { Failure } from '@halley/model'
import type { AnswerTo, Question } from '@halley/node/cores'

/** Asks a group's leader. A failure is returned, not thrown. */
export type AskLeader = <Asked extends Question>(
  question: Asked
) => Promise<AnswerTo<Asked> | Failure>

/** Like `AskLeader`, but throws a failure. @throws HalleyError */
export type Ask = <Asked extends Question>(question: Asked) => Promise<AnswerTo<Asked>>

export function throwingFailures(ask: AskLeader): Ask {
  return async (question) => {
    const answer = await ask(question)
    if ('code' in answer) throw errorOf(answer)
    return answer
  }
}

/**
 * How many groups are asked at a time. More questions at once would only wait for each other, and
 * then be repeated as if their leaders had failed.
 */
const GROUPS_AT_ONCE = 64

/**
 * Calls `ask` for the groups 0 to `groups - 1`, and resolves to their answers. After a failure no
 * further group is asked.
 */
export async function askEachGroup<T>(
  groups: number,
  ask: (group: number) => Promise<T>
): Promise<T[]> {
  const answers: T[] = []
  const numbers = Array.from({ length: groups }, (_, group) => group)
  await eachOf(numbers, { atOnce: GROUPS_AT_ONCE, onFailure: 'abandon' }, async (group) => {
    answers[group] = await ask(group)
  })
  return answers
}
