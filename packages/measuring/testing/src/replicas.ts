// Lets a test inspect the replicas of an object on the simulated disks. Real applications have no
// such view.

import { defined } from '@halley/basics'
import {
  decodeValue,
  type ObjectRecord,
  PLAIN_VALUE_BYTES,
  plainStateOf,
  type Sibling,
  showDot,
  type Timer,
  unpackLocal,
  type Value
} from '@halley/model'
import type { Simulation } from '@halley/simulator'

/** The copy of an object at one node. */
export interface TestReplica<State = Value> {
  /** Id of the node. */
  readonly node: string
  /**
   * Usually one version. Several are concurrent, and have not been merged or superseded yet. A
   * deleted object has one without a state.
   */
  readonly versions: readonly TestVersion<State>[]
  /** The state of this replica, `local` in handlers; absent if it has none. */
  readonly local?: Value
}

export interface TestVersion<State = Value> {
  /** Name of the version, as in `get` and `inspect`. */
  readonly version: string
  /** Absent if this is the tombstone of a deleted object. */
  readonly state?: State
  /** SHA-256 of the code, in hex; absent for a value without code. */
  readonly codeHash?: string
  /** Timers in the order of their names; absent if there are none. */
  readonly timers?: readonly Timer[]
  /** Milliseconds since 1970. */
  readonly expiresAt?: number
}

/** The copies in the order of the nodes, without nodes that hold nothing. */
export function replicasOf(simulation: Simulation, key: string): TestReplica[] {
  return simulation.nodes.flatMap((node) => {
    const { record, local } = simulation.copy(node, key)
    if (record.siblings.length === 0) return []
    return [{ node, versions: record.siblings.map(versionOf), ...localOf(record, local) }]
  })
}

function versionOf({ dot, kind, state, code, timers, expiresAt }: Sibling): TestVersion {
  if (kind === 'tombstone') return { version: showDot(dot) }
  return {
    version: showDot(dot),
    state: decodeValue(
      plainStateOf({ state, ...defined({ code }) }),
      'the state',
      PLAIN_VALUE_BYTES
    ),
    ...defined({ codeHash: code?.hash, timers, expiresAt })
  }
}

function localOf({ siblings }: ObjectRecord, packed: Uint8Array | null): { local?: Value } {
  const incarnations = siblings.filter(({ kind }) => kind === 'value').map(({ born }) => born)
  const local = unpackLocal(incarnations, packed)
  return local === null ? {} : { local: decodeValue(local, 'the local state') }
}
