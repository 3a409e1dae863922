// What a run of a workflow stores: its state, and the entries of its journal. Runs outlive
// upgrades, so a field keeps its name and its meaning for ever, and a new field must be optional.
// Times are milliseconds since 1970.
// An entry is one input of the run. The heap is the interpreter's memory, with the suspended
// function. Cleanup is code that may begin steps after a cancellation.

/** The state of a run's instance. */
export interface Run {
  /** `running` while a call or a request is in flight, or work is left for the next event. */
  state: 'running' | 'waiting' | 'completed' | 'failed' | 'cancelled'
  /** Who has started the run. */
  caller: Starter
  /**
   * If another run has started this one: that run's round at the time, which is the index of its
   * latest start entry. Absent under revision 1.
   */
  callerRound?: number
  /** The version of the code. The node writes it (packages/dht/objects/src/classes/runs.ts). */
  version?: number
  /**
   * The revision of the rules that the journal follows (sandbox/src/rules.ts).
   * The node loads the code under it. Absent while the run is restarting, and otherwise 1 if
   * absent.
   */
  rules?: number
  startedAt: number
  /** The time of the latest entry, or of the end. It never falls while the run continues. */
  updatedAt?: number
  /** When the latest restart has taken effect, or will at the latest. */
  restartedAt?: number
  /** Set if, and only if, the run is completed, failed or cancelled. */
  endedAt?: number

  /** The latest argument of `comet.progress`. */
  progress?: unknown
  /** The result of a completed run. */
  result?: unknown
  /** The error of a failed or cancelled run. */
  error?: CodedFailure & Place
  /** The message of the cancellation, from the moment when it is requested. */
  cancellation?: string
  /** When it was requested. A stored run may lack it. */
  cancelledAt?: number
  /**
   * The value of `sent` at that time. A run that an earlier release has cancelled may lack it, and
   * has then recorded no input after its end.
   */
  sentAtCancellation?: number
  /** The cancellation still waits for the steps that were in flight. */
  isSettling?: true
  /**
   * While the run is replayed without its listeners (listeners.js): the index of the cancellation,
   * and the digest of the result.
   */
  mutedReplay?: { index: number; digest: string }
  /**
   * When the steps that were in flight at the cancellation had ended, or when the cleanup was
   * resumed.
   */
  cleanupAt?: number
  /**
   * Why a cleanup has not finished, once the run has ended. If a failed run is cancelled, this is
   * the run's error. If there is neither, or the run has not ended, it may have the value of
   * `earlierCleanupError` (inheritance.js).
   */
  cleanupError?: CodedFailure & Place
  /**
   * The first failure of a cleanup whose journal is gone, so that no resume can repair it. That is
   * a failure of this run before a restart, or else one of an expired run with this id.
   */
  earlierCleanupError?: CodedFailure
  /**
   * The expired run's failure moves here when a failure of this run replaces it in
   * `earlierCleanupError`.
   */
  inheritedCleanupError?: CodedFailure
  /**
   * The first failure of a cleanup, whether before or after a restart. It is removed when the run
   * ends.
   */
  firstCleanupError?: CodedFailure
  /**
   * The latest step of a declared cleanup whose outcome the function has seen, unless a cleanup has
   * failed.
   */
  cleanupStep?: number
  /** A cleanup runs, waits to begin, or is being resumed. */
  isInCleanup?: true
  /** A cleanup has failed before the latest entry that the function has seen. */
  hasFailedEarlier?: true
  /** Equals `endedAt` if the retention is over, and the run stays only for its `cleanupError`. */
  expiredEnd?: number
  /** The first few steps that the cancellation has kept from beginning. */
  refused?: Pick<Step, 'kind' | 'name'>[]
  /**
   * The first few requests that have ended without a response since the cancellation, or in doubt
   * at any time.
   */
  unanswered?: Pick<Step, 'kind' | 'name'>[]
  /**
   * The first few requests that wait for a response. They are stored because a forced cancellation
   * runs no code, and still has to list them in `unanswered`.
   */
  inFlight?: Pick<Step, 'kind' | 'name'>[]
  /** The first few steps for which a waiting run waits. */
  waitsFor?: Pick<Step, 'kind' | 'name' | 'until'>[]
  /** The runs that wait for the result: the key of each, its step, and its `startedAt`. */
  subscribers?: [key: string, step: unknown, origin: unknown][]

