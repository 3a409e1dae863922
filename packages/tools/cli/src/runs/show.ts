// Formats runs of workflows for the terminal: a list, a status, and a timeline.

import { aligned, columns, grouped, plural, printableLine } from '@halley/cli-kit'
import { wallMs } from '@halley/clock'
import type { TimelineItem } from '@halley/gateway'
import type { ListedRun, RunError, RunStatus } from 'halley'
import type { CountedRuns } from './requests.ts'

export interface ShownTimeline {
  readonly status: RunStatus
  readonly items: readonly TimelineItem[]
  readonly omitted: number
}

/**
 * The longest text of a name and of a detail, so that a step fits into a line. `--json` has more.
 */
const CELL_CHARACTERS = 70

export function showTimeline(key: string, { status, items, omitted }: ShownTimeline): string {
  const { version, startedAt, endedAt, progress, result, error, cleanupError, caller } = status
  const rows = items.map(({ step, kind, name, at, state, endedAt, until, detail, by }) => [
    `+${showDuration(at - startedAt)}`,
    `${step ?? ''}`,
    cell(`${kind} ${name}`),
    state === 'pending' && until !== undefined
      ? `until ${showTime(until)}`
      : (state ?? (by === undefined ? '' : cell(`by ${by}`))),
    endedAt === undefined ? '' : showDuration(endedAt - at),
    cell(detail ?? '')
  ])
  const by = caller?.object === undefined ? '' : `, by ${caller.object}`
  const ended =
    endedAt === undefined
      ? undefined
      : `${showTime(endedAt)}, after ${showDuration(endedAt - startedAt)}`
  return [
    printableLine(`${key}: ${showState(status)}`),
    aligned([
      ['started', `${showTime(startedAt)}${by}`],
      ['ended', ended],
      ['version', `${version}`],
      ['progress', showValue(progress)],
      ['result', showValue(result)],
      ['error', error && showError(error)],
      ['cleanup', cleanupError && showError(cleanupError)],
      ['earlier cleanup', status.inheritedCleanupError && showError(status.inheritedCleanupError)],
      ['refused', showSteps(status.refused)],
      ['unanswered', showSteps(status.unanswered)]
    ]),
    '',
    columns([['time', 'step', 'what', 'state', 'took', 'value'], ...rows]),
    ...(omitted === 0
      ? []
      : [`Left out: ${plural(omitted, 'earlier line')}. A larger --last shows them.`])
  ].join('\n')
}

/** `waiting for the signal approval: {"done":3}` */
export function showStatus(status: RunStatus): string {
  const { waitsFor = [], progress } = status
  const waits = waitsFor.map(({ kind, name, until }) => {
    const what = kind === 'sleep' ? '' : ` for ${kind === 'receive' ? 'the signal ' : ''}${name}`
    return `${what}${until === undefined ? '' : ` until ${showTime(until)}`}`
  })
  return printableLine(
    `${showState(status)}${waits.join(',')}${progress === undefined ? '' : `: ${JSON.stringify(progress)}`}`
  )
}

export function showRuns(runs: readonly ListedRun[]): string {
  const rows = runs.map(
    ({ id, state, code, cleanupError, version, startedAt, endedAt = wallMs() }) => [
      printableLine(id),
      state,
      showTime(startedAt),
      showDuration(endedAt - startedAt),
      `${version}`,
      printableLine(
        [state === 'failed' && code, cleanupError && `cleanup: ${cleanupError}`]
          .filter(Boolean)
          .join(', ')
      )
    ]
  )
  return columns([['run', 'state', 'started', 'duration', 'version', 'error'], ...rows])
}

/** `2 running, 1,200 waiting, 0 completed, 1 failed, 0 cancelled` */
export function showCounts({ runs, failedCleanups }: CountedRuns): string {
  const counts = Object.entries(runs).map(([state, count]) => `${grouped(count)} ${state}`)
  return counts.join(', ') + showFailedCleanups(failedCleanups)
}

/**
 * ` (2 cleanup-failed)`, or nothing. It follows the counts by state, which include these runs
 * already.
 */
export function showFailedCleanups(count: number | undefined): string {
  return count ? ` (${grouped(count)} cleanup-failed)` : ''
}

export function showError({ code, message, file, line, column, thrownAt }: RunError): string {
  const place = file === undefined ? '' : `, at ${file}:${line}:${column}`
  return printableLine(`${message}${place} (${code})${thrownAt ? `, thrown at ${thrownAt}` : ''}`)
}

function showState({ state, isCancelling }: RunStatus): string {
  return isCancelling ? `being cancelled, ${state}` : state
}

function showValue(value: unknown): string | undefined {
  return value === undefined ? undefined : printableLine(JSON.stringify(value))
}

function showTime(at: number): string {
  const date = new Date(at)
  // A sleep may end beyond the last date that JavaScript has.
  return Number.isNaN(date.getTime()) ? 'never' : date.toISOString().replace(/\.\d+Z$/, 'Z')
}

const UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1_000]
] as const

function showDuration(ms: number): string {
  const [unit, size] = UNITS.find(([, size]) => ms >= size) ?? ['ms', 1]
  return `${size === 1 ? Math.max(0, Math.round(ms)) : (ms / size).toFixed(1)} ${unit}`
}

function cell(text: string): string {
  const line = printableLine(text.trim())
  return line.length > CELL_CHARACTERS
    ? `${line.slice(0, CELL_CHARACTERS - 1).toWellFormed()}…`
    : line
}

/**
 * Lists the names of steps. They are not shortened as in the timeline, because the name of a
 * request is its URL, whose end often tells which payment it is.
 */
function showSteps(steps: RunStatus['refused']): string | undefined {
  return steps?.map(({ name }) => printableLine(name)).join(', ')
}
