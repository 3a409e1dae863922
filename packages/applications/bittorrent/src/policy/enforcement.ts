// Enforces a change of the trackers' policy, by running a pass over all swarms that removes the
// peers of torrents or keys that are now refused. ../start.ts has one `Enforcement` for torrents
// and one for keys. All changes that come during a pass share the next pass, and a pass that fails
// is repeated.
import { Serial } from '../shared-map.ts'
import type { SwarmTable } from '../table/swarm-table.ts'
import type { Policy } from './policy.ts'

const RETRY_MS = 1_000

export class Enforcement {
  readonly #pass: () => Promise<void>
  readonly #passes = new Serial()
  #last: Promise<void> = Promise.resolve()
  #isWaiting = false
  #isStopped = false

  constructor(pass: () => Promise<void>) {
    this.#pass = pass
  }

  /** Schedules a pass, unless one is already waiting to start. */
  begin(): void {
    if (this.#isWaiting || this.#isStopped) return
    this.#isWaiting = true
    this.#last = this.#passes.run(() => {
      this.#isWaiting = false
      return this.#pass()
    })
    this.#last.catch(() => setTimeout(() => this.begin(), RETRY_MS).unref())
  }

  /** Resolves when all changes so far are enforced. */
  done(): Promise<void> {
    return this.#last
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.allSettled([this.#last])
  }
}

/**
 * Makes the pass that removes the peers of users whose keys (passkeys) have ended, that is, were
 * revoked or have expired, so that a private tracker no longer offers them. It visits all peers,
 * and so is skipped unless a key has ended since the last pass.
 */
export function endedKeysPass(policy: Policy, table: SwarmTable): () => Promise<void> {
  // The entries of the list of keys that the last pass has enforced.
  let enforced = new Set<string>()
  return async () => {
    const entries = policy.settings.private ? policy.lists.keys.ended() : [].values()
    const ended = new Set(entries.map(({ name, at }) => `${at} ${name.toString('latin1')}`))
    if (!ended.isSubsetOf(enforced))
      await table.endKeys((key) => ['revoked', 'expired'].includes(policy.stateOf(key)))
    enforced = ended
  }
}
