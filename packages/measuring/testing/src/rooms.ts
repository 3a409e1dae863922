// `node.room` in the test network: time passes while a test waits for a room, and a test can drop a connection.
import type { Simulation } from '@halley/simulator'
import { type Classes, type HalleyNode, type RoomConnection, roomOf } from 'halley'
import type { Time } from './time.ts'

/** For each handle, its latest connection. */
const connections = new WeakMap<object, { latest?: RoomConnection }>()

export function testRooms(classes: Classes, simulation: Simulation, time: Time): HalleyNode['room'] {
  return (name, id, options = {}) => {
    const own: { latest?: RoomConnection } = {}
    const join: Classes['join'] = (...args) => {
      own.latest = classes.join(...args)
      return own.latest
    }
    const room = roomOf(
      {
        join,
        sleep: (ms) => time.waitInBackground(() => false, simulation.now + ms),
        stopping: new AbortController().signal,
        during: (promise) => time.during(promise)
      },
      name,
      id,
      options
    )
    connections.set(room, own)
    return room
  }
}

export function dropConnection(room: object): void {
  const own = connections.get(room)
  if (own === undefined) throw new TypeError('dropConnection() takes what room() of a test node has returned')
  own.latest?.leave('lost')
}
