// Finds out the address at which other nodes see this one. Each answer contains it (BEP 42). When
// enough nodes agree, our id has to belong to that address; until then any id will do.
import { LruMap } from '@halley/basics'
import { isLocal } from './addresses.ts'

export class OwnAddress {
  /** The last reports of our address, by the address of the node that sent them. */
  readonly #reports = new LruMap<string, string>(REPORTS)

  /** @returns our address, if enough of the last reports agree */
  receive(from: string, own: string): string | undefined {
    if (isLocal(own)) return undefined
    this.#reports.set(from, own)
    let agreeing = 0
    for (const other of this.#reports.values()) if (other === own) agreeing++
    return agreeing >= AGREEING ? own : undefined
  }
}

/** AGREEING of the last REPORTS nodes have to report the same address. */
const REPORTS = 10
const AGREEING = 6
