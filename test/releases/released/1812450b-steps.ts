// Performs the steps that the expected.json of 1812450b lists for each entry, and checks their
// results. Its section `about` describes the steps.
import assert from 'node:assert/strict'
import { inspect } from 'node:util'
import type { Client, GetResult, User } from '@halley/client'
import { fromJson } from '@halley/model'
import {
  announcePath,
  httpGet,
  textOf
} from '../../../packages/applications/bittorrent/test/tracker/client.ts'
import { eventually } from '../../support/wait.ts'
import { PENDING_MS } from './archive.ts'

export interface Entry {
  readonly key: string
  readonly ordered?: boolean
  readonly times?: number
  readonly onlyInFolders?: boolean
  readonly then: readonly Step[]
}

export interface Step {
  readonly do: string
  readonly key?: string
  readonly value?: unknown
  readonly source?: string
  readonly options?: Record<string, unknown>
  readonly method?: string
  readonly args?: readonly unknown[]
  readonly as?: string
  readonly asOwner?: string
  readonly gives?: Record<string, unknown>
  readonly inOrder?: boolean
  readonly atLeast?: Record<string, number>
  readonly somewhere?: readonly string[]
  readonly fails?: string
  /**
   * The index of the node that gets a write. The archive's own steps all use the first, which
   * stored its entries.
   */
  readonly through?: number
}

/** The ways to reach one node. */
export interface Reach {
  /** A client of this node alone, which signs as one of the people, or as nobody. */
  clientOf(person?: string): Client
  ask<Body>(path: string): Promise<Body>
}

/** The network of the archive, or a node into which its export or backup was restored. */
export interface Target {
  readonly nodes: readonly Reach[]
  /** Whether the first node is the only creator of what is stored. */
  readonly isOpen: boolean
  readonly people: Readonly<Record<string, User>>
  readonly sources: Readonly<Record<string, string>>
  readonly tracker: string | undefined
  /** Runs `halley` in the folder of the sources. Throws an error with the code that it reports. */
  halley(words: readonly string[], through?: number): Promise<void>
  /** The peers of a topic, as a visiting node finds them. */
  find(topic: string): Promise<string[]>
}

const READS = new Set(['get', 'get owned', 'inspect', 'read', 'query', 'status'])

export async function checkEntry(target: Target, entry: Entry): Promise<void> {
  for (let at = 0; at < (entry.times ?? 1); at++) {
    const text = JSON.stringify(entry).replaceAll('{AT}', `${at}`).replaceAll('"AT"', `${at}`)
    const { key, ordered = false, then }: Entry = JSON.parse(text, expandRepeats)
    for (const step of then) await checkStep(target, { key, ...step }, ordered)
  }
}

function expandRepeats(_name: string, value: { $repeat?: [string, number] } | null): unknown {
  return value?.$repeat === undefined ? value : value.$repeat[0].repeat(value.$repeat[1])
}

export async function checkStep(
  target: Target,
  step: Step & { key: string },
  isOrdered: boolean
): Promise<void> {
  const checkAt = async (node: Reach) => {
    const performed = perform(target, node, step, isOrdered)
    const isStranger = target.isOpen && node !== target.nodes[0]
    if (step.do === 'inspect' && isStranger) compareWithoutNames(step, await performed)
    else if (step.fails === undefined) compare(step, await performed)
    else await assert.rejects(performed, { code: step.fails })
  }
  try {
    if (READS.has(step.do))
      for (const node of target.nodes) await eventually(() => checkAt(node), PENDING_MS)
    else await checkAt(target.nodes[step.through ?? 0]!)
  } catch (cause) {
    throw new Error(`the step ${JSON.stringify(step).slice(0, 200)} failed: ${cause}`, { cause })
  }
}

