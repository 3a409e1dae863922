// `node.ordered`: the key space of ordered objects in the library (api.ts). These are linearizable,
// and are divided among Raft groups. Requests go through the same client as those of
// always-writable objects.
import { setTimeout as pause } from 'node:timers/promises'
import {
  type AskLeader,
  askEachGroup,
  checkMayImport,
  exportOrdered,
  importOrdered,
  importSends,
  isSendId,
  listRows,
  readSendLines,
  revisionRaiser,
  takeCut,
  throwingFailures,
  withRaisedRevision
} from '@halley/backups'
import type { Arrivals, ClassParts, Scan } from '@halley/classes'
import { steadyMs } from '@halley/clock'
import type { Client, Logged, Logs } from '@halley/local-client'
import { checked, HalleyError, invalidRequest, refuseUnknown } from '@halley/local-client'
import {
  isOwnKey,
  type Key,
  ModelError,
  mayExport,
  orderedKey,
  type PeerRules,
  parseClassName,
  parseKey,
  RESERVED_PREFIX
} from '@halley/model'
import type { GroupView } from '@halley/node/cores'
import type { CancelOptions, OrderedObjects, Recovery } from './api.ts'
import { failedSends } from './failed-sends.ts'
import { OrderedListing } from './ordered-listing.ts'

export interface OrderedParts {
  /** Makes a client that maps its keys into the ordered key space with this function. */
  readonly clientWith: (mark: (key: string) => Key) => Client
  /**
   * Returns the state of all groups. `order.recover` also forces the recovery of those without a
   * majority.
   */
  readonly survey: (
    type: 'order.survey' | 'order.recover',
    only?: readonly number[]
  ) => Promise<readonly GroupView[]>
  readonly ask: AskLeader
  readonly logs: Logs
  readonly importCatalog: Arrivals['importCatalog']
  /**
   * Hooks for classes: `importing` wraps each step of an import, and `recovered` follows a
   * recovery. Both may bring back outdated instances.
   */
  readonly importing?: Arrivals['importing']
  readonly recovered?: Arrivals['recovered']
  /** The number of homes of always-writable objects that `order.recover` would stop waiting for. */
  readonly missingHomes?: () => number
  /** Checks an entry of an import against the classes. Default: it is stored as it is. */
  readonly admit?: Arrivals['admit']
  /**
   * For raising the revisions before an import (node/backups/src/revisions.ts). If absent, an
   * import leaves the revisions as they are.
   */
  readonly raising?: { readonly wall: () => number }
  /**
   * This node's id, and the rules by which it expects the others to treat it. Default: a private
   * cluster.
   */
  readonly standing?: { readonly self: string; readonly trust: PeerRules }
  /** The number of groups, if the node knows that they were created. */
  readonly groups: () => number | undefined
}

const ROWS_OPTIONS = {
  prefix: true,
  start: true,
  end: true,
  after: true,
  reverse: true,
  limit: true
}

/** How long recovered groups have to elect their leaders. */
const RECOVERY_MS = 10_000

/**
 * Builds `node.ordered` (the field `api`), and the functions with which the implementation of
 * classes scans ordered objects.
 */
export function orderedApi({
  clientWith,
  survey,
  ask: askLeader,
  logs,
  importCatalog,
  importing = (step) => step(),
  recovered = async () => {},
  missingHomes = () => 0,
  admit = async (_, versions) => ({ versions }),
  raising,
  standing,
  groups: knownGroupCount
}: OrderedParts): { readonly api: OrderedObjects } & Pick<
  ClassParts,
  'scanOrdered' | 'findOrdered' | 'listRows' | 'hasGroups' | 'reachesMostGroups'
