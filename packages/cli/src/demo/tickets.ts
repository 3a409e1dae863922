// The ordered (linearizable) object of `halley demo`: a ticket counter that hands out each number once, even after a node has died.
import { setTimeout } from 'node:timers/promises'
import { steadyMs } from '@halley/clock'
import type { GroupView } from 'halley'
import { ask } from '../ask.ts'
import type { Child } from './child.ts'
import type { Narrator } from './narrator.ts'

const PATH = '/v1/ordered/tickets'
const CODE = 'export default { next: 1, onUpdate() { comet.answer(this.next++) } }'

/** A new Raft group starts serving with two members. With three it survives the loss of one. */
const MEMBERS = 3
const MEMBERS_MS = 20_000
const POLL_MS = 100

export async function putTickets({ name, http }: Child, narrator: Narrator): Promise<void> {
  narrator.chapter(`Put the ordered object "tickets" through ${name}`)
  narrator.say(`  ${CODE}`)
  await ask({ node: http }, { method: 'PUT', path: PATH, body: { code: CODE } })
  for (const end = steadyMs() + MEMBERS_MS; steadyMs() < end; await setTimeout(POLL_MS)) {
    const { body } = await ask({ node: http }, { method: 'GET', path: '/v1/groups' })
    if ((body.groups as GroupView[]).every(isComplete)) return
  }
}

function isComplete({ members, outgoing }: GroupView): boolean {
  return outgoing === undefined && members.filter(({ state }) => state === 'current').length >= MEMBERS
}

export async function drawTickets(through: readonly Child[], narrator: Narrator): Promise<void> {
  const put = { method: 'PUT', path: PATH, body: { value: null } } as const
  const replies = await Promise.all(through.map(({ http }) => ask({ node: http }, put)))
  const numbers = replies.map(({ body }) => body.value)
  narrator.event('tickets', { numbers })
  narrator.say(`One client at each node draws a number, all at once: ${numbers.join(', ')}.`)
}
