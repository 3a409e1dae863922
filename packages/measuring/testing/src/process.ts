// The methods of a test node (node.ts) that describe its process and its machine: status, health,
// peers and the ring. They run a real node's code on the simulated cores and clocks. Their state,
// such as the counters, is reset with each restart.
import { mayExport } from '@halley/model'
import type { Simulation } from '@halley/simulator'
import { HalleyError, type HalleyNode } from 'halley'
import type { Logs, NodeClasses } from 'halley/internal'
import {
  ClassActivity,
  Copies,
  Counters,
  Health,
  type HealthClock,
  type Operating,
  OperatorRequests,
  operating
} from 'halley/simulated'
import type { SimulatedNode } from './classes.ts'

export interface ProcessInit extends SimulatedNode {
  readonly logs: Logs
  /** The processes of all nodes, by their names. */
  readonly processOf: (node: string) => TestProcess
}

/**
 * Of the counters outside the cores, a simulation keeps only these, which the `Client` counts. The
 * status omits the others, rather than showing a false 0.
 */
const OF_CLIENT = /^(puts|gets|watches|deletes|inspections|methodCalls|failedMethodCalls|failures)$/

/** A real node waits for a departure as long as it takes, but a test has to end. */
const LEAVING_MS = 3_600_000

export class TestProcess {
  readonly activity: ClassActivity
  readonly #init: ProcessInit
  readonly #classes: () => NodeClasses
  #current: { readonly life: number; readonly counters: Counters; operated?: Operating } | undefined
  #departed: Promise<void> | undefined

  constructor(init: ProcessInit, classes: () => NodeClasses) {
    const { id, simulation, logs, trust, processOf } = init
    this.#init = init
    this.#classes = classes
    this.activity = new ClassActivity({
      self: id,
      logs,
      catalog: () => classes().catalog,
      others: () => {
        const { membership } = this.#cores()
        const peers = (membership?.joined ?? simulation.contacts(id)).filter((peer) => peer !== id)
        return new Map(peers.map((peer) => [peer, simulation.answers(id, peer)]))
      },
      freeBytes: () => undefined,
      mayRead: (peer) => mayExport(trust, peer),
      // An inquiry arrives at once, as the announcement of a deploy does.
      send: (peer, message) => processOf(peer).activity.received(id, message)
    })
  }

  readonly counters: Pick<Counters, 'add'> = {
    add: (...count) => this.#life().counters.add(...count)
  }

