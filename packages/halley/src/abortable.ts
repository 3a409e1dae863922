// A generator that waits for a change would take `return` only after that change. This ends the wait first.

/** @param generate must end soon after its signal is aborted */
export function abortable<T>(
  generate: (signal: AbortSignal) => AsyncGenerator<T, void, void>,
  signal?: AbortSignal
): AsyncGenerator<T, void, void> {
  const ended = new AbortController()
  const items = generate(signal === undefined ? ended.signal : AbortSignal.any([ended.signal, signal]))
  const end = (): Promise<IteratorResult<T, void>> => {
    ended.abort()
    return items.return()
  }
  return {
    next: () => items.next(),
    return: end,
    throw: (error) => {
      ended.abort()
      return items.throw(error)
    },
    [Symbol.asyncIterator]() {
      return this
    },
    [Symbol.asyncDispose]: async () => void (await end())
  }
}
