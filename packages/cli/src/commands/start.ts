// halley start: runs a node in the foreground. This module has its flags; node-process.ts runs it.
import { MEMBER_WEIGHT, parseDuration, REPLICAS } from '@halley/model'
import { type Command, Option } from 'commander'
import {
  collected,
  durationArgument,
  type HostPort,
  hostPortArgument,
  originsArgument,
  proxiesArgument,
  type QuorumArguments,
  quorumFault,
  tokenArgument,
  wholeArgument
} from '../arguments.ts'
import {
  type BittorrentArguments,
  bittorrentFault,
  bittorrentOptions,
  withBittorrent
} from '../bittorrent.ts'
import { readSecret } from '../files.ts'
import { type LimitArguments, limitsOf, withLimits } from '../limits.ts'
import { LOG_FORMS, type LogForm } from '../log-line.ts'
import { example, wholeOption, withJson, withQuorum } from '../options.ts'
import { grouped } from '../print.ts'
import { stopRequest } from '../stop-request.ts'
import type { Terminal } from '../terminal.ts'

interface StartCommand
  extends QuorumArguments,
    BittorrentArguments,
    LimitArguments,
    Partial<Readonly<Record<keyof typeof TUNING, number>>> {
  readonly data: string
  readonly listen?: string[]
  readonly announce?: string[]
  readonly bootstrap?: string[]
  readonly http: HostPort
  readonly httpHost?: string[]
  readonly httpAdmin?: HostPort
  readonly httpProxy?: string[]
  readonly httpConnections?: number
  readonly allowOrigin?: string[]
  readonly tokens?: string
  readonly tlsCert?: string
  readonly tlsKey?: string
  readonly placement: 'xor' | 'ring'
  readonly weight?: number
  readonly zone?: string
  readonly strict?: boolean
  readonly rejoin?: boolean
  readonly refill?: boolean
  readonly compact?: boolean
  readonly moved?: boolean
  readonly operatorKey?: string[]
  readonly revoke?: string[]
  readonly mdns?: boolean
  readonly upnp?: boolean
  readonly relay?: number
  readonly relayBytes?: number
  readonly cluster?: string
  readonly secretFile?: string[]
  readonly secretOptional?: boolean
  readonly workers?: number
  readonly log?: LogForm
  readonly drain?: number
  readonly json?: boolean
  readonly lifeline?: boolean
}

const HTTP: HostPort = { host: '127.0.0.1', port: 7070 }

/** As many connections as a node may have. */
const RELAYED = 65_535
/** Allowed milliseconds of CPU per minute: at most the time of 64 cores. */
const CPU_PER_MINUTE = [1, 64 * 60_000] as const
const BYTES_OF_DISK = [1, 999_999_999_999_999] as const

/**
 * The option of the library's `tuning` that each flag sets. The descriptions of these flags repeat the defaults of the library, and a test
 * compares them.
 */
export const TUNING = {
  handlerPercent: 'handlerPercent',
  repairPercent: 'repairPercent',
  checkEvery: 'checkEveryMs',
  objectCpu: 'objectCpuMs',
  objectBytes: 'objectBytes',
  ownerCpu: 'ownerCpuMs',
  ownerBytes: 'ownerBytes',
  ownerStorage: 'ownerStorageBytes',
  storage: 'storageBytes',
  maxN: 'replicasAtMost',
  maxLifetime: 'lifetimeMostMs',
  minInterval: 'selectLeastMs'
} as const

