// Makes an async generator cancellable while it waits. A watch is a generator that waits for the
// next change, and a plain generator handles `return` (as from `break`) only after that wait. This
// wrapper aborts the wait first.

/** @param generate must end soon after its signal is aborted */
export function abortable<T>(
  generate: (signal: AbortSignal) => AsyncGenerator<T, void, void>,
  signal?: AbortSignal
): AsyncGenerator<T, void, void> {
  const ended = new AbortController()
  const items = generate(
    signal === undefined ? ended.signal : AbortSignal.any([ended.signal, signal])
  )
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
