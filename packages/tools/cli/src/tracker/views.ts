// halley tracker swarms, peers and announcements: show what the trackers and the DHT serve.
import type { AnnouncementsView, PeersPage, SwarmsPage } from '@halley/bittorrent'
import {
  type Command,
  columns,
  grouped,
  invalidInput,
  type NodeOptions,
  plural,
  printableLine,
  type Target,
  type Terminal,
  withQuery
} from '@halley/cli-kit'
import { LISTING_MS, pagesAt, request } from './requests.ts'
import { readTorrents, TORRENTS, type Torrents } from './torrents.ts'

/** The most info-hashes that a node counts at once. */
const COUNTED = 100

interface SwarmsOptions extends NodeOptions {
  readonly limit?: number
  readonly all?: boolean
}

export function addSwarms(parent: Command, terminal: Terminal): Command {
  const command: Command = parent
    .command('swarms')
    .description(
      'List swarms of the trackers and of the DHT: those with the most peers, all of them, or given ones.'
    )
    .argument('[torrents...]', `count only these torrents: ${TORRENTS}`)
    .integer('--limit <number>', 'list at most this many of the busiest swarms', [1, 10_000], '20')
    .option('--all', 'list all swarms, unsorted; with --json, print one line of JSON per swarm')
    .examples(
      'halley tracker swarms --limit 5',
      'halley tracker swarms --all',
      'halley tracker swarms film.torrent'
    )
    .action(async (torrents: string[], options: SwarmsOptions) => {
      const { all, limit, json } = options
      if ([torrents.length > 0, all, limit !== undefined].filter(Boolean).length > 1)
        command.error('torrents, --all and --limit exclude each other')
      if (all) return printAllSwarms(options, terminal)
      const given = torrents.length > 0 ? await hashesOf(command, torrents) : undefined
      const page =
        given !== undefined
          ? await countSwarms(options, given.hashes)
          : await request<SwarmsPage>(options, {
              method: 'GET',
              path: withQuery('/swarms', { limit }),
              silenceMs: LISTING_MS
            })
      if (json) return terminal.out(JSON.stringify(page))
      if (page.swarms.length > 0) terminal.out(showSwarms(page.swarms, given?.paths))
      else if (!page.partial) terminal.out('there are no swarms')
      if (page.partial)
        terminal.err(
          'halley: this gateway has not ranked all swarms in objects, such as those of the DHT; --all lists them'
        )
    })
  return command
}

async function printAllSwarms(options: NodeOptions, terminal: Terminal): Promise<void> {
  let count = 0
  let isPartial = false
  for await (const { swarms, partial } of pagesAt<SwarmsPage>(options, '/swarms?all=true')) {
    isPartial ||= partial === true
    if (swarms.length === 0) continue
    // Each page is formatted with the headings, so that its columns get the same widths. Only the
    // first page prints them.
    const lines = showSwarms(swarms).split('\n')
    const shown = options.json
      ? swarms.map((swarm) => JSON.stringify(swarm))
      : lines.slice(count === 0 ? 0 : 1)
    terminal.out(shown.join('\n'))
    count += swarms.length
  }
  if (isPartial)
    terminal.err(
      'halley: swarms in objects, such as those of the DHT, may be missing, because nodes did not answer'
    )
  else if (count === 0 && !options.json) terminal.out('there are no swarms')
}

async function countSwarms(target: Target, hashes: readonly string[]): Promise<SwarmsPage> {
  const swarms: SwarmsPage['swarms'][number][] = []
  for (let at = 0; at < hashes.length; at += COUNTED) {
    const path = `/swarms?infoHash=${hashes.slice(at, at + COUNTED)}`
    swarms.push(
      ...(await request<SwarmsPage>(target, { method: 'GET', path, isOneOfMany: true })).swarms
    )
  }
  return { swarms }
}

const SWARM_HEADS = ['info-hash', 'seeds  ', 'leechers', 'completed', 'source']

/**
 * The table of swarms. It has the column `policy` only if some swarm is refused, and `file` only if
 * `.torrent` files were named.
 * @param paths those files, by info-hash
 */
