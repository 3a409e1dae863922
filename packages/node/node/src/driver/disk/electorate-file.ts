// Stores the node's electorate: the nodes whose majority has to agree before the cluster's Raft
// groups are created (packages/ordered/order/src/groups/electorate.ts). It is stored so that a
// restart does not make the node forget those that it cannot reach.

import type { PeerView } from '@halley/network'
import type { Storage } from '@halley/storage'
import { type Electorate, nextElectorate } from '../../cores/index.ts'
import { type NoteWriter, noteWriter, readJsonNote, writeNote } from './notes.ts'

const NOTE = 'electorate'

export class ElectorateFile {
  current: Electorate
  readonly #write: NoteWriter

  /**
   * @param known the electorate of a database that has none stored
   * @param onFailure called if the disk refuses the electorate. The next update tries again
   */
  constructor(storage: Storage, known: readonly string[], onFailure: () => void) {
    this.#write = noteWriter(storage, NOTE, onFailure)
    const { nodes = known, mayHaveForgotten = false } = read(storage)
    this.current = { nodes, mayHaveForgotten }
  }

  /**
   * Brings the electorate up to date with the peers, and stores it.
   * @param isSettled false just after a start, when the overlay has yet to meet the nodes that are
   *   up. No node is dropped from the electorate until then
   */
  async update(peers: readonly PeerView[], isSettled: boolean): Promise<void> {
    const { nodes: before } = this.current
    const awaited = isSettled ? [] : before.map((id) => ({ id, connected: false }))
    this.current = { ...this.current, nodes: nextElectorate(before, [...peers, ...awaited]) }
    if (this.current.nodes.length > 0) await this.#write(JSON.stringify(this.current))
  }
}

/**
 * Records that the node may have forgotten its vote, or forgotten that the groups exist. For a
 * database that is a copy, or that replaces a lost one.
 */
export function markForgetful(storage: Storage): Promise<void> {
  return writeNote(storage, NOTE, JSON.stringify({ ...read(storage), mayHaveForgotten: true }))
}

function read(storage: Storage): Partial<Electorate> {
  return readJsonNote<Partial<Electorate>>(storage, NOTE, { mayHaveForgotten: true }) ?? {}
}
