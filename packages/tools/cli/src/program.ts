// Defines the program with all its commands, and runs one command from its arguments to its exit code:
//
//   0   the command succeeded, or showed its help
//   1   it failed; one line on stderr says why
//   2   it was called wrongly; one line on stderr says what is wrong
//   3   a class refused a call: the method threw, is unknown, or has other parameters; one line on stderr has the error

import {
  Command,
  clientVariableFaults,
  ENVIRONMENT,
  explain,
  guarded,
  isFromMethod,
  type Terminal
} from '@halley/cli-kit'
import { trimPasted } from '@halley/model'
import { CommanderError, type Option } from 'commander'
import manifest from '../package.json' with { type: 'json' }
import { addBackup } from './commands/backup.ts'
import { addCall } from './commands/call.ts'
import { addClass } from './commands/class.ts'
import { addCluster } from './commands/cluster.ts'
import { addCompact } from './commands/compact.ts'
import { addDemo } from './commands/demo.ts'
import { addDeploy } from './commands/deploy.ts'
import { addDev } from './commands/dev.ts'
import { addExport } from './commands/export.ts'
import { addGet, addSource } from './commands/get.ts'
import { addGroups } from './commands/groups.ts'
import { addHealth } from './commands/health.ts'
import { addHints } from './commands/hints.ts'
import { addImport } from './commands/import.ts'
import { addInit } from './commands/init.ts'
import { addInspect } from './commands/inspect.ts'
import { addKeys, addRows } from './commands/keys.ts'
import { addLab } from './commands/lab.ts'
import { addLeave } from './commands/leave.ts'
import { addLogs } from './commands/logs.ts'
import { addLookup } from './commands/lookup.ts'
import { addPeers } from './commands/peers.ts'
import { addIndex, addQuery } from './commands/query.ts'
import { addRecover } from './commands/recover.ts'
import { addRepair } from './commands/repair.ts'
import { addRestore } from './commands/restore.ts'
import { addRing } from './commands/ring.ts'
import { addRollback } from './commands/rollback.ts'
import { addRun } from './commands/run.ts'
import { addCancel, addFailed } from './commands/sends.ts'
import { addServe } from './commands/serve.ts'
import { addKeygen, addSign } from './commands/sign.ts'
import { addStart } from './commands/start.ts'
import { addStatus } from './commands/status.ts'
import { addTracker } from './commands/tracker.ts'
import { addTry } from './commands/try.ts'
import { addUndo } from './commands/undo.ts'
import { addWatch } from './commands/watch.ts'
import { addDelete, addPut, addSet } from './commands/write.ts'

/**
 * Runs one command. Nothing thrown leaves this function.
 * @param typed the arguments, without the name of the program: `['get', 'greeting']`
 */
export async function run(typed: readonly string[], output: Terminal): Promise<number> {
  // In a shell script with Windows line ends, the last word of each line ends with a carriage return. It is removed, except from a text
  // that is to be signed, which may contain one.
  const last = typed.at(-2) === '--text' ? undefined : typed.length - 1
  const args = typed.map((arg, at) => (at === last ? arg.replace(/\r$/, '') : arg))
  const isJson = args.includes('--json')
  const terminal = guarded(output, isJson)
  try {
    await createProgram(terminal, args).parseAsync([...args], { from: 'user' })
    return 0
  } catch (error) {
    // Commander has already printed the error or the help.
    if (error instanceof CommanderError) return HELP.has(error.code) ? 0 : 2
    terminal.err(explain(error, isJson))
    return isFromMethod(error) ? 3 : 1
  }
}

const HELP = new Set(['commander.helpDisplayed', 'commander.version'])

/** The commands, under the headings of `halley --help`. */
const COMMANDS = {
  Develop: [addDemo, addInit, addTry, addDev],
  Objects: [
    addGet,
    addPut,
    addSet,
    addDelete,
    addWatch,
    addInspect,
    addLogs,
    addSource,
    addKeys,
    addKeygen,
    addSign
  ],
  'Classes and workflows': [
    addDeploy,
    addRollback,
    addCall,
    addQuery,
    addClass,
    addIndex,
    addRows,
    addRun,
    addCancel,
    addFailed
  ],
  'Run nodes': [addCluster, addStart, addServe, addLeave],
  'Monitor and repair': [
    addStatus,
    addHealth,
    addPeers,
    addLookup,
    addHints,
    addRing,
    addGroups,
    addRepair,
    addRecover,
    addCompact
  ],
  'Back up': [addExport, addImport, addBackup, addRestore, addUndo],
  Other: [addTracker, addLab]
}

/** @param args the arguments as typed, for the message about wrong usage */
export function createProgram(terminal: Terminal, args: readonly string[]): Command {
  const program = new Command('halley')
    .description('An active distributed key-value store: objects whose handlers run where they are stored.')
    .version(manifest.version)
    .addHelpText(
      'after',
      (): string =>
        `\nEnvironment:\n${program.createHelp().list(Object.entries(ENVIRONMENT))}\n\nTo get started:\n  $ halley demo`
    )
    .exitOverride()
    .configureOutput({
      writeOut: (text) => terminal.out(text.trimEnd()),
      writeErr: (text) => terminal.err(text.trimEnd()),
      outputError: (text, write) => write(`${usageLine(text)}${dashAdvice(args)}`)
    })
    .hook('preAction', (_, command) => {
      const faults = clientVariableFaults(command, process.env)
      if (faults.length > 0) command.error(`error: ${faults.join('; ')}`)
    })
  for (const [heading, adders] of Object.entries(COMMANDS)) {
    program.commandsGroup(`${heading}:`)
    for (const add of adders) add(program, terminal)
  }
  // Otherwise commander lists `help` under a heading of its own.
  program.helpCommand(true)
  for (const { options, commands } of program.commands)
    for (const option of [...options, ...commands.flatMap((inner) => inner.options)]) chooseInAnyCase(option)
  return program
}

function chooseInAnyCase(option: Option): void {
  const { argChoices, parseArg } = option
  if (argChoices === undefined || parseArg === undefined) return
  option.argParser((text, before) => parseArg(trimPasted(text).toLowerCase(), before))
}

// Phones and word processors replace two hyphens by one long dash.
function dashAdvice(args: readonly string[]): string {
  const long = args.find((arg) => /^[‐-―−]+[a-z]/.test(arg))
  return long === undefined
    ? ''
    : ` (${long} begins with a long dash: write ${long.replace(/^[‐-―−]+/, '--')})`
}

// Commander prints its suggestion on a second line. Here it follows on the same one.
function usageLine(text: string): string {
  // commander lists the arguments when there are too many. They may be the words of an unquoted secret.
  const message = text
    .replace(/^error: /, '')
    .replace(/^(too many arguments.*? but got \d+): .*/s, '$1.')
    .trim()
  return `halley: ${message.replace(/\s*\n\s*/g, ' ')}`
}
