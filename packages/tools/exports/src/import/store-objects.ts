// For `halley import` and `halley restore`: sends the objects of an export or a backup to a node,
// several at a time. If that fails or is interrupted, the error says where to resume.
//
// Besides objects, the input has waiting sends, and remarks: the revisions of its source, or why it
// is not whole (a flaw). `SendsImport` takes both out, pauses timers and deliveries, and stores the
// sends last. If timers have run before an import is resumed, the ordered objects are stored again
// (`isRepeating`).

import { setTimeout } from 'node:timers/promises'
import {
  asJson,
  CliError,
  type Command,
  joinPresent,
  keyArgument,
  type ObjectOptions,
  plural,
  quoted,
  Retries,
  resumable,
  reworded,
  stopRequest,
  type Terminal,
  unless
} from '@halley/cli-kit'
import { parsedBytesOf, RESERVED_PREFIX } from '@halley/model'
import { BATCH_OBJECTS, BATCH_VALUES, Batches, bodyOf, type Imported } from './batches.ts'
import { type Remark, type Resumption, SendsImport, type SendToStore } from './sends.ts'

/** No further object is read while those in flight take this much heap. */
const IN_FLIGHT_BYTES = 16 * 1024 * 1024

/** A batch has more than BATCH_OBJECTS only while it is smaller than this. */
const SMALL_BATCH_BYTES = 1024 * 1024

/** An interrupted import waits this long for the answers about the objects in flight. */
const SETTLE_MS = 5_000

export interface ObjectToStore {
  readonly key: string
  /** The object as `POST /v1/import` takes it. */
  readonly object: object
  /** The object's line in a file. */
  readonly line?: number
}

/** Whether a line of an export has only rows, of an object that follows. */
export function isRowsPart(line: object): boolean {
  return 'part' in line && !('value' in line || 'versions' in line)
}

export interface Selection extends Pick<ObjectOptions, 'ordered'> {
  /** Only the objects with these keys; none means all. */
  readonly keys: readonly string[]
  /**
   * With `ordered`: only objects whose keys have this prefix are needed. It is only a hint, and the
   * reader may yield others too.
   */
  readonly prefix?: string
}

/** Reads an export or a backup from its start. */
export type Read = (selection: Selection) => AsyncIterable<ObjectToStore | SendToStore | Remark>

/** The catalog of classes, and their sources. */
export const CLASSES: Selection = { keys: [], ordered: true, prefix: RESERVED_PREFIX }

export interface StoreOptions extends ObjectOptions {
  readonly ifAbsent?: boolean
  readonly after?: string
  /**
   * For an undo: the node replaces an instance only while the calls of its class are held
   * (../undo/hold.ts).
   */
  readonly whileHeld?: boolean
  /** Is told what has become of each object. */
  readonly onOutcome?: ((object: object, outcome: Outcome) => void) | undefined
}

/** Adds the options of `storeObjects`. */
export function withStoreOptions(command: Command): Command {
  return command
    .withOrdered('include only ordered objects (default: both kinds, each to its own key space)')
    .withOwnerKey()
    .option('--if-absent', 'skip objects that already exist')
    .option(
      '--after <key>',
      'resume after a failure, by skipping all objects up to the key that the error message names',
      keyArgument
    )
    .withNode()
}

interface StoreCounts {
  imported: number
  /** Left as they were, because of --if-absent. */
  kept: number
  expired: number
}

/** `unknown`: the object has failed or got no answer, and may be stored all the same. */
export type Outcome = keyof StoreCounts | 'unknown'

