// Checks the histories of a world against the model (compare.ts) and the ledger (ledger.ts), and
// describes and shrinks failures. model/terms.ts defines the terms.
import { inspect } from 'node:util'
import { compare, OUTCOMES, type Outcome, type Verdict } from './compare.ts'
import type { History, World } from './histories.ts'
import { findLoss } from './ledger.ts'
import { type Seen, START } from './model/terms.ts'
import { type Entry, runWorld } from './network.ts'

export interface Result extends Omit<Verdict, 'failure'> {
  readonly seed: number
  readonly history: History
  /** The trace up to a disagreement or a lost write. */
  readonly failure?: string
}

export async function check(world: World): Promise<Result[]> {
  const traces = await runWorld(world)
  return world.histories.map((history, index) => {
    const trace = traces[index]!
    const { failure, ...verdict } = compare(history, trace)
    const loss = findLoss(history, trace)
    if (!failure && !loss) return { seed: world.seed, history, ...verdict }
    const expected = new Set(
      failure?.expected.map((one) => (typeof one === 'string' ? one : showSeen(one)))
    )
    const end = Math.min(failure?.at ?? Infinity, loss?.at ?? Infinity)
    const lines = [
      `--seed ${world.seed} --history ${history.number}: ${show(history.code ?? 'a plain value')}`,
      ...trace
        .slice(0, end + 1)
        .flatMap((entry, at) => showEntry(entry, trace[at + 1], at >= end - 1)),
      ...(failure?.at === end ? [...expected].map((text) => `  the model expects ${text}`) : []),
      ...(loss ? [`  ${loss.at > end ? 'later, ' : ''}${loss.text}`] : [])
    ]
    return { seed: world.seed, history, ...verdict, failure: lines.join('\n') }
  })
}

/**
 * Drops steps for as long as the history fails. Each round tries all steps at once, in one network.
 */
export async function shrink(world: World, failed: Result): Promise<Result> {
  const { history } = failed
  const without = (from: number, count: number) => ({
    ...history,
    steps: history.steps.toSpliced(from, count)
  })
  const shorter = [Infinity, 4, 2, 1].flatMap((count) =>
    history.steps.map((_, at) => without(at, count))
  )
  const histories = shorter.map((one, number) => ({ ...one, number }))
  const failing = (await check({ ...world, histories })).filter(({ failure }) => failure)
  const [shortest] = failing.sort((a, b) => a.history.steps.length - b.history.steps.length)
  return shortest ? shrink(world, shortest) : failed
}

/** @returns a table of how often each outcome has occurred, and the outcomes that never have */
export function summarize(results: readonly Result[]): { lines: string[]; missing: Outcome[] } {
  const lineOf = (label: string, { length, 0: example }: readonly Result[]) => {
    const where = example ? `as in --seed ${example.seed} --history ${example.history.number}` : ''
    return `${`${length}`.padStart(6)}  ${label.padEnd(70)}${where}`
  }
  const having = (outcome: Outcome) => results.filter(({ outcomes }) => outcomes.has(outcome))
  const open = Map.groupBy(
    results.filter(({ unpredicted }) => unpredicted),
    ({ unpredicted }) => `not predicted: ${unpredicted}`
  )
  const lines = [
    ...OUTCOMES.map((outcome) => lineOf(outcome, having(outcome))),
    ...[...open].map(([reason, some]) => lineOf(reason, some))
  ]
  return { lines, missing: OUTCOMES.filter((outcome) => having(outcome).length === 0) }
}

function showEntry(entry: Entry, next: Entry | undefined, isLast: boolean): string | [] {
  const where = `beat ${entry.beat}${'side' in entry ? ` side ${entry.side}` : ''}`
  if (entry.is === 'request') return `${where}: ${show(entry.request)} ${entry.error ?? ''}`
  if (entry.is === 'fault') return `${where}: ${entry.message}`
  if (entry.is !== 'seen') return `${where}: ${entry.is}`
  return isLast || next?.is === 'heal' || next?.is === 'split'
    ? `  a get shows ${showSeen(entry.seen)}`
    : []
}

function showSeen({ versions, isConflict }: Seen): string {
  const lines = versions.map(({ value, ...others }) => `\n    ${show(value)} ${show(others)}`)
  return `${isConflict ? 'a conflict of ' : ''}${versions.length} versions${lines.join('')}`
}

/** Times are shown as milliseconds since the start. */
function show(value: unknown): string {
  const text = inspect(value, { depth: null, breakLength: Infinity, compact: true, sorted: true })
  return text.replaceAll(/\b\d{13}\b/g, (time) => `+${Number(time) - START}`)
}
