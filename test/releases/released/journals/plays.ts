// The runs of races.ts, and what happens to them from outside. Hour 0 is when the release stops,
// and today's code takes over.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { fromJson } from '@halley/model'
import type { TestNetwork, TestNode } from '@halley/testing'
import type { Replayed } from '@halley/testing/trial'
import type { ExportedObject, ExportedSend, JournalEntry } from 'halley'
import type { Scene } from './races.ts'

export interface Play {
  readonly id: string
  readonly scene: Scene
  readonly startsAt: number
  readonly cancelsAt?: number
}

/** How a run has ended, and what it has done to its ledger. */
export interface Ending {
  readonly state: string
  readonly result: unknown
  readonly lines: unknown
}

/** What record.ts saves. */
export interface Recording {
  /** races.ts, as the release has compiled it. */
  readonly code: string
  /** The runs to their ends. `logs` and `end` are what the release's own replay gave. */
  readonly runs: readonly {
    readonly id: string
    readonly entries: readonly JournalEntry[]
    readonly logs: readonly string[]
    readonly end: Replayed['end']
  }[]
  /** The cluster at hour 0, and its plays. */
  readonly stop: {
    readonly time: number
    readonly objects: readonly ExportedObject[]
    readonly sends: readonly ExportedSend[]
    readonly plays: readonly (Play & { readonly ending: Ending })[]
  }
}

/** The previous release under today's rules. */
export const LATEST = '1812450b-0.5'

/**
 * A suffix names the rules that the workflow declared. 0.7.0 and 0.8.0 recorded the same bytes as
 * ec452fce.
 */
const RECORDINGS = [
  'be430ab1',
  'f6bb5149',
  '3c16245f',
  'ec452fce',
  '1812450b',
  '1812450b-0.3',
  LATEST
]

export const HOUR_MS = 3_600_000

/** All scenes have ended after this many hours. */
const HOURS = 6

/** The names of the signals at each hour after the start. */
export const SIGNALS = {
  signals: ['', 'a', 'b c', 'a b', 'b a'],
  timers: ['', '', 'a'],
  steps: ['', 'a', '', 'a'],
  branches: ['b', 'a', '', 'b a'],
  stubborn: ['', 'b', 'a']
}

export const NETWORK = {
  nodes: 3,
  story: false,
  servers: { 'https://echo.test': async (request: Request) => new Response(await request.text()) }
}

/** Does what is due at this hour. */
export async function act(
  network: TestNetwork,
  plays: readonly Play[],
  hour: number
): Promise<void> {
  await Promise.all(
    plays.map(async ({ id, scene, startsAt, cancelsAt }) => {
      const run = (network.nodes[0] as TestNode).workflow('races', id)
      if (hour === startsAt) await run.start(scene)
      const names = SIGNALS[scene as keyof typeof SIGNALS][hour - startsAt]?.match(/\w/g) ?? []
      for (const name of names)
        await run.signal(name, `${name} at ${hour - startsAt}`).catch(unlessEnded)
      if (hour === cancelsAt) await run.cancel('no longer needed').catch(unlessEnded)
    })
  )
}

export function unlessEnded(error: { readonly code?: string }): void {
  if (error.code !== 'RUN_ENDED') throw error
}

/** Plays the hours after the stop, which was at `time`. */
export async function finish(
  network: TestNetwork,
  plays: readonly Play[],
  time: number
): Promise<Ending[]> {
  const node = network.nodes[0] as TestNode
  for (let hour = 1; hour <= HOURS; hour++) {
    await network.advance(time + hour * HOUR_MS - network.time)
    await act(network, plays, hour)
  }
  return Promise.all(
    plays.map(async ({ id }) => {
      const { state, result = null } = await node.workflow('races', id).status()
      return { state, result, lines: await node.object('ledger', id).all!() }
    })
  )
}

export function readRecording<Content>(name: string): Content {
  const text = gunzipSync(readFileSync(join(import.meta.dirname, `${name}.json.gz`))).toString()
  return fromJson(JSON.parse(text)) as Content
}

export const recordings = (): [name: string, recording: Recording][] =>
  RECORDINGS.map((name) => [name, readRecording(name)])
