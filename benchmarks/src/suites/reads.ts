// Benchmarks a call that reads another instance, beside a client that makes both calls itself. Three processes of `halley start` with
// default flags are called through halley-dht/client.
import { type Client, createClient } from '../../../packages/interfaces/client/src/index.ts'
import { Processes } from '../../../test/force/processes.ts'
import { classCode } from '../../../test/support/class-code.ts'
import { eventually } from '../../../test/support/wait.ts'
import { count, figure, median, table } from '../figures.ts'

/** Enough that the leaders of a project, of its organization and the client's node meet in every combination. */
const INSTANCES = 100
/** The ways take turns, so that a disturbance hits them alike. V8 needs about a minute of this load to compile their paths. */
const ROUNDS = { warming: 10, measured: 9, calls: 600 }

const CLASSES = {
  org: `export default class Org {
    members: string[] = []
    add(user: string) { this.members.push(user) }
    isMember(user: string) { return this.members.includes(user) }
  }`,
  project: `import { comet, Refusal } from 'halley-dht/object'
  export default class Project {
    tasks = 0
    add() { return ++this.tasks }
    async addAs(org: string, user: string) {
      if (!(await comet.object('org', org).isMember(user))) throw new Refusal('FORBIDDEN')
      return ++this.tasks
    }
  }`
}

interface Org {
  add(user: string): void
  isMember(user: string): boolean
}

interface Project {
  add(): number
  addAs(org: string, user: string): number
}

const WAYS = {
  plain: (client: Client, id: string) => client.object<Project>('project', id).add(),
  reading: (client: Client, id: string) => client.object<Project>('project', id).addAs(id, 'ann'),
  twice: async (client: Client, id: string) =>
    (await client.object<Org>('org', id).isMember('ann')) && client.object<Project>('project', id).add()
}

type Way = keyof typeof WAYS

/** Medians in milliseconds, with one request in flight. */
export type ReadsResult = Readonly<Record<Way, number>>

export async function bench(_input?: string, isShort = false): Promise<ReadsResult> {
  const processes = await Processes.create()
  const clients: Client[] = []
  try {
    const first = await processes.start('a', [], [])
    const others = await Promise.all(['b', 'c'].map((name) => processes.start(name, first.addresses, [])))
    clients.push(...[first, ...others].map(({ http }) => createClient({ nodes: [http] })))
    for (const [name, text] of Object.entries(CLASSES)) await deploy(first.http, name, text)
    for (let at = 0; at < INSTANCES; at++) await clients[0]?.object<Org>('org', `${at}`).add('ann')

    const samples: Record<Way, number[]> = { plain: [], reading: [], twice: [] }
    const { warming, measured, calls } = isShort ? { warming: 1, measured: 1, calls: INSTANCES } : ROUNDS
    for (let round = 0; round < warming + measured; round++)
      for (const way of Object.keys(WAYS) as Way[]) samples[way].push(await medianMs(clients, way, calls))
    const of = (way: Way): number => figure(median(samples[way].slice(warming)))
    return { plain: of('plain'), reading: of('reading'), twice: of('twice') }
  } finally {
    for (const client of clients) client.close()
    await processes.close()
  }
}

async function deploy(http: string, name: string, text: string): Promise<void> {
  const [headers, body] = [{ 'content-type': 'text/javascript' }, await classCode(text)]
  await eventually(async () => {
    const answer = await fetch(`${http}/v1/classes/${name}`, { method: 'PUT', headers, body })
    if (!answer.ok) throw new Error(await answer.text())
    return true
  })
}

/** Of calls that follow each other, to the nodes in turn. */
async function medianMs(clients: readonly Client[], way: Way, calls: number): Promise<number> {
  const samples: number[] = []
  for (let at = 0; at < calls; at++) {
    const begun = performance.now()
    await WAYS[way](clients[at % clients.length] as Client, `${at % INSTANCES}`)
    samples.push(performance.now() - begun)
  }
  return median(samples)
}

export function show(ms: ReadsResult): string {
  const row = (name: string, way: Way) => [name, `${count(ms[way])} ms`, figure(ms[way] / ms.twice)]
  return [
    `Three nodes with default flags hold ${INSTANCES} projects, each with an organization. A client asks the nodes in turn, with one request in flight, after a minute of warming up. Each row changes a project.`,
    table(
      ['', 'median', 'as a share of two calls'],
      [
        row('a call that reads nothing', 'plain'),
        row('a call that reads whether the user is a member', 'reading'),
        row('two calls: the client asks that itself first', 'twice')
      ]
    )
  ].join('\n\n')
}
