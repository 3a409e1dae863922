// Runs a crawl (crawl.ts) and writes it as a result folder. The folder has the same format as an experiment's, so the same reports and
// tools work on it.
import { wallMs } from '@halley/clock'
import type { Settings } from '../experiment/settings.ts'
import { runExperiment } from '../results/folder.ts'
import type { Progress } from '../results/progress.ts'
import type { Study } from '../results/summary.ts'
import type { NodeRow } from '../rows.ts'
import { type CrawlOptions, crawlBy, type Walker } from './crawl.ts'
import type { KadDhtOptions } from './libp2p.ts'

/** @throws HalleyError BAD_MULTIADDR */
export async function walkKadDht(options: KadDhtOptions): Promise<Walker> {
  return (await import('./libp2p.ts')).walk(options)
}

export interface Crawled {
  readonly study: Study
  /** The number of responding nodes per agent string, most frequent first. */
  readonly agents: readonly (readonly [agent: string, nodes: number])[]
}

/** @param about the crawl's starting point and options, for the report */
export async function crawlNetwork(
  walker: Walker,
  about: Readonly<Record<string, string | number | undefined>>,
  options: CrawlOptions & { readonly folder: string; readonly progress: (progress: Progress) => void }
): Promise<Crawled> {
  const agents = new Map<string, number>()
  const crawl = crawlBy(walker, options)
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
      runner: async (given, seed, recorder, signal) => {
        const node = (row: NodeRow): void => {
          const agent = row.agent ?? 'unknown'
          agents.set(agent, (agents.get(agent) ?? 0) + 1)
          recorder.node(row)
        }
        await crawl(given, seed, { ...recorder, node }, signal)
        // The manifest and the report are written afterwards, so they name the protocol that was spoken.
        Object.assign(settings, { protocol: walker.protocol?.() ?? about.protocol })
      }
    }
  )
  return { study, agents: [...agents].sort((a, b) => b[1] - a[1]) }
}
