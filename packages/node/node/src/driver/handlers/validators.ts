// Runs the validators of owned keys: the owner's `onValidate`, which accepts or refuses each entry
// (packages/dht/replication/src/owned). They are scheduled so that slow validators delay only each
// other.
//
// Slow runs cannot be recognised in advance: anyone can create owners and validators, and many
// people may share an address. So each run is first tried within small limits, which usual
// validators never reach. A "question" is the cores' request to validate one entry:
//
//   question ──► quick queue ──► trial ──► verdict
//                                  └──► over its limits ──► slow queue
//                                       ──► run with the full limits ──► verdict
//
// Slow runs take place one at a time, and get a quarter of the time while there are quick ones.
// Each queue is round-robin on three levels: over senders, over a sender's owners, and over an
// owner's keys. A full queue drops a question of the sender that has the most.
import { setImmediate } from 'node:timers/promises'
import {
  boxedFromJson,
  codeLimits,
  ModelError,
  NOT_THE_HANDLERS_FAULT,
  OBJECT_LIMITS,
  ownerOf,
  parseJsonText,
  type SignedEntry,
  sandboxLimits,
  signedKey,
  VALIDATOR_FAILED,
  type Value
} from '@halley/model'
import type { Sandbox } from '@halley/sandbox'
import type { Effect, Input, Verdict } from '../../cores/index.ts'

type Question = Extract<Effect, { readonly type: 'owned.validate' }>

interface Job {
  readonly question: Question
  answer(verdict: Verdict): void
  fail(error: unknown): void
}

/** A trial may take about a millisecond. The full limits allow thirty. */
const TRIAL_LIMITS = { steps: 50_000, loadSteps: 200_000 }

/** The sandbox's limits do not cover decoding the input, so a longer body gets no trial. */
const TRIAL_BODY_LENGTH = 8_192

/**
 * Trials that are in the sandbox at once. Several hide the round trip to a worker, but the next
 * sender has to wait for all of them.
 */
const TRIALS = 4

/** After a slow run, trials have priority for this many times as long. */
const QUICK_WEIGHT = 3

/**
 * The capacity of each queue. A question holds a record or two, and often one of the node's 256
 * requests in flight. Slow ones must leave most of those free.
 */
const WAITING = { quick: 256, slow: 64 }

export class Validators {
  readonly #sandbox: Pick<Sandbox, 'invoke'>
  readonly #now: () => number
  readonly #quick = new NestedQueue<Job>()
  readonly #slow = new NestedQueue<Job>()
  #trials = 0
  #isSlowRunning = false
  #quickFirstUntil = 0

  /** @param now the monotonic clock */
  constructor(sandbox: Pick<Sandbox, 'invoke'>, now: () => number) {
    this.#sandbox = sandbox
    this.#now = now
  }

  /** Answers `owned.validate`. */
  validate(question: Question): Promise<Input> {
    return new Promise((resolve, fail) => {
      const answer = (verdict: Verdict): void =>
        resolve({ type: 'owned.validated', id: question.id, verdict })
      const isLong = question.entry.body.length > TRIAL_BODY_LENGTH
      this.#enqueue(isLong ? this.#slow : this.#quick, { question, answer, fail })
      this.#dispatch()
    })
  }

