// The object that `createNode` returns. It implements the library's public interface (HalleyNode,
// api.ts) by delegating to the parts that assemble-node.ts has built: the client for requests, and
// the driver, network and storage for status and operators' commands.

import { collectPatiently, exportOne, importAlwaysWritable, setAsideOf } from '@halley/backups'
import { type CopyStreams, copyStreams } from '@halley/backups/copy-stream'
import { unknownOption } from '@halley/basics/spelling'
import { type Activity, objectOf, queriesOf, type Releases, workflowOf } from '@halley/classes'
import type { Metered } from '@halley/clock'
import { guarded, wallMs } from '@halley/clock'
import type { Client, Counters, ExportPage, Logs, OwnedEntries, SignIn } from '@halley/local-client'
import {
  checked,
  checkedAsync,
  discoverAllNodes,
  exportPage,
  invalidRequest,
  NO_PROVIDER,
  offerDirectly,
  pageQuery,
  sendThrough
} from '@halley/local-client'
import { decodeValue, parseKey, REPLICAS } from '@halley/model'
import type { Network, NodeLibp2p } from '@halley/network'
import { usableAddresses } from '@halley/node'
import { asideRecords } from '@halley/node/disk'
import type { Health } from '@halley/node/health'
import type { Storage } from '@halley/storage'
import type { JoinableTopics } from '@halley/topics'
import type { Compacted, HalleyNode, OrderedObjects, StopOptions } from './api.ts'
import { type CopyChecksums, copyChecksum } from './copy-checksums.ts'
import { listKeys } from './keys.ts'
import { Linter } from './linter.ts'
import { type OperatedParts, operating } from './operating.ts'

interface Parts extends Omit<OperatedParts, 'records' | 'addressesOf' | 'startedAt'> {
  readonly driver: Metered
  readonly health: Health
  readonly client: Client
  readonly ordered: OrderedObjects
  readonly owned: OwnedEntries
  readonly topics: JoinableTopics
  readonly activity: Activity
  readonly releases: Releases
  readonly provider: SignIn | undefined
  readonly network: Network & { readonly libp2p: NodeLibp2p }
  readonly storage: Storage
  readonly counters: Counters
  readonly logs: Logs
  readonly close: (leave?: boolean) => Promise<void>
}

const COPY_ENDED = {
  level: 'warn',
  event: 'copy-ended',
  message: 'a copy of the database for a backup was ended before it was complete',
  remedy: 'Run the backup again'
} as const

export function runningNode(parts: Parts): HalleyNode & CopyChecksums & CopyStreams & Metered {
  const { client, classes, network, node, storage, requests, health, close } = parts
  const operated = operating({
    ...parts,
    records: () => storage.count('record'),
    addressesOf: usableAddresses,
    startedAt: health.clock.steady()
  })
  const linter = new Linter()
  const classApi: typeof classes.api = {
    ...classes.api,
    // The listener runs in the loop that serves all rooms of its group.
    join: (name, id, options, listener) => classes.api.join(name, id, options, guarded(listener))
  }
  let stopping: Promise<void> | undefined

  const running: ReturnType<typeof runningNode> = {
    id: network.self,
    libp2p: network.libp2p,
    ordered: { ...parts.ordered, ...linter.around(parts.ordered, { isOrdered: true }) },
    owned: parts.owned,
    topics: parts.topics,
    classes: classApi,
    activity: parts.activity,
    releases: parts.releases,
    room: classes.rooms.room,
    object: (name, id, options) => objectOf(classApi, name, id, options),
    queries: (name, options) => queriesOf(classApi, name, options),
    workflow: (name, id, options) => workflowOf(classApi, name, id, options),
    async identify(jwt) {
      const { user, claims } = (await (parts.provider ?? NO_PROVIDER).verify(jwt)).login
      return claims === undefined ? { user } : { user, claims: decodeValue(claims) }
    },

    // ── objects ──
    ...linter.around(client),
    set: client.set.bind(client),
    get: (key, options) => client.get(key, options),
    watch: (key, options) => client.watch(key, options),
    delete: client.delete.bind(client),
    inspect: (key, options) => client.inspect(key, options),
    source: (key) => client.source(key),
    logs: (key, after) => checked(() => parts.logs.read(parseKey(key), after)),
    keys: (options = {}) => checkedAsync(() => listKeys(storage, options, wallMs())),
    lookup: (key) =>
      checkedAsync(async () => [
        ...(node.membership?.ring.list(parseKey(key)) ??
          (await network.closest(parseKey(key), REPLICAS)))
      ]),
    export: (next) => checkedAsync(() => exportAll(parts, next)),
    exportOne: (key) =>
      checkedAsync(() => exportOne(client, (wanted) => requests.collect(wanted), key, wallMs())),
    import: (key, versions, options) =>
      importAlwaysWritable(client, classes.arrivals, key, versions, options),

    // ── for operators ──
    ...operated,
    coordinates: () => node.peers.coordinates.own,
    timings: () => parts.counters.timings.all(),
    repair: (key) =>
      checkedAsync(() => requests.repair(key === undefined ? undefined : parseKey(key))),
    setAside: setAsideOf(asideRecords(storage), wallMs),
    copy: () => storage.copy(),
    ...copyStreams({
      // A program may have wrapped `copy`.
      copy: () => running.copy(),
      disk: health.disk,
      ended: (cause) => health.log({ ...COPY_ENDED, cause })
    }),
    copyChecksum: (key) => copyChecksum(storage, key),
    load: parts.driver.load,
    compact: () => compact(parts),
    departed: requests.gone,
    stop(options) {
      const fault = stopFault(options ?? {})
      if (fault !== undefined) return Promise.reject(invalidRequest(fault))
      const leavesRing = options?.leave === true && node.membership !== undefined
      stopping ??= leavesRing ? operated.leave().finally(close) : close(options?.leave)
      return stopping
    }
  }
  offerDirectly(running, sendThrough(client))
  return running
}

async function exportAll(
  { node, network, requests, storage }: Parts,
  next: string | undefined
): Promise<ExportPage> {
  if (next === undefined) await discoverAllNodes(network)
  const homes = network.peers().flatMap(({ id, visitor }) => (visitor ? [] : id))
  // A ring also has members that this node has not met since its start.
  const members = node.membership?.joined.filter((id) => id !== network.self).sort() ?? []
  const query = pageQuery(next, [...new Set([...homes, ...members])])
  const collect = () => requests.collect(query)
  const page = await (next === undefined ? collect() : collectPatiently(collect))
  return exportPage(page, next, wallMs(), query.nodes.length, () => storage.count('record'))
}

async function compact({ storage, health }: Parts): Promise<Compacted> {
  const before = health.disk.space?.databaseBytes ?? 0
  await checkedAsync(() => storage.compact())
  const databaseBytes = health.disk.space?.databaseBytes ?? 0
  return { databaseBytes, freedBytes: Math.max(0, before - databaseBytes) }
}

function stopFault(options: StopOptions): string | undefined {
  if (typeof (options.leave ?? false) !== 'boolean')
    return 'the option "leave" of stop takes true or false'
  return unknownOption('stop', options, { leave: true })
}
