// The class of all commands. It extends the class of commander, the library that parses the command
// line, with the options that several commands share.
//
// The site's page of options is generated from the descriptions of the options. Each ends with the
// allowed range and the default in brackets, unless commander adds these itself.
import { isPlainObject, type OptionTable, QUORUM_OPTIONS } from '@halley/model'
import { Command as BaseCommand, InvalidArgumentError, Option } from 'commander'
import { getJson, type Target } from '../gateway/ask.ts'
import { type ChooseNode, failoverOf, oneNode } from '../gateway/failover.ts'
import { findOwnerKey, OWNER_FILE } from '../gateway/owner.ts'
import { FittedHelp } from '../output/help.ts'
import type { Terminal } from '../output/terminal.ts'
import { withSettings } from '../settings/settings.ts'
import {
  integerArgument,
  jsonArgument,
  nodeArgument,
  ownerArgument,
  repeatable,
  tokenArgument
} from './arguments.ts'
import { flagOf } from './flags.ts'

export const DEFAULT_NODE = 'http://127.0.0.1:7070'

export interface NodeOptions extends Target {
  readonly json?: boolean
}

export interface ObjectOptions extends NodeOptions {
  readonly ordered?: boolean | undefined
}

/** The value of a repeatable `--node`. */
type Nodes = string | readonly string[]

export interface NodesOptions extends Omit<NodeOptions, 'node'> {
  readonly node: Nodes
}

/**
 * The nodes that a repeatable `--node` names (`withNodes`), or the default node if it names none.
 */
export function nodesOf(node: Nodes): readonly string[] {
  return node.length === 0 ? [DEFAULT_NODE] : [node].flat()
}

export class Command extends BaseCommand {
  /** Commander calls this for each subcommand. */
  override createCommand(name?: string): Command {
    return new Command(name)
  }

  override createHelp(): FittedHelp {
    return new FittedHelp()
  }

  /** Adds examples to the help. */
  examples(...lines: string[]): this {
    const title = lines.length === 1 ? 'Example' : 'Examples'
    return this.addHelpText(
      'after',
      () => `\n${title}:\n${lines.map((line) => this.createHelp().example(line)).join('\n')}`
    )
  }

  /** Adds an option whose value is an integer. @param unset its default, for the description */
  integer(
    flags: string,
    text: string,
    [min, max]: readonly [number, number],
    unset: string | number
  ): this {
    const description = `${text} (${min} to ${max}; default: ${unset})`
    return this.option(flags, description, (typed) => integerArgument(typed, min, max))
  }

  /**
   * Adds a flag for each row of the table.
   * @param unset text that replaces the defaults of all rows in the help
   */
  withFlags(table: OptionTable, unset?: string): this {
    for (const row of Object.values(table)) this.addOption(flagOf(row, table, unset))
    return this
  }

  /** Adds `--n`, `--r` and `--w`, for commands that write through a node. */
  withQuorum(): this {
    return this.withFlags(QUORUM_OPTIONS, 'the node’s setting')
  }

  withJson(): this {
    return this.option('--json', 'print the output as JSON')
  }

  /** Adds `--ordered`, for commands that name a key. */
  withOrdered(text = 'look the key up among the ordered objects'): this {
    return this.option('--ordered', text)
  }

  /** Adds `--node`, `--token` and `--json`, for commands that ask a running node. */
  withNode(): this {
    const node = new Option('--node <url>', 'HTTP address of the node to connect to')
    this.#withTarget(node.argParser(nodeArgument).default(DEFAULT_NODE))
    return this.hook('preAction', () => {
      // The settings file has been read by now, and may have listed several.
      const nodes = nodesOf(this.opts().node)
      this.setOptionValue('node', nodes[0])
      if (nodes.length > 1) this.setOptionValue('failover', failoverOf(nodes))
    })
  }

  /**
   * Like `withNode`, for commands whose requests all have to reach one node: the first that
   * answers, unless `choose` takes another.
   */
  withOneNode(terminal: Terminal, choose?: ChooseNode): this {
    return this.withNode().hook('preAction', async () => {
      const { node } = await oneNode(this.opts<NodeOptions>(), terminal, choose)
      this.setOptionValue('node', node).setOptionValue('failover', undefined)
    })
  }

