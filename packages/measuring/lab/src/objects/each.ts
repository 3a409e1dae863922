// Limits the requests that a run has in flight to real nodes.

/** Calls `act` for the items in order, with `atOnce` calls in flight. After a failure it begins no more, and waits for those in flight. */
export async function eachOf<T>(
  items: Iterable<T>,
  atOnce: number,
  signal: AbortSignal | undefined,
  act: (item: T) => Promise<unknown>
): Promise<void> {
  const left = Iterator.from(items)
  const errors: unknown[] = []
  const line = async (): Promise<void> => {
    for (const item of left) {
      signal?.throwIfAborted()
      if (errors.length > 0) return
      await act(item)
    }
  }
  await Promise.all(Array.from({ length: atOnce }, () => line().catch((error) => errors.push(error))))
  if (errors.length > 0) throw errors[0]
}
