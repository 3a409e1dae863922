// Tracks the rejected promises of one run of a class's handler that nothing has handled so far, through QuickJS's rejection tracker. If one is left
// when the handler ends, the event fails with its reason. Otherwise an error behind a forgotten `await` would commit half of the work.
import { type Interpreter, type Pointer, release } from './interpreter.ts'

export class Rejections {
  /** A reference to each promise, by its address, the oldest first. It keeps the reason alive, and the address from being used again. */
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

  /** The reason of the first rejection that is still unhandled. */
  firstReason({ instance, context }: Interpreter): Pointer | undefined {
    if (this.#unhandled.size === 0) return undefined
    const [promise] = this.#unhandled.values()
    return instance.native.promiseResult(context, promise!)
  }
}
