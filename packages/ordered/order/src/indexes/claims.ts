// Keeps the keys of unique indexes unique, for one term of a group's leader. An event that gives
// its instance a new key needs a claim (a lock on the key) before it may commit. The leader
// announces the claim by noting it in memory, and then asks all groups who has or claims the key.
//
//   announced ──► ask ──► an instance has the key ─────► UNIQUE_TAKEN
//       ▲          ├────► nobody has or claims it ─────► commit. The claim ends when the entry
//       │          │                                     is in the log
//       │          ├────► a higher group claims it ────► ask again
//       │          └────► a lower group claims it ─────► withdrawn: ask until no group claims it
//       └────────────────────────────────────────────────────┘
//
// "Higher" and "lower" compare the numbers of the groups. Of two rivals, the later one to announce
// sees the other's claim or entry. The lowest group never withdraws, so one rival gets through.
// Nothing is stored: a claim ends with its term, and so does its event.
//
// Why two events cannot both commit a key: the event that announced later has asked the other
// event's group, and a confirmed leader has responded. If that leader made the earlier claim, it
// still had the claim or its index entry. If it is a later leader, it has committed an entry of its
// own term, so the earlier event is either in its log, or can never commit. The argument needs
// these safeguards:
//
// - A response waits until the last change of the index is committed, because an entry that takes
//   or gives up the key may never be.
// - A leader removes an expired instance before it calls the key free, because the next leader's
//   clock may be behind.
// - A group counts as not ready until its log says that the index is built and unique.
// - A node reads the catalog before it runs an unknown version with a unique index, so that the
//   event's own leader knows the index.
// - Responses come from the index and pass no mailbox, so two events cannot wait for each other.
import { type Cancel, CountMap, Deadlines, type Millis } from '@halley/basics'
import type { Failure } from '@halley/model'
import { backoffMs } from '@halley/model/retries'
import type { GroupParts } from '../shared-parts.ts'
import type { IndexAnswer, RivalsQuestion } from './format.ts'

/** The keys that an event adds to one unique index. */
export interface NewKeys {
  readonly id: string
  /** The index's name, for error messages. */
  readonly name: string
  readonly fields: readonly string[]
  readonly keys: readonly string[]
}

export interface ClaimsInit extends GroupParts {
  readonly askAllGroups: (
    question: RivalsQuestion,
    done: (answer: IndexAnswer | Failure) => void
  ) => void
}

export interface Claim {
  readonly indexes: readonly NewKeys[]
  /** The claimed keys, each after the id of its index. */
  readonly names: ReadonlySet<string>
  isAnnounced: boolean
  retries: number
  /** What has last delayed the claim, for the message if it times out. */
  obstacle: string
  /** Why the event must not commit, once that is known. */
  failure?: Failure | undefined
}

const PAUSE_MS = { first: 1, longest: 100 }

export class Claims {
  readonly #init: ClaimsInit
  /** The announced keys. Each belongs to one claim, so the rivals within a group take turns. */
  readonly #announced = new Set<string>()
  /** The number of claims to each key, announced or not. */
  readonly #wanted = new CountMap<string>()
  readonly #undecided = new Map<Claim, { readonly decided: () => void; readonly cancel: Cancel }>()
  readonly #timers = new Deadlines<() => void>()

  constructor(init: ClaimsInit) {
    this.#init = init
  }

  get deadline(): Millis {
    return this.#timers.next()?.at ?? Number.POSITIVE_INFINITY
  }

  isAnnounced(id: string, key: string): boolean {
    return this.#announced.has(id + key)
  }

