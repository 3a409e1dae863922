// A thread that plants a fault, and runs the room of faults.ts until a seed fails. It reports
// the message of that failure.
import { AssertionError } from 'node:assert'
import { parentPort, workerData } from 'node:worker_threads'
import { plant } from '../../../packages/measuring/simulator/test/mutations/plant.ts'

plant(workerData.fault)

const { runRoom } = await import('./faults.ts')

async function firstFailure(seeds: readonly number[]): Promise<string> {
  for (const seed of seeds) {
    try {
      await runRoom(seed)
    } catch (error) {
      if (!(error instanceof AssertionError)) throw error
      return `seed ${seed}: ${error.message}`
    }
  }
  return 'no run failed'
}

parentPort?.postMessage(await firstFailure(workerData.seeds))
