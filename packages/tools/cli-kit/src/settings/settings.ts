// --config FILE: the flags of a command in a file. A setting has the name of its flag without the
// dashes, and passes through the flag's own parser. So the flags stay the only declaration, of the
// file and of its JSON schema.
//
//   { "listen": ["/ip4/10.0.0.1/tcp/4001"], "secret-file": "secret", "workers": 4, "mdns": true }
import { homedir } from 'node:os'
import { dirname, resolve } from 'node:path'
import { nearestName } from '@halley/basics/spelling'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { CliError } from '../errors.ts'
import { isRepeatable } from '../input/arguments.ts'
import { readText } from '../input/files.ts'
import { printableLine } from '../output/print.ts'

/** Flags that concern a single run of the command, and so cannot be in the file. */
const NOT_SETTINGS = new Set(['config', 'lifeline'])

const FILE_VALUES = new WeakMap<Command, Record<string, unknown>>()

/**
 * Adds `--config`. Flags and variables override the file.
 * @param only the names of the flags that the file may set. Default: all that the command has by
 *   now
 */
export function withSettings(command: Command, option: Option, only?: readonly string[]): void {
  const flags = settingsOf(command).filter((flag) => only?.includes(flag.name()) ?? true)
  command.addOption(option).hook('preAction', async () => {
    const file: string | undefined = command.opts().config
    if (!file) return
    try {
      await apply(command, flags, file)
    } catch (error) {
      if (!(error instanceof CliError)) throw error
      command.error(`error: ${printableLine(error.message)}`)
    }
  })
}

/** The values of the command's settings file, also those that a flag or a variable overrides. */
export function fileSettings(command: Command): Readonly<Record<string, unknown>> {
  return FILE_VALUES.get(command) ?? {}
}

export function nodeSettingsOption(): Option {
  return new Option(
    '--config <file>',
    'JSON file of settings named after these flags; flags and environment variables override it (default: none)'
  ).env('HALLEY_CONFIG')
}

function settingsOf(command: Command): Option[] {
  return command.options.filter((flag) => !NOT_SETTINGS.has(flag.name()))
}

async function apply(command: Command, flags: readonly Option[], file: string): Promise<void> {
  // The parser is loaded only here, so that commands without a file start faster.
  const { parseSettings } = await import('./parse.ts')
  const given: Record<string, unknown> = {}
  FILE_VALUES.set(command, given)
  const set = (flag: Option, value: unknown): void => {
    const name = flag.attributeName()
    given[name] = value
    const source = command.getOptionValueSource(name)
    if (source !== 'cli' && source !== 'env')
      command.setOptionValueWithSource(name, value, 'config')
  }
  // With a settings file, the default data folder lies beside that file. So a node finds its data
  // whatever the working directory is.
  const data = flags.find((flag) => flag.name() === 'data')
  if (data?.defaultValue !== undefined) set(data, resolve(dirname(file), data.defaultValue))
  for (const { name, value, line } of parseSettings(await readText(file), file)) {
    if (name === '$schema') continue
    const refuse = (why: string): never => {
      throw new CliError('FILE_INVALID', `${file}, line ${line}: ${why}`)
    }
    const flag = flags.find((one) => one.name() === name) ?? refuse(unknown(name, flags))
    if (value === null) continue
    try {
      const parsed = parsedBy(flag, value, dirname(file))
      if (parsed !== undefined) set(flag, parsed)
    } catch (error) {
      if (!(error instanceof InvalidArgumentError)) throw error
      refuse(`the setting "${name}" is invalid. ${error.message}`)
    }
  }
}

/**
 * Passes a setting's value through the parser of its flag.
 * @param folder that of the settings file, for relative paths
 */
function parsedBy(flag: Option, value: unknown, folder: string): unknown {
  if (flag.isBoolean()) {
    if (typeof value === 'boolean') return value
    throw new InvalidArgumentError('Write true or false, without quotes.')
  }
  // The file may name all nodes, also for a command whose flag takes only one.
  const isList = isRepeatable(flag) || flag.name() === 'node'
  const items: unknown[] = isList && Array.isArray(value) ? value : [value]
  const parse = (before: unknown, item: unknown): unknown => {
    if (typeof item !== 'string' && typeof item !== 'number')
      throw new InvalidArgumentError(
        `Write one text or number${isList ? ', or a list of them' : ''}.`
      )
    const text = located(flag, String(item), folder)
    return flag.parseArg === undefined ? text : flag.parseArg(text, before ?? flag.defaultValue)
  }
  // A repeatable flag's parser builds its list itself. Otherwise the list is that of "node", whose
  // items are parsed one by one.
  if (isRepeatable(flag) || items.length < 2) return items.reduce(parse, undefined)
  return items.map((item) => parse(undefined, item))
}

/**
 * The value, with a path in it resolved against the folder of the file. The flag's placeholder,
 * such as `<file>`, says whether it takes a path.
 */
function located({ flags }: Option, text: string, folder: string): string {
  if (flags.endsWith('<token>') && text.startsWith('@')) return `@${pathOf(text.slice(1), folder)}`
  const isPath = /<(?:file|folder)>$/.test(flags)
  return isPath || (flags.endsWith('<url-or-file>') && !/^\s*\w+:\/\//.test(text))
    ? pathOf(text, folder)
    : text
}

function pathOf(text: string, folder: string): string {
  const path = text.trim().replaceAll('\\', '/')
  if (path === '') throw new InvalidArgumentError('It is empty.')
  if (process.platform !== 'win32' && /^[a-z]:\//i.test(path))
    throw new InvalidArgumentError('It names a drive of Windows; write a path of this machine.')
  return resolve(folder, path.replace(/^~(?=\/|$)/, homedir))
}

function unknown(name: string, flags: readonly Option[]): string {
  const names = flags.map((flag) => flag.name())
  return `there is no setting ${JSON.stringify(name.slice(0, 64))}; the nearest one is "${nearestName(name, names)}"`
}

/** The JSON schema of a file for the command, as text. */
export function settingsSchema(command: Command): string {
  const properties = settingsOf(command).map((flag) => {
    const one = schemaOf(flag)
    const type = isRepeatable(flag) ? { anyOf: [{ type: 'array', items: one }, one] } : one
    return [flag.name(), { description: flag.description, ...type }]
  })
  const schema = {
    $schema: 'http://json-schema.org/draft-07/schema#',
    title: 'The settings of a Halley node',
    type: 'object',
    // Visual Studio Code reads these two.
    allowComments: true,
    allowTrailingCommas: true,
    additionalProperties: false,
    properties: { $schema: { type: 'string' }, ...Object.fromEntries(properties) }
  }
  return `${JSON.stringify(schema, null, 2)}\n`
}

function schemaOf(flag: Option): object {
  if (flag.isBoolean()) return { type: 'boolean' }
  if (flag.argChoices !== undefined) return { enum: flag.argChoices }
  // A description ends with the allowed range in brackets (../input/command.ts).
  const [, min, max, off] = /\((\d+) to (\d+)(, or off)?[;)]/.exec(flag.description) ?? []
  if (min === undefined) return { type: 'string' }
  const integer = { type: 'integer', minimum: Number(min), maximum: Number(max) }
  return off === undefined ? integer : { anyOf: [integer, { const: 'off' }] }
}
