// Runs a node with its gateway, from start to clean stop. `halley start` calls this after it has
// checked its arguments. It is a separate module because it loads the networking code, which other
// commands do not need.

import { setTimeout } from 'node:timers/promises'
import type { Bittorrent, BittorrentOptions } from '@halley/bittorrent'
import { aligned, CliError, plural, type StopRequest, type Terminal } from '@halley/cli-kit'
import { meterOf, wallMs } from '@halley/clock'
import { type BackupOptions, ScheduledBackups } from '@halley/exports'
import { type Gateway, type GatewayOptions, serversOf, startGateway } from '@halley/gateway'
import { HANDOVER_AT_MOST_MS, NODE_OPTIONS } from '@halley/model'
import {
  type CreateNodeOptions,
  createNode,
  type HalleyNode,
  type HealthProblem,
  type LogEvent
} from 'halley'
import { type HostedServer, machineAddresses, refuseExposure, SERVERS } from 'halley/internal'
import { tuneHeap } from './heap.ts'
import { type LogFormat, logLine } from './log-line.ts'
import { remoteFolder } from './remote-folder.ts'
import { reserving } from './udp-ports.ts'

export interface NodeProcess extends CreateNodeOptions {
  readonly data: string
  readonly gateway: GatewayOptions
  /** Mistakes in the flags and variables that do not keep the node from starting. */
  readonly warnings?: readonly string[]
  readonly json: boolean
  /** The format of the log. */
  readonly logForm: LogFormat
  /** How long the node keeps serving after a stop request, in milliseconds. */
  readonly drainMs?: number
  readonly bittorrent?: BittorrentOptions
  readonly backups?: BackupOptions
  readonly application?: HostedApplication
}

/** What `halley serve` runs on the node. */
export interface HostedApplication {
  readonly name: string
  /**
   * Describes the application's server, so that the node can refuse to expose it without
   * protection. Absent if the application is meant for strangers, and gives them nothing to misuse.
   */
  readonly server?: HostedServer
  begin(
    node: HalleyNode,
    warn: (text: string) => void
  ): Promise<{ readonly url: string; stop(): Promise<void> }>
}

/**
 * How long a node keeps answering after it has left the ring, in milliseconds, so that
 * `halley leave` sees the result.
 */
const LEFT_MS = 2_000
const LEFT = 'this node has left the ring, and other nodes hold all its copies: stopping'

/** Time for each part to stop, in milliseconds. The gateway alone gives open requests 10 s. */
const STOP_MS = 20_000

