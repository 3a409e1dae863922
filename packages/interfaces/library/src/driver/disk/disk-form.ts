// Decides in which format copies and the data of Raft groups are written: the current one, with tagged fields, or the old one of release 0.3.0
// (dht/model/src/legacy).
//
// While a member of the cluster runs 0.3.0, the old format is written, so that this node can go back to that release without a conversion. The
// first batch after that also stores FIELDS_MARK, which makes 0.3.0 refuse the database. From then on only `halley downgrade` writes the old
// format.
import { type Change, FIELDS_MARK, type Storage } from '@halley/storage'
import { ifReadable } from './notes.ts'
import { perStorage } from './per-storage.ts'

const MARK: Change = { space: 'meta', key: FIELDS_MARK, value: new Uint8Array(0), usesReserve: true }

class DiskForm {
  /** Whether the current format may be used, because all members of the cluster read it. The driver sets this function. */
  mayBegin = (): boolean => true
  readonly #storage: Storage
  #isMarked: boolean

  constructor(storage: Storage) {
    this.#storage = storage
    // A damaged mark counts as missing, so that it is written again.
    this.#isMarked = ifReadable(() => storage.read('meta', FIELDS_MARK)) !== undefined
  }

  /** Whether the next batch has to be in the old forms. */
  get isLegacy(): boolean {
    return !this.#isMarked && !this.mayBegin()
  }

  /**
   * Writes a batch that was encoded as `isLegacy` says. A full disk may refuse one batch and accept the next, so each batch in the current format
   * carries the mark until one is durable.
   */
  write(changes: readonly Change[]): Promise<void> {
    if (this.#isMarked || this.isLegacy) return this.#storage.write(changes)
    return this.#storage.write([...changes, MARK]).then(() => {
      this.#isMarked = true
    })
  }
}

export const diskForm = perStorage((storage) => new DiskForm(storage))
