// Maps the index of a log entry to its position, from which revisions are derived. The position is
// the index plus an offset. The offset is 0 until an import raises the revisions above those of its
// source. The index itself cannot jump while the group has several members.
import type { Change } from '../disk/journal.ts'
import { stored } from '../disk/layout.ts'
import { recoveriesOf } from '../groups/epoch.ts'
import { struct, type TypeOf, whole } from '../wire/codec.ts'
import { HIGHEST_SUM, KEYS } from './format.ts'
import type { Readable } from './view.ts'

/** The anchor stores the offset, as the index and the position of one entry. */
const ANCHOR = stored(struct({ epoch: whole(), index: whole(), position: whole(0, HIGHEST_SUM) }))

type Anchor = TypeOf<typeof ANCHOR>

/**
 * The anchor is written again after this many entries, so that a recovery knows roughly how far the
 * positions had got.
 */
const RENEWAL = 2 ** 20

/**
 * How far positions jump at a recovery: as far as the index does (groups/local-groups.ts), plus the
 * entries since the anchor.
 */
const RECOVERY = 2 ** 32 + RENEWAL

export class Positions {
  readonly #epoch: number
  #anchor: Anchor | undefined
  #offset = 0
  /** The offset holds from this index on. Earlier entries may have had a smaller one. */
  #since = 0

  /** @param last the index of the last entry */
  constructor(view: Pick<Readable, 'read'>, epoch: number, last: number) {
    const anchor = ANCHOR.tryDecode(view.read(KEYS.anchor))
    this.#epoch = epoch
    if (anchor?.epoch === epoch) this.raise(anchor.index, anchor.position)
    // The anchor is from an earlier epoch. A recovery has moved the index up to a number derived
    // from the wall clock (groups/local-groups.ts). Keeping the offset would count that distance
    // twice, so the position continues from the anchor instead.
    else if (anchor !== undefined) {
      const recoveries = Math.max(1, recoveriesOf(epoch) - recoveriesOf(anchor.epoch))
      this.raise(last, anchor.position + recoveries * RECOVERY)
    }
    this.#anchor = anchor
  }

  of(index: number): number {
    return index + this.#offset
  }

  /**
   * The index of the entry with this position. For an entry from before the last raise, it may be a
   * later one.
   */
  indexOf(position: number): number {
    return Math.min(position, Math.max(position - this.#offset, this.#since))
  }

  /** Gives the entry at least this position. */
  raise(index: number, position: number): void {
    if (position <= this.of(index)) return
    this.#offset = position - index
    this.#since = index
    this.#anchor = undefined
  }

  /** The new anchor that the entry with this index has to store, if one is due. */
  change(index: number): Change | undefined {
    const anchor = this.#anchor
    const isRecent = anchor?.epoch === this.#epoch && index - anchor.index < RENEWAL
    const isNeedless = anchor === undefined && this.#offset === 0
    if (isRecent || isNeedless) return undefined
    this.#anchor = { epoch: this.#epoch, index, position: this.of(index) }
    return [KEYS.anchor, ANCHOR.encode(this.#anchor)]
  }
}
