// Chooses the rules (the revision of the runtime's behaviour, packages/dht/model/src/rules.ts) under which an event of a workflow's run executes.
// A journal replays only under the rules that have written it. So a run keeps its rules until it restarts, whatever code it is resumed with.

import type { RunStatus } from '@halley/aso/run'
import {
  declaredRules,
  decodeBoxed,
  type EncodedValue,
  getOrInsert,
  LruMap,
  PLAIN_VALUE_BYTES,
  RULES,
  rulesOfLevel,
  withRules
} from '@halley/model'
import type { Invocation } from '@halley/objects'

/** Caches by the hash of the code, which may have megabytes: the rules that it declares, and the code rewritten to declare others. */
const declared = new LruMap<string, number>(1_024)
const revised = new LruMap<string, string>(64)

/** The fields of a run's state that the node reads. A run that does not exist yet has none. */
export function fieldsOfRun(
  state?: EncodedValue
): Partial<RunStatus> & { isRestarting?: true; rules?: number } {
  return (state && (decodeBoxed(state, 'the state', PLAIN_VALUE_BYTES) as object | null)) ?? {}
}

/** @param readByAll the lowest protocol level of the members, any of which may have to continue a round that begins now */
export function rulesFor({ state, hash, source }: Invocation, readByAll: number): number {
  const run = fieldsOfRun(state)
  const hasBegun = run.state !== undefined && !run.isRestarting
  if (hasBegun) return run.rules ?? RULES.first
  const rules = declaredBy(hash, source)
  // Code that declares its cleanup cannot run under other rules. An older member pauses such a run.
  return rules >= RULES.declaredCleanup ? rules : Math.min(rules, rulesOfLevel(readByAll))
}

/** The code of the invocation, declaring these rules. */
export function sourceUnder({ hash, source }: Invocation, rules: number): string {
  if (rules === declaredBy(hash, source)) return source
  return getOrInsert(revised, `${rules} ${hash}`, () => withRules(source, rules))
}

function declaredBy(hash: string, source: string): number {
  return getOrInsert(declared, hash, () => declaredRules(source))
}
