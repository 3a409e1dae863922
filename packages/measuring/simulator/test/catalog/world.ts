// A seeded world for lease.test.ts. The catalog lists the deployed classes. Each node uses its copy
// of it under a lease, which it renews by reading the catalog (a "check"). The rules are in
// ordered/class-model/src/lease.ts.
//
// Nodes serve calls and deploy classes, while they are cut off, paused, suspended and restarted,
// and their clocks drift and jump. The catalog itself is a linearizable counter here; the worlds of
// `--ordered` check that Raft provides one.

import { createPrng, type Millis, type Prng } from '@halley/basics'
import type { Lease, LeaseEffect, LeaseInit, LeaseTime, Spreading } from '@halley/class-model'
import { Agenda } from '../../src/world/agenda.ts'

export type Build = (init: LeaseInit) => Lease

export interface Result {
  readonly violations: string[]
  /** How often each situation occurred. */
  readonly seen: Map<string, number>
}

const FAULTS_MS = 90_000
const QUIET_MS = 40_000
const NO_MAJORITY = { code: 'NO_MAJORITY', message: 'no leader' } as const

/**
 * A check of this length counts as slow. The lease's grace is a little longer, by any node's clock.
 */
const SLOW_MS = 950

/**
 * A little longer than the lease. A node that was paused for this long may have missed a deploy.
 */
const LONG_PAUSE_MS = 3_100

interface Call {
  readonly isOrdered: boolean
  readonly at: Millis
  /** The highest revision whose deploy had returned when the call began. */
  readonly promised: number
}

class World implements Result {
  readonly agenda = new Agenda()
  readonly violations: string[] = []
  readonly seen = new Map<string, number>()
  readonly hosts: Host[]
  readonly prng: Prng
  readonly build: Build
  /** The catalog's current revision. */
  stored = 1
  /** The highest revision whose deploy has returned. */
  promised = 1
  /** Until then the catalog's group has no leader, although most other groups have one. */
  lostUntil = 0

  constructor(seed: string, build: Build) {
    this.prng = createPrng(`${seed}/catalog`)
    this.build = build
    this.hosts = Array.from({ length: 3 + this.prng.below(3) }, (_, at) => new Host(`n${at}`, this))
  }

  note(situation: string): void {
    this.seen.set(situation, (this.seen.get(situation) ?? 0) + 1)
  }

  report(check: string, message: string): void {
    this.violations.push(`${check}: ${message}, at ${Math.round(this.agenda.now)} ms`)
  }

  /** Mostly short, and sometimes longer than the lease. */
  latency(): Millis {
    const isSlow = this.agenda.now < FAULTS_MS && this.prng.chance(0.08)
    return 1 + this.prng.below(isSlow ? 5_000 : 40)
  }
}

class Host {
  readonly id: string
  readonly #world: World
  /** Up to 1.5 % fast or slow. */
  readonly #rate: number
  #offsets = { steady: 0, wall: 0 }
  #lease!: Lease
  #revision = 1
  #calls: Call[] = []
  readonly #deploys = new Set<Spreading>()
  #cutUntil = 0
  #pausedUntil = 0
  /**
   * What the checker knows of this node's checks: when those in flight began, and how the last one
   * ended.
   */
  readonly #checks = new Set<{ readonly at: Millis }>()
  #wasTroubled = false
  #isOnlyCatalogLost = false

  constructor(id: string, world: World) {
    this.id = id
    this.#world = world
    this.#rate = 0.985 + 0.03 * world.prng.next()
    this.#start()
  }

  get isIdle(): boolean {
    return this.#calls.length + this.#deploys.size + this.#checks.size === 0
  }

  call(isOrdered: boolean): void {
    this.#after(0, () => {
      const call = { isOrdered, at: this.#world.agenda.now, promised: this.#world.promised }
      if (this.#lease.called(isOrdered, this.#now())) return void this.#calls.push(call)
      if (this.#calls.some((earlier) => earlier.isOrdered === isOrdered))
        this.#world.report('order', `a call at ${this.id} overtakes one that waits`)
      this.#serve(call)
    })
  }

  deploy(): void {
    this.#after(0, () => {
      if (!this.#reachesCatalog) return
      this.#adopt(++this.#world.stored)
      const deploy = this.#lease.deployed()
      if (deploy === undefined) this.#world.promised = this.#revision
      else this.#deploys.add(deploy)
    })
  }

  fault(): void {
    const { prng, agenda } = this.#world
    const ms = prng.below(12_000)
    const fault = prng.pick([
      'cut',
      'pause',
      'suspension',
      'clock',
      'restart',
      'lie',
      'catalog'
    ] as const)
    if (agenda.now < this.#pausedUntil) return
    if (fault === 'cut') this.#cutUntil = agenda.now + ms
    else if (fault === 'catalog') this.#world.lostUntil = agenda.now + ms
    else if (fault === 'lie') this.#lease.heard(2 ** 40, 'stranger', this.#now())
    else if (fault === 'restart') this.#start()
    else if (fault === 'pause') this.#pausedUntil = agenda.now + ms
    // A lease needs one clock that counts the time, so a node's wall clock jumps only if its
    // machine is never suspended.
    else if (fault === 'clock' && this.#rate < 1) {
      this.#offsets.wall += prng.pick([-ms, ms])
      // Only a node that misses renewals depends on its clocks.
      this.#pausedUntil = agenda.now + ms
    } else if (fault === 'suspension' && this.#rate >= 1) {
      this.#pausedUntil = agenda.now + ms
      this.#offsets.steady -= ms * this.#rate
    }
    if (this.#pausedUntil - agenda.now > LONG_PAUSE_MS) this.#isOnlyCatalogLost = false
  }

  /** The copy on disk may be one revision behind. */
  #start(): void {
    this.#revision = Math.max(1, this.#revision - this.#world.prng.below(2))
    this.#calls = []
    this.#deploys.clear()
    this.#checks.clear()
    this.#wasTroubled = this.#isOnlyCatalogLost = false
    this.#lease = this.#world.build({
      revision: () => this.#revision,
      others: () => new Map(this.#peers.map((peer) => [peer.id, !this.#isCut && !peer.#isCut])),
      emit: (effect) => this.#carryOut(effect)
    })
  }

