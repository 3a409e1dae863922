// Injects the faults of a simulation's plan (../plan/plan.ts) at their times, and ends them all
// when the clients are done.
import type { Millis } from '@halley/basics'
import { mayExport, type NodeId } from '@halley/model'
import { addParticipant } from '../odd/oddities.ts'
import { type FaultStep, FOUNDING_MS, type Plan } from '../plan/plan.ts'
import type { Host } from '../world/host.ts'
import { steady } from '../world/latency.ts'
import type { Report, World } from '../world/world.ts'

/** How long after the last fault an operator removes the dead nodes of a ring. */
const OPERATOR_MS = 10_000

/** The faults by which a node loses data. */
const HARMS: ReadonlySet<FaultStep['do']> = new Set(['die', 'remove', 'restore', 'wipe', 'damage'])

/**
 * An operator has forced a recovery of these groups of ordered objects. With 'all', they are
 * created again.
 */
export interface Recovery {
  readonly at: Millis
  readonly groups: 'all' | readonly number[]
}

export class Faults {
  readonly recoveries: Recovery[] = []
  /** The nodes that have lost data, once for each time. */
  readonly harms: NodeId[] = []
  readonly #plan: Plan
  readonly #world: World
  /** When each sleeping node wakes. */
  readonly #asleep = new Map<NodeId, Millis>()
  /** Nodes that stay cut off, even if a shorter cut of their links ends. */
  readonly #unplugged = new Map<NodeId, Millis>()
  #over = false

  constructor(plan: Plan, world: World) {
    this.#plan = plan
    this.#world = world
  }

  /** Call this when the first nodes have just started. */
  begin(): void {
    for (const step of this.#plan.faults)
      this.#later(FOUNDING_MS + step.atMs, () => this.strike(step))
  }

  /** Whether all sleeps of the plan are over. */
  get isAwake(): boolean {
    const { now } = this.#world.agenda
    return this.#plan.faults.every(
      (step) => step.do !== 'sleep' || FOUNDING_MS + step.atMs + step.forMs < now
    )
  }

  /** Ends all faults. Every node that has not died is up, and no message is lost any more. */
  end(): void {
    this.#over = true
    const { links, hosts } = this.#world
    links.options = {
      ...links.options,
      latency: steady(links.options.latency),
      loss: 0,
      duplication: 0
    }
    for (const host of hosts.values()) {
      links.slow(host.id, 1)
      // A broken disk works again after a restart of its node.
      if (host.disk.isBroken) this.#world.crash(host.id)
      host.disk.heal()
      for (const hang of Object.values(host.hangs)) hang.end()
      host.wake()
      this.#world.start(host.id)
    }
    for (const from of hosts.keys())
      for (const to of hosts.keys()) if (from !== to) this.#world.heal(from, to)
    this.#world.agenda.after(OPERATOR_MS, () => this.#removeDead())
  }

