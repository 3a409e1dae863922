// The findings (findings.ts) that one snapshot of the node shows, such as a full disk or a lost
// quorum. They are "lasting" because the log reports when each begins and ends (event-monitor.ts).
//
// One entry in LASTING_PROBLEMS puts a kind into the log, the status, `halley health` and the
// console. If its finding has `unready`, load balancers are told to avoid the node as well. Each
// report looks at a fresh snapshot, so a problem ends with its cause.

import type { Millis } from '@halley/basics'
import { wallMs } from '@halley/clock'
import { showDuration } from '@halley/model'
import { describeWait } from '../cores/index.ts'
import { copiesText } from './copies.ts'
import {
  adviceOnDisks,
  downOf,
  quorumShortage,
  RAISE_DESCRIPTORS,
  remedyOf,
  SET_CLOCK
} from './diagnosis.ts'
import { effectsOf, type Finding } from './findings.ts'
import type { Snapshot } from './snapshot.ts'
import { hungDisks, silentSandboxes, slowDisks } from './stall-problems.ts'

/** A node that is back within this time is not reported as down. */
export const DOWN_MS = 2_000
/** Other nodes of a new network may take this long to start. */
const STARTUP_MS = 10_000

/**
 * A node is overloaded for REFUSING_MS after it has refused a request for lack of CPU, and while
 * work waits OVERLOAD_WAIT_MS for its CPU.
 */
const REFUSING_MS = 5_000
const OVERLOAD_WAIT_MS = 1_000

/** The share of the storage limit from which the node warns. */
const NEARLY_FULL = 0.9

/**
 * A finding that is also logged. Its kind is the event in the log, and its message is the warning.
 */
export interface LoggedFinding extends Omit<Finding, 'warning'> {
  readonly cause?: string
  readonly details?: Readonly<Record<string, unknown>>
}

export interface LastingProblem {
  /**
   * The log and the warnings report it once it has lasted this long. Its effects, such as
   * `unready`, count at once. Default: 0.
   */
  readonly afterMs?: Millis
  readonly find: (snapshot: Snapshot) => LoggedFinding | undefined
  /** Whether the snapshot cannot show that the problem is over, although `find` finds nothing. */
  readonly isInDoubt?: (snapshot: Snapshot) => boolean
  /** The log reports it again when it spreads to another node. */
  readonly isPerNode?: boolean
  /** The line in the log when it is over. @param lasted such as `40 s` */
  readonly ends: (
    lasted: string
  ) => Pick<LoggedFinding, 'message' | 'details'> & { readonly event: string }
}

