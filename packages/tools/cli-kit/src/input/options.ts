// Options of the command line that several commands share, and helpers to describe options. docs/reference/options.md is generated from the
// descriptions. Each ends with the allowed range and the default in brackets, unless commander adds these itself.
import { isPlainObject } from '@halley/model'
import { type Command, InvalidArgumentError, Option } from 'commander'
import type { Target } from '../gateway/ask.ts'
import { failoverOf } from '../gateway/failover.ts'
import { withSettings } from '../settings/settings.ts'
import { integerArgument, jsonArgument, nodeArgument, tokenArgument } from './arguments.ts'

export const DEFAULT_NODE = 'http://127.0.0.1:7070'

export interface NodeOptions extends Target {
  readonly json?: boolean
}

/** Adds `--node`, `--token` and `--json`, for commands that ask a running node. */
export function withNode(command: Command): Command {
  const node = new Option('--node <url>', 'HTTP address of the node to ask')
    .argParser(nodeArgument)
    .default(DEFAULT_NODE)
    .env('HALLEY_NODE')
  return withJson(withToken(command.addOption(node))).hook('preAction', () => {
    // The settings file has been read by now, and may have listed several.
    const nodes = nodesOf(command.opts().node)
    command.setOptionValue('node', nodes[0])
    if (nodes.length > 1) command.setOptionValue('failover', failoverOf(nodes))
  })
}

export interface ObjectOptions extends NodeOptions {
  readonly ordered?: boolean | undefined
}

/** Adds `--ordered`, for commands that name a key. */
export function withOrdered(command: Command, text = 'the key is that of an ordered object'): Command {
  return command.option('--ordered', text)
}

/** The value of a repeatable `--node`. */
export type Nodes = string | readonly string[]

export interface NodesOptions extends Omit<NodeOptions, 'node'> {
  readonly node: Nodes
}

/** Like `withNode`, for commands that ask several nodes. @param unset the value without the option */
export function withNodes(command: Command, unset: Nodes = []): Command {
  const node = new Option('--node <url>', 'HTTP address of a node to ask; repeatable')
    .argParser((text: string, before: Nodes) => [...(before === unset ? [] : before), nodeArgument(text)])
    .default(unset, DEFAULT_NODE)
    .env('HALLEY_NODE')
  return withJson(withToken(command.addOption(node)))
}

/** The nodes of `withNodes`. */
export function nodesOf(node: Nodes): readonly string[] {
  return node.length === 0 ? [DEFAULT_NODE] : [node].flat()
}

/** Adds `--token`, `--ca` and `--config`. An empty token, as from a variable that is not set, counts as absent. */
function withToken(command: Command): Command {
  const token = new Option(
    '--token <token>',
    'token for the node, if it wants one; @FILE reads it from a file'
  )
  command
    .addOption(token.argParser((text) => text.trim() || undefined).env('HALLEY_TOKEN'))
    .option('--ca <file>', 'certificates in PEM to trust besides the public authorities (default: none)')
  const file = new Option('--config <file>', 'JSON file with the settings node, token and ca (default: none)')
  return withSettings(command, file.env('HALLEY_CLIENT_CONFIG'), ['node', 'token', 'ca'])
}

/** Adds `--user` and `--claims`, for commands that run handlers. */
export function withUser(command: Command, note = ''): Command {
  return command
    .option(
      '--user <id>',
      `act as this user, whom handlers see as caller.user${note} (default: none)`,
      tokenArgument
    )
    .option(
      '--claims <json>',
      'with --user: what handlers see as caller.claims (default: none)',
      claimsArgument
    )
    .hook('preAction', () => {
      const { user, claims } = command.opts()
      if (claims !== undefined && user === undefined) command.error("error: option '--claims' needs --user")
    })
}

/** Adds the same and `--jwt`, for commands that ask a running node. `ask` sends them. */
export function withSignIn(command: Command): Command {
  const jwt = new Option(
    '--jwt <jwt>',
    'sign in with this JWT of the identity provider; @FILE reads it from a file'
  )
  return withUser(command, '; needs the scope operate').addOption(
    jwt.argParser(tokenArgument).conflicts('user')
  )
}

function claimsArgument(text: string): object {
  const { value } = jsonArgument(text)
  if (isPlainObject(value)) return value
  throw new InvalidArgumentError('Claims are a JSON object, such as {"role": "admin"}.')
}

export function withJson(command: Command): Command {
  return command.option('--json', 'print JSON, for programs')
}

/** An option whose value is an integer. @param unset its default, for the description */
export function integerOption(
  flags: string,
  text: string,
  [min, max]: readonly [number, number],
  unset?: string | number
): Option {
  const otherwise = unset === undefined ? '' : `; default: ${unset}`
  return new Option(flags, `${text} (${min} to ${max}${otherwise})`).argParser((typed) =>
    integerArgument(typed, min, max)
  )
}

/** Ends the command if one of these flags was given. @param names as commander stores them: `dryRun` */
export function refuseFlags(command: Command, names: readonly string[], why: string): void {
  const isGiven = (name: string) => names.includes(name) && command.getOptionValueSource(name) === 'cli'
  const flag = command.options.find((option) => isGiven(option.attributeName()))
  if (flag !== undefined) command.error(`error: option '${flag.long}' ${why}`)
}

/** Adds examples to the help of a command. */
export function example(command: Command, ...lines: string[]): Command {
  const title = lines.length === 1 ? 'Example' : 'Examples'
  return command.addHelpText('after', `\n${title}:\n${lines.map((line) => `  $ ${line}`).join('\n')}`)
}