export function addStart(program: Command, terminal: Terminal): void {
  const command = program
    .command('start')
    .description('Start a node with its HTTP interface; Ctrl-C stops it.')
    .option('--data <folder>', 'folder for the identity and the objects of the node', './halley-data')
    .option(
      '--listen <multiaddr>',
      'TCP address for other nodes; port 0 reuses the port of the last start; repeatable (default: port 0 on loopback)',
      collected
    )
    .option(
      '--announce <multiaddr>',
      'address at which other nodes reach this one, if it is behind NAT or in a container; repeatable (default: the addresses of --listen)',
      collected
    )
    .option(
      '--bootstrap <multiaddr>',
      'address of a node to join; repeatable (default: none, a new network)',
      collected
    )
    .addOption(
      new Option('--http <host:port>', 'address of the HTTP interface; port 0 takes a free one')
        .argParser(hostPortArgument)
        .default(HTTP, '127.0.0.1:7070')
        .env('HALLEY_HTTP')
    )
    .option(
      '--http-host <name>',
      'host name that HTTP clients may use for this node, besides its addresses and localhost; repeatable (default: none)',
      collected
    )
    .addOption(
      new Option(
        '--tokens <file>',
        'file of the tokens that HTTP clients need: in each line a right (monitor, read, write or operate) and a token (default: none, and clients need no token)'
      ).env('HALLEY_TOKENS')
    )
    .option(
      '--tls-cert <file>',
      'certificate in PEM, with which the node serves HTTPS (default: none, and it serves HTTP)'
    )
    .option('--tls-key <file>', 'private key of the certificate, in PEM (default: the file of --tls-cert)')
    .option(
      '--http-admin <host:port>',
      'address of its own for operators; --http then serves only objects and the health of the node (default: none)',
      hostPortArgument
    )
    .option(
      '--http-proxy <address>',
      'proxy in front of the HTTP interface, or a range such as 10.0.0.0/8, whose X-Forwarded-For is trusted; repeatable (default: none)',
      proxiesArgument
    )
    .option(
      '--allow-origin <origin>',
      'web pages that may send requests, such as https://app.example, or * for all if there are --tokens; repeatable (default: none)',
      originsArgument
    )
    .addOption(
      wholeOption(
        '--http-connections <count>',
        'HTTP clients that may be connected at once',
        [1, 1_000_000],
        1_024
      )
    )
    .addOption(
      new Option('--placement <name>', 'how keys are assigned to nodes')
        .choices(['xor', 'ring'])
        .default('xor')
    )
    .addOption(
      wholeOption(
        '--weight <number>',
        'ring: share of the keys, relative to the weights of other members',
        [1, MEMBER_WEIGHT],
        1
      )
    )
    .option(
      '--zone <name>',
      'ring: name of a group that fails together, such as a rack; copies go to distinct zones'
    )
    .option(
      '--strict',
      "ring: fresh reads; refuse requests that reach fewer than R or W of an object's own nodes. Two conflicting writes can still both succeed"
    )
    .option('--rejoin', 'ring: join again after having left')
    .option(
      '--compact',
      'before the start, give the disk space of deleted objects back; that needs room for a copy of the others'
    )
    .option(
      '--moved',
      'the data folder was copied from a node that has not run since: objects keep their local state'
    )
    .option('--refill', 'if the data file is damaged, rename it and fetch the objects from the other nodes')
    .option(
      '--operator-key <public>',
      'public key of an operator, as keygen prints it; objects with code that it signed may address other keys; repeatable (default: none)',
      collected
    )
    .option(
      '--revoke <public>',
      'public key of an operator whose signatures are no longer accepted; repeatable (default: none)',
      collected
    )
    .option('--mdns', 'find other nodes on the local network by multicast')
    .option(
      '--upnp',
      'ask the router to forward the port of --listen to this machine, so that others can dial the node'
    )
    .option(
      '--relay <connections>',
      `connections to relay at a time between nodes that cannot dial each other, or off (1 to ${grouped(RELAYED)}; default: 128)`,
      (text) => (/^\s*off\s*$/i.test(text) ? 0 : wholeArgument(text, 1, RELAYED))
    )
    .addOption(
      wholeOption(
        '--relay-bytes <bytes>',
        'bytes to relay in a second, for all these connections together',
        [1_000, 9_999_999_999],
        1_000_000
      )
    )
    .option(
      '--cluster <name>',
      'name of the cluster; nodes with another name are refused (default: none)',
      tokenArgument
    )
    .addOption(
      new Option(
        '--secret-file <file>',
        'file with the secret of the cluster; other nodes have to know it; repeatable, to replace a secret (default: none)'
      )
        .argParser(listed)
        .env('HALLEY_SECRET_FILE')
    )
    .option('--secret-optional', 'accept nodes without the secret as well, while it is introduced')
    .addOption(
      wholeOption(
        '--workers <count>',
        'number of threads that run handlers',
        [1, 64],
        'one fewer than the cores, at least 1'
      )
    )
    .addOption(
      wholeOption(
        '--handler-percent <percent>',
        'CPU that handlers may use, in percent of one core; 200 is two cores',
        [1, 6_400],
        50
      )
    )
    .addOption(
      wholeOption(
        '--repair-percent <percent>',
        'time for repair, in percent, while requests keep the node busy; otherwise repair takes what they leave',
        [1, 100],
        25
      )
    )
    .option(
      '--check-every <duration>',
      'time in which each stored copy is read once, to find and replace damaged ones (1ms to 3650d; default: 7d)',
      inMillis
    )
    .addOption(
      wholeOption(
        '--object-cpu <ms>',
        'CPU time per minute for the handlers of one object',
        CPU_PER_MINUTE,
        1_000
      )
    )
    .addOption(
      wholeOption(
        '--object-bytes <bytes>',
        'bytes per minute that the handlers of one object may send',
        [1, 999_999_999],
        10_000_000
      )
    )
    .addOption(
      wholeOption(
        '--owner-cpu <ms>',
        'CPU time per minute for the handlers of all objects that were put through the same node',
        CPU_PER_MINUTE,
        10_000
      )
    )
    .addOption(
      wholeOption(
        '--owner-bytes <bytes>',
        'bytes per minute that the handlers of all objects that were put through the same node may send',
        [1, 9_999_999_999],
        100_000_000
      )
    )
    .addOption(
      wholeOption(
        '--owner-storage <bytes>',
        'storage at this node for all objects that were put through the same node',
        BYTES_OF_DISK,
        10_000_000_000
      )
    )
    .addOption(
      wholeOption('--storage <bytes>', 'storage at this node for all objects', BYTES_OF_DISK, 100_000_000_000)
    )
    .addOption(
      wholeOption(
        '--max-n <copies>',
        'largest number of replicas that an object may choose',
        [1, REPLICAS],
        REPLICAS
      )
    )
    .option(
      '--max-lifetime <duration>',
      'longest lifetime that an object may choose (1ms to 3650d; default: 3650d)',
      inMillis
    )
    .option(
      '--min-interval <duration>',
      'shortest interval at which an object may choose the nodes for its copies again (1ms to 3650d; default: 1m)',
      inMillis
    )
    .addOption(
      new Option(
        '--log <form>',
        'form of the log on standard error, one line for each event (default: text, or json with --json)'
      ).choices(LOG_FORMS)
    )
    .option(
      '--drain <duration>',
      'when asked to stop, answer for so long while /readyz says no, so that load balancers turn away (0s to 3650d; default: 10s if /readyz was asked in the last minute, otherwise 0s)',
      (text) => (/^\s*0+\s*[a-z]*\s*$/i.test(text) ? 0 : inMillis(text))
    )
    .addOption(new Option('--lifeline', 'stop when standard input ends').hideHelp())
    .action(async (options: StartCommand) => {
      const fault =
        quorumFault(options) ??
        bittorrentFault(options) ??
        tlsFault(options) ??
        originFault(options) ??
        secretFault(options)
      if (fault !== undefined) command.error(`error: ${fault}`)
      await start(options, terminal)
    })
  withJson(withQuorum(withBittorrent(withLimits(command))))
  example(
    command,
    'halley start',
    'halley start --data /tmp/second --http 127.0.0.1:0 --bootstrap /ip4/127.0.0.1/tcp/4001/p2p/12D3Koo…',
    'halley start --listen /ip4/0.0.0.0/tcp/4001 --announce /dns4/node7.example.org/tcp/4001',
    'halley start --http 0.0.0.0:7070 --tokens tokens --secret-file secret --tls-cert cert.pem --tls-key key.pem',
    'halley start --bittorrent 0.0.0.0:6881 --tracker 0.0.0.0:6969',
    'halley start --placement ring --zone rack-7 --weight 2 --bootstrap /ip4/10.0.0.1/tcp/4001/p2p/12D3Koo…'
  )
}

