// Lets a handler in a worker read rows synchronously (../rows.ts). The worker posts its request to
// the caller's thread, which has the rows, and sleeps until the answer is in its port.
import { type MessagePort, receiveMessageOnPort } from 'node:worker_threads'
import type { RowAnswer } from '../rows.ts'

/** Each thread has one end of the channel. */
export interface AnswerEnds {
  /** The number of answers so far. */
  readonly count: Int32Array
  readonly port: MessagePort
}

/**
 * Blocks the worker until the answer arrives. `ask` posts the request, and must lead to exactly one
 * `sendAnswer`.
 */
export function awaitAnswer({ count, port }: AnswerEnds, ask: () => void): RowAnswer {
  const before = Atomics.load(count, 0)
  ask()
  // The notification of the previous answer may come late.
  while (Atomics.load(count, 0) === before) Atomics.wait(count, 0, before)
  return receiveMessageOnPort(port)!.message
}

export function sendAnswer({ count, port }: AnswerEnds, answer: RowAnswer): void {
  port.postMessage(answer)
  Atomics.add(count, 0, 1)
  Atomics.notify(count, 0)
}
