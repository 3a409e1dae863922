// halley tracker …: shows the swarms of the network's BitTorrent trackers, and changes their
// settings, code, lists of torrents and keys.
import type { FeedPage, KeyView, Overview, Settings } from '@halley/bittorrent'
import {
  aligned,
  ask,
  asResult,
  CliError,
  type Command,
  columns,
  durationArgument,
  grouped,
  inputName,
  type NodeOptions,
  outputDrained,
  plural,
  printableLine,
  printData,
  readCode,
  type Target,
  type Terminal,
  withQuery
} from '@halley/cli-kit'
import { showDuration, trimPasted } from '@halley/model'
import { warnAbout } from '@halley/project'
import { Argument, InvalidArgumentError } from 'commander'
import { itemsOf, PAGE, request } from '../tracker/requests.ts'
import { readTorrents, TORRENTS } from '../tracker/torrents.ts'
import { addAnnouncements, addPeers, addSwarms } from '../tracker/views.ts'

/**
 * The timeout for storing a list. The node is silent meanwhile: seconds for a million info-hashes,
 * and longer on a slow network.
 */
const STORING_MS = 600_000
/** A node has this long to say whether it runs a tracker. */
const ASKING_MS = 5_000

export function addTracker(program: Command, terminal: Terminal): void {
  const parent = program
    .command('tracker')
    .description(
      'Manage the BitTorrent trackers of the whole network. These commands must be sent to a node that was started with --tracker.'
    )
  const addAllow = () => addChange(parent, terminal, 'allow')
  const addDeny = () => addChange(parent, terminal, 'deny')
  const forTorrents = [addSet, addDeploy, addAllow, addDeny, addList]
  const forViews = [addStatus, addSwarms, addPeers, addAnnouncements]
  const forUsers = [addAddKey, addRevokeKey, addKeys, addFeed]
  // Some nodes may run no tracker, so all requests of a command go to one node.
  for (const add of [...forViews, ...forTorrents, ...forUsers])
    add(parent, terminal).withOneNode(terminal, trackerAmong)
  parent.examples('halley tracker status', 'halley tracker deny --file blacklist.txt')
}

/**
 * Chooses the node of a tracker command. That is `first`, unless it says that it runs no tracker
 * and one of the others runs one. If no node does, the command reports the error of `first`.
 */
async function trackerAmong(first: Target, others: readonly Target[]): Promise<Target> {
  const isRunning = async (target: Target): Promise<boolean | undefined> => {
    const asked = ask<{ running: boolean }>(target, {
      method: 'GET',
      path: '/v1/tracker',
      silenceMs: ASKING_MS
    })
    const reply = await asked.catch(asResult)
    return reply instanceof CliError ? undefined : reply.body.running
  }
  if ((await isRunning(first)) !== false) return first
  for (const other of others) if (await isRunning(other)) return other
  return first
}

function addStatus(parent: Command, terminal: Terminal): Command {
  return parent
    .command('status')
    .description(
      'Show the trackers’ settings and the number of swarms, seeds and leechers in the network.'
    )
    .examples('halley tracker status')
    .action(async (options: NodeOptions) => {
      const overview = await overviewOf(options)
      if (options.json) return terminal.out(JSON.stringify(overview))
      const { swarms, seeds, leechers, settings, allowed, denied, keys, object } = overview
      const lists = [
        ['allow list', plural(allowed, 'torrent')],
        ['deny list', plural(denied, 'torrent')],
        ['valid keys', grouped(keys)],
        ['deployed object', object?.slice(0, 12) ?? 'none']
      ] as const
      terminal.out(
        `${plural(swarms, 'swarm')} with ${plural(seeds, 'seed')} and ${plural(leechers, 'leecher')}`
      )
      terminal.out(aligned([...settingRows(settings), ...lists]))
      if (!settings.joinDht)
        terminal.out('the DHT’s swarms are not counted here; "halley tracker swarms" lists them')
    })
}

