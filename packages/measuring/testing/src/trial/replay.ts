// Replays the journal of a workflow's run against its code, without a node, for
// `halley run replay`. The nodes' own runtime feeds the entries to the workflow one at a time, and
// compares its steps with the recorded ones (sandbox/src/guest/workflows/replay.js). Nothing is
// sent.
import {
  decodeValue,
  encodeValue,
  HIGHEST_OBJECT_LIMITS,
  PLAIN_VALUE_BYTES,
  type Value
} from '@halley/model'
import type { Failed, Sandbox, StoredOutcome } from '@halley/sandbox'
import { RULES, withRules } from '@halley/sandbox/rules'
import type { JournalEntry } from 'halley'
import { NODE } from './network.ts'
import { trialLimits } from './run-event.ts'

type Step = JournalEntry['began'][number]

/** What the code did when it saw one entry. */
export interface Replayed {
  readonly entry: JournalEntry
  readonly logs: readonly string[]
  /**
   * The code has thrown, or differs from the journal (`thrown` is REPLAY_DIFFERS). No further entry
   * follows.
   */
  readonly failed?: Failed
  /**
   * Steps that the journal lacks. The code may begin these where the run has failed, or has not
   * arrived yet.
   */
  readonly added: readonly Step[]
  /** Present once the function has ended. */
  readonly end?: { readonly state: 'completed' | 'cancelled'; readonly result?: Value }
}

/** The state of a run, as far as a replay reads it. */
type RunState = Partial<Replayed['end']> & { began?: Step[]; isPaused?: boolean }

/** @param sandbox one with the options TRIAL_SANDBOX @param key the run's key: `WORKFLOW/ID` */
export async function* replayJournal(
  sandbox: Sandbox,
  code: string,
  key: string,
  entries: Iterable<JournalEntry>
): AsyncGenerator<Replayed, void, void> {
  const journal = [...entries]
  const common = {
    code: withRules(code, journal[0]?.rules ?? RULES.first),
    key,
    isDeployed: true,
    limits: trialLimits(code, HIGHEST_OBJECT_LIMITS, true),
    node: { id: NODE }
  }
  /** Names the heap that the sandbox keeps from one entry to the next. */
  let stamp: number | undefined
  let stored: Uint8Array = encodeValue({})
  let logs: string[] = []
  for (let at = 0; at < journal.length;) {
    const entry = journal[at]!
    const incoming = { kind: 'replay', entry } as unknown as Value
    const event = { type: 'answer', incoming, time: entry.at, seed: 'replay' } as const
    let outcome = undefined as StoredOutcome | undefined
    const take = (found: StoredOutcome): boolean => {
      outcome = found
      return true
    }
    await sandbox.run({
      ...common,
      state: stored,
      cache: { name: key, stamp },
      events: [{ event }],
      take
    })
    if (outcome === undefined || (outcome.ok && outcome.chain !== undefined))
      throw new Error('a workflow has waited for its host')
    if (!outcome.ok)
      return yield { entry, logs: [...logs, ...(outcome.logs ?? [])], failed: outcome, added: [] }
    ;[stored, stamp] = [outcome.stored, outcome.cacheStamp]
    const run = decodeValue(stored, 'the state', PLAIN_VALUE_BYTES) as RunState
    const { isPaused, began = [], state, result } = run
    logs.push(...outcome.actions.flatMap((action) => (action.type === 'log' ? action.text : [])))
    // The workflow has not finished with this entry, so it gets the same one again.
    if (isPaused) continue
    yield {
      entry,
      logs,
      added: began,
      ...(state !== undefined && { end: { state, ...(result !== undefined && { result }) } })
    }
    if (state !== undefined) return
    logs = []
    at++
  }
}
