// The object with a timer in `halley demo`: the README's message, which deletes itself after it has
// been read.
import { unless } from '@halley/cli-kit'
import type { Child } from './child.ts'
import type { Narrator } from './narrator.ts'
import { create, get, inspect, waitFor } from './requests.ts'

const KEY = 'message'

/** Puts the message and reads it, which starts its countdown. */
export async function putMessage(
  nodes: readonly Child[],
  code: string,
  narrator: Narrator
): Promise<void> {
  narrator.chapter(`An object with a timer: put "${KEY}" through ${(nodes[0] as Child).name}`)
  narrator.code(code)
  await create(nodes[0] as Child, KEY, code)
  for (const node of nodes.slice(1, 3)) await read(node, narrator)
}

export async function awaitDeletion(nodes: readonly Child[], narrator: Narrator): Promise<void> {
  const node = nodes[3] as Child
  await waitFor(async () => {
    const inspected = await inspect(node, KEY).catch(unless('NOT_FOUND'))
    return !inspected?.versions.some(({ kind }) => kind === 'value')
  })
  narrator.say('Two seconds later, onTimer runs at one of the replicas, without any client.')
  await read(node, narrator)
}

async function read(node: Child, narrator: Narrator): Promise<void> {
  const got = await get(node, KEY).catch(unless('NOT_FOUND'))
  narrator.event('message', { node: node.name, found: got !== undefined, value: got?.value })
  narrator.say(
    `A get through ${node.name}: ${got === undefined ? 'not found' : JSON.stringify(got.value)}`
  )
}
