// halley logs CLASS: prints what the instances of a class logged at all nodes.
// halley logs KEY: prints what an object logged at the given nodes.
//
// With --follow, both continue with what is logged from then on. A name does not tell whether it is
// a class or an object, so the command reads both logs (`ClassLog` and `nodeLog`).

import { setTimeout } from 'node:timers/promises'
import {
  ask,
  asResult,
  CliError,
  type Command,
  classPath,
  explain,
  failoverOf,
  keyArgument,
  type NodesOptions,
  nodesOf,
  objectPath,
  outputDrained,
  printableLine,
  printWarning,
  showLogged,
  type Target,
  type Terminal,
  withQuery
} from '@halley/cli-kit'
import { isClassName } from '@halley/model'
import type { ClassLogs, LogLine } from 'halley'
import { type Inspected, showStuck, showTimerFailure } from './inspect.ts'

interface LogsCommand extends NodesOptions {
  readonly ordered?: boolean
  readonly follow?: boolean
}

/** How often --follow asks the nodes for new lines, in milliseconds. */
const POLL_MS = 500
/** How long one of several nodes may hold up the lines of the others. */
const SILENCE_MS = 5_000

export function addLogs(program: Command, terminal: Terminal): void {
  program
    .command('logs')
    .description(
      'Show the log of a class or an object. For a class, the log lines and failures of its instances are collected from all nodes. For a single object, each node has only the lines from the handlers that it ran itself.'
    )
    .argument(
      '<key>',
      'name of a class, CLASS/ID for one instance, or the name of an object',
      keyArgument
    )
    .option('--follow', 'keep printing new lines until interrupted')
    .withOrdered()
    .withNodes()
    .examples(
      'halley logs seats --follow',
      'halley logs seats/concert-7',
      'halley logs greeting --node http://127.0.0.1:7070 --node http://127.0.0.1:7071'
    )
    .action((key: string, options: LogsCommand) => showLogs(key, options, terminal))
}

async function showLogs(key: string, options: LogsCommand, terminal: Terminal): Promise<void> {
  const { node, ordered, follow = false, json = false, ...token } = options
  const targets = nodesOf(node).map((url) => ({ node: url, ...token }))
  const warn = (warning: string) => printWarning(terminal, options, warning)
  // With --ordered and several nodes, each node is asked for its own lines.
  const isAskedSingly = ordered && targets.length > 1
  const anyNode = { ...(targets[0] as Target), failover: failoverOf(nodesOf(node)) }
  const ofClass = new ClassLog(isAskedSingly ? undefined : anyNode, key, warn)
  const silenceMs = targets.length > 1 ? SILENCE_MS : undefined
  const ofObject = targets.map((target) =>
    nodeLog(target, objectPath(key, '/logs', ordered), silenceMs)
  )
  // A line names its instance if the key is a class, and otherwise its node if there are several.
  const sourceOf = ({ id, node }: NodeLine): string | undefined => {
    if (ofClass.isWhole && id !== undefined) return printableLine(id)
    return targets.length > 1 ? node.slice(-8) : undefined
  }
  const print = (lines: readonly (readonly NodeLine[])[]): number => {
    for (const line of inOrderOfTime(lines))
      terminal.out(json ? JSON.stringify(line) : showLogged(line, sourceOf(line)))
    return lines.flat().length
  }
  // The first read returns all lines that the nodes have kept.
  const kept = await ofClass.read()
  // The logs of an object with this key are read too, because an object may have the name of a
  // class. They are skipped for an instance (CLASS/ID), whose lines are in the log of its class.
  const objectLogs = () => (ofClass.isFound && !ofClass.isWhole ? [] : ofObject)
  const onFailure = (error: CliError) => terminal.err(explain(error, json))
  const failures: CliError[] = []
  const first = await Promise.all(objectLogs().map((read) => read((error) => failures.push(error))))
  if (!ofClass.isFound && failures.length === targets.length) throw failures[0]
  failures.forEach(onFailure)
  if (print([kept, ...first]) === 0 && !json)
    terminal.out(
      `nothing was logged for ${key}${ofClass.isFound ? '' : ' here'}${follow ? ' so far' : ''}`
    )
  if (!json && !ofClass.isFound) {
    const path = objectPath(key, '/inspect', ordered)
    for (const line of await failuresKept(anyNode, path, first.flat(), warn)) terminal.out(line)
  }
  while (follow && (await outputDrained())) {
    await setTimeout(POLL_MS)
    const lines = await ofClass.read().catch((error: unknown) => {
      // The failure is reported only if no object logs are read. Otherwise their readers report the
      // node that is down.
      if (!(error instanceof CliError)) throw error
      if (objectLogs().length === 0) ofClass.failed(error, onFailure)
      return []
    })
    print([lines, ...(await Promise.all(objectLogs().map((read) => read(onFailure))))])
  }
}

/**
 * Inspects the object, and returns a line for each failure that it has recorded and that is not in
 * `logged`. A timer or a merge may have failed at a node whose log was not read.
 */
