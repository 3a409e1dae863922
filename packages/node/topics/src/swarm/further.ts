// Dials the further sockets of a swarm. A swarm has one socket to each peer by itself, and a
// program opens further ones with `swarm.open` (swarm.ts).
import type { Dialler } from './dialler.ts'
import type { Greeting } from './greeting.ts'
import { socketError } from './like-tcp.ts'
import type { Wire } from './wire.ts'

/** The most further sockets with one peer, whichever end has opened them. */
export const FURTHER_SOCKETS = 512

/** Why a node refuses a further socket, each with the end of the dialler's message. */
export const REFUSALS = {
  stranger: 'has no socket to this node, or refuses it',
  deaf: 'accepts no further sockets: it needs a listener for the event "socket"',
  full: `has ${FURTHER_SOCKETS} further sockets to this node already`
} as const

/**
 * Resolves to the channel of a further socket, and the peer's answer on it.
 * @throws Error ECONNREFUSED, ECONNRESET
 */
export async function dialFurther(
  dialler: Dialler,
  { id, multiaddrs }: { id: string; multiaddrs: Parameters<Dialler['connect']>[1] },
  count: number,
  dial: AbortController
): Promise<[Wire, Greeting]> {
  const wire = await dialler.connect(id, multiaddrs, dial)
  const answer = wire && (await dialler.greet(wire, { count, isFurther: true }, dial.signal))
  if (wire === undefined || answer === undefined)
    throw socketError('ECONNRESET', 'the peer does not answer')
  if (answer.refusal === undefined) return [wire, answer]
  wire.abort()
  const why = Object.entries(REFUSALS).find(([name]) => name === answer.refusal)?.[1]
  throw socketError('ECONNREFUSED', `the peer ${why ?? 'refuses the socket'}`)
}