> {
  const ask = throwingFailures(askLeader)
  const client = clientWith(unreserved)
  const groups = (): Promise<readonly GroupView[]> => survey('order.survey')
  // Listing must not create the groups, so that a cluster without ordered objects stays without
  // them.
  const groupCount = async (): Promise<number> => knownGroupCount() ?? (await groups()).length
  const raise =
    raising &&
    revisionRaiser(raising.wall, (above) => takeCut(ask, groupCount, { leaseMs: 0, above }))
  const hasGroups = async (): Promise<boolean> => (await groupCount()) > 0
  const importParts = {
    client: clientWith(orderedKey),
    ask,
    hasGroups,
    importCatalog,
    importing,
    admit,
    raise
  }
  const listing = new OrderedListing(ask, groupCount)

  async function cancel(key: string, options: CancelOptions = {}): Promise<number> {
    refuseUnknown('cancel', options, { id: true, force: true })
    const { id, force = false } = options
    const fullKey = checkedOrderedKey(key)
    if (typeof force !== 'boolean' || (id !== undefined && !isSendId(id)))
      throw invalidRequest('"id" is the id of a send, and "force" true or false')
    if (!(await hasGroups())) return 0
    return (await ask({ kind: 'cancel', key: fullKey, id, withMessages: force })).count
  }

  /**
   * `halley recover`: forces the groups without a majority to continue, and waits for their
   * leaders.
   */
  async function recover(options: { readonly dryRun?: boolean } = {}): Promise<Recovery> {
    refuseUnknown('recover', options, { dryRun: true })
    const { dryRun = false } = options
    const missing = missingHomes()
    const foreign = dryRun ? [] : await recoverForeign()
    const before = await survey(dryRun ? 'order.survey' : 'order.recover')
    const recovery = {
      founded: before.length === 0,
      groups: before
        .map((view) => foreign.find(({ group }) => group === view.group) ?? view)
        .filter(({ state }) => state === 'lost'),
      ...(missing > 0 && { missingHomes: missing })
    }
    if (dryRun || (!recovery.founded && recovery.groups.length === 0)) return recovery
    await awaitLeaders(before)
    await recovered()
    return recovery
  }

  /**
   * On an open network, other nodes obey a recovery only from a node that their --allow-export
   * names. If this node's own list does not name it, theirs may not either. It then first recovers
   * the lost groups of which it is no member, and returns them. If they refuse, it fails before it
   * has changed its own groups, or given up missing homes.
   */
  async function recoverForeign(): Promise<GroupView[]> {
    if (!standing || mayExport(standing.trust, standing.self)) return []
    const { self } = standing
    const lost = (await groups()).filter(({ state }) => state === 'lost')
    // Revision 0 means that the survey has found no log from which the group could continue.
    if (lost.some(({ revision }) => revision === 0)) throw recoveryRefused(self, 0)
    const foreign = lost.filter(
      ({ survivor, members, outgoing = [] }) =>
        survivor !== self && [...members, ...outgoing].every(({ node }) => node !== self)
    )
    const only = foreign.map(({ group }) => group)
    if (only.length > 0) await awaitLeaders(await survey('order.recover', only), only)
    return foreign
  }

  /**
   * Waits until the recovered groups have leaders.
   * @param before all groups, as the recovery has found them
   * @param only the numbers of the groups to wait for. Default: all
   * @throws HalleyError NO_MAJORITY, NOT_A_HOME if groups refuse this node, or the time runs out
   */
  async function awaitLeaders(
    before: readonly GroupView[],
    only?: readonly number[]
  ): Promise<void> {
    const isWanted = ({ group }: GroupView): boolean => only?.includes(group) ?? true
    for (const until = steadyMs() + RECOVERY_MS; steadyMs() < until; await pause(100)) {
      const now = (await groups()).filter(isWanted)
      const left = now.filter(({ leader }) => leader === undefined)
      if (now.length > 0 && left.length === 0) return
      // On an open network, groups may refuse this node. If all that are left have done so, more
      // waiting is useless.
      if (!standing?.trust.isOpenNetwork || left.length === 0) continue
      if (!left.every((group) => hasRefused(before[group.group], group))) continue
      const done =
        before.filter((group) => isWanted(group) && group.state === 'lost').length - left.length
      if (done > 0) void recovered()
      throw recoveryRefused(standing.self, done)
    }
    // Some groups may have recovered all the same.
    void recovered()
    throw new HalleyError(
      'NO_MAJORITY',
      'some groups still have no leader; "halley health" names them. On an open network, a group refuses to be recovered except by a surviving member, or by a node that every --allow-export names. Otherwise recover again'
    )
  }

  const api: OrderedObjects = {
    put: client.put.bind(client),
    set: client.set.bind(client),
    deploy: client.deploy.bind(client),
    get: (key, options) => client.get(key, options),
    watch: (key, options) => client.watch(key, options),
    delete: client.delete.bind(client),
    inspect: client.inspect.bind(client),
    source: client.source.bind(client),
    import: async (key, versions, options) =>
      importOrdered(importParts, checkedOrderedKey(key), key, versions, options),
    rows: async (key, options = {}) => {
      refuseUnknown('rows', options, ROWS_OPTIONS)
      return listRows(ask, checkedOrderedKey(key), options)
    },
    logs: (key, after): Logged => logs.read(checkedOrderedKey(key), after),
    lookup: async (key) => {
      const { coordinator, replicas } = await client.inspect(key)
      return [...new Set([coordinator, ...replicas.map(({ node }) => node)])]
    },
    keys: (options) => listing.keys(options),
    export: async (cursor, options = {}) => {
      refuseUnknown('export', options, { classes: true })
      const { classes } = options
      const prefixes =
        classes && checked(() => [...new Set(classes)].map((name) => `${parseClassName(name)}/`))
      const wanted = prefixes && [RESERVED_PREFIX, ...prefixes]
      return exportOrdered(
        ask,
        groupCount,
        (...asked) => listing.exportPage(...asked),
        cursor,
        wanted
      )
    },
    importSends: async (lines, options = {}) => {
      refuseUnknown('importSends', options, { dryRun: true })
      const sends = readSendLines(lines)
      if (standing?.trust.isOpenNetwork) await checkMayImport(ask, groupCount, sends)
      if (!options.dryRun) await importing(() => importSends(ask, groupCount, sends))
    },
    cut: async (options) => {
      refuseUnknown('cut', options, { id: true, leaseMs: true, above: true, isImport: true })
      return takeCut(ask, groupCount, options)
    },
    traffic: async () => {
      const all: Record<string, number> = {}
      const answers = await askEachGroup(await groupCount(), (group) =>
        ask({ kind: 'traffic', group })
      )
      for (const { counts } of answers)
        for (const [pair, count] of counts)
          if (pair.includes('/')) all[pair] = (all[pair] ?? 0) + count
      return all
    },
    cancel,
    failed: failedSends(ask, groupCount),
    exportOne: async (key, options = {}) => {
      refuseUnknown('exportOne', options, { next: true, withRows: true })
      return listing.exportOne(checkedOrderedKey(key), key, options)
    },
    groups: async () => {
      const views = await groups()
      return askEachGroup(views.length, (group) =>
        withRaisedRevision(ask, views[group] as GroupView)
      )
    },
    recover
  }
  const scanOrdered: Scan = (...asked) => listing.scan(...asked)
  const reachesMostGroups = async (): Promise<boolean> => {
    const all = await groups()
    return 2 * all.filter(({ state }) => state === 'serving').length > all.length
  }
  const findOrdered = (key: string) => listing.find(key)
  return { api, scanOrdered, findOrdered, listRows: api.rows, hasGroups, reachesMostGroups }
}

