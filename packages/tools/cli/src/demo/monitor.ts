// The object of `halley demo` that watches its own replicas. Unlike examples/replica-monitor it
// also checks them on a get, so the demo need not wait for a tick: a timer that ticked every second
// would use up the object's allowance of operations.
import { type Child, nameOf } from './child.ts'
import type { Narrator } from './narrator.ts'
import { create, get, inspect, lookUp, waitFor } from './requests.ts'

const HOMES = 3
const CODE = `export default {
  replicas: {}, // node → whether it answered the last check
  async check() {
    const homes = (await comet.lookup()).slice(0, ${HOMES}).map(({ id }) => id)
    const others = homes.filter((id) => id !== comet.getNodeID())
    for (const id in this.replicas) this.replicas[id] = false
    this.replicas[comet.getNodeID()] = true
    for (const { node, value } of await comet.get(comet.getASOKey(), others)) this.replicas[node] = value === 'here'
    return this.replicas
  },
  onTimer() { return this.check() }, // every ten minutes
  onGet({ object }) { return object === comet.getASOKey() ? 'here' : this.check() },
  onMerge() { return this }
}`

/**
 * Puts the object under a key of which `victim` is a replica (a home), and returns that key.
 * @param victim the id of the node that will be killed
 */
export async function putMonitor(node: Child, victim: string, narrator: Narrator): Promise<string> {
  let number = 1
  while (!(await lookUp(node, `monitor-${number}`)).slice(0, HOMES).includes(victim)) number++
  const key = `monitor-${number}`
  narrator.chapter(`An object that watches its own replicas: put "${key}" through ${node.name}`)
  narrator.code(CODE)
  await create(node, key, CODE)
  // The put is acknowledged before the last copy is stored.
  await waitFor(async () => {
    const { replicas } = await inspect(node, key)
    return replicas.filter(({ versions }) => versions?.length).length >= HOMES
  })
  return key
}

export async function askMonitor(
  through: Child,
  key: string,
  nodes: readonly Child[],
  narrator: Narrator
) {
  const { value } = await get(through, key)
  const replicas = Object.entries(value as Record<string, boolean>)
    .map(([id, answers]) => ({ node: nameOf(id, nodes), answers }))
    .sort((a, b) => a.node.localeCompare(b.node, 'en', { numeric: true }))
  narrator.event('replicas', { key, replicas })
  const states = replicas.map(
    ({ node, answers }) => `${node} ${answers ? 'has a copy' : 'does not answer'}`
  )
  narrator.say(`"${key}" reports: ${states.join(', ')}.`)
}
