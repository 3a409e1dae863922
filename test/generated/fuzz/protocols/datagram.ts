// Fuzzes lookups by datagram: sends damaged packets, and odd questions under a valid encryption.
import { peerIdFromString } from '@libp2p/peer-id'
import {
  KEY_BYTES,
  staticKeyOf,
  writeQuestion
} from '../../../../packages/dht/network/src/datagrams/noise.ts'
import {
  encodeQuestion,
  PACKET_BYTES,
  prologueOf,
  withHeader
} from '../../../../packages/dht/network/src/datagrams/packets.ts'
import { HANDSHAKE_PROTOCOL } from '../../../../packages/dht/network/src/protocol.ts'
import { endpointOf } from '../../../../packages/dht/network/src/reach/own-networks.ts'
import { bytes, damaged } from '../odd.ts'
import type { Prepare } from '../session.ts'
import { dialTo, streamOn, Udp, Wire } from '../wire.ts'

export const datagram: Prepare = ({ setup }, peers) => ({
  // A ring answers no datagrams.
  marks: setup.placement === 'xor' ? ['answer'] : [],
  turns: 1,
  async talk(turn, node) {
    const { random, place } = turn
    const connection = await dialTo(turn, node, await peers.stranger(turn))
    const greeting = await Wire.over(
      turn,
      await streamOn(turn, connection, HANDSHAKE_PROTOCOL)
    ).readFrame()
    const { id, name } = JSON.parse(String(greeting))
    const staticKey = staticKeyOf(peerIdFromString(node.id).publicKey!.raw)
    const terms = { prologue: prologueOf(id, name), psk: new Uint8Array(KEY_BYTES), staticKey }
    const udp = await Udp.open(place.hostOf(random.below(8)))
    turn.atEnd(() => udp.socket.close())
    for (let count = 0; count < 10; count++) {
      const question = {
        piece: random.pick([0, 0, 1, 5, 6, 255]),
        position: bytes(random, random.pick([0, 32, 1_000]))
      }
      const { message } = writeQuestion(terms, encodeQuestion(question))
      const valid = withHeader(terms, message)
      const odd = [
        damaged(random, valid),
        withHeader(terms, damaged(random, message)),
        bytes(random, PACKET_BYTES)
      ]
      for (const packet of [...odd, valid, valid])
        udp.send(turn, packet, endpointOf(node.addresses[0]!))
    }
    if (setup.placement !== 'xor') return
    await udp.next(turn, ({ length }) => length === PACKET_BYTES)
    turn.reached('answer')
  }
})
