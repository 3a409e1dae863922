// halley deploy FILE…: deploys classes. halley deploy KEY FILE: gives a single object new code. Both keep the state.
import { existsSync } from 'node:fs'
import { extname } from 'node:path'
import { classNameOf, trimPasted, warningsIn } from '@halley/model'
import type { Command } from 'commander'
import type { ClassView } from 'halley'
import { classArgument, keyArgument, pinArgument, refuseFileAsKey } from '../arguments.ts'
import { ask } from '../ask.ts'
import { classPath, nameOfFile, showClass, showWarnings, warnOfStall, withStall } from '../classes.ts'
import { CliError } from '../errors.ts'
import { readCode } from '../files.ts'
import { askObject } from '../objects.ts'
import { example, integerOption, type ObjectOptions, refuseFlags, withNode, withOrdered } from '../options.ts'
import { printable, quoted } from '../print.ts'
import type { Terminal } from '../terminal.ts'
import { errorIn, failure } from '../trial/show.ts'
import { check, load, showWarning } from '../trial/warnings.ts'
import { showWritten } from './put.ts'

interface DeployCommand extends ObjectOptions {
  readonly dryRun?: boolean
  readonly signature?: string
  readonly pin?: string
  readonly update?: boolean
  readonly name?: string
  readonly percent?: number
}

const SCRIPT = /\.[cm]?[jt]s$/i

export function addDeploy(program: Command, terminal: Terminal): void {
  const command = program
    .command('deploy')
    .usage('[options] [key] <file> [more...]')
    .description(
      'Deploy classes, or new versions of them. With a key, give that single object new code, or create it. The state is kept.'
    )
    // Commander fills arguments from the left, so a lone file arrives as the key.
    .argument('<key>', 'name of a single object; left out for a class', keyArgument)
    .argument('[file]', 'JavaScript or TypeScript module whose default export is the class or the object')
    .argument('[more...]', 'modules of further classes')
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
    .action(async (first: string, file: string | undefined, more: string[], options: DeployCommand) => {
      if (file === undefined) return deployClasses(command, [first], options, terminal)
      if (more.length > 0) return deployClasses(command, [first, file, ...more], options, terminal)
      const code = await readCode(file)
      if (SCRIPT.test(first) && first !== file && classNameOf(code) !== undefined)
        return deployClasses(command, [first, file], options, terminal)
      refuseFileAsKey(command, first, file)
      refuseFlags(command, ['name', 'percent'], 'is for a class: leave out the key')
      return deployObject(first, file, code, options, terminal)
    })
  withNode(withOrdered(command))
  example(
    command,
    'halley deploy seats.ts',
    'halley deploy seats.ts wallet.ts',
    'halley deploy seats.ts --percent 10',
    'halley deploy tally tally.aso.ts --dry-run',
    'halley deploy tally tally.aso.ts'
  )
}

interface CompiledClass {
  readonly file: string
  readonly name: string
  readonly code: string
}

/** Compiles and loads all classes first, so that a mistake in one file deploys none. */
async function deployClasses(
  command: Command,
  files: readonly string[],
  options: DeployCommand,
  terminal: Terminal
): Promise<void> {
  if (files.length > 1) refuseFlags(command, ['name'], 'is for one class, and there are several files')
  const classes: CompiledClass[] = []
  for (const file of new Set(files)) {
    const compiled = await compile(command, file, options)
    const namesake = classes.find(({ name }) => name === compiled.name)
    if (namesake !== undefined)
      command.error(`error: ${namesake.file} and ${file} would both be the class ${namesake.name}`)
    classes.push(compiled)
  }
  refuseFlags(command, ['ordered'], 'is for a single object; a class says "static ordered = true"')
  refuseFlags(command, ['dryRun', 'pin', 'update', 'signature'], 'is for a single object, not for a class')
  // The node loads a class before it deploys it, which is enough for a single one.
  for (const { file, code } of classes.length > 1 ? classes : []) {
    const outcome = await load(code)
    if (!outcome.ok) throw failure(file, outcome)
  }
  for (const [at, compiled] of classes.entries())
    await deployClass(compiled, options, terminal).catch((error: unknown) => {
      throw refusalOf(error, classes, at)
    })
}

/** Names the file at which the command stopped, and what became of the others. */
function refusalOf(error: unknown, classes: readonly CompiledClass[], at: number): unknown {
  if (!(error instanceof CliError)) return error
  const files = classes.map(({ file }) => file)
  const file = files[at] as string
  const placed = errorIn(file, error) as CliError
  if (files.length === 1) return placed
  const [deployed, untried] = [files.slice(0, at), files.slice(at + 1)]
  const parts = [
    placed.details.file === file ? placed.message : `${file}: ${placed.message}`,
    ...(deployed.length > 0 ? [`already deployed: ${deployed.join(', ')}`] : []),
    ...(untried.length > 0 ? [`not tried: ${untried.join(', ')}`] : [])
  ]
  return new CliError(error.code, parts.join('; '), { file, ...placed.details }, error)
}

async function compile(command: Command, file: string, options: DeployCommand): Promise<CompiledClass> {
  if (command.args.length === 1 && extname(file) === '' && !existsSync(file))
    command.error("error: missing required argument 'file'")
  const code = await readCode(file)
  if (classNameOf(code) === undefined)
    command.error(
      `error: ${file} has no "export default class"; for a single object write: halley deploy KEY ${quoted(file)}`
    )
  const { name = nameOfFile(file) } = options
  if (name === undefined) command.error(`error: a class cannot be named after ${file}; give --name`)
  return { file, name, code }
}

async function deployClass(
  { file, name, code }: CompiledClass,
  options: DeployCommand,
  terminal: Terminal
): Promise<void> {
  const { percent = 100 } = options
  const { body } = await ask(options, {
    method: 'PUT',
    path: `${classPath(name)}?percent=${percent}`,
    body: { code }
  })
  // Nodes of earlier versions report no warnings.
  const view = { warnings: messagesIn(code), ...body } as unknown as ClassView
  if (options.json) return terminal.out(JSON.stringify(await withStall(options, view)))
  terminal.out(`the class ${name} runs ${file}\n${showClass(view)}`)
  for (const line of showWarnings(view.warnings)) terminal.err(line)
  if (view.percent > percent)
    terminal.err(
      `note: the share is ${view.percent} %, because a first version goes to all instances, and a share never shrinks`
    )
  if (view.state === 'upgrading')
    terminal.out(`"halley class status ${name}" follows the upgrade of its instances.`)
  warnOfStall(terminal, await withStall(options, view))
}

async function deployObject(
  key: string,
  file: string,
  code: string,
  options: DeployCommand,
  terminal: Terminal
): Promise<void> {
  const { dryRun = false, signature, pin, update } = options
  if (!options.json && classNameOf(code) !== undefined)
    terminal.err(`note: this makes a single object. To deploy the class: halley deploy ${quoted(file)}`)
  const warnings = await check(code)
  if (!options.json) for (const line of showWarnings(messagesIn(code))) terminal.err(line)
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

function messagesIn(code: string): string[] {
  return warningsIn(code).map(({ message }) => message)
}

const UNCHANGED = '  This would be the state. Nothing was changed.'