  get methods(): Operating & Pick<HalleyNode, 'activity'> {
    const { id, simulation, time } = this.#init
    return {
      activity: this.activity,
      addresses: () => addressesOf(simulation, id),
      peers: () => this.#operated().peers(),
      status: () => this.#operated().status(),
      readiness: (options) => this.#operated().readiness(options),
      ring: () => this.#operated().ring(),
      hints: () => this.#operated().hints(),
      health: async () => time.during(this.#operated().health()),
      drain: async (ms) => time.during(this.#operated().drain(ms)),
      leave: async (member) => {
        const leaving = this.#operated().leave(member)
        const late = time.waitInBackground(() => false, simulation.now + LEAVING_MS)
        const isLate = await time.during(
          Promise.race([leaving.then(() => false), late.then(() => true)])
        )
        if (isLate) throw new Error(`${member ?? id} has not left the ring within an hour`)
      }
    }
  }

  get departed(): Promise<void> {
    const { id, simulation, time } = this.#init
    const hasLeft = () =>
      simulation.machine(id).left || simulation.cores(id)?.membership?.leaving === 'gone'
    this.#departed ??= hasLeft() ? Promise.resolve() : time.waitInBackground(hasLeft)
    return this.#departed
  }

  #cores() {
    const { id, simulation } = this.#init
    const cores = simulation.cores(id)
    if (cores === undefined) throw new HalleyError('STOPPING', `${id} is down`)
    return cores
  }

  /** The state that lasts until the node restarts. A machine's `life` counts its starts. */
  #life() {
    const { life } = this.#init.simulation.machine(this.#init.id)
    if (this.#current?.life !== life) this.#current = { life, counters: new Counters() }
    return this.#current
  }

  /**
   * The operator's methods of the running process, built when they are first needed. So the
   * periodic health checks begin only with the first use, because their messages would slow down
   * every test.
   */
  #operated(): Operating {
    const node = this.#cores()
    const current = this.#life()
    if (current.operated !== undefined) return current.operated
    const { id, simulation, quorum, trust } = this.#init
    const { options: settings, startedAt } = simulation.machine(id)
    const [classes, { counters }] = [this.#classes(), current]
    const runs = (): boolean => simulation.cores(id) === node
    const [clock, requests] = [clockOf(this.#init, runs), requestsOf(this.#init, runs)]
    const network = {
      self: id,
      addresses: () => addressesOf(simulation, id),
      peers: () =>
        simulation.contacts(id).map((peer) => ({
          id: peer,
          addresses: addressesOf(simulation, peer),
          connected: simulation.reaches(id, peer),
          ...((simulation.machine(peer).role ?? 'home') !== 'home' && { visitor: true as const })
        }))
    }
    // Events are not logged, because `network.story()` shows what has happened.
    const health = new Health(diskOf(this.#init), () => {}, clock)
    health.classes = classes
    health.begin({
      ...{ node, network, counters, quorum, requests },
      isOpen: () => false,
      isStrict: settings.strict,
      copies: new Copies(requests, health.refusals, clock),
      stores: (key) => simulation.keys(id).includes(key),
      hasSetAside: () => simulation.machine(id).disk.aside.size > 0,
      addressBook: { nodes: new Map() }
    })
    current.operated = operating({
      ...{ settings, node, network, classes, health, requests, startedAt },
      counters: {
        all: () =>
          Object.fromEntries(
            Object.entries(counters.all()).filter(([name]) => OF_CLIENT.test(name))
          )
      },
      audience: { names: [] },
      deployedLimits: () => (trust.isPrivate ? settings.deployedLimits : undefined),
      records: () => simulation.keys(id).length,
      addressesOf: (member) => addressesOf(simulation, member.id)
    })
    return current.operated
  }
}

export function addressesOf(simulation: Simulation, node: string): string[] {
  const { address } = simulation.machine(node)
  return [`/${address.includes(':') ? 'ip6' : 'ip4'}/${address}/tcp/4001`]
}

/** @param runs whether the process still runs */
function clockOf({ id, simulation, time }: SimulatedNode, runs: () => boolean): HealthClock {
  const sleep = (ms: number) => time.waitInBackground(() => false, simulation.now + ms)
  return {
    steady: () => simulation.machine(id).steady,
    wall: () => simulation.clock(id),
    sleep,
    every: (ms, act) => {
      let isStopped = false
      const repeat = async (): Promise<void> => {
        for (; !isStopped && runs(); await sleep(ms)) act()
      }
      void repeat()
      return () => {
        isStopped = true
      }
    },
    jitter: () => 0.5
  }
}

function requestsOf(
  { id, simulation, time }: SimulatedNode,
  runs: () => boolean
): OperatorRequests {
  const requests: OperatorRequests = new OperatorRequests(async (input) => {
    if (!runs()) return requests.stop()
    const request = input as Parameters<Simulation['question']>[1] & { readonly id: number }
    const asked = simulation.question(id, request)
    await time.waitInBackground(() => asked.report !== undefined || asked.broken)
    if (asked.report === undefined) requests.stop()
    else requests.note({ ...asked.report, id: request.id })
  })
  return requests
}

/** A test cannot make a disk fail, and a simulated one has no size. */
function diskOf({ id, simulation }: SimulatedNode) {
  return {
    refusal: undefined,
    warnings: [],
    space: undefined,
    tryAgain: async () => {},
    get copiesWritten() {
      return simulation.machine(id).disk.copiesWritten
    }
  }
}

/**
 * The members that need a real machine. They act as on a node without a data folder or an identity
 * provider.
 */
export const NOT_SIMULATED: Pick<HalleyNode, 'timings' | 'compact' | 'identify'> = {
  // The disk and the handlers take no real time.
  timings: () => [],
  compact: async () => ({ databaseBytes: 0, freedBytes: 0 }),
  identify: async () => {
    const message = 'the test network has no identity provider; use node.as(user, claims)'
    throw new HalleyError('SIGN_IN_UNSUPPORTED', message)
  }
}
