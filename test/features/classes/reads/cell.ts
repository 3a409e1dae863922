// A counter that reads other counters, for faults.ts. Each number belongs to the call that has
// drawn it.
import { comet, indexes } from '@halley/aso'

const draws = comet.rows.within<string>('draw/')
const echoes = comet.rows.within<string>('echo/')

export interface Draw {
  readonly number: number
  readonly name: string
}

export default class Cell {
  last: Draw = { number: 0, name: '' }
  received: string[] = []

  static indexes = indexes({ all: { key: ['last.number'] } })
  static senders = { receive: ['cell'] }

  static async look(id: string): Promise<Draw> {
    return comet.object<Cell>('cell', id).get()
  }

  /** Draws the next number, with changes on both sides of a read. */
  async draw(name: string, other: string): Promise<{ drawn: Draw; seen: Draw }> {
    const drawn = { number: this.last.number + 1, name }
    draws.put(String(drawn.number).padStart(6, '0'), name)
    const seen = await comet.object<Cell>('cell', other).get()
    this.last = drawn
    echoes.put(name, name)
    comet.send<Cell>('cell/tally').receive(name)
    return { drawn, seen }
  }

  async peek(other: string): Promise<Draw> {
    return comet.object<Cell>('cell', other).get()
  }

  get(): Draw {
    return this.last
  }

  receive(name: string) {
    this.received.push(name)
  }

  dump() {
    const names = draws.list({ limit: 1_000 }).map(({ value }) => value)
    return { last: this.last, names, echoes: echoes.count(), received: this.received }
  }
}
