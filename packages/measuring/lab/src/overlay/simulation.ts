// The lab's fastest runner: a discrete-event simulation of a DHT's routing alone. It runs a
// protocol (../protocols), but none of Halley's cores. docs/more/lab.md lists the limitations. Its
// parts:
//
//   world.ts        the clock, and shared state  host.ts       one machine
//   membership.ts   who joins and leaves         workload.ts   who asks for what
//   routing.ts      the steps of a lookup        transport.ts  a request's delay, loss and size
//   objects.ts      who holds which object       handles.ts    what a protocol can call
//   judge.ts        the row of a lookup          report.ts     the row of a node
//
// Two simplifications make it fast. A reply reflects the sender's table at the time when it
// arrives, not half a round trip earlier. And ids have only 30 bits (space.ts).
import type { Settings } from '../experiment/settings.ts'
import type { Peer } from '../protocols/peer.ts'
import type { Recorder } from '../rows.ts'
import { globalView, NodeHandle, type Parts } from './handles.ts'
import type { Host } from './host.ts'
import { SortedIds } from './ids.ts'
import { Membership } from './membership.ts'
import { Report } from './report.ts'
import { Routing } from './routing.ts'
import { beginRequests, firstPutAt, storeObjects } from './workload.ts'
import { World } from './world.ts'

/**
 * The limit on pending events is MIN_EVENTS plus this many for each node. Only a faulty protocol
 * reaches it.
 */
const MAX_EVENTS_PER_NODE = 500
const MIN_EVENTS = 2_000_000

const STATIC_MEMBERS = ['space', 'nodeMetrics', 'lookupMetrics', 'chooseId'] as const

export class Simulation {
  readonly world: World
  readonly routing: Routing
  /** The whole run, in small pieces of work. */
  readonly #steps: Iterator<void>
  /** The time of the first event. */
  #beginsAt = 0
  /** Events since the clock last moved. */
  #stalled = 0

  constructor(protocol: typeof Peer, settings: Settings, seed: number, recorder: Recorder) {
    const world = new World(settings, seed, protocol, recorder)
    const network = globalView(world)
    const routing = new Routing(world)
    const createPeer = (host: Host): Peer => {
      const peer = new protocol(new NodeHandle(host, parts))
      const misplaced = STATIC_MEMBERS.find((name) => name in peer)
      if (misplaced !== undefined)
        throw new TypeError(
          `${misplaced} belongs to the class, not to a node: write \`static ${misplaced}\``
        )
      if (peer.contacts instanceof SortedIds && peer.id === host.id) return peer
      throw new TypeError('the fields `id` and `contacts` belong to Peer: give yours other names')
    }
    this.world = world
    this.routing = routing
    const report = new Report(world)
    const membership = new Membership(world, report, network, createPeer)
    const parts: Parts = { world, network, routing, membership }
    this.#steps = this.#run(membership, report)
  }

  /**
   * Does up to `count` small pieces of work. Returns the share of the run that is done: 1 at the
   * end.
   */
  advance(count: number): number {
    const { world } = this
    for (let done = 0; done < count; done++) if (this.#steps.next().done) return 1
    this.#checkForFlood()
    return Math.min(
      0.999,
      Math.max(0, (world.now - this.#beginsAt) / (world.endsAt - this.#beginsAt))
    )
  }

  *#run(membership: Membership, report: Report): Generator<void> {
    const { world, routing } = this
    const { overlay, phases } = world.settings
    if (overlay.static) world.frozenAt = firstPutAt(world)
    yield* membership.populate(firstPutAt(world))
    this.#beginsAt = world.now
    storeObjects(world, routing)
    let at = 0
    for (const phase of phases) {
      world.at(at, () => {
        const before = world.phase
        world.phase = phase
        if (phase.measured) report.begin()
        membership.beginPhase(phase, before)
        // Set after the failures, so that the failed nodes are reported only if the previous phase
        // was measured.
        report.isMeasuring = phase.measured
        beginRequests(world, routing)
      })
      at += phase.duration
    }
    while (this.#fireNext()) yield
    if (membership.isClosed)
      world.recorder.warn?.(
        'No new node has become a member: a protocol’s join() has to call joined().'
      )
    yield* report.finish()
  }

  /** Returns false if the run is over. Measured lookups may finish after its end. */
  #fireNext(): boolean {
    const { world, routing } = this
    const before = world.now
    const event = world.queue.next()
    this.#stalled = world.now === before ? this.#stalled + 1 : 0
    if (event === undefined || (world.now >= world.endsAt && routing.measuredInFlight <= 0))
      return false
    event.fire()
    return true
  }

  #checkForFlood(): void {
    const { queue, settings, online } = this.world
    const max = MIN_EVENTS + MAX_EVENTS_PER_NODE * online.length + settings.workload.objects
    if (queue.size > max)
      throw new RangeError(
        `more than ${max} messages and timers are pending: does each cause several others?`
      )
    if (this.#stalled > max)
      throw new RangeError(
        `the clock has stood still for ${max} events: does a timer of 0 ms set itself again?`
      )
  }
}
