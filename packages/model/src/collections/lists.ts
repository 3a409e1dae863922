// Lists that are usually empty or stay as they are. V8 gives an array room for 17 items as soon as it gets one, and `filter` and `flatMap`
// always make an array, so these helpers allocate only when there is something new.

export const NO_ITEMS: readonly never[] = []

/** Like `filter`, but returns the list itself if all its items pass. */
export function keeping<T>(items: readonly T[], passes: (item: T) => boolean): readonly T[] {
  return items.every(passes) ? items : items.filter(passes)
}

/** Like `flatMap`, for parts that are usually missing. */
export function gathered<T, Part>(
  items: readonly T[],
  partsOf: (item: T) => readonly Part[] | undefined
): readonly Part[] {
  let all: readonly Part[] = NO_ITEMS
  for (let at = 0; at < items.length; at++) {
    const parts = partsOf(items[at] as T)
    if (parts !== undefined) all = all.length === 0 ? parts : all.concat(parts)
  }
  return all
}
