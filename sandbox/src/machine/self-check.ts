// A self-test of the metering: when an interpreter starts, it first runs a program with a known
// cost. If it counts differently, it must not run any handler.
import { DEFAULT_LIMITS } from '../limits.ts'
import { encodeItems } from '../values/encode.ts'
import { RewriteError } from '../wasm/errors.ts'
import { joinMessages } from './frame.ts'
import type { Machine } from './machine.ts'

const PROGRAM = `export default {
  onGet () {
    let sum = 0
    for (let index = 0; index < 100; index++) sum += index
    return [3, 1, 2].sort().join() + sum
  }
}`

const INSTRUCTIONS = 1321

/** @throws RewriteError MISCOUNTS */
export function selfCheck(machine: Machine): void {
  // The smallest input of a get: an empty state, a caller without details, and no coordinates.
  const object = encodeItems('the object', [{}, '', ''])
  const event = encodeItems('the event', [{}, undefined, undefined, false])
  const frame = joinMessages(object, event, encodeItems('the coordinates', []))
  const request = {
    code: PROGRAM,
    hash: 'self-check',
    type: 'get',
    frame,
    time: 0,
    seed: 1n,
    chain: 0
  } as const
  const counted = machine.run({ ...request, limits: DEFAULT_LIMITS })
  const stopped = machine.run({
    ...request,
    limits: { ...DEFAULT_LIMITS, instructions: INSTRUCTIONS - 1 }
  })
  if (!counted.ok || counted.usage.instructions !== INSTRUCTIONS) {
    const outcome = counted.ok
      ? `counts ${counted.usage.instructions} instructions`
      : `fails with ${counted.error.message}`
    throw new RewriteError('MISCOUNTS', `the self-check ${outcome}, and must count ${INSTRUCTIONS}`)
  }
  if (stopped.ok || stopped.error.code !== 'INSTRUCTIONS_EXCEEDED') {
    throw new RewriteError(
      'MISCOUNTS',
      'the self-check was not stopped one instruction before its end'
    )
  }
}
