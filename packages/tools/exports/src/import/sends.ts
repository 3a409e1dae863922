// Imports the sends (messages and webhooks) of an export or a backup. They are stored after all
// objects. From the first ordered object with code until then, the timers and deliveries of all
// Raft groups are paused. Otherwise a send, or an overdue timer, could change a receiver that is
// replaced a moment later.
//
// The id of the pause is derived from the export, so a resumed import asks for the same pause, and
// finds out whether it has lasted. If it has not, timers may have run, and sent messages to objects
// that were still missing. The ordered objects are then imported again, which undoes what those
// timers did.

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
        // A whole import raises the revisions even if it has no ordered object. A lock that was
        // free during the export is not in the file, but has handed out revisions too.
        if (line.source.revision !== undefined && (this.#isWhole || this.#hasOrdered))
          await this.#raise()
        continue
      }
      if ('object' in line && 'ordered' in line.object) {
        this.#hasOrdered = true
        await this.#raise()
      }
      // The pause has to begin before anything that may act is stored: a send, or an ordered object
      // with code, which may have timers. Such an object's rows come before it, in lines with a
      // `part`, so those count too.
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

  /** Begins the pause, or continues that of an interrupted import, and handles its lapse. */
  async #takePause(): Promise<HeldCut> {
    const [retries, resumption] = [this.#retries, this.#resumption]
    // A hand-written file has no source from which to derive an id.
    const id = this.#source && sha256(JSON.stringify(this.#source)).slice(0, 16)
    if (id === undefined) return HeldCut.take(retries, 'import')
    const named = await HeldCut.take(retries, 'import', id, resumption === undefined)
    if (named.isIntact) return named
    // The pause has lapsed. A further resume must notice that too, so this attempt ends the pause
    // with the derived id, and continues under a new one.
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
   * Stores the sends, and ends the pause. The waiting sends are left out after a partial import,
   * because nobody knows which of them the objects that stayed have received since.
   * @param hasKept --if-absent has kept some ordered objects, which makes the import partial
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

  /**
   * Called after a failure. The pause is not ended but left to run out, so that the import can be
   * resumed within it.
   */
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