  /**
   * The action of a command that only reads a route. It prints the answer as `show` formats it, or
   * with `--json` as it is.
   */
  prints<Body>(
    terminal: Terminal,
    path: string,
    show: (body: Body, options: NodeOptions) => string
  ): this {
    return this.action(async (options: NodeOptions) => {
      const body = await getJson<Body>(options, path)
      terminal.out(options.json ? JSON.stringify(body) : show(body, options))
    })
  }

  /**
   * Like `withNode`, for commands that ask several nodes.
   * @param unset the value without the option
   */
  withNodes(unset: Nodes = []): this {
    const node = new Option('--node <url>', 'HTTP address of a node to connect to; repeatable')
    // Commander passes the default as the first `before`, and it must not stay in the list.
    const collect = (text: string, before: Nodes) => [
      ...(before === unset ? [] : before),
      nodeArgument(text)
    ]
    return this.#withTarget(node.argParser(repeatable(collect)).default(unset, DEFAULT_NODE))
  }

  /**
   * Adds the given `--node`, and `--token`, `--ca`, `--config` and `--json`. An empty token, as
   * from a variable that is not set, counts as absent.
   */
  #withTarget(node: Option): this {
    const token = new Option(
      '--token <token>',
      'access token, if the node requires one; @FILE reads it from a file'
    )
    const file = new Option(
      '--config <file>',
      'JSON file that sets "node", "token" and "ca" (default: none)'
    )
    this.addOption(node.env('HALLEY_NODE'))
      .addOption(token.argParser((text) => text.trim() || undefined).env('HALLEY_TOKEN'))
      .option(
        '--ca <file>',
        'PEM file with certificates to trust in addition to the public authorities (default: none)'
      )
    withSettings(this, file.env('HALLEY_CLIENT_CONFIG'), ['node', 'token', 'ca'])
    return this.withJson()
  }

  /** Adds `--user` and `--claims`, for commands that run handlers. */
  withUser(note = ''): this {
    const text = `act as this user, whom handlers see as caller.user${note} (default: none)`
    return this.option('--user <id>', text, tokenArgument)
      .option(
        '--claims <json>',
        'with --user: the claims that handlers see as caller.claims (default: none)',
        claimsArgument
      )
      .hook('preAction', () => {
        const { user, claims } = this.opts()
        if (claims !== undefined && user === undefined)
          this.error("error: option '--claims' needs --user")
      })
  }

  /**
   * Adds `--user`, `--claims` and `--jwt`, for commands that have a running node run handlers.
   * `ask` sends them.
   */
  withSignIn(): this {
    const text = 'sign in with this JWT from your identity provider; @FILE reads it from a file'
    const jwt = new Option('--jwt <jwt>', text).argParser(tokenArgument).conflicts('user')
    return this.withUser('; needs the scope operate').addOption(jwt)
  }

  /**
   * Adds `--owner-key` (../gateway/owner.ts).
   * @param placeOf a file or folder of the project, if the command names one
   */
  withOwnerKey(placeOf?: () => string | undefined): this {
    const text = `file with the owner’s private key, created by halley keygen (default: the project's ${OWNER_FILE})`
    const option = new Option('--owner-key <file>', text).env('HALLEY_OWNER_KEY')
    return this.addOption(option).hook('preAction', () => {
      if (!this.opts().ownerKey) this.setOptionValue('ownerKey', findOwnerKey(placeOf?.()))
    })
  }

  /** Adds `--owned-by`. @param verb what the command does */
  withOwnedBy(verb: string): this {
    return this.option(
      '--owned-by <key>',
      `${verb} only if the object belongs to this public key`,
      ownerArgument
    )
  }

  /**
   * Ends the command if one of these flags was given.
   * @param names as commander stores them: `dryRun`
   */
  refuseFlags(names: readonly string[], why: string): void {
    const isGiven = (name: string) =>
      names.includes(name) && this.getOptionValueSource(name) === 'cli'
    const flag = this.options.find((option) => isGiven(option.attributeName()))
    if (flag !== undefined) this.error(`error: option '${flag.long}' ${why}`)
  }
}

function claimsArgument(text: string): object {
  const { value } = jsonArgument(text)
  if (isPlainObject(value)) return value
  throw new InvalidArgumentError('Claims are a JSON object, such as {"role": "admin"}.')
}
