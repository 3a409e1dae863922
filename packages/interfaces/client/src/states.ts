// The async iterator of a watch. It buffers one state: if the consumer is slow, only the latest
// state is kept. The producer, such as watch.ts, calls `show` and `end`. The consumer is the
// application's `for await` loop.

export class States<T> implements AsyncGenerator<T, void, void> {
  readonly #onReturn: () => void
  /** The state that the consumer has not taken yet, if any. */
  #last: { readonly state: T } | undefined
  /** Undefined until the watch has ended. It has an `error` if the loop is to throw. */
  #end: { readonly error?: unknown } | undefined
  /** The calls of `next` that wait for a state or the end. */
  readonly #waiting: (() => void)[] = []

  /** @param onReturn called when the consumer leaves the loop */
  constructor(onReturn: () => void) {
    this.#onReturn = onReturn
  }

  show(state: T): void {
    this.#last = { state }
    this.#wake()
  }

  /** Drops the state that the consumer has not taken yet. */
  withdraw(): void {
    this.#last = undefined
  }

  /** @param reason why the loop fails; absent if it just ends */
  end(reason?: { readonly error: unknown }): void {
    this.#end ??= reason ?? {}
    this.#wake()
  }

  async next(): Promise<IteratorResult<T, void>> {
    while (this.#last === undefined && this.#end === undefined)
      await new Promise<void>((resolve) => this.#waiting.push(resolve))
    const last = this.#last
    this.#last = undefined
    if (last !== undefined) return { value: last.state }
    if (this.#end !== undefined && 'error' in this.#end) throw this.#end.error
    return { done: true, value: undefined }
  }

  async return(): Promise<IteratorResult<T, void>> {
    this.end()
    this.#last = undefined
    this.#onReturn()
    return { done: true, value: undefined }
  }

  async throw(error: unknown): Promise<never> {
    await this.return()
    throw error
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return()
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  #wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve()
  }
}
