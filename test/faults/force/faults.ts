// The faults that can be injected into a cluster of real nodes. A fault's `strike` begins it, and
// returns a `Struck`, whose `heal` ends it.
import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import type { Prng } from '@halley/basics'
import { backUp, restoreLive } from './backups.ts'
import type { Cluster } from './cluster.ts'
import { copyFolder, damageFile, fillDisk, freeDisk, lockDisk, removeData } from './disk-faults.ts'

/** A fault that has begun. */
export interface Struck {
  /** A description for the report. */
  readonly what: string
  /** The nodes that need not answer while the fault lasts. */
  readonly out: readonly string[]
  /** Ends the fault. It may return a text for the report. */
  heal(): Promise<unknown>
}

export interface Fault {
  readonly name: string
  /** The shortest and the longest time that it lasts, in milliseconds. */
  readonly min: number
  readonly max: number
  strike(cluster: Cluster, prng: Prng): Promise<Struck>
}

/** Picks `count` different names. */
function some<T>(count: number, names: readonly T[], prng: Prng): T[] {
  const left = [...names]
  return Array.from({ length: count }, () => left.splice(prng.below(left.length), 1)[0] as T)
}

function others(names: readonly string[], few: readonly string[]): string[] {
  return names.filter((name) => !few.includes(name))
}

function minority(names: readonly string[]): number {
  return Math.floor((names.length - 1) / 2)
}

function killOf(name: string, count: (names: readonly string[]) => number): Fault {
  return {
    name,
    min: 2_000,
    max: 4_000,
    async strike(cluster, prng) {
      const out = some(count(cluster.names), cluster.names, prng)
      await cluster.kill(...out)
      return { what: `kill -9 ${out.join(' ')}`, out, heal: () => cluster.up(...out) }
    }
  }
}

const kill = killOf('kill', minority)

const blackout: Fault = {
  name: 'blackout',
  min: 100,
  max: 500,
  async strike(cluster) {
    await cluster.kill(...cluster.names)
    return { what: 'kill -9 of all', out: cluster.names, heal: () => cluster.up(...cluster.names) }
  }
}

const pause: Fault = {
  name: 'pause',
  min: 1_500,
  max: 5_000,
  async strike(cluster, prng) {
    const out = some(1 + prng.below(minority(cluster.names)), cluster.names, prng)
    for (const name of out) cluster.pause(name)
    const heal = async (): Promise<void> => {
      for (const name of out) cluster.resume(name)
    }
    return { what: `SIGSTOP ${out.join(' ')}`, out, heal }
  }
}

const partition: Fault = {
  name: 'partition',
  min: 2_000,
  max: 5_000,
  async strike(cluster, prng) {
    const few = some(minority(cluster.names), cluster.names, prng)
    const many = others(cluster.names, few)
    await cluster.proxies.between(few, many, { cut: true })
    const heal = (): Promise<void> => cluster.proxies.between(few, many, {})
    return { what: `${few.join(' ')} | ${many.join(' ')}`, out: few, heal }
  }
}

const partial: Fault = {
  name: 'partial',
  min: 2_000,
  max: 5_000,
  async strike({ proxies, names }, prng) {
    // At least one node still reaches all others.
    const apart = some(2 + prng.below(names.length - 2), names, prng)
    const left = apart.slice(0, 1 + prng.below(apart.length - 1))
    const right = others(apart, left)
    await proxies.between(left, right, { cut: true })
    const what = `${left.join(' ')} | ${right.join(' ')}, while ${others(names, apart).join(' ')} reach both`
    return { what, out: [], heal: () => proxies.between(left, right, {}) }
  }
}

const clock: Fault = {
  name: 'clock',
  min: 2_000,
  max: 4_000,
  async strike(cluster, prng) {
    const wrong = some(minority(cluster.names), cluster.names, prng).map(
      (name) => [name, prng.pick([-1, 1]) * prng.pick([20, 900, 86_400, 40_000_000])] as const
    )
    for (const [name, seconds] of wrong) cluster.setClock(name, 1_000 * seconds)
    const heal = async (): Promise<void> => {
      for (const [name] of wrong) cluster.setClock(name, 0)
    }
    return {
      what: wrong.map(([name, seconds]) => `${name} is ${seconds} s ahead`).join(', '),
      out: [],
      heal
    }
  }
}

