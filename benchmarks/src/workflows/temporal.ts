// Temporal as a contender: its development server with default flags, which keeps its data in
// memory, and one worker of its TypeScript SDK. A step is an activity that makes the request.
import { writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort, Program } from '../../../test/support/program.ts'
import { installPackages } from '../systems/program.ts'

export const SDK_VERSION = '1.24.0'

/** The SDK is installed here on first use, because it is no dependency of Halley. */
const HOME = join(tmpdir(), `halley-temporal-${SDK_VERSION}`)

const WORKFLOWS = `
const { proxyActivities } = require('@temporalio/workflow')
const { step } = proxyActivities({ startToCloseTimeout: '1m' })
exports.steps = async (url, rounds, width) => {
  let sum = 0
  for (let round = 0; round < rounds; round++)
    for (const one of await Promise.all(Array.from({ length: width }, () => step(url)))) sum += one
  return sum
}`

const WORKER = `
import { NativeConnection, Worker } from '@temporalio/worker'
const worker = await Worker.create({
  connection: await NativeConnection.connect({ address: process.argv[2] }),
  taskQueue: 'steps',
  workflowsPath: import.meta.dirname + '/workflows.cjs',
  activities: { step: async (url) => Number(await (await fetch(url, { method: 'POST' })).text()) }
})
console.log('working')
await worker.run()`

const SDK = ['client', 'worker', 'workflow'].map((name) => `@temporalio/${name}@${SDK_VERSION}`)

export const installTemporalSdk = () => installPackages(HOME, ...SDK)

export async function startTemporal() {
  const port = String(await freePort())
  const address = `127.0.0.1:${port}`
  const place = ['--ip', '127.0.0.1', '--port', port]
  const server = new Program('temporal', ['server', 'start-dev', '--headless', ...place])
  await server.prints(port)
  await writeFile(join(HOME, 'workflows.cjs'), WORKFLOWS)
  await writeFile(join(HOME, 'worker.mjs'), WORKER)
  const worker = new Program(process.execPath, [join(HOME, 'worker.mjs'), address], {
    limitMs: 120_000
  })
  await worker.says('working')
  const { Client, Connection } = createRequire(join(HOME, 'package.json'))('@temporalio/client')
  const connection = await Connection.connect({ address })
  const { workflow } = new Client({ connection })
  let runs = 0
  return {
    pids: [server, worker].map(({ child }) => child.pid as number),
    run: (...args: [url: string, rounds: number, width: number]): Promise<unknown> =>
      workflow.execute('steps', { taskQueue: 'steps', workflowId: String(++runs), args }),
    async [Symbol.asyncDispose](): Promise<void> {
      await connection.close()
      await Promise.all([worker.stop('SIGKILL'), server.stop('SIGKILL')])
    }
  }
}
