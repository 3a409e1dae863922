// halley start: runs a node in the foreground. This module defines and checks its flags;
// node/process.ts runs it.
import { join } from 'node:path'
import { defined } from '@halley/basics'
import {
  asTyped,
  type Command,
  collectValues,
  fileSettings,
  type HostPort,
  hostPortArgument,
  millisArgument,
  nodeSettingsOption,
  originsArgument,
  proxiesArgument,
  quorumFault,
  readFlags,
  readLimits,
  readSecret,
  readWebhooks,
  repeatable,
  stopRequest,
  type Terminal,
  variableFaults,
  webhooksOption,
  withSettings
} from '@halley/cli-kit'
import { wallMs } from '@halley/clock'
import {
  HTTP_OPTIONS,
  LIMIT_OPTIONS,
  NODE_OPTIONS,
  parseDuration,
  type Quorum,
  TUNING_OPTIONS,
  trimPasted
} from '@halley/model'
import { warnAbout } from '@halley/project'
import { Option } from 'commander'
import type { CreateNodeOptions } from 'halley'
import {
  type BittorrentArguments,
  bittorrentFault,
  bittorrentOptions,
  withBittorrent
} from '../node/bittorrent.ts'
import { chooseDataFolder } from '../node/data-folder.ts'
import { LOG_FORMATS, type LogFormat } from '../node/log-line.ts'
import type { HostedApplication } from '../node/process.ts'

/**
 * The flags of the process and of its HTTP interface. The node's own flags come from the option
 * tables in `@halley/model`.
 */
export interface StartCommand extends Partial<Quorum>, BittorrentArguments {
  readonly data: string
  readonly http: HostPort
  readonly httpHost?: string[]
  readonly httpAdmin?: HostPort
  readonly httpPage?: HostPort
  readonly pageOptions?: string
  readonly httpProxy?: string[]
  readonly allowOrigin?: string[]
  readonly tokens?: string
  readonly tlsCert?: string
  readonly tlsKey?: string
  readonly secretFile?: string[]
  readonly secretOptional?: boolean
  readonly insecure?: boolean
  readonly webhooks?: string
  readonly log?: LogFormat
  readonly drain?: number
  readonly backupEvery?: number
  readonly backupFolder?: string
  readonly backupKeep?: Retention
  readonly config?: string
  readonly json?: boolean
  readonly lifeline?: boolean
}

interface Retention {
  readonly ms: number
  /** The number of minutes if it was written like `3m`, which may have been meant as months. */
  readonly bareMinutes: number | undefined
}

const HTTP: HostPort = { host: '127.0.0.1', port: 7070 }

/**
 * The headings of `halley start --help`, each with the flags that it lists. A name also stands for
 * the flags that begin with it and a hyphen.
 */
const FLAG_GROUPS = {
  Node: 'config data workers log json drain',
  Network: 'listen announce bootstrap cluster mdns upnp relay visitor leave-on-stop',
  Replication:
    'n r w groups placement weight zone strict rejoin repair-percent stand-in-after outage-wait',
  HTTP: 'http tls allow-origin page-options webhooks',
  Security: 'secret tokens insecure jwt operator-key revoke allow-query allow-export',
  'Storage and backups': 'storage backup check-every compact moved refill',
  'Limits and budgets': 'max min-interval handler-percent object owner',
  BitTorrent: 'bittorrent tracker pkarr announce-rate'
}

/** Puts each flag under the heading of the longest name that matches it. */
function groupFlags(command: Command): void {
  const names = Object.entries(FLAG_GROUPS)
    .flatMap(([heading, names]) => names.split(' ').map((name) => ({ heading, name })))
    .sort((a, b) => b.name.length - a.name.length)
  for (const option of command.options) {
    const found = names.find(({ name }) => `${option.name()}-`.startsWith(`${name}-`))
    if (found !== undefined) option.helpGroup(`${found.heading}:`)
  }
}

