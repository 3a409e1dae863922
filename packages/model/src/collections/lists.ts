// Lists that are usually empty or stay as they are. V8 gives an array room for 17 items as soon as it gets one, and `filter`
// always makes an array, so these helpers allocate only when there is something new.

export const NO_ITEMS: readonly never[] = []

/** An empty list with room for about as many items as it is going to get. A peer's count may be false, so the room is limited. */
export function listWithRoom<T>(items: number): T[] {
  if (items === 0 || items > FIRST_GROWTH) return []
  const list = new Array<T>(items)
  empty(list)
  return list
}

/** Unlike setting the length to 0, this keeps the room of a short list. */
export function empty(list: unknown[]): void {
  while (list.length > 0) list.pop()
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
