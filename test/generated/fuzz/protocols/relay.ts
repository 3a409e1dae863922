// Fuzzes relaying, in all three roles: the node relays between two of the fuzzer's hosts, asks them
// to relay for it, and is handed connections.
import { RELAY_PROTOCOL, RELAYED_PROTOCOL } from '../../../../packages/dht/network/src/protocol.ts'
import { bytes, odd, rarelyDamaged } from '../odd.ts'
import type { Prepare, Turn } from '../session.ts'
import type { Wire } from '../wire.ts'
import { HANDSHAKE } from './libp2p.ts'

export const relay: Prepare = async ({ place, protocols }, peers) => {
  await peers.answer('relay', RELAY_PROTOCOL, async (turn, wire) => {
    const { to } = await wire.hear()
    turn.reached(to === undefined ? 'asks for a relay' : 'dials through a relay')
    await answer(turn, wire)
  })
  await peers.answer('relay', RELAYED_PROTOCOL, async (turn, wire) => {
    await wire.hear()
    turn.reached('hands over')
    await answer(turn, wire)
  })
  return {
    marks: [
      'accepted',
      'refusal',
      'hands over',
      'relayed bytes',
      ...(place.isSealed && protocols.includes('dial-back') ? ['asks for a relay'] : [])
    ],
    helper: 'dial-back',
    turns: 8,
    async talk(turn, node) {
      const { random } = turn
      const client = random.pick(peers.steady)
      const reservation = await peers.open(turn, node, RELAY_PROTOCOL, client)
      reservation.writePrefixed(Buffer.from('{}'))
      await reservation.hear()
      const other = random.chance(0.8)
        ? client.peerId.toString()
        : random.pick([node.id, `${random.pick(peers.members).peerId}`])
      const [protocol, message] = random.pick([
        [RELAY_PROTOCOL, {}],
        [RELAY_PROTOCOL, { to: other }],
        [RELAY_PROTOCOL, { to: other }],
        [RELAYED_PROTOCOL, { from: other }]
      ] as const)
      const wire = await peers.open(turn, node, protocol, await peers.borrow(turn))
      wire.say(random.chance(0.5) ? message : odd(random, message))
      const { refusal } = await wire.hear()
      turn.reached(refusal === undefined ? 'accepted' : 'refusal')
      wire.write(
        rarelyDamaged(
          random,
          Buffer.concat([HANDSHAKE, bytes(random, random.pick([32, 32, 300_000]))])
        )
      )
      await wire.read(1)
      turn.reached('to' in message ? 'relayed bytes' : 'handshake')
    }
  }
}

async function answer({ random }: Turn, wire: Wire): Promise<void> {
  wire.say(random.chance(0.7) ? {} : odd(random, { refusal: 'full' }))
  await wire.read(1)
  wire.write(bytes(random, random.pick([1, 100, 300_000])))
  if (random.chance(0.7)) await wire.ended()
}
