// halley watch KEY: prints the state of an object, and each later one. If its node restarts or
// hangs, the command connects again, to the next node if several are named.
import { setTimeout } from 'node:timers/promises'
import {
  CliError,
  type Command,
  DEFAULT_NODE,
  download,
  explain,
  isMisaddressed,
  isNotText,
  isTimeout,
  isTransient,
  jsonArgument,
  jsonParameter,
  keyArgument,
  linesOf,
  type NodesOptions,
  nodesOf,
  type OptionValue,
  objectPath,
  outputDrained,
  pinArgument,
  printableLine,
  type Terminal,
  withQuery
} from '@halley/cli-kit'
import { wallMs } from '@halley/clock'
import { backoffMs } from '@halley/model/retries'

interface WatchCommand extends NodesOptions {
  readonly payload?: OptionValue
  readonly pin?: string
  readonly ownedBy?: string
  readonly ordered?: boolean
}

/** The pause before all nodes are asked again. */
const RETRY_MS = 1_000
const HEARTBEAT_MS = 1_000
/** The timeout for the first state. It doubles after each expiry, because all nodes may be slow. */
const FIRST_STATE_MS = 3_000
const LONGEST_FIRST_STATE_MS = 30_000

export function addWatch(program: Command, terminal: Terminal): void {
  program
    .command('watch')
    .description(
      'Print an object’s state whenever it changes. The command starts with the current state, and runs until you interrupt it.'
    )
    .argument('<key>', 'key of the object', keyArgument)
    .option(
      '--payload <json>',
      'argument for onGet, which reads it as caller.payload',
      jsonArgument
    )
    .option(
      '--pin <hash>',
      'fail unless the object’s code has this hash, which halley inspect shows',
      pinArgument
    )
    .withOwnedBy('watch')
    .withOrdered()
    .withSignIn()
    .withNodes(DEFAULT_NODE)
    .examples('halley watch greeting', `halley watch room --payload '{"name": "Ann"}'`)
    .action((key: string, options: WatchCommand) => {
      const query = { payload: jsonParameter(options.payload?.value), ownedBy: options.ownedBy }
      return watch(withQuery(objectPath(key, '/watch', options.ordered), query), options, terminal)
    })
}

/** Prints the events of a stream: the states of an object, or the results of a method. */
export async function watch(
  path: string,
  options: WatchCommand,
  terminal: Terminal
): Promise<void> {
  for await (const change of changesAt(path, options, terminal)) {
    terminal.out(show(change, options.json ?? false))
    if (!(await outputDrained())) return
  }
}

/**
 * The events of a stream, which continues at the next node if one is lost. It gives up on a
 * permanent error, or if no node has answered in the first round, which suggests wrong addresses.
 * It warns once for each outage.
 */
export async function* changesAt(
  path: string,
  { node: named, failover, pin, json = false, ...credentials }: WatchCommand,
  terminal: Terminal
): AsyncGenerator<Change, never, void> {
  const nodes = failover?.nodes ?? nodesOf(named)
  // The id of the last state, which the next node then does not send again.
  let lastEvent: string | undefined
  // Whether any address has proved right: by an event, or by an error that a wrong address would
  // not cause.
  let hasAnswered = false
  // Whether the present outage has been reported.
  let hasWarned = false
  // The timeouts in this outage, not counting its first failure. Each doubles the time that the
  // next node has for its first state.
  let timeouts = 0
  for (let turn = 0; ; turn++) {
    const node = nodes[turn % nodes.length] as string
    const isLastNode = (turn + 1) % nodes.length === 0
    const silenceMs = backoffMs(timeouts, FIRST_STATE_MS, LONGEST_FIRST_STATE_MS)
    const apiRequest = { path, lastEvent, silenceMs, heartbeatMs: HEARTBEAT_MS, pin }
    try {
      const stream = download({ node, ...credentials }, 'text/event-stream', apiRequest)
      for await (const { id, data } of events(stream)) {
        hasAnswered = true
        hasWarned = false
        timeouts = 0
        // A heartbeat.
        if (data === undefined) continue
        lastEvent = id ?? lastEvent
        const change: Change = JSON.parse(data)
        yield change
        const triesNextNode = change.error?.code === 'NO_MAJORITY' && nodes.length > 1
        if (!triesNextNode) continue
        // The node reaches no majority of the object's Raft group, so the next node is tried: it
        // may be in the larger part of a partition. The last event is forgotten, so that the next
        // node sends the state even if it is unchanged, which clears the error.
        lastEvent = undefined
        break
      }
    } catch (error) {
      hasAnswered ||= !isMisaddressed(error)
      const areAllMisaddressed = !hasAnswered && isLastNode
      if (!isTransient(error) || areAllMisaddressed) throw error
      const why = lastEvent === undefined ? error.message : `the connection to ${node} is lost`
      if (!hasWarned)
        terminal.err(
          explain(new CliError('NODE_UNREACHABLE', `${why}; trying again`, { node }), json)
        )
      if (isTimeout(error) && hasWarned) timeouts++
      hasWarned = true
      // A timeout has taken its time already, so no pause follows.
      if (isTimeout(error)) continue
    }
    if (isLastNode) await setTimeout(RETRY_MS)
  }
}

interface ServerEvent {
  readonly id?: string
  readonly data?: string
}

/**
 * Server-sent events, as the gateway writes them: each field in one line. A heartbeat is an event
 * without fields.
 */
async function* events(bytes: AsyncIterable<Uint8Array>): AsyncGenerator<ServerEvent> {
  let event: Record<string, string> = {}
  try {
    for await (const line of linesOf(bytes)) {
      const [, name, value] = /^(id|data): (.*)$/s.exec(line) ?? []
      if (name !== undefined) event[name] = value as string
      if (line !== '') continue
      yield event
      event = {}
    }
  } catch (error) {
    // A proxy that loses its node may end the stream in the middle of a character.
    if (!isNotText(error)) throw error
  }
}

interface Change {
  readonly found?: boolean
  readonly revision?: number
  readonly value?: unknown
  readonly isProvisional?: true
  readonly siblings?: readonly { readonly value: unknown }[]
  readonly isConflict?: boolean
  readonly error?: { readonly code: string; readonly message: string }
}

function show(change: Change, json: boolean): string {
  const at = wallMs()
  if (json) return JSON.stringify({ at, ...change })
  const revision = change.revision === undefined ? '' : `revision ${change.revision}: `
  return `${new Date(at).toISOString()} ${revision}${change.isProvisional ? 'provisional: ' : ''}${printableLine(textOf(change))}`
}

function textOf({ found, value, siblings, isConflict, error }: Change): string {
  // A gateway of the previous release does not say whether siblings conflict, so they may.
  if (siblings !== undefined && isConflict !== false) {
    const values = siblings.map(({ value }) => JSON.stringify(value)).join(', ')
    return `conflict: ${values} ("halley inspect" shows how to resolve it)`
  }
  if (error !== undefined) return `failed: ${error.message} (${error.code})`
  return found === false ? 'there is no object' : JSON.stringify(value)
}