/**
 * Whether a group has refused its recovery. A refusal is silent, and only the group's survivor (the
 * node with its longest log) knows whom it obeys. But a survivor that obeys begins a new epoch
 * (`era`) before it answers the next poll. So a group that is still lost, with the same epoch and
 * survivor, has refused.
 */
function hasRefused(before: GroupView | undefined, after: GroupView): boolean {
  if (before?.state !== 'lost' || after.state !== 'lost' || after.era !== before.era) return false
  return before.revision > 0 && after.survivor === before.survivor
}

/** @param done how many groups have obeyed */
function recoveryRefused(self: string, done: number): HalleyError {
  const outcome = done > 0 ? `only ${done} of them were recovered` : 'none was recovered'
  return new HalleyError(
    done > 0 ? 'NO_MAJORITY' : 'NOT_A_HOME',
    `groups without a majority refuse this node, so ${outcome}. On an open network, start every node, including this one, with --allow-export ${self}`
  )
}

function checkedOrderedKey(key: string): Key {
  return orderedKey(checked(() => parseKey(key)))
}

/** Marks a key as ordered. Refuses the keys of Halley's own objects. */
function unreserved(key: string): Key {
  // Not every key with the reserved prefix is refused: the BitTorrent gateway keeps its feed
  // through this API.
  if (!isOwnKey(orderedKey(key))) return orderedKey(key)
  throw new ModelError(
    'KEY_INVALID',
    `ordered keys that begin with "${RESERVED_PREFIX}" are Halley's own`
  )
}