function secretFault({ secretOptional, secretFile }: StartCommand): string | undefined {
  return secretOptional && secretFile === undefined
    ? "option '--secret-optional' needs --secret-file"
    : undefined
}

async function start(options: StartCommand, terminal: Terminal): Promise<void> {
  const { data, listen, announce, bootstrap, http, placement, mdns = false, json = false } = options
  const { upnp, relay, relayBytes } = options
  const { n, r, w, workers, weight, zone, strict, rejoin, refill, compact, moved } = options
  const { operatorKey: operatorKeys, revoke: revokedKeys, cluster, secretFile, secretOptional } = options
  // This comes first, so that a Ctrl-C during the start stops the node as soon as it has started.
  const stop = stopRequest(options.lifeline ? process.stdin : undefined)
  try {
    // The code of the network is loaded only here, so that the other commands start faster.
    const { runNode } = await import('../node-process.ts')
    const chosen = {
      data,
      gateway: { ...http, ...gatewayOptions(options) },
      placement,
      limits: limitsOf(options),
      mdns,
      json,
      logForm: options.log ?? (json ? 'json' : 'text')
    }
    const bittorrent = await bittorrentOptions(options)
    const secrets = secretFile && (await Promise.all(secretFile.map(readSecret)))
    const rest = given({
      listen,
      announce,
      upnp,
      relay,
      relayBytes,
      bootstrap,
      n,
      r,
      w,
      workers,
      weight,
      zone,
      strict,
      rejoin,
      refill,
      compact,
      moved,
      operatorKeys,
      revokedKeys,
      drainMs: options.drain,
      cluster,
      secrets,
      secretOptional,
      bittorrent
    })
    const tuning = given(
      Object.fromEntries(
        Object.entries(TUNING).map(([flag, option]) => [option, options[flag as keyof typeof TUNING]])
      )
    )
    await runNode({ ...chosen, ...rest, tuning }, stop, terminal)
  } finally {
    stop.dispose()
  }
}

function tlsFault({ tlsCert, tlsKey }: StartCommand): string | undefined {
  return tlsKey !== undefined && tlsCert === undefined ? '--tls-key needs --tls-cert' : undefined
}

function originFault({ allowOrigin = [], tokens }: StartCommand): string | undefined {
  return allowOrigin.includes('*') && tokens === undefined
    ? "--allow-origin '*' needs --tokens, or every web page could use the node"
    : undefined
}

function gatewayOptions(options: StartCommand) {
  const { tokens, tlsCert: cert, tlsKey: key = cert } = options
  return given({
    names: options.httpHost,
    admin: options.httpAdmin,
    proxies: options.httpProxy,
    connections: options.httpConnections,
    origins: options.allowOrigin,
    tokens,
    tls: cert === undefined || key === undefined ? undefined : { cert, key }
  })
}

/** The options without those that are undefined. */
function given<T extends object>(options: T): { [K in keyof T]?: Exclude<T[K], undefined> } {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)) as {
    [K in keyof T]?: Exclude<T[K], undefined>
  }
}

/** The values of a repeatable option, each as it is. */
function listed(value: string, before: readonly string[] = []): string[] {
  return [...before, value]
}

function inMillis(text: string): number {
  return parseDuration(durationArgument(text))
}