  get #peers(): Host[] {
    return this.#world.hosts.filter((host) => host !== this)
  }

  get #isCut(): boolean {
    return this.#world.agenda.now < this.#cutUntil
  }

  get #reachesCatalog(): boolean {
    return !this.#isCut && this.#world.agenda.now >= this.#world.lostUntil
  }

  #now(): LeaseTime {
    const ms = this.#world.agenda.now * this.#rate
    return { steady: ms + this.#offsets.steady, wall: ms + this.#offsets.wall }
  }

  /** A pause delays the action, and a restart drops it. */
  #after(ms: Millis, action: () => void, lease = this.#lease): void {
    const { agenda } = this.#world
    agenda.after(ms, () => {
      if (agenda.now < this.#pausedUntil)
        this.#after(this.#pausedUntil - agenda.now + this.#world.prng.next(), action, lease)
      else if (lease === this.#lease) action()
    })
  }

  #carryOut(effect: LeaseEffect): void {
    const world = this.#world
    if (effect.type === 'check') this.#check(effect.isForCalls)
    else if (effect.type === 'timer')
      this.#after(effect.ms / this.#rate, () => this.#lease.fired(effect.timer, this.#now()))
    else if (effect.type === 'spread') {
      this.#deploys.delete(effect.deploy)
      world.promised = Math.max(world.promised, effect.deploy.revision)
      world.note('a deploy returns')
    } else {
      const released = this.#calls.filter(({ isOrdered }) => isOrdered === effect.isOrdered)
      this.#calls = this.#calls.filter((call) => !released.includes(call))
      for (const call of released)
        if (effect.failure === undefined) this.#serve(call)
        else if (call.at < FAULTS_MS + QUIET_MS / 2) world.note(effect.failure.code)
        else world.report('served', `${this.id} fails a call long after the faults`)
    }
  }

  /** Reads the catalog. @param isForCalls undefined if the lease has not asked for it */
  #check(isForCalls?: boolean): void {
    const world = this.#world
    const [began, check] = [this.#now(), { at: world.agenda.now }]
    this.#checks.add(check)
    this.#after(world.latency(), () => {
      const found = this.#reachesCatalog ? world.stored : undefined
      this.#after(world.latency(), () => {
        this.#checks.delete(check)
        const reachesMost = found === undefined && this.#lease.reachesMostNodes()
        if (found !== undefined) {
          if (found > this.#revision) this.#adopt(found)
          this.#lease.renewed(began)
        } else if (isForCalls === undefined) return
        this.#wasTroubled = found === undefined || world.agenda.now - check.at >= SLOW_MS
        this.#isOnlyCatalogLost = reachesMost
        const failed = found === undefined ? { failure: NO_MAJORITY, reachesMost } : undefined
        if (isForCalls !== undefined) this.#lease.checked(isForCalls, failed, this.#now())
      })
    })
  }

  #adopt(revision: number): void {
    this.#revision = revision
    for (const peer of this.#peers) {
      if (this.#isCut || peer.#isCut) continue
      peer.#after(this.#world.latency(), () => {
        peer.#lease.heard(revision, this.id, peer.#now())
        if (revision > peer.#revision) peer.#check()
      })
    }
  }

  /**
   * The checker: a call uses every deploy that had returned when it began, but for the two
   * exceptions that the lease documents.
   */
  #serve({ isOrdered, promised }: Call): void {
    const world = this.#world
    const isSlow = this.#checks.values().some(({ at }) => world.agenda.now - at >= SLOW_MS)
    if (this.#revision >= promised) world.note('a call is current')
    else if (isOrdered && this.#isOnlyCatalogLost) world.note('only the catalog is lost')
    else if (!isOrdered && (this.#wasTroubled || isSlow)) world.note('the grace is over')
    else
      world.report(
        'current',
        `${this.id} uses revision ${this.#revision} after the deploy of ${promised}`
      )
  }
}

export function runCatalog(seed: string, build: Build): Result {
  const world = new World(seed, build)
  const { agenda, prng, hosts } = world
  const often = (everyMs: Millis, untilMs: Millis, act: (host: Host) => void): void => {
    for (let at = prng.below(everyMs); at < untilMs; at += prng.below(2 * everyMs))
      agenda.after(at, () => act(prng.pick(hosts)))
  }
  often(prng.pick([100, 500, 5_000]), FAULTS_MS + QUIET_MS, (host) => host.call(prng.chance(0.5)))
  often(4_000, FAULTS_MS + QUIET_MS, (host) => host.deploy())
  often(2_500, FAULTS_MS, (host) => host.fault())
  agenda.run(FAULTS_MS + 2 * QUIET_MS)
  // Nothing waits for ever, and nodes without calls stop checking.
  agenda.run(agenda.now + 5_000, () => hosts.some(({ isIdle }) => !isIdle))
  if (hosts.some(({ isIdle }) => !isIdle)) world.report('idle', 'a node still waits or checks')
  return world
}
