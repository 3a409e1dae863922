// Applies the restrictions of ordered objects to a trial (run-event.ts), so that it fails where a
// node would, with the same messages (ordered/order/src/events/rules.ts).

import {
  decodedRow,
  encodedRow,
  ROW_BYTES,
  RowTransaction,
  rowName,
  spanOfRows
} from '@halley/class-model'
import {
  ChangedAttachments,
  encodeValue,
  type Failure,
  ModelError,
  NO_ATTACHMENTS
} from '@halley/model'
import { LOCAL_WITHHELD, NO_CALLS } from '@halley/objects'
import { NO_LOCAL, ONLY_ORDERED, replicaRefusal, sendsOf } from '@halley/order'
import type { Failed, Invocation, PlainObject, Sandbox } from '@halley/sandbox'
import { type Ended, isRead, NO_READS } from './network.ts'

const NO_USAGE = { instructions: 0, steps: 0, memory: 0, microseconds: 0 }

const NO_MERGE: Failure = {
  code: 'ORDERED_UNSUPPORTED',
  message: 'an ordered object has one version, so its onMerge never runs'
}

/** A failure if ordered objects do not support the trial's event. */
export function trialRefusal({
  event,
  local
}: {
  event: string
  local?: unknown
}): Ended | undefined {
  if (event === 'merge') return refused(NO_MERGE)
  if (local !== undefined) return refused(NO_LOCAL)
  const failure = event === 'select' ? replicaRefusal(['selectReplicas'], []) : undefined
  return failure && refused(failure)
}

/** Runs one event of an ordered object. @param given the object's rows, by their keys */
export async function runOrdered(
  sandbox: Sandbox,
  invocation: Invocation,
  given: PlainObject = {}
): Promise<Ended> {
  const stored = new ChangedAttachments(NO_ATTACHMENTS)
  for (const [key, value] of Object.entries(given))
    stored.set(rowName(key), encodeValue(value, `the row ${key}`, ROW_BYTES))
  let transaction: RowTransaction | undefined
  const rows = (): RowTransaction => {
    transaction = new RowTransaction(stored)
    return transaction
  }
  const outcome = await sandbox.invoke({ ...invocation, withholdLocal: true, rows })
  if (!outcome.ok)
    return outcome.error.code === LOCAL_WITHHELD
      ? refused(NO_LOCAL, outcome.usage)
      : { outcome, calls: [] }
  // A `chain` is a handler that waits for a network call, which a trial of an ordered object
  // refuses.
  if (outcome.chain !== undefined) {
    sandbox.drop(outcome.chain)
    return refused(outcome.actions.some(isRead) ? NO_READS : NO_CALLS, outcome.usage)
  }
  const timers = outcome.actions.filter((action) => action.type === 'setTimer')
  const failure = replicaRefusal(outcome.handlers, timers) ?? transaction?.failure
  if (failure !== undefined) return refused(failure, outcome.usage)
  const changes = outcome.decision === 'refuse' ? undefined : transaction?.changes
  if (changes === undefined) return { outcome, calls: [] }
  const after = Array.from(new ChangedAttachments(stored, changes).scan(spanOfRows({})), (row) =>
    decodedRow(encodedRow(row))
  )
  return {
    outcome,
    calls: [],
    rows: Object.fromEntries(after.map(({ key, value }) => [key, value]))
  }
}

/**
 * Fails a trial whose messages or webhooks a node would refuse. Their destinations are not checked,
 * because a trial knows none.
 */
export function checkSends(ended: Ended, isOrdered: boolean): Ended {
  const { outcome } = ended
  try {
    return outcome.ok && sendsOf(outcome.actions).sends && !isOrdered
      ? refused(ONLY_ORDERED, outcome.usage)
      : ended
  } catch (error) {
    if (!(error instanceof ModelError)) throw error
    return refused(error, outcome.usage)
  }
}

export function refused({ code, message }: Failure, usage: Failed['usage'] = NO_USAGE): Ended {
  // This is one of the node's error codes, not the sandbox's. That is safe, because callers only
  // print it.
  return {
    outcome: { ok: false, error: { code: code as Failed['error']['code'], message }, usage },
    calls: []
  }
}
