// Collects the answers to one read, and merges them.
//
// Rivals are objects that were created independently under one key, for example during a partition.
// On an open network, each home votes for the one that it held first (model/record/seniority.ts).
// While the vote is undecided, an answer that knows only one rival counts as a vote for it.
//
// Invariants:
// 1. `record` is the merge of the latest answer of every node.
// 2. While all answers are equal, which they nearly always are, nothing is merged and no node is
//    stale.
import {
  EMPTY_RECORD,
  isContested,
  isEmptyRecord,
  mergeToFit,
  type NodeId,
  type ObjectRecord,
  sameRecord,
  withVotes
} from '@halley/model'
import { isAmongFirst } from '../../preference-lists.ts'
import type { ReadPlan } from './plan.ts'

export class ReadAnswers {
  readonly #plan: ReadPlan
  readonly #records = new Map<NodeId, ObjectRecord>()
  /** Whether all answers are equal. */
  #agree = true
  /** Caches `record`, which is needed several times after each answer. */
  #merged: ObjectRecord | undefined = EMPTY_RECORD

  constructor(plan: ReadPlan) {
    this.#plan = plan
  }

  add(node: NodeId, record: ObjectRecord): void {
    const [first] = this.#records.values()
    this.#agree &&= first === undefined || sameRecord(first, record)
    this.#records.set(node, record)
    this.#merged = this.#agree ? (first ?? record) : undefined
  }

  get size(): number {
    return this.#records.size
  }

  has(node: NodeId): boolean {
    return this.#records.has(node)
  }

  of(node: NodeId): ObjectRecord | undefined {
    return this.#records.get(node)
  }

  /** How many of the nodes have answered. */
  countAmong(nodes: readonly NodeId[]): number {
    return nodes.filter((node) => this.#records.has(node)).length
  }

  /** All answers, merged. */
  get record(): ObjectRecord {
    if (this.#merged !== undefined) return this.#merged
    let merged = EMPTY_RECORD
    for (const record of this.#records.values()) merged = mergeToFit(merged, record)
    this.#merged = this.#withVotes(merged)
    return this.#merged
  }

  /**
   * All answers, merged with the reader's own copy, which is not among them if the reader is not a
   * home.
   */
  recordWith(own: ObjectRecord): ObjectRecord {
    return this.#withVotes(mergeToFit(this.record, own))
  }

  #withVotes(merged: ObjectRecord): ObjectRecord {
    const { voting, list, isDown } = this.#plan
    if (voting === undefined || !isContested(merged, voting.n)) return merged
    return [...this.#records]
      .filter(([node]) => isAmongFirst(voting.n, list, node, isDown))
      .reduce((record, [voter, held]) => withVotes(record, held, { ...voting, voter }), merged)
  }

  /** Whether the answers show rivals whose vote is undecided. */
  get isContested(): boolean {
    const { voting } = this.#plan
    return voting !== undefined && isContested(this.record, voting.n)
  }

  /** Nodes that answered, but lack something that others know. */
  get stale(): NodeId[] {
    if (this.#agree) return []
    const { record } = this
    return [...this.#records]
      .filter(([, answer]) => !sameRecord(answer, record))
      .map(([node]) => node)
  }

  /** Whether no answer knows anything of the key, not even a deletion. */
  get isUnknown(): boolean {
    for (const record of this.#records.values()) if (!isEmptyRecord(record)) return false
    return true
  }
}
