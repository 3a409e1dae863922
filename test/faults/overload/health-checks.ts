// Runs the real health checks on a simulated node. They ask other nodes after each suspicion, so
// they are part of the work that a failure creates.

import type { Prng } from '@halley/basics'
import type { LoadMeter } from '@halley/clock'
import type { Node } from '@halley/node/cores'
import type { World } from '@halley/simulator'
import { Copies, Counters, Health, type HealthClock, OperatorRequests } from 'halley/simulated'
import type { Server } from './server.ts'

export function beginHealthChecks(world: World, server: Server, prng: Prng): void {
  const { host } = server
  const clock = clockOf(server, prng)
  const requests: OperatorRequests = new OperatorRequests((input) => {
    const query = input as Parameters<World['question']>[1] & { readonly id: number }
    world.question(host.id, query, { told: (report) => requests.note({ ...report, id: query.id }) })
  })
  const disk = {
    refusal: undefined,
    warnings: [],
    space: undefined,
    tryAgain: async () => {},
    // Each write of a storm has a new key.
    get copiesWritten() {
      return host.disk.state.keys
    }
  }
  const peers = world.overlay
    .contacts(host.id)
    .map((id) => ({ id, addresses: [], connected: true }))
  const health = new Health(disk, () => {}, clock)
  health.begin({
    node: host.node as Node,
    network: { self: host.id, revision: 1, addresses: () => [], peers: () => peers },
    load: server as Pick<LoadMeter, 'waitMs'> as LoadMeter,
    counters: new Counters(),
    copies: new Copies(requests, health.refusals, clock),
    requests,
    quorum: host.options.quorum,
    isStrict: host.options.strict,
    isOpen: () => false,
    stores: (key) => host.disk.copy(key).record.siblings.length > 0,
    addressBook: { nodes: new Map() }
  })
}

function clockOf({ host, cpu }: Server, prng: Prng): HealthClock {
  const after = (ms: number, act: () => void): void => host.after(ms, () => cpu.run(act))
  return {
    steady: () => host.steady,
    wall: () => host.reading,
    jitter: () => prng.next(),
    sleep: (ms) => new Promise((resolve) => after(ms, resolve)),
    every: (ms, act) => {
      let isStopped = false
      const repeat = (): void => {
        if (isStopped) return
        after(ms, repeat)
        act()
      }
      after(ms, repeat)
      return () => {
        isStopped = true
      }
    }
  }
}