export function addStart(program: Command, terminal: Terminal): void {
  const command = program
    .command('start')
    .description('Start a node and its HTTP interface. Press Ctrl-C to stop it.')
    .action((options: StartCommand) => start(command, options, terminal))
  groupFlags(withStartFlags(command))
  command.examples(
    'halley start',
    'halley start --config cluster/node-1/node.json',
    'halley start --data /tmp/second --http 127.0.0.1:0 --bootstrap /ip4/127.0.0.1/tcp/4001/p2p/12D3Koo…',
    'halley start --listen /ip4/0.0.0.0/tcp/4001 --announce /dns4/node7.example.org/tcp/4001',
    'halley start --listen /ip4/127.0.0.1/tcp/4002/ws --announce /dns4/node7.example.org/tcp/443/wss',
    'halley start --http 0.0.0.0:7070 --tokens tokens --secret-file secret --tls-cert cert.pem --tls-key key.pem',
    'halley start --bittorrent 0.0.0.0:6881 --tracker 0.0.0.0:6969',
    'halley start --placement ring --zone rack-7 --weight 2 --secret-file secret --bootstrap /ip4/10.0.0.1/tcp/4001/p2p/12D3Koo…'
  )
}

/**
 * All values that --data was given, in their order, for ../node/data-folder.ts. There may be
 * several, because a service passes its own --data before the operator's flags.
 */
const DATA_FLAGS = new WeakMap<Command, string[]>()

export function withStartFlags(command: Command): Command {
  command.on('option:data', (folder: string) =>
    DATA_FLAGS.set(command, listed(folder, DATA_FLAGS.get(command)))
  )
  command
    .option(
      '--data <folder>',
      'folder in which the node stores its identity and its objects',
      './halley-data'
    )
    .addOption(
      new Option(
        '--secret-file <file>',
        'file with the cluster secret, which every node must know; repeatable, so that you can rotate the secret (default: none)'
      )
        .argParser(repeatable(listed))
        .env('HALLEY_SECRET_FILE')
    )
    .withFlags(NODE_OPTIONS)
    .addOption(webhooksOption())
    .addOption(
      new Option('--http <host:port>', 'address of the HTTP interface; port 0 picks a free port')
        .argParser(hostPortArgument)
        .default(HTTP, '127.0.0.1:7070')
        .env('HALLEY_HTTP')
    )
    .option(
      '--http-host <name>',
      'host name that HTTP clients may use for this node, besides its addresses and localhost; repeatable (default: none)',
      collectValues
    )
    .addOption(
      new Option(
        '--tokens <file>',
        'file of access tokens for HTTP clients; each line holds a scope and a token. The scopes are monitor, read, write and operate, and for web pages, owned and call:CLASS (default: none, so clients need no token, and HTTP has to stay on loopback)'
      ).env('HALLEY_TOKENS')
    )
    .option(
      '--tls-cert <file>',
      'serve HTTPS with the certificate in this PEM file (default: none, so the node serves plain HTTP)'
    )
    .option(
      '--tls-key <file>',
      'PEM file with the certificate’s private key (default: the file of --tls-cert)'
    )
    .option(
      '--http-admin <host:port>',
      'serve the administration routes on this separate address; --http then serves only objects and health checks (default: none)',
      hostPortArgument
    )
    .option(
      '--http-page <host:port>',
      'serve the application’s web page on this separate address, with the same certificate as --http (default: none)',
      hostPortArgument
    )
    .option(
      '--page-options <file>',
      'with --http-page: JSON file with the "nodes" and "token" that the page uses, served as /halley.json (default: none)'
    )
    .option(
      '--http-proxy <address>',
      'address or range, such as 10.0.0.0/8, of a proxy whose X-Forwarded-For header is trusted by the HTTP interface and by the application of halley serve; repeatable (default: none)',
      proxiesArgument
    )
    .addOption(originOption(', or * for every origin if --tokens is set'))
    .addOption(
      new Option(
        '--log <form>',
        'format of the log on standard error, one line for each event (default: text, or json with --json)'
      ).choices(LOG_FORMATS)
    )
    .option(
      '--drain <duration>',
      'when asked to stop, keep serving this long while /readyz fails, so that load balancers stop sending requests (0s to 3650d; default: 10s if /readyz was requested in the last minute, otherwise 0s)',
      (text) => (/^\s*0+\s*[a-z]*\s*$/i.test(text) ? 0 : millisArgument(text))
    )
    .option(
      '--backup-every <duration>',
      'export the whole cluster to a file at this interval (1s to 3650d; default: never, or 1d if --backup-folder or --backup-keep is set)',
      (text) => Math.max(1_000, millisArgument(text))
    )
    .option(
      '--backup-folder <folder>',
      'folder for scheduled backups, preferably on another disk (default: backups in the data folder)'
    )
    .option(
      '--backup-keep <duration>',
      'age at which scheduled backups are deleted; until then, fewer are kept as they get older (1ms to 3650d; default: 30d)',
      keepArgument
    )
    .addOption(new Option('--lifeline', 'stop when standard input ends').hideHelp())
    .withFlags({ ...HTTP_OPTIONS, ...TUNING_OPTIONS, ...LIMIT_OPTIONS })
  withSettings(withBittorrent(command).withJson(), nodeSettingsOption())
  return command
}

