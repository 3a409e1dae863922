// Runs an operation with a callback on many items, as `Promise.all` would if the cores had
// promises.

/**
 * Starts `work` on all items at once. `done` gets the results in the order of the items, without
 * those that are undefined.
 */
export function collectAll<Item, Result>(
  items: readonly Item[],
  work: (item: Item, done: (result?: Result) => void, at: number) => void,
  done: (results: Result[]) => void
): void {
  const results: (Result | undefined)[] = []
  let pending = items.length
  if (pending === 0) return done([])
  items.forEach((item, at) => {
    const finished = (result?: Result): void => {
      results[at] = result
      if (--pending === 0) done(results.filter((one) => one !== undefined))
    }
    work(item, finished, at)
  })
}
