// Halley with the workflows of the suite `workflows`: `halley start` with default flags, and one destination.
import { startNodes } from '../nodes.ts'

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
export async function startHalley(count: number, url: string) {
  const files = { '--webhooks': JSON.stringify({ service: { url, classes: ['steps'] } }) }
  const nodes = await startNodes(count, { files, classes: WORKFLOWS })
  let runs = 0
  const next = (name: keyof typeof WORKFLOWS) => nodes.client(++runs).workflow(name, String(runs))
  return {
    ...nodes,
    run: (to: string, rounds: number, width: number) => next('steps').run(to, rounds, width),
    startSleeper: () => next('sleeper').start()
  }
}
