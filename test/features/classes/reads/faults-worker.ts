// Runs the seeds of faults.ts until one fails. As a thread it first plants a fault; as a program it
// takes the first and the last seed.
import { AssertionError } from 'node:assert'
import { parentPort, workerData } from 'node:worker_threads'
import { plant } from '../../../../packages/measuring/simulator/test/mutations/plant.ts'

if (workerData) plant(workerData.fault)

const { runReads } = await import('./faults.ts')

async function firstFailure([first = 1, last = first]: readonly number[]): Promise<
  string | undefined
> {
  for (let seed = first; seed <= last; seed++) {
    try {
      await runReads(seed)
    } catch (error) {
      if (!(error instanceof AssertionError)) throw error
      return `seed ${seed}: ${error.message}`
    }
  }
  return undefined
}

const failure = await firstFailure(workerData?.seeds ?? process.argv.slice(2).map(Number))
if (parentPort) parentPort.postMessage(failure ?? 'no run failed')
else console.log(failure ?? 'no run failed')
process.exitCode = Number(!parentPort && failure !== undefined)
