// A node of the simulated network. It has the interface of a real node, and functions that crash, restart and pause it.
import type { ClientRequest, ClientResponse, ObjectLimits, Quorum } from '@halley/model'
import type { Simulation } from '@halley/simulator'
import { type Asked, Client, type HalleyNode } from 'halley'
import type { Time } from './time.ts'

/** An application can use this in place of a HalleyNode. */
export interface TestNode
  extends Pick<
    HalleyNode,
    'id' | 'put' | 'set' | 'deploy' | 'get' | 'watch' | 'delete' | 'inspect' | 'source' | 'coordinates'
  > {
  /** Whether other nodes can connect to this one: it is up, is not paused, and is not behind NAT. */
  readonly isReachable: boolean
  /**
   * Ends the node like `kill -9`. Writes that were not durable are lost, and open requests fail with STOPPING. With `forGood` the disk is
   * lost, too, and the node never comes back.
   */
  crash(options?: { readonly forGood?: boolean }): void
  /** Starts the node again from its disk. */
  restart(): void
  /** Pauses the node for some milliseconds of simulated time, like a machine that sleeps. Messages to it wait. */
  pause(ms: number): void
}

export function testNode(
  id: string,
  simulation: Simulation,
  time: Time,
  quorum: Quorum,
  limits?: ObjectLimits
): TestNode {
  let awakeAt = 0
  const asked: Asked = {
    now: () => simulation.clock(id),
    request: async (request, caller, waitMs) => {
      const call = simulation.ask(id, request, { caller, waitMs })
      const deadline = Math.max(simulation.now, awakeAt) + (waitMs ?? 0) + ANSWER_MS
      await time.wait(() => call.response !== undefined || call.broken, deadline)
      if (call.response === undefined && !call.broken) throw unanswered(id, request, simulation)
      return call.response ?? stopped(id, request)
    },
    next: async (request, caller, seen, signal) => {
      const watch = simulation.watch(id, request, caller, seen)
      await time.wait(() => watch.seen !== undefined || watch.broken || signal?.aborted === true)
      watch.end()
      return watch.seen
    }
  }
  const client = new Client(asked, id, quorum, { add: () => {} }, limits)
  return {
    id,
    put: (key, options) => client.put(key, options),
    set: (key, value, options) => client.set(key, value, options),
    deploy: (key, options) => client.deploy(key, options),
    get: (key, options) => client.get(key, options),
    watch: (key, options) => client.watch(key, options),
    delete: (key, options) => client.delete(key, options),
    inspect: (key) => client.inspect(key),
    source: (key) => client.source(key),
    coordinates: () => simulation.coordinates(id),
    get isReachable() {
      return simulation.isReachable(id)
    },
    crash: (how) => simulation.crash(id, how),
    restart: () => simulation.restart(id),
    pause: (ms) => {
      awakeAt = Math.max(awakeAt, simulation.now + ms)
      simulation.stall(id, ms)
    }
  }
}

/** Much longer than a node takes for any answer, also for an error: in simulated milliseconds. */
const ANSWER_MS = 600_000

// A node always answers, so this is a bug of Halley and not of the test. The cause is usually an exception in the node.
function unanswered(id: string, { op, key }: ClientRequest, { events }: Simulation): Error {
  const thrown = events.find((event) => event.type === 'threw')
  const why = thrown === undefined ? '' : `; ${thrown.node} failed: ${thrown.error}`
  return new Error(`this is a bug of Halley: ${id} never answered the ${op} of ${key}${why}`)
}

function stopped(id: string, { op, key }: ClientRequest): ClientResponse {
  const message = `${id} is down, or crashed before it answered the ${op} of ${key}`
  return { ok: false, failure: { code: 'STOPPING', message } }
}
