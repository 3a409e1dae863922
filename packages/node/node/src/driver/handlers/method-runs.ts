// Publishes the cost of each run of a method for a client on a diagnostics channel, so that the
// gateway can charge its visitors. The response cannot carry that cost: a method that throws
// reports no usage, and a watch whose result stays the same gets no response at all.
import { channel } from 'node:diagnostics_channel'
import { bareKey, type EncodedValue, METHOD_RUNS, type MethodRun } from '@halley/model'
import { type Invocation, type Outcome, priceOf } from '@halley/objects'

const runs = channel(METHOD_RUNS)

/** @param node where the method ran */
export function publishRun(node: string, invocation: Invocation, outcome: Outcome): void {
  const { event, key, payload, caller } = invocation
  const { id, address, watching } = caller
  if (!runs.hasSubscribers || event !== 'get' || id !== node) return
  if (address === undefined || payload === undefined) return
  // For a cached result, `shareMicros` is the smaller price. The price is computed with a measured
  // time of 0, so that a busy machine does not raise it.
  const { micros, shareMicros } = priceOf(invocation, outcome, 0)
  const ms = Math.min(micros, shareMicros) / 1_000
  const path = `${bareKey(key)}/${firstTextOf(payload)}`
  publishPrice({ node, address, path, isWatch: watching === true, ms })
}

export function publishPrice(run: MethodRun): void {
  runs.publish(run)
}

/**
 * Reads the method's name from the CBOR of `[method, ...arguments]`, without decoding the rest.
 * Other payloads give some text that names no method.
 */
function firstTextOf(payload: EncodedValue): string {
  const bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.length)
  const infoAt = (at: number): number => (bytes[at] ?? 0) & 31
  // The low five bits of a CBOR head are the length. If they are 24 or more, the length follows in
  // 1, 2 or 4 bytes.
  const after = (at: number): number => at + 1 + (infoAt(at) < 24 ? 0 : 2 ** (infoAt(at) - 24))
  const head = after(0)
  const length = infoAt(head) < 24 ? infoAt(head) : (bytes[head + 1] ?? 0)
  return bytes.toString('utf8', after(head), after(head) + length)
}
