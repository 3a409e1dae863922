// halley logs KEY: prints what the handlers of an object logged at the given nodes, and with --follow also what they log from then on.
import { setTimeout } from 'node:timers/promises'
import type { Command } from 'commander'
import type { LogLine } from 'halley'
import { keyArgument } from '../arguments.ts'
import { ask, objectPath, type Target } from '../ask.ts'
import { CliError } from '../errors.ts'
import { explain } from '../explain.ts'
import { example, nodesOf, withNodes, withOrdered } from '../options.ts'
import { printableLine } from '../print.ts'
import type { Terminal } from '../terminal.ts'

interface LogsCommand {
  readonly node: readonly string[]
  readonly token?: string
  readonly ordered?: boolean
  readonly follow?: boolean
  readonly json?: boolean
}

/** How often --follow asks the nodes for new lines, in milliseconds. */
const POLL_MS = 500

export function addLogs(program: Command, terminal: Terminal): void {
  const command = program
    .command('logs')
    .description(
      'Show what the handlers of an object logged, and why they failed. Each node has only the lines of the handlers that it ran.'
    )
    .argument('<key>', 'name of the object', keyArgument)
    .option('--follow', 'keep printing new lines until interrupted')
    .action(async (key: string, { node, ordered, follow = false, json = false, ...token }: LogsCommand) => {
      const logs = nodesOf(node).map(
        (url) => new NodeLog({ node: url, ...token }, objectPath(key, '/logs', ordered))
      )
      const print = (lines: readonly (readonly NodeLine[])[]) => {
        for (const line of inOrderOfTime(lines))
          terminal.out(
            json ? JSON.stringify(line) : showLogged(line, logs.length > 1 ? line.node.slice(-8) : undefined)
          )
      }
      const kept = await Promise.all(logs.map((log) => log.read()))
      print(kept)
      if (kept.flat().length === 0 && !json)
        terminal.out(`nothing was logged for ${key} here${follow ? ' so far' : ''}`)
      while (follow) {
        await setTimeout(POLL_MS)
        const onFailure = (error: CliError) => terminal.err(explain(error, json))
        print(await Promise.all(logs.map((log) => log.readIfUp(onFailure))))
      }
    })
  withNodes(withOrdered(command))
  example(
    command,
    'halley logs greeting --follow',
    'halley logs greeting --node http://127.0.0.1:7070 --node http://127.0.0.1:7071'
  )
}

interface NodeLine extends LogLine {
  readonly node: string
}

/** The log of an object at one node. Each read returns the lines since the one before. */
class NodeLog {
  readonly #target: Target
  readonly #path: string
  #after = 0
  #isDown = false

  constructor(target: Target, path: string) {
    this.#target = target
    this.#path = path
  }

  /** @throws CliError */
  async read(): Promise<NodeLine[]> {
    const { body } = await ask(this.#target, {
      method: 'GET',
      path: `${this.#path}?after=${this.#after}`
    })
    const lines = (body.lines as LogLine[]).map((line) => ({ ...line, node: String(body.node) }))
    this.#after = lines.at(-1)?.seq ?? this.#after
    return lines
  }

  /**
   * Like `read`, but returns no lines if the node does not answer, since it may be back later. `onFailure` is called once for each such
   * failure.
   */
  async readIfUp(onFailure: (error: CliError) => void): Promise<NodeLine[]> {
    try {
      const lines = await this.read()
      this.#isDown = false
      return lines
    } catch (error) {
      if (!(error instanceof CliError)) throw error
      if (!this.#isDown) onFailure(error)
      this.#isDown = true
      return []
    }
  }
}

function inOrderOfTime(lines: readonly (readonly NodeLine[])[]): NodeLine[] {
  return lines.flat().sort((a, b) => a.at - b.at || a.seq - b.seq)
}

/** @param source the node or the object that the line is from, if that is not obvious */
export function showLogged(
  { at, event, method, text, failed }: Omit<LogLine, 'seq'>,
  source?: string
): string {
  const where = source === undefined ? '' : ` ${source}`
  const what = failed === true ? 'failed: ' : ''
  return `${new Date(at).toISOString()}${where} ${printableLine(method ?? event).padEnd(6)} ${what}${printableLine(text)}`
}
