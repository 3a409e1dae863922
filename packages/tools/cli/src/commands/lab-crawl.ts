// halley lab crawl: maps a live DHT by asking each node for its routing table, starting from an
// address that the user gives. The crawler itself is in packages/measuring/lab.
import { join } from 'node:path'
import {
  CliError,
  type Command,
  columns,
  durationArgument,
  plural,
  printableLine,
  stopRequest,
  type Terminal
} from '@halley/cli-kit'
import { wallMs } from '@halley/clock'
import type * as Lab from '@halley/lab'
import { parseDuration } from '@halley/model'
import manifest from '../../package.json' with { type: 'json' }

interface CrawlCommand {
  readonly bootstrap?: string[]
  readonly mainline?: string[]
  readonly rate?: number
  readonly limit?: number
  readonly protocol?: string
  readonly contact?: string
  readonly every?: string
  readonly for?: string
  readonly out?: string
  readonly report?: string
  readonly json?: boolean
}

interface Plan {
  readonly bootstrap: string
  readonly rate: number
  readonly limit: number
  readonly stopEarly: AbortSignal
}

const RATE = 10
const LIMIT = 100_000
/** The number of agent strings printed. The results list all of them. */
const AGENTS = 10
const EVERY_MS = { least: 1_000, most: 7 * 86_400_000 }

export function addCrawl(lab: Command, terminal: Terminal): void {
  const command = lab
    .command('crawl')
    .description(
      'Crawl a running kad-dht or Mainline network. The crawler records each node’s software, round-trip time and routing table. With --every, it also measures how long nodes stay online.'
    )
    .option('--bootstrap <multiaddr...>', 'crawl a libp2p kad-dht, starting from these nodes')
    .option(
      '--mainline <host:port>',
      'crawl the BitTorrent DHT, starting from this node, by its IP version; repeat the option to name several nodes',
      (address: string, earlier: string[] = []) => [...earlier, address]
    )
    .integer('--rate <nodes>', 'visit at most this many nodes per second', [1, 1_000], RATE)
    .integer(
      '--limit <nodes>',
      'visit at most this many nodes in each crawl',
      [1, 1_000_000],
      LIMIT
    )
    .option(
      '--protocol <name>',
      'query a kad-dht with this protocol ID (default: the protocol that the first node speaks)'
    )
    .option(
      '--contact <text>',
      'send this URL or email address to the nodes of a kad-dht, so that their operators can reach you'
    )
    .option(
      '--every <duration>',
      'repeat the crawl at this interval, from 1s to 7d, and derive the nodes’ sessions. To resume an interrupted series, run the same command again',
      durationArgument
    )
    .option(
      '--for <duration>',
      'with --every, end the series this long after its first crawl (default: run until you press Ctrl-C)',
      durationArgument
    )
    .option(
      '--out <folder>',
      'write the results to this folder (default: crawl-TIME, or crawls-ADDRESS with --every)'
    )
    .option(
      '--report <folder>',
      'instead of crawling, write a report from the data that a killed crawl left in this folder'
    )
    .withJson()
    .examples(
      'halley lab crawl --bootstrap /ip4/127.0.0.1/tcp/4001/p2p/12D3Koo…',
      'halley lab crawl --mainline 127.0.0.1:6881 --rate 5',
      'halley lab crawl --mainline 127.0.0.1:6881 --every 30m --for 7d --out week'
    )
    .action(async (options: CrawlCommand) => {
      const { bootstrap = [], mainline, contact = '', every, report } = options
      if (report !== undefined) return writeReport(report, options, terminal)
      if ((bootstrap.length === 0) === (mainline === undefined))
        return command.error('error: name where to begin: either --bootstrap or --mainline')
      if (!/^[ -~]{0,100}$/.test(contact))
        return command.error('error: --contact takes up to 100 printable ASCII characters')
      if (every === undefined && options.for !== undefined)
        return command.error('error: --for needs --every')
      const everyMs = every === undefined ? undefined : parseDuration(every)
      if (everyMs !== undefined && (everyMs < EVERY_MS.least || everyMs > EVERY_MS.most))
        return command.error('error: --every takes from 1s to 7d')
      const lab = await import('@halley/lab')
      const stop = stopRequest()
      const stopEarly = new AbortController()
      // On Ctrl-C, the partial results are still written.
      void stop.requested.then(() => stopEarly.abort())
      const { rate = RATE, limit = LIMIT } = options
      const plan = {
        bootstrap: (mainline ?? bootstrap).join(' '),
        rate,
        limit,
        stopEarly: stopEarly.signal
      }
      try {
        if (everyMs === undefined) await crawlOnce(lab, plan, options, terminal)
        else await crawlAtIntervals(lab, { ...plan, everyMs }, options, terminal)
      } finally {
        terminal.status?.('')
        stop.dispose()
      }
    })
}

