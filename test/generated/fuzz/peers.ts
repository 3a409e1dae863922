// The libp2p hosts of the fuzzer. A few are members of the node's cluster for the whole run, and
// listen on the same ports throughout. Strangers have a new identity each, and last for one turn.
import { noise } from '@chainsafe/libp2p-noise'
import type { Prng } from '@halley/basics'
import { formatPeerVersion, OWN_LEVEL } from '@halley/membership'
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import { identify } from '@libp2p/identify'
import type { Connection, Libp2p, PrivateKey, Stream, Upgrader } from '@libp2p/interface'
import { ping } from '@libp2p/ping'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { createLibp2p } from 'libp2p'
import {
  HALLEY_PROTOCOL,
  HANDSHAKE_PROTOCOL,
  LARGE_PROTOCOL
} from '../../../packages/dht/network/src/protocol.ts'
import { bytes } from './odd.ts'
import { meet } from './protocols/greeting.ts'
import type { Session, Turn } from './session.ts'
import type { Target } from './target.ts'
import { dialTo, streamOn, Wire } from './wire.ts'

export type Host = Libp2p<{ upgrader: Upgrader }>

type Answer = (turn: Turn, wire: Wire, host: Host, connection: Connection) => Promise<void>

const MEMBERS = 8
const STEADY = 2

export class Peers {
  readonly members: Host[] = []
  readonly #session: Session
  readonly #answers = new Map<string, { readonly name: string; readonly answer: Answer }>()
  readonly #dials = new Map<Host, Promise<Connection>>()
  readonly #free: Host[] = []
  readonly #borrowers: ((member: Host) => void)[] = []
  #isAway = false

  private constructor(session: Session) {
    this.#session = session
  }

  static async create(session: Session): Promise<Peers> {
    const peers = new Peers(session)
    for (let number = 0; number < MEMBERS; number++) {
      const key = await keyFrom(session.random(`member ${number}`))
      peers.members.push(await peers.#host(key, session.place.hostOf(number), true))
    }
    peers.#free.push(...peers.members.slice(STEADY))
    await peers.answer('greeting', HANDSHAKE_PROTOCOL, (turn, wire, host, connection) =>
      meet(turn, wire, {
        host,
        connection,
        side: 1,
        isOdd: turn.round > 0 && turn.random.chance(0.2)
      })
    )

    return peers
  }

  /**
   * The members that `borrow` never hands out. Their connections stay open, so the node uses them
   * as homes of keys.
   */
  get steady(): readonly Host[] {
    return this.members.slice(0, STEADY)
  }

  /**
   * A member for this turn alone. The node may answer an odd message by closing the connection,
   * which would end other turns too.
   */
  async borrow(turn: Turn): Promise<Host> {
    const member =
      this.#free.shift() ?? (await new Promise<Host>((resolve) => this.#borrowers.push(resolve)))
    turn.atEnd(() => {
      const next = this.#borrowers.shift()
      if (next === undefined) this.#free.push(member)
      else next(member)
    })
    return member
  }

  /**
   * Lets all hosts answer the streams that the node opens with a protocol.
   * @param name of the protocol in the report
   */
  async answer(name: string, protocol: string, answer: Answer): Promise<void> {
    this.#answers.set(protocol, { name, answer })
    for (const host of this.members) await this.#handle(host, protocol)
  }

  /** A host that does not listen. */
  async stranger(turn: Turn, key?: PrivateKey): Promise<Host> {
    const host = await this.#host(
      key ?? (await keyFrom(turn.random)),
      turn.place.hostOf(turn.random.below(200)),
      false
    )
    turn.atEnd(() => void host.stop())
    for (const protocol of this.#answers.keys()) await this.#handle(host, protocol)
    return host
  }

  /** Opens a stream to the node. If the host has no connection, it dials and greets first. */
  async open(turn: Turn, node: Target, protocol: string, host: Host): Promise<Wire> {
    return Wire.over(turn, await this.stream(turn, node, protocol, host))
  }

  async stream(turn: Turn, node: Target, protocol: string, host: Host): Promise<Stream> {
    const attempt = async () => streamOn(turn, await this.#connection(turn, node, host), protocol)
    // The node may have closed the connection because of the previous turn.
    return attempt().catch(attempt)
  }

  async #connection(turn: Turn, node: Target, host: Host): Promise<Connection> {
    const open = host
      .getConnections()
      .find(
        ({ direct, status, remotePeer }) =>
          direct && status === 'open' && remotePeer.toString() === node.id
      )
    const dialling = this.#dials.get(host) ?? open
    if (dialling !== undefined) return dialling
    const dial = dialTo(turn, node, host).then((connection) => this.greet(host, connection))
    this.#dials.set(host, dial)
    return dial.finally(() => this.#dials.delete(host))
  }

  /** Exchanges a valid greeting with the node. */
  async greet(host: Host, connection: Connection): Promise<Connection> {
    await this.#session.turn('greeting', 'by the rules', async (turn) => {
      const wire = Wire.over(turn, await streamOn(turn, connection, HANDSHAKE_PROTOCOL))
      await meet(turn, wire, { host, connection, side: 0, isOdd: false })
    })
    return connection
  }

  /**
   * Keeps the members disconnected while `check` runs. They are homes of some keys, so a put may
   * fail while they answer nonsense.
   */
  async whileAway(check: () => Promise<void>): Promise<void> {
    this.#isAway = true
    for (const host of this.members)
      for (const connection of host.getConnections()) connection.abort(new Error('away'))
    await check()
    this.#isAway = false
  }

  async #handle(host: Host, protocol: string): Promise<void> {
    // Only steady members store objects. With more homes, few requests of clients would ever be
    // served by the node itself.
    const isStoring = protocol === HALLEY_PROTOCOL || protocol === LARGE_PROTOCOL
    if (isStoring && this.members.indexOf(host) >= STEADY) return
    const { name, answer } = this.#answers.get(protocol)!
    await host.handle(
      protocol,
      (stream, connection) =>
        this.#session.answer(name, (turn) =>
          answer(turn, Wire.over(turn, stream), host, connection)
        ),
      { force: true }
    )
  }

  #host(privateKey: PrivateKey, localAddress: string, listens: boolean): Promise<Host> {
    // The types of libp2p lack this option of `net.connect`.
    const dialOpts = { localAddress, noDelay: true }
    return createLibp2p({
      privateKey,
      addresses: { listen: listens ? [`/ip4/${localAddress}/tcp/0`] : [] },
      transports: [tcp({ dialOpts })],
      connectionEncrypters: [noise()],
      streamMuxers: [yamux()],
      connectionGater: {
        denyInboundConnection: () => this.#isAway,
        denyInboundUpgradedConnection: () => this.#isAway
      },
      connectionManager: { inboundConnectionThreshold: 1_000 },
      connectionMonitor: { enabled: false },
      nodeInfo: { userAgent: formatPeerVersion({ version: '0.0.0', forms: OWN_LEVEL }) },
      services: {
        identify: identify({ runOnConnectionOpen: false }),
        ping: ping(),
        upgrader: ({ upgrader }: { readonly upgrader: Upgrader }) => upgrader
      }
    })
  }
}

export function keyFrom(random: Prng): Promise<PrivateKey> {
  return generateKeyPairFromSeed('Ed25519', bytes(random, 32))
}

/** The address on which a member listens, with its id. */
export function addressOf(member: Host): string {
  return String(member.getMultiaddrs()[0])
}
