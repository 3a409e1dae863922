// The state of one short read (short-reads.ts): the question to each home, and its answer. A short
// read asks R homes, and ends if they agree. Otherwise it is "unusual", and a quorum read
// (reads.ts) takes its questions over, so that no home is asked twice for the same thing.
//
// A home answers with its copy or, if the question `isBrief`, with its history: the versions
// without their values.

import type { Millis } from '@halley/basics'
import {
  type CausalHistory,
  EMPTY_RECORD,
  type Failure,
  includes,
  type NodeId,
  type ObjectRecord,
  sameRecord
} from '@halley/model'
import type { RemoteReader } from '../rpc.ts'

type Answer =
  | {
      readonly is: 'copy'
      readonly record: ObjectRecord
      readonly isFull?: boolean
      readonly isEarly?: boolean
    }
  | { readonly is: 'history'; readonly history: CausalHistory }
  | { readonly is: 'failure'; readonly failure: Failure | undefined }

/** The question to one home. */
export class Question implements RemoteReader {
  readonly node: NodeId
  readonly askedAt: Millis
  readonly knows: ObjectRecord | undefined
  readonly isBrief: boolean
  answer: Answer | undefined
  /** The reader of the quorum read that has taken this question over. */
  heir: RemoteReader | undefined
  readonly #onAnswer: (question: Question) => void

  constructor(
    node: NodeId,
    askedAt: Millis,
    { knows, isBrief = false }: Pick<RemoteReader, 'knows' | 'isBrief'>,
    onAnswer: (question: Question) => void
  ) {
    this.node = node
    this.askedAt = askedAt
    this.knows = knows
    this.isBrief = isBrief
    this.#onAnswer = onAnswer
  }

  onCopy(record: ObjectRecord, isFull = false, isEarly = false): void {
    this.#answered({ is: 'copy', record, isFull, isEarly })
  }

  onHistory(history: CausalHistory): void {
    this.#answered({ is: 'history', history })
  }

  failed(failure?: Failure): void {
    this.#answered({ is: 'failure', failure })
  }

  isWaiting(): boolean {
    return this.heir?.isWaiting?.() === true
  }

  /**
   * What the home has. Undefined if it has not said, or may have missed a write because it is full.
   */
  get history(): CausalHistory | undefined {
    const { answer } = this
    if (answer?.is === 'history') return answer.history
    return answer?.is === 'copy' && !answer.isFull ? answer.record : undefined
  }

  #answered(answer: Answer): void {
    // `heir` is read before `onAnswer` runs. That callback may hand this question over, which
    // passes the answer on already, and it must not be passed twice.
    const { heir } = this
    this.answer = answer
    this.#onAnswer(this)
    if (heir !== undefined) pass(answer, heir)
  }
}

export class ShortRead {
  /** The R homes whose copies count. The first one supplies the object. */
  readonly homes: readonly NodeId[]
  readonly questions: Question[] = []
  /** Whether the read has stopped waiting for a late home. */
  isHedged = false

  constructor(homes: readonly NodeId[]) {
    this.homes = homes
  }

  /** Whether the short read is over: all homes have answered, or one has failed or is late. */
  get isDecided(): boolean {
    const { questions } = this
    if (this.isHedged || questions.every(({ answer }) => answer !== undefined)) return true
    return questions.some(({ answer }) => answer?.is === 'failure')
  }

  /** The copy of the first home, if that was asked and has sent it. */
  get copy(): ObjectRecord | undefined {
    const first = this.questions[0]
    return first?.node === this.homes[0] && first?.answer?.is === 'copy'
      ? first.answer.record
      : undefined
  }

  /** Whether all homes that were asked have exactly these versions. */
  agreesWith(versions: CausalHistory): boolean {
    return this.questions.every(
      ({ history }) => history !== undefined && sameRecord(versions, history)
    )
  }

  /**
   * Whether all homes that were asked have answered, and none knows a write that these versions
   * lack.
   */
  isCoveredBy(versions: CausalHistory): boolean {
    return this.questions.every(
      ({ history }) => history !== undefined && includes(versions, history)
    )
  }

  /** Orders the homes so that a quorum read begins with those of this read. */
  first(homes: readonly NodeId[]): NodeId[] {
    const chosen = this.homes.filter((home) => homes.includes(home))
    return [...chosen, ...homes.filter((home) => !chosen.includes(home))]
  }

  /**
   * Passes the node's answer to the reader, at once or when it comes. Returns false if the reader
   * has to ask the node itself: the node was not asked, or it was asked only for its history, and
   * that cannot stand for its copy (`#asCopy`) or has not arrived yet.
   */
  handOver(node: NodeId, reader: RemoteReader): boolean {
    const question = this.questions.find((asked) => asked.node === node && asked.heir === undefined)
    if (question === undefined) return false
    const answer = question.isBrief ? this.#asCopy(question.answer) : question.answer
    if (question.isBrief && answer === undefined) return false
    question.heir = reader
    if (answer !== undefined) pass(answer, reader)
    return true
  }

  /**
   * Turns a history into a copy, if the first home's copy has all its versions. Undefined
   * otherwise.
   */
  #asCopy(answer: Answer | undefined): Answer | undefined {
    if (answer?.is !== 'history') return answer
    const { copy } = this
    if (copy === undefined || !includes(copy, answer.history)) return undefined
    // An outdated copy would add nothing to the merge. An empty one stands for it, so that the home
    // is repaired.
    return { is: 'copy', record: sameRecord(copy, answer.history) ? copy : EMPTY_RECORD }
  }
}

function pass(answer: Answer, reader: RemoteReader): void {
  if (answer.is === 'copy') reader.onCopy(answer.record, answer.isFull, answer.isEarly)
  else if (answer.is === 'failure') reader.failed(answer.failure)
}
