// The watched query functions of one class at one node. Work is shared twice, so that it does not
// grow with the number of watchers:
//
// 1. Watchers with the same function and arguments share one watch. Its runs are not told who the
//    watchers are. If the function asks for the user, the claims or the address, the watch is split
//    into one watch for each value of these. So no watcher gets a result that was computed from the
//    identity of another.
// 2. Watches run in rounds, and equal queries of a round go to the groups once. All runs of a round
//    see the same time, so that queries which depend on it stay equal.
//
// A watch is due when an index that it has read may have changed. It first repeats its queries, and
// runs the function only if an answer differs. It also runs when an instance that it has read gives
// another result. A function that reads the clock, or has failed, runs at intervals too.

import { defined, type Millis } from '@halley/basics'
import type { Caller, SeenRead } from '@halley/model'
import { FollowedReads, type InstanceReads } from '../calls/reads.ts'
import type { Indexes } from '../classes/indexes.ts'
import type { ClassParts } from '../classes/parts.ts'
import {
  type Answer,
  ask,
  type FunctionCall,
  keyOf,
  PERSONAL,
  type Personal,
  type Question,
  type Result,
  type Surroundings
} from './run.ts'

/** The time between two rounds. */
const ROUND_MS = 250
/** The interval for a function whose result may change although no index does. */
const REPEAT_MS = 1_000

/**
 * The interval for a function that has thrown. It may have read the clock, but usually it refuses a
 * caller for good, and each run is logged.
 */
const REFUSED_MS = 10_000

/**
 * Query functions that run at once in one round. A function that waits for its queries takes room
 * in the sandbox.
 */
const PARALLEL_RUNS = 32

/** What a run gets from its call or its watch. The functions that it reads get the same. */
export interface RunHost extends Pick<Surroundings, 'answer' | 'charge'> {
  /**
   * The time of the run. It is read only after the catalog, because a node that has just started
   * has by then compared its clock with a peer's.
   */
  readonly time: () => Millis
  /** Is told each read of an instance. */
  onRead?(read: SeenRead): void
}

export interface WatchesInit extends Pick<ClassParts, 'steady' | 'wall' | 'sleep' | 'stopping'> {
  readonly indexes: Indexes
  readonly reads: InstanceReads
  run(call: FunctionCall, host: RunHost): Promise<Result>
}

export interface Watcher {
  /** The call with the whole caller, nothing withheld. */
  readonly call: Omit<FunctionCall, 'hidden'>
  show(result: Exclude<Result, { needs: unknown }>): void
  /** Ends the watch with an unexpected error. */
  fail(error: unknown): void
  charge(ms: number): void
}

interface Watch {
  readonly id: string
  readonly call: FunctionCall
  readonly watchers: Set<Watcher>
  /**
   * New watchers wait for a run that begins after they came, because a result must show every
   * change that was answered before.
   */
  readonly newcomers: Set<Watcher>
  /** The last result, and the queries that it depends on. */
  result: Result | undefined
  asked: readonly Asked[]
  readonly followed: FollowedReads
  /**
   * When the function has to run, whatever its queries answer: 0 for at once, Infinity for only if
   * an answer changes.
   */
  runAt: Millis
  isRunning: boolean
}

interface Asked {
  readonly question: Question
  readonly answer: Promise<Answer>
  /** The count of the index's changes when it was sent. */
  readonly changes: number
}

interface Round {
  readonly time: () => Millis
  readonly asked: Map<string, Asked>
}

export class Watches {
  readonly #init: WatchesInit
  readonly #watches = new Map<string, Watch>()
  readonly #watchOf = new Map<Watcher, Watch>()
  readonly #indexes = new Map<string, { changes: number; readonly stop: () => void }>()
  #hasRounds = false

  constructor(init: WatchesInit) {
    this.#init = init
  }

  add(watcher: Watcher): void {
    this.#join(watcher, PERSONAL)
    void this.#runRounds()
  }

