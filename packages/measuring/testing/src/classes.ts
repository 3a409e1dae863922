// Connects classes (packages/ordered/classes/src/classes) to a node of the simulated test network.
// Their background work takes simulated time, but time passes only while the test waits for
// something (time.ts). The announcement of a deploy arrives at once, even across a partition.
// Reading the catalog of classes then goes through the simulated network.
import {
  EMPTY_RECORD,
  liveSiblings,
  mayExport,
  merge,
  type ObjectLimits,
  type PeerRules,
  type Quorum
} from '@halley/model'
import type { Simulation } from '@halley/simulator'
import type { Classes, Releases } from 'halley'
import type { ClassParts } from 'halley/internal'
import type { Time } from './time.ts'

/** The rules of a private or an open network, which are the same for all its nodes. */
type Trust = Required<PeerRules> & { readonly isPrivate: boolean }

/** The simulation and the settings that all parts of one test node share. */
export interface SimulatedNode {
  readonly id: string
  readonly simulation: Simulation
  readonly time: Time
  readonly quorum: Quorum
  readonly limits: ObjectLimits
  readonly trust: Trust
}

/**
 * The parts of a node's classes that come straight from the simulation. Those that make requests
 * come from node.ts.
 */
export function simulatedParts({ id, simulation, time, quorum, limits, trust }: SimulatedNode) {
  const cached = new Map<string, string>()
  const wall = (): number => simulation.majorityTime(id)
  // Whether the node may list the copies of all nodes: it may export them, or there are so few
  // nodes that each is a home of every key.
  const listsAll = (): boolean => mayExport(trust, id) || simulation.nodes.length <= quorum.n
  /** The object that the copies at these nodes merge into, unless it is deleted or has expired. */
  const liveAt = (nodes: readonly string[], key: string) => {
    const record = nodes.reduce(
      (all, node) => merge(all, simulation.copy(node, key).record),
      EMPTY_RECORD
    )
    const versions = liveSiblings(record, wall())
    if (versions.length === 0) return []
    const codeHashes = versions.map(({ code }) => code?.hash ?? '')
    return { key, codeHashes, timers: versions.flatMap(({ timers = [] }) => timers), versions }
  }
  return {
    self: id,
    isPrivate: trust.isPrivate,
    ...(!trust.isPrivate && {
      open: { limits, exporters: trust.exporters, queriers: trust.queriers }
    }),
    cache: {
      read: (name) => cached.get(name),
      write: async (name, text) =>
        void (text === null ? cached.delete(name) : cached.set(name, text))
    },
    scanPlain: async (prefix) => {
      const nodes = listsAll() ? simulation.nodes : [id]
      const keys = new Set(nodes.flatMap((node) => simulation.keys(node)))
      const objects = [...keys]
        .filter((key) => key.startsWith(prefix))
        .flatMap((key) => liveAt(nodes, key))
      return { objects, silent: simulation.nodes.filter((node) => !nodes.includes(node)) }
    },
    others: () => {
      const peers = simulation.nodes.filter((node) => node !== id)
      return new Map(peers.map((peer) => [peer, simulation.reaches(id, peer)]))
    },
    // Warnings are dropped, because `network.story()` shows the requests that failed.
    warn: () => {},
    // This signal never fires. Closing the network stops its time, and with it all background work.
    // The cast lets the declaration file name its type.
    stopping: new AbortController().signal as AbortSignal,
    steady: () => simulation.now,
    wall,
    ownWall: () => simulation.clock(id),
    sleep: (ms) => time.waitInBackground(() => false, simulation.now + ms)
  } satisfies Partial<ClassParts>
}

/** Wraps the commands on classes for a test: time passes while it waits for one. */
export function awaited(classes: Classes, time: Time): Classes {
  const during =
    <Args extends unknown[], Result>(command: (...args: Args) => Promise<Result>) =>
    (...args: Args): Promise<Result> =>
      time.during(command(...args))
  const watched = <T>(results: AsyncGenerator<T, void, void>) =>
    Object.assign(results, { next: during(results.next.bind(results)) })
  const { deploy, rollback, remove, list, status, instances, call } = classes
  return {
    deploy: during(deploy),
    tryUpgrade: during(classes.tryUpgrade),
    runs: during(classes.runs),
    countFailedCleanups: during(classes.countFailedCleanups),
    countRuns: during(classes.countRuns),
    rollback: during(rollback),
    pause: during(classes.pause),
    resume: during(classes.resume),
    hold: during(classes.hold),
    remove: during(remove),
    list: during(list),
    status: during(status),
    instances: during(instances),
    call: during(call),
    fetch: during(classes.fetch),
    query: during(classes.query),
    count: during(classes.count),
    countEntries: during(classes.countEntries),
    indexes: during(classes.indexes),
    watchIndex: classes.watchIndex,
    join: classes.join,
    connections: during(classes.connections),
    callQuery: during(classes.callQuery),
    watch: (...args) => watched(classes.watch(...args)),
    watchQuery: (...args) => watched(classes.watchQuery(...args))
  }
}

/** As `awaited`, for the commands on releases. */
export function awaitedReleases(releases: Releases, time: Time): Releases {
  return {
    list: () => time.during(releases.list()),
    add: (release) => time.during(releases.add(release)),
    rollback: (ownership) => time.during(releases.rollback(ownership)),
    missing: (page) => time.during(releases.missing(page)),
    upload: (piece) => time.during(releases.upload(piece)),
    files: (page) => time.during(releases.files(page)),
    read: (file) => time.during(releases.read(file))
  }
}
