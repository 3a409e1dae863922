// Runs a crawl (crawl.ts) and writes it as a result folder. The folder has the same format as an experiment's, so the same reports and
// tools work on it. It also has the visits and the graph.
import { wallMs } from '@halley/clock'
import type { Settings } from '../experiment/settings.ts'
import { runExperiment } from '../results/folder.ts'
import type { Progress } from '../results/progress.ts'
import type { Study } from '../results/summary.ts'
import { type Census, type CountedNode, frequencies, gapsIn, recordRows, takeCensus } from './census.ts'
import { Crawl, type CrawlOptions } from './crawl.ts'
import { graphOf } from './graph.ts'
import type { KadDhtOptions } from './libp2p.ts'
import type { Walker } from './walker.ts'

/** @throws HalleyError BAD_MULTIADDR */
export async function walkKadDht(options: KadDhtOptions): Promise<Walker> {
  return (await import('./libp2p.ts')).walk(options)
}

export interface Crawled {
  readonly study: Study
  /** The number of responding nodes per agent string, most frequent first. */
  readonly agents: readonly (readonly [agent: string, nodes: number])[]
  /** The number of nodes by state and outcome. */
  readonly outcomes: Readonly<Record<CountedNode['state'], Readonly<Record<string, number>>>>
  /** The outcome of the first visit, with its detail. */
  readonly first: string
}

/** @param about the crawl's starting point and options, for the report */
export async function crawlNetwork(
  walker: Walker,
  about: Readonly<Record<string, string | number | undefined>>,
  options: CrawlOptions & { readonly folder: string; readonly progress: (progress: Progress) => void }
): Promise<Crawled> {
  const crawl = new Crawl(walker, options)
  let census: Census = new Map()
  // The start time makes each crawl a distinct run.
  const settings = { ...about, began: new Date(wallMs()).toISOString() } as unknown as Settings
  const study = await runExperiment(
    {
      title: `Crawl from ${about.bootstrap}`,
      runs: [{ variant: 'all', seed: 1, settings, swept: {} }],
      measure: ['entries.mean'],
      expect: []
    },
    {
      ...options,
      on: 'network',
      replace: false,
      text: `# halley lab crawl\n${JSON.stringify(settings, null, 2)}\n`,
      signal: new AbortController().signal,
      files: () => ({
        'visits.jsonl': crawl.visits.values().map((visit) => `${JSON.stringify(visit)}\n`),
        'graph.graphml': graphOf(census)
      }),
      runner: async (_settings, _seed, recorder) => {
        await crawl.run(recorder.progress)
        census = takeCensus(crawl)
        recordRows(census, walker.positionOf, recorder)
        if (crawl.isLimited)
          recorder.warn?.(`the crawl ended at its limit of ${options.limit} nodes; the network has more`)
        for (const gap of gapsIn(census)) recorder.warn?.(gap)
        // The manifest and the report are written afterwards, so they name the protocol that was spoken.
        Object.assign(settings, { protocol: walker.protocol?.() ?? about.protocol })
      }
    }
  )
  const { up = [], unreachable = [], unknown = [] } = Object.groupBy(census.values(), ({ state }) => state)
  const count = (nodes: CountedNode[]) => Object.fromEntries(frequencies(nodes.map(({ outcome }) => outcome)))
  const { outcome = 'STOPPED', detail } = crawl.visits[0] ?? {}
  return {
    study,
    agents: frequencies(up.map(({ answer }) => answer?.agent ?? 'unknown')),
    outcomes: { up: count(up), unreachable: count(unreachable), unknown: count(unknown) },
    first: detail === undefined ? outcome : `${outcome}, ${detail}`
  }
}
