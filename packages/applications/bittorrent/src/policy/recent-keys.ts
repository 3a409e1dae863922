// The users' keys (passkeys) that were changed in the last hour, as a table of the ledger
// (../ledger/ledger.ts). policy.ts consults it besides the list of keys, whose changes reach a
// gateway only after a delay. A gateway reads the ledger before it refuses a key, so with this
// table it never refuses a new one.
import type { Ledger } from '../ledger/ledger.ts'
import { Table } from '../ledger/table.ts'
import { KEY_BYTES } from './keys.ts'
import type { Entry } from './shard.ts'

/** Byte offsets in a record, after the key. */
const CHANGE = { at: KEY_BYTES, until: KEY_BYTES + 6, expiry: KEY_BYTES + 10 } as const
/** Far longer than a watch takes to recover from the loss of a node. */
const KEPT_SECONDS = 3_600

export class RecentKeys {
  readonly #ledger: Ledger
  readonly #table: Table

  constructor(ledger: Ledger) {
    this.#ledger = ledger
    this.#table = ledger.add(
      new Table({ type: 9, keyBytes: KEY_BYTES, recordBytes: CHANGE.expiry + 4 })
    )
  }

  /** Resolves when the change is durable. @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE */
  add({ name, at, until }: Entry): Promise<void> {
    return this.#ledger.commit(() => {
      const { draft } = this.#table
      draft.set(name)
      draft.writeUIntBE(at, CHANGE.at, 6)
      draft.writeUInt32BE(until, CHANGE.until)
      draft.writeUInt32BE(this.#ledger.seconds + KEPT_SECONDS, CHANGE.expiry)
      this.#ledger.write(this.#table)
    })
  }

  find(name: Buffer): Entry | undefined {
    const { bytes } = this.#table
    const row = this.#table.find(name)
    if (row === 0) return undefined
    return {
      name,
      at: bytes.readUIntBE(row + CHANGE.at, 6),
      until: bytes.readUInt32BE(row + CHANGE.until)
    }
  }

  /**
   * Resolves when `find` knows every change that any gateway has acknowledged.
   * @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE
   */
  catchUp(): Promise<void> {
    return this.#ledger.commitLazily()
  }
}