  remove(watcher: Watcher): void {
    this.#leave(watcher)
    if (this.#watches.size > 0) return
    for (const { stop } of this.#indexes.values()) stop()
    this.#indexes.clear()
  }

  /** The class has other code now, or is gone. */
  invalidate(): void {
    for (const watch of this.#watches.values()) watch.runAt = 0
    void this.#runRounds()
  }

  #join(watcher: Watcher, hidden: readonly Personal[]): Watch {
    const caller = withheld(watcher.call.caller, hidden)
    const bytes = [watcher.call.payload, caller.login?.claims].map(
      (one) => one && Buffer.from(one).toString('base64')
    )
    const id = JSON.stringify([hidden, caller.user, caller.address, ...bytes])
    const rerun = (): void => {
      watch.runAt = 0
      void this.#runRounds()
    }
    const watch: Watch = this.#watches.getOrInsertComputed(id, () => ({
      ...{
        id,
        call: { ...watcher.call, caller, hidden },
        watchers: new Set(),
        newcomers: new Set()
      },
      ...{ result: undefined, asked: [], runAt: 0, isRunning: false },
      followed: new FollowedReads(this.#init.reads, rerun)
    }))
    this.#watchOf.set(watcher, watch)
    watch.newcomers.add(watcher)
    return watch
  }

