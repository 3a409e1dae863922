// A trigger, as in the Internet Indirection Infrastructure (i3): what is sent to its name goes to all that listen. The listeners are kept
// in `local` at the node that runs the object. Nothing is stored for a packet, so a packet costs a message to the object, and one to each
// listener.
import type { ActiveObject, Comet } from 'halley-dht/object'

declare const comet: Comet

/** What is sent: the body of a request, or a datagram. */
export interface Packet {
  readonly data: Uint8Array
  /** The body's content type. Absent for a datagram. */
  readonly type?: string
  /** The number of names that it has passed through. */
  readonly hops?: number
  /** The name to which answers go. */
  readonly from?: string
}

/** Sends a packet, or listens. `listen` names the listener, and the signature proves the owner's permission. */
export type Request = { packet: Packet } | { listen: string; at: number; signature: Uint8Array }

export interface Trigger {
  /** The public key of whoever may listen. Empty: everybody may. */
  owner: string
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

  /** For a send, returns the number of listeners. For a listener, returns its packets, now or in a later reply. */
  onGet({ payload, capability, watching }) {
    // A watcher's changes are discarded, so it may neither send nor receive packets.
    if (watching || payload === undefined) return 0
    const now = comet.getSystemTime()
    const listeners = local.listeners ?? {}
    for (const name in listeners) if (listeners[name]!.seen < now - GONE_MS) delete listeners[name]
    local.listeners = listeners
    if ('packet' in payload) {
      if (!(payload.packet.data instanceof Uint8Array)) throw new Error('a packet has bytes as its data')
      for (const listener of Object.values(listeners)) {
        const { waiting } = listener
        waiting.push(payload.packet)
        if (listener.capability !== undefined && comet.isWaiting(listener.capability)) {
          comet.reply(listener.capability, waiting)
          listener.waiting = []
        } else while (waiting.length > PACKETS || bytesOf(waiting) > BYTES) waiting.shift()
        delete listener.capability
      }
      return Object.keys(listeners).length
    }
    const { listen, at, signature } = payload
    const signed = `${comet.getASOKey()} ${listen} ${at}`
    const isProven = () => Math.abs(now - at) < SIGNED_MS && comet.verify(this.owner, signed, signature)
    if (this.owner !== '' && !isProven()) throw new Error('only the owner may listen')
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
    return siblings.reduce((a, b) => (b.writtenAt < a.writtenAt ? b : a)).state
  }
} satisfies ActiveObject<Trigger, Request>

function bytesOf(packets: readonly Packet[]): number {
  return packets.reduce((sum, { data }) => sum + data.length, 0)
}
