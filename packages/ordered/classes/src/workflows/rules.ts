// Chooses the rules (the revision of the runtime's behaviour, packages/dht/model/src/rules.ts) under which an event of a workflow's run executes.
// A journal replays only under the rules that have written it. So a run keeps its rules until it restarts, whatever code it is resumed with.
import {
  declaredRules,
  decodeBoxed,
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

/** @param readByAll the lowest protocol level of the members, any of which may have to continue a round that begins now */
export function rulesFor({ state, hash, source }: Invocation, readByAll: number): number {
  const run: { state?: string; isRestarting?: true; rules?: number } =
    state === undefined ? {} : (decodeBoxed(state, 'the state', PLAIN_VALUE_BYTES) as object)
  const hasBegun = run.state !== undefined && !run.isRestarting
  if (hasBegun) return run.rules ?? RULES.first
  const rules = declaredBy(hash, source)
  // Code that declares its cleanup cannot run under other rules. An older member pauses such a run.
  return rules >= RULES.declaredCleanup ? rules : Math.min(rules, rulesOfLevel(readByAll))
}

/** The code of the invocation, declaring these rules. */
export function sourceUnder({ hash, source }: Invocation, rules: number): string {
  if (rules === declaredBy(hash, source)) return source
  const key = `${rules} ${hash}`
  const found = revised.get(key) ?? withRules(source, rules)
  revised.set(key, found)
  return found
}

function declaredBy(hash: string, source: string): number {
  const rules = declared.get(hash) ?? declaredRules(source)
  declared.set(hash, rules)
  return rules
}
