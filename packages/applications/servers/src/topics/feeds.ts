// Shares one watch of a topic's latest messages among all its readers on this machine, so that each
// change is decoded once.
//
// A new reader must see what was published before it came, and a running watch may lag. So each
// reader begins with a watch of its own. After the first result, it moves to the topic's shared
// watch. If there is none, its own becomes the shared one.
import type { Watched } from 'halley-dht'
import type { Entry } from './topic.ts'

type WatchRecent = (name: string, signal: AbortSignal) => AsyncIterable<Watched<Entry[]>>

/** A watch, which lasts as long as it has readers. */
interface Feed {
  /** Each is called when `recent` or `state` has changed. */
  readonly readers: Set<() => void>
  readonly stop: AbortController
  state: 'running' | 'ended' | 'failed'
  recent?: readonly Entry[]
  error?: unknown
}

export class Feeds {
  readonly #watch: WatchRecent
  /** By topic. Each is running, and has had a result. */
  readonly #shared = new Map<string, Feed>()

  constructor(watch: WatchRecent) {
    this.#watch = watch
  }

  /**
   * Yields the topic's latest messages at once, and after each change, until the signal is aborted.
   * A slow reader skips results, and delays no other. The second result may predate the first.
   */
  async *follow(name: string, signal: AbortSignal): AsyncGenerator<readonly Entry[], void, void> {
    let wake = () => {}
    const reader = () => wake()
    let feed: Feed = { readers: new Set([reader]), stop: new AbortController(), state: 'running' }
    const leave = () => {
      feed.readers.delete(reader)
      if (feed.readers.size === 0) this.#stop(name, feed)
      wake()
    }
    // The reader may never ask for another result, so `finally` alone would not end the watch.
    signal.addEventListener('abort', leave)
    void this.#run(name, feed)
    try {
      for (let seen: readonly Entry[] | undefined; !signal.aborted;) {
        if (feed.recent !== undefined && feed.recent !== seen) {
          seen = feed.recent
          const shared = this.#shared.get(name) ?? feed
          if (shared !== feed) {
            leave()
            feed = shared
            feed.readers.add(reader)
          }
          yield seen
        } else if (feed.state === 'failed') throw feed.error
        else if (feed.state === 'ended') return
        else await new Promise<void>((resolve) => (wake = resolve))
      }
    } finally {
      signal.removeEventListener('abort', leave)
      leave()
    }
  }

  async #run(name: string, feed: Feed): Promise<void> {
    try {
      for await (const { value, error } of this.#watch(name, feed.stop.signal)) {
        if (feed.stop.signal.aborted) break
        // After an error, readers that have already begun keep waiting for the network. A new
        // reader gets the error, so that it can try another machine.
        if (error !== undefined && feed.recent === undefined) throw error
        if (error !== undefined) continue
        feed.recent = value
        this.#shared.getOrInsert(name, feed)
        for (const reader of feed.readers) reader()
      }
      feed.state = 'ended'
    } catch (error) {
      feed.state = 'failed'
      feed.error = error
    }
    this.#stop(name, feed)
    for (const reader of feed.readers) reader()
  }

  #stop(name: string, feed: Feed): void {
    if (this.#shared.get(name) === feed) this.#shared.delete(name)
    feed.stop.abort()
  }
}
