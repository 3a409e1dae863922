// The commands that write one object:
//
//   halley put KEY         stores a value, creates an object with code, or updates one
//   halley set KEY VALUE   stores a value that is typed as text or JSON, replacing any previous one
//   halley delete KEY      deletes an object, if its onDelete handler permits that, or else for its
//                          creator

import {
  aligned,
  askAsOwner,
  askObject,
  type Command,
  type Condition,
  checkContext,
  conditionQuery,
  durationArgument,
  exactJson,
  heirArgument,
  jsonArgument,
  jsonParameter,
  keyArgument,
  type ObjectOptions,
  type OptionValue,
  type OwnedOptions,
  parseOr,
  pinArgument,
  printWarning,
  quoted,
  type Reply,
  readCode,
  readText,
  refuseFileAsKey,
  showUsage,
  type Terminal,
  tokenArgument,
  typedValue,
  versionRow,
  withQuery
} from '@halley/cli-kit'
import {
  asksAsOwner,
  checkValueText,
  parseJson,
  type Quorum,
  toJson,
  trimPasted,
  type Usage,
  type Value
} from '@halley/model'
import { Option } from 'commander'

/** The flags that `put` and `set` share. */
interface WriteCommand extends ObjectOptions, Partial<Quorum>, Condition {
  readonly ttl?: string
  readonly update?: boolean
  readonly ownedBy?: string
}

function ifMatchOption(text: string): Option {
  return new Option('--if-match <token>', text).argParser(tokenArgument).conflicts('ifAbsent')
}

interface PutCommand extends WriteCommand, OwnedOptions {
  readonly code?: string
  readonly value?: OptionValue
  readonly valueFile?: string
  readonly context?: string
  readonly pin?: string
  readonly signature?: string
}

export function addPut(program: Command, terminal: Terminal): void {
  const command = program
    .command('put')
    .description(
      'Store a value, create an object with code, or with --update give a value to its onUpdate handler.'
    )
    .argument('<key>', 'key of the object', keyArgument)
    .option('--code <file>', 'JavaScript or TypeScript module whose default export is the object')
    .option(
      '--value <json>',
      'value to store; with --code, properties of the object’s initial state',
      jsonArgument
    )
    .addOption(
      new Option('--value-file <file>', 'read the value from this JSON file').conflicts('value')
    )
    .option(
      '--context <token>',
      'replace only the values that an earlier get or put returned with this context',
      tokenArgument
    )
    .option('--ttl <duration>', 'lifetime, such as 90s, 15m, 8h, 30d', durationArgument)
    .option(
      '--pin <hash>',
      'fail unless the existing object’s code has this hash, which halley inspect shows',
      pinArgument
    )
    .option('--update', 'give the value to the object’s onUpdate; fail unless the object exists')
    .option(
      '--if-absent',
      'fail if the object exists; without --ordered, two such puts can both succeed during a node failure'
    )
    .addOption(
      ifMatchOption('fail if the object has changed since the request that returned this context')
    )
    .option(
      '--signature <text>',
      'an operator’s signature of the code, from halley sign',
      trimPasted
    )
    .withOwnedBy('put')
    .option(
      '--owned',
      'create the object with the project’s key as its owner; --owner-key implies it'
    )
    .addOption(handToOption())
    .withOwnerKey()
    .withQuorum()
    .withOrdered()
    .withSignIn()
    .withNode()
    .examples(
      'halley put greeting --code examples/greeting/greeting.aso.js',
      `halley put config --value '{"colour": "blue"}' --ttl 8h`,
      `halley put cart --value '{"add": "tea"}' --update`,
      `halley put lock --value '"mine"' --if-absent --ttl 60s --ordered`,
      `halley put note --value '"a string needs both kinds of quotes"'`
    )
    .action(async (key: string, options: PutCommand) => {
      if (
        options.code === undefined &&
        options.value === undefined &&
        options.valueFile === undefined
      ) {
        command.error('error: nothing to put: give --code FILE, --value JSON or --value-file FILE')
      }
      const { context, pin, update, ifMatch } = options
      for (const file of [options.code, options.valueFile]) refuseFileAsKey(command, key, file)
      checkContext(command, key, context)
      checkContext(command, key, ifMatch, '--if-match')
      const path = withQuery('', { ...conditionQuery(options), ownedBy: options.ownedBy })
      const given = await contentOf(options)
      const body = bodyOf(given, options)
      if (options.code !== undefined) implyOwned(command)
      warnOfSends(body.code, options, terminal)
      const reply = await askAsOwner(
        options,
        { action: 'put', key, ...given },
        { method: 'PUT', path, body, context, pin, update }
      )
      const noted = await warningsOfPut(body.code, reply.body.warnings, options, terminal)
      if (options.json)
        return terminal.out(JSON.stringify({ ...reply.body, context: reply.context, ...noted }))
      terminal.out(showWritten(key, reply, { file: options.code, owning: options }))
    })
}

