// On an open network, decides which answers to one read may be merged. A read also asks nodes that
// are no replicas of the key, such as former homes, and any of them could forge a record that
// supersedes the object. So such an answer waits until all nearer nodes have answered. It counts
// only if it passes the test of replica/senders.ts against what those nodes know.

import type { Millis } from '@halley/basics'
import { isEmptyRecord, merge, type NodeId, type ObjectRecord } from '@halley/model'
import { isAmongFirst, type PreferenceList } from '../preference-lists.ts'
import { judge } from '../replica/senders.ts'

interface Answer {
  readonly node: NodeId
  readonly record: ObjectRecord
  readonly isFull: boolean
}

export class Screening {
  readonly #list: PreferenceList
  readonly #isDown: (node: NodeId) => boolean
  readonly #isLate: (node: NodeId, known: ObjectRecord) => boolean
  /**
   * Nodes that were asked, and whose answers have not been released. The value is undefined until
   * the node answers.
   */
  readonly #open = new Map<NodeId, Answer | undefined>()
  /** Nodes that have failed or are full, so that others stand in for them. */
  readonly #absent: NodeId[] = []
  readonly #withholding: NodeId[] = []

  constructor(
    list: PreferenceList,
    isDown: (node: NodeId) => boolean,
    isLate: (node: NodeId, known: ObjectRecord) => boolean
  ) {
    this.#list = list
    this.#isDown = isDown
    this.#isLate = isLate
  }

  asked(node: NodeId): void {
    this.#open.set(node, undefined)
  }

  answered(answer: Answer): void {
    this.#open.set(answer.node, answer)
    if (answer.isFull) this.#absent.push(answer.node)
  }

  /** The reading node itself refuses copies for lack of room, so another node stands in for it. */
  readerIsFull(reader: NodeId): void {
    this.#absent.push(reader)
  }

  /** @param isWithheld the node has a copy, but does not take the reader for a replica */
  failed(node: NodeId, isWithheld: boolean): void {
    this.#open.delete(node)
    if (isWithheld) this.#withholding.push(node)
    else this.#absent.push(node)
  }

  /**
   * Removes and returns the next answer that need not wait for nearer nodes, and says whether it
   * may be merged (`counts`). Undefined if there is none.
   *
   * @param n the number of the key's replicas
   * @param known the merge of all answers that count so far
   */
  release(
    n: number,
    known: () => ObjectRecord,
    wall: Millis
  ): (Answer & { counts: boolean }) | undefined {
    const isAbsent = (node: NodeId): boolean => this.#absent.includes(node) || this.#isDown(node)
    for (const [node, answer] of this.#open) {
      if (answer === undefined) continue
      // An empty answer, or that of a replica, counts at once. Any other waits until it is the
      // nearest open one. It then counts if it can harm no object with code (`unguarded`), or if
      // its node has `proved` that it had a copy.
      let counts = isEmptyRecord(answer.record) || isAmongFirst(n, this.#list, node, isAbsent)
      if (!counts) {
        const isNext = this.#open.keys().every((other) => this.#rankOf(other) >= this.#rankOf(node))
        if (!isNext) continue
        const record = known()
        const verdict = judge(record, answer.record, wall)
        // A node that has lost its right to write still counts if its record adds nothing.
        const isOutdated = (): boolean => merge(record, answer.record) === record
        counts =
          verdict === 'unguarded' ||
          (verdict === 'proved' && (isOutdated() || !this.#isLate(node, record)))
      }
      this.#open.delete(node)
      return { ...answer, counts }
    }
    return undefined
  }

  /**
   * Whether the reader is no replica, and a replica has withheld its copy for that reason. The
   * other answers are then out of date or empty, so the read must fail.
   */
  isShutOut(n: number, reader: NodeId): boolean {
    const isReplica = (node: NodeId): boolean => isAmongFirst(n, this.#list, node, this.#isDown)
    return this.#withholding.some(isReplica) && !isReplica(reader)
  }

  #rankOf(node: NodeId): number {
    const at = this.#list.indexOf(node)
    return at < 0 ? this.#list.length : at
  }
}
