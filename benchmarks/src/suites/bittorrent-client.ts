// A load generator that simulates BitTorrent clients: it keeps many requests in flight to a
// gateway, from a few sockets. Packets are built by hand, so that it uses little of the CPU that it
// shares with the gateway.
import { randomBytes, randomInt } from 'node:crypto'
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'

/** A kind of request. Each request has a 32-bit transaction id, which the response echoes. */
export interface RequestKind {
  /** The gateway's port. */
  readonly port: number
  /** The packet to send from the socket with this number. */
  ask(transaction: number, socket: number): Buffer
  /**
   * The transaction that a packet answers, and its fault if it has one. Undefined if the packet is
   * not an answer.
   */
  read(packet: Buffer): { readonly transaction: number; readonly fault?: string } | undefined
  /** Answers a query that the gateway sends to the client. */
  reply?(packet: Buffer): Buffer | undefined
}

export interface Answered {
  readonly seconds: number
  /** Milliseconds of each good answer. */
  readonly latencies: readonly number[]
  readonly faults: Readonly<Record<string, number>>
  /** Not answered within `LOST_MS`. */
  readonly lost: number
}

const HOST = '127.0.0.1'
const SOCKETS = 32
/**
 * After this time, a packet counts as lost. Clients of UDP trackers wait for 15 seconds, but a
 * gateway will have dropped a request this old.
 */
const LOST_MS = 4_000
const POLL_MS = 250
/**
 * Transaction numbers of `askAll` begin here. Those of `flood` are lower, so that neither mistakes
 * the other's late responses for its own.
 */
const FIRST_OF_ALL = 0xffff_0000

export class Client {
  readonly #sockets: readonly Socket[]
  #received: (packet: Buffer, from: number, socket: number) => void = () => {}

  static async open(): Promise<Client> {
    const sockets = Array.from({ length: SOCKETS }, () =>
      // Without its own lookup, each packet would wait for the resolver of the system.
      createSocket({
        type: 'udp4',
        recvBufferSize: 1 << 22,
        lookup: (at, _, done) => done(null, at, 4)
      })
    )
    // With that lookup, a socket may be listening before `bind` returns.
    const listening = sockets.map((socket) => once(socket, 'listening'))
    for (const socket of sockets) socket.bind(0, HOST)
    await Promise.all(listening)
    return new Client(sockets)
  }

