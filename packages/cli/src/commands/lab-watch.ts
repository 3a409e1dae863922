// halley lab watch: measures churn in a running Halley network. It puts an object that probes nearby nodes and records how long they stay
// online (examples/lifetimes), and collects its observations. These online periods (sessions) are written as a churn trace that experiments
// can replay.
import { writeFile } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import { parseDuration, showDuration } from '@halley/model'
import type { Command } from 'commander'
import { durationArgument, keyArgument } from '../arguments.ts'
import { objectPath } from '../ask.ts'
import { CliError } from '../errors.ts'
import { readText } from '../files.ts'
import { example, type NodeOptions, withNode } from '../options.ts'
import { columns, plural, quoted } from '../print.ts'
import { Retries } from '../retries.ts'
import { isStandardOutput, unwritable } from '../streams.ts'
import type { Terminal } from '../terminal.ts'

interface WatchCommand extends NodeOptions {
  readonly every: string
  readonly out?: string
}

const MONITOR = fileURLToPath(new URL('../../../../examples/lifetimes/lifetimes.aso.js', import.meta.url))
/** The object collects its replicas' observations after this many probes. */
const PROBES_PER_COLLECTION = 6

/** The start and end of an unbroken period in which a node was seen, in milliseconds since 1970. */
type Period = readonly [first: number, last: number]

export interface Session {
  readonly node: string
  /** Milliseconds since the first probe. */
  readonly from: number
  readonly to: number
}

export function addLabWatch(lab: Command, terminal: Terminal): void {
  const command = lab
    .command('watch')
    .description(
      'Let objects in a running Halley network record how long its nodes stay. The same command collects what they saw.'
    )
    .argument('<keys...>', 'names of the objects. Each sees up to 20 nodes around its key')
    .option(
      '--every <duration>',
      'how often new objects record their neighbours',
      durationArgument,
      '600000ms'
    )
    .option('--out <file>', 'write the sessions there, as churn.trace of an experiment reads them')
    .action(async (typed: string[], options: WatchCommand) => {
      const keys = [...new Set(typed.map((key) => keyArgument(key)))]
      const everyMs = parseDuration(options.every)
      const seen: Record<string, readonly Period[]>[] = []
      const retries = new Retries(options, terminal)
      let made = 0
      for (const key of keys) {
        const found = await periodsAt(retries, key)
        if (found !== undefined) seen.push(found)
        else {
          await put(retries, key, everyMs)
          made++
        }
      }
      const sessions = sessionsOf(seen, everyMs)
      if (options.out !== undefined && isStandardOutput(options.out)) return terminal.out(traceOf(sessions))
      if (options.out !== undefined && sessions.length > 0) await save(options.out, sessions)
      terminal.out(
        options.json ? JSON.stringify({ made, sessions }) : show(sessions, made, everyMs, keys, options.out)
      )
    })
  example(
    withNode(command),
    'halley lab watch north south',
    'halley lab watch north south --out sessions.txt'
  )
}

/** What the object at the key has collected. Undefined if there is none. @throws CliError OBJECT_FOREIGN */
async function periodsAt(
  retries: Retries,
  key: string
): Promise<Record<string, readonly Period[]> | undefined> {
  const reply = await retries
    .askAtMostOnce({ method: 'GET', path: objectPath(key) })
    .catch(ignoringCode('NOT_FOUND'))
  if (reply === undefined) return undefined
  const { value } = reply.body
  if (isCollected(value)) return value
  throw new CliError('OBJECT_FOREIGN', `${key} is another object, which does not record lifetimes`, { key })
}

function isCollected(value: unknown): value is Record<string, readonly Period[]> {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false
  return Object.values(value).every(
    (periods) =>
      Array.isArray(periods) && periods.every((one) => Array.isArray(one) && one.every(Number.isFinite))
  )
}

async function put(retries: Retries, key: string, everyMs: number): Promise<void> {
  const value = { everyMs, collectMs: PROBES_PER_COLLECTION * everyMs }
  const body = { code: await readText(MONITOR), value }
  // The object may already exist, if a response was lost.
  await retries
    .ask({ method: 'PUT', path: objectPath(key, '?ifNoneMatch=*'), body })
    .catch(ignoringCode('PRECONDITION_FAILED'))
}

/** Turns an error with this code into `undefined`. */
function ignoringCode(code: string): (error: unknown) => undefined {
  return (error) => {
    if (!(error instanceof CliError && error.code === code)) throw error
    return undefined
  }
}

/** Merges the observations of several objects. A node counts as online until the first probe that missed it. */
export function sessionsOf(
  seen: readonly Readonly<Record<string, readonly Period[]>>[],
  everyMs: number
): Session[] {
  const all = Map.groupBy(
    seen.flatMap((one) =>
      Object.entries(one).flatMap(([node, periods]) => periods.map((period) => ({ node, period })))
    ),
    ({ node }) => node
  )
  const began = Math.min(...[...all.values()].flat().map(({ period: [first] }) => first))
  return [...all]
    .flatMap(([node, periods]) => {
      const sessions: { node: string; from: number; to: number }[] = []
      for (const { period } of periods.sort((a, b) => a.period[0] - b.period[0])) {
        const [from, to] = [period[0] - began, period[1] + everyMs - began]
        const last = sessions.at(-1)
        if (last !== undefined && from <= last.to + everyMs / 2) last.to = Math.max(last.to, to)
        else sessions.push({ node, from, to })
      }
      return sessions
    })
    .sort((a, b) => a.from - b.from || (a.node < b.node ? -1 : 1))
}

function traceOf(sessions: readonly Session[]): string {
  const lines = sessions.map(({ node, from, to }) => `${node}\t${from / 1_000}\t${to / 1_000}`)
  return ['# node, and the seconds at which it came and left', ...lines].join('\n')
}

async function save(file: string, sessions: readonly Session[]): Promise<void> {
  await writeFile(file, `${traceOf(sessions)}\n`).catch((error) => Promise.reject(unwritable(file, error)))
}

function show(
  sessions: readonly Session[],
  made: number,
  everyMs: number,
  keys: readonly string[],
  out: string | undefined
): string {
  const again = `halley lab watch ${keys.map(quoted).join(' ')} --every ${everyMs}ms`
  const collects = showDuration(PROBES_PER_COLLECTION * everyMs)
  const started =
    made === 0
      ? []
      : [
          `${plural(made, 'object')} put. They look around every ${showDuration(everyMs)}, and collect every ${collects}:`,
          `  ${again}`
        ]
  if (sessions.length === 0)
    return (
      started.length > 0
        ? started
        : [`Nothing is collected yet. Objects collect every ${collects}, unless they were made otherwise.`]
    ).join('\n')
  const lasted = Math.max(...sessions.map(({ to }) => to))
  // Sessions that began later would be truncated by the end of the observation.
  const counted = sessions.filter(({ from }) => from <= lasted / 2).map(({ from, to }) => to - from)
  const median = counted.sort((a, b) => a - b)[counted.length >> 1] ?? 0
  const rows = [
    ['nodes', String(new Set(sessions.map(({ node }) => node)).size)],
    ['sessions', String(sessions.length)],
    ['watched for', showDuration(lasted)],
    ['median session', `${showDuration(median)}, of those that began in the first half of this time`]
  ]
  return [
    ...started,
    columns(rows),
    ...(out === undefined ? [] : ['', `Written to ${out}: an experiment reads it as churn.trace`])
  ].join('\n')
}
