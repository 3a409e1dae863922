// The ordered (linearizable) object of `halley demo`: a ticket counter that hands out each number
// once, even after a node has died.
import type { GroupView } from 'halley'
import type { Child } from './child.ts'
import type { Narrator } from './narrator.ts'
import { request, waitFor } from './requests.ts'

const PATH = '/v1/ordered/tickets'
const CODE = 'export default { next: 1, onUpdate() { comet.answer(this.next++) } }'

/** A new Raft group starts serving with two members. With three it survives the loss of one. */
const MEMBERS = 3

export async function putTickets(node: Child, narrator: Narrator): Promise<void> {
  narrator.chapter(`Put the ordered object "tickets" through ${node.name}`)
  narrator.code(CODE)
  await request(node, { method: 'PUT', path: PATH, body: { code: CODE } })
  await waitFor(async () => {
    const { groups } = await request(node, { method: 'GET', path: '/v1/groups' })
    return (groups as GroupView[]).every(isComplete)
  })
}

function isComplete({ members, outgoing }: GroupView): boolean {
  return (
    outgoing === undefined && members.filter(({ state }) => state === 'current').length >= MEMBERS
  )
}

export async function drawTickets(through: readonly Child[], narrator: Narrator): Promise<void> {
  const put = { method: 'PUT', path: PATH, body: { value: null }, update: true } as const
  const replies = await Promise.all(through.map((node) => request(node, put)))
  const numbers = replies.map(({ value }) => value)
  narrator.event('tickets', { numbers })
  narrator.say(`One client at each node draws a number, all at once: ${numbers.join(', ')}.`)
}
