// A stub network for a trial, which runs one event without a node (run-event.ts). It answers a
// handler's network calls as a single node would. Calls are validated as at a real node
// (dht/objects/src/handlers/calls.ts). Other keys are empty until the handler puts something there.
import { defined } from '@halley/basics'
import type { Value } from '@halley/model'
import { callRefusal } from '@halley/objects'
import type {
  Call,
  CallResult,
  Failed,
  Finished,
  Invocation,
  PlainObject,
  Sandbox
} from '@halley/sandbox'

/** Id of the single node. */
export const NODE = 'try'

export interface AnsweredCall {
  readonly call: Call
  readonly result: CallResult
}

/** The result of a trial. */
export interface Ended {
  /** If the handler has changed rows: all of the object's rows afterwards. */
  readonly rows?: PlainObject
  readonly outcome: Finished | Failed
  /** The calls of the handler, in order. */
  readonly calls: readonly AnsweredCall[]
}

/** @param signed the code may address other keys, as if an operator had signed it */
export async function runToCompletion(
  sandbox: Sandbox,
  invocation: Invocation,
  signed: boolean
): Promise<Ended> {
  const calls: AnsweredCall[] = []
  const others = new Map<string, Value>()
  let outcome = await sandbox.invoke(invocation)
  while (outcome.ok && outcome.chain !== undefined) {
    const answers = outcome.actions.map((call) => ({ call, result: answer(call, others, signed) }))
    calls.push(...answers)
    outcome = await sandbox.resume(
      outcome.chain,
      answers.map(({ result }) => result)
    )
  }
  return { outcome, calls }
}

export function isRead(call: Call): call is Extract<Call, { type: 'object' | 'queries' }> {
  return call.type === 'object' || call.type === 'queries'
}

export const NO_READS = {
  code: 'READ_UNSUPPORTED',
  message:
    'a trial runs one instance alone, so there is no other to read; use "halley dev" or createTestNetwork'
}

function answer(call: Call, others: Map<string, Value>, signed: boolean): CallResult {
  if (isRead(call)) return { id: call.id, ok: false, error: NO_READS }
  const { id, type, key } = call
  const nodes = 'nodes' in call && call.nodes !== undefined ? { nodes: call.nodes } : {}
  const value = 'value' in call && call.value !== undefined ? { value: SOMETHING } : {}
  const asked = { id, type, key, ...nodes, ...value }
  const refusal = callRefusal(asked, {
    key: NODE,
    caller: { id: NODE },
    alone: false,
    privileged: signed
  })
  if (refusal !== undefined) return { id, ok: false, error: refusal }
  if (type === 'lookup') return { id, ok: true, value: [{ id: NODE }] }
  if (type === 'put' && call.nodes === undefined) {
    others.set(key, call.value as Value)
    return { id, ok: true, value: null }
  }
  if (type === 'delete') return { id, ok: true, value: others.delete(key) }
  const { nodes: named } = call
  if (named === undefined) return { id, ok: true, ...defined({ value: others.get(key) }) }
  // A call that names its nodes has a result for each. Only a put to the single node succeeds.
  const own = type === 'put' ? { node: NODE } : { node: NODE, error: OWN_NODE }
  return {
    id,
    ok: true,
    value: named.map((node) => (node === NODE ? own : { node, error: NO_NODE }))
  }
}

// The rules only check whether a call has a value, not which one.
const SOMETHING = new Uint8Array(0)

const OWN_NODE = {
  code: 'OWN_NODE',
  message: 'this node runs the handler, which can read `local` itself'
}
const NO_NODE = { code: 'TIMEOUT', message: 'there is no other node here' }