  /** In a ring, other nodes replace a dead one only after an operator has removed it. */
  #removeDead(): void {
    if (this.#plan.world.node.placement !== 'ring') return
    for (const { id, gone } of this.#world.hosts.values()) if (gone) this.#remove(id)
  }

  /** An operator asks `node` to force the recovery of all groups that have lost their majority. */
  recover(node: NodeId, done = (): void => {}): void {
    // On an open network, the operator first names that node in every node's `--allow-export`.
    for (const { options } of this.#world.hosts.values())
      if (!mayExport(options, node))
        Object.assign(options, { exporters: [...(options.exporters ?? []), node] })
    const told = (report: Report): void => {
      const found = report.type === 'operator.surveyed' ? report.groups : []
      const lost = found.filter(({ state }) => state === 'lost').map(({ group }) => group)
      if (found.length === 0 || lost.length > 0)
        this.recoveries.push({
          at: this.#world.agenda.now,
          groups: found.length === 0 ? 'all' : lost
        })
      done()
    }
    this.#world.question(node, { type: 'order.recover' }, { told, broken: done })
  }

  /** Injects one fault now. */
  strike(step: FaultStep): void {
    if (this.#over) return
    if ('node' in step && HARMS.has(step.do)) this.harms.push(step.node)
    switch (step.do) {
      case 'join':
        return this.#join(step.node, step.via)
      case 'die':
        return this.#destroy(() => this.#crash(step.node, true))
      case 'leave':
        return this.#world.leave(step.node, step.node)
      case 'remove':
        return this.#remove(step.node)
      case 'crash':
        this.#crash(step.node)
        return this.#later(step.forMs, () => this.#start(step.node))
      case 'restore':
        return this.#restore(step)
      case 'stall':
        return this.#at(step.node)?.stall(step.forMs)
      case 'sleep':
        return this.#sleep(step)
      case 'clock':
        return this.#at(step.node)?.stepClock(step.byMs)
      case 'break':
        if (this.#at(step.from) !== undefined && this.#at(step.to) !== undefined)
          this.#world.presence.broke(step.from, step.to)
        return
      case 'cut':
        return this.#cut(step.from, step.to, step.forMs)
      case 'partition':
        return this.#partition(step.from, step.forMs)
      case 'flap':
        return this.#flap(step, this.#world.agenda.now + step.forMs)
      case 'slow-links':
        this.#world.links.slow(step.node, step.factor)
        return this.#later(step.forMs, () => this.#world.links.slow(step.node, 1))
      case 'hang':
        this.#at(step.node)?.hangs[step.part].begin()
        return this.#later(step.forMs, () => this.#at(step.node)?.hangs[step.part].end())
      case 'corrupt':
        return this.#at(step.node)?.disk.corrupt(step.key)
      case 'wipe':
        return this.#replaceDisk(step.node, () => this.#world.host(step.node).disk.wipe())
      case 'damage':
        return this.#at(step.node)?.disk.order.damage(step.which)
      case 'recover':
        // Skipped at a node that knows of no groups. There it would create a second set of groups,
        // which cannot be repaired.
        return this.#at(step.node)?.node?.groups === undefined ? undefined : this.recover(step.node)
      // These are read from the plan elsewhere: by ../ordered/aims.ts, ../dishonest/liar.ts and
      // `#join`.
      case 'aim':
      case 'lie':
      case 'odd':
        return
      default:
        return this.#disk(step)
    }
  }

  #disk(step: FaultStep & { do: 'slow-disk' | 'full-disk' | 'broken-disk' }): void {
    const disk = this.#at(step.node)?.disk
    if (disk === undefined) return
    if (step.do === 'slow-disk') {
      disk.addMs = step.addMs
      this.#later(step.forMs, () => (disk.addMs = 0))
    } else if (step.do === 'full-disk') {
      disk.isFull = true
      this.#later(step.forMs, () => (disk.isFull = false))
    } else if (this.#at(step.node)?.isUp) {
      disk.isBroken = true
      this.#later(step.forMs, () => {
        this.#crash(step.node)
        this.#start(step.node)
      })
    }
  }

  #crash(node: NodeId, forGood = false): void {
    if (this.#at(node) !== undefined) this.#world.crash(node, forGood)
  }

  #start(node: NodeId): void {
    const isAsleep = (this.#asleep.get(node) ?? 0) > this.#world.agenda.now
    if (!isAsleep && this.#at(node) !== undefined) this.#world.start(node)
  }

  #restore({ node, forMs, unnoticed }: FaultStep & { do: 'restore' }): void {
    const restore = this.#at(node)?.disk.backUp({ isNoticed: unnoticed !== true })
    if (restore !== undefined) this.#later(forMs, () => this.#replaceDisk(node, restore))
  }

  #replaceDisk(node: NodeId, replace: () => void): void {
    const host = this.#at(node)
    if (host === undefined || host.gone || host.left) return
    this.#crash(node)
    this.#destroy(replace)
    this.#start(node)
  }

