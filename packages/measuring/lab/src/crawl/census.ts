// Derives the figures of a crawl from its visits (crawl.ts). The census gives each node a state:
//
//   up            it has answered a visit (see `sightingsIn`)
//   unreachable   at each address that was dialled, there was silence, a closed port or another
//                 node
//   unknown       any other case

import { defined } from '@halley/basics'
import { sharedPrefixBits } from '@halley/membership'
import { shown } from '../results/metrics.ts'
import { sum } from '../results/statistics.ts'
import { countByBucket, type Recorder, UNKNOWN_TABLE } from '../rows.ts'
import type { FoundNode, Observations, Visit } from './crawl.ts'
import type { Walker } from './walker.ts'

export interface CountedNode extends FoundNode {
  readonly state: 'up' | 'unreachable' | 'unknown'
  readonly outcome: Visit['outcome'] | 'NO_ADDRESS'
  /** For a node that is up: the visit that has read the most of its routing table. */
  readonly answer?: Visit
  /** The visits to its addresses. */
  readonly visits: readonly Visit[]
}

export type Census = ReadonlyMap<string, CountedNode>

/** The outcomes which show that a node is not at an address. */
const ABSENT: readonly string[] = ['OTHER_ID', 'REFUSED', 'TIMEOUT']
/**
 * The outcomes of addresses that the crawler has skipped. They say nothing about the node: most
 * nodes also list addresses of their own local network, or of an IP version or a transport that the
 * crawler lacks.
 */
export const NOT_DIALLED: readonly string[] = ['OUT_OF_RANGE', 'NO_ROUTE', 'UNSUPPORTED_TRANSPORT']

/**
 * The visits of one crawl that show a node to be up. The census and the sessions of a series both
 * use this rule.
 *
 * An address counts for the last id that has answered there, so a node that restarts between two
 * visits counts once. An id does not count if it has changed during the visit: a server that
 * invents an id for each answer would add a short session to every crawl.
 */
export function sightingsIn<
  Seen extends Pick<Visit, 'address' | 'id' | 'outcome' | 'isBeyondLimit'>
>(visits: readonly Seen[]): (Seen & { readonly id: string })[] {
  const answers = visits.filter((visit): visit is Seen & { id: string } => visit.id !== undefined)
  const lastIdAt = new Map(answers.map(({ address, id }) => [address, id]))
  return answers.filter(
    ({ address, id, outcome, isBeyondLimit }) =>
      id === lastIdAt.get(address) && outcome !== 'OTHER_ID' && !isBeyondLimit
  )
}

export function takeCensus({ nodes, visits }: Observations): Census {
  const byAddress = Map.groupBy(visits, ({ address }) => address)
  const byId = Map.groupBy(sightingsIn(visits), ({ id }) => id)
  const judge = ({
    id,
    addresses
  }: FoundNode): Pick<CountedNode, 'state' | 'outcome' | 'answer'> => {
    const answer = byId.get(id)?.reduce((best, one) => (worthOf(one) > worthOf(best) ? one : best))
    if (answer !== undefined) return { state: 'up', outcome: answer.outcome, answer }
    // The node has not answered. So if some id has answered at its address, that is another node.
    // An address without a visit was still waiting when the crawl was stopped.
    const outcomes = addresses.flatMap<Visit['outcome']>((address) => {
      const there = byAddress.get(address)
      return there?.some((one) => one.id)
        ? 'OTHER_ID'
        : (there?.map(({ outcome }) => outcome) ?? 'STOPPED')
    })
    return judgeUnanswered(outcomes)
  }
  return new Map(
    [...nodes].map(([id, node]) => [
      id,
      {
        ...node,
        ...judge(node),
        visits: node.addresses.flatMap((address) => byAddress.get(address) ?? [])
      }
    ])
  )
}

