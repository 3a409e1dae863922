// The answer to `halley inspect`: an object's versions, replicas, and budgets at this node. It
// never contains the state or the source.
//
// A replica is a "home" if it is among the key's first N nodes, "leased" if the object chose it for
// an extra copy, and otherwise a "fallback".

import { defined, type Millis } from '@halley/basics'
import {
  type BudgetUsage,
  bytesByOwner,
  CRDT_MARK,
  claimOf,
  type Dot,
  failedUpgradeOf,
  type InspectResponse,
  isDeletion,
  mayExport,
  NO_USAGE,
  type NodeId,
  type ObjectRecord,
  OWNED_MARK,
  type ReadObject,
  type ReplicaSummary,
  ROWS_TABLE,
  reconciledSiblings,
  type Sibling,
  type Stuck,
  successorsAmong,
  type VersionSummary,
  withoutEquals,
  withoutFailureMessages,
  withoutTimerNames
} from '@halley/model'
import { type Asking, isCreator } from '../access/creator.ts'
import type { Spending } from '../budgets/spending.ts'
import { isTrusted } from '../budgets/trust.ts'
import type { Chains } from '../handlers/chains.ts'
import { handles } from '../steps/step.ts'
import { ownerOf, type Turn } from '../turns/turn.ts'

/** Builds the response. @param spent the object's budgets at this node (`budgetUsageOf`) */
export function inspection(
  { record, quorum, list, leased = [], answers, attachments }: ReadObject,
  versions: readonly VersionSummary[],
  self: NodeId,
  spent: BudgetUsage
): InspectResponse {
  const rows = attachments?.totals(ROWS_TABLE)
  const homes = new Set(list.slice(0, quorum.n))
  const chosen = new Set(leased)
  const nodes = [...new Set([...homes, ...answers.keys(), ...chosen])]
  const replicas = nodes.map((node): ReplicaSummary => {
    const versions = listedDots(answers.get(node))
    const role = homes.has(node) ? 'home' : chosen.has(node) ? 'leased' : 'fallback'
    return { node, role, ...(versions && { versions }) }
  })
  return {
    ok: true,
    op: 'inspect',
    coordinator: self,
    context: record.context,
    usage: NO_USAGE,
    versions: rows?.count ? versions.map((version) => ({ ...version, rows })) : versions,
    replicas,
    quorum,
    spent
  }
}

/** A copy that is up to date lists the same versions as the inspection. */
function listedDots(copy: ObjectRecord | undefined): Dot[] | undefined {
  return copy && withoutEquals(reconciledSiblings(copy)).map(({ dot }) => dot)
}

/**
 * Summarizes each version. Error messages and the names of timers are left out unless the caller
 * may see them.
 * @param versions with their owners verified
 */
export function summaries(turn: Asking, versions: readonly Sibling[]): VersionSummary[] {
  const successors = successorsAmong(versions)
  // Replaced code comes first, because tools take the last version for the object.
  const ordered = withoutEquals(versions).toSorted(
    (a, b) => Number(successors.has(b)) - Number(successors.has(a))
  )
  return ordered.map((version) => {
    const successor = successors.get(version)
    const upgradeFailure = successor && failedUpgradeOf(version)
    const all = {
      ...summary(version),
      ...defined({ timerFailures: version.timerFailures, upgradeFailure })
    }
    // The new code decides what a get shows of a version that it will upgrade.
    const deciding = successor ?? version
    if (maySeeState(turn, deciding, versions)) return all
    return withoutFailureMessages(
      maySeeNames(turn, deciding, versions) ? all : withoutTimerNames(all)
    )
  })
}

/**
 * The reasons why the object is stuck. Their messages are left out unless the caller may see the
 * state of every version, because the error of a merge may quote any of them.
 * @param versions with their owners verified
 */
