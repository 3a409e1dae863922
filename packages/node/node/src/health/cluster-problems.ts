// The findings (findings.ts) about the cluster as a whole: nodes that are down, peers with wrong
// clocks, missing copies, and quorums that are threatened. health.ts adds them to its reports.
// groups.ts has those about the Raft groups.

import { someOf } from '@halley/basics'
import { showDuration } from '@halley/model'
import { copiesText, countText, refusalTexts } from './copies.ts'
import {
  countUp,
  downOf,
  MAKE_ROOM,
  nodesAre,
  quorumShortage,
  quorumShortageWithoutOne,
  SET_CLOCK,
  whyRequestsFail
} from './diagnosis.ts'
import type { Finding } from './findings.ts'
import type { Snapshot } from './snapshot.ts'
import type { CopiesView } from './views.ts'

/**
 * A finding if nodes are down, or if fewer than N are up.
 * @param logged the nodes that the log has reported as down. The overlay may have forgotten them
 *   since
 */
export function nodeFindings(snapshot: Snapshot, logged: ReadonlySet<string>): Finding[] {
  const missed = new Set(logged)
  for (const { id, up } of snapshot.peers) if (up) missed.delete(id)
  const nodes = [...new Set([...missed, ...downOf(snapshot)])]
  const common = { nodes, remedy: 'Start the missing nodes', isShortage: true }
  if (nodes.length > 0) {
    const warning = missed.size === 0 ? undefined : `${nodesAre([...missed])} down`
    return [{ ...common, kind: 'node-down', message: `${nodesAre(nodes)} down`, warning }]
  }
  if (countUp(snapshot) >= snapshot.quorum.n) return []
  const message = 'fewer nodes are up than an object should have copies'
  return [
    { ...common, kind: 'nodes-too-few', message, repeats: ['quorums-lost', 'copies-missing'] }
  ]
}

/**
 * A finding for the peers that are up and have a wrong clock.
 * @param wrong for each such peer, by how much its clock is ahead of those of most nodes
 */
export function peerClockFindings(
  { peers }: Pick<Snapshot, 'peers'>,
  wrong: ReadonlyMap<string, number>
): Finding[] {
  const nodes = peers.filter(({ id, up }) => up && wrong.has(id)).map(({ id }) => id)
  if (nodes.length === 0) return []
  const aheadMs = wrong.get(nodes[0] as string) as number
  const side = aheadMs > 0 ? 'ahead of' : 'behind'
  const message =
    nodes.length === 1
      ? `the clock of ${nodes[0]} is ${showDuration(Math.abs(aheadMs))} ${side} those of most nodes`
      : `the clocks of ${someOf(nodes)} differ from those of most nodes`
  return [{ kind: 'clock-off', nodes, message, remedy: SET_CLOCK }]
}

/** What a count of copies (copies.ts) has found: missing copies, and nodes that refuse writes. */
export function copyFindings(snapshot: Snapshot, copies: CopiesView): Finding[] {
  const findings: Finding[] = []
  const common = { isDegraded: true, beforeStop: copiesText(copies) }
  if (copies.short.length > 0 || copies.unknown > 0)
    findings.push({
      ...common,
      kind: copies.short.length > 0 ? 'copies-missing' : 'copies-uncounted',
      nodes: downOf(snapshot),
      message: countText(copies),
      remedy: 'Ask again in a moment. "halley peers" shows which nodes do not answer',
      isShortage: true
    })
  if (copies.refusing !== undefined)
    findings.push({
      ...common,
      kind: 'writes-refused',
      nodes: copies.refusing.map(({ node }) => node),
      message: refusalTexts(copies).join('; '),
      remedy: MAKE_ROOM
    })
  return findings
}

/**
 * What threatens the quorums although enough nodes are up. Failed requests do not count, because
 * any client can ask for a quorum that the cluster cannot meet.
 *
 * @param refusing the nodes that refuse writes, this one included
 */
export function quorumFindings(snapshot: Snapshot, refusing: readonly string[]): Finding[] {
  if (quorumShortage(snapshot) !== undefined) return []
  const findings: Finding[] = []
  const down = downOf(snapshot)
  const failing = whyRequestsFail(snapshot, refusing.length)
  if (failing !== undefined)
    findings.push({
      kind: 'quorums-unmet',
      level: 'error',
      nodes: [...down, ...refusing],
      message: failing,
      remedy: MAKE_ROOM,
      isShortage: true,
      failing
    })
  const beforeStop = quorumShortageWithoutOne(snapshot)
  if (beforeStop !== undefined)
    findings.push({
      kind: 'no-spare-node',
      level: 'info',
      nodes: down,
      message: beforeStop,
      remedy: 'Start another node before you stop one',
      beforeStop
    })
  return findings
}
