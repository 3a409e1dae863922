// Halley with the workflows of the suite `workflows`: `halley start` with default flags, and one destination.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createClient } from '../../../packages/interfaces/client/src/index.ts'
import { acquainted, Processes, type Started } from '../../../test/force/processes.ts'
import { classCode } from '../../../test/support/class-code.ts'
import { eventually } from '../../../test/support/wait.ts'

const WORKFLOWS = {
  steps: `export const rules = '0.5'
  export default async function steps(url: string, rounds: number, width: number) {
    let sum = 0
    const step = async () => Number(await (await fetch(url, { method: 'POST' })).text())
    for (let round = 0; round < rounds; round++)
      for (const one of await Promise.all(Array.from({ length: width }, step))) sum += one
    return sum
  }`,
  sleeper: `import { comet } from 'halley-dht/object'
  export const rules = '0.5'
  export default async function sleeper() {
    await comet.sleep('3d')
  }`
}

/** @param url of the destination */
export async function startHalley(count: number, url: string, folder: string) {
  const webhooks = join(folder, 'webhooks.json')
  await writeFile(webhooks, JSON.stringify({ service: { url, classes: ['steps'] } }))
  const flags = ['--webhooks', webhooks, ...(count === 1 ? ['--n', '1', '--r', '1', '--w', '1'] : [])]
  const processes = await Processes.create()
  const nodes: Started[] = []
  while (nodes.length < count)
    nodes.push(await processes.start(`n${nodes.length}`, nodes[0]?.addresses, flags, { hasAllWorkers: true }))
  await acquainted(nodes)
  for (const [name, text] of Object.entries(WORKFLOWS)) {
    const request = {
      method: 'PUT',
      headers: { 'content-type': 'text/javascript' },
      body: await classCode(text)
    }
    await eventually(async () => {
      const answer = await fetch(`${nodes[0]?.http}/v1/classes/${name}`, request)
      if (!answer.ok) throw new Error(await answer.text())
    })
  }
  const clients = nodes.map(({ http }) => createClient({ nodes: http }))
  let runs = 0
  const next = (name: keyof typeof WORKFLOWS) => clients[++runs % count]!.workflow(name, String(runs))
  return {
    pids: nodes.map(({ process }) => process.pid as number),
    run: (to: string, rounds: number, width: number) => next('steps').run(to, rounds, width),
    startSleeper: () => next('sleeper').start(),
    async stop(): Promise<void> {
      for (const client of clients) client.close()
      await processes.close()
    }
  }
}