function addSet(parent: Command, terminal: Terminal): Command {
  const command: Command = parent
    .command('set')
    .description(
      'Change the settings of all trackers. Settings that you omit keep their current values.'
    )
    .option(
      '--interval <duration>',
      'tell clients to announce at this interval, which is 30m in a new network',
      durationArgument
    )
    .option(
      '--vary-interval <on|off>',
      'make each interval up to a tenth shorter or longer, so that bursts of announcements spread out',
      switchArgument
    )
    .option('--private <on|off>', 'require every client to present a passkey', switchArgument)
    .option('--allowed-only <on|off>', 'serve only the torrents on the allow list', switchArgument)
    .option('--join-dht <on|off>', 'share swarms between the DHT and the trackers', switchArgument)
    .option(
      '--full-scrape <on|off>',
      'list all swarms in response to a scrape that names no info-hash',
      switchArgument
    )
    .examples(
      'halley tracker set --interval 15m',
      'halley tracker set --private on --allowed-only on'
    )
    .action(async (options: NodeOptions & Partial<Record<keyof Settings, unknown>>) => {
      const {
        interval,
        varyInterval,
        private: isPrivate,
        allowedOnly,
        joinDht,
        fullScrape
      } = options
      const body = { interval, varyInterval, private: isPrivate, allowedOnly, joinDht, fullScrape }
      if (Object.values(body).every((value) => value === undefined))
        command.error('name a setting, such as --interval 15m')
      const settings = await request<Settings>(options, { method: 'POST', path: '/settings', body })
      terminal.out(options.json ? JSON.stringify(settings) : aligned(settingRows(settings)))
    })
  return command
}

function addDeploy(parent: Command, terminal: Terminal): Command {
  const command: Command = parent
    .command('deploy')
    .description(
      'Deploy a tracker object, which chooses the peers that each client is offered. The object applies to all swarms on all gateways.'
    )
    .argument('[file]', 'JavaScript or TypeScript file that defines the tracker object')
    .option(
      '--remove',
      'remove the deployed object; each gateway then reverts to the options that it was started with'
    )
    .examples('halley tracker deploy own-network.aso.ts', 'halley tracker deploy --remove')
    .action(async (file: string | undefined, options: NodeOptions & { remove?: boolean }) => {
      if ((file === undefined) !== Boolean(options.remove))
        command.error('give either a file or --remove')
      const change =
        file === undefined
          ? ({ method: 'DELETE' } as const)
          : ({ method: 'PUT', body: { code: await readCode(file) } } as const)
      const { object } = await request<Pick<Overview, 'object'>>(options, {
        ...change,
        path: '/object'
      })
      const noted = await warnAbout(file, change.body?.code, options, terminal)
      if (options.json) return terminal.out(JSON.stringify({ object, ...noted }))
      terminal.out(
        object === undefined
          ? 'no tracker object is deployed'
          : `deployed tracker object ${object.slice(0, 12)}`
      )
    })
  return command
}

interface ChangeOptions extends NodeOptions {
  readonly file?: string
  readonly replace?: boolean
  readonly remove?: boolean
  readonly skipInvalid?: boolean
  readonly allowEmpty?: boolean
}

const CHANGES = {
  allow:
    'Add torrents to the allow list. The list takes effect once you run "halley tracker set --allowed-only on".',
  deny: 'Add torrents to the deny list. The trackers drop their swarms and refuse further announcements for them.'
}

