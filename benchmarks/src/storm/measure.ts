// Measures rows of the suite `storm` side by side. All their clusters run throughout, and take
// turns at each step, so that a change in the machine's speed affects all alike.
import { inspect } from 'node:util'
import { median } from '../figures.ts'
import type { Audit } from './canaries.ts'
import { divide, ownAffinity, pin } from './cores.ts'
import type { EventResult } from './events.ts'
import { type Plan, ROWS, turnsOf } from './plan.ts'
import { Subject } from './subject.ts'

/**
 * The result of one row. It is filled in step by step, so a row that fails keeps what it has
 * measured.
 */
export interface RowResult {
  /** Rows that took turns have the same time. */
  readonly at: string
  readonly isPinned: boolean
  /** Requests a second, before the warm-up. */
  coldPeak?: number
  /** Requests a second in each round, after the warm-up. */
  readonly peaks: number[]
  /** All rounds of all events. */
  readonly events: EventResult[]
  /** This is the last step, so it is absent if the row has failed. */
  audit?: Audit
}

interface Running {
  readonly subject: Subject
  readonly result: RowResult
  /** Ends the cluster. */
  readonly opened: AsyncDisposableStack
}

export async function measureRows(
  names: readonly string[],
  plan: Plan
): Promise<Record<string, RowResult>> {
  const cores = names.some((name) => ROWS[name]!.hasAllCores) ? undefined : divide(ownAffinity())
  const about = { at: new Date().toISOString(), isPinned: cores !== undefined }
  const results: Record<string, RowResult> = {}
  const running = new Map<string, Running>()
  await using all = new AsyncDisposableStack()
  all.defer(() => pin(process.pid, cores?.all))

  /** A row that fails drops out, and the others continue. */
  const step = async (
    name: string,
    what: string,
    act: (row: Running) => Promise<unknown>
  ): Promise<void> => {
    const row = running.get(name)
    if (row === undefined) return
    try {
      log(name, `${what}: ${JSON.stringify(await act(row)) ?? 'done'}`)
    } catch (error) {
      fail(name, error)
      running.delete(name)
      await row.opened.disposeAsync()
    }
  }
  const inTurn = async (what: string, act: (row: Running) => Promise<unknown>): Promise<void> => {
    for (const name of names) await step(name, what, act)
  }

  for (const name of names) {
    const result: RowResult = { ...about, peaks: [], events: [] }
    const opened = all.use(new AsyncDisposableStack())
    results[name] = result
    try {
      running.set(name, {
        subject: await Subject.start(ROWS[name]!, plan, cores, opened),
        result,
        opened
      })
    } catch (error) {
      fail(name, error)
      await opened.disposeAsync()
    }
  }
  await inTurn('cold peak', async ({ subject, result }) => {
    result.coldPeak = await subject.peak()
    return result.coldPeak
  })
  await inTurn('warm-up', ({ subject }) => subject.warmUp())
  for (let round = 0; round < plan.rounds; round++)
    await inTurn('peaks', async ({ subject, result }) => {
      result.peaks.push(await subject.peak())
      return result.peaks
    })
  for (const { name, event } of turnsOf(names, plan.rounds))
    await step(name, event, async ({ subject, result }) => {
      result.events.push(await subject.undergo(event, median(result.peaks)))
      return result.events.at(-1)
    })
  await inTurn('audit', async ({ subject, result }) => {
    result.audit = await subject.audit()
    if (result.audit.lost > 0) process.exitCode = 1
    return result.audit
  })
  return results
}

function fail(name: string, error: unknown): void {
  log(name, `has failed: ${inspect(error)}`)
  process.exitCode = 1
}

function log(name: string, text: string): void {
  process.stderr.write(`${Math.round(process.uptime())} s: ${name} ${text}\n`)
}
