// Encodes the results of handler runs into a worker's ring buffer (ring.ts), and decodes them in the caller's thread. There is one reply
// for each job, in the order of the jobs. The counterpart of jobs.ts.
import type { Decision, InvocationError, MachineReply } from '../machine/outcome.ts'
import type { RowExchange } from '../rows.ts'
import { INLINE_BYTES, type RingEnds, RingReader, RingWriter } from './ring.ts'

const REPLY = {
  verdict: 0,
  changes: 1,
  instructions: 2,
  steps: 3,
  memory: 4,
  microseconds: 5,
  frameBytes: 6,
  parcel: 7,
  extra: 8,
  loading: 9
} as const

/** A reply's verdict: a decision's index in DECISIONS, or one of these. */
const FAILED = -1
const NOT_RUN = -2

const DECISIONS: readonly (Decision | 'wait')[] = ['accept', 'keep', 'refuse', 'wait']

/** Flags of a reply: what changed, and whether the run is repeatable. */
const CHANGED = { state: 1, local: 2, repeatable: 4 } as const

/** No frame: no handler ran and nothing changed. */
const NO_FRAME = -1

interface ReplyParcel {
  readonly error: InvocationError | undefined
  readonly handlers: readonly string[] | undefined
  /** A frame that is too large for the ring. */
  readonly frame: Uint8Array | undefined
  readonly rows?: RowExchange | undefined
}

export class ReplySender {
  readonly #ring: RingWriter<ReplyParcel>

  constructor(ends: RingEnds) {
    this.#ring = new RingWriter(ends)
  }

  /** @param withHandlers whether to include the code's handler names, which the caller's thread does not have yet */
  send(reply: MachineReply, withHandlers: boolean): void {
    const { at, numbers } = this.#ring
    const { instructions, steps, memory, microseconds, extra = 0, loading = 0 } = reply.usage
    numbers[at + REPLY.instructions] = instructions
    numbers[at + REPLY.steps] = steps
    numbers[at + REPLY.memory] = memory
    numbers[at + REPLY.microseconds] = microseconds
    numbers[at + REPLY.extra] = extra
    numbers[at + REPLY.loading] = loading
    if (reply.ok) this.#outcome(reply, withHandlers)
    else {
      this.#ring.post({ error: reply.error, handlers: undefined, frame: undefined })
      this.#head(FAILED, 0, NO_FRAME, true)
    }
    this.#ring.publish()
  }

  /** Returns a job without running it. */
  notRun(): void {
    this.#head(NOT_RUN, 0, NO_FRAME, false)
    this.#ring.publish()
  }

  /** Whether the caller's thread must be notified of new replies. */
  needsNotify(): boolean {
    return this.#ring.needsNotify()
  }

  #outcome(reply: MachineReply & { ok: true }, withHandlers: boolean): void {
    const { decision, frame, stateChanged, localChanged, repeatable, handlers, rows } = reply
    const inline = frame === undefined || frame.length <= INLINE_BYTES
    const parcel = withHandlers || !inline || rows !== undefined
    if (parcel)
      this.#ring.post({
        error: undefined,
        handlers: withHandlers ? handlers : undefined,
        frame: inline ? undefined : frame,
        rows
      })
    const changes =
      (stateChanged ? CHANGED.state : 0) |
      (localChanged ? CHANGED.local : 0) |
      (repeatable ? CHANGED.repeatable : 0)
    this.#head(DECISIONS.indexOf(decision), changes, frame?.length ?? NO_FRAME, parcel)
    if (inline && frame !== undefined) this.#ring.bytes.set(frame, this.#ring.bytesAt)
  }

  #head(verdict: number, changes: number, frameBytes: number, parcel: boolean): void {
    const { at, numbers } = this.#ring
    numbers[at + REPLY.verdict] = verdict
    numbers[at + REPLY.changes] = changes
    numbers[at + REPLY.frameBytes] = frameBytes
    numbers[at + REPLY.parcel] = parcel ? 1 : 0
  }
}

export class ReplyReceiver {
  readonly #ring: RingReader<ReplyParcel>

  constructor(ends: RingEnds) {
    this.#ring = new RingReader(ends)
  }

  get ready(): boolean {
    return this.#ring.ready
  }

  /** Re-arms the notification, so that the next reply triggers another. */
  rearm(): void {
    this.#ring.rearm()
  }

  /**
   * Reads the next reply, which must be there; undefined for a job that was handed back. Its frame is only valid until `done`.
   *
   * @param code the job's code; its handler names are stored there when the reply includes them
   */
  read(code: { handlers: readonly string[] }): MachineReply | undefined {
    const ring = this.#ring
    const { at, bytesAt, numbers } = ring
    const verdict = numbers[at + REPLY.verdict]!
    if (verdict === NOT_RUN) return undefined
    const parcel = numbers[at + REPLY.parcel] === 0 ? undefined : ring.parcel()
    if (parcel?.handlers !== undefined) code.handlers = parcel.handlers
    const extra = numbers[at + REPLY.extra]!
    const loading = numbers[at + REPLY.loading]!
    const usage = {
      instructions: numbers[at + REPLY.instructions]!,
      steps: numbers[at + REPLY.steps]!,
      memory: numbers[at + REPLY.memory]!,
      microseconds: numbers[at + REPLY.microseconds]!,
      ...(extra === 0 ? {} : { extra }),
      ...(loading === 0 ? {} : { loading })
    }
    if (verdict === FAILED) return { ok: false, error: parcel!.error!, usage }
    const changes = numbers[at + REPLY.changes]!
    const length = numbers[at + REPLY.frameBytes]!
    const inline = length === NO_FRAME ? undefined : ring.bytes.subarray(bytesAt, bytesAt + length)
    return {
      ok: true,
      decision: DECISIONS[verdict]!,
      frame: parcel?.frame ?? inline,
      stateChanged: (changes & CHANGED.state) !== 0,
      localChanged: (changes & CHANGED.local) !== 0,
      repeatable: (changes & CHANGED.repeatable) !== 0,
      ...(parcel?.rows && { rows: parcel.rows }),
      handlers: code.handlers,
      usage
    }
  }

  done(): void {
    this.#ring.advance()
  }
}
