// The runner for `--on network`: runs measuring objects (collector.ts) in a network that is already
// running. It puts them under new keys, collects their rows, and deletes them. Each node logs only
// the handlers that it has run itself, so the list of failures is complete only if the user has
// named every node.
//
// Observations go to a journal (journal.ts) as they arrive. A run that is stopped ends early, with
// partial results. If a run is killed, cannot write its journal or loses its nodes, its objects
// keep running, and the same command continues it.
import { randomBytes } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { defined } from '@halley/basics'
import { eachOf, steadyMs, wallMs } from '@halley/clock'
import { type Quorum, showDuration, type Value } from '@halley/model'
import type { Logged } from 'halley'
import type { Settings } from '../experiment/settings.ts'
import type { Recorder, Runner } from '../rows.ts'
import { payloadOf } from '../users.ts'
import { AT_ONCE, type Collection, Collector, collectionsOf, type Reading } from './collector.ts'
import type { Journal } from './journal.ts'
import { readProgram } from './program.ts'

export interface RunningNetwork {
  /** The addresses of the nodes that the user has named. */
  readonly nodes: readonly string[]
  put(
    key: string,
    object: Partial<Quorum> & { readonly code: string; readonly ttl: number }
  ): Promise<unknown>
  get(key: string, payload: Value | undefined): Promise<Reading>
  /** Resolves to whether the object is gone. */
  delete(key: string): Promise<boolean>
  /**
   * The lines of an object's log at one node, after the given number. Undefined if the node does
   * not provide them.
   */
  logs(node: string, key: string, after: number): Promise<Logged | undefined>
  /** Whether the named nodes know of no others. */
  isWhole(): Promise<boolean>
}

/** The objects expire this long after the planned end, in case the lab is killed. */
const SPARE_MS = 3_600_000
const PROGRESS_MS = 1_000
const NEVER = new AbortController().signal

export function runnerIn(network: RunningNetwork, journal: Journal): Runner {
  return (settings, _seed, recorder, signal) =>
    new Run(network, journal, settings, recorder, signal).execute()
}

class Run {
  readonly #network: RunningNetwork
  readonly #journal: Journal
  readonly #settings: Settings
  readonly #recorder: Recorder
  readonly #signal: AbortSignal
  readonly #collections: readonly Collection[]
  readonly #lasts: number
  readonly #collector: Collector
  /** The number of the last log line that was read, by node and key. */
  readonly #seqs = new Map<string, number>()
  #prefix = `lab-${randomBytes(6).toString('hex')}-`
  #hasAllFailures = true
  /** Whether a node has answered in the latest collection. */
  #isAnswered = false
  /** The time of the last collection, once the measurement is over. Undefined until then. */
  #endedMs: number | undefined

