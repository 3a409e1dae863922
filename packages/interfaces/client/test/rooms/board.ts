// A room for the tests of the client.
import { type Connection, Refusal, Room } from '@halley/aso'

export default class Board extends Room<{ said: { by: string | null; what: unknown } }, unknown> {
  departures: string[] = []
  count = 0

  onJoin(_: Connection, name?: string) {
    if (name === 'eve') throw new Refusal('BUSY', 'not you')
    return name ?? true
  }

  onLeave({ id }: Connection, reason: string) {
    this.departures.push(`${id} ${reason}`)
  }

  say(what?: unknown) {
    this.room.broadcast('said', { by: this.room.connection?.id ?? null, what: what ?? null })
  }

  add() {
    this.say(++this.count)
    return this.count
  }

  shout(times: number) {
    for (let at = 0; at < times; at++) this.say('x'.repeat(50_000))
  }

  quit() {
    this.room.disconnect(this.room.connection as Connection, 'goodbye')
    return 'done'
  }

  reasonsOf(id: string) {
    return this.departures
      .filter((line) => line.startsWith(id))
      .map((line) => line.slice(id.length + 1))
  }
}
