// Groups things by the source that holds them, so that one can be taken back from the source that has the most.
import type { Source } from '@halley/model'

export class Holdings<T> {
  readonly #bySource = new Map<Source, Set<T>>()
  size = 0

  add(source: Source, thing: T): void {
    this.#bySource.set(source, (this.#bySource.get(source) ?? new Set<T>()).add(thing))
    this.size++
  }

  /** @returns whether the source had it */
  delete(source: Source, thing: T): boolean {
    const things = this.#bySource.get(source)
    if (things?.delete(thing) !== true) return false
    if (things.size === 0) this.#bySource.delete(source)
    this.size--
    return true
  }

  countOf(source: Source): number {
    return this.#bySource.get(source)?.size ?? 0
  }

  /** The things of the source that has the most, oldest first. */
  largest(): ReadonlySet<T> {
    return greatest(this.#bySource.values(), ({ size }) => size) ?? new Set()
  }
}

/** The first of the things with the greatest measure. */
export function greatest<T>(things: Iterable<T>, measure: (thing: T) => number): T | undefined {
  let found: T | undefined
  for (const thing of things) if (found === undefined || measure(thing) > measure(found)) found = thing
  return found
}
