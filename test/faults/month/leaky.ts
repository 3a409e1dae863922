// A class that leaks in every way that the census has to see. Its own module keeps the test
// runner's tables out of reach.
import { LruMap } from '@halley/basics'

const ofModule: number[] = []

function recorder() {
  const recorded = new Set<number>()
  return (value: number) => recorded.add(value)
}

export class Leaky {
  readonly #byKey = new Map<number, number[]>()
  readonly #fields: Record<string, number> = {}
  readonly #record = recorder()
  readonly #cache = new LruMap<number, number>(10_000)
  readonly #byPeer = new LruMap<string, number[]>(10_000)
  #text = ''

  add(value: number): void {
    this.#byKey.set(value, [value])
    this.#fields[`key ${value}`] = value
    this.#record(value)
    this.#cache.set(value, value)
    this.#byPeer.set('ann', [...(this.#byPeer.get('ann') ?? []), value])
    this.#text += 'x'.repeat(100)
    ofModule.push(value)
  }
}
