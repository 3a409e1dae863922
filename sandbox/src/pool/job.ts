// Types shared by the sandbox's worker pool and its threads: a job, which is one queued run of a
// handler, and the control messages.
import { NO_USAGE } from '../machine/failures.ts'
import type { ErrorCode, MachineReply, MachineRequest } from '../machine/outcome.ts'
import type { RowExchange } from '../rows.ts'
import type { RingEnds } from './ring.ts'
import type { AnswerEnds } from './row-channel.ts'

/** Identifies a worker thread. A replacement worker gets a new id. */
export type WorkerId = symbol

export interface Job {
  readonly request: MachineRequest
  /** The job's key in the queue. */
  readonly fairness: string
  /**
   * The worker that holds the suspended handler which this job resumes or drops. Undefined: any
   * worker can run the job.
   */
  readonly workerId: WorkerId | undefined
  /**
   * Called once, with the worker that ran the job. A frame in the reply is only valid during the
   * call.
   */
  readonly answer: (reply: MachineReply, workerId?: WorkerId) => void
}

/** Runs jobs: the pool's workers, or the caller's own thread. */
export interface Executor {
  /**
   * @param answer is called once; a frame in the reply is only valid during the call
   * @param workerId the only worker that can run the job: the one that suspended the handler
   */
  run(request: MachineRequest, fairness: string, answer: Job['answer'], workerId?: WorkerId): void
  /** Pending jobs fail with CLOSED. */
  close(): Promise<void>
}

/** The reply for a job that the pool itself fails, without a result from the interpreter. */
export function failed(code: ErrorCode, message: string): MachineReply {
  return { ok: false, error: { code, message }, usage: NO_USAGE }
}

export interface WorkerData {
  readonly isForLongRuns: boolean
  readonly jobs: RingEnds
  readonly replies: RingEnds
  readonly answers: AnswerEnds
}

/**
 * `ready`: the worker passed its self-check. `replies`: its ring buffer (ring.ts) has replies to
 * read. `RowExchange`: the running job reads rows.
 */
export type FromWorker = 'ready' | 'replies' | RowExchange