const oneWay: Fault = {
  name: 'one-way',
  min: 2_000,
  max: 4_000,
  async strike(cluster, prng) {
    const from = some(1, cluster.names, prng)
    const to = others(cluster.names, from)
    const isOutward = prng.chance(0.5)
    const set = (cut: boolean): Promise<void> =>
      isOutward
        ? cluster.proxies.weather(from, to, { cut })
        : cluster.proxies.weather(to, from, { cut })
    await set(true)
    return {
      what: isOutward ? `${from} is not heard` : `${from} does not hear`,
      out: from,
      heal: () => set(false)
    }
  }
}

const flap: Fault = {
  name: 'flap',
  min: 2_000,
  max: 4_000,
  async strike(cluster, prng) {
    const few = some(1, cluster.names, prng)
    const many = others(cluster.names, few)
    const ms = 100 + prng.below(400)
    let cut = false
    const flapping = setInterval(() => {
      cut = !cut
      void cluster.proxies.between(few, many, { cut })
    }, ms)
    const heal = async (): Promise<void> => {
      clearInterval(flapping)
      await cluster.proxies.between(few, many, {})
    }
    return { what: `${few} comes and goes every ${ms} ms`, out: few, heal }
  }
}

const reset: Fault = {
  name: 'reset',
  min: 1_000,
  max: 2_000,
  async strike(cluster, prng) {
    const few = some(1, cluster.names, prng)
    const resetting = setInterval(
      () => void cluster.proxies.break(few, others(cluster.names, few)),
      250
    )
    const heal = async (): Promise<void> => clearInterval(resetting)
    return { what: `all connections of ${few} are reset, again and again`, out: few, heal }
  }
}

const slow: Fault = {
  name: 'slow',
  min: 2_000,
  max: 4_000,
  async strike({ proxies, names }, prng) {
    const delayMs = 10 + prng.below(70)
    await proxies.weather(names, names, { delayMs, jitterMs: delayMs })
    const heal = (): Promise<void> => proxies.weather(names, names, {})
    return { what: `${delayMs} to ${2 * delayMs} ms on every way`, out: [], heal }
  }
}

const loss: Fault = {
  name: 'loss',
  min: 2_000,
  max: 4_000,
  async strike({ proxies, names }, prng) {
    const percent = 1 + prng.below(10)
    await proxies.weather(names, names, { loss: percent / 100, delayMs: 1 })
    const heal = (): Promise<void> => proxies.weather(names, names, {})
    return { what: `${percent} % of all pieces are lost`, out: [], heal }
  }
}

const fullDisk: Fault = {
  name: 'full-disk',
  min: 2_000,
  max: 4_000,
  async strike(cluster, prng) {
    const [name] = some(1, cluster.names, prng) as [string]
    const pid = cluster.pid(name)
    fillDisk(pid, cluster.processes.folderOf(name))
    await fillDataFile(cluster, name)
    const heal = async (): Promise<void> => {
      if (cluster.pid(name) === pid) freeDisk(pid)
    }
    return { what: `the disk of ${name} is full`, out: [], heal }
  }
}

/** Puts large objects until the data file has no free pages left. A node keeps some in reserve. */
async function fillDataFile(cluster: Cluster, name: string): Promise<void> {
  const body = JSON.stringify({ value: 'x'.repeat(90_000) })
  const headers = { 'content-type': 'application/json' }
  const http = cluster.http(name)
  for (let at = 0; at < 60; at += 6) {
    const puts = Array.from({ length: 6 }, async (_, next) => {
      const url = `${http}/v1/objects/ballast-${performance.now()}-${at + next}`
      await (
        await fetch(url, { method: 'PUT', headers, body, signal: AbortSignal.timeout(10_000) })
      ).arrayBuffer()
    })
    await Promise.allSettled(puts)
  }
}

const damage: Fault = {
  name: 'damage',
  min: 100,
  max: 500,
  async strike(cluster, prng) {
    const out = some(1, cluster.names, prng)
    const [name] = out as [string]
    await cluster.kill(name)
    const what = damageFile(cluster.processes.folderOf(name), prng)
    const heal = async (): Promise<string> =>
      (await cluster.upDamaged(name)) ? 'refilled as a whole' : 'taken as it is'
    return { what: `the data file of ${name}: ${what}`, out, heal }
  }
}

const readOnly: Fault = {
  name: 'read-only',
  min: 2_000,
  max: 4_000,
  async strike(cluster, prng) {
    const [name] = some(1, cluster.names, prng) as [string]
    const pid = cluster.pid(name)
    lockDisk(pid)
    const heal = async (): Promise<void> => {
      if (cluster.pid(name) === pid) freeDisk(pid)
    }
    return { what: `${name} can write to no file`, out: [], heal }
  }
}