/** @param outcomes of the visits to the addresses of a node that has not answered */
function judgeUnanswered(
  outcomes: readonly Visit['outcome'][]
): Pick<CountedNode, 'state' | 'outcome'> {
  // If one dialled address had an unclear outcome, the node may be up there, so it is `unknown`.
  const doubt = outcomes.find((one) => !ABSENT.includes(one) && !NOT_DIALLED.includes(one))
  if (doubt !== undefined) return { state: 'unknown', outcome: doubt }
  const absence = outcomes.find((one) => ABSENT.includes(one))
  if (absence !== undefined) return { state: 'unreachable', outcome: absence }
  return { state: 'unknown', outcome: outcomes[0] ?? 'NO_ADDRESS' }
}

/** Ranks visits by how much of the routing table they have read. */
function worthOf({ outcome, neighbors }: Visit): number {
  return outcome === 'READ' ? Number.POSITIVE_INFINITY : (neighbors?.length ?? -1)
}

/**
 * Writes a crawl as the rows of an experiment (../rows.ts): a lookup row for each node that the
 * crawl has visited, and a node row for each node that is up.
 */
export function recordRows(
  census: Census,
  positionOf: Walker['positionOf'],
  recorder: Recorder
): void {
  for (const [number, node] of [...census.values()].entries()) {
    const { id, hops, addresses, state, outcome, answer, visits } = node
    if (isUnvisited(node)) continue
    const { at, ms } = answer ?? visits.at(-1) ?? { at: 0, ms: 0 }
    recorder.lookup({
      ...{ lookup: number, at, kind: 'lookup', from: 0, key: id, ok: state === 'up', ms, hops },
      requests: sum(visits.map(({ requests }) => requests)),
      timeouts: sum(visits.map(({ timeouts }) => timeouts)),
      ...{ found: 0, wanted: 0, addresses, outcome },
      ...(state !== 'up' && { error: state === 'unreachable' ? 'UNREACHABLE' : outcome })
    })
    if (answer === undefined) continue
    const own = positionOf(id)
    const buckets = new Map(
      answer.neighbors?.map((other) => [other, sharedPrefixBits(own, positionOf(other))])
    )
    // Counts the entries of each bucket, and as `stale` those whose node is in the state `wanted`.
    const count = (wanted: CountedNode['state']) =>
      countByBucket(
        buckets,
        ([, bucket]) => bucket,
        ([other]) => stateOf(census, other) === wanted
      )
    const table =
      outcome === 'READ'
        ? { ...count('unreachable'), unchecked: count('unknown').stale }
        : UNKNOWN_TABLE
    // Only the node itself knows its traffic.
    const traffic = { served: Number.NaN, sentBytes: Number.NaN, receivedBytes: Number.NaN }
    recorder.node({
      node: number,
      id,
      ...traffic,
      ...table,
      addresses,
      ...defined({ agent: answer.agent })
    })
  }
}

/** The warnings about what the figures leave out. */
export function* gapsIn(census: Census): Generator<string> {
  const nodes = [...census.values()]
  const visited = nodes.filter((node) => !isUnvisited(node))
  if (visited.length < nodes.length)
    yield `the crawl was stopped after ${visited.length} of the ${nodes.length} nodes known by then`
  const unknown = visited.filter(({ state }) => state === 'unknown')
  if (unknown.length > 0)
    yield `${unknown.length} of the nodes may be up or not: ${reasonsOf(unknown)}`
  const unread = visited.filter(({ state, outcome }) => state === 'up' && outcome !== 'READ')
  if (unread.length > 0)
    yield `entries and stale leave out ${unread.length} of the routing tables, which could not be read in full: ${reasonsOf(unread)}`
  const entries = entriesIn(census)
  const share = (count: number) => shown('stale', count / sum(Object.values(entries)))
  if (entries.unknown > 0)
    yield `stale leaves out the entries of unknown nodes; with them it is between ${share(entries.unreachable)} and ${share(entries.unreachable + entries.unknown)}`
}

