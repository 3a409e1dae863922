// Measures the steps of workflows beside Temporal, and whether a step gets more expensive as its run gets longer.
import { Program } from '../../../test/support/program.ts'
import { figure, tableOfRecords } from '../figures.ts'
import { runIsolated } from '../isolated.ts'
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

export async function bench(_input?: string, isShort = false): Promise<WorkflowsResult & { server: string }> {
  if (!isInstalled('temporal'))
    throw new RangeError(
      'This suite needs the program temporal. conda-forge has it in the package temporalio-cli.'
    )
  await installTemporalSdk()
  const [, server = ''] =
    /Server ([\d.]+)/.exec(await new Program('temporal', ['--version']).succeeds()) ?? []
  return { server, ...(await runIsolated<WorkflowsResult>('workflows/main.ts', isShort ? ['--short'] : [])) }
}

export function show({ server, rates, rounds }: WorkflowsResult & { server: string }): string {
  const peer = rates.at(-1) as Rate
  return [
    `${LOAD.runs} runs are in flight at once. Each makes ${LOAD.steps} HTTP requests to a local server, one after the other, and a client awaits its result. Halley has default flags, and syncs each step to the disk. Temporal ${server} is its development server with default flags, which keeps its data in memory, and one worker of the TypeScript SDK ${SDK_VERSION}; each request is an activity. The CPU time is that of all nodes, or of server and worker.`,
    tableOfRecords(
      rates.map(({ system, perSecond, cpuUs }) => ({
        '': system,
        'steps a second': perSecond,
        'times Temporal’s': figure(perSecond / peer.perSecond),
        'CPU for a step, µs': cpuUs
      }))
    ),
    `In a run of 100 rounds of three parallel requests on three nodes, one of the first ten rounds takes ${rounds.firstMs} ms, and one of the last ten ${rounds.lastMs} ms.`
  ].join('\n\n')
}
