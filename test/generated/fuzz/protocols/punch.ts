// Fuzzes hole punching: the UDP packets by which a node learns its public address and knocks at a
// peer, the offers that two peers exchange over a stream, and the packets of the resulting UDX
// stream.
import { multiaddr } from '@multiformats/multiaddr'
import { PUNCH_PROTOCOL, RELAYED_PROTOCOL } from '../../../../packages/dht/network/src/protocol.ts'
import { endpointOf } from '../../../../packages/dht/network/src/reach/own-networks.ts'
import { StreamConnection } from '../../../../packages/dht/network/src/reach/stream-connection.ts'
import { bytes, damaged, odd, oddText, textOf } from '../odd.ts'
import { addressOf } from '../peers.ts'
import type { Prepare, Turn } from '../session.ts'
import type { Target } from '../target.ts'
import { type Endpoint, gone, HANDSHAKE_BEATS, streamOn, Udp, Wire } from '../wire.ts'

const PACKET_BYTES = 96

export const punch: Prepare = async (session, peers) => {
  const { place } = session
  // The node asks its peers at which address they see it, at the UDP port with the number of their
  // TCP port.
  for (const member of peers.members) {
    const { host, port } = endpointOf(addressOf(member))
    const udp = await Udp.open(host, port)
    udp.socket.on('message', (packet, from) =>
      session.answer('punch', async (turn) => {
        const [verb, token] = String(packet).split(' ')
        if (verb !== 'see') return
        turn.reached('see')
        udp.send(turn, oddPacket(turn, ['seen', token, from.address, from.port]), {
          host: from.address,
          port: from.port
        })
      })
    )
  }

  /** Connects a stranger with the node through a member. */
  async function relayedTo(turn: Turn, node: Target) {
    const stranger = await peers.stranger(turn)
    const relay = await peers.borrow(turn)
    const stream = await peers.stream(turn, node, RELAYED_PROTOCOL, relay)
    const wire = Wire.over(turn, stream)
    wire.writePrefixed(Buffer.from(JSON.stringify({ from: stranger.peerId.toString() })))
    await wire.hear()
    wire.release()
    const address = multiaddr(`${addressOf(relay)}/p2p-circuit/p2p/${node.id}`)
    const connection = await stranger.services.upgrader
      .upgradeOutbound(new StreamConnection(stream, address, 'outbound'), {
        signal: turn.after(HANDSHAKE_BEATS)
      })
      .catch(gone)
    return peers.greet(stranger, connection)
  }

  return {
    marks: ['seen', 'offer', 'knock', 'found'],
    turns: 2,
    async talk(turn, node, number) {
      const at = endpointOf(node.addresses[0] as string)
      const udp = await socketFor(turn)
      for (const verb of ['see', 'see', 'seen', 'knock', 'heard'])
        udp.send(turn, oddPacket(turn, [verb, 'abcdef', place.host, at.port]), at)
      await udp.next(turn, (packet) => String(packet).startsWith('seen '))
      turn.reached('seen')
      if (number % 2 === 1)
        return converse(
          turn,
          await peers.open(turn, node, PUNCH_PROTOCOL, await peers.borrow(turn))
        )
      const relayed = await relayedTo(turn, node)
      await converse(turn, Wire.over(turn, await streamOn(turn, relayed, PUNCH_PROTOCOL)))
    }
  }
}

async function converse(turn: Turn, wire: Wire): Promise<void> {
  const { random } = turn
  const udp = await socketFor(turn)
  const token = bytes(random, 8).toString('hex')
  const others = [
    { host: oddText(random), port: 1 },
    { host: '::1', port: 9 }
  ].filter(() => random.chance(0.2))
  const own = { token, id: 7, at: [udp.at, ...others] }
  wire.say(random.chance(0.4) ? own : odd(random, own))
  const offer = JSON.parse(String(await wire.readPrefixed(HANDSHAKE_BEATS)))
  turn.reached('offer')
  for (const speaks of [true, false, true])
    if (speaks) wire.say(random.chance(0.95) ? {} : odd(random, {}))
    else await wire.hear()
  const [, from] = await udp.next(turn, (packet) => String(packet).startsWith('knock '))
  turn.reached('knock')
  udp.send(turn, oddPacket(turn, ['knock', token]), from)
  udp.send(turn, packetOf(['heard', offer.token]), from)
  if ((await wire.hear()).isFound === true) turn.reached('found')
  wire.say(odd(random, { isFound: true }))
  await turn.pause()
  sendUdx(turn, udp, from, offer.id)
  await turn.pause()
}

/**
 * Packets for the stream that the node has opened: a header of UDX with its id, and odd flags,
 * offsets and numbers.
 */
function sendUdx(turn: Turn, udp: Udp, to: Endpoint, id: number): void {
  const { random } = turn
  for (let sequence = 0; sequence < 10; sequence++) {
    const header = Buffer.alloc(20)
    header.set([
      0xff,
      1,
      random.pick([1, 1, 1, random.below(64)]),
      random.pick([0, 0, random.below(256)])
    ])
    header.writeUInt32LE(id, 4)
    for (const [at, usual] of [
      [8, 65_536],
      [12, sequence],
      [16, 0]
    ] as const)
      header.writeUInt32LE(
        random.chance(0.8) ? usual : random.pick([0, 1, 2 ** 31, 2 ** 32 - 1]),
        at
      )
    udp.send(turn, Buffer.concat([header, bytes(random, random.pick([0, 8, 100, 1_400]))]), to)
  }
}

async function socketFor(turn: Turn): Promise<Udp> {
  const udp = await Udp.open(turn.place.hostOf(turn.random.below(8)))
  turn.atEnd(() => udp.socket.close())
  return udp
}

function packetOf(words: readonly unknown[]): Buffer {
  return Buffer.from(words.map(textOf).join(' ').padEnd(PACKET_BYTES), 'latin1').subarray(
    0,
    PACKET_BYTES
  )
}

function oddPacket({ random }: Turn, [verb, ...rest]: readonly unknown[]): Buffer {
  const packet = packetOf([verb, ...[odd(random, rest)].flat()])
  return random.chance(0.1) ? damaged(random, packet) : packet
}
