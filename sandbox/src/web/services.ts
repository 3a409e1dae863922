// What the host's implementations of web globals get from the event that runs, and how they hand an
// error back to it.
import type { Value } from '../values/value.ts'
import type { Formatters } from './formatters.ts'

/**
 * A turn of a workflow runs all pending promise jobs with this seed and time (../machine/turns.ts).
 */
export interface Turn {
  readonly seed: string
  readonly time: number
  readonly rules: number
  /** The latest pause of the same entry of the journal, in this turn or an earlier one. */
  readonly pause: Pause | undefined
}

/**
 * Where a turn has paused: the state of `Math.random`, its draws of random bytes, and the steps of
 * its entry so far.
 */
export type Pause = { seed: string; random: bigint; draws: number; steps: number }

export interface Services {
  /** Charges steps, and traps if they run out. */
  spend(steps: number): void
  /** The event's seed. */
  seed(): string
  readonly formatters: Formatters
  /**
   * For a workflow: runs or continues a turn. Returns the steps left for further entries in this
   * event, or where the turn has paused.
   */
  takeTurn(turn: Turn): number | Pause | null
  /**
   * Whether the running code of a workflow is inside `comet.cleanup`. An argument changes that, and
   * the result is what it was before.
   */
  inCleanup(isCleanup: boolean | undefined): boolean
  /**
   * For a workflow: gives the next entry of its journal the whole of the limits. Returns false if
   * it has to wait for another event.
   */
  beginEntry(isReplay: boolean): boolean
  /**
   * For a workflow: the messages of the promises that were rejected since the last call, and that
   * nothing has handled.
   */
  takeRejections(): string[]
  /** In a turn: numbers the next draw of random bytes. Undefined outside a turn. */
  nextDraw(): number | undefined
}

/** Steps for the exception of an invalid input, whose stack the host records. */
export const FAILURE_STEPS = 5_000

/**
 * The further steps for an Ed25519 signature that involves a point of small order. It has to be
 * checked in JavaScript, which takes 1.5 ms.
 */
export const SMALL_ORDER_STEPS = 500_000

/**
 * Returns the result of `compute`. If that throws, returns `{ error, message, isOfLibrary }`, from
 * which the guest code creates the error and throws it.
 */
export function settled(compute: () => Value, { spend }: Services): Value {
  try {
    return compute()
  } catch (thrown) {
    // A trap means that the steps have run out. It ends the handler.
    if (thrown instanceof WebAssembly.RuntimeError) throw thrown
    spend(FAILURE_STEPS)
    const { name, message, code } = thrown as Error & { code?: unknown }
    return {
      error: name === 'Error' ? 'OperationError' : name,
      message: message.slice(0, 256).toWellFormed(),
      // Whether Node.js or OpenSSL has thrown the error. Their errors have a text as `code`, and do
      // not have the classes that the web's standards require.
      isOfLibrary: typeof code === 'string'
    }
  }
}
