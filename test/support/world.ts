// The simulator's world without randomness: no message is lost, no disk fails, and work takes no
// time. Tests of the cores script it.

import assert from 'node:assert/strict'
import { createPrng, type Millis } from '@halley/basics'
import type { NodeId } from '@halley/model'
import type { NodeOptions } from '@halley/node/cores'
import { Agenda } from '../../packages/measuring/simulator/src/world/agenda.ts'
import { EPOCH_MS } from '../../packages/measuring/simulator/src/world/clock.ts'
import {
  Disk,
  type DiskOptions,
  type Store
} from '../../packages/measuring/simulator/src/world/disk.ts'
import type { Build } from '../../packages/measuring/simulator/src/world/host.ts'
import { exactly } from '../../packages/measuring/simulator/src/world/latency.ts'
import { OVERLAY_DEFAULTS } from '../../packages/measuring/simulator/src/world/network/overlay.ts'
import { SIMULATED_DEFAULTS } from '../../packages/measuring/simulator/src/world/options.ts'
import type { Handle } from '../../packages/measuring/simulator/src/world/sandbox.ts'
import { Trace, type TraceEvent } from '../../packages/measuring/simulator/src/world/trace.ts'
import { World } from '../../packages/measuring/simulator/src/world/world.ts'

const INSTANT = exactly(0)

const PERFECT_DISK: DiskOptions = {
  storing: INSTANT,
  loading: INSTANT,
  storeFails: 0,
  loadFails: 0,
  commits: 'alone'
}

/** The simulator's disk by itself, for tests of a single core. */
export class PerfectDisk extends Disk {
  readonly #agenda: Agenda

  constructor() {
    const agenda = new Agenda()
    const trace = new Trace(() => 0)
    trace.listen(() => {})
    super('perfect', PERFECT_DISK, agenda, trace, createPrng('perfect'))
    this.#agenda = agenda
  }

  /** Stores a record. It is durable when this returns. */
  write(store: Store): void {
    this.store(store, assert.ok)
    this.#agenda.run(0)
  }
}

export interface PerfectWorldInit {
  readonly options?: Partial<NodeOptions>
  /** The wall clocks at the start. */
  readonly time: Millis
  readonly build: Build
  readonly handle?: Handle
  readonly onEvent?: (event: TraceEvent) => void
}

export class PerfectWorld extends World {
  readonly #time: Millis

  constructor({ options, time, build, handle, onEvent }: PerfectWorldInit) {
    super(
      'perfect',
      {
        node: { ...SIMULATED_DEFAULTS, ...options },
        links: { latency: INSTANT, farthest: 1, loss: 0, duplication: 0, ordered: true },
        disk: PERFECT_DISK,
        overlay: OVERLAY_DEFAULTS,
        presence: {
          told: 1,
          noticing: INSTANT,
          connecting: INSTANT,
          forgetAfterMs: OVERLAY_DEFAULTS.forgetAfterMs
        },
        handling: INSTANT,
        bytes: true
      },
      build,
      { handle }
    )
    this.#time = time
    this.trace.listen((event) => {
      if (event.type === 'broken') assert.fail(event.message)
      if (event.type === 'threw') assert.fail(event.error)
      onEvent?.(event)
    })
  }

  /** What all wall clocks show. */
  get now(): Millis {
    return this.#time + Math.floor(this.agenda.now)
  }

  addAll(names: Iterable<NodeId>): void {
    for (const name of names) this.add(name, [], { offsetMs: this.#time - EPOCH_MS, drift: 0 })
  }

  /** Runs what takes no time. */
  settle(): void {
    this.agenda.run(this.agenda.now)
  }

  /** Lets time pass, or less of it if `isDone` returns true. */
  pass(ms: Millis, isDone?: () => boolean): void {
    // Hosts wake a fraction of a millisecond after a deadline.
    this.agenda.run(Math.floor(this.agenda.now) + ms + 0.5, isDone)
    this.settle()
  }
}
