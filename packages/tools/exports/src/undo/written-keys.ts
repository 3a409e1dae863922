// Keeps an undo to the keys that an import or a restore has really written. Otherwise it would
// discard later writes to a key that the command has left alone.
//
// A command that replaces objects lists its keys in its save before it stores them, so that an undo
// works after a crash too. Those that had expired, or that it has not reached, are struck off at
// the end. A resumed command continues the save of its first run. With --if-absent, each run has a
// save that begins without keys, and each key is added once it is stored.
import { CliError, Retries, type Terminal } from '@halley/cli-kit'
import type { StoreOptions } from '../import/store-objects.ts'
import { isReserved, type Line, markedKeyOf } from './classes.ts'
import { type Save, type SaveOptions, type Scope, saveFirst, savesOf } from './saves.ts'

type Options = StoreOptions & SaveOptions

/** The saves of one import or restore. */
export class WrittenKeys {
  readonly #action: 'import' | 'restore'
  readonly #scope: Scope
  readonly #options: Options
  readonly #terminal: Terminal
  /** Each save, with the keys that earlier runs have written since it was made. */
  readonly #saves = new Map<Save, ReadonlySet<string>>()
  #listed: Set<string>

  constructor(action: 'import' | 'restore', scope: Scope, options: Options, terminal: Terminal) {
    this.#action = action
    this.#scope = options.ifAbsent ? { classes: [], keys: new Set() } : scope
    this.#options = options
    this.#terminal = terminal
    this.#listed = new Set(this.#scope.keys === 'unknown' ? [] : this.#scope.keys)
  }

  /** Finds the save of the run that is resumed, or else makes one. */
  async begin(): Promise<Save | undefined> {
    const { after, ifAbsent, save } = this.#options
    if (after === undefined || ifAbsent || save === false) return this.save()
    const saves = await savesOf(this.#options, new Retries(this.#options, this.#terminal))
    const latest = saves.find(({ about }) => about.action === this.#action)
    if (latest?.about.stoppedAfter !== after || latest.about.isUndone) return this.save()
    const listed = await latest.listedKeys()
    // An undo would delete an object that the save lacks.
    const hasAll =
      this.#scope.keys === 'unknown' ? latest.about.isOfPipe : this.#listed.isSubsetOf(listed)
    if (!hasAll) return this.save()
    this.#listed = listed
    this.#saves.set(latest, listed.difference(await latest.noted('skipped')))
    return latest
  }

  /** Saves the objects as they are now. */
  async save(): Promise<Save | undefined> {
    const save = await saveFirst(this.#action, this.#scope, this.#options, this.#terminal)
    if (save !== undefined) this.#saves.set(save, new Set())
    return save
  }

  /** Passes the lines of a pipe on, and lists their keys, which are known only as they arrive. */
  async *listing(lines: AsyncIterable<Line>): AsyncGenerator<Line> {
    for await (const line of lines) {
      if ('object' in line && !this.#options.ifAbsent) this.#list(markedKeyOf(line.object))
      yield line
    }
  }

  #list(key: string): void {
    if (this.#saves.size === 0 || isReserved(key)) return
    this.#listed.add(key)
    for (const save of this.#saves.keys()) save.noteKeys([key])
  }

  /** @param store stores the objects, and has to report their outcomes */
  async noting(store: (onOutcome: StoreOptions['onOutcome']) => Promise<void>): Promise<void> {
    if (this.#saves.size === 0) return store(undefined)
    if (this.#options.ifAbsent)
      return store((object, outcome) => {
        if (outcome === 'imported') this.#list(markedKeyOf(object))
      })
    // This run may write the keys that an earlier one has struck off, and then crash.
    for (const save of this.#saves.keys()) await save.note('skipped', [])
    const written = new Set<string>()
    let stoppedAfter: unknown
    try {
      await store((object, outcome) => {
        if (outcome !== 'expired') written.add(markedKeyOf(object))
      })
    } catch (error) {
      // A run that has got no further names no key.
      const named = error instanceof CliError ? error.details.after : undefined
      stoppedAfter = named ?? this.#options.after
      throw error
    } finally {
      const skipped = this.#listed.difference(written)
      for (const [save, before] of this.#saves) {
        await save.note('skipped', [...skipped.difference(before)])
        await save.describe({ ...save.about, stoppedAfter })
      }
    }
  }
}
