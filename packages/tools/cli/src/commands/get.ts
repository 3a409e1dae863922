// halley get KEY: prints an object's answer. If concurrent writes conflict, it prints all versions
// (siblings), and fails.
//
// halley source KEY: prints the code of an object, if the object allows it.

import {
  aligned,
  askObject,
  CliError,
  type Command,
  columns,
  durationArgument,
  jsonArgument,
  jsonParameter,
  keyArgument,
  type ObjectOptions,
  type OptionValue,
  pinArgument,
  printData,
  printValue,
  type Reply,
  showUsage,
  type Terminal,
  versionRow,
  withQuery
} from '@halley/cli-kit'
import { parseDuration, type Usage } from '@halley/model'
import type { ObjectSource } from 'halley'
import { type InspectedVersion, showResolving } from './resolving.ts'

interface GetCommand extends ObjectOptions {
  readonly payload?: OptionValue
  readonly wait?: string
  readonly pin?: string
  readonly ownedBy?: string
  readonly ownCopy?: boolean
}

const OWN_COPY = 'the node’s own copy, which may be stale'

export function addGet(program: Command, terminal: Terminal): void {
  program
    .command('get')
    .description(
      'Read an object. This prints the result of its onGet handler, or its state if it has no such handler. If concurrent writes conflict, it prints each version and how to resolve them, and fails. With --json, NOT_FOUND has a context too.'
    )
    .argument('<key>', 'key of the object', keyArgument)
    .option(
      '--payload <json>',
      'argument for onGet, which reads it as caller.payload',
      jsonArgument
    )
    .option(
      '--wait <duration>',
      'how long to wait for a deferred reply, such as 60s; at most 10m',
      durationArgument
    )
    .option(
      '--pin <hash>',
      'fail unless the object’s code has this hash, which halley inspect shows',
      pinArgument
    )
    .withOwnedBy('get')
    .option(
      '--own-copy',
      'read only this node’s copy, which works without a quorum but may be stale'
    )
    .withOrdered()
    .withSignIn()
    .withNode()
    .examples(
      'halley get greeting',
      `halley get tracker --payload '{"port": 6881}'`,
      'halley get topic --wait 60s'
    )
    .action(async (key: string, options: GetCommand) => {
      const { payload, wait, ownCopy, pin, ownedBy } = options
      const path = withQuery('', { payload: jsonParameter(payload?.value), wait, ownCopy, ownedBy })
      const extraMs = wait === undefined ? undefined : parseDuration(wait)
      const reply = await askObject(options, key, { method: 'GET', path, extraMs, pin })
      const isConflict = reply.status === 300
      if (options.json) terminal.out(JSON.stringify({ ...reply.body, context: reply.context }))
      else if (isConflict) terminal.out(await showConflict(options, key, reply))
      else {
        printValue(terminal, reply.body.value)
        terminal.out(showDetails(reply))
      }
      if (!isConflict) return
      const message = `concurrent writes conflict, so ${key} has no one value`
      throw new CliError('CONFLICT', message, { context: reply.context ?? '' })
    })
}

interface Sibling {
  readonly value: unknown
  readonly version: string
}

function showDetails({ body, context }: Reply): string {
  const others = ((body.siblings ?? []) as Sibling[]).slice(0, -1)
  return aligned([
    versionRow(body.revision, [body.version]),
    ['owner', body.ownedBy === undefined ? undefined : String(body.ownedBy)],
    ...others.map((sibling) => ['sibling', rowOf(sibling).join(' ')] as const),
    ['context', context],
    ['used', showUsage(body.usage as Usage)],
    ['answered by', `${body.coordinator}${body.mayBeStale ? `, from ${OWN_COPY}` : ''}`]
  ])
}

function rowOf({ value, version }: Sibling): string[] {
  return [version, JSON.stringify(value)]
}

async function showConflict(
  options: GetCommand,
  key: string,
  { body, context }: Reply
): Promise<string> {
  const siblings = body.siblings as Sibling[]
  const lines = [
    siblings.length === 1
      ? 'This version conflicts with one that cannot answer:'
      : `${siblings.length} concurrent versions conflict, each written without knowledge of the others:`,
    columns(siblings.map(rowOf))
  ]
  if (options.ownCopy) return [...lines, `From ${OWN_COPY}.`].join('\n')
  // The way to resolve the conflict depends on whether the versions have code, which only an
  // inspection tells.
  const inspected = await askObject(options, key, { method: 'GET', path: '/inspect' })
  return [
    ...lines,
    ...showResolving(key, inspected.body.versions as InspectedVersion[], context)
  ].join('\n')
}

export function addSource(program: Command, terminal: Terminal): void {
  program
    .command('source')
    .description("Print the code of an object whose state has source: 'public'.")
    .argument('<key>', 'key of the object', keyArgument)
    .withOrdered()
    .withNode()
    .examples('halley source greeting', 'halley source greeting > greeting.aso.js')
    .action(async (key: string, options: ObjectOptions) => {
      const { body } = await askObject(options, key, { method: 'GET', path: '/source' })
      if (options.json) terminal.out(JSON.stringify(body))
      else printData(terminal, showSources(body.sources as ObjectSource[]))
    })
}

/**
 * With one version, prints only its code, so that it can be saved to a file. With several, prints
 * each under its name.
 */
function showSources(sources: readonly ObjectSource[]): string {
  const [one] = sources
  if (one !== undefined && sources.length === 1) return one.source
  return sources
    .map(
      ({ version, hash, source }) => `// version ${version}, sha256 ${hash}\n${source.trimEnd()}\n`
    )
    .join('')
}