  constructor(
    network: RunningNetwork,
    journal: Journal,
    settings: Settings,
    recorder: Recorder,
    signal: AbortSignal
  ) {
    this.#network = network
    this.#journal = journal
    this.#settings = settings
    this.#recorder = recorder
    this.#signal = signal
    this.#collections = [...collectionsOf(settings)]
    this.#lasts = this.#collections.at(-1)?.at ?? 0
    this.#collector = new Collector(settings.workload.objects, (observation) =>
      journal.add(observation)
    )
  }

  async execute(): Promise<void> {
    const earlier = this.#recover()
    const began = earlier ?? (await this.#begin())
    const expires = Date.parse(began) + this.#lasts + SPARE_MS
    const advice = `The objects stay until ${new Date(expires).toISOString()}: the same command, without --replace, continues the run.`
    const mayMeasure = this.#endedMs === undefined && wallMs() < expires
    if (mayMeasure)
      await this.#measure(began, earlier !== undefined).catch((cause: Error) => {
        throw new Error(`${cause.message}. The saved rows are kept. ${advice}`, { cause })
      })
    // If no node has answered the last collection, the objects have rows that are not saved. They
    // are kept, so that the run can be continued.
    const isOpen = mayMeasure && this.#endedMs === undefined
    if (isOpen) this.#recorder.warn?.(`No node has answered the last collection. ${advice}`)
    else await this.#delete(this.#keys)
    const measuredMs = this.#endedMs ?? this.#collector.latestMs
    const isPartial = this.#endedMs === undefined || measuredMs < this.#lasts
    const when = `The run began at ${began}`
    if (isPartial)
      this.#recorder.warn?.(
        `${when}, and was interrupted after ${showDuration(measuredMs)} of ${showDuration(this.#lasts)}. Its results cover only that time.`
      )
    else if (earlier !== undefined)
      this.#recorder.warn?.(
        `${when} under an earlier command, which was cut off. It lacks the collections of the pause, and lasted ${showDuration(measuredMs)}.`
      )
    this.#recorder.objects?.({
      ...this.#collector.results(this.#hasAllFailures),
      began,
      isPartial,
      isOpen
    })
  }

  get #keys(): string[] {
    return Array.from(
      { length: this.#settings.workload.objects },
      (_, object) => this.#prefix + object
    )
  }

  /** Takes over from a run that was cut off. @returns when that began, if there is one */
  #recover(): string | undefined {
    let began: string | undefined
    for (const entry of this.#journal.recover()) {
      if ('began' in entry) [began, this.#prefix] = [entry.began, entry.prefix]
      else if ('endedMs' in entry) this.#endedMs = entry.endedMs
      else if ('lacksFailures' in entry) this.#hasAllFailures = false
      else this.#collector.restore(entry)
      if ('seq' in entry) this.#seqs.set(`${entry.node} ${entry.key}`, entry.seq)
    }
    return began
  }

  /** Puts the objects. @returns the date at which the measurement begins */
  async #begin(): Promise<string> {
    const { program, quorum } = this.#settings
    const code = await readProgram(program as string)
    const object = { code, ttl: Math.ceil(this.#lasts) + SPARE_MS, ...defined(quorum) }
    const stored: string[] = []
    try {
      await eachOf(this.#keys, { atOnce: AT_ONCE, signal: this.#signal }, async (key) => {
        await this.#network.put(key, object)
        stored.push(key)
      })
      const began = new Date(wallMs()).toISOString()
      this.#journal.add({ began, prefix: this.#prefix })
      return began
    } catch (error) {
      await this.#delete(stored)
      throw error
    }
  }

  /**
   * Collects the rows at the planned times. There is an extra collection at once if the run is
   * being continued, and one when it is stopped, because its objects are about to be deleted.
   */
  async #measure(began: string, isContinued: boolean): Promise<void> {
    // Times count from the beginning of the run, also if an earlier command began it.
    const skippedMs = isContinued ? Math.max(0, wallMs() - Date.parse(began)) : 0
    const zero = steadyMs() - skippedMs
    const elapsedMs = () => Math.floor(steadyMs() - zero)
    // A collection at this moment. It is measured if the next planned one is.
    const unplanned = (): Collection => {
      const at = elapsedMs()
      const { isMeasured } =
        this.#collections.find((one) => one.at >= at) ?? this.#collections.at(-1)!
      return { at, isMeasured }
    }
    const planned = this.#collections.filter(({ at }) => at > skippedMs)
    let endedMs = 0
    try {
      for (const collection of isContinued ? [unplanned(), ...planned] : planned) {
        for (let at = elapsedMs(); at < collection.at; at = elapsedMs()) {
          this.#recorder.progress(at / this.#lasts)
          await setTimeout(Math.min(PROGRESS_MS, collection.at - at), undefined, {
            signal: this.#signal
          })
        }
        await this.#collect(collection, this.#signal)
        endedMs = collection.at
      }
    } catch (error) {
      if (!this.#signal.aborted) throw error
      const last = unplanned()
      await this.#collect(last, NEVER)
      endedMs = last.at
    }
    if (!this.#isAnswered) return
    this.#journal.add({ endedMs })
    this.#journal.sync()
    this.#endedMs = endedMs
  }

  async #collect(collection: Collection, signal: AbortSignal): Promise<void> {
    const { payload } = this.#settings.workload
    this.#isAnswered = false
    const read = async (object: number) => {
      const reading = await this.#network.get(
        this.#prefix + object,
        payload === undefined ? undefined : payloadOf(payload)
      )
      this.#isAnswered ||= !('error' in reading && reading.error === 'NODE_UNREACHABLE')
      return reading
    }
    await this.#collector.collect(collection, read, signal)
    const isComplete = await this.#readLogs(signal)
    if (this.#hasAllFailures && !(isComplete && (await this.#network.isWhole()))) {
      this.#hasAllFailures = false
      this.#journal.add({ lacksFailures: true })
    }
    this.#journal.sync()
  }

  /** Passes the new failures to the collector. Returns whether no line was missed. */
  async #readLogs(signal: AbortSignal): Promise<boolean> {
    const logs = this.#keys.flatMap((key) => this.#network.nodes.map((node) => ({ node, key })))
    const silent = new Set<string>()
    let isLost = false
    await eachOf(logs, { atOnce: AT_ONCE, signal }, async ({ node, key }) => {
      const after = this.#seqs.get(`${node} ${key}`) ?? 0
      const logged = silent.has(node) ? undefined : await this.#network.logs(node, key, after)
      if (logged === undefined) return void silent.add(node)
      isLost ||= logged.lost
      for (const { seq, event, text, failed } of logged.lines) {
        this.#seqs.set(`${node} ${key}`, seq)
        if (failed) this.#collector.failed({ key, event, text, node, seq })
      }
    })
    return silent.size === 0 && !isLost
  }

  async #delete(keys: readonly string[]): Promise<void> {
    let left = 0
    await eachOf(
      keys,
      { atOnce: AT_ONCE },
      async (key) => (await this.#network.delete(key)) || left++
    )
    if (left > 0)
      this.#recorder.warn?.(
        `${left} of the objects ${this.#prefix}* could not be deleted. They expire an hour after the planned end.`
      )
  }
}
