// Imports the messages and webhooks of an export or a backup. They are stored after all objects.
// The groups' timers and deliveries are paused from the first ordered object with code until then.
// Otherwise a send, or an overdue timer, could change a receiver that is replaced a moment later.
//
// The id of the pause comes from the export, so a resumed import finds out whether the pause has
// lasted. If it has not, timers may have sent messages to objects that were missing. The ordered
// objects are then imported again, which takes back those ticks.

import { plural, type Retries } from '@halley/cli-kit'
import { sha256 } from '@halley/model'
import { HeldCut } from '../export/cut.ts'
import { raiseRevisions, type Source } from '../export/revisions.ts'
import { windowsOf } from './batches.ts'

/** What an export or a backup says about itself: its revisions, or why it is not whole. */
export type Remark = { readonly source: Source } | { readonly flaw: string }

/** A message or a webhook that waits, as `POST /v1/sends` takes it. */
export interface SendToStore {
  readonly send: object
}

const RAN = 'timers have run since the import was interrupted'

/** For an import that continues after a key. */
export interface Resumption {
  /** Whether the source may have ordered objects with timers. */
  readonly hasTimers: boolean
  /**
   * Is called before objects are imported a second time. Undefined if they must not be replaced.
   */
  readonly beforeRepeat: (() => Promise<unknown>) | undefined
}

export class SendsImport {
  /** Whether the ordered objects that an earlier attempt has stored have to be stored again. */
  isRepeating = false
  /** Empty if the import has no sends. */
  readonly counts: { sends?: number; sendsLeftOut?: number; failedSends?: number } = {}
  readonly warnings: string[] = []
  /** Why the import is not whole. */
  readonly flaws = new Set<string>()
  /** Whether any send may have been stored. */
  hasBegun = false
  readonly #retries: Retries
  readonly #isWhole: boolean
  readonly #resumption: Resumption | undefined
  /**
   * The waiting and the failed sends, kept in memory until the end. The limits of outboxes bound
   * their number.
   */
  readonly #sends: object[] = []
  readonly #failed: object[] = []
  /** Undefined for lines that were written by hand. */
  #source: Source | undefined
  /** Whether the cluster's revisions are known to exceed those of the source. */
  #isRaised = false
  #hasOrdered = false
  /** Undefined until it is needed. */
  #pause: HeldCut | undefined

  /** @param isWhole all objects are imported, not only some keys */
  constructor(retries: Retries, isWhole: boolean, resumption?: Resumption) {
    this.#resumption = resumption
    this.#retries = retries
    this.#isWhole = isWhole
  }

  get summary(): string {
    const { sends, failedSends } = this.counts
    const kept =
      failedSends === undefined ? '' : `; ${plural(failedSends, 'failed send')} can be resent`
    return (sends === undefined ? '' : `; ${plural(sends, 'send')} will continue`) + kept
  }

  /** Passes the objects on, and keeps the sends for `finish`. */
  async *objectsOf<T extends { readonly object: object }>(
    lines: AsyncIterable<T | SendToStore | Remark>
  ): AsyncGenerator<T> {
    for await (const line of lines) {
      if ('flaw' in line) {
        this.flaws.add(line.flaw)
        continue
      }
      if ('source' in line) {
        this.#source = line.source
        this.#isRaised = false
        // Even without an ordered object: a lock that was free during the export has had revisions,
        // too.
        if (line.source.revision !== undefined && (this.#isWhole || this.#hasOrdered))
          await this.#raise()
        continue
      }
      if ('object' in line && 'ordered' in line.object) {
        this.#hasOrdered = true
        await this.#raise()
      }
      // A send, or an object with code, which may have timers. Its rows come before it, in lines
      // with a `part`.
      const mayAct =
        'send' in line ||
        ('ordered' in line.object && ('code' in line.object || 'part' in line.object))
      if (mayAct && this.#isWhole) this.#pause ??= await this.#takePause()
      if ('send' in line) ('failure' in line.send ? this.#failed : this.#sends).push(line.send)
      else yield line
    }
  }

  async #raise(): Promise<void> {
    if (this.#isRaised || this.#source === undefined) return
    await raiseRevisions(this.#retries, this.#source)
    this.#isRaised = true
  }

  async #takePause(): Promise<HeldCut> {
    const [retries, resumption] = [this.#retries, this.#resumption]
    const id = this.#source && sha256(JSON.stringify(this.#source)).slice(0, 16)
    if (id === undefined) return HeldCut.take(retries, 'import')
    const named = await HeldCut.take(retries, 'import', id, resumption === undefined)
    if (named.isIntact) return named
    // The pause has lapsed. A further resume must notice that too, so this attempt continues under
    // another id.
    const pause = await HeldCut.take(retries, 'import')
    await named.end()
    if (!resumption?.hasTimers) return pause
    if (resumption.beforeRepeat === undefined)
      this.flaws.add(`${RAN}, so their messages may be lost`)
    else {
      await resumption.beforeRepeat()
      this.isRepeating = true
      this.warnings.push(`${RAN}, so the ordered objects were imported from their beginning`)
    }
    return pause
  }

  /**
   * @param hasKept some ordered objects were not replaced. Nobody knows which of the sends they
   *   have received since
   */
  async finish(hasKept: boolean): Promise<void> {
    const { length } = this.#sends
    const isLeftOut = hasKept || !this.#pause
    if (length > 0 && isLeftOut) {
      this.counts.sendsLeftOut = length
      this.warnings.push(
        `left out ${plural(length, 'send')} (messages and webhooks that waited), because only a part of the objects was imported`
      )
    } else if (length > 0) this.counts.sends = await this.#store(this.#sends)
    // Failed sends are stored after a partial import too, because none is sent before an operator
    // resends it.
    if (this.#failed.length > 0) this.counts.failedSends = await this.#store(this.#failed)
    if ((await this.#pause?.end()) === false)
      this.flaws.add(
        'the pause of timers and sends may have ended early, so messages may be lost or repeated'
      )
  }

  /** The pause lasts a little longer, so that the import can be resumed within it. */
  abandon(): void {
    this.#pause?.leave()
  }

  async #store(sends: readonly object[]): Promise<number> {
    this.hasBegun = true
    await storeSends(this.#retries, sends)
    return sends.length
  }
}

/** Puts the sends into their outboxes, in their order. */
export async function storeSends(retries: Retries, sends: readonly object[]): Promise<void> {
  for (const window of windowsOf(sends)) await retries.post('/v1/sends', { sends: window })
}
