// Builds the summary, the plots and the report.html of a series of crawls, from its Overview
// (overview.ts). history.ts writes them after each crawl. sessions.ts defines sessions, their
// states (ended, open, lost), and gaps.
import { escaped } from '@halley/drawing'
import { shown } from '../../results/metrics.ts'
import { dataOf, draw, type Figure, type Point, type Series } from '../../results/plot.ts'
import { gallery, head, section, table } from '../../results/report.ts'
import { plainAgent, softwareSection } from '../tables.ts'
import type { CrawlRow, Lengths, Overview, Sample } from './overview.ts'
import type { Session } from './sessions.ts'
import type { Quantile, Survival } from './survival.ts'

export interface SeriesSummary {
  readonly protocol: string | undefined
  /** When the first crawl began. */
  readonly since: string | undefined
  readonly crawls: Overview['statuses']
  /** The latest crawl, whatever came of it. */
  readonly latest: CrawlRow | undefined
  readonly sessions: Readonly<Record<Session['state'], number>>
  /** The median length of the sessions whose start a crawl has observed. */
  readonly median: Median
  /** For the sessions whose start is unknown: the median time from their first sighting on. */
  readonly medianRemaining: Median
  readonly warnings: readonly string[]
}

interface Median extends Quantile {
  /** Says what this is the median of. */
  readonly of: string
  readonly sessions: number
  readonly longestMs: number
}

/**
 * What each median is an estimate of. Neither is the median of all sessions, because no crawler can
 * tell how many sessions fall between its visits.
 */
const SUBJECTS = {
  begun:
    'the sessions that a crawl has seen. Short sessions and absences fall between two crawls, so the median of all sessions may be far lower',
  running:
    'the time for which a node stayed after it was first seen, if the start of its session is unknown'
} as const

const PLOTTED_AGENTS = 4
/** The most characters of an agent string that a legend shows. */
const LEGEND_CHARACTERS = 32
/** A line with more points than this has no markers, which would hide it. */
const MAX_MARKED = 30

export function summaryOf(
  overview: Overview,
  open: readonly Session[],
  { gaps, damaged }: { readonly gaps: number; readonly damaged: number }
): SeriesSummary {
  const { protocol, firstTime, statuses, latest, overruns, longestMs, ended, lost } = overview
  const { begun, running } = overview.lengthsWith(open)
  const medianOf = (lengths: Survival, of: string): Median => ({
    of,
    ...lengths.quantile(0.5),
    sessions: lengths.ended + lengths.censored,
    longestMs: lengths.longestMs
  })
  /** The text with the count in place of `#`, or false if the count is 0. */
  const counted = (count: number, text: string) => count > 0 && text.replace('#', String(count))
  const unconfirmed = open.filter(({ state }) => state === 'lost').length
  const warnings = [
    overview.otherAddress && mixWarning(overview, overview.otherAddress),
    latest?.warning && `in the latest crawl, ${latest.warning}`,
    counted(
      gaps,
      'the observation has gaps (#), at which all sessions are lost: a trace keeps a node online that answered before and after one'
    ),
    counted(statuses.failed, 'no node answered in # of the crawls, which end no session'),
    counted(statuses.partial, 'the crawler may have been offline in a part of # of the crawls'),
    counted(
      statuses.limited,
      '# of the crawls ended at --limit; the network has more nodes. Such a crawl cannot tell a newcomer from a node that was left out: raise --limit to measure whole sessions'
    ),
    counted(
      overruns,
      `# of the crawls outlasted the interval, so sessions are exact only to ${timeText(longestMs)}; raise --every. A higher --rate helps only if a crawl takes far longer than a silent address (12 to 20 s)`
    ),
    counted(damaged, 'damaged lines of the journal (#) are left out')
  ]
  return {
    protocol: protocol ?? overview.settings?.dht,
    since: firstTime,
    crawls: { ...statuses },
    latest,
    sessions: { ended, open: open.length - unconfirmed, lost: lost + unconfirmed },
    median: medianOf(begun, SUBJECTS.begun),
    medianRemaining: medianOf(running, SUBJECTS.running),
    warnings: warnings.filter((text) => typeof text === 'string')
  }
}

/** The warning that a folder may mix crawls of two networks. */
export function mixWarning({ bootstrap }: Overview, otherAddress: string): string {
  return `the study began at ${bootstrap}, and continues from ${otherAddress}: if that is another network, the two are mixed; give each its own --out`
}

