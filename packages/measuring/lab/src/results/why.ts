// `halley lab why`: explains one lookup. Repeats its run with the same seed, traces that lookup,
// and describes it in plain sentences.
import { resolve } from 'node:path'
import about from '../../package.json' with { type: 'json' }
import { LabError } from '../errors.ts'
import type { LookupRow, Recorder, StepRow, WantedRow } from '../rows.ts'
import { runnerFor } from '../runners.ts'
import { readManifest } from './manifest.ts'
import { readResultRows } from './runs.ts'

export interface LookupTrace {
  /** The line in lookups.jsonl, from 1. */
  readonly number: number
  readonly row: LookupLine
  readonly steps: readonly StepRow[]
  readonly wanted: readonly WantedRow[]
  /** Whether the lookup may end as soon as it has reached one of the wanted nodes. */
  readonly isOneEnough: boolean
}

interface LookupLine extends LookupRow {
  readonly variant: string
  readonly seed: number
}

/**
 * @param number the line in lookups.jsonl, from 1; without it, the first lookup that failed
 * @returns undefined if none failed
 * @throws LabError RESULTS_INVALID
 */
export async function traceOf(
  folder: string,
  number: number | undefined,
  progress: (share: number) => void
): Promise<LookupTrace | undefined> {
  const fail = (why: string) => new LabError('RESULTS_INVALID', why, { folder })
  const { variants, on, halley, data } = await readManifest(folder)
  const found = await findLine(folder, number)
  if (found === undefined) return undefined
  const { row } = found
  if (on !== 'sim')
    throw fail(`${folder} has measurements of real processes, which cannot be repeated`)
  if (halley !== about.version)
    throw fail(
      `these are results of Halley ${halley}; this is ${about.version}, which may simulate other lookups`
    )
  const settings = variants.find(({ name }) => name === row.variant)?.settings
  if (settings === undefined) throw fail(`${folder} has no settings of the variant ${row.variant}`)
  // The manifest names data files relative to the folder.
  const placed = JSON.parse(JSON.stringify(settings), (_, value) =>
    typeof value === 'string' && Object.hasOwn(data, value) ? resolve(folder, value) : value
  )
  const [steps, wanted]: [StepRow[], WantedRow[]] = [[], []]
  const stop = new AbortController()
  const recorder: Recorder = {
    // The run ends after this lookup. Aborting is not enough for a runner that never yields, so
    // this also throws.
    lookup: ({ lookup }) => {
      if (lookup !== row.lookup) return
      stop.abort(stop)
      throw stop
    },
    node: () => {},
    step: (step) => {
      if (step.lookup === row.lookup) steps.push(step)
    },
    wanted: (one) => {
      if (one.lookup === row.lookup) wanted.push(one)
    },
    progress
  }
  const runner = await runnerFor(placed, 'sim')
  await runner(placed, row.seed, recorder, stop.signal).catch((error) => {
    if (!stop.signal.aborted) throw error
  })
  if (!stop.signal.aborted)
    throw fail(`the repeated run has no lookup ${row.lookup}: Halley has changed since`)
  return { ...found, steps, wanted, isOneEnough: settings.overlay.end === 'reached' }
}

async function findLine(folder: string, number: number | undefined) {
  let lines = 0
  for await (const row of readResultRows<LookupLine>(folder, 'lookups')) {
    lines++
    if (number === undefined ? !row.ok : lines === number) return { number: lines, row }
  }
  if (number === undefined) return undefined
  throw new LabError('RESULTS_INVALID', `there is no lookup ${number}: ${folder} has ${lines}`, {
    folder
  })
}

/** Requests beyond this number are counted but not listed. */
const MAX_STEPS = 60

export function explainLookup({ number, row, steps, wanted, isOneEnough }: LookupTrace): string {
  const { kind, from, key, at, ok, ms, error } = row
  const aim = {
    lookup: 'looked for the nodes nearest to',
    get: 'asked for the object at',
    put: 'wrote the object at'
  }
  const silent = row.timeouts === 0 ? '' : `, of which ${row.timeouts} got no answer`
  const requests = `${plural(row.requests, 'request')}${silent}`
  const end = ok
    ? `It succeeded after ${time(ms)}, ${plural(row.hops, 'hop')} away, with ${requests}.`
    : `It failed after ${time(ms)}, with ${requests}${error === undefined ? '' : `: ${error}`}.`
  const shownSteps = steps
    .slice(0, MAX_STEPS)
    .map((step) => `  ${time(step.at - at).padStart(9)}  ${sentence(step)}`)
  const omitted = steps.length - shownSteps.length
  return [
    `Lookup ${number} (${row.variant}, seed ${row.seed}): ${time(at)} after the start, node ${from} ${aim[kind]} ${short(key)}.`,
    end,
    '',
    ...(shownSteps.length > 0
      ? ['Its requests, each at the time when it ended:', ...shownSteps]
      : []),
    ...(omitted > 0 ? [`  ${plural(omitted, 'more request')}.`] : []),
    ...(shownSteps.length > 0 ? [''] : []),
    ...explainAdversaries(steps),
    ...(kind === 'get' && !ok && wanted.length === 0 ? [NO_HOLDER] : []),
    ...explainMisses(row, wanted, steps, isOneEnough && ok)
  ].join('\n')
}

