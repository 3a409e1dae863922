// Removes the peers of users whose keys (passkeys) have ended, that is, were revoked or have expired, so that a private tracker no longer
// offers them. That takes a pass over all peers, which is skipped unless a key has ended since the last pass.
import type { SwarmTable } from '../table/swarm-table.ts'
import type { Policy } from './policy.ts'

export class EndedKeys {
  /** The entries of the list of keys that the last pass has enforced. */
  #enforced = new Set<string>()

  /** @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE */
  async enforce(policy: Policy, table: SwarmTable): Promise<void> {
    const entries = policy.settings.private ? policy.lists.keys.ended() : [].values()
    const ended = new Set(entries.map(({ name, at }) => `${at} ${name.toString('latin1')}`))
    if (!ended.isSubsetOf(this.#enforced))
      await table.endKeys((key) => ['revoked', 'expired'].includes(policy.stateOf(key)))
    this.#enforced = ended
  }
}