async function crawlOnce(
  lab: typeof Lab,
  plan: Plan,
  options: CrawlCommand,
  terminal: Terminal
): Promise<void> {
  const { bootstrap, rate, limit } = plan
  const moment = new Date(wallMs()).toISOString().slice(0, 19).replaceAll(':', '-')
  const { out: folder = `crawl-${moment}` } = options
  const about = {
    bootstrap,
    protocol: options.mainline === undefined ? options.protocol : 'mainline',
    rate,
    limit
  }
  const walker = await walkerFor(lab, options, terminal)
  try {
    const crawled = await lab.crawlNetwork(walker, about, {
      ...plan,
      folder,
      progress: ({ share }) => showProgress(share, terminal),
      moved: (aside) =>
        terminal.err(`An earlier crawl in this folder was killed. Its results are in ${aside}`)
    })
    terminal.status?.('')
    printCrawl(lab, crawled, folder, options, terminal)
    if (crawled.agents.length === 0) throw silent(bootstrap, crawled.first)
  } finally {
    await walker[Symbol.asyncDispose]()
  }
}

async function crawlAtIntervals(
  lab: typeof Lab,
  plan: Plan & { readonly everyMs: number },
  options: CrawlCommand,
  terminal: Terminal
): Promise<void> {
  const { bootstrap, stopEarly } = plan
  // The name must not depend on the time, so that the same command finds the folder again.
  const address = bootstrap.replace(/ .*|\/p2p\/.*/, '').replace(/^\//, '')
  const { mainline, out: folder = `crawls-${address.replace(/[^\w.]+/g, '-')}` } = options
  const log = options.json ? terminal.err : terminal.out
  let crawled = 0
  let isAnswered = false
  const summary = await lab.crawlSeries(
    (protocol, known) =>
      walkerFor(lab, { ...options, ...(protocol && { protocol }) }, terminal, known),
    {
      ...plan,
      folder,
      dht: mainline === undefined ? 'kad-dht' : 'mainline',
      protocol: mainline === undefined ? options.protocol : undefined,
      forMs: options.for === undefined ? Number.POSITIVE_INFINITY : parseDuration(options.for),
      progress: (share) => showProgress(share, terminal),
      warn: (text) => terminal.err(printableLine(`Warning: ${text}`)),
      waiting: (until) => {
        if (crawled === 0) log(`Continuing the crawls in ${folder}. The next is due at ${until}`)
        terminal.status?.(
          `The next crawl is due at ${until}. ${join(folder, 'report.html')} is up to date`
        )
      },
      crawled: (crawl) => {
        crawled++
        isAnswered ||= crawl.up > 0
        terminal.status?.('')
        log(printableLine(lab.describeCrawl(crawl)))
      }
    }
  )
  terminal.status?.('')
  if (crawled === 0) terminal.err('No crawl was due, so these are the results of earlier commands.')
  if (crawled === 0 && !stopEarly.aborted)
    terminal.err(
      `The study is finished, because --for ${options.for} counts from its first crawl. A longer --for extends it.`
    )
  printSeries(lab, summary, folder, options, terminal)
  if (crawled > 0 && !isAnswered && !stopEarly.aborted)
    throw silent(bootstrap, String(summary.latest?.failure))
}

async function writeReport(
  folder: string,
  options: CrawlCommand,
  terminal: Terminal
): Promise<void> {
  const lab = await import('@halley/lab')
  if (lab.isSeries(folder))
    printSeries(lab, await lab.reportSeries(folder), folder, options, terminal)
  else printCrawl(lab, await lab.reportInterrupted(folder), folder, options, terminal)
}

function showProgress(share: number, terminal: Terminal): void {
  terminal.status?.(
    `${Math.floor(100 * share)} % of the nodes known so far; Ctrl-C writes what is there`
  )
}

/**
 * The error for a crawl that no node has answered.
 * @param why the crawler's failure code. Some codes mean that it could not even send a request
 */
function silent(bootstrap: string, why: string): CliError {
  const wasAsked = !/^(?:OFFLINE, )?(?:NO_ROUTE|OUT_OF_RANGE|UNSUPPORTED_TRANSPORT)/.test(why)
  const finding = wasAsked ? 'nobody answers at' : 'the crawler cannot reach'
  return new CliError('NETWORK_SILENT', printableLine(`${finding} ${bootstrap}: ${why}`), {
    bootstrap
  })
}

/**
 * Creates the client that visits the nodes, for the Mainline DHT or for a kad-dht.
 * @param known the addresses of the Mainline nodes that earlier crawls have found
 */
async function walkerFor(
  lab: typeof Lab,
  { bootstrap = [], mainline, protocol, contact }: CrawlCommand,
  terminal: Terminal,
  known: readonly string[] = []
): Promise<Lab.Walker> {
  const skipped = ({ message }: Error) =>
    terminal.err(printableLine(`Warning: an address is left out: ${message}`))
  if (mainline !== undefined)
    return (await import('@halley/bittorrent')).walkMainline(mainline, skipped, known)
  const agent = `halley-lab-crawler/${manifest.version}${contact === undefined ? '' : ` (${contact})`}`
  return lab.walkKadDht({ bootstrap, protocol, agent })
}

function printCrawl(
  lab: typeof Lab,
  { study, agents, outcomes }: Lab.Crawled,
  folder: string,
  { json }: CrawlCommand,
  terminal: Terminal
): void {
  const metrics = study.variants[0]?.results[0]?.metrics ?? {}
  const answered = agents.reduce((sum, [, nodes]) => sum + nodes, 0)
  const settings: object = study.variants[0]?.settings ?? {}
  const warnings = lab.warningsOf(study).filter(({ kind }) => kind === 'run')
  const names = ['latency.p50', 'latency.p99', 'entries.mean', 'stale'].filter(
    (name) => name in metrics
  )
  const programs = agents.slice(0, AGENTS).map(([agent, nodes]) => [agent, String(nodes)])
  const states = Object.entries(outcomes).flatMap(([state, counts]) =>
    Object.entries(counts).map(([outcome, nodes]) => [state, outcome, String(nodes)])
  )
  const lines = [
    `${plural(metrics.lookups ?? 0, 'node')} found, ${answered} of them answered`,
    columns(states),
    '',
    columns([
      ['protocol', String(Reflect.get(settings, 'protocol') ?? 'unknown')],
      ...names.map((name) => [name, lab.shown(name, metrics[name] as number)])
    ]),
    ...(programs.length > 0 ? ['', columns([['software', 'nodes'], ...programs])] : []),
    ...ending(
      warnings.map(({ text }) => text),
      folder
    ),
    `Who knows whom: ${join(folder, 'graph.graphml')}`
  ]
  const data = {
    folder,
    settings,
    warnings,
    metrics,
    answered,
    outcomes,
    agents: Object.fromEntries(agents)
  }
  terminal.out(json ? JSON.stringify(data) : lines.join('\n'))
}

function printSeries(
  lab: typeof Lab,
  summary: Lab.SeriesSummary,
  folder: string,
  { json }: CrawlCommand,
  terminal: Terminal
): void {
  const lines = [
    '',
    columns(lab.summaryRows(summary)),
    ...ending(summary.warnings, folder),
    `The sessions, which an experiment reads as churn.trace: ${join(folder, 'sessions.csv')}`
  ]
  terminal.out(json ? JSON.stringify({ folder, ...summary }) : lines.join('\n'))
}

function ending(warnings: readonly string[], folder: string): string[] {
  return [
    ...(warnings.length > 0
      ? ['', 'Warnings', ...warnings.map((text) => `  ${printableLine(text)}`)]
      : []),
    '',
    `Open ${join(folder, 'report.html')}`
  ]
}
