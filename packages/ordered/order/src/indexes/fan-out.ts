// Asks all Raft groups a question about an index, and merges the answers. Each node that is known
// to lead some groups gets one request. A group for which that node cannot answer is asked
// separately, so that the router looks for its leader. If any group does not answer, the question
// fails. Only a question for the status leaves out the groups that refuse this node.
//
// A watch is a long poll that compares stamps. A group's stamp is a number that changes whenever
// its part of the index does, and 0 stands for unknown.
import type { Failure, NodeId } from '@halley/model'
import type { Outcome, Router } from '../origin/router.ts'
import type { AnyIndexQuestion, IndexAnswer, IndexResult } from './format.ts'
import { mergeResults } from './merge.ts'
import type { IndexServer } from './server.ts'

export function askAllGroups(
  router: Router,
  server: IndexServer,
  count: number,
  { types, spans, ...question }: AnyIndexQuestion,
  done: (answer: IndexAnswer | Outcome) => void
): void {
  const results: IndexResult[] = []
  const refused: number[] = []
  const cancels = new Set<() => void>()
  const stamps =
    question.op === 'watch'
      ? Array.from({ length: count }, (_, at) => question.stamps[at] ?? 0)
      : []
  let hasChanged = false
  /**
   * The requests in flight that will be answered at once, unlike the long polls of a watch. A watch
   * that has seen a change waits only for these.
   */
  let urgent = 0

  const end = (answer: IndexAnswer | Outcome): void => {
    for (const cancel of cancels) cancel()
    done(answer)
  }

  const endIfAnswered = (): void => {
    const isWatchOver = hasChanged && urgent === 0
    if (cancels.size > 0 && !isWatchOver) return
    refused.sort((a, b) => a - b)
    end({
      ...mergeResults(question, results),
      all: count,
      stamps,
      ...(refused.length > 0 && { refused })
    })
  }

  // Asks the leader of the first group about all of `groups`. The first group continues after the
  // position `resume`.
  const ask = (groups: readonly number[], resume?: string): void => {
    const own =
      question.op === 'watch'
        ? { ...question, stamps: groups.map((group) => stamps[group] ?? 0) }
        : question
    // A leader holds a request back only if it is a watch that knows the stamps of all its groups.
    const isUrgent = groups.some((group) => !stamps[group])
    urgent += Number(isUrgent)
    const cancel = router.ask(
      { kind: 'index', groups, terms: server.termsOf(groups), question: own, resume, types, spans },
      groups[0] as number,
      (outcome) => {
        cancels.delete(cancel)
        urgent -= Number(isUrgent)
        take(outcome, groups, resume)
      }
    )
    cancels.add(cancel)
  }

  // Takes the answer to a request. It may lead to further requests: one for each group that this
  // leader could not answer for (`missed`), and one for the groups that a count has not finished
  // (`rest`).
  const take = (outcome: Outcome, groups: readonly number[], resume: string | undefined): void => {
    if (question.op === 'status' && isRefusal(outcome)) {
      // A refusal is only about the request's first group, so the others are asked one by one.
      refused.push(groups[0] as number)
      for (const group of groups.slice(1)) ask([group])
      return endIfAnswered()
    }
    if (!('kind' in outcome) || outcome.kind !== 'indexed') return end(outcome)
    if (!isWellFormed(outcome, groups, resume)) return end(MALFORMED)
    results.push(outcome)
    if (question.op === 'watch')
      for (const [at, group] of groups.entries()) {
        hasChanged ||= stamps[group] !== outcome.stamps[at]
        stamps[group] = outcome.stamps[at] ?? 0
      }
    for (const group of outcome.missed) ask([group])
    if (outcome.rest.length > 0) ask(outcome.rest, outcome.resume)
    endIfAnswered()
  }

  const byNode = new Map<NodeId, number[]>()
  for (let group = 0; group < count; group++) {
    const leader = router.leaderOf(group)
    if (leader === undefined) ask([group])
    else byNode.getOrInsertComputed(leader, () => []).push(group)
  }
  for (const groups of byNode.values()) ask(groups)
}

function isRefusal(outcome: Outcome): boolean {
  return (
    'response' in outcome && !outcome.response.ok && outcome.response.failure.code === 'NOT_A_HOME'
  )
}

/**
 * Whether a node's answer is about the groups that it was asked about. The requests that follow it
 * must also cover fewer groups or entries, so that a faulty node cannot cause an endless loop.
 */
function isWellFormed(
  result: IndexResult,
  groups: readonly number[],
  resume: string | undefined
): boolean {
  const { missed, rest } = result
  const isAsked = (group: number): boolean => groups.includes(group)
  const hasAdvanced = rest.length < groups.length || (result.resume ?? '') > (resume ?? '')
  const hasServedFirst = !missed.some((group) => group === groups[0])
  return hasServedFirst && hasAdvanced && missed.every(isAsked) && rest.every(isAsked)
}

const MALFORMED: Failure = {
  code: 'MESSAGE_INVALID',
  message: 'a leader has answered for other groups than it was asked about'
}
