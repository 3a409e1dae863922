// halley call CLASS ID METHOD [ARGUMENT…]: calls a method on one instance of a deployed class, or
// watches the method's result as the instance changes. With --each, it makes a call for each record
// of a file (../load).

import {
  askUntilAnswered,
  type Command,
  classArgument,
  classPath,
  isStream,
  keyArgument,
  methodArguments,
  type NodeOptions,
  printValue,
  type Terminal,
  withQuery
} from '@halley/cli-kit'
import { toJson } from '@halley/model'
import { InvalidArgumentError, Option } from 'commander'
import { fieldOf } from '../load/calls.ts'
import { type LoadOptions, load } from '../load/load.ts'
import { COLUMN_TYPES, type ColumnTypes } from '../load/record.ts'
import { watch } from './watch.ts'

interface CallCommand extends NodeOptions, Partial<Omit<LoadOptions, keyof NodeOptions>> {
  readonly watch?: boolean
}

export function addCall(program: Command, terminal: Terminal): void {
  const command = program
    .command('call')
    .description(
      'Call a method of an instance, and print the result. The exit code is 3 if the method throws, does not exist, or does not accept these arguments.'
    )
    .argument('<class>', 'name of the class', classArgument)
    .argument('<id>', 'name of the instance', keyArgument)
    .argument('<method>', 'name of a public method')
    .argument(
      '[arguments...]',
      'arguments, each parsed as JSON if possible, and otherwise a string; write \'"12"\' for the string 12'
    )
    .option(
      '--watch',
      'print the result again whenever it changes, until interrupted; the method must be read-only'
    )
    .addOption(
      new Option(
        '--each <file>',
        'call the method once for each record of a CSV, JSON or JSON Lines file. In the id or as an argument, {name} stands for that field of the record. If you give no arguments, the method receives the whole record (default: none)'
      ).conflicts('watch')
    )
    .option(
      '--types <columns>',
      `with --each: the types of CSV columns, as in price=number,sold=boolean; a type is one of ${COLUMN_TYPES.join(', ')} (default: text)`,
      typesArgument
    )
    .option(
      '--progress <file>',
      'with --each: file that records the completed calls, so that none is repeated (default: next to the input file)'
    )
    .option(
      '--repeat-unknown',
      'with --each: repeat the calls whose outcome was unknown in an earlier attempt'
    )
    .withSignIn()
    .withNode()
    .examples(
      'halley call seats concert-7 book 12 --user ann',
      'halley call seats concert-7 free --watch',
      "halley call products '{sku}' create --each products.csv --types price=number"
    )
    .action(
      async (name: string, id: string, method: string, typed: string[], options: CallCommand) => {
        if (method === '') command.error("error: argument 'method' is empty")
        const { each } = options
        if (each !== undefined) {
          if (options.progress === undefined && (await isStream(each)))
            command.error('error: a load from a pipe needs --progress, so that it can be continued')
          // An argument such as `{name}` stands for a field, and is not parsed. It is replaced by
          // an empty text instead of being left out, so that an error names the right position.
          const blanked = typed.map((text) => (fieldOf(text) ? '' : text))
          const constants = methodArguments(command, blanked)
          const args = typed.map((text, at) => {
            const field = fieldOf(text)
            return field === undefined ? { value: constants[at] ?? null } : { field }
          })
          return load({ name, id, method, args }, { ...options, each }, terminal)
        }
        command.refuseFlags(['types', 'progress', 'repeatUnknown'], 'needs --each')
        const path = classPath(name, id, method)
        const args = toJson(methodArguments(command, typed))
        if (options.watch)
          return watch(withQuery(path, { args: JSON.stringify(args) }), options, terminal)
        const { body } = await askUntilAnswered(options, { method: 'POST', path, body: args })
        if (options.json) terminal.out(JSON.stringify(body))
        else printValue(terminal, body.value)
      }
    )
}

function typesArgument(text: string, before: ColumnTypes = new Map()): ColumnTypes {
  const types = new Map(before)
  for (const part of text.split(',')) {
    const [, column, typed] = /^\s*(.+?)\s*=\s*(\S+)\s*$/.exec(part) ?? []
    const type = COLUMN_TYPES.find((one) => one === typed?.toLowerCase())
    if (column === undefined || type === undefined)
      throw new InvalidArgumentError(
        `Write COLUMN=TYPE, with one of the types ${COLUMN_TYPES.join(', ')}.`
      )
    types.set(column, type)
  }
  return types
}
