// The options of replication, with their defaults. Each option is described where it is used, in the interfaces below. N is the number of
// an object's replicas (homes), and R and W are how many of them a read and a write wait for.
import { DEFAULT_QUORUM, type PeerRules, type Quorum, TUNING_OPTIONS, VECTOR_KEEP } from '@halley/model'
import type { TimersOptions } from './duties/timers.ts'
import type { HintsOptions } from './hints/hints.ts'
import type { LeasesOptions } from './leases/leases.ts'
import type { PreferencesOptions } from './preference-lists.ts'
import type { ExchangesOptions } from './repair/exchanges.ts'
import type { HomeRangesOptions } from './repair/home-ranges.ts'
import type { LeftoversOptions } from './repair/leftovers.ts'
import type { OutagesOptions } from './repair/outages.ts'
import type { RecordCheckOptions } from './repair/record-check.ts'
import type { VectorOptions } from './replica/revision.ts'
import type { StorageOptions } from './replica/stored-bytes.ts'
import type { ThrottleOptions } from './throttle.ts'

export interface ReplicationOptions
  extends PeerRules,
    PreferencesOptions,
    HintsOptions,
    LeasesOptions,
    HomeRangesOptions,
    ExchangesOptions,
    ThrottleOptions,
    LeftoversOptions,
    OutagesOptions,
    RecordCheckOptions,
    TimersOptions,
    StorageOptions,
    VectorOptions {
  /** (N, R, W) of objects that do not choose their own. */
  readonly quorum: Quorum
  /** Milliseconds a replica has to answer; then a fallback is asked instead. A late coordinator has the same time to answer a ping. */
  readonly replicaTimeoutMs: number
  /** Milliseconds one coordinator has to answer; then the request goes to the next. */
  readonly coordinatorTimeoutMs: number
  /** Milliseconds after which a request fails with TIMEOUT, and its coordinator asks no other node. */
  readonly requestTimeoutMs: number
  /**
   * Whether only the homes of a key count towards R and W, and not the fallbacks that stand in for them. In a split network, then, only the
   * side with enough homes reads and writes, and reads are fresh. It does not keep two coordinators from writing concurrently.
   */
  readonly strict: boolean
  /** Milliseconds within which no replica counts as late. If one is late, a read asks another one as well. */
  readonly hedgeLeastMs: number
}

export const REPLICATION_DEFAULTS: ReplicationOptions = {
  quorum: DEFAULT_QUORUM,
  replicaTimeoutMs: 1_000,
  // A coordinator that is down is detected much sooner. A suspended handler at the coordinator has to end within this time.
  coordinatorTimeoutMs: 6_000,
  strict: false,
  hedgeLeastMs: 10,
  requestTimeoutMs: 8_000,
  preferenceLists: 10_000,
  preferenceAgeMs: 30_000,
  handoffsAtOnce: 16,
  handoffRetryMs: 10_000,
  hintsAtMost: 100_000,
  // A quarter of the total, so hints for a fifth home are refused only if four homes are permanently gone.
  hintsOfOneHomeAtMost: 25_000,
  // Three times the default interval at which an object chooses its replicas, so that a lease survives one missed renewal.
  leaseMs: 1_800_000,
  leasesAtMost: 10_000,
  leaseBytes: 256 * 1024 * 1024,
  // Longer than a restart or a pause takes, and much shorter than the overlay remembers nodes that are gone.
  standInAfterMs: 10_000,
  // Long enough for an operator to bring machines back. After that, their objects count as lost.
  outageMs: 24 * 3_600_000,
  exchangeEveryMs: 10_000,
  transfersAtOnce: 16,
  repairPercent: TUNING_OPTIONS.repairPercent.default,
  sweepEveryMs: 30_000,
  reclaimEveryMs: 600_000,
  checkEveryMs: TUNING_OPTIONS.checkEveryMs.default,
  graceMs: 7 * 24 * 3_600_000,
  // 320 timers a second if each takes a tenth of a second. Each request waits behind those that are in progress, here and at other homes.
  timersAtOnce: 32,
  // Longer than clocks differ, so that a home whose clock is ahead does not run another home's timers.
  timerPatienceMs: 10_000,
  ownerStorageBytes: TUNING_OPTIONS.ownerStorageBytes.default,
  storageBytes: TUNING_OPTIONS.storageBytes.default,
  vectorKeep: VECTOR_KEEP,
  vectorGraceMs: 7 * 24 * 3_600_000
}