/** The entries of all complete tables, by the state of the nodes that they name. */
export function entriesIn(census: Census): Record<CountedNode['state'], number> {
  const entries = { up: 0, unreachable: 0, unknown: 0 }
  for (const { outcome, answer } of census.values())
    if (outcome === 'READ') for (const id of answer?.neighbors ?? []) entries[stateOf(census, id)]++
  return entries
}

/**
 * A warning if a finished crawl has found suspiciously few nodes, with the likely reason. Undefined
 * if it found none, or enough.
 */
export function whyFew(census: Census, walker: Walker): string | undefined {
  const reasons = [whyAlone(census, walker), whySmall(census, walker)]
  return reasons.filter(Boolean).join('; ') || undefined
}

/** A warning if only one node has answered. */
function whyAlone(
  census: Census,
  walker: Pick<Walker, 'protocol' | 'offered'>
): string | undefined {
  const [only, second] = census.values().filter(({ state }) => state === 'up')
  if (only === undefined || second !== undefined) return undefined
  const spoken = walker.protocol?.()
  const others = walker.offered?.().filter((name) => name !== spoken) ?? []
  const advice =
    others.length === 0 ? '' : `; it serves ${others.join(' and ')}, which --protocol selects`
  return `only one node answered: ${describeTable(only, census, spoken)}${advice}`
}

/** If no node has given a full answer, the network may be larger than it seems. */
function whySmall(
  census: Census,
  { withholding }: Pick<Walker, 'withholding'>
): string | undefined {
  const tables = [...census.values()].filter(
    ({ outcome }) => outcome === 'READ' || outcome === 'NO_ENTRIES'
  )
  if (withholding === undefined || tables.length === 0) return undefined
  const { fullAnswer, example } = withholding
  if (tables.some(({ answer }) => (answer?.neighbors?.length ?? 0) >= fullAnswer)) return undefined
  return `no node named as many as ${fullAnswer} others, so either the network is this small, or it has more nodes and entries than it shows: ${example}`
}

function describeTable(
  { outcome, answer }: CountedNode,
  census: Census,
  protocol = 'a DHT'
): string {
  if (outcome === 'NO_PROTOCOL') return `it does not serve ${protocol}, and may be only a client`
  if (outcome === 'NO_ENTRIES') return 'it names no other node'
  if (outcome !== 'READ') return `its routing table could not be read (${outcome})`
  const named = answer?.neighbors?.flatMap((id) => census.get(id) ?? []) ?? []
  if (named.length === 0) return 'its routing table is empty'
  const range = named.some((node) => node.outcome === 'OUT_OF_RANGE')
    ? '; a crawl stays in the address range where it starts: loopback, private or public'
    : ''
  return `the nodes in its routing table were not reached (${reasonsOf(named)})${range}`
}

function isUnvisited({ state, outcome }: CountedNode): boolean {
  return state === 'unknown' && outcome === 'STOPPED'
}

function stateOf(census: Census, id: string): CountedNode['state'] {
  return census.get(id)?.state ?? 'unknown'
}

function reasonsOf(nodes: readonly CountedNode[]): string {
  return frequencies(nodes.map(({ outcome }) => outcome))
    .map(([outcome, count]) => `${count} ${outcome}`)
    .join(', ')
}

/** The number of nodes that are up by agent string, most frequent first. */
export type Agents = readonly (readonly [agent: string, nodes: number])[]

export function agentsIn(census: Census): Agents {
  return frequencies(
    [...census.values()].flatMap(({ answer }) => (answer ? (answer.agent ?? 'unknown') : []))
  )
}

/** The outcome of a visit and its detail, as text. */
export function describeVisit(visit: Visit | undefined): string {
  const { outcome = 'STOPPED', detail } = visit ?? {}
  return detail === undefined ? outcome : `${outcome}, ${detail}`
}

/** How often each text occurs, most frequent first. */
export function frequencies(texts: readonly string[]): (readonly [text: string, count: number])[] {
  return [...Map.groupBy(texts, (text) => text)]
    .map(([text, { length }]) => [text, length] as const)
    .sort((a, b) => b[1] - a[1])
}
