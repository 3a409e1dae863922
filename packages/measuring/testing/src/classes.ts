// Connects classes (packages/ordered/classes/src/classes) to a node of the simulated test network. Their background work takes simulated time, but time
// passes only while the test waits for something (time.ts). The announcement of a deploy arrives at once, even across a partition. Reading the catalog of
// classes then goes through the simulated network.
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
import { type Classes, type ClassParts, NodeClasses } from 'halley'
import type { Time } from './time.ts'

/** The rules of a private or an open network, which are the same for all its nodes. */
export type Trust = Required<PeerRules> & { readonly isPrivate: boolean }

export function testClasses(
  simulation: Simulation,
  time: Time,
  parts: Pick<
    ClassParts,
    | 'self'
    | 'evaluate'
    | 'announce'
    | 'clients'
    | 'scanOrdered'
    | 'findOrdered'
    | 'listRows'
    | 'eventRules'
    | 'hasGroups'
    | 'reachesMostGroups'
    | 'askIndex'
    | 'rooms'
    | 'queries'
  > & { readonly trust: Trust; readonly quorum: Quorum; readonly limits: ObjectLimits }
): NodeClasses {
  const cached = new Map<string, string>()
  const wall = (): number => simulation.clock(parts.self)
  // Whether the node may list the copies of all nodes: it may export them, or there are so few nodes that each is a home of every key.
  const listsAll = (): boolean =>
    mayExport(parts.trust, parts.self) || simulation.nodes.length <= parts.quorum.n
  return new NodeClasses({
    ...parts,
    readByAll: () => simulation.readByAll(parts.self),
    isPrivate: parts.trust.isPrivate,
    ...(!parts.trust.isPrivate && { open: { limits: parts.limits, exporters: parts.trust.exporters } }),
    cache: {
      read: (name) => cached.get(name),
      write: async (name, text) => void (text === null ? cached.delete(name) : cached.set(name, text))
    },
    scanPlain: async (prefix) => {
      const nodes = listsAll() ? simulation.nodes : [parts.self]
      const keys = new Set(nodes.flatMap((node) => simulation.keys(node)))
      const objects = [...keys].flatMap((key) => {
        const copies = key.startsWith(prefix) ? nodes.map((node) => simulation.copy(node, key).record) : []
        const live = liveSiblings(
          copies.reduce((all, copy) => merge(all, copy), EMPTY_RECORD),
          wall()
        )
        return live.length === 0
          ? []
          : {
              key,
              codeHashes: live.map(({ code }) => code?.hash ?? ''),
              timers: live.flatMap(({ timers = [] }) => timers),
              versions: live
            }
      })
      return { objects, silent: simulation.nodes.filter((node) => !nodes.includes(node)) }
    },
    others: () => {
      const peers = simulation.nodes.filter((node) => node !== parts.self)
      return new Map(peers.map((peer) => [peer, simulation.reaches(parts.self, peer)]))
    },
    // Warnings are dropped, because `network.story()` shows the requests that failed.
    warn: () => {},
    // This signal never fires. Closing the network stops its time, and with it all background work.
    stopping: new AbortController().signal,
    steady: () => simulation.now,
    wall,
    sleep: (ms) => time.waitInBackground(() => false, simulation.now + ms)
  })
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
