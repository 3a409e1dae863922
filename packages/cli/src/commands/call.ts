// halley call CLASS ID METHOD [ARGUMENT…]: calls a method on one instance of a deployed class, or watches the method's result as the
// instance changes.
import { toJson } from '@halley/model'
import type { Terminal } from '@halley/shell'
import {
  askUntilAnswered,
  classArgument,
  classPath,
  example,
  keyArgument,
  methodArguments,
  type NodeOptions,
  printable,
  withNode,
  withSignIn
} from '@halley/shell'
import type { Command } from 'commander'
import { watch } from './watch.ts'

interface CallCommand extends NodeOptions {
  readonly watch?: boolean
}

export function addCall(program: Command, terminal: Terminal): void {
  const command = program
    .command('call')
    .description(
      'Call a method of an instance of a class, and print its result. The exit code is 3 if the class refuses: the method throws, is unknown, or has other parameters.'
    )
    .argument('<class>', 'name of the class', classArgument)
    .argument('<id>', 'name of the instance', keyArgument)
    .argument('<method>', 'name of a public method')
    .argument('[arguments...]', `each JSON, or else text; '"12"' is the text 12`)
    .option('--watch', 'print the result, and each later one, until interrupted; the method may only read')
    .action(async (name: string, id: string, method: string, typed: string[], options: CallCommand) => {
      if (method === '') command.error("error: argument 'method' is empty")
      const path = classPath(name, id, method)
      const args = toJson(methodArguments(command, typed))
      if (options.watch) {
        const query = `args=${encodeURIComponent(JSON.stringify(args))}`
        return watch(`${path}?${query}`, options, terminal)
      }
      const { body } = await askUntilAnswered(options, { method: 'POST', path, body: args })
      terminal.out(options.json ? JSON.stringify(body) : printable(JSON.stringify(body.value, null, 2)))
    })
  example(
    withNode(withSignIn(command)),
    'halley call seats concert-7 book 12 --user ann',
    'halley call seats concert-7 free --watch'
  )
}
