// The driver's part of owned keys (packages/replication/src/owned): runs their validators, and logs what the node refuses.
import {
  codeLimits,
  LruMap,
  ModelError,
  NOT_THE_HANDLERS_FAULT,
  OBJECT_LIMITS,
  parseJson,
  type SignedEntry,
  sandboxLimits,
  signedKey,
  TokenBucket,
  type Value
} from '@halley/model'
import type { Effect, Input, Verdict } from '@halley/node'
import type { Sandbox } from '@halley/sandbox'
import type { UntimedEvent } from '../health/event-monitor.ts'

type Question = Extract<Effect, { readonly type: 'owned.validate' }>
type Refusal = Extract<Effect, { readonly type: 'owned.refused' }>

/** Answers `owned.validate`. */
export async function validate(sandbox: Sandbox, question: Question): Promise<Input> {
  return { type: 'owned.validated', id: question.id, verdict: await verdictOf(sandbox, question) }
}

// Every node has to reach the same verdict. So the validator learns nothing about this one, and its limits are not the operator's.
async function verdictOf(sandbox: Sandbox, { key, source, entry }: Question): Promise<Verdict> {
  let incoming: Value
  try {
    incoming = shownEntry(entry)
  } catch (error) {
    if (error instanceof ModelError) return { refusal: error.message }
    throw error
  }
  const outcome = await sandbox.invoke({
    code: source,
    event: { type: 'validate', incoming, time: 0, seed: '' },
    limits: { ...sandboxLimits(OBJECT_LIMITS), ...codeLimits(source) },
    key: signedKey(key),
    // Keys cost nothing, so all validators together get the share of one object.
    fairness: 'owned keys'
  })
  // For the rules themselves, the question is only whether the validator loads.
  if (entry.kind === 'rules')
    return !outcome.ok && outcome.error.code === 'CODE_INVALID' ? { refusal: outcome.error.message } : {}
  if (outcome.ok) return outcome.reply === true ? {} : { refusal: 'onValidate did not return true' }
  const { code, message } = outcome.error
  const isFault = NOT_THE_HANDLERS_FAULT.has(code) || code === 'WALL_CLOCK_EXCEEDED'
  return isFault ? { fault: message } : { refusal: message }
}

function shownEntry({ author, name, seq, kind, body }: SignedEntry): Value {
  if (kind === 'value') return { author, name, seq, value: parseJson(body, 'the value') }
  return kind === 'deleted' ? { author, name, seq, deleted: true } : { author, name, seq, encrypted: body }
}

/** Ids and addresses cost nothing, so the lines are limited as well: ten at once, and then one in ten seconds. */
const LINES = { size: 10, gain: 1, everyMs: 10_000 }
const SOURCES = 4_096

/** Logs each kind of refusal once for each node or client. The counters have the rest. @param now the monotonic clock */
export function refusalLog(
  log: (event: UntimedEvent) => void,
  now: () => number
): (refusal: Refusal) => void {
  const logged = new LruMap<string, true>(SOURCES)
  const lines = new TokenBucket(LINES)
  return ({ key, from = 'this program', failure: { code, message } }) => {
    if (logged.get(`${from} ${code}`) || !lines.take(now())) return
    logged.set(`${from} ${code}`, true)
    // An honest node can be behind, and an honest client can break a rule. Neither forges.
    const isLie = code === 'SIGNATURE_INVALID'
    log({
      level: isLie ? 'warn' : 'info',
      event: 'entry-refused',
      message: `refused an entry of ${JSON.stringify(signedKey(key))} from ${from}; further ones like it are only counted`,
      cause: message,
      ...(isLie && {
        remedy: 'If that is a node, it is dishonest or its disk is damaged. --secret-file keeps strangers out'
      }),
      details: { key: signedKey(key), from, code }
    })
  }
}