/** Stores the objects, and prints how many. @throws CliError */
export async function storeObjects(
  lines: AsyncIterable<ObjectToStore | SendToStore | Remark>,
  options: StoreOptions & Selection & { readonly isPartial?: boolean },
  terminal: Terminal,
  resumption?: Resumption
): Promise<void> {
  const upload = new Upload(options, terminal)
  const sends = new SendsImport(
    new Retries(options, terminal),
    options.keys.length === 0 && !options.isPartial,
    options.after === undefined ? undefined : resumption
  )
  const objects = skipThrough(options.after, sends.objectsOf(lines), () => sends.isRepeating)
  const stop = stopRequest()
  const interrupted = stop.requested.then(() =>
    Promise.reject(new CliError('INTERRUPTED', 'interrupted'))
  )
  try {
    await Promise.race([upload.all(objects), interrupted])
    await Promise.race([sends.finish(upload.hasKeptOrdered), interrupted])
  } catch (error) {
    await upload.abandon(error)
    sends.abandon()
    if (sends.hasBegun)
      throw resumable(
        error,
        'some sends may be delivered; import everything again, into an empty cluster'
      )
    const { imported } = upload.done
    const after = upload.doneUpTo
    if (after === options.after && imported === 0) throw error
    const resume = after === undefined ? '' : `; to resume, add --after ${quoted(after)}`
    // The objects that got no answer may have been stored too.
    throw resumable(error, `at least ${plural(imported, 'object')} had been imported${resume}`, {
      imported,
      after
    })
  } finally {
    stop.dispose()
  }
  const { done } = upload
  terminal.out(
    options.json ? JSON.stringify({ ...done, ...sends.counts }) : show(done) + sends.summary
  )
  if (!options.json) for (const warning of sends.warnings) terminal.err(`halley: ${warning}`)
  if (done.imported + done.kept + done.expired === 0)
    terminal.err('halley: there were no objects to import')
  if (sends.flaws.size > 0)
    throw new CliError(
      'IMPORT_INCOMPLETE',
      `what was there is stored, but: ${[...sends.flaws].join('; ')}`,
      {
        ...done
      }
    )
}

/**
 * Skips the objects up to and including this key, if one is given.
 * @param isRepeating while this returns true, ordered objects are not skipped
 */
export function skipThrough(
  key: string | undefined,
  objects: AsyncIterable<ObjectToStore>,
  isRepeating = () => false
): AsyncIterable<ObjectToStore> {
  return key === undefined ? objects : objectsAfter(key, objects, isRepeating)
}

async function* objectsAfter(
  key: string,
  objects: AsyncIterable<ObjectToStore>,
  isRepeating: () => boolean
): AsyncGenerator<ObjectToStore> {
  let isFound = false
  for await (const object of objects) {
    if (isFound || (isRepeating() && 'ordered' in object.object)) yield object
    isFound ||= object.key === key && !isRowsPart(object.object)
  }
  if (!isFound)
    throw new CliError('KEY_ABSENT', `there is no object ${key} to resume after`, { key })
}

/**
 * Sends the objects in rounds: it starts objects until a batch is full, and then waits for them
 * all. The first failure ends the upload after its round.
 */
class Upload {
  readonly done: StoreCounts = { imported: 0, kept: 0, expired: 0 }
  /** Whether --if-absent has kept an ordered object. */
  hasKeptOrdered = false
  readonly #retries: Retries
  readonly #path: string
  readonly #batches: Batches
  readonly #onOutcome: StoreOptions['onOutcome']
  readonly #inFlight = new Map<string, Promise<void>>()
  /**
   * For each object that is in flight or has failed, in the order of the input: the key before it,
   * after which an import would resume.
   */
  readonly #unfinished = new Map<ObjectToStore, string | undefined>()
  #bytes = 0
  /** Whether the objects in flight are always-writable values. */
  #hasOnlyValues = true
  #last: string | undefined
  #failure: { readonly error: unknown } | undefined

  constructor(options: StoreOptions, terminal: Terminal) {
    this.#retries = new Retries(options, terminal)
    this.#path = `/v1/import${options.ifAbsent ? '?ifNoneMatch=*' : options.whileHeld ? '?whileHeld=true' : ''}`
    this.#batches = new Batches(options, this.#path)
    this.#onOutcome = options.onOutcome
    this.#last = options.after
  }