/** Runs until `stop` is requested. @throws HalleyError, GatewayError, CliError STOP_SLOW */
export async function runNode(
  options: NodeProcess,
  stop: StopRequest,
  terminal: Terminal
): Promise<void> {
  const {
    gateway: http,
    json,
    logForm,
    drainMs,
    bittorrent,
    backups,
    application,
    ...rest
  } = options
  const { warnings = [], ...own } = rest
  // SERVERS tells the node which servers this process will open, so that it can refuse to start if
  // one would be exposed without protection.
  const node = { ...own, [SERVERS]: serversOf(http).concat(application?.server ?? []) }
  // createNode checks this too, but the UDP ports are reserved before it runs.
  refuseExposure(node)
  const log = (event: LogEvent): void => terminal.err(logLine(event, logForm))
  const logNow = (entry: Omit<LogEvent, 'at'>): void => log({ at: wallMs(), ...entry })
  const warn = (event: string, warning: string): void =>
    logNow({ level: 'warn', event, message: warning, details: { warning } })
  const onFault = (fault: unknown): void =>
    logNow({
      level: 'error',
      event: 'fault',
      message: faultText(fault),
      remedy: 'Please report it'
    })
  const warning = remoteFolder(options.data)
  if (warning !== undefined) warn('remote-folder', warning)
  for (const mistake of warnings) warn('option-mistaken', mistake)
  const udp = [bittorrent?.mainline ?? [], bittorrent?.tracker ?? []].flat()
  const running = await reserving(udp, () => createNode({ ...node, log }))
  try {
    const gateway = await startGateway(running, {
      ...http,
      onNotice: (line) => warn('http', line),
      onFault
    })
    try {
      let torrents: Bittorrent | undefined
      if (bittorrent !== undefined) {
        const { startBittorrent } = await import('@halley/bittorrent')
        const onNotice = (line: string): void => warn('tracker', line)
        torrents = await startBittorrent(running, {
          ...bittorrent,
          folder: options.data,
          meter: meterOf(running),
          onFault,
          onNotice
        })
      }
      gateway.show(torrents?.metrics ?? [])
      if (torrents !== undefined) gateway.serveTracker(torrents.admin)
      const schedule = backups && new ScheduledBackups(backups, running, gateway, logNow)
      if (schedule !== undefined) gateway.showBackups(() => schedule.state)
      let served: Awaited<ReturnType<HostedApplication['begin']>> | undefined
      try {
        served = await application?.begin(running, (text) => warn('application', text))
        announce(running, gateway, torrents, served?.url, options, terminal)
        logNow(started(running, gateway, options))
        void tuneHeap(torrents !== undefined)
        const why = await Promise.race([
          stop.requested,
          running.departed.then(() => 'left' as const)
        ])
        if (why === 'left') await setTimeout(LEFT_MS)
        if (!json)
          terminal.out(why === 'left' ? LEFT : 'stopping, after open requests have finished')
        const message = why === 'left' ? LEFT : 'the node was asked to stop'
        logNow({ level: 'info', event: 'stopping', message })
        if (why !== 'left') await running.drain(drainMs)
      } finally {
        await Promise.all([
          inTime(served?.stop()),
          inTime(torrents?.stop()),
          inTime(schedule?.stop())
        ])
      }
    } finally {
      await inTime(gateway.stop())
    }
  } finally {
    // With --leave-on-stop there is no time limit. The node hands over its data, which takes as
    // long as it needs, and gives up by itself when nothing moves.
    await (node.leaveOnStop
      ? running.stop()
      : inTime(running.stop(), STOP_MS + HANDOVER_AT_MOST_MS))
  }
  terminal.out(
    json
      ? JSON.stringify({ event: 'stopped', id: running.id })
      : 'stopped; all acknowledged writes are on the disk'
  )
}

/** Prints that the node is up, with its addresses, and with advice if it cannot serve yet. */
function announce(
  node: HalleyNode,
  { url, adminUrl, pageUrl }: Gateway,
  torrents: Bittorrent | undefined,
  application: string | undefined,
  options: NodeProcess,
  terminal: Terminal
): void {
  const { data, json, bootstrap = [] } = options
  const addresses = node.addresses()
  if (json) {
    const { mainline = [], trackers = [], pkarr } = torrents ?? {}
    // One address is printed as a string, several as a list.
    const tracker = trackers.length > 1 ? trackers : trackers[0]
    const bittorrent = torrents && { mainline, tracker, pkarr }
    const urls = { http: url, httpAdmin: adminUrl, httpPage: pageUrl, application }
    return terminal.out(
      JSON.stringify({ event: 'started', id: node.id, addresses, ...urls, data, bittorrent })
    )
  }
  const alone = !node.peers().some(({ connected }) => connected)
  const { quorum, cluster, problems = [] } = node.status()
  const { r, w } = quorum
  const answered = cluster?.misfit === undefined ? 'answered' : 'admitted this one'
  const waiting = `no bootstrap node has ${answered} yet; this node keeps trying`
  const text = [
    `node ${node.id} is up`,
    aligned([
      ...addresses.map((address, at) => [at === 0 ? 'listens on' : '', address] as const),
      ['unreachable', listensInVain(options) ? IPV6_ADVICE : undefined],
      [options.application?.name ?? '', application],
      ['HTTP', url],
      ['operators', adminUrl],
      ['page', pageUrl],
      ['console', `${adminUrl ?? url}/console`],
      ['Mainline', torrents?.mainline.join(', ') || undefined],
      ['tracker', torrents?.trackers.map(trackerUrls).join(', ') || undefined],
      ['pkarr', torrents?.pkarr && `http://${torrents.pkarr}`],
      ['data', data],
      ['peers', alone && bootstrap.length > 0 ? waiting : undefined],
      ['cluster', cluster?.misfit && `this node leaves all requests to others: ${cluster.misfit}`],
      ['alone', alone && Math.max(r, w) > 1 ? aloneAdvice(r, w, problems) : undefined]
    ]),
    'Other nodes join with --bootstrap and an address above; Ctrl-C stops this node.'
  ]
  terminal.out(text.join('\n'))
}

