// halley status: shows the state of a node, and its counters that are not 0. Counters that indicate
// problems come first.

import {
  aligned,
  type Command,
  grouped,
  joinPresent,
  type NodeOptions,
  plural,
  type Terminal,
  wrapped
} from '@halley/cli-kit'
import { showDuration } from '@halley/model'
import { TROUBLE } from '@halley/node/trouble'
import type { Status as NodeStatus, ProgramsView } from 'halley'

const ROLES = {
  visitor: 'visitor: stores nothing',
  probation: 'on probation: stores nothing yet',
  leaving: 'leaving: hands over what it holds'
}

/** The answer to `GET /v1/status`. */
interface Status extends NodeStatus {
  readonly http?: { readonly allowed: number; readonly refused: number; readonly open: boolean }
}

type Cluster = NonNullable<Status['cluster']>
type Reach = NonNullable<Status['reach']>
type Row = readonly [label: string, text: string | undefined]

export function addStatus(program: Command, terminal: Terminal): void {
  program
    .command('status')
    .description('Show the state of a node: addresses, peers, records, load and counters.')
    .withOneNode(terminal)
    .examples('halley status --node http://127.0.0.1:7070')
    .prints(terminal, '/v1/status', show)
}

function show(status: Status, { node: url }: NodeOptions): string {
  const { id, addresses, placement, role, cluster, reach, quorum, programs, peers, coordinates } =
    status
  const { warnings, records, groups, outbox, uptimeMs, load, budgets, counters, http } = status
  return aligned([
    ['node', id],
    ['HTTP', url],
    ['', http?.open ? NO_TOKENS_WARNING : undefined],
    ['', http && http.refused > 0 ? refusedClients(http) : undefined],
    ...addresses.map((address, at) => [at === 0 ? 'listens on' : '', address] as const),
    ...(reach === undefined || role !== undefined ? [] : showReach(reach, addresses)),
    ...warnings.map((warning, at) => [at === 0 ? 'warnings' : '', warning] as const),
    ['up for', showDuration(uptimeMs)],
    ...showPrograms(programs),
    ...(cluster === undefined ? [] : showCluster(cluster)),
    [
      'placement',
      `${placement}, N=${quorum.n} R=${quorum.r} W=${quorum.w} for objects without their own`
    ],
    ['role', role && ROLES[role]],
    ['peers', `${peers} connected`],
    ['coordinates', showCoordinates(coordinates)],
    ['records', `${grouped(records)}${groups === undefined ? '' : ' of always-writable objects'}`],
    ...(groups === undefined ? [] : list('groups', 'not surveyed yet', groups.states)),
    ['outboxes', showOutbox(outbox)],
    [
      'handlers',
      `used ${percent((counters.shareMicros ?? 0) / 1_000 / Math.max(1, uptimeMs))} of a core since the start`
    ],
    ...showBudgets(budgets),
    ...list('in flight', 'nothing', load),
    ...list('trouble', 'none', counters, (name) => TROUBLE.has(name)),
    ...list('counted', 'nothing yet', counters, (name) => !TROUBLE.has(name)),
    ['', `since the start; ${url}/metrics explains each name`]
  ])
}

/** The warning about a gateway without tokens that other machines reach. */
const NO_TOKENS_WARNING =
  'everybody who reaches this address may use it: start the node with --tokens'

function refusedClients({ refused, allowed }: NonNullable<Status['http']>): string {
  return `refused ${plural(refused, 'client')}, because ${grouped(allowed)} were connected (--http-connections)`
}

/**
 * Shows which versions of Halley the nodes run. `forms` is a node's protocol level. It is compared
 * too, because an unreleased build may support more than the release with the same version.
 */
function showPrograms({ version, forms, others }: ProgramsView): Row[] {
  if (others.every((other) => other.version === version && other.forms === forms))
    return [['version', version]]
  const programOf = (of: ProgramsView['others'][number]): string =>
    of.version === undefined
      ? 'unknown, because never connected'
      : `${of.version} (forms ${of.forms})`
  return [
    ['version', `${version} (forms ${forms}); not all nodes run the same:`],
    ...others.map((other) => ['', `${grouped(other.nodes)} × ${programOf(other)}`] as const)
  ]
}