  /** All objects up to this key are stored. */
  get doneUpTo(): string | undefined {
    return this.#unfinished.size === 0 ? this.#last : this.#unfinished.values().next().value
  }

  async all(objects: AsyncIterable<ObjectToStore>): Promise<void> {
    const inFlight = this.#inFlight
    try {
      for await (const object of objects) {
        // Of two lines with one key the later one wins, and the parts of an object's rows keep
        // their order.
        if (inFlight.has(object.key)) await this.#drain()
        if (this.#failure !== undefined) break
        this.#unfinished.set(object, this.#last)
        if (!isRowsPart(object.object)) this.#last = object.key
        inFlight.set(object.key, this.#storeOne(object))
        this.#hasOnlyValues &&= !('ordered' in object.object || 'code' in object.object)
        if (this.#isFull) await this.#drain()
      }
    } finally {
      await this.#drain()
    }
    if (this.#failure !== undefined) throw this.#failure.error
  }

  /** Starts no further object, and reports the outcomes of those in flight, for an undo. */
  async abandon(error: unknown): Promise<void> {
    this.#failure ??= { error }
    await Promise.race([this.#drain(), setTimeout(SETTLE_MS, undefined, { ref: false })])
    for (const { object } of this.#unfinished.keys()) this.#onOutcome?.(object, 'unknown')
  }

  get #isFull(): boolean {
    const isCheap = this.#hasOnlyValues && this.#bytes < SMALL_BATCH_BYTES
    const most = isCheap && !this.#batches.hasFailed ? BATCH_VALUES : BATCH_OBJECTS
    return this.#inFlight.size >= most || this.#bytes > IN_FLIGHT_BYTES
  }

  /**
   * Waits for all objects in flight. Those of the next batch then share its messages and disk
   * syncs.
   */
  async #drain(): Promise<void> {
    this.#batches.flush()
    await Promise.all(this.#inFlight.values())
    this.#hasOnlyValues = true
  }

  async #storeOne(object: ObjectToStore): Promise<void> {
    const json = bodyOf(object.object)
    const bytes = parsedBytesOf(json.toString('latin1'))
    this.#bytes += bytes
    try {
      const outcome = await this.#send(json)
      if (!isRowsPart(object.object)) {
        this.done[outcome]++
        this.#onOutcome?.(object.object, outcome)
      }
      this.hasKeptOrdered ||= outcome === 'kept' && 'ordered' in object.object
      this.#unfinished.delete(object)
    } catch (error) {
      this.#failure ??= { error: withLocation(error, object) }
    }
    this.#inFlight.delete(object.key)
    this.#bytes -= bytes
  }

  // An import runs no handler and replaces what is there, so it is idempotent.
  async #send(json: Buffer): Promise<keyof StoreCounts> {
    const batched = await this.#batches.send(json)
    if (batched !== undefined) this.#retries.answered()
    if (batched?.error?.code === 'PRECONDITION_FAILED') return 'kept'
    const alone = () =>
      this.#retries.post<Imported>(this.#path, asJson(json)).catch(unless('PRECONDITION_FAILED'))
    const stored = batched?.versions === undefined ? await alone() : batched
    if (stored === undefined) return 'kept'
    // The node makes no version of an object whose lifetime has ended.
    return stored.versions?.length === 0 ? 'expired' : 'imported'
  }
}

export function withLocation(
  error: unknown,
  { key, line }: Omit<ObjectToStore, 'object'>
): unknown {
  if (!(error instanceof CliError)) return error
  const where = line === undefined ? key : `line ${line} (${key})`
  return reworded(error, `${where}: ${error.message}`, { key, line })
}

function show({ imported, kept, expired }: StoreCounts): string {
  const others = [
    kept > 0 && `${kept} existed and stayed as they were`,
    expired > 0 && `${expired} had expired`
  ]
  return joinPresent([`imported ${plural(imported, 'object')}`, ...others], '; ')
}