function addChange(parent: Command, terminal: Terminal, list: keyof typeof CHANGES): Command {
  const command: Command = parent
    .command(list)
    .description(CHANGES[list])
    .argument('[torrents...]', `torrents to add or remove: ${TORRENTS}`)
    .option(
      '--file <file>',
      'read the torrents from this list, .torrent file or folder, or from standard input if it is -. Each line of a list begins with an info-hash, as in opentracker’s lists'
    )
    .option('--replace', 'replace the whole list with the given torrents')
    .option('--allow-empty', 'let --replace empty the list if the file contains no info-hashes')
    .option('--remove', 'remove the given torrents from the list instead of adding them')
    .option(
      '--skip-invalid',
      'skip invalid lines, as opentracker does, and invalid .torrent files, instead of changing nothing'
    )
    .examples(
      `halley tracker ${list} 08ada5a7a6183aae1e09d831df6748d566095a10`,
      `halley tracker ${list} film.torrent torrents/`,
      `halley tracker ${list} --file list.txt --replace`
    )
    .action(async (torrents: string[], options: ChangeOptions) => {
      const { file, replace, remove, skipInvalid = false } = options
      if (replace && remove) command.error('--replace and --remove exclude each other')
      if (torrents.length === 0 && file === undefined) command.error('name torrents, or a --file')
      const { hashes, hybrids, skipped } = await readTorrents(command, torrents, file, skipInvalid)
      if (skipped.lines > 0)
        terminal.err(`halley: skipped ${plural(skipped.lines, 'invalid line')}`)
      for (const why of skipped.files) terminal.err(`halley: skipped a file: ${why}`)
      // One info-hash in each line: 20 bytes are 40 digits.
      const text = hashes.toString('hex').replace(/.{40}/g, '$&\n')
      // An input without info-hashes is refused, because it may come from a failed download or
      // export. Otherwise a takedown would seem to have worked, or --replace would empty the list:
      // that would lift every takedown, or end every swarm.
      const hasSkipped = skipped.lines + skipped.files.length > 0
      const mayBeEmpty = replace && options.allowEmpty && !hasSkipped
      if (text === '' && !mayBeEmpty) {
        const inputs = [...torrents, ...(file === undefined ? [] : [inputName(file)])]
        const hint = replace && !hasSkipped ? '; --allow-empty empties the list' : ''
        const message = `${printableLine(inputs.slice(0, 3).join(', '))} has no info-hash, so nothing was changed${hint}`
        throw new CliError('FILE_INVALID', message, { file })
      }
      const change = remove ? { remove: text } : { add: text }
      const body = replace ? { hashes: text } : change
      const method = replace ? 'PUT' : 'POST'
      const answer = await request(options, {
        method,
        path: `/lists/${list}`,
        body,
        silenceMs: STORING_MS
      })
      if (options.json) return terminal.out(JSON.stringify(answer))
      terminal.out(`the ${list} list has ${plural(answer.count as number, 'torrent')}`)
      if (hybrids > 0 && !remove)
        terminal.out(
          `a hybrid torrent has two info-hashes, and counts twice; you gave ${grouped(hybrids)}`
        )
      if (answer.denied !== undefined)
        terminal.out(
          `still refused: ${grouped(answer.denied as number)} of these, which the deny list has; "halley tracker deny --remove" lifts that`
        )
      if (list === 'allow' && !(await overviewOf(options)).settings.allowedOnly)
        terminal.out(
          'other torrents are still served; "halley tracker set --allowed-only on" ends that'
        )
    })
  return command
}

function addList(parent: Command, terminal: Terminal): Command {
  return parent
    .command('list')
    .description('Print the info-hashes on the allow list or the deny list, one per line.')
    .addArgument(new Argument('<list>', 'name of the list to print').choices(['allow', 'deny']))
    .examples('halley tracker list deny > blacklist.txt')
    .action(async (list: string, options: NodeOptions) => {
      for await (const hashes of itemsOf<string>(options, `/lists/${list}`, 'hashes'))
        terminal.out(hashes.map((hash) => (options.json ? `"${hash}"` : hash)).join('\n'))
    })
}

function addAddKey(parent: Command, terminal: Terminal): Command {
  return parent
    .command('add-key')
    .description(
      'Create a passkey for a user and print it. The user’s client then announces to /KEY/announce.'
    )
    .argument(
      '[key]',
      'import or renew this passkey instead of generating a random one',
      trimPasted
    )
    .option(
      '--ttl <duration>',
      'make the passkey expire after this time (default: never)',
      durationArgument
    )
    .examples('halley tracker add-key --ttl 30d')
    .action(async (key: string | undefined, options: NodeOptions & { ttl?: string }) => {
      const view = await request(options, {
        method: 'POST',
        path: '/keys',
        body: { key, ttl: options.ttl }
      })
      terminal.out(options.json ? JSON.stringify(view) : String(view.key))
    })
}

