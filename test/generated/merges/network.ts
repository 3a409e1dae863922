// Runs the histories of a world on the test network, and records what their clients see.
// model/terms.ts defines the terms.
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { showDot } from '@halley/model'
import { createTestNetwork, type TestNetwork, type TestNode } from '@halley/testing'
import { HalleyError } from 'halley'
import { classCode } from '../../support/class-code.ts'
import type { Beat, History, World } from './histories.ts'
import {
  beatOf,
  type Code,
  OFFSETS,
  type Request,
  type Seen,
  type SeenVersion,
  START,
  timeOf
} from './model/terms.ts'
import { sourceOf } from './programs.ts'

export type Entry = { readonly beat: number } & (
  | { readonly is: 'split'; readonly sides: number }
  | { readonly is: 'heal' }
  | {
      readonly is: 'request'
      readonly side: number
      readonly request: Request
      readonly error?: string
    }
  /** The beat's timers have run on this side, and its lifetimes have ended. */
  | { readonly is: 'ticks'; readonly side: number }
  | { readonly is: 'seen'; readonly side: number; readonly seen: Seen }
  | { readonly is: 'fault'; readonly message: string }
)

/** Long enough for the other nodes to notice a change of the links. */
const NOTICE_MS = 12_000

/** @returns a trace for each history */
export async function runWorld({ seed, beats, histories }: World): Promise<Entry[][]> {
  const nodes = 2 * beats[0]!.sides.flat().length
  const options = { nodes, n: nodes, r: 2, w: 2, secrets: ['ours'], time: START, story: false }
  await using network = await createTestNetwork({ ...options, seed: `${seed}` })
  const clients = histories.map((history) => new Client(network, history))
  for (const client of clients) await client.begin()

  const nodesOf = (sites: readonly number[]) =>
    network.nodes.filter((_, at) => sites.includes(at >> 1))
  async function advanceTo(time: number) {
    assert.ok(network.time <= time, `a phase took ${network.time - time} ms too long`)
    await network.advance(time - network.time)
  }

  let previous: Beat = beats[0]!
  for (const [beat, { sides, down }] of beats.entries()) {
    if (sides.length > previous.sides.length) {
      for (const side of sides) network.partition(nodesOf(side))
      for (const { trace } of clients) trace.push({ beat, is: 'split', sides: sides.length })
    }
    if (sides.length < previous.sides.length) {
      network.heal()
      // Nodes that returned together could form a quorum, and run their timers before they meet the
      // rest.
      for (const node of nodesOf(previous.sides[previous.down ?? -1] ?? [])) {
        await network.advance(NOTICE_MS / 2)
        node.restart()
        await network.advance(NOTICE_MS / 2)
      }
      for (const { trace } of clients) trace.push({ beat, is: 'heal' })
    }
    previous = beats[beat]!

    const nodeAt = (side: number) => nodesOf(sides[side]!).at(-(beat % 2))!
    await advanceTo(timeOf(beat, OFFSETS.writes))
    for (const client of clients) {
      if (sides.length === 1) await client.look(nodeAt(0), beat, 0)
      for (const step of client.history.steps)
        if (step.beat === beat) await client.send(nodeAt(step.side), beat, step.side, step.request)
    }
    await advanceTo(timeOf(beat, OFFSETS.writes + 19_000))
    if (down !== undefined) for (const node of nodesOf(sides[down]!)) node.crash()

    await advanceTo(timeOf(beat, OFFSETS.expiry + 10_000))
    for (const side of sides.keys()) {
      if (side === down) continue
      for (const client of clients) {
        client.trace.push({ beat, is: 'ticks', side })
        await client.look(nodeAt(side), beat + 1, side)
      }
    }
  }
  for (const client of clients) client.checkReplicas(beats.length)
  return clients.map(({ trace }) => trace)
}

const classCodes = new Map<string, Promise<string>>()

class Client {
  readonly trace: Entry[] = []
  readonly history: History
  readonly #network: TestNetwork
  readonly #name: string
  readonly #key: string
  /** The editions by the hashes of their code. */
  readonly #editions = new Map<string | undefined, number>()
  #context: string | undefined
  #export: Parameters<TestNode['import']>[1] | undefined

  constructor(network: TestNetwork, history: History) {
    this.#network = network
    this.history = history
    this.#name = `history${history.number}`
    this.#key = history.code?.isClass ? `${this.#name}/one` : this.#name
  }

  async begin(): Promise<void> {
    const { code } = this.history
    if (code?.isClass) await this.#deploy(this.#network.nodes[0]!, code)
  }

  async send(node: TestNode, beat: number, side: number, request: Request): Promise<void> {
    try {
      await this.#send(node, request)
      this.trace.push({ beat, is: 'request', side, request })
    } catch (error) {
      if (!(error instanceof HalleyError)) throw error
      this.trace.push({ beat, is: 'request', side, request, error: error.code })
    }
    await this.look(node, beat, side, request.do === 'restore')
  }

