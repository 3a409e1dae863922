// Fetches all objects for `halley export`, and then verifies that none is missing:
//
// 1. The pages of /v1/export, which the node collects from the indexes of all nodes.
// 2. The check: /v1/keys lists the node's own records, without an index and in another order.
//    Objects that the pages lacked, and those that they could not read, are fetched one by one.
//    The listing is skipped if the node has counted as many records as the pages have covered.
//
// Ordered and always-writable objects have separate key spaces, so the same key can name one of
// each. This file tells them apart by giving the ordered keys a prefix (`orderedKey`), and calls
// such keys marked.

import { keyPages, pagesOf, type Query, type Retries, withQuery } from '@halley/cli-kit'
import { wallMs } from '@halley/clock'
import {
  bareKey,
  CLOCK_SKEW_MS,
  hashBits,
  isOrdered,
  orderedKey,
  RESERVED_PREFIX
} from '@halley/model'
import type { ExportedSend, ExportPage, Status } from 'halley'
import { isRowsPart } from '../import/store-objects.ts'
import { type Exported, markedKeyOf } from '../undo/classes.ts'
import { readRevisions } from './revisions.ts'
import type { Output } from './write.ts'

export interface ExportTotals {
  readonly objects: number
  /** Nodes that did not answer. */
  readonly silent: readonly string[]
  /** Keys of which no copy could be read. */
  readonly unread: readonly string[]
}

/** All that a resumed export needs besides the objects in its file. */
export interface Checkpoint extends Omit<ExportTotals, 'objects'> {
  /** When the export began, by the node's clock. */
  readonly at: number
  /**
   * The cursor of the next page, which is empty for the first. If absent, only the check is left.
   */
  readonly next?: string | undefined
  /**
   * Why an import of this export may lose or repeat sends (messages and webhooks). Absent if there
   * is no such risk.
   */
  readonly flaw?: string | undefined
  readonly revision?: number | undefined
  /** The only kind of object that is exported. Default: both. */
  readonly ordered?: boolean | undefined
}

/**
 * The objects to export for a save: the copy for `halley undo` of what a command is about to change
 * (../undo/saves.ts). Ordered keys are marked.
 */
export interface Part {
  readonly has: (key: string) => boolean
  /**
   * All its keys, if they are few. They are then fetched one by one, in place of the pages and the
   * check.
   */
  readonly keys?: ReadonlySet<string>
  /** The part has nothing but instances of these ordered classes, and Halley's own objects. */
  readonly classes?: readonly string[]
}

type Page = Omit<ExportPage, 'objects'> & {
  readonly objects: readonly Exported[]
  readonly ordered?: true
}

/**
 * The check covers objects written up to this long after the export began, because that moment is
 * known only roughly.
 */
const CHECKED_BEYOND_MS = 3_000

/** Runs one export, and keeps count of what its output has. */
export class Collector {
  readonly #retries: Retries
  readonly #ordered: boolean | undefined
  readonly #part: Part | undefined
  readonly #keys = new KeySet()
  /** Halley's own objects, such as the catalog. A save does not count them. */
  #reservedObjects = 0
  #objects = 0
  #sends = 0
  /** The smallest write quorum (W) that any object has chosen for itself. */
  #minW = Number.POSITIVE_INFINITY

  /**
   * @param ordered true exports only ordered objects, false only always-writable ones. Default:
   *   both
   * @param part the objects to export. Default: all
   */
  constructor(retries: Retries, ordered?: boolean, part?: Part) {
    this.#part = part
    this.#ordered = ordered
    this.#retries = retries
  }

  /** Counts a line that is in the output. */
  note(object: object): void {
    if ('send' in object) this.#sends++
    if (isRowsPart(object) || !('key' in object)) return
    const { key, ordered, w, versions = [{ w }] } = object as Exported
    this.#keys.add(markedKeyOf(object))
    this.#objects++
    if (ordered && key.startsWith(RESERVED_PREFIX)) this.#reservedObjects++
    for (const { w } of versions) this.#minW = Math.min(this.#minW, w ?? this.#minW)
  }