/** Returns the result in the shape of `gives`. */
async function perform(
  target: Target,
  node: Reach,
  step: Step & { key: string },
  isOrdered: boolean
): Promise<unknown> {
  const { key, method = '', source, asOwner } = step
  const client = node.clientOf(step.as)
  const space = isOrdered ? client.ordered : client
  const [name = '', id = ''] = key.split('/')
  const value = fromJson(step.value ?? null)
  const args = (step.args ?? []).map((arg) => fromJson(arg))
  const options: object = {
    ...step.options,
    ...(asOwner && { ownerKey: target.people[asOwner]!, owned: true })
  }
  const code = target.sources[source ?? ''] as string

  switch (step.do) {
    case 'get':
      return withSiblingValues(await space.get(key, options))
    case 'set':
      return space.set(key, value, options)
    case 'put':
      return space.put(key, { ...options, ...(source === undefined ? { value } : { code }) })
    case 'deploy':
      return space.deploy(key, { ...options, code })
    case 'delete':
      return space.delete(key, options)
    case 'inspect':
      return inspectAt(
        node,
        `/v1/${isOrdered ? 'ordered' : 'objects'}/${encodeURIComponent(key)}/inspect`
      )
    case 'get owned': {
      const result = await client.owned.get(key, step.options)
      return { ...result, entries: sortedValues(result.entries) }
    }
    case 'put owned':
      return client.owned.put(key, value)
    case 'add owned':
      return client.owned.add(key, value)
    case 'call':
    case 'read':
      return { value: await client.object(name, id)[method]!(...args) }
    case 'query':
      return { value: await client.queries(name)[method]!(...args) }
    case 'start':
      return client.workflow(name, id).start(...args)
    case 'signal':
      return client.workflow(name, id).signal(args[0] as string, args[1])
    case 'cancel':
      return client.workflow(name, id).cancel(args[0] as string)
    case 'status': {
      const status = await client.workflow(name, id).status()
      return { ...status, error: status.error?.code }
    }
    case 'command':
      return target.halley(args as string[], step.through)
    case 'announce':
      return announce(target.tracker!, step.options!)
    case 'find':
      return { ids: await target.find(key) }
    default:
      throw new Error('no such step')
  }
}

function compare(
  { do: action, gives = {}, inOrder, atLeast = {}, somewhere = [] }: Step,
  found: unknown
) {
  const result = found as Record<string, unknown>
  for (const [field, json] of Object.entries(gives)) {
    const [actual, wanted] = [result[field] ?? null, fromJson(json)]
    if (field === 'timers') assert.partialDeepStrictEqual(actual, wanted)
    else assert.deepEqual({ [field]: actual }, { [field]: wanted })
    if (inOrder) assert.equal(inFull(actual), inFull(wanted))
  }
  if (action === 'get' && 'value' in gives) assert.equal(result.siblings, undefined)
  for (const [field, least] of Object.entries(atLeast))
    assert.ok((result[field] as number) >= least, `${field} is ${result[field]}, below ${least}`)
  for (const text of somewhere) {
    const all = JSON.stringify([result.value, result.siblings])
    assert.ok(all.includes(JSON.stringify(text)), `${text} is not in ${all}`)
  }
}

/**
 * Since that release, an object with an onGet shows a stranger when its timers are due, but not
 * their names.
 */
function compareWithoutNames(step: Step, found: unknown): void {
  const { timers: wanted = {}, ...gives } = step.gives ?? {}
  compare({ ...step, gives }, found)
  const times = Object.values((found as { timers: object }).timers)
  for (const due of Object.values(wanted as object))
    assert.ok(times.includes(due), `no timer is due at ${due}`)
}

/** Unlike `deepEqual`, this text shows the order of properties and elements. */
const inFull = (value: unknown): string =>
  inspect(value, { depth: null, maxArrayLength: null, maxStringLength: null })

function sortedValues(all: readonly { readonly value: unknown }[]): unknown[] {
  return all
    .map(({ value }) => value)
    .sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1))
}

const withSiblingValues = (result: GetResult) => ({
  ...result,
  siblings: result.siblings && sortedValues(result.siblings)
})

interface Inspected {
  readonly expiresAt?: number
  readonly timers?: readonly { readonly name: string; readonly due: number }[]
}

async function inspectAt(node: Reach, path: string) {
  const { versions } = await node.ask<{ versions: (Inspected & { kind: string })[] }>(path)
  const { expiresAt, timers = [] } = versions.find(({ kind }) => kind === 'value')!
  return { expiresAt, timers: Object.fromEntries(timers.map(({ name, due }) => [name, due])) }
}

async function announce(tracker: string, { torrent, port, passkey }: Record<string, unknown>) {
  const hash = Buffer.from(`${torrent}`.padEnd(20, '-'))
  const path = announcePath(hash, port as number, '&left=1&compact=1')
  const { answer } = await httpGet(tracker, passkey === undefined ? path : `/${passkey}${path}`)
  if (answer.has('failure reason')) return { refusal: textOf(answer, 'failure reason') }
  const peers = Buffer.from(answer.get('peers') as Uint8Array)
  const ports = Array.from({ length: peers.length / 6 }, (_, at) => peers.readUInt16BE(6 * at + 4))
  return { interval: answer.get('interval'), ports: ports.sort() }
}
