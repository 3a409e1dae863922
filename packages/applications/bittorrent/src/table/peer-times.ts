// The round-trip times between gateways and peers, as a table of the ledger (../ledger/ledger.ts).
// swarm-table.ts records them, and gives them to choosers with the peers. Because the ledger
// replicates them, they outlast a restart, and a gateway can estimate its distance to a peer that
// has announced itself at another gateway.
import type { Ledger } from '../ledger/ledger.ts'
import { copy } from '../ledger/rows.ts'
import { Table } from '../ledger/table.ts'
import { PEER } from './peers.ts'

/**
 * Offsets in a record. Its key is the kind and address of a peer, and the gateway that has
 * measured. `at` (6 bytes) and `expiry` (4) are copied from the peer's record (`PEER` in peers.ts),
 * and `ms` is the round-trip time.
 */
const TIME = { gateway: 19, at: 23, ms: 29, expiry: 33 } as const

export class PeerTimes extends Table {
  readonly #ledger: Ledger

  constructor(ledger: Ledger, type: number) {
    super({ type, keyBytes: TIME.at, recordBytes: TIME.expiry + 4 })
    this.#ledger = ledger
  }

  /** @param peer the record of a peer that has just announced itself here */
  record(peer: Buffer, ms: number): void {
    const { draft } = this
    this.#find(peer, 0, this.#ledger.gateway)
    copy(peer, PEER.at, draft, TIME.at, 6)
    draft.writeFloatBE(ms, TIME.ms)
    copy(peer, PEER.expiry, draft, TIME.expiry, 4)
    this.#ledger.write(this)
  }

  /**
   * The time from this gateway to the peer in a row of `peers`: as measured here, or else by way of
   * the peer's gateway.
   */
  of(peers: Buffer, row: number): number | undefined {
    if (this.size === 0) return undefined
    const direct = this.#find(peers, row, this.#ledger.gateway)
    if (direct !== undefined) return direct
    const gateway = peers.readUInt32BE(row + PEER.gateway)
    const [toGateway, fromThere] = [
      this.#ledger.distances.get(gateway),
      this.#find(peers, row, gateway)
    ]
    return toGateway === undefined || fromThere === undefined ? undefined : toGateway + fromThere
  }

  /**
   * The time that this gateway or another has measured to the peer in a row of `peers`. As a side
   * effect, the record's key stays in `draft`.
   */
  #find(peers: Buffer, row: number, gateway: number): number | undefined {
    copy(peers, row + PEER.kind, this.draft, 0, TIME.gateway)
    this.draft.writeUInt32BE(gateway, TIME.gateway)
    const found = this.find(this.draft)
    return found === 0 ? undefined : this.bytes.readFloatBE(found + TIME.ms)
  }
}
