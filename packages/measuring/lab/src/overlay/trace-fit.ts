// Fits a churn trace (trace.ts) to the run that replays it, and warns if they do not match. All
// runners call `sessionsFor`.
//
// A crawler sees its nodes one after the other, so its trace begins with a single node. A run would
// store all of its objects on that node. So the nodes that come online while the trace "fills up"
// to its usual size are treated as online from the start.
import { showDuration } from '@halley/model'
import { DataError } from '../errors.ts'
import type { Settings } from '../experiment/settings.ts'
import type { DataLog, DataSummary } from './data-file.ts'
import type { Session } from './trace.ts'
import { readTrace } from './trace.ts'

/**
 * Shares of the usual number of nodes. A trace that begins with no more than `small` of them is
 * filled up. If fewer than `full` are online when the measurement begins, there is a warning.
 */
const SHARES = { small: 0.5, full: 0.9 }
/** A trace that fills up within this share of the measured time needs no warm-up. */
const NEGLIGIBLE = 0.01
/** With fewer departures, a quiet end of a trace may be intended. */
const MIN_DEPARTURES = 10

type Trace = readonly (readonly Session[])[]

/** The number of nodes that are online during a period. */
interface Level extends Session {
  readonly nodes: number
}

/**
 * Returns each node's sessions. If the trace begins too small and there are objects, the nodes that
 * are online when it has filled up are online from the start, unless `churn.fill` is off. That
 * changes only the warm-up, and at most a negligible part of the measured time.
 * @param mostNodes the most nodes that the runner can have online
 * @throws DataError
 */
export function sessionsFor(
  path: string,
  { phases, churn }: Settings,
  warn?: DataLog['warn'],
  read?: DataLog['read'],
  mostNodes = Number.POSITIVE_INFINITY
): Session[][] {
  const summaries: DataSummary[] = []
  const whole = readTrace(path, warn, (summary) => summaries.push(summary), churn.format)
  const trace = skipped(whole, churn.skip)
  const lengthOf = (some: typeof phases) => some.reduce((sum, { duration }) => sum + duration, 0)
  const firstMeasured = Math.max(
    0,
    phases.findIndex(({ measured }) => measured)
  )
  const measured = { from: lengthOf(phases.slice(0, firstMeasured)), to: lengthOf(phases) }
  const levels = levelsOf(trace)
  const online = Math.max(1, Math.round(meanOf(levels, measured)))
  for (const summary of summaries) read?.({ ...summary, online })
  const misfit = misfitOf(path, trace, levels, measured)
  if (misfit?.isFatal) throw new DataError(misfit.text + skipAdvice(whole, measured, churn.skip))
  if (misfit !== undefined) warn?.(misfit.text + skipAdvice(whole, measured, churn.skip))
  checkEnd(path, trace, levels, measured, warn)
  const crowded = levels.find(({ from, nodes }) => nodes > mostNodes && from < measured.to)
  if (crowded !== undefined)
    throw new DataError(
      `The trace ${path} has ${crowded.nodes} nodes online after ${showDuration(crowded.from)}, but at most ${mostNodes} whole or real nodes are possible. Keep only some of its nodes, or simulate depth: overlay.`
    )
  if (churn.fill === false) return trace
  // `first` nodes are online at time 0. The usual number is `usual` during the measurement, and
  // `later` over the whole trace.
  const first = levels[0]!.nodes
  const usual = medianOf(levels, measured)
  const later = usualOf(levels)
  const isYetToGrow = levels.some(({ from, nodes }) => from >= measured.to && nodes >= later)
  if (misfit === undefined && churn.skip === 0 && usual < SHARES.small * later && isYetToGrow)
    warn?.(
      `The trace ${path} has ${usual} of its usual ${later} nodes online while the run is measured.${skipAdvice(whole, measured, churn.skip)}`
    )
  if (usual === 0 || first > SHARES.small * usual) return trace
  // The nodes that are online at `until` are moved to the start. There are `early` of them.
  const filledAt = levels.find(({ nodes }) => nodes >= usual)!.from
  const isInTime = filledAt <= measured.from + NEGLIGIBLE * (measured.to - measured.from)
  const until = isInTime ? filledAt : measured.from
  const early = levels.findLast(({ from }) => from <= until)!.nodes
  const isAdvanced = early > first && phases.some(({ workload }) => workload.objects > 0)
  const isShort = early < SHARES.full * usual
  const texts = [
    isAdvanced &&
      `So that the objects are not all stored there, and unless you write churn.fill: no, the ${early} that are online after ${showDuration(until)} are online from the start.`,
    isShort &&
      `Only ${early} are online when the measurement begins. Unless that growth is your subject, write warmup: ${Math.ceil(filledAt / 1_000)} s, or more.`
  ].filter((text) => text !== false)
  if (texts.length > 0)
    warn?.(`The trace ${path} begins with ${first} of its usual ${usual} nodes. ${texts.join(' ')}`)
  return isAdvanced ? trace.map((sessions) => advanced(sessions, until)) : trace
}

/**
 * Says why the run would see no churn of the trace (`isFatal`), or too little. Undefined if the
 * trace fits.
 */
