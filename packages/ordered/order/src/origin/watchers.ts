// The ordered keys that clients of this node watch. For each, a long poll waits at the group's
// leader and returns when the object changes. That is only a hint: the watchers then read the
// object as any client does (packages/dht/request-path/src/watchers.ts).
import type { Key, VersionVector } from '@halley/model'
import type { GroupSet } from '../disk/layout.ts'
import type { ResultOf } from '../questions.ts'
import type { Router } from './router.ts'

export interface WatchesInit {
  readonly router: Router
  /** Its id is the actor of all versions. */
  readonly groupSet: () => GroupSet | undefined
  readonly onChange: (key: Key) => void
}

/** What a watcher has seen of an object. */
interface SeenRevision {
  readonly context: VersionVector
  /** 0 if the object was absent. */
  readonly versions?: number
}

interface WatchedKey {
  /**
   * The answer to the last poll. Undefined before the first. `unreachable`: the last poll failed,
   * and reading the object then tells the watchers why.
   */
  known: ResultOf<'watch'> | 'unreachable' | undefined
  cancel: () => void
}

export class Watches {
  readonly #init: WatchesInit
  readonly #keys = new Map<Key, WatchedKey>()

  constructor(init: WatchesInit) {
    this.#init = init
  }

  follow(key: Key): void {
    const watched = { known: undefined, cancel: () => {} }
    this.#keys.set(key, watched)
    this.#poll(key, watched)
  }

  unfollow(key: Key): void {
    this.#keys.get(key)?.cancel()
    this.#keys.delete(key)
  }

  /**
   * Whether a watcher should read the object again. It is `settled` (yes) if the leader has a
   * change that the watcher has not seen, or if the leader is unreachable.
   */
  changeSince(key: Key, { context, versions }: SeenRevision): 'none' | 'settled' {
    const known = this.#keys.get(key)?.known
    if (known === undefined || known === 'unreachable')
      return known === undefined ? 'none' : 'settled'
    // An absent object has its group's revision, which rises with every write to the group. So a
    // later revision is no change if the object is absent and the watcher has seen it absent.
    const isLater = known.revision > (context[this.#init.groupSet()?.id ?? ''] ?? 0)
    return isLater && (known.exists || versions !== 0) ? 'settled' : 'none'
  }

  /** What a watcher would have seen if it had read the object at the time of the last poll. */
  knownOf(key: Key): SeenRevision {
    const [known, actor] = [this.#keys.get(key)?.known, this.#init.groupSet()?.id]
    if (typeof known !== 'object' || actor === undefined) return { context: {} }
    return { context: { [actor]: known.revision }, versions: Number(known.exists) }
  }

  #poll(key: Key, watched: WatchedKey): void {
    const { known } = watched
    // No object has revision 1, so the first poll returns at once.
    const revision = typeof known !== 'object' ? 1 : known.exists ? known.revision : 0
    watched.cancel = this.#init.router.ask({ kind: 'watch', key, revision }, key, (outcome) => {
      watched.known = 'exists' in outcome ? outcome : 'unreachable'
      this.#poll(key, watched)
      this.#init.onChange(key)
    })
  }
}
