// Converts a record to the form in which releases up to 0.3.0 store it. That is still needed for
// the hash of a request that restores a record, which covers this form (conditions.ts).
import { defined } from '@halley/basics'
import type { Code } from '../record/code.ts'
import type { ObjectRecord, Sibling } from '../record/record.ts'
import type { Timer } from '../record/timer.ts'
import { toLegacyHandlers } from './code.ts'
import { toLegacyTimers } from './timers.ts'

/**
 * The record without tagged fields. Those with an old form are converted, and the others dropped.
 */
export function toLegacyRecord(record: ObjectRecord): ObjectRecord {
  return { ...record, siblings: record.siblings.map(untaggedSibling) }
}

function untaggedSibling(sibling: Sibling): Sibling {
  const { kind, dot, born, writtenAt, state, quorum, owner, expiresAt } = sibling
  const code = sibling.code && untaggedCode(sibling.code)
  const timers = sibling.timers && toLegacyTimers(sibling.timers).map(untaggedTimer)
  return {
    kind,
    dot,
    born,
    writtenAt,
    state,
    ...defined({ code, timers, quorum, owner, expiresAt })
  }
}

function untaggedCode(code: Code): Code {
  const { source, hash, signature } = code
  return { source, hash, handlers: toLegacyHandlers(code), ...defined({ signature }) }
}

function untaggedTimer({ name, due, on, every, failures }: Timer): Timer {
  return { name, due, on, ...defined({ every, failures }) }
}