  private constructor(sockets: readonly Socket[]) {
    this.#sockets = sockets
    for (const [at, socket] of sockets.entries())
      socket.on('message', (packet, { port }) => this.#received(packet, port, at))
  }

  [Symbol.dispose](): void {
    for (const socket of this.#sockets) socket.close()
  }

  /**
   * Asks once from each socket, and again until it is answered. Resolves to the answers in the
   * order of the sockets.
   */
  async askAll(kind: RequestKind): Promise<Buffer[]> {
    const answers = new Map<number, Buffer>()
    this.#received = (packet, from) => {
      const answer = from === kind.port ? kind.read(packet) : undefined
      if (answer !== undefined && answer.fault === undefined && answer.transaction >= FIRST_OF_ALL)
        answers.set(answer.transaction - FIRST_OF_ALL, Buffer.from(packet))
    }
    for (const begun = performance.now(); answers.size < SOCKETS; await pause(POLL_MS)) {
      if (performance.now() - begun > 5 * LOST_MS) throw new Error('the gateway does not answer')
      for (const [at, socket] of this.#sockets.entries())
        if (!answers.has(at))
          socket.send(Buffer.from(kind.ask(FIRST_OF_ALL + at, at)), kind.port, HOST)
    }
    return this.#sockets.map((_, at) => answers.get(at) as Buffer)
  }

  /**
   * Sends requests one after the other, each after a pause.
   * @returns the share that was refused or lost
   */
  async askInTurn(kind: RequestKind, count: number, pauseMs: number): Promise<number> {
    const socket = this.#sockets[0] as Socket
    let failed = 0
    for (let transaction = 0; transaction < count; transaction++) {
      if (pauseMs > 0) await pause(pauseMs)
      const answered = Promise.withResolvers<string | undefined>()
      this.#received = (packet, from, at) => {
        const answer = kind.read(packet)
        const reply = kind.reply?.(packet)
        if (reply !== undefined) this.#sockets[at]!.send(reply, from, HOST)
        if (answer?.transaction === transaction) answered.resolve(answer.fault)
      }
      socket.send(kind.ask(transaction, 0), kind.port, HOST)
      const timer = setTimeout(answered.resolve, LOST_MS, 'no answer')
      const fault = await answered.promise.finally(() => clearTimeout(timer))
      if (fault !== undefined) failed++
    }
    return failed / count
  }

  /**
   * Keeps a fixed number of requests in flight for a while.
   * @param drains also waits for the last answers, whose CPU time is then counted
   */
  async flood(
    kind: RequestKind,
    inFlight: number,
    seconds: number,
    drains = false
  ): Promise<Answered> {
    const latencies: number[] = []
    const faults: Record<string, number> = {}
    let lost = 0
    let isOver = false
    // A transaction id is a slot and that slot's sequence number, 16 bits each, so that a late
    // response is not mistaken for the next one.
    const askedAt = new Float64Array(inFlight)
    const sequences = new Uint16Array(inFlight).fill(randomInt(65_536))
    const ask = (slot: number): void => {
      const socket = slot % SOCKETS
      sequences[slot]!++
      askedAt[slot] = isOver ? 0 : performance.now()
      if (isOver) return
      // A copy, because the kernel reads the packet later.
      const packet = Buffer.from(kind.ask(slot * 65_536 + sequences[slot]!, socket))
      this.#sockets[socket]!.send(packet, kind.port, HOST)
    }
    this.#received = (packet, from, socket) => {
      if (from !== kind.port) return
      const answer = kind.read(packet)
      if (answer === undefined) {
        const reply = kind.reply?.(packet)
        if (reply !== undefined) this.#sockets[socket]!.send(reply, from, HOST)
        return
      }
      const slot = Math.floor(answer.transaction / 65_536)
      if (sequences[slot] !== answer.transaction % 65_536) return
      if (answer.fault === undefined) latencies.push(performance.now() - askedAt[slot]!)
      else faults[answer.fault] = (faults[answer.fault] ?? 0) + 1
      ask(slot)
    }
    const begun = performance.now()
    const looking = setInterval(() => {
      const before = performance.now() - LOST_MS
      for (let slot = 0; slot < inFlight; slot++) {
        if (askedAt[slot] === 0 || askedAt[slot]! > before) continue
        lost++
        ask(slot)
      }
    }, POLL_MS)
    // Start gradually, because no socket buffer holds all requests at once.
    for (let slot = 0; slot < inFlight; slot++) {
      ask(slot)
      if (slot % 16 === 15) await pause(1)
    }
    await pause(Math.max(0, 1_000 * seconds - (performance.now() - begun)))
    isOver = true
    while (drains && askedAt.some((at) => at > 0)) await pause(10)
    clearInterval(looking)
    this.#received = () => {}
    return { seconds: (performance.now() - begun) / 1_000, latencies, faults, lost }
  }
}

export interface Swarms {
  readonly hashes: readonly Buffer[]
  /** Peers per swarm: one address with this many ports. */
  readonly peers: number
}

const CONNECT = 0
const ANNOUNCE = 1
/** Share of the peers that have the whole file. */
const SEEDS = 0.2

/**
 * Asks a UDP tracker (BEP 15) for a connection id: 8 bytes, which begin at byte 8 of the answer.
 */
export function connections(port: number): RequestKind {
  return {
    port,
    ask: (transaction) => {
      const packet = Buffer.alloc(16)
      packet.write('0000041727101980', 'hex')
      packet.writeUInt32BE(CONNECT, 8)
      packet.writeUInt32BE(transaction, 12)
      return packet
    },
    read: trackerAnswer(CONNECT)
  }
}

/**
 * Announces all peers of all swarms in turn to a UDP tracker (BEP 15).
 * @param ids connection ids, one for each socket
 * @param wanted how many peers the answer should have
 */
export function announcements(
  port: number,
  ids: readonly Buffer[],
  { hashes, peers }: Swarms,
  wanted: number
): RequestKind {
  const packet = Buffer.alloc(98)
  packet.writeUInt32BE(ANNOUNCE, 8)
  packet.write('-HY0001-benchmark...', 36)
  packet.writeInt32BE(wanted, 92)
  let asked = 0
  return {
    port,
    ask: (transaction, socket) => {
      // The stride is a prime, so every peer comes once in a pass, and not in the order in which
      // memory was allocated.
      const number = (asked++ * 104_729) % (hashes.length * peers)
      const peer = number % peers
      packet.set(ids[socket] as Buffer)
      packet.writeUInt32BE(transaction, 12)
      packet.set(hashes[Math.floor(number / peers)] as Buffer, 16)
      packet.writeBigUInt64BE(peer < SEEDS * peers ? 0n : 1n, 64)
      packet.writeUInt16BE(1 + peer, 96)
      return packet
    },
    read: trackerAnswer(ANNOUNCE)
  }
}

