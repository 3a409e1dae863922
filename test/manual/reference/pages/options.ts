// Generates the site's page of options, and docs/reference/tuning.md, from the flags' `--help`
// texts and the doc comments of the libraries' options.

import { type OptionTable, TUNING_OPTIONS } from '@halley/model'
import { NODE_DEFAULTS } from '@halley/node/cores'
import { DEFAULT_LIMITS, MAXIMAL_LIMITS } from '@halley/sandbox/internal'
import type { Command, Option } from 'commander'
import { createProgram } from '../../../../packages/tools/cli/src/program.ts'
import { ENVIRONMENT } from '../../../../packages/tools/cli-kit/src/settings/variables.ts'
import { commandsOf } from '../commands.ts'
import type { DeclaredOption } from '../types.ts'
import { anchor, MADE, sentence, table } from './markdown.ts'

/** @throws Error if an option is undocumented */
export function optionsPage(options: readonly DeclaredOption[]): string {
  const named = commandsOf(createProgram({ out: () => {}, err: () => {}, colour: false }, []))
  const commands = named.map(([, command]) => command)
  const missing = options.filter(({ text }) => text === '').map(({ of, name }) => `${of}.${name}`)
  if (missing.length > 0) throw new Error(`no description stands beside ${missing.join(', ')}`)
  const common = commonOptions(commands)
  const of = (type: string) => options.filter((one) => one.of === type)
  return `# Options

${MADE}

- [Command line](#command-line)
- Library: [createNode](#createnode) and its [tuning](#tuning), [put, get and delete](#put-get-and-delete)
- [createClient](#createclient), [createTestNetwork](#createtestnetwork), [createSandbox](#createsandbox)

A duration is text such as \`90s\`, \`15m\`, \`1h30m\` or \`30d\`.

## Command line

\`halley COMMAND --help\` prints the same information. Nearly every command accepts these flags:

${flagTable('', common)}

These environment variables have no corresponding flag:

${table(
  ['variable', 'meaning'],
  Object.entries(ENVIRONMENT).map(([name, text]) => [`${anchor(name)}\`${name}\``, sentence(text)])
)}

${named.map(([name, command]) => commandSection(name, command, common)).join('\n\n')}

## createNode

\`createNode(options)\` of \`halley-dht\`. Every option may be omitted.

${libraryTable('createNode', of('halley CreateNodeOptions'))}

## tuning

The options of \`createNode({ tuning: { … } })\` have [a page of their own](tuning.md).

## put, get and delete

\`node.put(key, options)\`:

${libraryTable('put', of('halley PutOptions'))}

\`node.set(key, value, options)\` takes the same, without \`code\`, \`signature\` and \`context\`.

\`node.deploy(key, options)\` accepts \`code\`, \`signature\`, \`pin\`, \`update\`, \`signal\`, \`ifMatch\` and \`ifNoneMatch\`. With \`dryRun: true\`
nothing is written, and the \`value\` of the result is the state that there would be.

\`node.get(key, options)\`:

${libraryTable('get', of('halley GetOptions'))}

\`node.delete(key, options)\`:

${libraryTable('delete', of('halley DeleteOptions'))}

## createClient

\`createClient(options)\` of \`halley-dht/client\` ([client.md](../build/client.md)). Every option may be omitted.

${libraryTable('createClient', of('@halley/client ClientOptions'))}

## createTestNetwork

\`createTestNetwork(options)\` of \`halley-dht/testing\` ([testing.md](../build/testing.md)).

${libraryTable('createTestNetwork', of('@halley/testing TestNetworkOptions'))}

### join

\`network.join(options)\`:

${libraryTable('join', of('@halley/testing JoinOptions'))}

## createSandbox

\`createSandbox(options)\` of \`halley-dht/sandbox\` ([sandbox.md](../internals/sandbox.md)).

${libraryTable('createSandbox', of('@halley/sandbox SandboxOptions'))}

The limits are whole numbers from 1. A node uses the defaults, unless its own [limits](limits.md#calls-and-handlers) are raised.

${limitsTable(of('@halley/sandbox Limits'))}
`
}

