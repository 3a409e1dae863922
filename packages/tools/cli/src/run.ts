// Runs one command from its arguments to its exit code:
//
//   0   the command succeeded, or showed its help
//   1   it failed; one line on stderr says why
//   2   it was called wrongly; one line on stderr says what is wrong
//   3   a class refused a call: the method threw, is unknown, or has other parameters; one line on
//       stderr has the error

import { type Command, explain, guarded, isFromMethod, type Terminal } from '@halley/cli-kit'
import { CommanderError } from 'commander'
import { addCall } from './commands/call.ts'
import { addGet, addSource } from './commands/get.ts'
import { addGroups } from './commands/groups.ts'
import { addHealth } from './commands/health.ts'
import { addHints } from './commands/hints.ts'
import { addInspect } from './commands/inspect.ts'
import { addKeys, addRows } from './commands/keys.ts'
import { addLogs } from './commands/logs.ts'
import { addLookup } from './commands/lookup.ts'
import { addPeers } from './commands/peers.ts'
import { addQuery } from './commands/query.ts'
import { addRing } from './commands/ring.ts'
import { addStatus } from './commands/status.ts'
import { addWatch } from './commands/watch.ts'
import { addDelete, addPut, addSet } from './commands/write.ts'
import { type AddCommand, rootCommand } from './root-command.ts'

/**
 * Runs one command. Nothing thrown leaves this function.
 * @param typed the arguments, without the name of the program: `['get', 'greeting']`
 */
export async function run(typed: readonly string[], output: Terminal): Promise<number> {
  // In a shell script with Windows line ends, the last word of each line ends with a carriage
  // return. It is removed, except from a text that is to be signed, which may contain one.
  const last = typed.at(-2) === '--text' ? undefined : typed.length - 1
  const args = typed.map((arg, at) => (at === last ? arg.replace(/\r$/, '') : arg))
  const isJson = args.includes('--json')
  const terminal = guarded(output, isJson)
  try {
    const program = await programFor(args, terminal)
    await program.parseAsync([...args], { from: 'user' })
    return 0
  } catch (error) {
    // Commander has already printed the error or the help.
    if (error instanceof CommanderError) return HELP.has(error.code) ? 0 : 2
    terminal.err(explain(error, isJson))
    if (USAGE_ERRORS.has(Object(error).code)) return 2
    return isFromMethod(error) ? 3 : 1
  }
}

const HELP = new Set(['commander.helpDisplayed', 'commander.version'])
/**
 * Errors that count as wrong usage. A data file is a part of the lab experiment that names it. An
 * exposed node needs other flags, so systemd must not restart it (deploy/halley.service).
 */
const USAGE_ERRORS = new Set(['DATA_INVALID', 'DATA_UNREADABLE', 'NODE_EXPOSED'])

/**
 * The commands that only ask a node and print its answer. Starting is most of their cost, so their
 * modules import a compiler, a sandbox or a node only on demand.
 */
export const SHORT_COMMANDS = new Map<string | undefined, AddCommand>([
  ['get', addGet],
  ['put', addPut],
  ['set', addSet],
  ['delete', addDelete],
  ['watch', addWatch],
  ['inspect', addInspect],
  ['logs', addLogs],
  ['source', addSource],
  ['keys', addKeys],
  ['rows', addRows],
  ['call', addCall],
  ['query', addQuery],
  ['status', addStatus],
  ['health', addHealth],
  ['peers', addPeers],
  ['lookup', addLookup],
  ['hints', addHints],
  ['ring', addRing],
  ['groups', addGroups]
])

async function programFor(args: readonly string[], terminal: Terminal): Promise<Command> {
  const add = SHORT_COMMANDS.get(args[0])
  if (add !== undefined) return rootCommand({ Commands: [add] }, terminal, args)
  return (await import('./program.ts')).createProgram(terminal, args)
}
