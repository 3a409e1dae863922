// Takes and holds the consistent snapshot of a backup. The nodes are copied one after the other, so
// their copies are from different moments. Meanwhile, each Raft group therefore keeps its ordered
// objects as of one common moment in its database. The code calls that snapshot a cut.
//
// If no cut can be taken, the backup warns and continues, because a backup is most needed when
// something is wrong.
import { type ApiRequest, ask, getJson, type Target } from '@halley/cli-kit'
import { HeldCut } from '@halley/exports'
import type { GroupView } from 'halley'

export class BackupCut {
  /** A backup that is resumed sets this before `take`, and so continues with the same cut. */
  id: string | undefined
  readonly #warn: (text: string) => void
  #wasTried = false
  #held: HeldCut | undefined

  constructor(warn: (text: string) => void) {
    this.#warn = warn
  }

  /** Only the first call has an effect. */
  async take(target: Target): Promise<void> {
    if (this.#wasTried) return
    this.#wasTried = true
    const once = { ask: <Body>(request: ApiRequest) => ask<Body>(target, request) }
    try {
      const { groups } = await getJson<{ groups: GroupView[] }>(target, '/v1/groups')
      if (groups.length === 0) return
      this.#held = await HeldCut.take(once, 'backup', this.id)
      this.id = this.#held.id
    } catch (error) {
      this.#warnOfNoCut((error as Error).message)
    }
  }

  async end(): Promise<void> {
    const hasLasted = await this.#held?.end()
    if (hasLasted === false) this.#warnOfNoCut('its consistent snapshot has ended too early')
  }

  /** Stops renewing the cut. The nodes keep it for a while, so that the backup can be resumed. */
  leave(): void {
    this.#held?.leave()
  }

  #warnOfNoCut(reason: string): void {
    this.#warn(
      `this backup may not have the ordered objects as of one moment, so a restore may lose or repeat messages: ${reason}`
    )
  }
}