export const LASTING_PROBLEMS: Readonly<Record<string, LastingProblem>> = {
  cutOff: {
    afterMs: DOWN_MS,
    find({ cutOffFrom }) {
      if (cutOffFrom === undefined) return undefined
      return {
        kind: 'ip-version-unreachable',
        message: `this node cannot reach nodes that have only ${cutOffFrom}: no node with both IPv4 and IPv6 relays for it`,
        remedy:
          'Let a node listen on both, and join through it. If there is one, raise its --relay',
        details: { cutOffFrom }
      }
    },
    ends: () => ({
      event: 'ip-version-reachable',
      message: 'dials no longer fail for lack of a relay between IPv4 and IPv6'
    })
  },

  disk: {
    find({ disk }) {
      if (disk === undefined) return undefined
      const message = 'the disk refuses writes'
      const reason = `${message}: ${disk.message}`
      return {
        kind: 'disk-refuses',
        level: 'error',
        message,
        cause: disk.message,
        remedy:
          disk.code === 'DISK_FULL'
            ? 'Make room: the node then writes again by itself'
            : 'Check the disk: the node then writes again by itself. If it does not, restart it',
        details: { code: disk.code },
        beforeStop: reason,
        unready: reason
      }
    },
    ends: (lasted) => ({
      event: 'disk-writes',
      message: `the disk takes writes again, after ${lasted}`
    })
  },

  hungDisks: {
    isPerNode: true,
    find: hungDisks,
    ends: (lasted) => ({
      event: 'disk-answers',
      message: `no disk hangs any more, after ${lasted}`
    })
  },

  slowDisks: {
    isPerNode: true,
    find: slowDisks,
    // A node reports only its worst symptom, so a disk that hangs may still be slow as well.
    isInDoubt: ({ symptoms }) => symptoms?.disk !== undefined,
    ends: (lasted) => ({ event: 'disk-fast', message: `no disk is slow any more, after ${lasted}` })
  },

  silentSandboxes: {
    isPerNode: true,
    find: silentSandboxes,
    ends: (lasted) => ({
      event: 'sandbox-answers',
      message: `no sandbox is silent any more, after ${lasted}`
    })
  },

  descriptors: {
    find({ lacksDescriptors }) {
      if (!lacksDescriptors) return undefined
      const message = 'file descriptors are running short, so new connections are closed'
      return { kind: 'descriptors-short', message, remedy: RAISE_DESCRIPTORS, unready: message }
    },
    ends: (lasted) => ({
      event: 'descriptors-free',
      message: `enough file descriptors are free again, after ${lasted}`
    })
  },

  overload: {
    afterMs: DOWN_MS,
    find({ waitMs = 0, sinceRefusalMs = Number.POSITIVE_INFINITY }) {
      const isRefusing = sinceRefusalMs < REFUSING_MS
      if (!isRefusing && waitMs < OVERLOAD_WAIT_MS) return undefined
      const effect = isRefusing
        ? 'it refuses some requests with BUSY'
        : `work waits for ${showDuration(waitMs)}`
      return {
        kind: 'overloaded',
        message: `this node is short of CPU: ${effect}`,
        remedy: 'Add nodes, spread the clients over all of them, or give this one more CPU',
        details: { waitMs: Math.round(waitMs) }
      }
    },
    ends: (lasted) => ({
      event: 'overload-over',
      message: `this node has enough CPU again, after ${lasted}`
    })
  },

  storage: {
    find({ storageUsed = 0 }) {
      if (storageUsed <= NEARLY_FULL) return undefined
      return {
        kind: 'storage-nearly-full',
        message: `objects take ${Math.floor(100 * storageUsed)} % of the allowed storage`,
        remedy: 'Delete objects or rows, or raise --storage',
        details: { storageUsed }
      }
    },
    ends: () => ({ event: 'storage-free', message: 'the storage has room again' })
  },

  quorums: {
    afterMs: STARTUP_MS,
    find(snapshot) {
      const message = quorumShortage(snapshot)
      if (message === undefined) return undefined
      return {
        kind: 'quorums-lost',
        level: 'error',
        nodes: downOf(snapshot),
        message,
        remedy: 'Start the others, or check the network between them',
        isShortage: true,
        failing: message,
        beforeStop: message,
        unready: message
      }
    },
    ends: (lasted) => ({
      event: 'quorums-back',
      message: `enough nodes for reads and writes are up again, after ${lasted}`
    })
  },

  homes: {
    afterMs: STARTUP_MS,
    find({ missingHomes, wall = wallMs() }) {
      if (missingHomes === undefined) return undefined
      const until = new Date(missingHomes.until).toJSON()
      const message = `some keys are refused until ${until}, because their only copies may be at ${describeWait(missingHomes, wall)}`
      return {
        kind: 'keys-refused',
        level: 'error',
        nodes: missingHomes.nodes,
        message,
        remedy:
          'Start these nodes. Recover only if they are gone for good, because anybody can then take their keys',
        details: { ...missingHomes },
        failing: message
      }
    },
    ends: (lasted) => ({
      event: 'keys-served',
      message: `no keys are refused any more, after ${lasted}`
    })
  },

  groups: {
    afterMs: STARTUP_MS,
    find(snapshot) {
      const groups = Math.max(snapshot.leaderless ?? 0, snapshot.unavailable ?? 0)
      if (groups === 0) return undefined
      return {
        kind: 'groups-leaderless',
        level: 'error',
        nodes: downOf(snapshot),
        message: 'this node hears no leader in some groups of ordered objects',
        remedy:
          adviceOnDisks(snapshot) ??
          '"halley health" names the members that are down. Start them: the groups then continue by themselves',
        details: { groups }
      }
    },
    ends: (lasted) => ({
      event: 'groups-led',
      message: `all groups have leaders again, after ${lasted}`
    })
  },

  exposed: {
    find({ isExposed }) {
      if (!isExposed) return undefined
      return {
        kind: 'groups-exposed',
        message:
          'this node requires no secret, so any node that reaches it can join the groups of ordered objects and break their order',
        remedy: 'Start all nodes with --secret-file'
      }
    },
    ends: () => ({
      event: 'groups-closed',
      message: 'this node is no longer reachable from other machines'
    })
  },

  clock: {
    find({ clockAheadMs }) {
      if (clockAheadMs === 0) return undefined
      const side = clockAheadMs > 0 ? 'ahead of' : 'behind'
      return {
        kind: 'clock-off',
        message: `the clock of this machine is ${showDuration(Math.abs(clockAheadMs))} ${side} those of most nodes`,
        remedy: SET_CLOCK,
        details: { clockAheadMs }
      }
    },
    ends: () => ({
      event: 'clock-right',
      message: 'the clock of this machine agrees with those of most nodes again'
    })
  },

  copies: {
    // A count assumes that a home which does not answer has its copies, so it may miss a shortage.
    isInDoubt: ({ copies }) => copies !== undefined && copies.unknown > 0,
    afterMs: STARTUP_MS,
    find(snapshot) {
      const { copies } = snapshot
      if (copies === undefined || copies.short.length === 0) return undefined
      return {
        kind: 'copies-missing',
        nodes: downOf(snapshot),
        message: copiesText(copies),
        remedy: `${remedyOf(snapshot)}. Stop no other node until "halley health --before-stop" agrees`,
        isShortage: true,
        details: { ...copies }
      }
    },
    ends: (lasted) => ({
      event: 'copies-complete',
      message: `all objects have their copies again, after ${lasted}`
    })
  },

  leaving: {
    find({ isLeaving }) {
      if (!isLeaving) return undefined
      return {
        kind: 'leaving',
        level: 'info',
        message: 'this node leaves the ring, and moves its copies to other nodes',
        remedy: 'Wait until it has left',
        beforeStop: 'this node is leaving the ring',
        unready: 'the node is leaving the ring'
      }
    },
    ends: () => ({ event: 'rejoined', message: 'this node is in the ring again' })
  }
}

/**
 * The findings of all entries. A problem that is too new for a warning is included only if it has
 * effects.
 * @param warned the names of the entries that have lasted long enough for a warning
 */
export function lastingFindings(
  snapshot: Snapshot,
  warned: Pick<ReadonlySet<string>, 'has'>
): Finding[] {
  return Object.entries(LASTING_PROBLEMS).flatMap(([name, { find }]) => {
    const found = find(snapshot)
    if (found === undefined) return []
    const message = found.cause === undefined ? found.message : `${found.message}: ${found.cause}`
    if (warned.has(name)) return { ...found, message, warning: found.message }
    return effectsOf(found).length > 0 ? { ...found, message } : []
  })
}
