// The steps of `halley demo`. They show three active objects, that an object runs where it is
// stored and survives the loss of a node, and how always-writable and ordered objects differ.
import { fileURLToPath } from 'node:url'
import { objectPath, readText } from '@halley/cli-kit'
import type { Usage } from '@halley/model'
import { type Child, nameOf } from './child.ts'
import type { Cluster } from './cluster.ts'
import { awaitDeletion, putMessage } from './message.ts'
import { askMonitor, putMonitor } from './monitor.ts'
import type { Narrator } from './narrator.ts'
import { bringBack } from './recovery.ts'
import { create, get, inspect, lookUp, request, waitFor } from './requests.ts'
import { showSplit } from './split.ts'
import { drawTickets, putTickets } from './tickets.ts'
import { askTracker, showTracker } from './tracker.ts'

const KEY = 'greeting'

const GREETING = new URL('../../../../../examples/greeting/greeting.aso.js', import.meta.url)
const MESSAGE = new URL(
  '../../../../../examples/self-destruct/self-destruct.aso.js',
  import.meta.url
)
const TRACKER = new URL('../../../../../examples/tracker/tracker.aso.js', import.meta.url)

const sourceOf = (example: URL) => readText(fileURLToPath(example))

export async function tellStory(cluster: Cluster, narrator: Narrator): Promise<void> {
  const nodes = cluster.children
  const first = nodes[0] as Child
  await untilConnected(nodes)
  await putMessage(nodes, await sourceOf(MESSAGE), narrator)
  // The simulation runs during the message's countdown.
  const offers = await askTracker(await sourceOf(TRACKER))
  await awaitDeletion(nodes, narrator)
  showTracker(offers, narrator)
  const [coordinator = first.id] = await lookUp(first, KEY)
  const monitor = await putMonitor(first, coordinator, narrator)
  await askMonitor(first, monitor, nodes, narrator)
  await putGreeting(await sourceOf(GREETING), nodes, narrator)
  await getEverywhere(nodes, nodes, narrator, 'Get it through every node')
  narrator.say(
    'One replica coordinates and runs onGet. In `local` it counts the gets that it served itself.'
  )
  const victim = await showReplicas(nodes, narrator)
  await putTickets(first, narrator)
  await drawTickets(nodes, narrator)
  narrator.chapter(`Kill ${victim.name}, which coordinates "${KEY}", as "kill -9" does`)
  await victim.kill()
  narrator.event('killed', { node: victim.name, id: victim.id, pid: victim.pid })
  narrator.say(`Process ${victim.pid} ended at once, without a clean stop.`)
  const rest = nodes.filter((node) => node !== victim)
  await askMonitor(rest[0] as Child, monitor, nodes, narrator)
  await getEverywhere(rest, nodes, narrator, `Get "${KEY}" through the other nodes`)
  narrator.say(
    'Another replica coordinates now. The object is intact; the new replica counts its own gets.'
  )
  await writeMeanwhile(rest, nodes, narrator)
  narrator.chapter('Draw more tickets')
  await drawTickets(rest, narrator)
  await showSplit(narrator)
  await bringBack(victim, cluster, narrator)
}

const CONNECT_MS = 5_000

// Waits until every node finds every other one, which takes a moment after the start. The demo
// continues after five seconds in any case, because Halley also works while some nodes do not know
// each other yet.
async function untilConnected(nodes: readonly Child[]): Promise<void> {
  await waitFor(async () => {
    const found = await Promise.all(nodes.map((node) => lookUp(node, KEY)))
    return found.every(({ length }) => length >= nodes.length)
  }, CONNECT_MS)
}

async function putGreeting(
  code: string,
  nodes: readonly Child[],
  narrator: Narrator
): Promise<void> {
  const node = nodes[0] as Child
  narrator.chapter(`Put "${KEY}" through ${node.name}`)
  narrator.code(code)
  const { versions, usage, coordinator: id } = await create(node, KEY, code)
  const coordinator = nameOf(id, nodes)
  narrator.event('put', { node: node.name, key: KEY, versions, usage, coordinator })
  narrator.say(`Stored as version ${versions.join(', ')}; coordinated by ${coordinator}.`)
}

async function getEverywhere(
  through: readonly Child[],
  nodes: readonly Child[],
  narrator: Narrator,
  title: string
): Promise<void> {
  narrator.chapter(title)
  const rows: string[][] = []
  for (const node of through) {
    const body = await get(node, KEY)
    const { value, version, usage } = body as { value: unknown; version: string; usage: Usage }
    const coordinator = nameOf(String(body.coordinator), nodes)
    narrator.event('get', { node: node.name, key: KEY, value, version, usage, coordinator })
    rows.push([
      `through ${node.name}`,
      JSON.stringify(value),
      `run at ${coordinator}`,
      `${usage.instructions} instructions`
    ])
  }
  narrator.rows(rows)
}

async function writeMeanwhile(
  rest: readonly Child[],
  nodes: readonly Child[],
  narrator: Narrator
): Promise<void> {
  const [writer, reader] = [rest[0] as Child, rest.at(-1) as Child]
  const value = { text: 'written while a node is down' }
  narrator.chapter(`Put a plain value "note" through ${writer.name}, get it through ${reader.name}`)
  // `set` replaces what an earlier attempt has written.
  const path = objectPath('note', '?set=true')
  const { versions } = await request(writer, { method: 'PUT', path, body: { value } })
  narrator.event('put', { node: writer.name, key: 'note', versions })
  const body = await get(reader, 'note')
  const coordinator = nameOf(String(body.coordinator), nodes)
  narrator.event('get', { node: reader.name, key: 'note', value: body.value, coordinator })
  narrator.rows([[`through ${reader.name}`, JSON.stringify(body.value), `read at ${coordinator}`]])
  narrator.say('The value has no code, so a get answers it without running anything.')
}

/** @returns the replica that coordinates */
async function showReplicas(nodes: readonly Child[], narrator: Narrator): Promise<Child> {
  narrator.chapter('Show which nodes hold it')
  const { replicas, quorum, coordinator } = await inspect(nodes[0] as Child, KEY)
  narrator.event('inspect', { key: KEY, replicas, quorum, coordinator: nameOf(coordinator, nodes) })
  narrator.rows(
    replicas.map(({ node, role, versions = [] }) => [
      nameOf(node, nodes),
      role,
      versions.length === 0 ? 'nothing' : `version ${versions.join(', ')}`,
      node === coordinator ? 'coordinates' : ''
    ])
  )
  const { n, r, w } = quorum
  narrator.say(`${n} nodes keep a copy; a write waits for ${w} of them, a read for ${r}.`)
  return nodes.find(({ id }) => id === coordinator) ?? (nodes.at(-1) as Child)
}
