// `halley call --each FILE`: loads instances in bulk, by calling a method once for each record of a
// file. The class's own code runs, so its checks and indexes apply.
//
// 1. A regular file is read once without calling anything, so that a mistake in it changes nothing.
// 2. Many calls are in flight, but those of one instance follow each other in the order of the
//    file.
// 3. A call that the class refuses is reported, and the load continues. Any other failure ends it.
// 4. The same command may be repeated at any time: it makes only the calls that have had no effect
//    yet (progress.ts).
//
// The progress file has a slot for each record. It is `new` if the call has had no effect, `sent`
// if it may have had one, and `done` after a success. A `sent` call is retried with the id in its
// slot, so that the cluster answers from its receipt: the stored result of the call with that id.

import {
  askUntilAnswered,
  type ClassList,
  CliError,
  classPath,
  explain,
  grouped,
  inputName,
  isFromMethod,
  isStream,
  type NodeOptions,
  plural,
  printWarning,
  Retries,
  resumable,
  reworded,
  stopRequest,
  type Terminal,
  unless
} from '@halley/cli-kit'
import { wallMs } from '@halley/clock'
import { causeOf, effectOf, isRemembered } from '@halley/model/retries'
import { type CallPattern, type RecordCall, readCalls } from './calls.ts'
import { digestOf, Progress } from './progress.ts'
import type { ColumnTypes } from './record.ts'
import { atLine } from './record.ts'
import { inFile } from './records.ts'

export interface LoadOptions extends NodeOptions {
  readonly each: string
  readonly types?: ColumnTypes
  readonly progress?: string
  readonly repeatUnknown?: boolean
}

export interface LoadPlan extends CallPattern {
  readonly name: string
  readonly method: string
}

/** Calls in flight. They share the log entries and disk syncs of the nodes. */
const CONCURRENCY = 64

/**
 * If the class refuses the arguments of this many first records, the mistake is in the command, and
 * the load ends.
 */
const FIRST_RECORDS = 10

type Outcome = 'called' | 'skipped' | 'refused' | 'unknown'

/** @throws CliError LOAD_INCOMPLETE, INTERRUPTED, FILE_INVALID, and those of the node */
export async function load(
  plan: LoadPlan,
  options: LoadOptions,
  terminal: Terminal
): Promise<void> {
  const retries = new Retries(options, terminal)
  const purpose = await purposeOf(plan, retries)
  const warn = (doubt: string) =>
    printWarning(terminal, options, `${inputName(options.each)} ${doubt}`, 'warning')
  // Only the first pass warns. For a pipe, that is the pass that makes the calls.
  const calls = (isFirstPass: boolean) =>
    readCalls(options.each, plan, options.types ?? new Map(), isFirstPass ? warn : undefined)
  let total: number | undefined
  if (!(await isStream(options.each))) {
    total = 0
    for await (const { number } of calls(true)) total = number
  }
  const progress = await Progress.open(options.progress ?? `${options.each}.${purpose}.progress`)
  try {
    await new Load({ plan, options, terminal, retries, progress, purpose, total }).run(() =>
      calls(total === undefined)
    )
  } finally {
    terminal.status?.('')
    await progress.close()
  }
}

/**
 * The purpose of a load: a short hash of the cluster, the class and the method. It is part of the
 * name of the progress file, so loading the same file elsewhere starts afresh. So does loading it
 * into a class that was removed and deployed again.
 */
async function purposeOf({ name, method }: LoadPlan, retries: Retries): Promise<string> {
  const { audience } = await retries.get<{ audience?: string[] }>('/v1/hello')
  // The first part of an audience is the cluster's id.
  const cluster = audience?.[0]?.split('.')[0]
  // The token of a web page may call methods, but not list classes.
  const list = await retries.get<ClassList>('/v1/classes').catch(unless('RIGHT_MISSING'))
  const since = list?.classes.find((one) => one.name === name)?.firstVersion
  return digestOf([cluster, name, method, ...(since ? [since] : [])]).slice(0, 8)
}

interface LoadParts {
  readonly plan: LoadPlan
  readonly options: LoadOptions
  readonly terminal: Terminal
  readonly retries: Retries
  readonly progress: Progress
  readonly purpose: string
  /** The number of records. Undefined for a pipe. */
  readonly total: number | undefined
}