  #enqueue(queue: NestedQueue<Job>, job: Job): void {
    const { from = '', key } = job.question
    queue.push([from, ownerOf(signedKey(key)) as string, key], job)
    const allowed = queue === this.#slow ? WAITING.slow : WAITING.quick
    if (queue.size > allowed) queue.shed()?.answer({ fault: 'too many entries wait' })
  }

  #dispatch(): void {
    while (this.#trials < TRIALS && this.#quick.size > 0) {
      const job = this.#quick.shift() as Job
      this.#try(job).catch(job.fail)
    }
    if (this.#isSlowRunning || (this.#trials > 0 && this.#now() < this.#quickFirstUntil)) return
    const job = this.#slow.shift()
    if (job !== undefined) this.#runSlow(job).catch(job.fail)
  }

  async #try(job: Job): Promise<void> {
    this.#trials++
    try {
      const verdict = await verdictOf(this.#sandbox, job.question, true)
      if (verdict === undefined) this.#enqueue(this.#slow, job)
      else job.answer(verdict)
      // The cores ask about a record's entries one after the other, so the next question is about
      // to come. Without this wait, a slow run would slip in before each.
      if (this.#slow.size > 0) await setImmediate()
    } finally {
      this.#trials--
      this.#dispatch()
    }
  }

  async #runSlow(job: Job): Promise<void> {
    this.#isSlowRunning = true
    const began = this.#now()
    try {
      job.answer((await verdictOf(this.#sandbox, job.question, false)) as Verdict)
    } finally {
      this.#isSlowRunning = false
      this.#quickFirstUntil = this.#now() + QUICK_WEIGHT * (this.#now() - began)
      this.#dispatch()
    }
  }
}

/**
 * Runs the validator. Every node has to reach the same verdict, so the validator learns nothing
 * about this node, and the operator's limits do not apply.
 * @returns undefined if a trial has reached a limit
 */
async function verdictOf(
  sandbox: Pick<Sandbox, 'invoke'>,
  { key, source, entry }: Question,
  isTrial: boolean
): Promise<Verdict | undefined> {
  let incoming: Value
  try {
    incoming = shownEntry(entry)
  } catch (error) {
    if (error instanceof ModelError) return { refusal: error.message }
    throw error
  }
  const outcome = await sandbox.invoke({
    code: source,
    event: { type: 'validate', incoming, time: 0, seed: '' },
    limits: {
      ...sandboxLimits(OBJECT_LIMITS),
      ...codeLimits(source),
      ...(isTrial && TRIAL_LIMITS)
    },
    key: signedKey(key),
    // Anyone can create keys, so all validators together get only the sandbox time of two objects.
    fairness: isTrial ? 'quick validators' : 'slow validators'
  })
  if (isTrial && !outcome.ok && outcome.error.code === 'STEPS_EXCEEDED') return undefined
  // An entry of the kind `rules` brings the validator itself. It is valid if that code loads.
  if (entry.kind === 'rules')
    return !outcome.ok && outcome.error.code === 'CODE_INVALID'
      ? { refusal: outcome.error.message }
      : {}
  if (outcome.ok) return outcome.reply === true ? {} : { refusal: 'onValidate did not return true' }
  const { code, message } = outcome.error
  const isFault = NOT_THE_HANDLERS_FAULT.has(code) || code === 'WALL_CLOCK_EXCEEDED'
  return isFault ? { fault: message } : { refusal: VALIDATOR_FAILED + message }
}

/** The entry as `onValidate` gets it. */
function shownEntry({ author, name, seq, kind, body }: SignedEntry): Value {
  if (kind === 'value')
    return { author, name, seq, value: boxedFromJson(parseJsonText(body, 'the value')) }
  return kind === 'deleted'
    ? { author, name, seq, deleted: true }
    : { author, name, seq, encrypted: body }
}

/**
 * A queue that is round-robin at each level of its items' paths, so many names on one level gain no
 * turns on the level above.
 */
class NestedQueue<T> {
  size = 0
  /** In the order of their turns. */
  readonly #branches = new Map<string, NestedQueue<T>>()
  readonly #items: T[] = []

  /** @param path has the same length for all items */
  push([name, ...rest]: readonly string[], item: T): void {
    this.size++
    if (name === undefined) return void this.#items.push(item)
    this.#branches.getOrInsertComputed(name, () => new NestedQueue<T>()).push(rest, item)
  }

  shift(): T | undefined {
    if (this.size === 0) return undefined
    this.size--
    const [first] = this.#branches
    if (first === undefined) return this.#items.shift()
    const [name, branch] = first
    this.#branches.delete(name)
    if (branch.size > 1) this.#branches.set(name, branch)
    return branch.shift()
  }

  /** Removes the latest item of the longest branch. */
  shed(): T | undefined {
    if (this.size === 0) return undefined
    this.size--
    if (this.#branches.size === 0) return this.#items.pop()
    const [name, branch] = [...this.#branches].reduce((a, b) => (b[1].size > a[1].size ? b : a))
    if (branch.size === 1) this.#branches.delete(name)
    return branch.shed()
  }
}
