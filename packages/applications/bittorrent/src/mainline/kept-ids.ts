// Persists this node's ids in the Mainline DHT, so that after a restart other nodes still find it under the id that they know (BEP 5).
// There is one file of 20 bytes for IPv4 and one for IPv6. If a file cannot be written, the node works anyway, and the next start has a new
// id.
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Family } from '../addresses.ts'
import { ID_BYTES } from './node-id.ts'

export class KeptIds {
  readonly #folder: string | undefined
  readonly #failed: () => void

  /**
   * @param folder for the files; if undefined, no ids are kept
   * @param failed called when a file could not be written
   */
  constructor(folder: string | undefined, failed: () => void) {
    this.#folder = folder
    this.#failed = failed
  }

  /** The kept id; undefined if there is none, or if the file is damaged. */
  read(family: Family): Buffer | undefined {
    if (this.#folder === undefined) return undefined
    try {
      const id = readFileSync(fileOf(this.#folder, family))
      return id.length === ID_BYTES ? id : undefined
    } catch {
      return undefined
    }
  }

  keep(family: Family, id: Uint8Array): void {
    if (this.#folder === undefined) return
    const file = fileOf(this.#folder, family)
    try {
      writeFileSync(`${file}.new`, id, { mode: 0o600 })
      renameSync(`${file}.new`, file)
    } catch {
      this.#failed()
    }
  }
}

function fileOf(folder: string, family: Family): string {
  return join(folder, `mainline-${family}.id`)
}
