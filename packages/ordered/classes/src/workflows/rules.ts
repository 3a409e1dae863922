// Chooses the rules under which an event of a workflow's run executes. The rules are a revision of
// the runtime's behaviour (sandbox/src/rules.ts). A journal replays only under the rules that have
// written it. So a run keeps its rules until it restarts, whatever code it is resumed with.

import type { RunStatus } from '@halley/aso/run'
import { LruMap } from '@halley/basics'
import { decodeBoxed, type EncodedValue, PLAIN_VALUE_BYTES } from '@halley/model'
import type { Invocation } from '@halley/objects'
import { declaredRules, RULES, withRules } from '@halley/sandbox/rules'

/**
 * Caches by the hash of the code, which may have megabytes: the rules that it declares, and the
 * code rewritten to declare others.
 */
const declared = new LruMap<string, number>(1_024)
const revised = new LruMap<string, string>(64)

/** The fields of a run's state that the node reads. A run that does not exist yet has none. */
export function fieldsOfRun(
  state?: EncodedValue
): Partial<RunStatus> & { isRestarting?: true; rules?: number } {
  return (state && (decodeBoxed(state, 'the state', PLAIN_VALUE_BYTES) as object | null)) ?? {}
}

export function rulesFor({ state, hash, source }: Invocation): number {
  const run = fieldsOfRun(state)
  const hasBegun = run.state !== undefined && !run.isRestarting
  return hasBegun ? (run.rules ?? RULES.first) : declaredBy(hash, source)
}

/** The code of the invocation, declaring these rules. */
export function sourceUnder({ hash, source }: Invocation, rules: number): string {
  if (rules === declaredBy(hash, source)) return source
  return revised.getOrInsertComputed(`${rules} ${hash}`, () => withRules(source, rules))
}

function declaredBy(hash: string, source: string): number {
  return declared.getOrInsertComputed(hash, () => declaredRules(source))
}