async function failuresKept(
  target: Target,
  path: string,
  logged: readonly LogLine[],
  warn: (text: string) => void
): Promise<string[]> {
  const hasFailedTick = logged.some(({ event, failed }) => event === 'timer' && failed)
  const answer = await ask<Inspected>(target, { method: 'GET', path, silenceMs: SILENCE_MS }).catch(
    asResult
  )
  if (!(answer instanceof CliError)) {
    const { versions, stuck = [] } = answer.body
    const ticks = versions.flatMap(({ timerFailures = [], ownedBy }) =>
      timerFailures.map((failure) => showTimerFailure(failure, ownedBy))
    )
    const unlogged = stuck.filter(({ cause }) => !logged.some(({ text }) => text.includes(cause)))
    return [...(hasFailedTick ? [] : ticks), ...unlogged.map((one) => showStuck(one, versions))]
  }
  // NOT_FOUND needs no warning: the user may be reading the log of a deleted object.
  if (answer.code !== 'NOT_FOUND' && !hasFailedTick)
    warn(
      `a timer may have failed at another node, but the object cannot be inspected: ${answer.code}: ${answer.message}`
    )
  return []
}

interface NodeLine extends LogLine {
  readonly node: string
  /** The id of the instance. */
  readonly id?: string
}

/** Answers that mean that the key names no class, as far as this node or this token can tell. */
const NO_CLASS = new Set(['CLASS_UNKNOWN', 'RIGHT_MISSING', 'KEY_INVALID'])

/**
 * The most pages that one read fetches. Without a limit it might never end, since a class may log
 * faster than its lines are read.
 */
const PAGES = 100

/**
 * The log of a class or an instance at all nodes, if the key names one. Each read returns the lines
 * since the one before.
 */
class ClassLog {
  /** Whether the key names the class, and not one instance. */
  readonly isWhole: boolean
  /** Whether a node has confirmed that the class exists. */
  isFound = false
  readonly #target: Target | undefined
  readonly #name: string
  readonly #query = new URLSearchParams()
  readonly #warn: (text: string) => void
  /** The last warning or error code that was reported, so that it is not repeated. */
  #said = ''

  /** @param target undefined to read nothing */
  constructor(target: Target | undefined, key: string, warn: (text: string) => void) {
    const [name = '', ...id] = key.split('/')
    this.isWhole = id.length === 0
    this.#target = target
    this.#name = name
    this.#warn = warn
    if (!this.isWhole) this.#query.set('id', id.join('/'))
  }

  /** @throws CliError if no node answers */
  async read(): Promise<NodeLine[]> {
    const lines: NodeLine[] = []
    if (!isClassName(this.#name) || this.#target === undefined) return lines
    const before = this.#query.get('next')
    try {
      for (let page = 0; page < PAGES; page++) {
        // The cursor `next` is valid at any node, so a failover loses nothing.
        const path = `${classPath(this.#name, 'logs')}?${this.#query}`
        const { body } = await ask<ClassLogs>(this.#target, {
          method: 'GET',
          path,
          isOneOfMany: true
        })
        const { lines: more, next, hasMore, lost, silent } = body
        this.isFound = true
        this.#query.set('next', next)
        lines.push(...more)
        // Before the first read, lines are expected to be gone, because a log keeps only its
        // latest.
        if (lost && before !== null)
          this.#warn('some lines were dropped here, because they came too fast')
        const missing = silent.map((node) => node.slice(-8)).join(', ')
        this.#say(
          missing &&
            `the lines of these nodes are missing, because they are down, or refuse without --allow-export: ${missing}`
        )
        if (!hasMore) break
      }
    } catch (error) {
      if (!(error instanceof CliError)) throw error
      // Lines that were read are returned despite the error, because the cursor has passed them.
      if (!NO_CLASS.has(error.code) && lines.length === 0) throw error
      if (error.code === 'RIGHT_MISSING' && this.isWhole)
        this.#say(`if ${this.#name} is a class, its logs need the right operate`)
    }
    return lines
  }

  /** Reports a failure once. */
  failed(error: CliError, report: (error: CliError) => void): void {
    if (this.#said !== error.code) report(error)
    this.#said = error.code
  }

  #say(text: string): void {
    if (text !== '' && text !== this.#said) this.#warn(text)
    this.#said = text
  }
}

/**
 * Returns a reader of an object's log at one node. Each read returns the lines since the one
 * before, and none if the node does not answer, since it may be back later. `onFailure` is called
 * once for each outage.
 */
function nodeLog(target: Target, path: string, silenceMs: number | undefined) {
  let after = 0
  let isDown = false
  return async (onFailure: (error: CliError) => void): Promise<NodeLine[]> => {
    try {
      const request = { method: 'GET', path: withQuery(path, { after }), silenceMs } as const
      const { lines, node } = (await ask<{ lines: LogLine[]; node: string }>(target, request)).body
      after = lines.at(-1)?.seq ?? after
      isDown = false
      return lines.map((line) => ({ ...line, node }))
    } catch (error) {
      if (!(error instanceof CliError)) throw error
      if (!isDown) onFailure(error)
      isDown = true
      return []
    }
  }
}

function inOrderOfTime(lines: readonly (readonly NodeLine[])[]): NodeLine[] {
  return lines.flat().sort((a, b) => a.at - b.at || a.seq - b.seq)
}
