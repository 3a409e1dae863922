// Lists that are usually empty or stay as they are. V8 gives an array room for 17 items as soon as it gets one, and `filter` and `flatMap`
// always make an array, so these helpers allocate only when there is something new.

export const NO_ITEMS: readonly never[] = []

/** An empty list with room for about as many items as it is going to get. A peer's count may be false, so the room is limited. */
export function listWithRoom<T>(items: number): T[] {
  if (items === 0 || items > FIRST_GROWTH) return []
  const list = new Array<T>(items)
  // Unlike setting the length to 0, this keeps the room.
  while (list.length > 0) list.pop()
  return list
}

const FIRST_GROWTH = 16

/** Like `filter`, but returns the list itself if all its items pass. @param given is passed on, which spares the caller a closure */
export function keeping<T, Given>(
  items: readonly T[],
  passes: (item: T, given: Given) => boolean,
  given: Given
): readonly T[] {
  let kept: T[] | undefined
  for (let at = 0; at < items.length; at++) {
    if (passes(items[at] as T, given)) kept?.push(items[at] as T)
    else kept ??= items.slice(0, at)
  }
  return kept ?? items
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
