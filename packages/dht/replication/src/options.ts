// The options of replication, with their defaults. N is the number of an object's replicas (homes),
// and R and W are how many of them a read and a write wait for.
import {
  DEFAULT_QUORUM,
  type PeerRules,
  STAND_IN_MS,
  TUNING_OPTIONS,
  VECTOR_KEEP
} from '@halley/model'

const DEFAULTS = {
  // ── requests (coordinate/) ──
  /** (N, R, W) of objects that do not choose their own. */
  quorum: DEFAULT_QUORUM,
  /**
   * Milliseconds a replica has to answer; then a fallback is asked instead. A late coordinator has
   * the same time to answer a ping.
   */
  replicaTimeoutMs: 1_000,
  // A coordinator that is down is detected much sooner. A suspended handler at the coordinator has
  // to end within this time.
  /** Milliseconds one coordinator has to answer; then the request goes to the next. */
  coordinatorTimeoutMs: 6_000,
  /**
   * Whether only the homes of a key count towards R and W, and not the fallbacks that stand in for
   * them. In a split network, then, only the side with enough homes reads and writes, and reads are
   * fresh. It does not keep two coordinators from writing concurrently.
   */
  strict: false,
  /**
   * Milliseconds within which no replica counts as late. If one is late, a read asks another one as
   * well.
   */
  hedgeLeastMs: 10,
  /**
   * Milliseconds after which a request fails with TIMEOUT, and its coordinator asks no other node.
   */
  requestTimeoutMs: 8_000,
  /**
   * The capacity of the cache of preference lists. Each says which nodes are responsible for a key.
   */
  preferenceLists: 10_000,
  /** Milliseconds after which a cached preference list is looked up again. */
  preferenceAgeMs: 30_000,

  // ── hinted handoff (hints/) ──
  /**
   * The limit on hinted copies in flight to one home, so that handoff does not overload a node that
   * has just returned.
   */
  handoffsAtOnce: 16,
  /** Milliseconds after which a copy that did not arrive is sent again to a home that is up. */
  handoffRetryMs: 10_000,
  /** The limit on hints for all homes together. Further hinted copies are refused. */
  hintsAtMost: 100_000,
  // A quarter of the total, so hints for a fifth home are refused only if four homes are
  // permanently gone.
  /** Hints kept for one home at most. */
  hintsOfOneHomeAtMost: 25_000,

  // ── extra copies (leases/) ──
  // Three times the default interval at which an object chooses its replicas, so that a lease
  // survives one missed renewal.
  /**
   * The longest lease, in milliseconds, that this node grants for an extra copy. It requests leases
   * of the same length.
   */
  leaseMs: 1_800_000,
  /** The limit on extra copies that this node holds. One requester may use a quarter of it. */
  leasesAtMost: 10_000,
  /** The limit on the total bytes of the extra copies that this node holds. */
  leaseBytes: 256 * 1024 * 1024,

  // ── background repair (repair/, throttle.ts) ──
  /** Milliseconds for which a home has to be down before the next node counts as a home instead. */
  standInAfterMs: STAND_IN_MS,
  /**
   * Milliseconds for which the keys of homes that went away together are not reported as free. With
   * 0, the node never waits for them.
   */
  outageMs: TUNING_OPTIONS.outageMs.default as number,
  /** Milliseconds between two rounds of anti-entropy, on average, unless a repair is urgent. */
  exchangeEveryMs: 10_000,
  /**
   * Background transfers in flight at a time. Unless it is lowered, up to 96 small copies per
   * transfer may be in flight as well.
   */
  transfersAtOnce: 16,
  /**
   * Percent of the time in which background work runs while this node serves requests. A pause
   * lasts at most a second.
   */
  repairPercent: TUNING_OPTIONS.repairPercent.default as number,
  /** Milliseconds between two sweeps for copies of keys that have other homes now. */
  sweepEveryMs: 30_000,
  /**
   * Milliseconds between two sweeps that free the space of expired values and purge old tombstones.
   */
  reclaimEveryMs: 600_000,
  /** Milliseconds in which each stored copy is read once, so that disk corruption is found. */
  checkEveryMs: TUNING_OPTIONS.checkEveryMs.default as number,
  /**
   * The grace time: the minimum milliseconds for which the tombstone of a deleted or expired object
   * is kept. Use the same value at all nodes, or deleted objects can return. Nodes whose values
   * differ log the warning `grace-differs`.
   */
  graceMs: 7 * 24 * 3_600_000,

  // ── timers of objects (duties/) ──
  // 320 timers a second if each takes a tenth of a second. Each request waits behind those that are
  // in progress, here and at other homes.
  /** Timers that run at a time at this node. */
  timersAtOnce: 32,
  // Longer than clocks differ, so that a home whose clock is ahead does not run another home's
  // timers.
  /**
   * Milliseconds after which the second home runs a timer that the first has not run. The third
   * waits twice as long, and so on.
   */
  timerPatienceMs: 10_000,

  // ── this node's copies (replica/) ──
  /**
   * Bytes that the objects of one account may take up at this node. Writes beyond that are
   * refused.
   */
  ownerStorageBytes: TUNING_OPTIONS.ownerStorageBytes.default as number,
  /** Bytes that all objects may take up at this node. Writes beyond that are refused. */
  storageBytes: TUNING_OPTIONS.storageBytes.default as number,
  /**
   * Entries of an object's version vector that are kept however old they are. The same at all
   * nodes.
   */
  vectorKeep: VECTOR_KEEP,
  /**
   * An entry of a version vector is pruned once it is this many milliseconds older than the latest
   * entry. A copy that was away for longer can bring overwritten versions back as siblings. Use the
   * same value at all nodes, and at least `graceMs`. A clock that is ahead shortens this time by as
   * much.
   */
  vectorGraceMs: 7 * 24 * 3_600_000
}

export interface ReplicationOptions extends PeerRules, Readonly<typeof DEFAULTS> {
  /**
   * Whether the background work that this node starts gets no window (window.ts), so that
   * `transfersAtOnce` bounds all of it.
   */
  readonly isRepairCapped?: boolean
}

export const REPLICATION_DEFAULTS: ReplicationOptions = DEFAULTS