function misfitOf(path: string, trace: Trace, levels: readonly Level[], measured: Session) {
  const run = `the run lasts ${showDuration(measured.to)}`
  const unit = 'Check that its times are seconds; a table can name another unit, as in start (ms).'
  if (
    !levels.some(({ from, to, nodes }) => nodes > 0 && from < measured.to && to > measured.from)
  ) {
    const first = levels.find(({ nodes }) => nodes > 0)
    const text =
      first === undefined
        ? `The trace ${path} ends within churn.skip.`
        : `In the trace ${path}, no node is online during the measurement: its sessions lie between ${showDuration(first.from)} and ${showDuration(levels.at(-1)!.from)}, and ${run}. ${unit}`
    return { text, isFatal: true }
  }
  const ends = endsOf(trace)
  const firstEnd = ends.reduce((least, end) => Math.min(least, end), Number.POSITIVE_INFINITY)
  if (ends.length < MIN_DEPARTURES || firstEnd < measured.to) return undefined
  const text = `In the trace ${path}, the first node leaves after ${showDuration(firstEnd)}, but ${run}. ${unit}`
  // It is fatal if no node arrives during the run either.
  return { text, isFatal: levels[1]!.from >= measured.to }
}

/**
 * Suggests a `churn.skip` with which the run begins at the usual size, and sees a departure. The
 * value is tested before it is suggested.
 */
function skipAdvice(whole: Trace, measured: Session, given: number): string {
  const levels = levelsOf(whole)
  const usual = usualOf(levels)
  const filledAt = levels.find(({ nodes }) => nodes >= Math.max(1, usual))!.from
  const ends = endsOf(whole).filter((end) => end > filledAt)
  const nextEnd = ends.length === 0 ? filledAt : ends.reduce((least, end) => Math.min(least, end))
  // Skip until the trace has its usual size, or further, so that the next departure is no later
  // than the middle of the measurement.
  const seconds = Math.ceil(Math.max(filledAt, nextEnd - (measured.from + measured.to) / 2) / 1_000)
  const rest = skipped(whole, 1_000 * seconds)
  const restLevels = levelsOf(rest)
  if (1_000 * seconds === given || misfitOf('', rest, restLevels, measured) !== undefined)
    return ' Try another warmup, duration or churn.skip.'
  return ` To begin where ${restLevels[0]!.nodes} nodes are online, write churn.skip: ${seconds} s.`
}

/** Warns if the trace ends too early. */
function checkEnd(
  path: string,
  trace: Trace,
  levels: readonly Level[],
  measured: Session,
  warn: DataLog['warn']
): void {
  const last = levels.at(-1)!
  // Published traces end all sessions together, when their measurement ends. Such a trace has to
  // last until the end of the run. One that leaves nodes online has to last until the middle of the
  // measurement.
  const quietUntil = last.nodes === 0 ? measured.to : (measured.from + measured.to) / 2
  if (last.from < quietUntil && endsOf(trace).length >= MIN_DEPARTURES)
    warn?.(
      `The trace ${path} ends after ${showDuration(last.from)}, but the run lasts ${showDuration(measured.to)}. Nobody ${last.nodes === 0 ? 'is online' : 'comes or leaves'} in the rest.`
    )
}

function endsOf(trace: Trace): number[] {
  return trace.flatMap((sessions) => sessions.map(({ to }) => to)).filter(Number.isFinite)
}

/** The trace without its first `ms`, and without the nodes that are gone by then. */
function skipped(trace: Trace, ms: number): Session[][] {
  const moved = ({ from, to }: Session) => ({ from: Math.max(0, from - ms), to: to - ms })
  return trace
    .map((all) => all.filter(({ to }) => to > ms).map(moved))
    .filter(({ length }) => length > 0)
}

/** A node's sessions, changed so that it is online from the start if it is online at `until`. */
function advanced(sessions: Session[], until: number): Session[] {
  const [current, ...later] = sessions.filter(({ to }) => to > until)
  return current === undefined || current.from > until
    ? sessions
    : [{ from: 0, to: current.to }, ...later]
}

/** The number of nodes online over time, as consecutive periods from 0 to infinity. */
function levelsOf(trace: Trace): Level[] {
  const changes = new Map([[0, 0]])
  for (const { from, to } of trace.flat()) {
    changes.set(from, (changes.get(from) ?? 0) + 1)
    if (Number.isFinite(to)) changes.set(to, (changes.get(to) ?? 0) - 1)
  }
  const times = [...changes.keys()].sort((a, b) => a - b)
  let nodes = 0
  return times.map((from, at) => {
    nodes += changes.get(from)!
    return { from, to: times[at + 1] ?? Number.POSITIVE_INFINITY, nodes }
  })
}

/** The median number of nodes online: at least this many are online for half of the period. */
function medianOf(levels: readonly Level[], period: Session): number {
  let left = (period.to - period.from) / 2
  for (const level of levels.toSorted((a, b) => b.nodes - a.nodes)) {
    left -= overlapOf(level, period)
    if (left <= 0) return level.nodes
  }
  return 0
}

function meanOf(levels: readonly Level[], period: Session): number {
  const total = levels.reduce((sum, level) => sum + level.nodes * overlapOf(level, period), 0)
  return total / (period.to - period.from)
}

function overlapOf(one: Session, other: Session): number {
  return Math.max(0, Math.min(one.to, other.to) - Math.max(one.from, other.from))
}

/**
 * The usual size of a whole trace: the median over the periods between its changes. A median over
 * time would be decided by a long empty beginning.
 */
function usualOf(levels: readonly Level[]): number {
  return levels.map(({ nodes }) => nodes).sort((a, b) => a - b)[levels.length >>> 1]!
}
