// halley lab crawl: maps a live DHT by asking each node for its routing table, starting from an address that the user gives. The crawler
// itself is in packages/measuring/lab.
import { join } from 'node:path'
import {
  CliError,
  type Command,
  columns,
  plural,
  printableLine,
  stopRequest,
  type Terminal
} from '@halley/cli-kit'
import { wallMs } from '@halley/clock'
import type * as Lab from '@halley/lab'
import manifest from '../../package.json' with { type: 'json' }

interface CrawlCommand {
  readonly bootstrap?: string[]
  readonly mainline?: string
  readonly rate?: number
  readonly limit?: number
  readonly protocol?: string
  readonly contact?: string
  readonly out?: string
  readonly json?: boolean
}

const RATE = 10
const LIMIT = 100_000
/** The number of agent strings printed. The results list all of them. */
const AGENTS = 10

export function addCrawl(lab: Command, terminal: Terminal): void {
  const command = lab
    .command('crawl')
    .description(
      'Crawl a running kad-dht or Mainline network: its nodes, their software, round trips and routing tables.'
    )
    .option('--bootstrap <multiaddr...>', 'nodes of a libp2p kad-dht where the crawl begins')
    .option('--mainline <host:port>', 'a node of the BitTorrent DHT where the crawl begins')
    .integer('--rate <nodes>', 'most nodes visited per second', [1, 1_000], RATE)
    .integer('--limit <nodes>', 'nodes visited altogether, at most', [1, 1_000_000], LIMIT)
    .option('--protocol <name>', 'the protocol of the kad-dht (default: that of the first node)')
    .option(
      '--contact <text>',
      'who you are, for the operators of the nodes of a kad-dht: a page, or an e-mail address'
    )
    .option('--out <folder>', 'folder for the results (default: crawl-, and the time)')
    .withJson()
    .examples(
      'halley lab crawl --bootstrap /ip4/127.0.0.1/tcp/4001/p2p/12D3Koo…',
      'halley lab crawl --mainline 127.0.0.1:6881 --rate 5'
    )
    .action(async (options: CrawlCommand) => {
      const { bootstrap = [], mainline, contact = '' } = options
      if ((bootstrap.length === 0) === (mainline === undefined))
        return command.error('error: name where to begin: either --bootstrap or --mainline')
      if (!/^[ -~]{0,100}$/.test(contact))
        return command.error('error: --contact takes up to 100 printable ASCII characters')
      await crawl(options, terminal)
    })
}

async function crawl(options: CrawlCommand, terminal: Terminal): Promise<void> {
  const { rate = RATE, limit = LIMIT, protocol, json = false } = options
  const moment = new Date(wallMs()).toISOString().slice(0, 19).replaceAll(':', '-')
  const { out: folder = `crawl-${moment}` } = options
  const lab = await import('@halley/lab')
  const stop = stopRequest()
  const stopEarly = new AbortController()
  // On Ctrl-C, the partial results are still written.
  void stop.requested.then(() => stopEarly.abort())
  let walker: Lab.Walker | undefined
  try {
    walker = await walkerFor(lab, options)
    const bootstrap = (options.bootstrap ?? [options.mainline]).join(' ')
    const progress = ({ share }: Lab.Progress): void => {
      terminal.status?.(`${Math.floor(100 * share)} % of the nodes known so far; Ctrl-C writes what is there`)
    }
    const about = { bootstrap, protocol: options.mainline === undefined ? protocol : 'mainline', rate, limit }
    const crawled = await lab
      .crawlNetwork(walker, about, { rate, limit, stopEarly: stopEarly.signal, folder, progress })
      .finally(() => terminal.status?.(''))
    const { study, agents, outcomes, first } = crawled
    const metrics = study.variants[0]?.results[0]?.metrics ?? {}
    const answered = agents.reduce((sum, [, nodes]) => sum + nodes, 0)
    const settings = study.variants[0]?.settings
    const warnings = lab.warningsOf(study).filter(({ kind }) => kind === 'run')
    if (json)
      terminal.out(
        JSON.stringify({
          folder,
          settings,
          warnings,
          metrics,
          answered,
          outcomes,
          agents: Object.fromEntries(agents)
        })
      )
    else terminal.out(show(lab, metrics, crawled, answered, warnings, folder))
    if (answered === 0)
      throw new CliError('NETWORK_SILENT', printableLine(`nobody answers at ${bootstrap}: ${first}`), {
        bootstrap
      })
  } finally {
    await walker?.[Symbol.asyncDispose]()
    stop.dispose()
  }
}

async function walkerFor(
  lab: typeof Lab,
  { bootstrap = [], mainline, protocol, contact }: CrawlCommand
): Promise<Lab.Walker> {
  if (mainline !== undefined) return (await import('@halley/bittorrent')).walkMainline(mainline)
  const agent = `halley-lab-crawler/${manifest.version}${contact === undefined ? '' : ` (${contact})`}`
  return lab.walkKadDht({ bootstrap, protocol, agent })
}

function show(
  lab: typeof Lab,
  metrics: Readonly<Record<string, number>>,
  { agents, outcomes }: Lab.Crawled,
  answered: number,
  warnings: readonly Lab.Warning[],
  folder: string
): string {
  const names = ['latency.p50', 'latency.p99', 'entries.mean', 'stale'].filter((name) => name in metrics)
  const programs = agents.slice(0, AGENTS).map(([agent, nodes]) => [printableLine(agent), String(nodes)])
  const states = Object.entries(outcomes).flatMap(([state, counts]) =>
    Object.entries(counts).map(([outcome, nodes]) => [state, outcome, String(nodes)])
  )
  return [
    `${plural(metrics.lookups ?? 0, 'node')} found, ${answered} of them answered`,
    columns(states),
    '',
    columns(names.map((name) => [name, lab.shown(name, metrics[name] as number)])),
    ...(programs.length > 0 ? ['', columns(programs)] : []),
    ...(warnings.length > 0 ? ['', 'Warnings', ...warnings.map(({ text }) => `  ${text}`)] : []),
    '',
    `Open ${join(folder, 'report.html')}`,
    `Who knows whom: ${join(folder, 'graph.graphml')}`
  ].join('\n')
}
