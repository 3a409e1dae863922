// The usual read, which needs none of the rules in quorum-read.ts: R homes are asked at once, and
// they agree. The first home supplies the object, and the others only confirm its versions.
//
//   the first home is  it supplies                   each other home answers
//   ─────────────────  ────────────────────────────  ──────────────────────────────────────────────
//   this node          its own copy                  `same`, or its copy if that differs
//   another node       its copy                      its history: the versions without their values
//   the coordinator    its reply to a get (`check`)  its history
//
// A read is unusual if a home is late, fails, is full or has other versions, if there is no object,
// or if the object has a quorum of its own. The caller then takes the general path.
//
// Invariants:
// 1. A read is decided exactly once.
// 2. A read succeeds only if R homes that are not full have answered, and none knows a write that
//    the result lacks.

import { type Deadline, Deadlines, type Millis } from '@halley/basics'
import {
  type CausalHistory,
  isEmptyRecord,
  type Key,
  type NodeId,
  type ObjectRecord,
  ownQuorum
} from '@halley/model'
import type { Parts } from '../parts.ts'
import type { RemoteReader } from '../rpc.ts'
import { DEFAULT_LATE_MS, type Hedging, type ResponseTimes } from './response-times.ts'
import { Question, ShortRead } from './short-read.ts'

export interface ShortReadsInit extends Pick<Parts, 'self' | 'remote' | 'now'> {
  readonly responseTimes: ResponseTimes
  readonly hedging: Hedging
}

export interface ShortReadRequest {
  readonly key: Key
  readonly until: Millis
  /** The R homes whose copies count. */
  readonly homes: readonly NodeId[]
}

/**
 * Compares the versions that a coordinator has replied from with those of the other homes, as soon
 * as these have answered.
 */
export type Check = (versions: CausalHistory, done: (isCurrent: boolean) => void) => void

interface Waiting {
  readonly read: ShortRead
  readonly until: Millis
  readonly decide: () => void
}

/** Whether a read that finds this record at R homes is over. */
export function isUsual(record: ObjectRecord): boolean {
  return !isEmptyRecord(record) && ownQuorum(record) === undefined
}

export class ShortReads {
  readonly #init: ShortReadsInit
  readonly #deadlines = new Deadlines<Waiting>()

  constructor(init: ShortReadsInit) {
    this.#init = init
  }

  /**
   * Reads the object. `done` gets no record if the read is unusual.
   *
   * @param own this node's copy, if it is the first home
   * @param spared a home that is known to have nothing newer than `own`
   */
  read(
    request: ShortReadRequest,
    own: ObjectRecord | undefined,
    spared: NodeId | undefined,
    done: (record: ObjectRecord | undefined, read: ShortRead) => void
  ): void {
    const { self } = this.#init
    const formFor = (node: NodeId): Form | undefined => {
      if (node === self || node === spared) return undefined
      if (own !== undefined) return { knows: own }
      return node === request.homes[0] ? WHOLE : BRIEF
    }
    this.#ask(request, formFor, (read) => {
      const record = own ?? read.copy
      const isOver = record !== undefined && isUsual(record) && read.agreesWith(record)
      done(isOver ? record : undefined, read)
    })
  }

  /** Asks all but the first home, which the caller has asked for its reply. */
  check(request: ShortReadRequest): Check {
    const formFor = (node: NodeId): Form | undefined =>
      node === request.homes[0] ? undefined : BRIEF
    let decided: ShortRead | undefined
    let compare: ((read: ShortRead) => void) | undefined
    this.#ask(request, formFor, (read) => {
      decided = read
      compare?.(read)
    })
    return (versions, done) => {
      compare = (read) => done(read.isCoveredBy(versions))
      if (decided !== undefined) compare(decided)
    }
  }

  /** @param formFor what to ask a home for, if anything */
  #ask(
    { key, until, homes }: ShortReadRequest,
    formFor: (node: NodeId) => Form | undefined,
    onDecided: (read: ShortRead) => void
  ): void {
    const { remote, responseTimes, hedging, now } = this.#init
    const read = new ShortRead(homes)
    let isOver = false
    const decide = (): void => {
      if (isOver || !read.isDecided) return
      isOver = true
      cancelHedge()
      onDecided(read)
    }
    const onAnswer = (question: Question): void => {
      const ms = now() - question.askedAt
      responseTimes.answered(question.node, ms)
      // A slow node whose answers nobody waits for must not delay the hedges of other reads.
      if (question.answer?.is !== 'failure' && (!isOver || question.isWaiting()))
        hedging.answered(ms)
      decide()
    }
    for (const node of homes) {
      const form = formFor(node)
      if (form !== undefined) read.questions.push(new Question(node, now(), form, onAnswer))
    }
    if (read.questions.length === 0) return onDecided(read)
    const lateAt = now() + (hedging.begin() ?? DEFAULT_LATE_MS)
    const cancelHedge = this.#deadlines.set(lateAt, 'a home is late', { read, until, decide })
    for (const question of read.questions) remote.read(question.node, key, until, question)
  }

  deadline(): Deadline | undefined {
    return this.#deadlines.next()
  }

  /**
   * Gives up the reads whose homes are late, as far as hedging is allowed. Under overload they keep
   * waiting, because all homes are late.
   */
  tick(now: Millis): void {
    const { responseTimes, hedging } = this.#init
    for (const { read, until, decide } of this.#deadlines.due(now)) {
      // If this node itself was paused, the request has no time left for another home.
      if (now >= until) continue
      for (const { node, answer } of read.questions)
        if (answer === undefined) responseTimes.avoid(node)
      read.isHedged = hedging.hedge()
      decide()
    }
  }
}

type Form = Pick<RemoteReader, 'knows' | 'isBrief'>

const WHOLE: Form = {}
const BRIEF: Form = { isBrief: true }
