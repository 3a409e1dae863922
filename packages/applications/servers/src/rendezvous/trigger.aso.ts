// A trigger, as in the Internet Indirection Infrastructure (i3): what is sent to its name goes to
// all that listen. The listeners are kept in `local` at the node that runs the object. Nothing is
// stored for a packet, so a packet costs a message to the object, and one to each listener.
import type { ActiveObject, Comet } from 'halley-dht/object'

declare const comet: Comet

/** What is sent: the body of a request, or a datagram. */
export interface Packet {
  readonly data: Uint8Array
  /** The body's content type. Absent for a datagram. */
  readonly type?: string
  /** The number of names that it has passed through. */
  readonly hops?: number
  /** A request's other headers, as names and values in turn, and its query. */
  readonly headers?: readonly string[]
  readonly query?: string
  /** The name to which answers go. */
  readonly from?: string
  /** Names the request or the session of datagrams. Answers repeat it. */
  readonly id?: string
  /** Offers a direct path for datagrams. Without an id, the packet does only that. */
  readonly offer?: Offer
}

/** How to reach one end of a link (links.ts). */
export interface Offer {
  readonly id: string
  readonly key: Uint8Array
  readonly addresses: readonly string[]
  readonly port: number
  /** A relay through which it can be reached too (relays.ts). */
  readonly relay?: Offer
}

/**
 * Sends a packet, or listens. `listen` names the listener, and the signature proves the owner's
 * permission. `since` is when the port was opened, or the listening began. `end` removes the
 * listener, or the whole name.
 */
export type Request = { since?: number } & (
  | { packet: Packet }
  | { listen: string; at: number; signature: Uint8Array; end?: 'listener' | 'name' }
)

export interface Trigger {
  /** The public key of whoever may listen. Empty: everybody may. */
  owner: string
  /**
   * Listeners and ports from before this time end. The owner stays, so that no stranger gets what
   * is still sent to the name.
   */
  removedAt: number
}

interface Listener {
  seen: number
  capability?: string
  /** Packets that arrived while the listener was not polling. */
  waiting: Packet[]
}

declare const local: { listeners?: Record<string, Listener> }

const GONE_MS = 20_000
const SIGNED_MS = 300_000
const LISTENERS = 100
const PACKETS = 30
const BYTES = 20_000

export default {
  owner: '',
  removedAt: -1,

  /**
   * For a send, returns the number of listeners. For a listener, returns its packets, now or in a
   * later reply.
   */
  onGet({ payload, capability, watching }) {
    // A watcher's changes are discarded, so it may neither send nor receive packets.
    if (watching || payload === undefined) return 0
    const now = comet.getSystemTime()
    if ((payload.since ?? Infinity) <= this.removedAt) return 'removed'
    const listeners = local.listeners ?? {}
    for (const name in listeners) if (listeners[name]!.seen < now - GONE_MS) delete listeners[name]
    local.listeners = listeners
    if ('packet' in payload) return give(payload.packet, Object.values(listeners))
    const { listen, at, signature, end } = payload
    const signed = `${comet.getASOKey()} ${listen} ${at}`
    const isProven = () =>
      Math.abs(now - at) < SIGNED_MS && comet.verify(this.owner, signed, signature)
    if (this.owner !== '' && !isProven())
      throw new Error('only the owner may listen, or remove the name')
    if (end !== undefined) {
      if (end === 'name') this.removedAt = now
      for (const [name, { capability }] of Object.entries(listeners)) {
        if (end !== 'name' && name !== listen) continue
        if (capability !== undefined && comet.isWaiting(capability))
          comet.reply(capability, 'removed')
        delete listeners[name]
      }
      return 'removed'
    }
    const listener = listeners[listen] ?? { seen: now, waiting: [] }
    if (Object.keys(listeners).length >= LISTENERS && listeners[listen] === undefined)
      throw new Error(`at most ${LISTENERS} can listen`)
    listeners[listen] = listener
    listener.seen = now
    const { waiting } = listener
    listener.waiting = []
    if (waiting.length > 0) return waiting
    if (capability !== undefined) listener.capability = capability
    return undefined
  },

  onUpdate() {
    return null
  },

  // Otherwise anybody could take a name from its owner.
  onDelete() {
    return false
  },

  onMerge(siblings) {
    const { owner } = siblings.reduce((a, b) => (b.writtenAt < a.writtenAt ? b : a)).state
    return { owner, removedAt: Math.max(...siblings.map(({ state }) => state.removedAt ?? -1)) }
  }
} satisfies ActiveObject<Trigger, Request>

/**
 * A packet goes to all listeners or, while one of them has no room for it, to none. Only a datagram
 * pushes out older ones instead.
 */
function give(packet: Packet, listeners: readonly Listener[]): number | 'full' {
  if (!(packet.data instanceof Uint8Array)) throw new Error('a packet has bytes as its data')
  const isOver = (packets: Packet[]) =>
    packets.length > 1 && (packets.length > PACKETS || bytesOf(packets) > BYTES)
  if (
    packet.type !== undefined &&
    packet.id !== undefined &&
    listeners.some(({ waiting }) => isOver([...waiting, packet]))
  )
    return 'full'
  for (const listener of listeners) {
    const { waiting } = listener
    waiting.push(packet)
    if (listener.capability !== undefined && comet.isWaiting(listener.capability)) {
      comet.reply(listener.capability, waiting)
      listener.waiting = []
    } else while (isOver(waiting)) waiting.shift()
    delete listener.capability
  }
  return listeners.length
}

function bytesOf(packets: readonly Packet[]): number {
  return packets.reduce(
    (sum, { data, headers = [], query = '' }) =>
      sum + data.length + headers.join().length + query.length,
    0
  )
}
