// `node.room` in the test network: time passes while a test waits for a room, and a test can drop a
// connection.
import type { Simulation } from '@halley/simulator'
import type { Classes, HalleyNode, RoomConnection } from 'halley'
import { roomOf } from 'halley/internal'
import type { Time } from './time.ts'

/** For each handle, its latest connection. */
const connections = new WeakMap<object, () => RoomConnection | undefined>()

export function testRooms(
  classes: Classes,
  simulation: Simulation,
  time: Time
): HalleyNode['room'] {
  return (name, id, options = {}) => {
    let latest: RoomConnection | undefined
    const host: Parameters<typeof roomOf>[0] = {
      join: (...args) => (latest = classes.join(...args)),
      sleep: (ms) => time.waitInBackground(() => false, simulation.now + ms),
      stopping: new AbortController().signal,
      during: (promise) => time.during(promise)
    }
    const room = roomOf(host, name, id, options)
    connections.set(room, () => latest)
    return room
  }
}

export function dropConnection(room: object): void {
  const latest = connections.get(room)
  if (!latest) throw new TypeError('dropConnection() takes what room() of a test node has returned')
  latest()?.leave('lost')
}