function showCluster({ id, name, secret, withoutSecret = 0, misfit }: Cluster): Row[] {
  const called = name ?? 'without a name'
  const secrecy =
    secret === undefined
      ? 'without a secret'
      : `secret ${secret}${withoutSecret === 0 ? '' : `, not known to ${plural(withoutSecret, 'connected node')}`}`
  return [
    ['cluster', `${called}, id ${id ?? 'not known yet'}, ${secrecy}`],
    ['', misfit === undefined ? undefined : `this node leaves all requests to others: ${misfit}`]
  ]
}

/** Whether others can dial the node, and what its operator can do about it. */
function showReach(reach: Reach, addresses: readonly string[]): Row[] {
  const { reachable, byIpVersion = {}, at, relays, relaying, upnp } = reach
  const closed = Object.entries(byIpVersion).find(([, verdict]) => verdict === 'no')?.[0]
  const port = /\/tcp\/(\d+)/.exec(
    addresses.find((address) => !address.includes('/p2p-circuit')) ?? ''
  )?.[1]
  const advice = `To be dialled directly, forward TCP port ${port ?? 'of --listen'} of the router or firewall to this machine${upnp === undefined ? ', or start the node with --upnp' : ''}`
  const through =
    relays.length > 0
      ? `through ${plural(relays.length, 'relay')}`
      : 'by nobody, because no relay was found'
  const answer = {
    yes: `yes, others can dial this node${at === undefined ? '' : ` at ${at}`}`,
    no: `only ${through}. ${advice}`,
    unknown: 'not known yet: no other node could say'
  }[reachable]
  const { clients, relayed, relayedBytes, refused } = relaying
  const work = `${plural(relayed, 'connection')} for ${plural(clients, 'node')}, ${grouped(relayedBytes)} bytes since the start`
  return [
    ['reachable', answer],
    ['', reachable === 'yes' && closed !== undefined ? `but not with ${closed}` : undefined],
    ['', upnp && `UPnP: ${upnp}`],
    [
      'relays',
      clients + relayedBytes + refused === 0 ? undefined : `${work}, ${grouped(refused)} refused`
    ]
  ]
}

/**
 * An "owner" here is an account that objects are charged to: usually the node through which they
 * were put.
 */
function showBudgets(budgets: Status['budgets']): Row[] {
  const { objectsOverBudget, ownersOverBudget, shareUsed, storedBytes, storageUsed, ownersFull } =
    budgets
  return [
    ['budgets', `${percent(shareUsed)} of the CPU share for handlers is used up at present`],
    [
      '',
      `over budget: ${plural(objectsOverBudget, 'object')}, ${plural(ownersOverBudget, 'owner')}`
    ],
    [
      '',
      `${grouped(storedBytes)} bytes are stored, ${percent(storageUsed)} of the allowed storage`
    ],
    ['', `without storage left: ${plural(ownersFull, 'owner')}`]
  ]
}

function showOutbox(outbox: Status['outbox']): string | undefined {
  const { sends = 0, oldestMs = 0, failed = {} } = outbox ?? {}
  const kept = Object.values<number>(failed).reduce((sum, count) => sum + count, 0)
  const parts = [
    sends > 0 &&
      `${plural(sends, 'send waits', 'sends wait')} in the groups that this node leads, the oldest for ${showDuration(oldestMs)}`,
    kept > 0 && `${plural(kept, 'send has', 'sends have')} failed, see "halley failed list"`
  ]
  return joinPresent(parts, '; ') || undefined
}

function percent(share: number): string {
  return `${(100 * share).toFixed(1)} %`
}

function showCoordinates(coordinates: Status['coordinates']): string {
  if (coordinates === undefined) return 'unknown, because no round trip was measured yet'
  const { vector, height, error } = coordinates
  const position = vector.map((axis) => axis.toFixed(1)).join(', ')
  return `${position}, height ${height.toFixed(1)} ms, usual error ${Math.round(100 * error)} %`
}

/** Rows with the counters that are not 0, or a row with `none`. */
function list(
  label: string,
  none: string,
  counts: Readonly<Record<string, number>>,
  of: (name: string) => boolean = () => true
): Row[] {
  const shown = Object.entries(counts)
    .filter(([name, count]) => count > 0 && of(name))
    .map(([name, count]) => `${name} ${grouped(count)}`)
  const lines = shown.length === 0 ? [none] : wrapped(shown, LINE_CHARACTERS)
  return lines.map((line, at) => [at === 0 ? label : '', line])
}

const LINE_CHARACTERS = 100
