// The public types of `node.activity`: what the instances of a class have logged, how they have
// failed, and how their methods are used (docs/build/testing.md).
import type { LogLine } from '@halley/local-client'

/** Each method asks all nodes. @throws HalleyError CLASS_UNKNOWN, REQUEST_INVALID */
export interface Activity {
  /** The lines that the nodes keep of the class's instances, a page at a time. */
  logs(name: string, options?: ClassLogsOptions): Promise<ClassLogs>
  /** The calls and failures of the class, since the start of each node. */
  summary(name: string): Promise<ClassSummary>
  /** The free space of each node. */
  disks(): Promise<Disks>
}

export interface Disks {
  /** Without the nodes whose database is in memory. */
  readonly disks: readonly {
    /** The id of the node. */
    readonly node: string
    /** The bytes that the node may still use on its disk. */
    readonly freeBytes: number
  }[]
  /** As in ClassLogs. */
  readonly silent: readonly string[]
}

export interface ClassLogsOptions {
  /** The `next` of an earlier answer, from any node. */
  readonly next?: string
  /** Only this instance. */
  readonly id?: string
}

export interface InstanceLine extends LogLine {
  /** The id of the instance. */
  readonly id: string
  /** Where it ran. */
  readonly node: string
}

export interface ClassLogs {
  /** In the order of their times. */
  readonly lines: readonly InstanceLine[]
  /** Asks for the lines after these. */
  readonly next: string
  /** There are such lines already. */
  readonly hasMore: boolean
  /** Some lines since the earlier answer were dropped, because there were too many. */
  readonly lost: boolean
  /** Nodes that did not answer, refused, or run a version that cannot tell. */
  readonly silent: readonly string[]
}

export interface MethodSummary {
  /** The name of the method. */
  readonly name: string
  /** Calls by clients. */
  readonly calls: number
  /** The calls that have failed, in the method or on their way. */
  readonly errors: number
  /**
   * From the arrival of a call at a node to its answer. The percentiles are estimated from a
   * histogram.
   */
  readonly meanMs: number
  /** The median duration of a call, in milliseconds. */
  readonly p50Ms: number
  /** The 99th percentile of the duration of a call, in milliseconds. */
  readonly p99Ms: number
}

/**
 * Failures with the same code, line and message, apart from numbers and ids in it. The other fields
 * are those of the latest one.
 */
export interface FailureGroup {
  /** The code of the error. */
  readonly code: string
  /** The message of the error. */
  readonly message: string
  /** The source file in which the error was thrown, if that is known. */
  readonly file?: string
  /** The line in that file. */
  readonly line?: number
  /** The method, or the event, such as `timer`. */
  readonly source: string
  /** The id of the instance. */
  readonly id: string
  /** How many failures the group has. */
  readonly count: number
  /** Milliseconds since 1970. */
  readonly firstAt: number
  /** When the latest one happened, in milliseconds since 1970. */
  readonly lastAt: number
  /**
   * This line has failed with so many different messages that the further ones are counted together
   * here.
   */
  readonly isMixed?: true
}

export interface ClassSummary {
  /** The most used first. */
  readonly methods: readonly MethodSummary[]
  /** The most frequent first. */
  readonly failures: readonly FailureGroup[]
  /** As in ClassLogs. */
  readonly silent: readonly string[]
}
