// halley demo: starts a network on this machine, runs some objects in it, kills a node, and shows
// that they are still there. The node returns, and the network stays up for the user to try. The
// steps are in ../demo/story.ts.

import {
  type Command,
  integerArgument,
  type StopRequest,
  stopRequest,
  type Terminal
} from '@halley/cli-kit'
import { NODE_OPTIONS } from '@halley/model'
import type { Child } from '../demo/child.ts'
import { type Cluster, startCluster } from '../demo/cluster.ts'
import { type Narrator, narratorFor } from '../demo/narrator.ts'
import { request } from '../demo/requests.ts'
import { tellStory } from '../demo/story.ts'

interface DemoCommand {
  readonly nodes: number
  readonly placement: 'xor' | 'ring'
  readonly once?: boolean
  readonly json?: boolean
}

export function addDemo(program: Command, terminal: Terminal): void {
  program
    .command('demo')
    .description(
      'Run a demonstration on a local network. It shows how objects run, and how they survive the loss of a node.'
    )
    .option(
      '--nodes <count>',
      'number of nodes (4 to 20)',
      (text) => integerArgument(text, 4, 20),
      5
    )
    .option('--once', 'stop the network after the demonstration')
    .withFlags({ placement: NODE_OPTIONS.placement })
    .withJson()
    .examples('halley demo', 'halley demo --once')
    .action((options: DemoCommand) => demo(options, terminal))
}

async function demo(
  { nodes, placement, once = false, json = false }: DemoCommand,
  terminal: Terminal
): Promise<void> {
  const narrator = narratorFor(terminal, json)
  const stop = stopRequest()
  let cluster: Cluster | undefined
  try {
    narrator.chapter(`Start ${nodes} nodes on loopback, each in its own process`)
    cluster = await startCluster(nodes, placement, (child) => introduce(child, narrator))
    await Promise.race([show(cluster, once, narrator, stop), stop.requested])
  } finally {
    await cluster?.stop()
    stop.dispose()
  }
  narrator.event('stopped', {})
  narrator.chapter('All nodes are stopped, and their folder is removed.')
}

async function show(
  cluster: Cluster,
  once: boolean,
  narrator: Narrator,
  stop: StopRequest
): Promise<void> {
  await tellStory(cluster, narrator)
  if (once) return
  invite(await withGreeting(cluster.children), narrator)
  const gone = ({ name }: Child) => {
    if (stop.isRequested) return
    narrator.event('gone', { node: name })
    narrator.say(`${name} has ended; use the other nodes.`)
  }
  for (const child of cluster.children) void child.gone.then(() => gone(child))
  await stop.requested
}

function introduce({ name, id, http, pid }: Child, narrator: Narrator): void {
  narrator.event('started', { node: name, id, http, pid })
  narrator.rows([[name, http, `process ${pid}`, id]])
}

/**
 * Lists a node with a copy of the greeting first, so that the console it links to shows the object.
 */
async function withGreeting(nodes: readonly Child[]): Promise<readonly Child[]> {
  for (const node of nodes) {
    const body = await request(node, { method: 'GET', path: '/v1/keys?prefix=greeting' })
    if ((body.keys as unknown[]).length > 0)
      return [node, ...nodes.filter((other) => other !== node)]
  }
  return nodes
}

function invite(nodes: readonly Child[], narrator: Narrator): void {
  const [one, other] = nodes
  if (one === undefined || other === undefined) return
  const page = `${one.http}/console`
  const commands = [
    `npx halley get greeting --node ${one.http}`,
    `npx halley inspect greeting --node ${other.http}`,
    `npx halley set colour blue --node ${one.http}`,
    `npx halley get colour --node ${other.http}`,
    `npx halley put tickets --ordered --value null --update --node ${one.http}`,
    `npx halley health --node ${one.http}`
  ]
  const listed = nodes.map(({ name, http }) => ({ node: name, http }))
  narrator.event('ready', { console: page, nodes: listed, commands })
  narrator.chapter(`Look at it in a browser: ${page}`)
  narrator.say('The network stays up until you press Ctrl-C. Or try in another terminal:')
  for (const command of commands) narrator.say(command)
  narrator.say(
    'The put draws the next ticket: the object ignores the value, and answers with a number.'
  )
}