function addRevokeKey(parent: Command, terminal: Terminal): Command {
  return parent
    .command('revoke-key')
    .description('Revoke a passkey. The trackers keep its upload and download totals.')
    .argument('<key>', 'passkey to revoke', trimPasted)
    .examples('halley tracker revoke-key 5f1c0e7a9b3d48c2a6e4d0b8f7391c55')
    .action(async (key: string, options: NodeOptions) => {
      const view = await request<KeyView>(options, { method: 'DELETE', path: keyPath(key) })
      terminal.out(options.json ? JSON.stringify(view) : showKeys([view]))
    })
}

function addKeys(parent: Command, terminal: Terminal): Command {
  return parent
    .command('keys')
    .description(
      'List the passkeys with their upload and download totals. With --json, the command prints one line of JSON per passkey.'
    )
    .argument('[key]', 'show only this passkey', trimPasted)
    .examples('halley tracker keys', 'halley tracker keys --json')
    .action(async (key: string | undefined, options: NodeOptions) => {
      const keys: KeyView[] = []
      if (key === undefined)
        for await (const page of itemsOf<KeyView>(options, '/keys', 'keys')) keys.push(...page)
      else keys.push(await request<KeyView>(options, { method: 'GET', path: keyPath(key) }))
      if (options.json) for (const view of keys) terminal.out(JSON.stringify(view))
      else if (keys.length === 0)
        terminal.out('there are no keys; "halley tracker add-key" makes one')
      else terminal.out(showKeys(keys))
    })
}

function addFeed(parent: Command, terminal: Terminal): Command {
  return parent
    .command('feed')
    .description(
      'Print the accounting feed as JSON Lines, oldest entry first. Each entry reports the traffic, seeding time and completed downloads of one passkey on one torrent.'
    )
    .integer(
      '--after <position>',
      'print only the entries after this position',
      [0, 999_999_999_999_999],
      'start with the oldest entry that is kept'
    )
    .examples('halley tracker feed --after 1200')
    .action(async (options: NodeOptions & { after?: number }) => {
      for (let { after } = options; ;) {
        const path = withQuery('/feed', { limit: PAGE, after })
        const { entries, next } = await request<FeedPage>(options, {
          method: 'GET',
          path,
          isOneOfMany: true
        })
        for (const entry of entries) printData(terminal, `${JSON.stringify(entry)}\n`)
        if (entries.length < PAGE || !(await outputDrained())) return
        after = next
      }
    })
}

function keyPath(key: string): string {
  return `/keys/${encodeURIComponent(key)}`
}

function switchArgument(text: string): boolean {
  const word = trimPasted(text).toLowerCase()
  if (['on', 'true', 'yes'].includes(word)) return true
  if (['off', 'false', 'no'].includes(word)) return false
  throw new InvalidArgumentError('It has to be on or off.')
}

async function overviewOf(target: Target): Promise<Overview> {
  const { running, ...overview } = await request(target, { method: 'GET', path: '' })
  if (running) return overview as unknown as Overview
  throw new CliError(
    'TRACKER_ABSENT',
    'this node is not a tracker; ask one that was started with --tracker'
  )
}

function settingRows(settings: Settings): [string, string][] {
  const show = (isOn: boolean) => (isOn ? 'on' : 'off')
  const rows: [string, string][] = [
    ['interval', showDuration(1_000 * settings.interval)],
    ['private', show(settings.private)],
    ['allowed-only', show(settings.allowedOnly)],
    ['join-dht', show(settings.joinDht)],
    ['full-scrape', show(settings.fullScrape)]
  ]
  // The row vary-interval is shown only if it is on, because a script that searches for "interval"
  // expects one line.
  return settings.varyInterval ? [...rows, ['vary-interval', 'on']] : rows
}

function showKeys(keys: readonly KeyView[]): string {
  const rows = keys.map(({ key, state, expiresAt, uploaded, downloaded }) => [
    key,
    state,
    expiresAt === undefined ? '-' : new Date(expiresAt).toISOString().replace('.000', ''),
    grouped(uploaded),
    grouped(downloaded)
  ])
  return columns([['key', 'state', 'expires', 'uploaded', 'downloaded'], ...rows])
}
