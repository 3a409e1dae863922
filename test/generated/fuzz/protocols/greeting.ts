// Fuzzes the introduction and the greeting, by which two nodes decide whether they belong to one
// cluster, and the proofs of its secret.
import type { Connection } from '@libp2p/interface'
import { keyOf, prove } from '../../../../packages/dht/network/src/cluster/secret.ts'
import {
  HANDSHAKE_PROTOCOL,
  INTRODUCTION_PROTOCOL,
  KAD_PROTOCOL
} from '../../../../packages/dht/network/src/protocol.ts'
import { json, odd, rarelyDamaged } from '../odd.ts'
import type { Host } from '../peers.ts'
import type { Prepare, Turn } from '../session.ts'
import { SECRET } from '../target.ts'
import { dialTo, streamOn, Wire } from '../wire.ts'

const KEYS = [keyOf(SECRET)]
const CLUSTER = 'f'.repeat(16)

export const greeting: Prepare = ({ setup }, peers) => ({
  marks: ['introduction', 'greeting', 'admitted', ...(setup.isGuarded ? ['proof'] : [])],
  turns: 4,
  async talk(turn, node) {
    const { random } = turn
    const host = await peers.stranger(turn)
    const connection = await dialTo(turn, node, host)
    // A peer may greet again, and say something else.
    for (let count = random.pick([1, 1, 2, 4]); count > 0; count--) {
      const protocol = random.pick([HANDSHAKE_PROTOCOL, INTRODUCTION_PROTOCOL])
      const wire = Wire.over(turn, await streamOn(turn, connection, protocol))
      if (protocol === INTRODUCTION_PROTOCOL) await introduce(turn, wire)
      await meet(turn, wire, { host, connection, side: 0, isOdd: random.chance(0.7) })
    }
    // The node answers Kademlia's ping only if it has admitted the peer.
    const ping = Wire.over(turn, await streamOn(turn, connection, KAD_PROTOCOL))
    ping.write(Buffer.of(2, 8, 5))
    await ping.read(3)
    turn.reached('admitted')
  }
})

/**
 * Answers the node's introduction with the same, or with a mutation of it. Addresses are mutated
 * only in a network namespace.
 */
async function introduce(turn: Turn, wire: Wire): Promise<void> {
  const { random, place } = turn
  const { addresses, observed, ...rest } = JSON.parse(String(await wire.readFrame()))
  turn.reached('introduction')
  if (place.isSealed && random.chance(0.7))
    return wire.writeFrame(
      rarelyDamaged(
        random,
        Buffer.from(json(random, odd(random, { ...rest, addresses, observed })))
      )
    )
  const agent = random.pick([rest.agent, rest.agent, '', 'halley/9 forms/99', null])
  wire.writeFrame(Buffer.from(JSON.stringify({ ...rest, agent, addresses: [], observed })))
}

interface Part {
  readonly host: Host
  readonly connection: Connection
  /** 0 if the fuzzer's host has opened the stream, and 1 if the node has. */
  readonly side: 0 | 1
  readonly isOdd: boolean
}

/** Answers the node's greeting with the same terms, or with a mutation of them. */
export async function meet(
  turn: Turn,
  wire: Wire,
  { host, connection, side, isOdd }: Part
): Promise<void> {
  const { random } = turn
  const say = (message: unknown): string => {
    const text = isOdd
      ? rarelyDamaged(random, Buffer.from(json(random, odd(random, message))))
      : Buffer.from(JSON.stringify(message))
    wire.writeFrame(text)
    return String(text)
  }
  const heard = String(await wire.readFrame())
  turn.reached('greeting')
  const its = JSON.parse(heard)
  const id = its.id ?? CLUSTER
  const extras = [
    {},
    { name: 'other' },
    { id: undefined, founder: '1', isFree: true },
    { id: 'new', former: [id] }
  ]
  const said = say({ ...its, id, isFree: false, ...(isOdd ? random.pick(extras) : {}) })
  if (its.secret !== undefined) {
    const inOrder = (own: string, other: string): [string, string] =>
      side === 0 ? [own, other] : [other, own]
    const ids = inOrder(host.peerId.toString(), connection.remotePeer.toString())
    say(prove(KEYS, { ids, greetings: inOrder(said, heard) }, side))
    if (String(await wire.readFrame()) !== '[]') turn.reached('proof')
  }
  // A reset could overtake the last message.
  await wire.ended()
}