  /**
   * Writes the export: the pages, the check, and the last line. `doubts` lists the reasons why
   * objects may be missing.
   * @param from where a resumed export continues
   */
  async collect(
    output: Pick<Output, 'write'>,
    from?: Checkpoint
  ): Promise<ExportTotals & Pick<Checkpoint, 'flaw'> & { readonly doubts: readonly string[] }> {
    const status = await this.#retries.ask<Status>({ method: 'GET', path: '/v1/status' })
    let checkpoint: Checkpoint = from ?? {
      ordered: this.#ordered,
      at: status.sentAt ?? wallMs(),
      next: this.#part?.keys === undefined ? '' : undefined,
      silent: [],
      unread: []
    }
    const part = this.#part
    const write = (lines: readonly object[]): Promise<void> => {
      const objects = lines.filter((line) => part === undefined || keysOf(line).some(part.has))
      for (const object of objects) this.note(object)
      return output.write(objects, checkpoint)
    }
    let received = 0
    // Whether the pages have covered as many records as the node has counted. Then none is missing.
    // The node sends `total` only in that case. A resumed export has not `received` the earlier
    // pages, so it makes the check all the same.
    let isCounted = false
    while (checkpoint.next !== undefined) {
      const { ordered } = checkpoint
      const page = await this.#page({
        next: checkpoint.next || undefined,
        ordered,
        classes: part?.classes?.join()
      })
      const { objects, sends = [], silent, flaw, revision, next } = page
      received += objects.length
      isCounted ||= page.total === received
      const unread = page.ordered ? page.unread.map(orderedKey) : page.unread
      if (checkpoint.next === '') await output.write([await this.#firstLine(ordered !== false)])
      checkpoint = {
        ...checkpoint,
        next,
        silent,
        flaw,
        revision,
        unread: [...checkpoint.unread, ...unread]
      }
      await write([...objects, ...sends])
    }

    const { at, silent } = checkpoint
    /** Exports one object, unless the output has it already. Resolves to whether it was added. */
    const addIfMissing = async (key: string): Promise<boolean> => {
      if (this.#keys.has(key) || part?.has(key) === false) return false
      const query = { key: bareKey(key), ordered: isOrdered(key) || undefined }
      for await (const { objects } of pagesOf((next) => this.#page({ ...query, next })))
        await write(objects)
      return this.#keys.has(key)
    }
    if (part?.keys !== undefined) {
      await output.write([await this.#firstLine(part.keys.values().some(isOrdered))])
      for (const key of part.keys) await addIfMissing(key)
    }
    // The check. /v1/keys lists only always-writable objects.
    const needsListing = !isCounted && !checkpoint.ordered && part?.keys === undefined
    const skipped = needsListing ? await this.#checkListing(at, addIfMissing) : 0
    for (const key of checkpoint.unread) await addIfMissing(key)
    const unread = checkpoint.unread.filter((key) => !this.#keys.has(key)).map(bareKey)

    // Each write is on W nodes, so nothing is missing as long as fewer than W nodes were silent.
    const w = Math.min(this.#minW, status.body.quorum.w)
    const doubts = [
      // Neither a flaw nor an unreadable object counts for a save (`part`). A save with a flaw is
      // better than none, and an undo cannot lose an object that is unreadable already.
      !part && checkpoint.flaw,
      silent.length >= w && `no answer from ${silent.join(', ')} (down, or without --allow-export)`,
      !part && unread.length > 0 && `no readable copy of ${unread.join(', ')}`,
      skipped > 0 &&
        `the listing skipped ${skipped} of this node's objects, which were added, and may have skipped those of others`
    ].filter((doubt) => typeof doubt === 'string')
    const objects = this.#objects
    await output.write([
      {
        end: true,
        objects,
        ...(this.#sends > 0 && { sends: this.#sends }),
        ...(checkpoint.revision !== undefined && { revision: checkpoint.revision, at: wallMs() }),
        ...(doubts.length > 0 && { incomplete: true })
      }
    ])
    if (part === undefined) return { objects, silent, unread, doubts }
    return {
      objects: objects - this.#reservedObjects,
      silent,
      unread,
      doubts,
      flaw: checkpoint.flaw
    }
  }

  /**
   * Adds the objects that the node lists and the pages lacked.
   * @param beganAt when the export began
   * @returns how many of them the pages should have had, because they existed before that
   */
  async #checkListing(
    beganAt: number,
    addIfMissing: (key: string) => Promise<boolean>
  ): Promise<number> {
    let skipped = 0
    for await (const { keys } of keyPages(this.#retries))
      for (const { key, writtenAt } of keys) {
        // Objects that were written after the export began are left out. Otherwise the check would
        // never end while clients keep writing.
        if (writtenAt > beganAt + CHECKED_BEYOND_MS || this.#keys.has(key)) continue
        // `writtenAt` may come from another node's clock, so only an object that is older by more
        // than the skew surely existed when the export began.
        const isAdded = await addIfMissing(key)
        if (isAdded && writtenAt < beganAt - CLOCK_SKEW_MS) skipped++
      }
    return skipped
  }

  /**
   * For `--set-aside`: writes an export of the old copies that the node has set aside after a long
   * absence.
   */
  async collectSetAside(output: Pick<Output, 'write'>): ReturnType<Collector['collect']> {
    await output.write([await this.#firstLine(false)])
    const unread: string[] = []
    let objects = 0
    const pageAfter = (next?: string) => this.#page({ next }, '/v1/set-aside')
    for await (const page of pagesOf(pageAfter)) {
      const lines = page.objects
      await output.write(lines)
      objects += lines.length
      unread.push(...page.unread)
    }
    const doubts = unread.length === 0 ? [] : [`no readable copy of ${unread.join(', ')}`]
    await output.write([{ end: true, objects, ...(doubts.length > 0 && { incomplete: true }) }])
    return { objects, silent: [], unread, doubts }
  }

  /**
   * The first line of the file. It has the cluster's highest revision, because an import needs that
   * before it stores the first ordered object (revisions.ts).
   */
  async #firstLine(hasOrdered: boolean): Promise<object> {
    const at = new Date(wallMs()).toISOString()
    const found = hasOrdered ? await readRevisions(this.#retries) : undefined
    return {
      halley: 'export',
      at,
      ...(found && { cluster: found.cluster, revision: found.highest })
    }
  }

  async #page(query: Query, route = '/v1/export'): Promise<Page> {
    const path = withQuery(route, query)
    return (await this.#retries.ask<Page>({ method: 'GET', path, isExport: true })).body
  }
}

/** The marked key of an object, or those of the objects at the ends of a send. */
function keysOf(line: object): string[] {
  if (!('send' in line)) return [markedKeyOf(line)]
  const { kind, from, to } = line as ExportedSend
  return (kind === 'message' ? [from, to] : [from]).map(orderedKey)
}

/**
 * The keys that have been exported, each as a 64-bit hash. One Set holds at most 16 million
 * entries, so there are many: the top 11 bits choose the Set, and the other 53 fit into one number.
 */
class KeySet {
  readonly #sets: Set<number>[] = []

  add(key: string): void {
    const [set, rest] = this.#place(key)
    set.add(rest)
  }

  has(key: string): boolean {
    const [set, rest] = this.#place(key)
    return set.has(rest)
  }

  #place(key: string): [Set<number>, number] {
    const { high, low } = hashBits(key)
    const at = high >>> 21
    this.#sets[at] ??= new Set()
    return [this.#sets[at], (high % 2 ** 21) * 2 ** 32 + low]
  }
}
