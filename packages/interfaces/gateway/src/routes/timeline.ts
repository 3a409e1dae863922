// Turns the journal of a workflow's run into its timeline. The journal has an entry for each input,
// and a step begins in one entry and ends in another. The timeline has one item for each step, with
// its duration and the beginning of its outcome, which is what a person wants to read.
import { defined } from '@halley/basics'
import { type ResponseHead, toPlainJson, type Value } from '@halley/model'
import type { JournalEntry } from 'halley'

/** `aborted`: the run has stopped waiting for the step. */
type StepState = 'pending' | 'done' | 'failed' | 'timed out' | 'aborted'

export interface TimelineItem {
  /** The kind of a step, or `start`, `signal` or `cancel` for an input from outside. */
  readonly kind: string
  readonly name: string
  /** Milliseconds since 1970. */
  readonly at: number
  /** The number of a step. Inputs have none, and no `state`. */
  readonly step?: number
  readonly state?: StepState
  readonly endedAt?: number
  /** When a sleep ends, or a wait for a signal times out. */
  readonly until?: number
  /** The beginning of the arguments, the value, the response or the error. */
  readonly detail?: string
  /** The user, or the key of the instance, that an input came from. */
  readonly by?: string
}

const DETAIL_CHARACTERS = 200

export class Timeline {
  readonly #limit: number
  readonly #items: TimelineItem[] = []
  readonly #pending = new Map<number, TimelineItem>()

  /**
   * @param limit the most items to keep. The start and the steps that are pending are always kept
   */
  constructor(limit: number) {
    this.#limit = limit
  }

  add(entry: JournalEntry): void {
    const { type, at, name = '', value, caller, began = [], ended = [] } = entry
    const by = caller?.user ?? caller?.object
    if (type === 'outcome') this.#takeOutcome(entry)
    else if (type !== 'timer')
      this.#items.push({ kind: type, name, at, ...detailOf(value), ...defined({ by }) })
    for (const step of began) this.#begin(step, at)
    for (const step of ended) this.#end(step, at, (item) => stateAfter(item, entry))
  }

  /**
   * @param endedAt when the run has completed or was cancelled, which ends the steps that it no
   *   longer waits for
   * @returns the items, and how many were left out at the beginning
   */
  finish(endedAt: number | undefined): { items: TimelineItem[]; omitted: number } {
    if (endedAt !== undefined)
      for (const step of this.#pending.keys()) this.#end(step, endedAt, () => 'aborted')
    const from = this.#items.length - this.#limit
    const kept = this.#items.filter(
      ({ kind, state }, at) => at >= from || kind === 'start' || state === 'pending'
    )
    return { items: kept, omitted: this.#items.length - kept.length }
  }

  /** Adds the outcome of a step to its item, and ends the step unless more outcomes follow. */
  #takeOutcome({ step = 0, at, value, body, error, more, isRetried }: JournalEntry): void {
    const item = this.#pending.get(step)
    if (item === undefined) return
    // A streamed response has its head in the first of several outcomes.
    if (item.kind !== 'fetch') Object.assign(item, detailOf(value))
    else if (value !== undefined)
      Object.assign(item, { detail: showResponse(value as ResponseHead, body) })
    if (error !== undefined)
      Object.assign(item, { detail: shortened(`${error.message} (${error.code})`) })
    // The detail of a response begins with its status, so this finds a 4xx or a 5xx.
    const isRefused = item.kind === 'fetch' && /^[45]/.test(item.detail ?? '')
    const hasFailed = isRetried || error !== undefined || isRefused
    if (isRetried || !more) this.#end(step, at, () => (hasFailed ? 'failed' : 'done'))
    // `isRetried`: an operator has discarded the outcome, so the step runs again. The failed
    // attempt keeps its item, and the new attempt gets another.
    if (isRetried) this.#begin({ step, kind: item.kind, name: item.name }, at)
  }

  #begin(
    { step, kind, name, until }: Omit<JournalEntry['began'][number], 'digest'>,
    at: number
  ): void {
    const item: TimelineItem = { step, kind, name, at, state: 'pending', ...defined({ until }) }
    this.#items.push(item)
    this.#pending.set(step, item)
  }

  #end(step: number, endedAt: number, stateOf: (item: TimelineItem) => StepState): void {
    const item = this.#pending.get(step)
    if (item !== undefined) Object.assign(item, { endedAt, state: stateOf(item) })
    this.#pending.delete(step)
  }
}

/**
 * The state of a step that has ended without an outcome of its own, judged by the entry that ended
 * it.
 */
function stateAfter(
  { kind, until = Infinity }: TimelineItem,
  { type, at }: JournalEntry
): StepState {
  const isDue = type === 'timer' && until <= at
  if (kind === 'sleep') return isDue ? 'done' : 'aborted'
  // What ends a wait for a signal (`receive`) is the signal, its timeout, or a cancellation.
  if (kind !== 'receive' || type === 'cancel') return 'aborted'
  return isDue ? 'timed out' : 'done'
}

function showResponse({ status, statusText }: ResponseHead, body: Uint8Array | undefined): string {
  const text = new TextDecoder()
    .decode(body?.subarray(0, 4 * DETAIL_CHARACTERS))
    .replace(/\s+/g, ' ')
  return shortened([status, statusText, text].filter(Boolean).join(' ').trim())
}

function detailOf(value: unknown): Pick<TimelineItem, 'detail'> {
  return value === undefined || value === null
    ? {}
    : { detail: shortened(JSON.stringify(toPlainJson(value as Value))) }
}

function shortened(text: string): string {
  return text.length > DETAIL_CHARACTERS
    ? `${text.slice(0, DETAIL_CHARACTERS).toWellFormed()}…`
    : text
}
