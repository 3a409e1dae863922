// A queue of group numbers without duplicates. It is filled and emptied many times a second, and a
// Set would rebuild its table each time.
export class GroupQueue {
  readonly #has: boolean[] = []
  readonly #groups: number[] = []

  /** Does nothing if the group is in the queue. */
  add(group: number): void {
    if (this.#has[group] !== true) this.#groups.push(group)
    this.#has[group] = true
  }

  /**
   * Removes the groups that are in the queue now, in order, each after `visit` has returned. Those
   * that are added meanwhile stay.
   */
  drain(visit: (group: number) => void): void {
    const groups = this.#groups
    const count = groups.length
    for (let at = 0; at < count; at++) {
      visit(groups[at] as number)
      this.#has[groups[at] as number] = false
    }
    if (groups.length > count) groups.copyWithin(0, count)
    for (let left = count; left > 0; left--) groups.pop()
  }
}