const IPV6_ADVICE =
  'this machine has only IPv6: add --listen /ip6/::/tcp/4001, or give --ipv6 to "halley cluster init"'

/**
 * Whether the node is meant to be reached from other machines, but only by IPv4, which this one
 * lacks.
 */
function listensInVain({ listen = [] }: NodeProcess): boolean {
  if (listen.length === 0 || !listen.every((address) => address.startsWith('/ip4/0.0.0.0/')))
    return false
  // A link-local address has a scope.
  const routable = machineAddresses().filter(({ internal, scopeid }) => !internal && !scopeid)
  return routable.length > 0 && routable.every(({ family }) => family === 'IPv6')
}

/** The `started` event, with its configuration. */
function started(node: HalleyNode, { url }: Gateway, options: NodeProcess): Omit<LogEvent, 'at'> {
  const { data, tuning } = options
  const { placement, quorum, programs } = node.status()
  const configuration = {
    ...{ version: programs.version, data, http: url },
    ...Object.fromEntries(
      Object.keys(NODE_OPTIONS).map((name) => [name, Reflect.get(options, name)])
    ),
    ...{ listen: node.addresses(), placement, ...quorum, ...tuning }
  }
  const shown = Object.entries(configuration).flatMap(([name, value]) =>
    value === undefined ? [] : `${name}=${value}`
  )
  const message = `node ${node.id} has started: ${shown.join(' ')}`
  return { level: 'info', event: 'started', message, details: { node: node.id, configuration } }
}

/** An internal error with its stack, on one line. */
function faultText(fault: unknown): string {
  const text = fault instanceof Error ? (fault.stack ?? fault.message) : String(fault)
  return `a fault of the program: ${text.replace(/\s*\n\s*/g, ' ')}`
}

// Advice for a node that has no peers, and so cannot reach its quorums. Newcomers often start a
// single node, and are told how to lower the quorums. A member of a cluster is not, because it must
// keep them.
function aloneAdvice(r: number, w: number, problems: readonly HealthProblem[]): string {
  const isFirst = problems.some(({ kind }) => kind === 'peers-unknown')
  const advice = isFirst
    ? 'start more, or this one with --n 1 --r 1 --w 1'
    : 'start the other nodes'
  return `a read needs ${plural(r, 'node')} and a write ${w}: ${advice}`
}

function trackerUrls(at: string): string {
  return `http://${at}/announce, udp://${at}, ws://${at}`
}

/**
 * Waits until a part has stopped.
 * @throws CliError STOP_SLOW after `limitMs`
 */
async function inTime(stopping: Promise<void> | undefined, limitMs = STOP_MS): Promise<void> {
  const slow = Promise.withResolvers<never>()
  const timer = globalThis.setTimeout(
    () =>
      slow.reject(new CliError('STOP_SLOW', `the node did not stop within ${limitMs / 1_000} s`)),
    limitMs
  )
  try {
    await Promise.race([stopping, slow.promise])
  } finally {
    clearTimeout(timer)
  }
}