function showSwarms(swarms: SwarmsPage['swarms'], paths: Torrents['paths'] = new Map()): string {
  const [hasRefused, hasFiles] = [
    swarms.some(({ refused }) => refused !== undefined),
    paths.size > 0
  ]
  const more = (policy: string, file: string) => [
    ...(hasRefused ? [policy] : []),
    ...(hasFiles ? [file] : [])
  ]
  const rows = swarms.map(
    ({ infoHash, seeds, leechers, completed, source, refused = 'served' }) => [
      infoHash,
      ...[seeds, leechers, completed].map(grouped),
      source,
      ...more(refused, printableLine(paths.get(infoHash) ?? '-'))
    ]
  )
  return columns([[...SWARM_HEADS, ...more('policy', 'file')], ...rows])
}

export function addPeers(parent: Command, terminal: Terminal): Command {
  const command: Command = parent
    .command('peers')
    .description(
      'List the peers of a swarm at the trackers and in the DHT. With --json, the command prints one line of JSON per peer.'
    )
    .argument('<torrent>', 'hexadecimal info-hash, magnet link or .torrent file')
    .examples('halley tracker peers 08ada5a7a6183aae1e09d831df6748d566095a10')
    .action(async (torrent: string, options: NodeOptions) => {
      const { hashes } = await hashesOf(command, [torrent])
      for (const infoHash of hashes) {
        const peers: PeersPage['peers'][number][] = []
        for await (const page of pagesAt<PeersPage>(options, `/swarms/${infoHash}/peers`))
          peers.push(...page.peers)
        if (options.json)
          for (const peer of peers) terminal.out(JSON.stringify({ infoHash, ...peer }))
        else
          terminal.out(
            `${infoHash} has ${plural(peers.length, 'peer')}${peers.length > 0 ? `\n${showPeers(peers)}` : ''}`
          )
      }
    })
  return command
}

function showPeers(peers: PeersPage['peers']): string {
  const rows = peers.map(({ ip, port, seed, source, client = '-', peerId = '-', announcedAt }) => [
    ip === undefined ? 'browser' : `${ip.includes(':') ? `[${ip}]` : ip}:${port}`,
    seed ? 'seed' : 'leecher',
    source,
    client,
    announcedAt === undefined ? '-' : new Date(announcedAt).toISOString().replace(/\.\d+/, ''),
    peerId
  ])
  return columns([['address', 'state', 'source', 'client', 'announced', 'peer id'], ...rows])
}

export function addAnnouncements(parent: Command, terminal: Terminal): Command {
  return parent
    .command('announcements')
    .description(
      'Count the announcements that one gateway has accepted in the last hour, by protocol, IP version and client. With --json, the command prints the counts of every ten seconds.'
    )
    .examples('halley tracker announcements')
    .action(async (options: NodeOptions) => {
      const view = await request<AnnouncementsView>(options, {
        method: 'GET',
        path: '/announcements'
      })
      if (options.json) return terminal.out(JSON.stringify(view))
      const minutes = [1, 5, 15, 60]
      const sumOfLast = (counts: readonly number[], length: number) =>
        counts.slice(-(length * 60_000) / view.intervalMs).reduce((sum, count) => sum + count, 0)
      const groups = {
        protocol: view.protocols,
        'IP version': view.ipVersions,
        client: view.clients
      }
      const rows = Object.entries(groups).flatMap(([group, series]) =>
        Object.entries(series).map(([name, counts], at) => [
          at === 0 ? group : '',
          name,
          ...minutes.map((length) => grouped(sumOfLast(counts, length)))
        ])
      )
      terminal.out('announcements at this gateway')
      terminal.out(columns([['', '', ...minutes.map((length) => `last ${length} min`)], ...rows]))
    })
}

/**
 * The info-hashes in hex, each once, and their files.
 * @throws CliError FILE_UNREADABLE, FILE_INVALID
 */
async function hashesOf(command: Command, torrents: readonly string[]) {
  const { hashes: bytes, paths } = await readTorrents(command, torrents)
  const hashes = bytes.toString('hex').match(/.{40}/g)
  if (hashes === null) throw invalidInput(torrents[0] as string, 'has no .torrent file')
  return { hashes: [...new Set(hashes)], paths }
}
