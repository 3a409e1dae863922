// Carries requests between the nodes of the overlay simulation: their delays, losses, timeouts and
// bytes. When a request is answered, both ends learn of each other, and may add each other to their
// routing tables. The exception is Halley's lookup of a key (`overlay.halley`), which uses
// datagrams: its receiver does not learn of the sender.
import { Peer } from '../protocols/peer.ts'
import type { Host } from './host.ts'
import { brief } from './ids.ts'
import type { Event, World } from './world.ts'

/** One request in flight. A subclass says what its answer and its timeout do. */
export abstract class Request implements Event {
  declare readonly world: World
  declare readonly from: Host
  declare readonly to: Host
  declare readonly sentAt: number
  /** The request's size besides the header. */
  declare bytes: number
  /** How long the answer takes once there is a connection. */
  declare trip: number
  declare isAnswered: boolean
  /** Whether the sender is leaving. The receiver then does not add it to its table. */
  declare readonly isLast: boolean
  /** Whether it belongs to Halley's lookup of a key, which needs no connection. */
  declare isDatagram: boolean

  // The fields are only declared above, and assigned here. V8 is slow to define the fields of a
  // class that has several subclasses.
  constructor(world: World, from: Host, id: number) {
    this.world = world
    this.from = from
    this.to = world.host(id, 'the receiver of a request')
    this.sentAt = world.now
    this.bytes = 0
    this.trip = 0
    this.isAnswered = false
    this.isLast = from.isLeaving
    this.isDatagram = false
  }

  /** The request has been answered. An implementation has to call `count` and `introduce`. */
  protected abstract onAnswer(): void
  /** The request has timed out. This is called even if the sender has left. */
  protected abstract onTimeout(): void

  /**
   * Sends the request. Its outcome is decided at once, and `fire` is scheduled for the answer or
   * the timeout.
   * @param isOneWay whether it takes effect when it arrives, not when the reply is back
   */
  send(isOneWay: boolean, lookup: Parameters<Peer['delay']>[1]): void {
    const { world, from, to, sentAt } = this
    const { loss, latency, messages, overlay } = world.settings
    const { network } = world.random
    const usual = world.roundTrip(from, to)
    const trip =
      latency.jitter > 0 ? usual * (1 + latency.jitter * (2 * network.next() - 1)) : usual
    this.isDatagram =
      overlay.halley === true &&
      lookup !== undefined &&
      lookup.purpose !== 'join' &&
      lookup.purpose !== 'refresh'
    // A request to a node that is not a contact first needs the round trips of a handshake.
    const trips =
      overlay.handshake > 0 && !this.isDatagram && !from.peer.contacts.has(to.id)
        ? 1 + overlay.handshake
        : 1
    from.sent += messages.header + this.bytes
    const isLost = loss > 0 && network.chance(loss)
    const isThere = to.isOnline && !to.isBehindNat && !isLost
    const delay = isThere ? milliseconds(to.peer.delay(from.id, lookup), 'delay') : 0
    const timeoutMs = this.#timeout(trips * usual)
    const ms = trips * trip
    this.trip = trip + delay
    this.isAnswered = isThere && ms + delay <= timeoutMs
    world.queue.add(sentAt + (this.isAnswered ? (isOneWay ? ms / 2 : ms) + delay : timeoutMs), this)
  }

  fire(): void {
    const { world, from, to } = this
    if (!this.isAnswered) {
      if (from.isOnline && !world.isFrozen) from.peer.onTimeout(to.id)
      this.onTimeout()
    } else if (to.isOnline) this.onAnswer()
    else {
      // The receiver has left while the request was in flight, so the request times out after all.
      this.isAnswered = false
      world.queue.add(
        Math.max(world.now, this.sentAt + this.#timeout(world.roundTrip(from, to))),
        this
      )
    }
  }

  /** Counts the request at its receiver, and an answer with this many contacts. */
  protected count(contacts: number): void {
    const { from, to } = this
    const { header, contact } = this.world.settings.messages
    const bytes = header + contacts * contact
    to.served++
    to.received += header + this.bytes
    to.sent += bytes
    from.received += bytes
  }

  /** Lets both ends learn of each other, and the sender of the round trip. */
  protected introduce(): void {
    const { world, from, to } = this
    // The receiver does not learn of a sender that is leaving, that has sent a datagram, or that is
    // behind NAT, unless `nat.listed` lets such nodes into tables.
    const { isFrozen } = world
    if (
      !isFrozen &&
      !this.isLast &&
      !this.isDatagram &&
      (!from.isBehindNat || world.settings.nat.listed)
    )
      to.peer.onContact(from.id)
    if (!from.isOnline) return
    world.estimates?.learn(from.node, to.node, this.trip)
    if (!isFrozen) from.peer.onContact(to.id, this.trip)
  }

  #timeout(roundTrip: number): number {
    const { timeout } = this.world.settings.overlay
    const usual = 'ms' in timeout ? timeout.ms : timeout.roundTrips * roundTrip
    if (
      this.world.protocol.prototype.timeoutFor === Peer.prototype.timeoutFor ||
      !this.from.isOnline
    )
      return usual
    const ms = milliseconds(this.from.peer.timeoutFor(this.to.id, usual), 'timeoutFor')
    if (ms === Number.POSITIVE_INFINITY)
      throw new RangeError('timeoutFor() returned Infinity, so a request might never end')
    return ms
  }
}

function milliseconds(value: unknown, rule: string): number {
  if (typeof value === 'number' && value >= 0) return value
  throw new TypeError(`${rule}() returned ${brief(value)}, not milliseconds from 0`)
}
