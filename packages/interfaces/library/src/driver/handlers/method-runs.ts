// Publishes the price of each run of a method for a client, so that the gateway can charge its visitors. An answer cannot tell that: a
// method that throws reports no usage, and a watch whose result stays the same has no answer at all.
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
  // A cached result has the smaller `shareMicros`. Measured time is left out, because a busy machine would raise it.
  const { micros, shareMicros } = priceOf(invocation, outcome, 0)
  const ms = Math.min(micros, shareMicros) / 1_000
  const path = `${bareKey(key)}/${firstTextOf(payload)}`
  publishPrice({ node, address, path, isWatch: watching === true, ms })
}

export function publishPrice(run: MethodRun): void {
  runs.publish(run)
}

/** The first item of `[method, ...arguments]` in CBOR, without decoding the rest. Other payloads give some text that names no call. */
function firstTextOf(payload: EncodedValue): string {
  const bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.length)
  const infoAt = (at: number): number => (bytes[at] ?? 0) & 31
  // From 24 on, a head's length follows it in 1, 2 or 4 bytes.
  const after = (at: number): number => at + 1 + (infoAt(at) < 24 ? 0 : 2 ** (infoAt(at) - 24))
  const head = after(0)
  const length = infoAt(head) < 24 ? infoAt(head) : (bytes[head + 1] ?? 0)
  return bytes.toString('utf8', after(head), after(head) + length)
}
