// Measures the steps of workflows beside Temporal, and whether a step gets more expensive as its
// run gets longer.
import { Program } from '../../../test/support/program.ts'
import { meaningOfSpread, tableOfRecords } from '../figures.ts'
import { runIsolated } from '../isolated.ts'
import { across, type Runs, repeated } from '../runs.ts'
import { isInstalled } from '../systems/program.ts'
import { installTemporalSdk, SDK_VERSION } from '../workflows/temporal.ts'

/** Runs at once, and the steps of each. */
export const LOAD = { runs: 64, steps: 10 }

export interface Rate {
  readonly system: string
  readonly perSecond: number
  /** Of all processes of the system, for one step. */
  readonly cpuUs: number
}

export interface WorkflowsResult {
  /** Temporal's is the last. */
  readonly rates: readonly Rate[]
  readonly rounds: { readonly firstMs: number; readonly lastMs: number }
}

export const bench = repeated(
  async (_input, isShort): Promise<WorkflowsResult & { server: string }> => {
    if (!isInstalled('temporal'))
      throw new RangeError(
        'This suite needs the program temporal. conda-forge has it in the package temporalio-cli.'
      )
    await installTemporalSdk()
    const [, server = ''] =
      /Server ([\d.]+)/.exec(await new Program('temporal', ['--version']).succeeds()) ?? []
    return {
      server,
      ...(await runIsolated<WorkflowsResult>('workflows/main.ts', isShort ? ['--short'] : []))
    }
  }
)

export function show(runs: Runs<WorkflowsResult & { server: string }>): string {
  const [{ server, rates }] = runs
  const rateAt = (run: WorkflowsResult, at: number) => run.rates.at(at) as Rate
  return [
    `${LOAD.runs} runs are in flight at once. Each makes ${LOAD.steps} HTTP requests to a local server, one after the other, and a client awaits its result. Halley has default flags, and syncs each step to the disk. Temporal ${server} is its development server with default flags, which keeps its data in memory, and one worker of the TypeScript SDK ${SDK_VERSION}; each request is an activity. The CPU time is that of all nodes, or of server and worker. The ratio is taken within each round. ${meaningOfSpread(runs.length)}`,
    tableOfRecords(
      rates.map(({ system }, at) => ({
        '': system,
        'steps a second': across(runs, (run) => rateAt(run, at).perSecond),
        'times Temporal’s': across(
          runs,
          (run) => rateAt(run, at).perSecond / rateAt(run, -1).perSecond
        ),
        'CPU for a step, µs': across(runs, (run) => rateAt(run, at).cpuUs)
      }))
    ),
    `A run on three nodes makes three parallel requests, 100 times. One time takes ${across(runs, (run) => run.rounds.firstMs)} ms among the first ten, and ${across(runs, (run) => run.rounds.lastMs)} ms among the last ten.`
  ].join('\n\n')
}
