// Checks causality in a simulated run: a put supersedes the versions that its client had read,
// which its context names. No record may contain both the put and one of those versions.
//
// There are two exceptions. Version vectors may be pruned while a fault lasts (mayResurrect in
// versions.ts). Or a version's entry in the vector may be pruned while a copy outside the key's
// homes still has that version.

import type { Dot, Key, VersionVector } from '@halley/model'
import { plainKeysOf } from '../plan/plan.ts'
import { type Checker, type Stored, successOf, type Violation } from './story.ts'
import { forgetsWithin, knows, mayResurrect, nameOf } from './versions.ts'

interface Write {
  readonly call: number
  readonly dot: Dot
  readonly context: VersionVector
}

export const causality: Checker = ({ operations, stores }, plan) => {
  if (mayResurrect(plan)) return []
  const plainKeys = plainKeysOf(plan)
  const writes = new Map<Key, Write[]>()
  for (const operation of operations) {
    const { request, call } = operation
    if (request.op !== 'put' || request.context === undefined || !plainKeys.has(request.key))
      continue
    const success = successOf(operation)
    if (success?.op !== 'put') continue
    const { key, context } = request
    for (const dot of success.dots) writes.getOrInsert(key, []).push({ call, dot, context })
  }
  const violations = new Map<string, Violation>()
  const seen = new WeakSet()
  /**
   * Whether an earlier record knew the put, but had no entry any more for the actor of the
   * superseded version.
   */
  const wasPruned = ({ key, at }: Stored, put: Dot, { actor }: Dot): boolean =>
    forgetsWithin(at, plan) &&
    stores.some((one) => {
      const { context } = one.record
      return one.key === key && one.at < at && knows(context, put) && context[actor] === undefined
    })
  // In each record that knows a put, look for a version (`again`) that the put's context covers.
  for (const stored of stores) {
    if (seen.has(stored.record)) continue
    seen.add(stored.record)
    for (const { call, dot, context } of writes.getOrInsert(stored.key, [])) {
      if (!knows(stored.record.context, dot)) continue
      const again = stored.record.siblings.find((sibling) => knows(context, sibling.dot))
      if (again === undefined || wasPruned(stored, dot, again.dot)) continue
      const name = nameOf(stored.key, again.dot)
      const message = `${stored.node} holds ${name} beside the put of call ${call}, whose context had superseded it`
      violations.set(`${call} ${name}`, { check: 'causality', message, at: stored.at })
    }
  }
  return [...violations.values()]
}