const wipe: Fault = {
  name: 'wipe',
  min: 100,
  max: 500,
  async strike(cluster, prng) {
    const name = prng.pick(cluster.names)
    await cluster.kill(name)
    removeData(cluster.processes.folderOf(name))
    return {
      what: `${name} loses its data, and keeps its identity`,
      out: [name],
      heal: () => cluster.up(name)
    }
  }
}

/** @param chosen the node to replace. Default: any */
export function replacementOf(chosen?: string): Fault {
  return {
    name: 'replace',
    min: 2_000,
    max: 4_000,
    async strike(cluster, prng) {
      const name = chosen ?? prng.pick(cluster.names)
      const id = await cluster.lose(name)
      const heal = async (): Promise<void> => {
        await cluster.forget(id)
        await cluster.up(name)
      }
      return {
        what: `${name} is lost with its disk, and a new node replaces it`,
        out: [name],
        heal
      }
    }
  }
}

/** Stops one node as an operator does, and starts it again at once. */
function restartOf(name: string): Fault {
  return {
    name: 'restart',
    min: 0,
    max: 0,
    async strike(cluster) {
      await cluster.stop(name)
      return { what: `SIGTERM ${name}`, out: [name], heal: () => cluster.up(name) }
    }
  }
}

const compact: Fault = {
  name: 'compact',
  min: 100,
  max: 500,
  async strike(cluster, prng) {
    const name = prng.pick(cluster.names)
    await cluster.command('compact', '--node', cluster.http(name) as string)
    return { what: `${name} is compacted`, out: [], heal: async () => {} }
  }
}

const backup: Fault = {
  name: 'backup',
  min: 100,
  max: 500,
  async strike(cluster) {
    await backUp(cluster)
    return { what: 'all nodes are backed up', out: [], heal: async () => {} }
  }
}

function restoreOf(name: string, isOrdered: boolean): Fault {
  return {
    name,
    min: 100,
    max: 500,
    async strike(cluster) {
      await restoreLive(cluster, isOrdered)
      return { what: 'an object is restored from a backup', out: [], heal: async () => {} }
    }
  }
}

/**
 * How long to wait between pausing a node and copying its folder. A paused process still finishes
 * the system calls that it has begun.
 */
const SETTLE_MS = 300

const olderCopy: Fault = {
  name: 'older-copy',
  min: 2_000,
  max: 4_000,
  async strike(cluster, prng) {
    const name = prng.pick(cluster.names)
    const [folder, copy] = [cluster.processes.folderOf(name), cluster.processes.folderOf('copy')]
    cluster.pause(name)
    await setTimeout(SETTLE_MS)
    copyFolder(folder, copy)
    cluster.resume(name)
    const heal = async (): Promise<void> => {
      await cluster.kill(name)
      copyFolder(copy, folder)
      // If the node began its write-ahead log after the copy was made, the log does not match the
      // copy. The node would refuse to start, and ask the operator to remove the log.
      if (!existsSync(join(copy, 'halley.log')))
        await rm(join(folder, 'halley.log'), { force: true })
      await rm(copy, { recursive: true })
      await cluster.up(name)
    }
    return {
      what: `${name} restarts with an older copy written over its folder`,
      out: [name],
      heal
    }
  }
}

export const FAULTS: readonly Fault[] = [
  kill,
  blackout,
  pause,
  partition,
  oneWay,
  flap,
  reset,
  slow,
  loss,
  fullDisk,
  damage,
  compact,
  backup,
  restoreOf('restore', false),
  olderCopy
]

export const ORDERED_FAULTS: readonly Fault[] = [
  ...FAULTS,
  killOf('kill-one', () => 1),
  partial,
  clock,
  wipe,
  restoreOf('restore-ordered', true)
]

/**
 * Returns all faults, or those named, in a random order. Each occurs once, so that no second disk
 * is damaged before the first is repaired.
 */
export function drawFaults(prng: Prng, names?: readonly string[], all = FAULTS): Fault[] {
  const meant = all.filter(({ name }) => names === undefined || names.includes(name))
  return some(meant.length, meant, prng)
}

/** The faults of `npm run force -- operate`, in their order. */
export const OPERATION = ['restart', 'kill', 'partition', 'full-disk', 'read-only', 'replace']

/** The faults of this name: a restart of each node, or one fault. */
export function faultsCalled(name: string, nodes: readonly string[]): Fault[] {
  if (name === 'restart') return nodes.map(restartOf)
  const fault = [...FAULTS, readOnly, replacementOf()].find((one) => one.name === name)
  if (fault === undefined) throw new Error(`no such fault: ${name}`)
  return [fault]
}
