// Downgrades a killed node that has an index. A version without indexes changes the instances without their entries, and yet the index
// has to equal them after the next upgrade.
import type { Processes } from '../force/processes.ts'
import { classCode } from '../support/class-code.ts'
import { LAUNCHER } from '../support/program.ts'
import { eventually } from '../support/wait.ts'
import { prepareFolder } from './released.ts'

const ALONE = ['--n', '1', '--r', '1', '--w', '1']

const PLAYER = `import { indexes } from 'halley-dht/object'
export default class Player {
  static indexes = indexes({ best: { key: ['score'] } })
  score = 0
  play(score: number) { this.score = score }
}`

/** Returns the faults. @param released the launcher of a version with classes */
export async function downgradeIndex(
  processes: Processes,
  name: string,
  released: string
): Promise<string[]> {
  let node = await processes.start(name, [], ALONE)
  const replace = async (launcher: string): Promise<void> => {
    await processes.kill(node)
    await prepareFolder(processes, name, launcher)
    node = await processes.start(name, [], ALONE, { launcher })
  }
  const ask = (path: string, method = 'GET', body?: string) =>
    eventually(async () => {
      const headers = { 'content-type': method === 'PUT' ? 'text/javascript' : 'application/json' }
      const answer = await fetch(`${node.http}/v1/${path}`, { method, ...(body && { headers, body }) })
      if (!answer.ok) throw new Error(await answer.text())
      return (await answer.json()) as { items?: { id: string }[] }
    })
  const play = (id: string, score: number) => ask(`classes/player/${id}/play`, 'POST', `[${score}]`)
  const best = async () => (await ask('indexes/player/best')).items?.map(({ id }) => id).join('<')
  await ask('classes/player', 'PUT', await classCode(PLAYER))
  await Promise.all([play('ann', 1), play('bob', 2)])
  const seen = [await best()]
  await replace(released)
  await Promise.all([play('ann', 4), play('cy', 3)])
  await replace(LAUNCHER)
  seen.push(await best())
  await processes.stop(node)
  const wanted = 'ann<bob,bob<cy<ann'
  return seen.join() === wanted ? [] : [`across a downgrade, an index had ${seen} instead of ${wanted}`]
}