const { jwtKeys, jwtIssuer, jwtAudience } = NODE_OPTIONS
export const SIGN_IN_OPTIONS = { jwtKeys, jwtIssuer, jwtAudience }

/**
 * Adds the node's flags that concern a web page: its origin, and the identity provider of its
 * users.
 */
export function withPageFlags(command: Command): Command {
  return command.addOption(originOption()).withFlags(SIGN_IN_OPTIONS)
}

function originOption(note = ''): Option {
  return new Option(
    '--allow-origin <origin>',
    `origin of web pages that may send requests, such as https://app.example${note}; repeatable (default: none)`
  ).argParser(originsArgument)
}

/**
 * Checks the flags, and runs the node until it is stopped. `halley serve` calls this too.
 * @param application runs beside the node's HTTP interface, and has defaults for the node
 */
export async function start(
  command: Command,
  options: StartCommand,
  terminal: Terminal,
  application?: HostedApplication & {
    readonly listen: string[]
    readonly tuning: CreateNodeOptions['tuning']
  }
): Promise<void> {
  const fault = faultOf(options)
  if (fault !== undefined) command.error(`error: ${fault}`)
  const { http, secretFile, json = false } = options
  const configured = fileSettings(command).data as string | undefined
  const { data, warning } = chooseDataFolder({
    ...options,
    configured,
    flags: DATA_FLAGS.get(command) ?? []
  })
  // This comes first, so that a Ctrl-C during the start stops the node as soon as it has started.
  const stop = stopRequest(options.lifeline ? process.stdin : undefined)
  try {
    // The code of the network is loaded only here, so that the other commands start faster.
    const { runNode } = await import('../node/process.ts')
    const { webhooks } = await readWebhooks(options.webhooks)
    const mistakes = mistakesOf(command, options, webhooks)
    if (mistakes.length > 0) command.error(`error: ${mistakes.join('; ')}`)
    const chosen = {
      data,
      mdns: false,
      ...defined({ application, listen: application?.listen }),
      ...readFlags(NODE_OPTIONS, options),
      ...defined({ webhooks }),
      limits: readLimits(options),
      tuning: { ...application?.tuning, ...readFlags(TUNING_OPTIONS, options) },
      gateway: { ...http, ...gatewayOptions(options) },
      warnings: warningsOf(options).concat(warning ?? []),
      json,
      logForm: options.log ?? (json ? 'json' : 'text')
    }
    const bittorrent = await bittorrentOptions(options)
    await warnAbout(options.trackerObject, bittorrent?.trackerObject, options, terminal)
    const secrets = secretFile && (await Promise.all(secretFile.map(readSecret)))
    const more = defined({
      secrets,
      bittorrent,
      backups: backupsOf({ ...options, data }),
      drainMs: options.drain
    })
    await runNode({ ...chosen, ...more }, stop, terminal)
  } finally {
    stop.dispose()
  }
}

const BACKUP_EVERY_MS = parseDuration('1d')

/** The options of scheduled backups. Undefined if no --backup-… flag is set. */
function backupsOf({ data, backupEvery, backupFolder, backupKeep }: StartCommand) {
  if ((backupEvery ?? backupFolder ?? backupKeep) === undefined) return undefined
  const everyMs = backupEvery ?? BACKUP_EVERY_MS
  const keepMs = backupKeep?.ms ?? parseDuration('30d')
  return {
    folder: backupFolder ?? join(data, 'backups'),
    everyMs,
    keepMs,
    // With the default retention, backups are thinned out further if they would fill the disk of
    // the data folder. A retention that the operator has chosen holds whatever it costs.
    ...(backupKeep === undefined && { yieldsTo: data }),
    // `--backup-keep 3m` means minutes, but may have been meant as months. So backups that are far
    // too old for it at the start are spared. If the schedule really ran with these minutes, it has
    // left none that old.
    ...(backupKeep?.bareMinutes !== undefined && { sparedBefore: wallMs() - keepMs - 2 * everyMs })
  }
}

