// Runs a single crawl (crawl.ts) and writes it as a result folder. The folder has the same format
// as an experiment's, so the same reports and tools work on it. It also has the visits and the
// graph.

import { cpSync, existsSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { wallMs } from '@halley/clock'
import { readWholeSync } from '@halley/clock/files'
import { LabError } from '../errors.ts'
import type { Settings } from '../experiment/settings.ts'
import { type RunOptions, runExperiment } from '../results/folder.ts'
import { MANIFEST, RUNS } from '../results/manifest.ts'
import type { Progress } from '../results/progress.ts'
import type { Study } from '../results/summary.ts'
import type { Recorder } from '../rows.ts'
import {
  type Agents,
  agentsIn,
  type Census,
  type CountedNode,
  describeVisit,
  frequencies,
  gapsIn,
  recordRows,
  takeCensus,
  whyFew
} from './census.ts'
import { Crawl, type CrawlOptions, type FoundNode, type Observations, type Visit } from './crawl.ts'
import { graphOf } from './graph.ts'
import { Journal, writing } from './journal.ts'
import type { KadDhtOptions } from './libp2p.ts'
import { censusSections } from './tables.ts'
import type { Walker } from './walker.ts'

/** @throws HalleyError BAD_MULTIADDR */
export async function walkKadDht(options: KadDhtOptions): Promise<Walker> {
  return (await import('./libp2p.ts')).walk(options)
}

export interface Crawled {
  readonly study: Study
  readonly agents: Agents
  /** The number of nodes by state and outcome. */
  readonly outcomes: Readonly<Record<CountedNode['state'], Readonly<Record<string, number>>>>
  /** The outcome of the first visit, with its detail. */
  readonly first: string
}

/** The crawl's starting point and options, for the report. */
type About = Record<string, string | number | undefined>

const VISITS = 'visits.jsonl'
const SETTINGS = 'experiment.yaml'
const HEADING = '# halley lab crawl\n'

/** @throws LabError RESULTS_TAKEN, FILE_UNWRITABLE, RUN_FAILED */
export async function crawlNetwork(
  walker: Walker,
  about: Readonly<About>,
  options: CrawlOptions & {
    readonly folder: string
    readonly progress: (progress: Progress) => void
    /** Told where a killed crawl in the folder was moved. */
    readonly moved?: (folder: string) => void
  }
): Promise<Crawled> {
  const { folder, limit, stopEarly, progress } = options
  const replace = isInterrupted(folder)
  if (replace) await moveAside(folder).then(options.moved)
  if (existsSync(join(folder, MANIFEST)))
    throw new LabError(
      'RESULTS_TAKEN',
      `${folder} has earlier results; name another folder with --out`,
      {
        folder
      }
    )
  // The start time makes each crawl a distinct run.
  const settings: About = { ...about, began: new Date(wallMs()).toISOString() }
  return writeResults(
    settings,
    { folder, progress, replace },
    walker.positionOf,
    async (recorder) => {
      const journal = await Journal.open<Visit>(folder, VISITS)
      try {
        writeFileSync(join(folder, SETTINGS), textOf(settings))
        const crawl = new Crawl(walker, { ...options, record: (visit) => journal.append(visit) })
        await crawl.run(recorder.progress)
        journal.sync()
        const census = takeCensus(crawl)
        const warning = crawl.isLimited
          ? `the crawl ended at its limit of ${limit} nodes; the network has more`
          : !stopEarly.aborted && whyFew(census, walker)
        if (warning) recorder.warn?.(warning)
        // The manifest and the report are written afterwards, so they name the protocol that was
        // spoken.
        settings.protocol = walker.protocol?.() ?? about.protocol
        return { census, first: crawl.visits[0] }
      } finally {
        await journal.close()
      }
    }
  )
}

/**
 * Writes the results of a crawl that was killed, from its visits.
 * @throws LabError RESULTS_INVALID, RESULTS_TAKEN
 */
export async function reportInterrupted(folder: string): Promise<Crawled> {
  if (!isInterrupted(folder)) {
    const why = existsSync(join(folder, MANIFEST)) ? 'has its report already' : 'has no crawl'
    throw new LabError('RESULTS_INVALID', `${folder} ${why}`, { folder })
  }
  // The time of the report is added, so that it does not count as the same run as one that the
  // killed crawl may have left in the folder.
  const settings: About = { ...settingsIn(folder), reported: new Date(wallMs()).toISOString() }
  const journal = await Journal.open<Visit>(folder, VISITS)
  try {
    const visits: Visit[] = []
    await journal.replay((visit) => visits.push(visit))
    const { keyOf, positionOf } = await import('../local/identities.ts')
    const placeOf = (id: string) =>
      settings.protocol === 'mainline' ? Buffer.from(id, 'hex') : positionOf(keyOf(id))
    return await writeResults(
      settings,
      { folder, progress: () => {}, replace: true },
      placeOf,
      async (recorder) => {
        recorder.warn?.(
          `the crawl of ${settings.began} was killed; these are the ${visits.length} visits that it had made`
        )
        if (journal.damaged > 0)
          recorder.warn?.(`${journal.damaged} damaged lines of ${VISITS} are left out`)
        return { census: takeCensus(observationsOf(visits)), first: visits[0] }
      }
    )
  } finally {
    await journal.close()
  }
}

function isInterrupted(folder: string): boolean {
  const has = (name: string) => existsSync(join(folder, name))
  return [VISITS, SETTINGS, RUNS].every(has) && !has(MANIFEST)
}

/**
 * Moves a killed crawl into a subfolder and writes its report there, so that a new crawl can use
 * the folder. Returns the subfolder.
 */
async function moveAside(folder: string): Promise<string> {
  // This fails if the crawl is still running.
  await (await Journal.open(folder, VISITS)).close()
  const aside = join(folder, `interrupted-${String(settingsIn(folder).began).replaceAll(':', '-')}`)
  writing(folder, () => {
    cpSync(join(folder, RUNS), join(aside, RUNS), { recursive: true })
    for (const name of [VISITS, SETTINGS]) renameSync(join(folder, name), join(aside, name))
  })
  await reportInterrupted(aside)
  return aside
}

function textOf(settings: About): string {
  return `${HEADING}${JSON.stringify(settings, null, 2)}\n`
}

function settingsIn(folder: string): About {
  const file = join(folder, SETTINGS)
  try {
    return JSON.parse(readWholeSync(file).toString().slice(HEADING.length))
  } catch (error) {
    throw new LabError('RESULTS_INVALID', `${file} is not that of a crawl`, { folder }, error)
  }
}

/**
 * Rebuilds what a killed crawl had observed from its visits. The journal has the addresses only of
 * nodes that were visited, so all other nodes count as `unknown`.
 */
function observationsOf(visits: readonly Visit[]): Observations {
  const nodes = new Map<string, FoundNode>()
  const find = (id: string, hops: number) =>
    nodes.getOrInsertComputed(id, () => ({ id, hops, addresses: [] }))
  for (const { address, expected, id, isBeyondLimit, neighbors = [] } of visits) {
    const hops = nodes.get(expected ?? '')?.hops ?? 0
    for (const one of [expected, isBeyondLimit ? undefined : id].filter(
      (one) => one !== undefined
    )) {
      const { addresses } = find(one, hops)
      if (!addresses.includes(address)) addresses.push(address)
    }
    for (const other of neighbors) find(other, hops + 1)
  }
  return { nodes, visits, isLimited: false }
}

/** Writes a result folder by running `observe` as the only run of an experiment. */
async function writeResults(
  settings: About,
  options: Pick<RunOptions, 'folder' | 'progress' | 'replace'>,
  positionOf: Walker['positionOf'],
  observe: (recorder: Recorder) => Promise<{ census: Census; first: Visit | undefined }>
): Promise<Crawled> {
  let seen: Awaited<ReturnType<typeof observe>> = { census: new Map(), first: undefined }
  const study = await runExperiment(
    {
      title: `Crawl from ${settings.bootstrap}`,
      runs: [{ variant: 'all', seed: 1, settings: settings as unknown as Settings, swept: {} }],
      measure: ['entries.mean'],
      expect: []
    },
    {
      ...options,
      on: 'network',
      text: textOf(settings),
      signal: new AbortController().signal,
      files: () => ({ [VISITS]: undefined, 'graph.graphml': graphOf(seen.census) }),
      sections: () => censusSections(seen.census),
      runner: async (_settings, _seed, recorder) => {
        seen = await observe(recorder)
        recordRows(seen.census, positionOf, recorder)
        for (const gap of gapsIn(seen.census)) recorder.warn?.(gap)
      }
    }
  )
  const { census, first } = seen
  const {
    up = [],
    unreachable = [],
    unknown = []
  } = Object.groupBy(census.values(), ({ state }) => state)
  const count = (nodes: CountedNode[]) =>
    Object.fromEntries(frequencies(nodes.map(({ outcome }) => outcome)))
  return {
    study,
    agents: agentsIn(census),
    outcomes: { up: count(up), unreachable: count(unreachable), unknown: count(unknown) },
    first: describeVisit(first)
  }
}
