// The BitTorrent options of `halley start`. process.ts loads the code of the gateway only if one of
// them asks for it.

import { defined } from '@halley/basics'
import type { BittorrentOptions } from '@halley/bittorrent'
import {
  type Command,
  eachArgument,
  hostPortArgument,
  proxiesArgument,
  readCode
} from '@halley/cli-kit'

export interface BittorrentArguments {
  readonly bittorrent?: readonly string[]
  readonly bittorrentBootstrap?: readonly string[]
  readonly bittorrentProximity?: boolean
  readonly tracker?: readonly string[]
  readonly trackerProximity?: boolean
  readonly trackerProxy?: readonly string[]
  readonly trackerObject?: string
  readonly pkarr?: string
  readonly announceRate?: number
  readonly announceRateAll?: number
}

export function withBittorrent(command: Command): Command {
  return command
    .option(
      '--bittorrent <host:port>',
      'serve the Mainline DHT on this UDP address; repeatable, once for IPv4 and once for IPv6',
      eachArgument(hostPort)
    )
    .option(
      '--bittorrent-bootstrap <host:port>',
      'join the Mainline DHT through this node; repeatable (default: none, so the node contacts only the network’s other gateways)',
      eachArgument(hostPort)
    )
    .option(
      '--bittorrent-proximity',
      'offer DHT clients mostly nearby peers; set this option on all gateways'
    )
    .option(
      '--tracker <host:port>',
      'run a BitTorrent tracker on this address, over HTTP, UDP and WebSocket; repeatable; [::]:6969 serves IPv4 and IPv6',
      eachArgument(hostPort)
    )
    .option(
      '--tracker-proximity',
      'offer the clients of the UDP and HTTP trackers mostly nearby peers; set this option on all gateways'
    )
    .option(
      '--tracker-proxy <address>',
      'let the tracker and the pkarr relay trust X-Forwarded-For from this proxy, or from a range such as 10.0.0.0/8; repeatable (default: none)',
      proxiesArgument
    )
    .option(
      '--tracker-object <file>',
      'let the object in this file choose the peers that BitTorrent clients are offered; a deployed tracker object takes precedence'
    )
    .option('--pkarr <host:port>', 'run a relay for pkarr clients on this HTTP address', hostPort)
    .integer(
      '--announce-rate <number>',
      'accept at most this many BitTorrent announcements per second from one address',
      [1, 1_000_000],
      '20 by the DHT, 50 to the trackers'
    )
    .integer(
      '--announce-rate-all <number>',
      'accept at most this many BitTorrent announcements per second from all addresses together',
      [1, 1_000_000],
      '20000 by the DHT, 50000 to the trackers'
    )
}

/** @returns why the options do not fit together, or undefined if they do */
export function bittorrentFault(options: BittorrentArguments): string | undefined {
  const { bittorrent, bittorrentBootstrap, tracker, trackerObject, announceRate, announceRateAll } =
    options
  if (options.trackerProxy !== undefined && (tracker ?? options.pkarr) === undefined)
    return '--tracker-proxy needs --tracker or --pkarr'
  if (bittorrentBootstrap !== undefined && bittorrent === undefined)
    return '--bittorrent-bootstrap needs --bittorrent'
  if (options.bittorrentProximity && bittorrent === undefined)
    return '--bittorrent-proximity needs --bittorrent'
  if (options.trackerProximity && tracker === undefined)
    return '--tracker-proximity needs --tracker'
  if ((options.bittorrentProximity || options.trackerProximity) && trackerObject !== undefined)
    return `--${options.trackerProximity ? 'tracker' : 'bittorrent'}-proximity and --tracker-object both choose the peers that a client gets; use one of them. The object is told the round-trip times`
  if (trackerObject !== undefined && bittorrent === undefined && tracker === undefined)
    return '--tracker-object needs --bittorrent or --tracker'
  if (
    (announceRate ?? announceRateAll) !== undefined &&
    bittorrent === undefined &&
    tracker === undefined
  )
    return '--announce-rate and --announce-rate-all need --bittorrent or --tracker'
  return undefined
}

/**
 * @returns undefined without --bittorrent, --tracker and --pkarr
 * @throws CliError FILE_UNREADABLE, FILE_INVALID, CODE_INVALID
 */
export async function bittorrentOptions(
  options: BittorrentArguments
): Promise<BittorrentOptions | undefined> {
  const {
    bittorrent: mainline,
    bittorrentBootstrap: bootstrap,
    tracker,
    trackerObject,
    pkarr
  } = options
  if ((mainline ?? tracker ?? pkarr) === undefined) return undefined
  const { announceRate: address, announceRateAll: all, trackerProxy: trackerProxies } = options
  const proximity = options.bittorrentProximity || undefined
  const rates = defined({ address, all })
  const code = trackerObject === undefined ? undefined : await readCode(trackerObject)
  return defined({
    mainline,
    bootstrap,
    proximity,
    tracker,
    trackerProximity: options.trackerProximity || undefined,
    trackerProxies,
    pkarr,
    rates,
    trackerObject: code
  })
}

function hostPort(text: string): string {
  const { host, port } = hostPortArgument(text)
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}