class Load {
  readonly #parts: LoadParts
  readonly #counts = { called: 0, skipped: 0, refused: 0, unknown: 0 }
  /** The last unfinished call of each instance. */
  readonly #lastCalls = new Map<string, Promise<void>>()
  #unfinished = 0
  #firstRecordsRefused = 0
  /** Wakes `#startAll` when a call has finished, so that fewer than CONCURRENCY are in flight. */
  #onRoom = (): void => {}
  /** The error that ends the load. Once it is set, no further call begins. */
  #failure: unknown

  constructor(parts: LoadParts) {
    this.#parts = parts
  }

  async run(calls: () => AsyncIterable<RecordCall>): Promise<void> {
    const { total, progress } = this.#parts
    // A file is compared with the progress before any call is made. A pipe can be compared only
    // record by record, in `#startAll`.
    if (total !== undefined && progress.hasBegun)
      for await (const call of calls()) this.#checkUnchanged(call)
    const stop = stopRequest()
    const interrupted = stop.requested.then(() => {
      this.#failure ??= new CliError('INTERRUPTED', 'interrupted')
    })
    const started = this.#startAll(calls()).catch((error: unknown) => {
      this.#failure ??= error
    })
    await Promise.race([started, interrupted])
    await Promise.all(this.#lastCalls.values())
    stop.dispose()
    this.#report()
  }

  async #startAll(calls: AsyncIterable<RecordCall>): Promise<void> {
    for await (const call of calls) {
      if (this.#unfinished === CONCURRENCY)
        await new Promise<void>((resolve) => (this.#onRoom = resolve))
      if (this.#failure !== undefined) return
      this.#checkUnchanged(call)
      this.#unfinished++
      const finished = this.#makeAfter(this.#lastCalls.get(call.id), call).then(() => {
        if (this.#lastCalls.get(call.id) === finished) this.#lastCalls.delete(call.id)
        this.#unfinished--
        this.#onRoom()
      })
      this.#lastCalls.set(call.id, finished)
    }
  }

  #digestOf({ id, args }: RecordCall): string {
    return digestOf([this.#parts.purpose, id, args])
  }

  /**
   * Throws if a record differs from the one that an earlier load sent. Records are known by
   * position, so an insertion would shift all later ones.
   */
  #checkUnchanged(call: RecordCall): void {
    const { progress, options } = this.#parts
    const { state, digest } = progress.read(call.number)
    if (state === 'new' || digest === this.#digestOf(call)) return
    const why = `an earlier load has made another call for record ${call.number}, or the class was removed since. Correct refused records in place, and add new ones at the end; or remove ${progress.file} to make all calls again`
    throw inFile(options.each, atLine(call.line, why))
  }

  async #makeAfter(previous: Promise<void> | undefined, call: RecordCall): Promise<void> {
    const { terminal, total } = this.#parts
    await previous
    if (this.#failure !== undefined) return
    try {
      const outcome = await this.#make(call)
      this.#counts[outcome]++
    } catch (error) {
      this.#failure ??= error instanceof CliError ? this.#located(error, call) : error
    }
    if (call.number % 100 === 0)
      terminal.status?.(
        `record ${grouped(call.number)}${total === undefined ? '' : ` of ${grouped(total)}`}`
      )
  }

  /** Makes one call, unless an earlier load has made it, and keeps its slot up to date. */
  async #make(call: RecordCall): Promise<Outcome> {
    const { plan, options, progress, retries } = this.#parts
    const earlier = progress.read(call.number)
    if (earlier.state === 'done') return 'skipped'
    const isRetry = earlier.state === 'sent'
    const slot = isRetry ? earlier : await progress.begin(call.number, this.#digestOf(call))
    const sentAgoMs = isRetry ? Math.abs(wallMs() - slot.sentAt) : undefined
    const path = classPath(plan.name, call.id, plan.method)
    try {
      const request = { method: 'POST', path, body: call.args, isOneOfMany: true } as const
      await askUntilAnswered(options, request, { id: slot.id, sentAgoMs, retries })
    } catch (error) {
      if (!(error instanceof CliError)) throw error
      // `isRemembered`: the cluster cannot tell whether the earlier attempt ran, and says so for
      // every retry with its id. With --repeat-unknown, the slot is reset, and the call is made
      // again with a new id.
      const isRepeated = isRetry && isRemembered(error) && options.repeatUnknown
      // A call without effect is reset too, so that the next load makes it again. But an error that
      // every record would get, such as an unknown class, says nothing about an earlier attempt, so
      // a retried call then stays `sent`.
      const isWithoutEffect = effectOf(error) === 'none' && !(isRetry && isOfAllRecords(error))
      if (isRepeated || isWithoutEffect) progress.write(call.number, { ...slot, state: 'new' })
      return isRepeated ? this.#make(call) : this.#outcomeOf(error, call)
    }
    progress.write(call.number, { ...slot, state: 'done' })
    return 'called'
  }

  /** Reports the failure of one call. @throws CliError if it ends the load */
  #outcomeOf(error: CliError, call: RecordCall): Outcome {
    const { options, terminal } = this.#parts
    // `causeOf` is undefined if the call itself is at fault. After such a refusal the load
    // continues, and also if the cluster cannot tell whether the call ran (`isRemembered`).
    const isRefusal = causeOf(error) === undefined
    if (isOfAllRecords(error) || !(isRefusal || isRemembered(error))) throw error
    const isFirstRefused = error.code === 'ARGUMENTS_INVALID' && call.number <= FIRST_RECORDS
    if (isFirstRefused && ++this.#firstRecordsRefused === FIRST_RECORDS) throw error
    terminal.err(explain(this.#located(error, call), options.json === true))
    return isRefusal ? 'refused' : 'unknown'
  }

  /** Adds the record's line and id to the error, and advice if the arguments were refused. */
  #located(error: CliError, { line, id, emptyColumns }: RecordCall): CliError {
    const { options, plan } = this.#parts
    const { each } = options
    const written = plan.args
      .map((one) => ('field' in one ? `{${one.field}}` : 'a constant'))
      .join(', ')
    const aboutCells =
      emptyColumns.length > 0
        ? `the record has no value for ${emptyColumns.join(', ')}, because an empty cell with a type is left out`
        : 'a cell of a CSV file is text, also an empty one, unless --types names its column'
    const advice =
      error.code === 'ARGUMENTS_INVALID'
        ? `${written && `; the arguments are ${written}`}; ${aboutCells}`
        : ''
    const message = `${inputName(each)}, line ${line} (${id}): ${error.message}${advice}`
    return reworded(error, message, { record: { file: each, line, id } })
  }

  #report(): void {
    const { options, terminal, progress } = this.#parts
    const counts = this.#counts
    const { called, skipped, refused, unknown } = counts
    const made = `made ${plural(called, 'call')}`
    if (this.#failure !== undefined)
      throw resumable(this.#failure, `${made}; the same command continues`, counts)
    const before =
      skipped === 0 ? '' : `; skipped ${grouped(skipped)} that ${progress.file} lists as made`
    terminal.out(
      options.json ? JSON.stringify({ ...counts, progress: progress.file }) : made + before
    )
    if (called === 0 && skipped > 0 && !options.json)
      terminal.err(
        `warning: nothing was loaded; if the instances are gone, remove ${progress.file} and repeat the command`
      )
    const left = [
      refused > 0 &&
        `${plural(refused, 'call was', 'calls were')} refused: correct them, and repeat the command`,
      unknown > 0 &&
        `${plural(unknown, 'call')} may or may not have run: look at those instances; --repeat-unknown calls them again`
    ].filter(Boolean)
    if (left.length > 0) throw new CliError('LOAD_INCOMPLETE', left.join('; '), counts)
  }
}

/** Whether every other record would be refused too. */
function isOfAllRecords(error: CliError): boolean {
  if (error.code === 'METHOD_UNKNOWN') return true
  return (
    !isFromMethod(error) &&
    /^(?:CLASS_UNKNOWN|NOT_A_NODE|REQUEST_INVALID|FILE_\w+)$/.test(error.code)
  )
}
