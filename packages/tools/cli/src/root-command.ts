// The command `halley` itself: its help, its version, and how it reports wrong usage.
import { Command, clientVariableFaults, ENVIRONMENT, type Terminal } from '@halley/cli-kit'
import { trimPasted } from '@halley/model'
import type { Option } from 'commander'
import manifest from '../package.json' with { type: 'json' }

export type AddCommand = (program: Command, terminal: Terminal) => void

/**
 * @param groups the commands, under the headings of `halley --help`
 * @param args the arguments as typed, for the message about wrong usage
 */
export function rootCommand(
  groups: Readonly<Record<string, readonly AddCommand[]>>,
  terminal: Terminal,
  args: readonly string[]
): Command {
  const program = new Command('halley')
    .description(
      'An active distributed key-value store: objects whose handlers run where they are stored.'
    )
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
  for (const [heading, adders] of Object.entries(groups)) {
    program.commandsGroup(`${heading}:`)
    for (const add of adders) add(program, terminal)
  }
  // Otherwise commander lists `help` under a heading of its own.
  program.helpCommand(true)
  for (const { options, commands } of program.commands)
    for (const option of [...options, ...commands.flatMap((inner) => inner.options)])
      chooseInAnyCase(option)
  return program
}

/** Lets an option with fixed choices accept them in any letter case. */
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
  // commander lists the arguments when there are too many. They may be the words of an unquoted
  // secret.
  const message = text
    .replace(/^error: /, '')
    .replace(/^(too many arguments.*? but got \d+): .*/s, '$1.')
    .trim()
  return `halley: ${message.replace(/\s*\n\s*/g, ' ')}`
}
