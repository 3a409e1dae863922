// A room for tests. It records each run of its hooks, and numbers what it broadcasts.
import { type Connection, comet, type LeaveReason, Refusal, Room } from '@halley/aso'

export interface Cursor {
  readonly x: number
  readonly text?: string
}

interface Events {
  welcome: number
  said: { readonly number: number; readonly text: string }
  ping: { readonly from: string; readonly user: string | null; readonly value: unknown }
  tick: null
}

export default class Board extends Room<Events, Cursor> {
  /** For each connection that has joined: why it has left, once for each run of onLeave. */
  visits: Record<string, LeaveReason[]> = {}
  said = 0

  onJoin(connection: Connection, name?: string) {
    this.room.broadcast('welcome', this.said, { to: connection })
    if (name === 'banned') throw new Refusal('BANNED', 'you are banned')
    if (name === 'unwanted') return false
    if (connection.id in this.visits) throw new Error('joined twice')
    this.visits[connection.id] = []
    return { name: name === 'huge' ? 'x'.repeat(5_000) : (name ?? 'guest') }
  }

  onLeave(connection: Connection<{ name: string }>, reason: LeaveReason) {
    if (connection.info?.name === 'faulty') throw new Error('a mistake in onLeave')
    this.visits[connection.id]?.push(reason)
  }

  say(text: string, audience: { to?: string[]; except?: string[] } = {}) {
    comet.rows.put(String(++this.said).padStart(8, '0'), text)
    this.room.broadcast('said', { number: this.said, text }, audience)
    return this.said
  }

  sayAndFail(text: string) {
    this.say(text)
    throw new Refusal('CHANGED_MY_MIND')
  }

  ping(value: unknown, repeats = 1) {
    const ping = { from: this.room.connection?.id ?? '', user: comet.caller.user ?? null }
    this.room.broadcast('ping', {
      ...ping,
      value: repeats === 1 ? value : String(value).repeat(repeats)
    })
  }

  flood(events: number) {
    for (let sent = 0; sent < events; sent++) this.ping('x', 60_000)
  }

  /** It takes so many steps that it runs on a worker. */
  ponder() {
    const sorted = Array.from({ length: 50_000 }, (_, at) => -at).sort()
    this.ping([this.room.connections().length, sorted.length])
  }

  kick(id: string) {
    this.room.broadcast('welcome', -1, { to: id })
    return this.room.disconnect(id, 'be nice')
  }

  close() {
    this.room.broadcast('welcome', -1)
    comet.deleteSelf()
  }

  tickSoon() {
    comet.setTimer('tick', { after: '1s' })
  }

  onTimer() {
    this.room.broadcast('tick', null)
  }

  present() {
    return { size: this.room.size, ids: this.room.connections().map(({ id }) => id) }
  }

  history() {
    return this.visits
  }

  texts() {
    return comet.rows.list({ limit: 1_000 }).map(({ value }) => value as string)
  }
}
