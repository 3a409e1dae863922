// Benchmarks a call that reads another instance, beside a client that makes both calls itself.
// Three processes of `halley start` with default flags are called through halley-dht/client.

import type { Client } from '../../../packages/interfaces/client/src/index.ts'
import { type Medians, median, showMedian, table } from '../figures.ts'
import { startNodes } from '../nodes.ts'
import { inTurns, latenciesOf } from '../requests.ts'

/**
 * Enough that the leaders of a project, of its organization and the client's node meet in every
 * combination.
 */
const INSTANCES = 100
/** V8 needs about a minute of this load to compile the calls' paths. */
const ROUNDS = { warmUp: 10, rounds: 9, calls: 300 }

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
    (await client.object<Org>('org', id).isMember('ann')) &&
    client.object<Project>('project', id).add()
}

type Way = keyof typeof WAYS

/** Medians in milliseconds, with one request in flight. */
export type ReadsResult = Medians<Way>

export async function bench(_input?: string, isShort = false): Promise<ReadsResult> {
  await using nodes = await startNodes(3, { classes: CLASSES })
  for (let at = 0; at < INSTANCES; at++) await nodes.client().object<Org>('org', `${at}`).add('ann')
  const { calls, ...turns } = isShort ? { rounds: 1, calls: INSTANCES } : ROUNDS
  return await inTurns(turns, WAYS, async (way) =>
    median(await latenciesOf((at) => way(nodes.client(at), `${at % INSTANCES}`), calls))
  )
}

export function show(ms: ReadsResult): string {
  const row = (name: string, way: Way) => [name, showMedian(ms, way)]
  return [
    `Three nodes with default flags hold ${INSTANCES} projects, each with an organization. A client asks the nodes in turn, with one request in flight, after a minute of warming up. Each row changes a project. The client is on the same machine, so saving it a round trip gains nothing here.`,
    table(
      ['', 'median, ms'],
      [
        row('a call that reads nothing', 'plain'),
        row('a call that reads whether the user is a member', 'reading'),
        row('two calls: the client asks that itself first', 'twice')
      ]
    )
  ].join('\n\n')
}