function keepArgument(text: string): Retention {
  const ms = millisArgument(text)
  return { ms, bareMinutes: /^[\d.,]+\s*m$/.test(trimPasted(text)) ? ms / 60_000 : undefined }
}

/** Settings that are valid, but probably not what the operator means. */
function warningsOf({ backupEvery = BACKUP_EVERY_MS, backupKeep, tokens }: StartCommand): string[] {
  const { ms = backupEvery, bareMinutes: minutes } = backupKeep ?? {}
  return [
    ms < backupEvery &&
      `--backup-keep ${asTyped(ms)} is shorter than the interval of ${asTyped(backupEvery)} (--backup-every), so only the last two backups stay`,
    minutes !== undefined &&
      `--backup-keep ${minutes}m: m means minutes, and months are written in days, such as ${Math.min(3_650, Math.ceil(30 * minutes))}d. Backups that were too old at the start stay, unless you write ${minutes}min`,
    Boolean(process.env.HALLEY_TOKEN) &&
      tokens === undefined &&
      'HALLEY_TOKEN is for commands that ask a node; this node requires no token without HALLEY_TOKENS or --tokens <file>'
  ].filter((warning) => warning !== false)
}

/**
 * Mistakes in flags and variables, with which the node could run without its secret or its tokens.
 */
function mistakesOf(command: Command, { config }: StartCommand, webhooks: unknown = {}): string[] {
  // A variable that the file of --webhooks names is the operator's own, whatever it is called.
  const named = JSON.stringify(webhooks)
  const env = Object.entries(process.env).filter(([name]) => !named.includes(`"env":"${name}"`))
  return [
    ...(config === ''
      ? ['--config or HALLEY_CONFIG is empty; name the file, or leave it out']
      : []),
    ...swallowedFlags(command),
    ...variableFaults(command, Object.fromEntries(env))
  ]
}

/**
 * Finds flags that have taken another flag as their value. In `--zone $ZONE --tokens=FILE`, that
 * happens if the variable is not set.
 */
function swallowedFlags(command: Command): string[] {
  return command.options.flatMap((flag) => {
    const values: unknown[] = [command.getOptionValue(flag.attributeName())].flat()
    const names = values.map((value) => String(value).replace(/=.*/s, ''))
    const swallowed = command.options.find(({ long = '' }) => names.includes(long))
    return swallowed ? `${flag.long} has no value and would take ${swallowed.long} as one` : []
  })
}

/** Why the flags do not fit together, or undefined if they do. */
function faultOf(options: StartCommand): string | undefined {
  const { tlsCert, tlsKey, httpPage, pageOptions, secretOptional, secretFile } = options
  return [
    quorumFault(options),
    bittorrentFault(options),
    tlsKey !== undefined && tlsCert === undefined && '--tls-key needs --tls-cert',
    pageOptions !== undefined && httpPage === undefined && '--page-options needs --http-page',
    originFault(options),
    secretOptional && secretFile === undefined && "option '--secret-optional' needs --secret-file"
  ].find((fault) => typeof fault === 'string')
}

export function originFault(
  options: Pick<StartCommand, 'allowOrigin' | 'tokens'>
): string | undefined {
  return options.allowOrigin?.includes('*') && options.tokens === undefined
    ? "--allow-origin '*' needs --tokens, or every web page could use the node"
    : undefined
}

export function tlsOf({ tlsCert: cert, tlsKey: key = cert }: StartCommand) {
  return cert === undefined || key === undefined ? undefined : { cert, key }
}

function gatewayOptions(options: StartCommand) {
  return defined({
    names: options.httpHost,
    admin: options.httpAdmin,
    page: options.httpPage,
    pageOptions: options.pageOptions,
    proxies: options.httpProxy,
    ...readFlags(HTTP_OPTIONS, options),
    origins: options.allowOrigin,
    tokens: options.tokens,
    insecure: options.insecure,
    tls: tlsOf(options)
  })
}

/** The values of a repeatable option, each as it is. */
function listed(value: string, before: readonly string[] = []): string[] {
  return [...before, value]
}
