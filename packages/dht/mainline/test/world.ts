// A Mainline in memory and in virtual time, with peers behind NATs. test/networks/nat/mainline.ts
// has libtorrent.
import { createHash } from 'node:crypto'
import { setImmediate as settled } from 'node:timers/promises'
import { createPrng, TokenBucket } from '@halley/basics'
import { compareDistance } from '@halley/membership'
import { compactOf, type Endpoint, showEndpoint } from '../src/addresses.ts'
import { type Encodable, encode } from '../src/bencode.ts'
import { Bootstrap } from '../src/client/bootstrap.ts'
import { Client } from '../src/client/client.ts'
import type { Clock } from '../src/client/clock.ts'
import { Pace } from '../src/client/pace.ts'
import { bytesOf, type Query, readMessage } from '../src/krpc.ts'
import { Rendezvous } from '../src/meetings/rendezvous.ts'
import { isIdOf, makeNodeId } from '../src/node-id.ts'
import { type Contact, hexOf } from '../src/table.ts'

export const [SECOND, MINUTE] = [1_000, 60_000]
export const sha1 = (text: string): Buffer => createHash('sha1').update(text).digest()
export const [HASH, KEY] = [sha1('topic'), Buffer.alloc(32, 1)]
export const idOf = (name: string): string => `12D3KooW${name}`.padEnd(52, 'x')

const NAT_MS = 30_000
const STORED_MS = 45 * MINUTE

export interface Node extends Contact {
  isDead: boolean
  /** When each peer was announced, by info-hash and address. */
  readonly stored: Map<string, Map<string, { peer: Endpoint; at: number }>>
}

export class World {
  now = 1_000
  latencyMs = 50
  loss = 0
  enforcesIds = false
  /** Changes all answers. */
  tamper = (answer: { ip?: Buffer; r: { token?: unknown } }): Encodable => answer as Encodable
  readonly nodes: Node[]
  /** All packets of peers. */
  readonly sent: { at: number; from: Endpoint; to: Endpoint; packet: Uint8Array; query?: Query }[] =
    []
  readonly #receivers = new Map<string, (packet: Uint8Array, from: Endpoint) => void>()
  readonly #timers = new Set<{ at: number; then: () => void }>()
  readonly #prng
  #ports = 5_000

  readonly clock: Clock = {
    now: () => this.now,
    wall: () => 1_900_000_000_000 + this.now,
    after: (ms, then) => {
      const timer = { at: this.now + Math.max(0, ms), then }
      this.#timers.add(timer)
      return () => void this.#timers.delete(timer)
    }
  }

  constructor(size = 40, seed = 'mainline') {
    this.#prng = createPrng(seed)
    this.nodes = Array.from({ length: size }, (_, at) =>
      this.addNode(
        `20.${at % 250}.${at >> 3}.1`,
        makeNodeId(`20.${at % 250}.${at >> 3}.1`, sha1(`${seed} ${at}`))
      )
    )
  }

  get timers(): number {
    return this.#timers.size
  }