export function visibleStuck(
  turn: Asking,
  versions: readonly Sibling[],
  stuck: readonly Stuck[]
): readonly Stuck[] {
  const maySeeAll = versions.every((version) => maySeeState(turn, version, versions))
  return maySeeAll ? stuck : stuck.map(({ message: _, ...rest }) => rest)
}

function maySeeState(turn: Asking, version: Sibling, all: readonly Sibling[]): boolean {
  return !handles(version, 'onGet') || isCreator(asSigner(turn), version, all)
}

/**
 * Whether the caller may see the names of timers and the receivers of sends: as the creator, or as
 * an operator who may export the object anyway.
 */
export function maySeeNames(
  turn: Asking,
  version: Sibling | undefined,
  all: readonly Sibling[]
): boolean {
  const asking = asSigner(turn)
  return (
    mayExport(asking.options, asking.caller.id) ||
    (version !== undefined && isCreator(asking, version, all))
  )
}

/**
 * A signed request with only the rights of its signature, and none of its node's. A gateway passes
 * the whole answer on to the signer, who must not see what only the node may.
 */
function asSigner(turn: Asking): Asking {
  if (claimOf(turn.request) === undefined) return turn
  return { ...turn, caller: { id: '' }, options: { isOpenNetwork: true } }
}

function summary(version: Sibling): VersionSummary {
  const { dot, kind, code, owner, ownership, state, timers, writtenAt, expiresAt } = version
  if (isDeletion(version))
    return { dot, kind, ...defined({ owner }), handlers: [], stateBytes: 0, writtenAt }
  return {
    dot,
    // An expired version may have shrunk to a tombstone, but nobody has deleted it.
    kind: 'value',
    ...defined({
      codeHash: code?.hash,
      owner,
      ownedBy: ownership?.key,
      handedTo: ownership?.handTo
    }),
    handlers: code?.handlers.filter((name) => name !== OWNED_MARK && name !== CRDT_MARK) ?? [],
    stateBytes: state.length,
    ...defined({ timers }),
    writtenAt,
    ...defined({ expiresAt })
  }
}

/** Storage that the objects of an owning node use at this node, and that they may use. */
export interface OwnerStorage {
  readonly ownerBytes: number
  readonly allowed: number
}

const NO_ROOM: OwnerStorage = { ownerBytes: 0, allowed: 0 }

/**
 * Deployed code has no budgets of CPU and bytes. An allowance of 0 says so, which no operator can
 * set.
 */
const NONE = { spent: 0, allowed: 0, penalty: 1, waitMs: 0 }
const NO_BUDGETS = { cpuMicros: NONE, bytes: NONE, ownerCpuMicros: NONE, ownerBytes: NONE }

interface Accounts {
  readonly spending: Spending
  readonly chains: Chains
  readonly options: { readonly isPrivate?: boolean }
  readonly room?: ((owner: NodeId) => OwnerStorage) | undefined
}

/** What the object and its owning node have used at this node: CPU, bytes, calls and storage. */
export function budgetUsageOf(
  { spending, chains, options, room = () => NO_ROOM }: Accounts,
  { record, local, attachments }: Pick<ReadObject, 'record' | 'local' | 'attachments'>,
  turn: Pick<Turn, 'caller' | 'request'>,
  now: Millis
): BudgetUsage {
  const spender = { key: turn.request.key, owner: ownerOf(record.siblings) ?? turn.caller.id }
  const objectBytes = bytesByOwner(record, local).reduce(
    (sum, { bytes }) => sum + bytes,
    attachments?.totals(ROWS_TABLE).bytes ?? 0
  )
  const storage = { objectBytes, ...room(record.siblings.at(-1)?.owner ?? turn.caller.id) }
  const facts = { request: turn.request, live: record.siblings, options }
  const isDeployed = record.siblings.some(({ code }) => isTrusted(facts, code?.source))
  return {
    ...(isDeployed ? NO_BUDGETS : spending.of(spender, now)),
    ...chains.operationsOf(spender, now),
    storage
  }
}