function trackerAnswer(action: number): RequestKind['read'] {
  return (packet) => {
    const transaction = packet.readUInt32BE(4)
    return packet.readUInt32BE(0) === action
      ? { transaction }
      : { transaction, fault: packet.toString('latin1', 8) }
  }
}

export function portOf(address = ''): number {
  return Number(address.split(':').at(-1))
}

/**
 * The end of a packet of the Mainline DHT (BEP 5): its transaction, libtorrent's version, and its
 * type.
 */
const DHT_END = /1:t4:(.{4})(?:1:v4:.{4})?1:y1:([req])e$/s
const NODE_ID = randomBytes(20).toString('latin1')

const bytesOf = (text: string): Buffer => Buffer.from(text, 'latin1')

/**
 * A query of the Mainline DHT about an info-hash.
 * @param more bencoded arguments after the info-hash
 */
export function dhtQuery(transaction: number, method: string, hash: Buffer, more = ''): Buffer {
  const args = `d2:id20:${NODE_ID}9:info_hash20:${hash.toString('latin1')}${more}e`
  const packet = bytesOf(`d1:a${args}1:q${method.length}:${method}1:t4:____1:y1:qe`)
  packet.writeUInt32BE(transaction, packet.lastIndexOf('____'))
  return packet
}

/**
 * `get_peers` of random swarms, or of unknown ones. For a known swarm, an answer without peers is a
 * fault: the gateway shortens its answers to an address that has not yet shown that it receives
 * packets.
 */
export function peerQueries(port: number, swarms?: Swarms): RequestKind {
  const endOf = (packet: Buffer) => DHT_END.exec(packet.subarray(-32).toString('latin1')) ?? []
  return {
    port,
    ask: (transaction) =>
      dhtQuery(
        transaction,
        'get_peers',
        swarms?.hashes[randomInt(swarms.hashes.length)] ?? randomBytes(20)
      ),
    read: (packet) => {
      const [, id, type] = endOf(packet)
      if (id === undefined || type === 'q') return undefined
      const transaction = bytesOf(id).readUInt32BE()
      if (type === 'e') return { transaction, fault: 'error' }
      return swarms === undefined || packet.includes('6:values')
        ? { transaction }
        : { transaction, fault: 'no peers' }
    },
    reply: (packet) => {
      const [, id, type] = endOf(packet)
      return type === 'q' ? bytesOf(`d1:rd2:id20:${NODE_ID}e1:t4:${id}1:y1:re`) : undefined
    }
  }
}

/** The entry `token` of an answer, with its dictionary key and still bencoded. */
export function tokenIn(packet: Buffer): string | undefined {
  const token = /5:token(\d+):/.exec(packet.toString('latin1'))
  return token?.input.slice(token.index, token.index + token[0].length + Number(token[1]))
}

/**
 * Each slot of a flood alternates between `get_peers` of a random swarm, or a new one, and
 * `announce_peer` with the token of that answer.
 */
export function dhtAnnouncements(port: number, swarms?: Swarms): RequestKind {
  const lookups = peerQueries(port)
  const slots = new Map<number, { readonly hash: Buffer; token?: string }>()
  return {
    ...lookups,
    ask: (transaction) => {
      const slot = transaction >>> 16
      const last = slots.get(slot)
      slots.delete(slot)
      if (last?.token !== undefined)
        return dhtQuery(
          transaction,
          'announce_peer',
          last.hash,
          `4:porti${1 + randomInt(swarms?.peers ?? 1)}e${last.token}`
        )
      const hash = swarms?.hashes[randomInt(swarms.hashes.length)] ?? randomBytes(20)
      slots.set(slot, { hash })
      return dhtQuery(transaction, 'get_peers', hash)
    },
    read: (packet) => {
      const answer = lookups.read(packet)
      const slot = answer && slots.get(answer.transaction >>> 16)
      const token = tokenIn(packet)
      if (slot && token) slot.token = token
      return answer
    }
  }
}