/** The package has this page, because neither the types nor `--help` show these defaults. */
export function tuningPage(options: readonly DeclaredOption[]): string {
  return `# Tuning

${MADE}

These are the options of \`createNode({ tuning: { … } })\`. Each is a whole number of at least 1. Some also have a flag of \`halley start\`. The [glossary](glossary.md) defines terms such as home, hint and account, and [Replication](../internals/replication.md) explains the mechanisms.

${tuningTable(options.filter(({ of }) => of === 'halley CreateNodeOptions.tuning'))}
`
}

/** The options that most commands share, with the same description. */
function commonOptions(commands: readonly Command[]): readonly Option[] {
  const all = commands.flatMap(({ options }) => options)
  return all.filter((option) => {
    const others = all.filter((other) => isSame(option, other))
    return others.length > commands.length / 2 && others[0] === option
  })
}

function isSame(one: Option, other: Option): boolean {
  return one.flags === other.flags && one.description === other.description
}

function commandSection(name: string, command: Command, common: readonly Option[]): string {
  const own = command.options.filter(
    (option) => !option.hidden && !common.some((other) => isSame(option, other))
  )
  return [
    `### halley ${name}`,
    `${command.description()} \`halley ${name} ${command.usage()}\``,
    ...(own.length === 0 ? [] : [flagTable(name.replaceAll(' ', '-'), own)])
  ].join('\n\n')
}

/** @param command the prefix of its flags' anchors */
function flagTable(command: string, options: readonly Option[]): string {
  return table(
    ['flag', 'allowed', 'default', 'meaning'],
    options.map((option) => {
      const { text, allowed, unset } = explained(option)
      const environment =
        option.envVar === undefined
          ? ''
          : ` You can also set \`${option.envVar}\` in the environment.`
      return [
        `${anchor(`${command}${option.long}`)}\`${option.flags}\``,
        allowed,
        unset,
        `${sentence(text)}${environment}`
      ]
    })
  )
}

/**
 * A description ends with the allowed values and the default in brackets, unless commander adds
 * these itself.
 */
function explained({ description, argChoices, defaultValue, defaultValueDescription }: Option) {
  const [, text = '', brackets = ''] = /^(.*?)(?: \(([^()]*)\))?$/.exec(description) ?? []
  const [, allowed = '', unset = ''] = /^(.*?)(?:(?:^|; )default: (.*))?$/.exec(brackets) ?? []
  return {
    text,
    allowed: argChoices?.map((choice) => `\`${choice}\``).join(', ') ?? allowed,
    unset: defaultValueDescription ?? (defaultValue === undefined ? unset : String(defaultValue))
  }
}

function libraryTable(of: string, options: readonly DeclaredOption[]): string {
  return table(
    ['option', 'default', 'meaning'],
    options.map(({ name, text }) => {
      const [, meaning = '', unset = ''] = /^(.*?)(?: Default: (.*?)\.)?$/s.exec(text) ?? []
      return [`${anchor(`${of}.${name}`)}\`${name}\``, unset, sentence(meaning)]
    })
  )
}

function tuningTable(options: readonly DeclaredOption[]): string {
  const rows: OptionTable = TUNING_OPTIONS
  return table(
    ['option and flag', 'default:', 'meaning'],
    options
      .toSorted((a, b) => (a.name < b.name ? -1 : 1))
      .map(({ name, text }) => {
        const flag = rows[name]?.flag.split(' ')[0]
        return [
          `${anchor(name)}\`${name}\`${flag === undefined ? '' : `, \`${flag}\``}`,
          grouped(NODE_DEFAULTS[name as keyof typeof NODE_DEFAULTS] as number),
          sentence(text)
        ]
      })
  )
}

function limitsTable(options: readonly DeclaredOption[]): string {
  return table(
    ['limit', 'default:', 'at most:', 'meaning'],
    options.map(({ name, text }) => [
      `${anchor(`limits.${name}`)}\`${name}\``,
      grouped(DEFAULT_LIMITS[name as keyof typeof DEFAULT_LIMITS]),
      grouped(MAXIMAL_LIMITS[name as keyof typeof MAXIMAL_LIMITS]),
      sentence(text)
    ])
  )
}

function grouped(number: number): string {
  return number.toLocaleString('en')
}