  /**
   * @param mayTick whether an overdue timer may replace a version between the get and the
   *   inspection
   */
  async look(node: TestNode, beat: number, side: number, mayTick = false): Promise<void> {
    try {
      this.trace.push({ beat, is: 'seen', side, seen: await this.#get(node, mayTick) })
    } catch (error) {
      this.trace.push({ beat, is: 'fault', message: `a get has failed: ${error}` })
    }
  }

  checkReplicas(beat: number): void {
    const names = this.#network.replicas(this.#key).map(({ versions }) => {
      const live = versions.filter(
        ({ state, expiresAt = Infinity }) => state && expiresAt > this.#network.time
      )
      return `${live.map(({ version }) => version).sort()}`
    })
    if (new Set(names).size > 1)
      this.trace.push({ beat, is: 'fault', message: 'the replicas differ' })
  }

  async #send(node: TestNode, request: Request): Promise<unknown> {
    const key = this.#key
    switch (request.do) {
      case 'put':
        return node.put(key, {
          value: request.value,
          ...(request.hasContext && { context: this.#context! })
        })
      case 'create':
        return node.put(key, { code: await this.#textOf(request.code), ifAbsent: true })
      case 'deploy':
        return this.#deploy(node, request.code)
      case 'delete':
        return node.delete(key)
      case 'save':
        if (this.history.code) this.#export = (await node.exportOne(key)).objects[0]?.versions
        else this.#context = (await node.get(key)).context
        return
      case 'restore':
        return this.#export && node.import(key, this.#export)
    }
    const value = { changes: [...request.changes], answers: request.do === 'ask' }
    if (request.do === 'resolve')
      return node.put(key, { value, update: true, context: (await node.get(key)).context })
    if (!this.history.code?.isClass) return node.put(key, { value, update: true })
    const instance = node.object<Record<'apply' | 'ask', (changes: unknown) => void>>(
      this.#name,
      'one'
    )
    return value.answers ? instance.ask(value.changes) : instance.apply(value.changes)
  }

  async #deploy(node: TestNode, code: Code): Promise<unknown> {
    const text = await this.#textOf(code)
    if (!code.isClass) return node.deploy(this.#key, { code: text })
    return node.classes.deploy(this.#name, { code: text })
  }

  async #textOf(code: Code): Promise<string> {
    const source = sourceOf(code)
    const text = code.isClass ? await classCodes.getOrInsertComputed(source, classCode) : source
    if (!code.isClass) this.#editions.set(hash('sha256', text), code.edition)
    return text
  }

  async #inspect(node: TestNode) {
    const { versions } = await node.inspect(this.#key)
    return new Map(versions.map((version) => [showDot(version.dot), version]))
  }

  async #get(node: TestNode, mayTick: boolean): Promise<Seen> {
    const result = await node.get(this.#key)
    if (!result.found) return { versions: [], isConflict: false }
    const stored = await this.#inspect(node)
    const shown = result.siblings ?? [{ value: result.value, version: result.version! }]
    // A get leaves out a write whose upgrade has thrown.
    const hashes = shown.map(({ version }) => stored.get(version)?.codeHash)
    const held =
      this.#network.replicas(this.#key).find((replica) => replica.node === node.id)?.versions ?? []
    const behind = held.flatMap(({ state, version, codeHash, expiresAt = Infinity }) => {
      const isLive = state && stored.has(version) && expiresAt > this.#network.time
      return isLive && !hashes.includes(codeHash) ? { value: state, version } : []
    })
    const versions = [...behind, ...shown].map(({ value, version }): SeenVersion => {
      const found = stored.get(version) ?? (mayTick ? [...stored.values()].at(-1) : undefined)
      assert.ok(found, `no node has stored the version ${version}`)
      const { codeHash, timers = [], expiresAt = Infinity } = found
      const edition = this.#editions.get(codeHash)
      return {
        value: sorted(value),
        ...(edition && { edition }),
        timers: Object.fromEntries(
          timers.map(({ name, due }) => [name, name === 'once' ? due : beatOf(due)])
        ),
        lastBeat: beatOf(expiresAt)
      }
    })
    try {
      assert.deepEqual(
        sorted(result.value),
        versions.at(-1)!.value,
        'the value is not the last sibling'
      )
      return { versions, isConflict: false }
    } catch (error) {
      if (error instanceof HalleyError && error.code === 'CONFLICT')
        return { versions, isConflict: true }
      throw error
    }
  }
}

/** A merge may change the order of sets and maps. */
function sorted(value: unknown): SeenVersion['value'] {
  if (typeof value === 'string') return value
  const entries = Object.entries(value as object).map(([name, field]) => {
    return [name, field instanceof Set || field instanceof Map ? [...field].sort() : field]
  })
  return Object.fromEntries(entries)
}
