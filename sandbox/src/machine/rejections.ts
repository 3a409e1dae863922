// Tracks the rejected promises of one run of a class's handler that nothing has handled so far,
// through QuickJS's rejection tracker. If one is left when the handler ends, the event fails with
// its reason. Otherwise an error behind a forgotten `await` would commit half of the work.
//
// Two cases are only warnings: the failure of a host call that the handler did not await, unless
// the call is a read, and any rejection in a class that is not strict. A workflow collects its
// rejections after each input, and only logs them.
import { spend } from './host-functions.ts'
import { type Interpreter, type Pointer, release } from './interpreter.ts'
import { PROPERTY_STEPS } from './losses.ts'
import { position } from './running.ts'

/** How many rejections a workflow logs for one input. */
const TAKEN = 8

export class Rejections {
  /**
   * A reference to each promise, by its address, the oldest first. It keeps the reason alive, and
   * the address from being used again.
   */
  readonly #unhandled = new Map<number, Pointer>()

  /** @param promise a JavaScript value, whose lower half is the address */
  track(interpreter: Interpreter, promise: bigint, isHandled: boolean): void {
    const { instance, context, argumentsAt } = interpreter
    const address = Number(BigInt.asUintN(32, promise))
    if (isHandled) {
      // The promise may have been rejected while the module was loaded.
      const held = this.#unhandled.get(address)
      if (held !== undefined) release(interpreter, held)
      this.#unhandled.delete(address)
      return
    }
    instance.setWord(argumentsAt, address)
    instance.setWord(argumentsAt + 4, Number(BigInt.asUintN(32, promise >> 32n)))
    this.#unhandled.set(address, instance.native.duplicate(context, argumentsAt))
  }

  /**
   * For a workflow: forgets all rejections, and returns the first few messages. The errors of a
   * cancellation are expected, and left out.
   */
  take(interpreter: Interpreter): string[] {
    const { instance, context } = interpreter
    const messages: string[] = []
    for (const promise of this.#unhandled.values()) {
      const reason = instance.native.promiseResult(context, promise)
      const { message = 'an error', code } = textsOf(interpreter, reason)
      if (code !== 'RUN_CANCELLED' && messages.length < TAKEN)
        messages.push(message.slice(0, 200).toWellFormed())
      release(interpreter, reason)
      release(interpreter, promise)
    }
    this.#unhandled.clear()
    return messages
  }

  /**
   * The reason of the first unhandled rejection that fails the event. If there is none, adds a
   * warning of the first that does not.
   */
  fatalReason(
    interpreter: Interpreter,
    isStrict: boolean,
    warnings: string[]
  ): Pointer | undefined {
    const { instance, context } = interpreter
    let warning: string | undefined
    for (const promise of this.#unhandled.values()) {
      const reason = instance.native.promiseResult(context, promise)
      const { message = 'an error', code, stack } = textsOf(interpreter, reason)
      // The error of a host call is made by the bootstrap, with none of the object's functions on
      // the stack.
      const isOfHostCall =
        instance.host.asked > 0 && code && stack !== undefined && !position(stack)
      if (isStrict && !isOfHostCall) return reason
      warning ??= `nothing awaited a promise, which was rejected with "${message.slice(0, 200).toWellFormed()}"; await it, or catch its error`
      if (!isStrict) break
    }
    if (warning !== undefined) warnings.push(warning)
    return undefined
  }
}

/** Reads an error from the heap, so that none of the object's code runs. */
function textsOf(interpreter: Interpreter, error: Pointer): Record<string, string | undefined> {
  const { heap } = interpreter
  const object = heap.objectAt(error)
  if (object === 0) return { message: heap.textAt(error) }
  const texts: Record<string, string | undefined> = {}
  for (const { name = '', value } of heap.propertiesOf(object)) {
    const text =
      ['message', 'code', 'stack'].includes(name) && value !== 0 ? heap.textAt(value) : undefined
    spend(interpreter, PROPERTY_STEPS + ((name.length + (text?.length ?? 0)) >>> 4))
    if (text !== undefined) texts[name] = text
  }
  return texts
}
