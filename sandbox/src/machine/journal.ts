// Records the log lines and the outgoing data of one run of a handler. (A workflow's journal is
// unrelated.) Both are kept outside the heap:
//
//   log lines   are needed when the handler fails, and after a trap the heap cannot be trusted;
//   copies      fix the data of a message, a reply or a call at the moment when the handler gives
//               it, and are not the handler's memory.
//
// In the heap, `[index]` stands for a copy (../guest/bootstrap/actions.js). The caller's thread
// puts the value in its place (../reply.ts).
import type { Limits } from '../limits.ts'
import { encodeItems } from '../values/encode.ts'
import { outline } from '../values/outline.ts'
import { SizeError } from '../values/value.ts'
import { invalidValue, valueFailure } from './failures.ts'
import { NO_BYTES } from './frame.ts'
import { copyOperands, FREE_COPY_STEPS } from './host-functions.ts'
import { AttemptEnded } from './instance.ts'
import type { Interpreter, Pointer } from './interpreter.ts'
import { checkedBytes, type Strictness } from './losses.ts'
import type { InvocationMeter } from './meter.ts'
import { InvocationFailure } from './outcome.ts'
import { refuseOversize } from './oversize.ts'
import { refuse } from './problems.ts'
import type { Rejections } from './rejections.ts'
import type { RowAccess } from './rows.ts'

/**
 * How many copies have their fixed cost refunded: enough for all actions. `comet.answer` may be
 * called more often.
 */
const FREE_COPIES = 128

/** The size limit of an event's actions (../reply.ts), at two bytes for each character. */
const ACTION_BYTES = 2_000_000

/** The names of the copies that go to callers (../guest/bootstrap/replies.js). */
const REPLIES = /^the (?:reply$|data of comet\.reply)/

export class Journal {
  /** Warnings about likely mistakes of the handler. They follow its log lines if it succeeds. */
  readonly warnings: string[] = []
  // Most handlers need none of these.
  lines: string[] | undefined
  rejections: Rejections | undefined
  rows: RowAccess | undefined
  #copies: { readonly actions: Uint8Array[]; readonly calls: Uint8Array[] } | undefined
  #count = 0

  /** The memory that the journal takes. */
  get bytes(): number {
    const { actions = [], calls = [] } = this.#copies ?? {}
    return [...actions, ...calls, ...(this.lines ?? [])].reduce(
      (sum, { length }) => sum + length,
      0
    )
  }

  /**
   * @param operands the bootstrap's three arguments: `[value]`, its name in errors, and whether it
   *   is the data of a call
   * @returns the index of the copy
   * @throws InvocationFailure if it is not a value, or if the copies are too large
   */
  copy(
    interpreter: Interpreter,
    meter: InvocationMeter,
    operands: Pointer,
    strictness: Strictness,
    limits: Limits
  ): number {
    const { meters, host } = interpreter.instance
    const name = interpreter.heap.textAt(operands + VALUE_BYTES)!
    const left = meters.steps.value
    const bytes = copyOperands(interpreter, operands)
    if (this.#count++ < FREE_COPIES)
      meter.refund(Math.min(left - meters.steps.value, FREE_COPY_STEPS))
    if (host.attempted && (bytes?.length ?? 0) > limits.stateBytes) throw new AttemptEnded()
    this.#copies ??= { actions: [], calls: [] }
    const copies = interpreter.heap.word(operands + 2 * VALUE_BYTES)
      ? this.#copies.calls
      : this.#copies.actions
    const used = copies.reduce((sum, { length }) => sum + length, bytes?.length ?? 0)
    const allowed = ACTION_BYTES + 8 * limits.stateBytes
    if (used > allowed)
      throw valueFailure(new SizeError('the data that the handler sends', allowed, allowed))
    const found = (bytes && outline(bytes)) ?? refuse(interpreter, meter, operands, bytes, [name])
    refuseOversize(found, [name], limits, interpreter.instance)
    const item = { name, isStored: false, isReply: REPLIES.test(name) }
    const checked = checkedBytes(interpreter, operands, found.bytes, [item], strictness)
    if (typeof checked === 'string') throw new InvocationFailure(invalidValue(checked))
    return copies.push(checked) - 1
  }

  /**
   * Removes the copies of the actions or of the calls, and returns them as a message. It is empty
   * if there are none. The copies are bytes, and those of the actions are followed by the warnings,
   * as text.
   */
  takeCopies(of: 'actions' | 'calls'): Uint8Array {
    const warnings = of === 'actions' ? this.warnings : []
    if ((this.#copies?.[of].length ?? 0) + warnings.length === 0) return NO_BYTES
    return encodeItems('a copy', [...(this.#copies?.[of].splice(0) ?? []), ...warnings])
  }
}

/** The size of a JavaScript value in the heap. */
const VALUE_BYTES = 8
