// Direct UDP paths between the machines of the application `rendezvous`, so that datagrams need not
// pass through a name's object (trigger.aso.ts). The two ends of a link exchange offers, which hold
// their addresses and a key, through the object. Each then sends greetings to the offered
// addresses, which succeeds if one end can reach the other. Otherwise both register at a relay
// (relays.ts), and greet each other there. A path lasts while the offers continue.
//
// A frame has the receiver's id, the sender's id and a counter, 6 bytes each. Its kind and body
// follow, encrypted with AES-GCM, whose nonce is the sender's id and the counter. The caller's end
// of a link, or the relay's, creates the key and puts it into its offer. An end that accepts the
// offer uses the same key, so one key serves both directions.
//
// A datagram that would not fit the narrowest path travels in parts, because many paths drop IP
// fragments. Its parts have consecutive counters, and begin with their index and their number.
import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto'
import { isIP } from 'node:net'
import type { UdpListener } from '@halley/network/udp'
import { LRUCache } from 'lru-cache'
import { ownAddresses } from '../common/front-end.ts'
import { serveUdp } from '../common/udp.ts'
import { ID_BYTES, LARGEST } from './sessions.ts'
import type { Offer } from './trigger.aso.ts'

export interface Address {
  readonly address: string
  readonly port: number
}

interface Path extends Address {
  readonly until: number
  /** The frame counter of the other end's last greeting. */
  readonly count: number
}

/** A path is given up after so long without a greeting. */
export const ALIVE_MS = 3_000
/**
 * Addresses in one offer. The writer of an offer can name any address, so greetings have to be few
 * and small.
 */
const ADDRESSES = 4
/** Bytes of an id, of a frame's header, and of the AES-GCM tag. */
const [ID, HEAD, TAG] = [6, 18, 16]
/**
 * The kinds of frame. The first three are the greetings of a handshake, after which each end knows
 * that the other one hears it: HELLO is answered with WELCOME, and WELCOME with THANKS.
 */
const [HELLO, WELCOME, THANKS, DATA, PART] = [0, 1, 2, 3, 4]
/**
 * The body of a greeting. Without it, an end of the previous release would not send datagrams in
 * parts.
 */
const TAKES_PARTS = Uint8Array.of(1)

/** Every path of IPv6 carries 1,280 bytes, of which the headers of IP and UDP take 48. */
const FRAME_BYTES = 1_232
/** The longest body of a frame, after its kind. */
const BODY_BYTES = FRAME_BYTES - HEAD - TAG - 1
/** A part begins with two bytes: its index, and the number of parts. */
const PART_BYTES = BODY_BYTES - 2
const MAX_PARTS = Math.ceil((ID_BYTES + LARGEST) / PART_BYTES)

/**
 * The parts that have arrived of the latest incomplete datagrams, of all links. They take at most
 * 5 MB.
 */
const incomplete = new LRUCache<string, Map<number, Buffer>>({ max: 256 })

/**
 * The frame counter, which is part of the nonce. All ends share it, because an end that returns to
 * a relay uses the same id and key again.
 */
let counter = 0

/**
 * The socket that all links of this machine share. It hands each frame to the end whose id is the
 * receiver's.
 */
export class Links {
  readonly ends = new Map<string, Link>()
  /** Gets the frames that are for no end at this machine. */
  forward = (_frame: Buffer, _from: Address): void => {}
  #socket!: UdpListener

  /**
   * Opens the UDP port with the number of the HTTP server's port, which an operator can open in a
   * firewall. If that is in use, it opens any other.
   */
  async bind({ address, port }: Address, stopping: AbortSignal): Promise<void> {
    const serve = (port: number) =>
      serveUdp({ address, port }, (frame, from) => this.receive(frame, from), stopping)
    this.#socket = await serve(port).catch(() => serve(0))
  }

  get reach(): Pick<Offer, 'addresses' | 'port'> {
    const { ip, port } = this.#socket.local
    return { addresses: ownAddresses(ip).slice(0, ADDRESSES), port }
  }

  receive(frame: Buffer, from: Address): void {
    const end = this.ends.get(frame.toString('hex', 0, ID))
    if (end === undefined) this.forward(frame, from)
    else end.take(frame, from)
  }

  send(frame: Buffer, { address, port }: Address): void {
    this.#socket.send(frame, { ip: address, port })
  }
}

/**
 * One end of a link. A caller's end (ports.ts) has a path to each listener of its name, and a
 * relay's end to each end that has registered.
 */
export class Link {
  readonly #id: string
  readonly #links: Links
  readonly #key: Uint8Array
  readonly #receive: (body: Buffer) => void
  /** The other ends that this one reaches, by id. */
  readonly #paths = new Map<string, Path>()
  /** The registration is a link to the relay under the id of this end. */
  #relay: { readonly offer: Offer; readonly registration: Link } | undefined