const NO_HOLDER =
  'No honest node that is online holds the object: its holders have left, or its put reached none.'

/** Lists all adversaries that the lookup asked, because the list of requests may be cut short. */
function explainAdversaries(steps: readonly StepRow[]): string[] {
  const asked = new Set(steps.map(({ to }) => to))
  const adversaries = new Set(steps.filter(({ isAdversary }) => isAdversary).map(({ to }) => to))
  if (adversaries.size === 0) return []
  return [
    `Adversaries: ${adversaries.size} of the ${plural(asked.size, 'node')} that it asked (${[...adversaries].join(', ')}).`
  ]
}

function sentence({ to, id, ms, named, nearer, isAdversary, passedBy }: StepRow): string {
  const name = `${to} (${short(id)})${isAdversary ? ', an adversary' : ''}`
  if (passedBy !== undefined)
    return `Node ${passedBy} passed it to node ${name}${ms === undefined ? ', which was silent' : ''}.`
  const node = `Node ${name}${isAdversary ? ',' : ''}`
  if (ms === undefined) return `${node} had not answered.`
  const news =
    named === 0
      ? 'named nobody'
      : `named ${plural(named, 'node')}, ${nearer || 'none'} nearer than all known before`
  return `${node} answered after ${time(ms)} and ${news}.`
}

/** What the lookup should have found, and why it did not. */
function explainMisses(
  row: LookupRow,
  wanted: readonly WantedRow[],
  steps: readonly StepRow[],
  isEnough: boolean
): string[] {
  if (wanted.length === 0) return []
  const missed = wanted.filter(({ found }) => !found)
  const what = steps.some(({ isAdversary }) => isAdversary) ? 'honest node' : 'node'
  const isGet = row.kind === 'get'
  const nearest = `${isGet ? 'Online with the object' : 'Truly nearest to the key'}: ${plural(wanted.length, what)}.`
  if (row.found === 0 && missed.length < wanted.length) return [`${nearest} ${CHANGED}`]
  if (missed.length === 0) return [`${nearest} It found all of them.`]
  if (isEnough) return [`${nearest} It ended when it had reached one of them.`]
  const reasons = Map.groupBy(missed, (one) => reason(one, steps))
  return [
    `${nearest} It found ${wanted.length - missed.length}.`,
    ...[...reasons].map(([why, ones]) => {
      // Nodes without the object may be nearer than a holder.
      const rank = (one: WantedRow) =>
        isGet || wanted.length === 1 ? short(one.id) : `${ordinal(wanted.indexOf(one) + 1)} nearest`
      const named = ones.map((one) => `node ${one.node} (${rank(one)})`)
      return `  Missed, ${why}: ${named.join(', ')}.`
    })
  ]
}

const CHANGED = 'That changed while it ran: what it reached did not count at the time.'

const CAUSES = {
  left: 'left while the lookup ran',
  displaced:
    'not responsible for the key, while nearer nodes lack the object (see workload.republish)',
  successors: 'the nearest node that it reached had an outdated list of successors'
}

function reason({ node, named, cause }: WantedRow, steps: readonly StepRow[]): string {
  if (cause !== undefined) return CAUSES[cause]
  const asked = steps.filter(({ to }) => to === node)
  if (asked.some(({ ms }) => ms !== undefined)) return 'answered, but others seemed nearer'
  if (asked.length > 0) return 'did not answer'
  if (steps.some(({ passedBy }) => passedBy !== undefined)) return 'nobody passed the lookup to it'
  return named ? 'named, but not asked before the end' : 'named by no answer'
}

function plural(count: number, one: string): string {
  return `${count.toLocaleString('en-US')} ${one}${count === 1 ? '' : 's'}`
}

function ordinal(place: number): string {
  const ending = /1[123]$/.test(String(place))
    ? 'th'
    : (['th', 'st', 'nd', 'rd'][place % 10] ?? 'th')
  return `${place}${ending}`
}

/** A prefix is enough to tell keys and ids apart. */
function short(id: string): string {
  return id.length > 12 ? `${id.slice(0, 10)}…` : id
}

/** `84 ms`, `12.3 s`, `25 min 3 s` */
function time(ms: number): string {
  if (ms < 10_000) return `${Math.round(ms).toLocaleString('en-US')} ms`
  if (ms < 120_000) return `${(ms / 1_000).toFixed(1)} s`
  const seconds = Math.round(ms / 1_000)
  const [hours, minutes] = [Math.floor(seconds / 3_600), Math.floor(seconds / 60) % 60]
  return hours > 0 ? `${hours} h ${minutes} min` : `${minutes} min ${seconds % 60} s`
}