/**
 * Prints the warnings about the code, or returns them for `--json`.
 * @param answered the warnings in the node's answer
 */
async function warningsOfPut(
  code: string | undefined,
  answered: unknown,
  options: PutCommand,
  terminal: Terminal
): Promise<object> {
  if (code === undefined && answered === undefined) return {}
  const { warnAbout, withNodeWarnings } = await import('@halley/project')
  const linted = await warnAbout(options.code, code, options, terminal)
  return withNodeWarnings(options.code, linted, answered, options, terminal)
}

/**
 * Warns if the code of an always-writable object calls `comet.send` or `comet.webhook`, which only
 * ordered objects may. The node refuses such a call only when it runs, which may be long after the
 * code was stored.
 */
export function warnOfSends(
  code: string | undefined,
  options: ObjectOptions,
  terminal: Terminal
): void {
  const [, call] = /\bcomet\d*\.(send|webhook)\(/.exec(code ?? '') ?? []
  if (call === undefined || options.ordered) return
  const warning = `this code uses comet.${call}, which fails in an always-writable object; add --ordered`
  printWarning(terminal, options, warning, 'warning')
}

export function handToOption(): Option {
  const text = 'transfer the owner’s rights to this public key; "nobody" renounces them permanently'
  return new Option('--hand-to <key>', text).argParser(heirArgument)
}

/**
 * Sets `--owned` if `--owner-key` was given on the command line. A key file that comes from the
 * project or the environment does not imply it.
 */
export function implyOwned(command: Command): void {
  if (command.getOptionValueSource('ownerKey') === 'cli') command.setOptionValue('owned', true)
}

async function readValueFile(file: string) {
  const text = await readText(file)
  checkValueText(text, file)
  return parseJson(text, file)
}

async function contentOf({ code: file, value, valueFile }: PutCommand) {
  const given = valueFile === undefined ? value?.value : await readValueFile(valueFile)
  return { code: file === undefined ? undefined : await readCode(file), value: given }
}

function bodyOf(
  { code, value }: Awaited<ReturnType<typeof contentOf>>,
  { signature, n, r, w, ttl }: PutCommand
) {
  return { code, value: value === undefined ? undefined : toJson(value), signature, n, r, w, ttl }
}

interface Shown {
  readonly title?: string | undefined
  /** The code that was sent. */
  readonly file?: string | undefined
  readonly owning?: OwnedOptions
}

export function showWritten(
  key: string,
  { body, context }: Reply,
  { title, file, owning }: Shown = {}
): string {
  const versions = body.versions as string[]
  const why = file === undefined ? 'its onUpdate kept it' : 'it has this code already'
  const usual = versions.length === 0 ? `${key} is unchanged, because ${why}` : `stored ${key}`
  return [
    title ?? usual,
    aligned([
      ['answer', 'value' in body ? JSON.stringify(body.value) : undefined],
      versionRow(body.revision, versions),
      ['code', typeof body.code === 'string' ? `sha256 ${body.code}` : undefined],
      ['owner', owning && asksAsOwner(owning) ? `the key in ${owning.ownerKey}` : undefined],
      ['handed to', owning?.handTo],
      ['context', context],
      [
        'signature',
        typeof body.signed === 'boolean' ? (body.signed ? SIGNED : UNSIGNED) : undefined
      ],
      ['used', showUsage(body.usage as Usage)],
      ['coordinated by', String(body.coordinator)]
    ]),
    ...(body.ttlIgnored ? [TTL_IGNORED] : []),
    ...noticesOf(key, body)
  ].join('\n')
}

/** Notices about results that the user may not expect, each with a safe command to run next. */
function noticesOf(key: string, { concurrent }: Reply['body']): string[] {
  if (!Array.isArray(concurrent)) return []
  return [
    `There are ${concurrent.length} concurrent versions. This shows them, and how to resolve them if they conflict:`,
    `  halley get ${quoted(key)}`
  ]
}

const TTL_IGNORED =
  '--ttl has had no effect, because the object has kept its lifetime, or chooses its own.'
const SIGNED = 'valid: the object may address other keys'
const UNSIGNED =
  'not accepted: the node does not know the operator, or the key is revoked, so the object may not address other keys'

interface SetCommand extends WriteCommand {
  readonly text?: boolean
  readonly jsonValue?: boolean
}

export function addSet(program: Command, terminal: Terminal): void {
  const command = program
    .command('set')
    .description(
      'Store a value, replacing any previous one. It never replaces an object with code.'
    )
    .argument('<key>', 'key of the value', keyArgument)
    .argument('<value>', 'value, parsed as JSON if possible, and otherwise a string')
    .option('--text', 'store the value as a string, even if it is valid JSON, such as 42')
    .addOption(new Option('--json-value', 'refuse a value that is not JSON').conflicts('text'))
    .option(
      '--ttl <duration>',
      'lifetime, such as 90s, 15m, 8h or 30d; "keep" preserves the current lifetime',
      (text) => (/^keep$/i.test(text) ? 'keep' : durationArgument(text))
    )
    .option(
      '--update',
      'fail unless the key exists; an object with code gets the value in its onUpdate'
    )
    .option(
      '--if-absent',
      'fail if the key exists; with --ordered, only one of several concurrent clients can succeed'
    )
    .addOption(
      ifMatchOption('fail if the value has changed since the request that returned this context')
    )
    .withOwnedBy('set')
    .withQuorum()
    .withOrdered()
    .withSignIn()
    .withNode()
    .examples(
      'halley set colour blue',
      `halley set config '{"colour": "blue"}' --ttl 8h`,
      'halley set lock mine --if-absent --ttl 60s --ordered'
    )
    .action(async (key: string, typed: string, options: SetCommand) => {
      const { n, r, w, ttl, update, ifMatch } = options
      checkContext(command, key, ifMatch, '--if-match')
      const value = toJson(readValue(command, typed, options))
      const path = withQuery('', {
        set: true,
        ...conditionQuery(options),
        ownedBy: options.ownedBy
      })
      const body = { value, n, r, w, ttl }
      const reply = await askObject(options, key, { method: 'PUT', path, body, update })
      if (options.json)
        return terminal.out(JSON.stringify({ ...reply.body, context: reply.context }))
      const isPlain = reply.body.code === undefined
      const title = isPlain ? `${key} is ${JSON.stringify(value)}` : undefined
      terminal.out(showWritten(key, reply, { title }))
    })
}

function readValue(command: Command, typed: string, { text, jsonValue }: SetCommand): Value {
  if (text) return typed
  // A value that begins like JSON but is invalid is refused, instead of being stored as text.
  // Usually the shell of Windows has removed its double quotes.
  const advice =
    'write each double quote as \\" if the shell removes them, or store it as text with --text'
  const refuse = (reason: string) =>
    command.error(
      `error: argument 'value': ${reason}${reason.includes('is not JSON') ? `; ${advice}` : ''}`
    )
  return parseOr(() => (jsonValue ? exactJson(typed, 'it') : (typedValue(typed) ?? '')), refuse)
}

interface DeleteCommand extends OwnedOptions {
  readonly force?: boolean
  readonly ownedBy?: string
  readonly pin?: string
  readonly payload?: OptionValue
  readonly context?: string
  readonly ifMatch?: string
}

export function addDelete(program: Command, terminal: Terminal): void {
  const command = program
    .command('delete')
    .description(
      'Delete an object. If it has code, its onDelete handler decides. Without one, only its creator may delete it.'
    )
    .argument('<key>', 'key of the object', keyArgument)
    .option(
      '--payload <json>',
      'argument for onDelete, which reads it as caller.payload',
      jsonArgument
    )
    .option(
      '--context <token>',
      'delete only the versions that an earlier get returned with this context',
      tokenArgument
    )
    .option(
      '--pin <hash>',
      'fail unless the object’s code has this hash, which halley inspect shows',
      pinArgument
    )
    .option(
      '--if-match <token>',
      'fail if the object has changed since the request that returned this context',
      tokenArgument
    )
    .withOwnedBy('delete')
    .option('--owned', 'delete the object as its owner, with the key in --owner-key')
    .withOwnerKey()
    .option(
      '--force',
      'delete it whoever created it, and without running onDelete; needs the scope operate'
    )
    .withOrdered()
    .withSignIn()
    .withNode()
    .examples(
      'halley delete greeting',
      `halley delete safe --payload '"sesame"'`,
      'halley delete names --owned'
    )
    .action(async (key: string, options: DeleteCommand) => {
      const { json, payload, context: seen, pin, ifMatch } = options
      checkContext(command, key, seen)
      checkContext(command, key, ifMatch, '--if-match')
      const path = withQuery('', {
        payload: jsonParameter(payload?.value),
        ifMatch,
        ownedBy: options.ownedBy,
        force: options.force
      })
      implyOwned(command)
      const { body, context } = await askAsOwner(
        options,
        { action: 'delete', key },
        { method: 'DELETE', path, context: seen, pin }
      )
      if (json) return terminal.out(JSON.stringify({ ...body, context }))
      const rows = [
        versionRow(body.revision, body.versions as string[]),
        ['context', context],
        ['used', showUsage(body.usage as Usage)],
        ['coordinated by', String(body.coordinator)]
      ] as const
      terminal.out(`deleted ${key}\n${aligned(rows)}`)
    })
}