/** A line for the terminal. */
export function describeCrawl({
  crawl,
  time,
  status,
  up,
  stale,
  joined,
  left,
  failure,
  warning
}: CrawlRow): string {
  if (failure !== undefined)
    return `${clockOf(time)}, crawl ${crawl} (failed): no node answered: ${failure}`
  const figures = [`${up} up`, `${joined} joined`, `${left} left`]
  if (stale !== undefined) figures.push(`${shown('stale', stale)} stale`)
  const name = `crawl ${crawl}${status === 'complete' ? '' : ` (${status})`}`
  return `${clockOf(time)}, ${name}: ${figures.join(', ')}${warning ? `; ${warning}` : ''}`
}

/** The summary as pairs of a name and a text, for the terminal and the report. */
export function summaryRows(summary: SeriesSummary): [name: string, text: string][] {
  const { protocol, since, crawls, sessions, median, medianRemaining } = summary
  const list = (counts: Readonly<Record<string, number>>) =>
    Object.entries(counts)
      .flatMap(([name, count]) => (count > 0 ? `${count} ${name}` : []))
      .join(', ') || 'none'
  const of = (one: Median, which: string) =>
    one.sessions === 0
      ? `unknown: none ${which}`
      : `${quantileText(one)}, from ${one.sessions} that ${which}`
  const isPreventedByLimit = median.sessions === 0 && crawls.limited > 0
  const medianText = isPreventedByLimit
    ? 'unknown: crawls that end at --limit cannot see a session begin'
    : of(median, 'began under observation')
  const rows: [string, string][] = [
    ['protocol', protocol ?? 'unknown'],
    ['crawls', `${list(crawls)}${since === undefined ? '' : `, since ${clockOf(since)}`}`],
    ['sessions', list(sessions)],
    ['median session seen', medianText],
    ['median remaining time', of(medianRemaining, 'had begun unseen')]
  ]
  if (median.sessions > 0) rows.push(['note', `The median covers only ${median.of}.`])
  if (sessions.lost > 0)
    rows.push(['note', 'The medians assume that lost sessions continued like the others.'])
  return rows
}

/** The names and contents of the plots and the report. */
export function filesOf(
  overview: Overview,
  open: readonly Session[],
  summary: SeriesSummary
): [string, string][] {
  const { settings, latest, latestCounted } = overview
  const lengths = overview.lengthsWith(open)
  const figures = [...figuresOverTime(overview), ...survivalFigure(lengths)]
  const report = [
    ...head(
      settings === undefined ? 'No crawl has finished yet' : `Crawls from ${settings.bootstrap}`
    ),
    settings &&
      latest &&
      `<p>${escaped(`A crawl every ${timeText(settings.everyMs)}. ${describeCrawl(latest)}.`)}</p>`,
    section(
      'Warnings',
      summary.warnings.map((text) => `<p class="missed">${escaped(text)}</p>`).join('\n')
    ),
    section(
      'Results',
      `<ul>${summaryRows(summary)
        .map(([name, text]) => `<li><b>${name}:</b> ${escaped(text)}</li>`)
        .join('')}</ul>`,
      'crawls.csv has a row for each crawl, and sessions.csv for each session.'
    ),
    ...(figures.length > 0 ? gallery(figures) : []),
    section('Sessions', lengthsTable(lengths), SESSIONS_NOTE),
    latestCounted &&
      softwareSection(
        latestCounted.agents ?? [],
        `In the crawl of ${clockOf(latestCounted.time)}. agents.csv has all crawls.`
      ),
    '</html>\n'
  ]
  return [
    ...figures.flatMap((figure): [string, string][] => [
      [`plots/${figure.name}.svg`, draw(figure)],
      [`plots/${figure.name}.csv`, dataOf(figure)]
    ]),
    ['report.html', report.filter(Boolean).join('\n')]
  ]
}

const NAMES = { begun: 'whole sessions', running: 'remaining time, start unseen' } as const
const SESSIONS_NOTE =
  'These are Kaplan–Meier estimates for the sessions that a crawl has seen. Their 95 % confidence intervals allow for the time between two visits. ' +
  'Open and lost sessions are censored at their last answer. ' +
  'Sessions that were running at the first crawl, or after a gap, are kept apart: their start is unknown, and they are longer than most. ' +
  'A session or an absence that is shorter than the interval may be missed, and a newcomer is seen only once a routing table lists it.'

