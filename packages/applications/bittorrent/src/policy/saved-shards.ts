// Saves the shards of one shared list (shared-list.ts) as files in the gateway's data folder, so
// that the gateway can start without a quorum. Its node's own copies are not enough: the node need
// not hold every shard, and cannot tell a shard that it lacks from one that was never written.
//
// The file NAME-INDEX has the id of the list's edition (its version), a line feed, and the shard.
import { mkdir, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { readWhole } from '@halley/clock/files'
import { Serial } from '../shared-map.ts'

export class SavedShards {
  readonly #folder: string
  readonly #name: string
  readonly #onFailure: () => void
  readonly #writes = new Serial()
  /** The content of the files that wait to be written, by index. */
  readonly #unsaved = new Map<number, Buffer[]>()

  constructor(dataFolder: string, name: string, onFailure: () => void) {
    this.#folder = join(dataFolder, 'tracker-lists')
    this.#name = name
    this.#onFailure = onFailure
  }

  /** Undefined unless this edition of the shard was saved. */
  async read(edition: string, index: number): Promise<Buffer | undefined> {
    const head = headOf(edition)
    try {
      const bytes = await readWhole(this.#fileOf(index))
      return head.equals(bytes.subarray(0, head.length)) ? bytes.subarray(head.length) : undefined
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') this.#onFailure()
      return undefined
    }
  }

  save(edition: string, index: number, shard: Buffer): void {
    if (!this.#unsaved.has(index)) this.#writes.run(() => this.#write(index)).catch(this.#onFailure)
    this.#unsaved.set(index, [headOf(edition), shard])
  }

  /** Resolves when all shards so far are saved, or have failed. */
  settle(): Promise<void> {
    return this.#writes.run(async () => {})
  }

  async #write(index: number): Promise<void> {
    const [file, content] = [this.#fileOf(index), this.#unsaved.get(index) as Buffer[]]
    this.#unsaved.delete(index)
    await mkdir(this.#folder, { recursive: true })
    await writeFile(`${file}.new`, content, { mode: 0o600, flush: true })
    await rename(`${file}.new`, file)
  }

  #fileOf(index: number): string {
    return join(this.#folder, `${this.#name}-${index}`)
  }
}

function headOf(edition: string): Buffer {
  return Buffer.from(`${edition}\n`)
}