  #leave(watcher: Watcher): void {
    const watch = this.#watchOf.get(watcher)
    this.#watchOf.delete(watcher)
    watch?.watchers.delete(watcher)
    watch?.newcomers.delete(watcher)
    if (watch === undefined || watch.watchers.size + watch.newcomers.size > 0) return
    this.#watches.delete(watch.id)
    watch.followed.stop()
  }

  async #runRounds(): Promise<void> {
    const { sleep, steady, wall, stopping } = this.#init
    if (this.#hasRounds) return
    this.#hasRounds = true
    // Watchers that come together share the first round.
    for (await sleep(0); !stopping.aborted; await sleep(ROUND_MS)) {
      const idle = [...this.#watches.values()].filter(({ isRunning }) => !isRunning)
      const due = idle.filter(
        (watch) => watch.newcomers.size > 0 || watch.runAt <= steady() || this.#isStale(watch)
      )
      // The rounds stop when no watch is due or has a time to run. A change, a new watcher and the
      // end of a run each start them again.
      if (due.length === 0 && idle.every(({ runAt }) => runAt === Infinity)) break
      this.#start(due, { time: once(wall), asked: new Map() })
    }
    this.#hasRounds = false
  }

  #isStale({ asked }: Watch): boolean {
    return asked.some(
      ({ question, changes }) => this.#indexes.get(indexOf(question))?.changes !== changes
    )
  }

  /**
   * Renews the watches with up to PARALLEL_RUNS workers, which share one iterator. So a slow watch
   * delays neither the next round nor, usually, the others.
   */
  #start(due: readonly Watch[], round: Round): void {
    for (const watch of due) {
      watch.isRunning = true
      for (const watcher of watch.newcomers) watch.watchers.add(watcher)
      watch.newcomers.clear()
    }
    const queue = due.values()
    const work = async (): Promise<void> => {
      for (const watch of queue) {
        try {
          if (watch.watchers.size > 0) this.#publish(watch, await this.#renew(watch, round), round)
        } catch (error) {
          for (const watcher of watch.watchers) watcher.fail(error)
        }
        watch.isRunning = false
        void this.#runRounds()
      }
    }
    for (const _ of due.slice(0, PARALLEL_RUNS)) void work()
  }

  async #renew(watch: Watch, round: Round): Promise<Result> {
    const { run, steady } = this.#init
    // The watchers take turns to pay.
    const [payer] = watch.watchers as unknown as [Watcher]
    watch.watchers.delete(payer)
    watch.watchers.add(payer)
    const askAgain = ({ question }: Asked) => this.#ask(question, round, payer)
    // The last result is reused if its queries give the same answers. But a function that has read
    // instances always runs, since a newcomer must not get a result whose reads have just changed.
    if (watch.result !== undefined && watch.runAt === Infinity && watch.followed.size === 0) {
      const [before, again] = [watch.asked, watch.asked.map(askAgain)]
      const areSame = await Promise.all(
        again.map(async ({ answer }, at) => isSame(await answer, await before[at]?.answer))
      )
      watch.asked = again
      if (areSame.every(Boolean)) return watch.result
    }
    const asked: Asked[] = []
    const reads: SeenRead[] = []
    watch.runAt = Infinity
    const result = await run(watch.call, {
      time: round.time,
      charge: payer.charge,
      onRead: (read) => reads.push(read),
      answer: (question) => {
        const one = this.#ask(question, round, payer)
        asked.push(one)
        return one.answer
      }
    })
    const { address } = payer.call.caller
    watch.followed.update(reads, { object: keyOf(watch.call.className), ...defined({ address }) })
    watch.asked = asked
    watch.result = result
    watch.runAt = Math.min(watch.runAt, steady() + repeatMs(result))
    return result
  }

  #ask(question: Question, round: Round, payer: Watcher): Asked {
    return round.asked.getOrInsertComputed(question.id, () => ({
      question,
      changes: this.#changesOf(question),
      answer: ask(this.#init.indexes, question).then((answer) => {
        payer.charge(answer.ms)
        return answer
      })
    }))
  }

  /**
   * How often the index has changed while it was followed. Following begins here, before the first
   * query of it is sent.
   */
  #changesOf(question: Question): number {
    const { className, index } = question
    // A run may outlive the last watcher.
    if (this.#watches.size === 0) return -1
    const followed = this.#indexes.getOrInsertComputed(indexOf(question), () => ({
      changes: 0,
      stop: this.#init.indexes.api.watchIndex(className, index, () => {
        followed.changes++
        void this.#runRounds()
      })
    }))
    return followed.changes
  }

  /**
   * Shows the result. If the function has asked for something personal instead, the watch is split
   * (see the header).
   */
  #publish(watch: Watch, result: Result, round: Round): void {
    if (!('needs' in result)) {
      for (const watcher of watch.watchers) watcher.show(result)
      return
    }
    const hidden = watch.call.hidden.filter((one) => !result.needs.includes(one))
    const joined = new Set<Watch>()
    for (const watcher of [...watch.watchers]) {
      this.#leave(watcher)
      joined.add(this.#join(watcher, hidden))
    }
    // These watchers came before the round began, so new watches can use its answers. An existing
    // watch may have later watchers, so it waits.
    const fresh = [...joined].filter(({ result, isRunning }) => result === undefined && !isRunning)
    this.#start(fresh, round)
  }
}

/** A clock that stays at its first reading. */
export function once(clock: () => Millis): () => Millis {
  let time: Millis | undefined
  return () => {
    time ??= clock()
    return time
  }
}

/**
 * Names an index. It includes the class, because a function also depends on the indexes of the
 * other classes' functions that it reads.
 */
function indexOf({ className, index }: Question): string {
  return `${className}/${index}`
}

function repeatMs(result: Result): Millis {
  if ('value' in result) return result.isFleeting ? REPEAT_MS : Infinity
  return 'error' in result && result.error.details.method !== undefined ? REFUSED_MS : REPEAT_MS
}

function withheld({ id, user, login, address }: Caller, hidden: readonly Personal[]): Caller {
  const claims = hidden.includes('claims') ? undefined : login?.claims
  return {
    id,
    ...(user !== undefined && !hidden.includes('user') && { user }),
    ...(address !== undefined && !hidden.includes('address') && { address }),
    // Only the claims of a login reach the sandbox.
    ...(claims !== undefined && { login: { user: '', claims } })
  }
}

function isSame(a: Answer, b: Answer | undefined): boolean {
  return 'value' in a && b !== undefined && 'value' in b && Buffer.compare(a.value, b.value) === 0
}