function lengthsTable(lengths: Lengths): string {
  const rows = (['begun', 'running'] as const).map((kind) => {
    const one = lengths[kind]
    const quartiles = [0.25, 0.5, 0.75].map((share) =>
      one.ended + one.censored === 0 ? '–' : quantileText(one.quantile(share))
    )
    return [NAMES[kind], String(one.ended), String(one.censored), ...quartiles]
  })
  return table(['', 'ended', 'censored', 'p25', 'median', 'p75'], rows)
}

function quantileText({ ms, low, high }: Quantile): string {
  const from = timeText(low ?? 0)
  if (ms === null) return `too few have ended (at least ${from})`
  return `${timeText(ms)} (${high === null ? `at least ${from}` : `${from} to ${timeText(high)}`})`
}

function figuresOverTime({ samples, firstTime = '', latestCounted }: Overview): Figure[] {
  const last = samples.at(-1)
  if (last === undefined) return []
  const elapsed = (time: string) => Date.parse(time) - Date.parse(firstTime)
  const [unit, unitMs] = unitOf(elapsed(last.time))
  const line = (name: string, read: (sample: Sample) => number | undefined): Series => {
    const known = samples.filter((sample) => read(sample) !== undefined)
    const points = known.map((sample, at) => ({
      x: elapsed(sample.time) / unitMs,
      y: read(sample) as number,
      isAfterGap: sample.gaps !== known[at - 1]?.gaps
    }))
    return { name, points }
  }
  const figure = (
    name: string,
    title: string,
    note: string,
    label: string,
    series: Series[]
  ): Figure => ({
    ...{ name, title, note, series },
    kind: samples.length > MAX_MARKED ? 'lines' : 'marked lines',
    x: { label: `Time since ${clockOf(firstTime)} (${unit})`, from: 0 },
    y: { label, from: 0, isWhole: true }
  })
  const agents = (latestCounted?.agents ?? [])
    .slice(0, PLOTTED_AGENTS)
    .map(([agent]) =>
      line(
        plainAgent(agent, LEGEND_CHARACTERS),
        (sample) => sample.agents?.find(([one]) => one === agent)?.[1] ?? 0
      )
    )
  return [
    figure(
      'nodes',
      'Nodes',
      'Those that answered, and those that were listed but did not.',
      'Nodes',
      [line('up', ({ up }) => up), line('unreachable', ({ unreachable }) => unreachable)]
    ),
    figure(
      'software',
      'Software',
      `The most frequent in the latest crawl${agents.length === 1 ? `: ${agents[0]?.name}` : ''}.`,
      'Nodes',
      agents
    ),
    figure(
      'stale',
      'Stale entries',
      'Entries in routing tables whose node is unreachable.',
      'Stale entries (%)',
      [line('stale', ({ stale }) => stale && 100 * stale)]
    )
  ]
}

function survivalFigure(lengths: Lengths): Figure[] {
  const kinds = (['begun', 'running'] as const).filter((kind) => lengths[kind].longestMs > 0)
  if (kinds.length === 0) return []
  const [unit, unitMs] = unitOf(Math.max(lengths.begun.longestMs, lengths.running.longestMs))
  const series = kinds.map((kind) => {
    const points: Point[] = [{ x: 0, y: 100 }]
    // The curve is a staircase: `extend` continues the last level up to `ms`, where the next
    // begins.
    const extend = (ms: number) => points.push({ x: ms / unitMs, y: (points.at(-1) as Point).y })
    for (const { ms, share, low, high } of lengths[kind].steps()) {
      extend(ms)
      points.push({ x: ms / unitMs, y: 100 * share, low: 100 * low, high: 100 * high })
    }
    extend(lengths[kind].longestMs)
    return { name: NAMES[kind], points }
  })
  const note = `Of the sessions that a crawl has seen, the share whose measured length is above this (Kaplan–Meier)${series.length === 1 ? `: ${series[0]?.name}` : ''}.`
  const [x, y] = [
    { label: `Length (${unit})`, from: 0 },
    { label: 'Sessions still running (%)', from: 0, to: 100 }
  ]
  return [{ name: 'sessions', title: 'Sessions', note, kind: 'lines', x, y, series }]
}

const UNITS = [
  ['days', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000]
] as const

function unitOf(ms: number): readonly [name: string, ms: number] {
  return UNITS.find(([, size]) => ms >= 3 * size) ?? ['s', 1_000]
}

function timeText(ms: number): string {
  const [unit, size] = unitOf(ms)
  return `${Number((ms / size).toPrecision(3))} ${unit}`
}

function clockOf(time: string): string {
  return `${time.slice(0, 19).replace('T', ' ')} UTC`
}
