// Takes a consistent snapshot, which the API calls a cut: the state of all ordered objects and
// their outboxes as of one moment. All Raft groups go through three steps together
// (ordered/order/src/objects/consistent-snapshots.ts): `paused` stops the delivery of messages,
// `marked` fixes the moment, and `kept` resumes delivery and keeps the snapshot until its lease
// ends.
//
// The same question to the groups also pauses them for an import (the step `importing`), and raises
// their revisions.
import { randomBytes } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { HalleyError, invalidRequest, isWhole } from '@halley/local-client'
import type { GroupView, Query } from '@halley/node/cores'
import { type Ask, askEachGroup } from './ask.ts'

export interface CutOptions {
  /** Renews this snapshot. Absent: begins one. */
  readonly id?: string | undefined
  /**
   * The snapshot is for an import: it saves nothing, and no timer runs and nothing is sent while it
   * lasts.
   */
  readonly isImport?: boolean | undefined
  /**
   * The snapshot ends after this many milliseconds, unless it is renewed. At most an hour; 0 ends
   * it now.
   */
  readonly leaseMs: number
  /**
   * Instead of taking a snapshot, makes all later revisions exceed this one. All nodes have to run
   * this version.
   */
  readonly above?: number | undefined
}

export interface Cut {
  /** The id by which a backup names the cut. */
  readonly id: string
  /** All groups have had it since it began. */
  readonly isIntact: boolean
}

type Step = Query<'step'>['step']

/**
 * If this node fails while it takes a snapshot, timers and sends wait this long. A group elects a
 * new leader in less.
 */
const PAUSE_MS = 5_000

/** Each step goes through all groups, so with many groups the pause has to be longer. */
const PAUSE_MS_PER_GROUP = 30

const ATTEMPTS = 3

/** A status poll does not wait longer for a leader that has just failed. */
const LEADER_MS = 500

const LONGEST_LEASE_MS = 3_600_000

export function isCutId(id: unknown): id is string {
  return typeof id === 'string' && /^[0-9a-f]{16}$/.test(id)
}

/**
 * Raises the revisions of all groups above `above`, and resolves to the revision of each group.
 * With `above` 0, it only reads them.
 */
export function raiseRevisions(ask: Ask, groups: number, above: number): Promise<number[]> {
  return askEachGroup(groups, (group) => raiseRevision(ask, group, above))
}

async function raiseRevision(ask: Ask, group: number, above: number): Promise<number> {
  // A group takes the step `paused` without a lease as a raise, and the snapshot's id as the
  // revision in hex.
  const cut = above.toString(16).padStart(16, '0')
  return (await ask({ kind: 'step', group, cut, step: 'paused', leaseMs: 0 })).count
}

/**
 * Corrects the revision in a group's status. A status poll may know only the log's length. The
 * leader knows how far an import has raised the revisions, so it is asked, for at most LEADER_MS.
 */
export async function withRaisedRevision(ask: Ask, view: GroupView): Promise<GroupView> {
  if (view.state !== 'serving') return view
  const late = setTimeout(LEADER_MS, undefined, { ref: false })
  try {
    const next = await Promise.race([raiseRevision(ask, view.group, 0), late])
    // The leader names the revision of an absent object, which is one more than that of the last
    // entry.
    return next === undefined ? view : { ...view, revision: Math.max(view.revision, next - 1) }
  } catch (error) {
    // The poll's own report shows what is wrong with the group.
    if (error instanceof HalleyError && error.code !== 'STOPPING') return view
    throw error
  }
}

/**
 * Takes a snapshot, or renews or ends the one with the given id. With `above`, only raises the
 * revisions.
 * @param groupCount is 0 if the groups have not been created
 * @throws HalleyError NO_MAJORITY, REQUEST_INVALID
 */
export async function takeCut(
  ask: Ask,
  groupCount: () => Promise<number>,
  { id: given, isImport = false, leaseMs, above }: CutOptions,
  attempts = ATTEMPTS
): Promise<Cut> {
  if (!isWhole(leaseMs, LONGEST_LEASE_MS))
    throw invalidRequest(`"leaseMs" has to be from 0 to ${LONGEST_LEASE_MS}`)
  if (typeof isImport !== 'boolean' || (given !== undefined && !isCutId(given)))
    throw invalidRequest('"id" is that of an earlier answer, and "isImport" true or false')
  const id = given ?? randomBytes(8).toString('hex')
  // Resolves to whether the group has the snapshot.
  const stepAt = async (group: number, step: Step, ms: number): Promise<boolean> =>
    (await ask({ kind: 'step', group, cut: id, step, leaseMs: ms })).count > 0
  if (above !== undefined) {
    if (!isWhole(above)) throw invalidRequest('"above" is a revision')
    // Creates the groups if there are none yet, as any query does.
    await stepAt(0, 'kept', 0)
    if (Math.min(...(await raiseRevisions(ask, await groupCount(), above))) >= above)
      return { id, isIntact: true }
    throw new HalleyError(
      'ORDERED_UNSUPPORTED',
      `some group cannot raise its revisions above ${above}`
    )
  }
  // An import needs the groups anyway, and any query creates them.
  if (isImport && given === undefined) await stepAt(0, 'kept', 0)
  const groups = await groupCount()
  const pauseMs = Math.max(PAUSE_MS, PAUSE_MS_PER_GROUP * groups)
  /** Whether all groups had the snapshot. `kept` with a lease of 0 ends it. */
  const stepAll = async (step: Step, ms: number): Promise<boolean> =>
    (await askEachGroup(groups, (group) => stepAt(group, step, ms))).every(Boolean)
  if (given !== undefined)
    return { id, isIntact: await stepAll(isImport ? 'importing' : 'kept', leaseMs) }
  // This step does nothing to an unknown snapshot. It finds a group that does not serve before the
  // others are paused.
  await stepAll('kept', 0)
  await stepAll(isImport ? 'importing' : 'paused', isImport ? leaseMs : pauseMs)
  if (isImport) return { id, isIntact: true }
  await stepAll('marked', pauseMs)
  if (await stepAll('kept', leaseMs)) return { id, isIntact: true }
  // The snapshot is lost: the pause of some group has run out while another group was slow. End it,
  // and try again.
  await stepAll('kept', 0)
  return attempts > 1
    ? takeCut(ask, groupCount, { leaseMs }, attempts - 1)
    : { id, isIntact: false }
}