  /**
   * Runs `destroyDisk`. If that disk was the last one with the record of the groups' creation
   * (`F`), the cluster begins again, empty.
   */
  #destroy(destroyDisk: () => void): void {
    const isFounded = (): boolean =>
      [...this.#world.hosts.values()].some(
        ({ gone, disk }) => !gone && disk.order.read('F') !== undefined
      )
    const wasFounded = isFounded()
    destroyDisk()
    if (wasFounded && !isFounded())
      this.recoveries.push({ at: this.#world.agenda.now, groups: 'all' })
  }

  // A suspended machine is also cut off, because on a real network, connections to it would break.
  #sleep({ node, forMs, off, unplugged }: FaultStep & { do: 'sleep' }): void {
    const host = this.#at(node)
    if (host === undefined) return
    if (unplugged) {
      this.#unplugged.set(node, this.#world.agenda.now + forMs)
      this.#later(forMs, () => this.#unplugged.delete(node))
      return this.#partition([node], forMs)
    }
    this.#asleep.set(node, this.#world.agenda.now + forMs)
    if (off) {
      this.#crash(node)
      this.#later(forMs, () => this.#start(node))
    } else {
      host.suspend(forMs)
      this.#partition([node], forMs)
    }
  }

  #join(node: NodeId, via: NodeId): void {
    const at = this.#plan.nodes.indexOf(node)
    const clock = this.#plan.clocks[at]
    if (clock === undefined || this.#at(node) !== undefined) return
    const { faults, behindNat } = this.#plan
    const [oddity] = faults.flatMap((fault) =>
      fault.do === 'odd' && fault.node === node ? fault.how : []
    )
    addParticipant(this.#world, node, [via], clock, { oddity, behindNat: behindNat.includes(node) })
    // An unplugged node does not reach a newcomer either. The cut ends just after it is plugged in
    // again.
    for (const [other, until] of this.#unplugged) {
      this.#cut([node], [other], until + 1 - this.#world.agenda.now)
      this.#cut([other], [node], until + 1 - this.#world.agenda.now)
    }
  }

  #remove(node: NodeId): void {
    // Only a member that knows the node can remove it.
    const knows = ({ disk }: Host): boolean =>
      disk.membership?.members.some(({ id }) => id === node) ?? false
    const operator = [...this.#world.hosts.values()].find(
      (host) => host.isUp && host.id !== node && knows(host)
    )
    if (operator !== undefined) this.#world.leave(operator.id, node)
  }

  #partition(from: readonly NodeId[], forMs: Millis): void {
    const others = [...this.#world.hosts.keys()].filter((node) => !from.includes(node))
    this.#cut(from, others, forMs)
    this.#cut(others, from, forMs)
  }

  #cut(from: readonly NodeId[], to: readonly NodeId[], forMs: Millis): void {
    const { hosts } = this.#world
    const pairs = from
      .flatMap((a) => to.map((b) => [a, b] as const))
      .filter(([a, b]) => a !== b && hosts.has(a) && hosts.has(b))
    for (const [a, b] of pairs) this.#world.cut(a, b)
    this.#later(forMs, () => {
      for (const [a, b] of pairs)
        if (!this.#unplugged.has(a) && !this.#unplugged.has(b)) this.#world.heal(a, b)
    })
  }

  #flap(step: FaultStep & { do: 'flap' }, until: Millis): void {
    const { from, to, downMs, upMs } = step
    if (this.#world.agenda.now >= until) return
    this.#cut([from], [to], downMs)
    this.#cut([to], [from], downMs)
    this.#later(downMs + upMs, () => this.#flap(step, until))
  }

  /** Runs the action after `ms`, unless the faults have been ended by then. */
  #later(ms: Millis, action: () => void): void {
    this.#world.agenda.after(ms, () => {
      if (!this.#over) action()
    })
  }

  /** The node's machine, or undefined if it has not joined yet. */
  #at(node: NodeId): Host | undefined {
    return this.#world.hosts.get(node)
  }
}
