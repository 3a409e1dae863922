// halley deploy KEY FILE: gives an object new code, and keeps its state.
import { trimPasted } from '@halley/model'
import type { Command } from 'commander'
import { keyArgument, pinArgument } from '../arguments.ts'
import { readCode } from '../files.ts'
import { askObject } from '../objects.ts'
import { example, type ObjectOptions, withNode, withOrdered } from '../options.ts'
import { printable } from '../print.ts'
import type { Terminal } from '../terminal.ts'
import { check, showWarning } from '../trial/warnings.ts'
import { showWritten } from './put.ts'

interface DeployCommand extends ObjectOptions {
  readonly dryRun?: boolean
  readonly signature?: string
  readonly pin?: string
  readonly update?: boolean
}

export function addDeploy(program: Command, terminal: Terminal): void {
  const command = program
    .command('deploy')
    .description('Give an object new code, and keep its state. If there is no object, it is created.')
    .argument('<key>', 'name of the object', keyArgument)
    .argument('<file>', 'JavaScript or TypeScript module whose default export is the object')
    .option('--dry-run', 'change nothing, and show the state that the object would have')
    .option('--pin <hash>', 'deploy only over this code, as inspect shows it', pinArgument)
    .option('--update', 'deploy only over an existing object')
    .option('--signature <text>', 'signature of the code by an operator, as sign prints it', trimPasted)
    .action(async (key: string, file: string, options: DeployCommand) => {
      const { dryRun = false, signature, pin, update } = options
      const code = await readCode(file)
      const warnings = await check(code)
      if (!options.json) for (const warning of warnings) terminal.err(`note: ${showWarning(file, warning)}`)
      const reply = await askObject(options, key, {
        method: 'POST',
        path: `/code${dryRun ? '?dryRun=true' : ''}`,
        body: { code, signature },
        ...(pin === undefined ? {} : { pin }),
        ...(update === undefined ? {} : { update })
      })
      const { body, context } = reply
      if (options.json)
        terminal.out(JSON.stringify({ ...body, context, ...(warnings.length === 0 ? {} : { warnings }) }))
      else if (dryRun) terminal.out(`${printable(JSON.stringify(body.value, null, 2))}\n${UNCHANGED}`)
      else {
        const isNew = (body.versions as string[]).length > 0
        const title = isNew ? `${key} runs ${file}` : `${key} runs this code already; nothing was changed`
        terminal.out(showWritten(key, reply, { title, file }))
      }
    })
  withNode(withOrdered(command))
  example(command, 'halley deploy tally tally.aso.ts --dry-run', 'halley deploy tally tally.aso.ts')
}

const UNCHANGED = '  This would be the state. Nothing was changed.'
