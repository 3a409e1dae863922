// Seeds the interpreter's Math.random: for each event, and for each turn of a workflow.
import { markWritten } from '../wasm/marks.ts'
import type { Interpreter } from './interpreter.ts'
import type { MachineRequest } from './outcome.ts'

export function seedStream(
  { instance, randomAt }: Interpreter,
  { seed }: Pick<MachineRequest, 'seed'>
): void {
  instance.view.setBigUint64(randomAt, streamState(seed), true)
  markWritten(instance.memory, randomAt, 8)
}

/** The generator's state must not be zero. */
export function streamState(seed: bigint): bigint {
  return seed === 0n ? 1n : seed
}
