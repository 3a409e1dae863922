// halley deploy FILE: deploys a class. halley deploy KEY FILE: gives a single object new code. Both keep the state.
import { existsSync } from 'node:fs'
import { extname } from 'node:path'
import { classNameOf, trimPasted } from '@halley/model'
import type { Command } from 'commander'
import type { ClassView } from 'halley'
import { classArgument, keyArgument, pinArgument } from '../arguments.ts'
import { ask } from '../ask.ts'
import { classPath, nameOfFile, showClass } from '../classes.ts'
import { readCode } from '../files.ts'
import { askObject } from '../objects.ts'
import { example, integerOption, type ObjectOptions, refuseFlags, withNode, withOrdered } from '../options.ts'
import { printable, quoted } from '../print.ts'
import type { Terminal } from '../terminal.ts'
import { check, showWarning } from '../trial/warnings.ts'
import { showWritten } from './put.ts'

interface DeployCommand extends ObjectOptions {
  readonly dryRun?: boolean
  readonly signature?: string
  readonly pin?: string
  readonly update?: boolean
  readonly name?: string
  readonly percent?: number
}

export function addDeploy(program: Command, terminal: Terminal): void {
  const command = program
    .command('deploy')
    .usage('[options] [key] <file>')
    .description(
      'Deploy a class, or a new version of it. With a key, give that single object new code, or create it. The state is kept.'
    )
    // Commander fills arguments from the left, so a lone file arrives as the key.
    .argument('<key>', 'name of a single object; left out for a class', keyArgument)
    .argument('[file]', 'JavaScript or TypeScript module whose default export is the class or the object')
    .option(
      '--name <name>',
      'name of the class (default: that of the file, without its extension)',
      classArgument
    )
    .addOption(
      integerOption('--percent <share>', 'share of the instances that get this version', [1, 100], 100)
    )
    .option('--dry-run', 'with a key: change nothing, and show the state that the object would have')
    .option('--pin <hash>', 'with a key: deploy only over this code, as inspect shows it', pinArgument)
    .option('--update', 'with a key: deploy only over an existing object')
    .option(
      '--signature <text>',
      'with a key: signature of the code by an operator, as sign prints it',
      trimPasted
    )
    .action((first: string, file: string | undefined, options: DeployCommand) => {
      if (file === undefined) return deployClass(command, first, options, terminal)
      refuseFlags(command, ['name', 'percent'], 'is for a class: leave out the key')
      return deployObject(first, file, options, terminal)
    })
  withNode(withOrdered(command))
  example(
    command,
    'halley deploy seats.ts',
    'halley deploy seats.ts --percent 10',
    'halley deploy tally tally.aso.ts --dry-run',
    'halley deploy tally tally.aso.ts'
  )
}

async function deployClass(
  command: Command,
  file: string,
  options: DeployCommand,
  terminal: Terminal
): Promise<void> {
  if (extname(file) === '' && !existsSync(file)) command.error("error: missing required argument 'file'")
  const code = await readCode(file)
  if (classNameOf(code) === undefined)
    command.error(
      `error: ${file} has no "export default class"; for a single object write: halley deploy KEY ${quoted(file)}`
    )
  refuseFlags(command, ['ordered'], 'is for a single object; a class says "static ordered = true"')
  refuseFlags(command, ['dryRun', 'pin', 'update', 'signature'], 'is for a single object, not for a class')
  const { name = nameOfFile(file), percent = 100 } = options
  if (name === undefined) command.error(`error: a class cannot be named after ${file}; give --name`)
  const { body } = await ask(options, {
    method: 'PUT',
    path: `${classPath(name)}?percent=${percent}`,
    body: { code }
  })
  if (options.json) return terminal.out(JSON.stringify(body))
  const view = body as unknown as ClassView
  terminal.out(`the class ${name} runs ${file}\n${showClass(view)}`)
  if (view.percent > percent)
    terminal.err(
      `note: the share is ${view.percent} %, because a first version goes to all instances, and a share never shrinks`
    )
  if (view.state === 'upgrading')
    terminal.out(`"halley class status ${name}" follows the upgrade of its instances.`)
}

async function deployObject(
  key: string,
  file: string,
  options: DeployCommand,
  terminal: Terminal
): Promise<void> {
  const { dryRun = false, signature, pin, update } = options
  const code = await readCode(file)
  if (!options.json && classNameOf(code) !== undefined)
    terminal.err(`note: this makes a single object. To deploy the class: halley deploy ${quoted(file)}`)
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
}

const UNCHANGED = '  This would be the state. Nothing was changed.'