  /** The index of the next entry. Indexes continue across restarts. */
  entries: number
  /** The index of the latest start. */
  first: number
  /** The function has seen the entries below this index, and their steps are recorded. */
  done: number
  /** The entries below this index are deleted. It follows `first` after a restart. */
  removed: number
  /** The size of the entries from `first` on. */
  bytes: number
  /** The signals that the function has not received yet. */
  signals: { count: number; bytes: number }

  /** The number of the latest step that has begun. */
  steps: number
  /** The steps up to this number have been handed to the outbox. */
  sent: number
  /** The step that an operator wants sent again, or those of a cleanup. */
  retry?: number | number[]

  /** The time to which the instance's only timer is set. */
  wakeAt?: number
  /** When the function's earliest sleep or timeout ends. */
  due?: number
  /**
   * After an outage or a retry, the function's timers do not fire before this time, so that delayed
   * outcomes and signals come first.
   */
  graceUntil?: number
  /**
   * After a second cancellation: the earliest time at which the run ends, even if its cleanup has
   * not.
   */
  abandonAt?: number
  /** When a waiting run drops its heap. */
  warmUntil?: number
  /** The next event continues a replay, or sends more steps, without waiting for an input. */
  isBehind?: true
  /** The node gives the next event the latest code. */
  isRestarting?: true

  /**
   * Why this event's first attempt failed. The node adds it
   * (packages/ordered/classes/src/workflows/events.ts), and it is never stored.
   */
  stopped?: CodedFailure & Place & { isThrown: boolean }
}

/** The state of an instance whose run has not started. */
export type NoRun = { [Field in keyof Run]?: undefined }

export type Starter = Pick<Caller, 'user' | 'claims' | 'object' | 'address'>

/** Where an error was thrown, in the author's files. */
interface Place {
  file?: string
  line?: number
  column?: number
  /** If the error has come from a call: where the called method has failed. */
  thrownAt?: unknown
}

/** What can happen to a run. */
export type Input = Start | OutcomeOfStep | Signal | Cancel | Timer

/**
 * An input in the journal. `at` is the function's clock while it sees the entry, and `bytes` is the
 * entry's size.
 */
export type Entry<Kind extends Input = Input> = Kind & { index: number; at: number; bytes: number }

/** The parts of an input that may be large, and then have rows of their own (journal.js). */
interface Content {
  value?: unknown
  body?: Uint8Array
}

export interface Start extends Content, Arguments {
  type: 'start'
  value: unknown[]
  caller: Starter
  /** The secret from which the run's random numbers and idempotency keys derive. */
  seed: string
  /** The run's `startedAt`, which tells it from an earlier run with the same key. */
  origin: number
  /** The number of the last step before a restart. */
  lastStep: number
  /** The run's `rules`, for a replay without the run. */
  rules?: number
}

/** Arrays cannot hold undefined, so `value` has null at the indexes in `absent`. */
export interface Arguments {
  value: unknown[]
  absent?: number[]
}

/** The value of a call, or a part of a response: its head in `value`, and its bytes in `body`. */
export interface Outcome extends Content {
  error?: CodedFailure
  /** Where the called method has failed. */
  thrownAt?: unknown
  /**
   * The node has repeated the request, and this outcome does not tell whether an earlier attempt
   * has taken effect.
   */
  isInDoubt?: true
  /** Further parts follow. */
  more?: boolean
}

export interface OutcomeOfStep extends Outcome {
  type: 'outcome'
  /** 0 if a resume has taken the step out of the journal. */
  step: number
  /** An operator has discarded this outcome, and the step was sent again. */
  isRetried?: true
}

export interface Signal extends Content {
  type: 'signal'
  name: string
  caller: Starter
}

export interface Cancel extends Content {
  type: 'cancel'
  /** The listeners of `comet.signal` have made no difference, so a replay leaves them out. */
  isMuted?: true
  /** The run's `sent` at that time. A stored entry may lack it. */
  sent?: number
  /** The message. */
  value: string
  caller: Starter
}

/** Time has passed. */
interface Timer extends Content {
  type: 'timer'
}

/** What the function did when it saw an entry. A replay must do the same. */
export interface Effects {
  began: Step[]
  /** The numbers of the steps that have ended without an entry of their own. */
  ended: number[]
  /** The function has returned, thrown or restarted. */
  isEnd?: true
}

export interface Step {
  /** The step's number, from 1. */
  step: number
  kind: 'call' | 'query' | 'workflow' | 'fetch' | 'sleep' | 'receive'
  name: string
  /** When a sleep or a timeout ends. */
  until?: number
  /** A hash of the kind, the name and the content. */
  digest: string
}
