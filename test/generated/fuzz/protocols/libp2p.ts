// Fuzzes the protocols that a node speaks because it is a libp2p host: the handshake, identify,
// ping and the Kademlia overlay. It also sends Halley's messages that a peer has moved or offers to
// disconnect, and ends connections, so that the node dials again.
import { PING_PROTOCOL } from '@libp2p/ping'
import { multiaddr } from '@multiformats/multiaddr'
import {
  KAD_PROTOCOL,
  MOVED_PROTOCOL,
  PARTING_PROTOCOL
} from '../../../../packages/dht/network/src/protocol.ts'
import { endpointOf } from '../../../../packages/dht/network/src/reach/own-networks.ts'
import { bytes, fieldsOf, isRecord, odd, rarelyDamaged, textOf } from '../odd.ts'
import { addressOf, type Host } from '../peers.ts'
import type { Prepare, Turn } from '../session.ts'
import { varint, Wire } from '../wire.ts'

/** Chooses Noise. The node agrees with the same bytes. */
export const HANDSHAKE = Buffer.from('\x13/multistream/1.0.0\n\x07/noise\n')

const FIND_NODE = 4

export const libp2p: Prepare = async ({ place }, peers) => {
  /** The field numbers of a peer in Kademlia's messages: id, addresses. */
  const peerInfo = (turn: Turn, member: Host) => ({
    1: member.peerId.toMultihash().bytes,
    2: addressesOf(turn, member)
  })

  function addressesOf({ random }: Turn, member: Host): Uint8Array[] {
    const relay = addressOf(random.pick(peers.members))
    const others = [
      `${relay}/p2p-circuit`,
      `${relay}/p2p-circuit/p2p-circuit`,
      '/p2p-circuit',
      '/ip4/0.0.0.0/tcp/0',
      '/ip6/::1/udp/1',
      '/dns4/x.invalid/tcp/1'
    ]
    const all = [addressOf(member), ...others.filter(() => place.isSealed && random.chance(0.2))]
    return all.map((address) => multiaddr(address).bytes)
  }

  /**
   * These messages contain addresses, so they are mutated only in a network namespace (place.ts).
   */
  function send(turn: Turn, wire: Wire, message: object): void {
    const { random } = turn
    const sent = place.isSealed ? odd(random, message) : message
    wire.writePrefixed(
      place.isSealed ? rarelyDamaged(random, protobuf(turn, sent)) : protobuf(turn, sent),
      sent
    )
  }

  await peers.answer('libp2p', KAD_PROTOCOL, async (turn, wire) => {
    await wire.readPrefixed()
    turn.reached('lookup')
    send(turn, wire, { 1: FIND_NODE, 8: peers.members.map((member) => peerInfo(turn, member)) })
    await wire.ended()
  })

  return {
    marks: ['handshake', 'pong', 'overlay', 'lookup', 'parting'],
    turns: 10,
    async talk(turn, node, number) {
      const { random } = turn
      const host = await peers.borrow(turn)
      const open = (protocol: string) => peers.open(turn, node, protocol, host)
      if (number % 20 === 19) return host.hangUp(multiaddr(node.addresses[0]))
      await random.pick([
        async () => {
          const wire = Wire.to(turn, endpointOf(node.addresses[0] as string))
          wire.write(rarelyDamaged(random, HANDSHAKE))
          await wire.read(HANDSHAKE.length)
          wire.write(rarelyDamaged(random, Buffer.concat([Buffer.of(0, 32), bytes(random, 32)])))
          await wire.read(100)
          turn.reached('handshake')
          wire.write(
            Buffer.concat([Buffer.of(0, 168), bytes(random, random.pick([1, 168, 70_000]))])
          )
          await wire.ended()
        },
        async () => {
          const wire = await open(PING_PROTOCOL)
          wire.write(bytes(random, random.pick([1, 32, 32, 33, 100_000])))
          await wire.read(32)
          turn.reached('pong')
        },
        async () => {
          const wire = await open(KAD_PROTOCOL)
          const key = host.peerId.toMultihash().bytes
          const type = random.chance(0.5) ? FIND_NODE : random.below(7)
          send(turn, wire, {
            1: type,
            2: key,
            3: { 1: key, 2: 'value', 5: '2030-01-01' },
            9: [peerInfo(turn, host)]
          })
          await wire.readPrefixed()
          turn.reached('overlay')
        },
        async () => {
          const wire = await open('/ipfs/id/push/1.0.0')
          const observed = multiaddr(`/ip4/${place.hostOf(4)}/tcp/1`).bytes
          send(turn, wire, {
            2: addressesOf(turn, host),
            3: host.getProtocols(),
            4: place.isSealed ? observed : undefined,
            6: 'halley/9 forms/99'
          })
          await wire.ended()
        },
        async () => {
          const wire = await open(PARTING_PROTOCOL)
          wire.say(random.chance(0.5) ? {} : odd(random, { refusal: 'in use' }))
          await wire.hear()
          turn.reached('parting')
        },
        async () => (await open(MOVED_PROTOCOL)).write(bytes(random, 10))
      ])()
    }
  }
}

/** A message of Protocol Buffers, from an object whose names are the numbers of the fields. */
function protobuf(turn: Turn, message: unknown): Buffer {
  if (message instanceof Uint8Array) return Buffer.from(message)
  if (!isRecord(message)) return Buffer.from(textOf(message))
  const fields = turn.place.isSealed ? fieldsOf(turn.random, message) : Object.entries(message)
  const parts = fields.flatMap(([number, values]) =>
    [values ?? []].flat().flatMap((value) => {
      if (typeof value === 'number') return [varint(Number(number) * 8), varint(value)]
      const content = protobuf(turn, value)
      return [varint(Number(number) * 8 + 2), varint(content.length), content]
    })
  )
  return Buffer.concat(parts)
}
