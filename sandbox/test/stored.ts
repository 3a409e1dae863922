// Checks the one-pass translation of states (../src/translation/) against the general codecs. A
// batch, which uses the translation, must have the same outcomes as single invocations.
import { decodeValue, encodeValue, ModelError, PLAIN_VALUE_BYTES } from '@halley/model'
import type { Invocation, Outcome, Sandbox, StoredOutcome } from '../src/index.ts'
import { comparable } from './support.ts'

/**
 * Runs the invocation twice in a batch, the second time on the state that the first has left, and
 * describes the differences.
 *
 * @param reference runs the single invocations
 */
export async function departures(
  sandbox: Sandbox,
  invocation: Invocation,
  reference = sandbox
): Promise<string[]> {
  const { state, event, ...object } = invocation
  const stored = state === undefined ? undefined : encoded(state)
  if (stored instanceof ModelError) return []
  const outcomes: StoredOutcome[] = []
  const take = (outcome: StoredOutcome) => outcomes.push(outcome) > 0
  await sandbox.run({ ...object, state: stored, events: [{ event }, { event }], take })
  const problems: string[] = []
  let next = invocation
  for (const found of outcomes) {
    const expected = await reference.invoke(next)
    if (found.ok && found.chain !== undefined) sandbox.drop(found.chain)
    if (expected.ok && expected.chain !== undefined) reference.drop(expected.chain)
    const [one, other] = [shown(found), shown(expected)]
    if (one !== other)
      problems.push(`in a batch ${one.slice(0, 600)}, and alone ${other.slice(0, 600)}`)
    if (found.ok && found.chain === undefined)
      next = {
        ...next,
        state: decodeValue(found.stored, 'the state', PLAIN_VALUE_BYTES),
        local: found.local
      }
  }
  return problems
}

function encoded(state: unknown): Uint8Array | ModelError {
  try {
    return encodeValue(state, 'the state', PLAIN_VALUE_BYTES)
  } catch (error) {
    if (error instanceof ModelError) return error
    throw error
  }
}

function shown(outcome: Outcome | StoredOutcome): string {
  if (!outcome.ok)
    return outcome.error.handler === undefined ? outcome.error.message : comparable(outcome)
  if (outcome.chain !== undefined) return comparable({ ...outcome, chain: '' })
  const {
    state,
    stored,
    storedReply: _,
    ...rest
  } = { state: null, stored: undefined, storedReply: undefined, ...outcome }
  const bytes = stored ?? encoded(state)
  return bytes instanceof ModelError
    ? bytes.message
    : comparable({ ...rest, state: Buffer.from(bytes).toString('hex') })
}