  /**
   * @param id given only if this link is another end's registration at a relay: the id of that end
   */
  constructor(
    links: Links,
    receive: (body: Buffer) => void,
    key: Uint8Array = new Uint8Array(randomBytes(32)),
    id?: string
  ) {
    this.#id = id ?? randomBytes(ID).toString('hex')
    this.#links = links
    this.#receive = receive
    this.#key = key
    if (id === undefined) links.ends.set(this.#id, this)
  }

  /**
   * The offer with which other ends can reach this one. It names the relay once the relay has
   * answered.
   */
  offer(): Offer {
    const relay = this.#relayAddress && this.#relay?.offer
    return { id: this.#id, key: this.#key, ...this.#links.reach, ...(relay && { relay }) }
  }

  /** The number of other ends that it reaches. */
  get reached(): number {
    this.expire()
    return this.#paths.size
  }

  expire(): void {
    for (const [id, { until }] of this.#paths) if (until < performance.now()) this.#paths.delete(id)
  }

  /**
   * Begins a handshake with the end that made the offer: on the path to it, or without one at each
   * offered address and at the relay.
   */
  greet({ id, addresses, port }: Offer): void {
    const path = this.reached > 0 ? this.#paths.get(id) : undefined
    const offered = addresses
      .slice(0, ADDRESSES)
      .flatMap((address) => (isIP(address) ? { address, port } : []))
    for (const to of path ? [path] : [...offered, this.#relayAddress])
      if (to) this.#send(HELLO, id, to, [TAKES_PARTS])
  }

  /** Whether the link reaches fewer than `ends` ends without a relay. */
  needsRelay(ends: number): boolean {
    const relay = this.#relayAddress
    return this.reached < ends || this.#paths.values().some((path) => isSame(path, relay))
  }

  /**
   * Registers at the relay that made this offer, or renews the registration. Without an offer, the
   * registration lapses.
   */
  register(offer: Offer | undefined): void {
    if (offer?.id !== this.#relay?.offer.id)
      this.#relay = offer && {
        offer,
        registration: new Link(this.#links, () => {}, offer.key, this.#id)
      }
    this.#relay?.registration.greet(this.#relay.offer)
  }

  /**
   * At a relay: the address to forward a frame to. Undefined unless both its ends have registered,
   * and it came from its sender's address.
   */
  routeOf(frame: Buffer, from: Address): Address | undefined {
    const sender = this.#paths.get(frame.toString('hex', ID, 2 * ID))
    return isSame(from, sender) ? this.#paths.get(frame.toString('hex', 0, ID)) : undefined
  }

  get #relayAddress(): Address | undefined {
    const { offer, registration } = this.#relay ?? {}
    return offer && registration?.reached ? registration.#paths.get(offer.id) : undefined
  }

  /** Sends to all ends that it reaches. */
  send(...body: readonly Uint8Array[]): void {
    const bytes = body.reduce((sum, { length }) => sum + length, 0)
    for (const [id, path] of this.#paths) {
      if (bytes > BODY_BYTES) this.#sendInParts(id, path, Buffer.concat(body))
      else this.#send(DATA, id, path, body)
    }
  }

  #sendInParts(id: string, to: Address, body: Buffer): void {
    const parts = Math.ceil(body.length / PART_BYTES)
    for (let index = 0; index < parts; index++) {
      const part = body.subarray(index * PART_BYTES, (index + 1) * PART_BYTES)
      this.#send(PART, id, to, [Uint8Array.of(index, parts), part])
    }
  }

  /** @param count the frame counter of this part */
  #takePart(sender: string, count: number, body: Buffer): void {
    const [index = 0, parts = 0] = body
    if (index >= parts || parts > MAX_PARTS || body.length > BODY_BYTES) return
    // The counter of its first part identifies a datagram.
    const name = `${this.#id} ${sender} ${count - index}`
    const arrived = incomplete.get(name) ?? new Map<number, Buffer>()
    incomplete.set(name, arrived.set(index, body.subarray(2)))
    if (arrived.size < parts) return
    incomplete.delete(name)
    const inOrder = [...arrived].sort(([a], [b]) => a - b)
    this.#receive(Buffer.concat(inOrder.map(([, part]) => part)))
  }

  /**
   * Handles a received frame. One that this link's key cannot authenticate goes to the registration
   * at the relay, if any, or is dropped.
   */
  take(frame: Buffer, from: Address): void {
    let text: Buffer
    try {
      const decipher = createDecipheriv('aes-256-gcm', this.#key, frame.subarray(ID, HEAD), {
        authTagLength: TAG
      })
      decipher.setAAD(frame.subarray(0, ID)).setAuthTag(frame.subarray(-TAG))
      text = decipher.update(frame.subarray(HEAD, -TAG))
      decipher.final()
    } catch {
      return this.#relay?.registration.take(frame, from)
    }
    if (text[0] === DATA) return void this.#receive(text.subarray(1))
    const [id, count] = [frame.toString('hex', ID, 2 * ID), frame.readUIntBE(2 * ID, ID)]
    if (text[0] === PART) return this.#takePart(id, count, text.subarray(1))
    // A replayed greeting must not redirect a path to another address.
    if (count <= (this.#paths.get(id)?.count ?? 0)) return
    const { address, port } = from
    // A HELLO does not show that the other end hears this one, so only the two answers open a path.
    if (text[0] !== HELLO)
      this.#paths.set(id, { address, port, until: performance.now() + ALIVE_MS, count })
    if (text[0] !== THANKS)
      this.#send(text[0] === HELLO ? WELCOME : THANKS, id, from, [TAKES_PARTS])
  }

  close(): void {
    this.#links.ends.delete(this.#id)
    this.#paths.clear()
  }

  #send(kind: number, id: string, to: Address, body: readonly Uint8Array[]): void {
    const head = Buffer.alloc(HEAD)
    head.write(id, 0, ID, 'hex')
    head.write(this.#id, ID, 'hex')
    head.writeUIntBE(++counter, 2 * ID, ID)
    const cipher = createCipheriv('aes-256-gcm', this.#key, head.subarray(ID)).setAAD(
      head.subarray(0, ID)
    )
    const sealed = cipher.update(Buffer.concat([Uint8Array.of(kind), ...body]))
    this.#links.send(Buffer.concat([head, sealed, cipher.final(), cipher.getAuthTag()]), to)
  }
}

function isSame(one: Address, other: Address | undefined): boolean {
  return one.address === other?.address && one.port === other.port
}
