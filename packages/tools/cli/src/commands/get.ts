// halley get KEY: prints an object's answer. If concurrent writes have left several versions (siblings), it prints all of them.
// halley source KEY: prints the code of an object, if the object allows it.

import {
  aligned,
  askObject,
  type Command,
  columns,
  durationArgument,
  jsonArgument,
  jsonParameter,
  keyArgument,
  type ObjectOptions,
  type OptionValue,
  pinArgument,
  printable,
  quoted,
  type Reply,
  showUsage,
  type Terminal,
  versionRow,
  withQuery
} from '@halley/cli-kit'
import { parseDuration, type Usage } from '@halley/model'
import type { ObjectSource } from 'halley'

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
      'Read an object. This prints the result of its onGet handler, or its state if it has no such handler. With --json, NOT_FOUND has a context too.'
    )
    .argument('<key>', 'key of the object', keyArgument)
    .option('--payload <json>', 'argument for onGet, which reads it as caller.payload', jsonArgument)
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
    .option('--own-copy', 'read only this node’s copy, which works without a quorum but may be stale')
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
      if (options.json) return terminal.out(JSON.stringify({ ...reply.body, context: reply.context }))
      if (!('siblings' in reply.body)) return terminal.out(showOne(reply))
      const advice = ownCopy ? [`From ${OWN_COPY}.`] : await mergeAdvice(options, key, reply.context)
      terminal.out(showSiblings(reply, advice))
    })
}

function showOne({ body, context }: Reply): string {
  return [
    printable(JSON.stringify(body.value, null, 2)),
    aligned([
      versionRow(body.revision, [body.version]),
      ['owner', body.ownedBy === undefined ? undefined : printable(String(body.ownedBy))],
      ['context', context],
      ['used', showUsage(body.usage as Usage)],
      ['answered by', `${body.coordinator}${body.mayBeStale ? `, from ${OWN_COPY}` : ''}`]
    ])
  ].join('\n')
}

function showSiblings({ body }: Reply, advice: readonly string[]): string {
  const siblings = body.siblings as { value: unknown; version: string }[]
  return [
    `${siblings.length} concurrent versions, each put without knowledge of the others:`,
    columns(siblings.map(({ value, version }) => [version, printable(JSON.stringify(value))])),
    ...advice
  ].join('\n')
}

/** Advice on how to merge siblings. It depends on whether they have code. */
async function mergeAdvice(options: ObjectOptions, key: string, context = ''): Promise<string[]> {
  const { body } = await askObject(options, key, { method: 'GET', path: '/inspect' })
  const versions = (body.versions as { kind: string; codeHash?: string }[]).filter(
    ({ kind }) => kind === 'value'
  )
  const active = versions.filter(({ codeHash }) => codeHash !== undefined)
  if (active.length === 0)
    return [
      'Combine them into one value, and put it with this context:',
      `  halley put ${quoted(key)} --value … --context ${context}`
    ]
  if (active.length === versions.length)
    return [
      'They have code. With crdt fields or an onMerge in it, this makes one version of them:',
      `  halley deploy ${quoted(key)} FILE`,
      'So does an update after which their onUpdate leaves the same state in each:',
      `  halley put ${quoted(key)} --value … --update`
    ]
  return [
    'An object with code has a value beside it. This gives VALUE to its onUpdate, and removes the value beside it:',
    `  halley set ${quoted(key)} VALUE --update`
  ]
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
      terminal.out(options.json ? JSON.stringify(body) : showSources(body.sources as ObjectSource[]))
    })
}

/** With one version, prints only its code, so that it can be saved to a file. With several, prints each under its name. */
function showSources(sources: readonly ObjectSource[]): string {
  const [one] = sources
  if (one !== undefined && sources.length === 1) return printable(one.source.trimEnd())
  return sources
    .map(
      ({ version, hash, source }) => `// version ${version}, sha256 ${hash}\n${printable(source.trimEnd())}`
    )
    .join('\n')
}