  addNode(ip: string, id: Buffer, port = 6_881): Node {
    const node = { ip, port, id, isDead: false, stored: new Map() }
    this.#receivers.set(
      showEndpoint(node),
      (packet, from) => node.isDead || this.#answer(node, packet, from)
    )
    this.nodes?.push(node)
    return node
  }

  /** Lets time pass. Resolves to how much has. */
  async pass(ms: number, isOver: () => unknown = () => false): Promise<number> {
    const [begun, end] = [this.now, this.now + ms]
    for (await settled(); !isOver() && this.now < end; await settled()) {
      this.now = Math.min(end, ...this.#timers.values().map(({ at }) => at))
      for (const timer of [...this.#timers])
        if (timer.at <= this.now && this.#timers.delete(timer)) timer.then()
    }
    return this.now - begun
  }

  async until<T>(work: Promise<T>): Promise<T> {
    let isOver = false
    void Promise.allSettled([work]).then(() => (isOver = true))
    await this.pass(10 * MINUTE, () => isOver)
    return isOver ? work : Promise.reject(new Error('it hangs'))
  }

  transmit(packet: Uint8Array, from: Endpoint, to: Endpoint): void {
    if (!this.#prng.chance(this.loss))
      this.clock.after(this.latencyMs, () => this.#receivers.get(showEndpoint(to))?.(packet, from))
  }

  /** A socket behind a port-restricted NAT, or a symmetric one. Its `ip` may change. */
  socket(ip: string, receive: (packet: Uint8Array, from: Endpoint) => void, isSymmetric = false) {
    const ports = new Map<string, number>()
    const holes = new Map<string, number>()
    const socket = {
      ip,
      isOffline: false,
      send: (packet: Uint8Array, to: Endpoint): void => {
        if (socket.isOffline) return
        const from = {
          ip: socket.ip,
          port: ports.getOrInsertComputed(isSymmetric ? showEndpoint(to) : '', () => this.#ports++)
        }
        const hole = (other: Endpoint): string => `${showEndpoint(from)} ${showEndpoint(other)}`
        holes.set(hole(to), this.now)
        this.#receivers.set(showEndpoint(from), (answer, sender) => {
          const isOpen = this.now - (holes.get(hole(sender)) ?? -NAT_MS) < NAT_MS
          if (!isOpen || socket.isOffline || from.ip !== socket.ip) return
          holes.set(hole(sender), this.now)
          receive(answer, sender)
        })
        const message = readMessage(packet)
        this.sent.push({
          at: this.now,
          from,
          to,
          packet,
          ...(message?.kind === 'query' && { query: message })
        })
        this.transmit(packet, from, to)
      }
    }
    return socket
  }

  #shared() {
    const { clock } = this
    return {
      clock,
      bootstrap: new Bootstrap([showEndpoint(this.nodes[0]!)], clock),
      pace: new Pace(clock)
    }
  }

  client(ip = '30.0.0.1'): Client {
    const { send } = this.socket(ip, (packet, from) => client.receive(packet, from))
    const client = new Client({
      ...this.#shared(),
      family: 4,
      send,
      signal: new AbortController().signal
    })
    return client
  }

  peer(name: string, ip: string, { isSymmetric = false, key = KEY } = {}) {
    const socket = this.socket(ip, (packet, from) => rendezvous.receive(packet, from), isSymmetric)
    const leaving = new AbortController()
    const warnings: string[] = []
    const rendezvous: Rendezvous = new Rendezvous({
      ...this.#shared(),
      ...{
        self: idOf(name),
        accepts: true,
        infoHash: HASH,
        key,
        send: socket.send,
        signal: leaving.signal
      },
      knocks: new TokenBucket({ size: 100, gain: 20, everyMs: 1_000 }),
      onWarning: (error) => warnings.push(`${Object(error).code}: ${error.message}`),
      onPath() {},
      onState() {},
      onStream() {}
    })
    const running = rendezvous.run()
    const reaches = (other: string, at?: string): boolean =>
      rendezvous.paths.working.some(
        (path) => path.id === idOf(other) && path.ip === (at ?? path.ip)
      )
    return { rendezvous, socket, warnings, running, reaches, leave: () => leaving.abort() }
  }

  /** Lists an address at all nodes, for good. */
  forge(peer: Endpoint): void {
    for (const { stored } of this.nodes)
      stored
        .getOrInsert(hexOf(HASH), new Map())
        .set(showEndpoint(peer), { peer, at: Number.POSITIVE_INFINITY })
  }

  #answer(node: Node, packet: Uint8Array, from: Endpoint): void {
    const query = readMessage(packet)
    if (query?.kind !== 'query') return
    const reply = (body: object): void =>
      this.transmit(
        encode(this.tamper({ r: {}, ...body, ip: compactOf(from), t: query.transaction } as never)),
        node,
        from
      )
    if (this.enforcesIds && !isIdOf(query.id, from.ip))
      return reply({ e: [203, 'invalid node ID'], y: 'e' })
    const infoHash = bytesOf(query.args, 'info_hash', 20)!
    const stored = node.stored.getOrInsert(hexOf(infoHash), new Map())
    const token = sha1(`${node.ip} ${from.ip}`).subarray(0, 4)
    if (query.method === 'announce_peer') {
      if (!token.equals(query.args.get('token') as Buffer))
        return reply({ e: [203, 'invalid token'], y: 'e' })
      const peer = {
        ip: from.ip,
        port: query.args.get('implied_port') ? from.port : (query.args.get('port') as number)
      }
      stored.set(showEndpoint(peer), { peer, at: this.now })
      return reply({ r: { id: node.id }, y: 'r' })
    }
    // Like a routing table, a node knows those near itself better than those far away.
    const byDistance = (target: Uint8Array) =>
      this.nodes.toSorted((a, b) => compareDistance(target, a.id, b.id))
    const known = new Set(
      byDistance(node.id).filter(
        (_, rank) => rank < 16 || (rank + node.id[19]!) % (rank >> 3) === 0
      )
    )
    const near = byDistance(infoHash)
      .filter((one) => one !== node && known.has(one))
      .slice(0, 8)
    const nodes = Buffer.concat(near.flatMap((one) => [one.id, compactOf(one)]))
    const values = [...stored.values()]
      .filter(({ at }) => this.now - at < STORED_MS)
      .map(({ peer }) => compactOf(peer))
    const page =
      values.length <= 100 ? values : values.filter(() => this.#prng.chance(100 / values.length))
    reply({ r: { id: node.id, nodes, token, values: page }, y: 'r' })
  }
}