  /**
   * Begins a claim to the keys. `decided` is called in a later step. The event may then commit,
   * unless the claim has a `failure`. The caller must call `release` in either case.
   */
  make(indexes: readonly NewKeys[], decided: () => void): Claim {
    const names = new Set(namesOf(indexes))
    const claim: Claim = { indexes, names, isAnnounced: false, retries: 0, obstacle: SILENT }
    // A claim that finds others waiting does not announce itself yet. Otherwise new claims could
    // keep the lowest group from ever winning.
    if (!names.values().some((name) => this.#wanted.of(name) > 0)) this.#announce(claim)
    for (const name of names) this.#wanted.add(name, 1)
    // A claim is given up after half the request timeout, so that the client's node is still
    // waiting and learns of the failure.
    const cancel = this.#later(this.#init.options.requestTimeoutMs / 2, () =>
      this.#decide(claim, undecided(claim))
    )
    this.#undecided.set(claim, { decided, cancel })
    this.#ask(claim)
    return claim
  }

  release(claim: Claim): void {
    this.#withdraw(claim)
    for (const name of claim.names) this.#wanted.add(name, -1)
  }

  tick(): void {
    for (const task of this.#timers.due(this.#init.now())) task()
  }

  /** The term is over. */
  close(): void {
    for (const claim of this.#undecided.keys()) this.#decide(claim, undecided(claim))
  }

  #ask(claim: Claim): void {
    const { group, askAllGroups } = this.#init
    const answers: (IndexAnswer | Failure)[] = []
    for (const index of claim.indexes) {
      if (!this.#undecided.has(claim)) return
      askAllGroups({ op: 'rivals', id: index.id, keys: index.keys, group }, (answer) => {
        if (!this.#undecided.has(claim)) return
        const refusal = refusalIn(answer, index)
        if (refusal !== undefined) this.#decide(claim, refusal)
        else if (answers.push(answer) === claim.indexes.length) this.#judge(claim, answers)
      })
    }
  }

  /**
   * Decides, asks again or backs off, once all answers say that no instance has the keys.
   * `isAnnounced` has not changed since the question.
   */
  #judge(claim: Claim, answers: readonly (IndexAnswer | Failure)[]): void {
    const { group } = this.#init
    const obstacle = answers.map(obstacleIn).find((found) => found !== undefined)
    if (obstacle === undefined && claim.isAnnounced) return this.#decide(claim)
    if (obstacle === undefined && this.#announce(claim)) return this.#ask(claim)
    if (answers.some((answer) => 'all' in answer && (answer.rival ?? group) < group))
      this.#withdraw(claim)
    claim.obstacle = obstacle ?? CONTESTED
    this.#later(backoffMs(claim.retries, PAUSE_MS.first, PAUSE_MS.longest), () => this.#ask(claim))
    claim.retries++
  }

  /** Returns false if another claim of this group has announced one of the keys. */
  #announce(claim: Claim): boolean {
    if (!claim.names.isDisjointFrom(this.#announced)) return false
    for (const name of claim.names) this.#announced.add(name)
    claim.isAnnounced = true
    return true
  }

  #withdraw(claim: Claim): void {
    if (claim.isAnnounced) for (const name of claim.names) this.#announced.delete(name)
    claim.isAnnounced = false
  }

  #decide(claim: Claim, failure?: Failure): void {
    const waiting = this.#undecided.get(claim)
    this.#undecided.delete(claim)
    claim.failure = failure
    waiting?.cancel()
    waiting?.decided()
  }

  #later(ms: Millis, task: () => void): Cancel {
    this.#init.touched()
    return this.#timers.set(this.#init.now() + ms, 'claim', task)
  }
}

/**
 * Whether the claim includes all these keys. A deploy may add a unique index while an event waits.
 */
export function covers({ names }: Claim, indexes: readonly NewKeys[]): boolean {
  return namesOf(indexes).every((name) => names.has(name))
}

function namesOf(indexes: readonly NewKeys[]): string[] {
  return indexes.flatMap(({ id, keys }) => keys.map((key) => id + key))
}

/**
 * The failure with which an answer ends the claim, if any. The caller may be any visitor, so the
 * message names neither the other instance nor the key, which the method may have computed.
 */
function refusalIn(answer: IndexAnswer | Failure, { name, fields }: NewKeys): Failure | undefined {
  const details = { index: name }
  if ('code' in answer) {
    const message = `the index ${name} is unique, and on an open network checking that needs --allow-query '*' at every node. Nothing was changed`
    return answer.code === 'NOT_A_HOME' ? { code: answer.code, message, details } : undefined
  }
  const message = `another instance has the same ${fields.join(' and ')}, and the index ${name} is unique. Nothing was changed`
  return answer.count > 0 ? { code: 'UNIQUE_TAKEN', message, details } : undefined
}

const SILENT = 'a group of the ordered objects does not answer'
const CONTESTED = 'another call is trying to take the same key'

function obstacleIn(answer: IndexAnswer | Failure): string | undefined {
  if ('code' in answer) return answer.message
  if (answer.ready < answer.all) return 'the index is being built, as "halley class status" shows'
  return answer.rival === undefined ? undefined : CONTESTED
}

/**
 * The failure of a claim that ends without a decision. Its code is BUSY whatever the obstacle,
 * because clients, rooms and the outbox all retry that code.
 */
function undecided({ indexes, obstacle }: Claim): Failure {
  const names = indexes.map(({ name }) => name).join(', ')
  const message = `nothing was changed, because the unique key (${names}) could not be checked in time: ${obstacle}`
  return { code: 'BUSY', message }
}
