// halley query CLASS FUNCTION [ARGUMENT…]: calls or watches a query function of a class, as its
// pages do.
//
// halley index CLASS [INDEX [VALUE…]]: for operators. It lists the indexes of a class, or reads one
// without running any code.

import type { IndexDefinition, IndexPage, IndexStatus } from '@halley/class-model'
import {
  type ClassList,
  type Command,
  classArgument,
  columns,
  jsonParameter,
  methodArguments,
  type NodeOptions,
  outputDrained,
  pagesOf,
  parseOr,
  plural,
  printableLine,
  printValue,
  Retries,
  showIndexes,
  type Terminal,
  typedValue,
  withQuery
} from '@halley/cli-kit'
import { fromJson, toJson, type Value } from '@halley/model'
import { watch } from './watch.ts'

const PROVISIONAL = 'note: until the instances are upgraded, this result may miss some'

type QueryCommand = NodeOptions & { readonly watch?: boolean }

export function addQuery(program: Command, terminal: Terminal): void {
  const command = program
    .command('query')
    .description(
      'Call a query function of a class, and print the result. The exit code is 3 if the function throws, does not exist, or does not accept these arguments.'
    )
    .argument('<class>', 'name of the class', classArgument)
    .argument('<function>', 'name of a query function')
    .argument(
      '[arguments...]',
      'arguments, each parsed as JSON if possible, and otherwise a string; write \'"12"\' for the string 12'
    )
    .option('--watch', 'print the result again whenever it changes, until interrupted')
    .withSignIn()
    .withNode()
    .examples('halley query lot endingSoon --watch', 'halley query lot myBids --user ann')
    .action(async (name: string, called: string, typed: string[], options: QueryCommand) => {
      if (called === '') command.error("error: argument 'function' is empty")
      const path = `/v1/queries/${name}/${encodeURIComponent(called)}`
      const args = toJson(methodArguments(command, typed))
      if (options.watch)
        return watch(withQuery(path, { args: JSON.stringify(args) }), options, terminal)
      const body = await new Retries(options, terminal).post(path, args)
      if (options.json) terminal.out(JSON.stringify(body))
      else printValue(terminal, body.value)
      if (body.isProvisional) terminal.err(PROVISIONAL)
    })
}

const BOUNDS = {
  gt: 'is greater than this',
  gte: 'is at least this',
  lt: 'is less than this',
  lte: 'is at most this',
  prefix: 'begins with this text'
} as const

interface IndexCommand extends NodeOptions {
  readonly filter?: string
  readonly reverse?: boolean
  readonly limit?: number
  readonly after?: string
  readonly all?: boolean
  readonly count?: boolean
}

export function addIndex(program: Command, terminal: Terminal): void {
  const command = program
    .command('index')
    .description(
      'List the entries of an index. This runs none of the class’s code. With --json, the output has one line per entry. If you name no index, the command lists the class’s indexes and their build progress.'
    )
    .argument('<class>', 'name of the class', classArgument)
    .argument('[index]', 'name of the index')
    .argument(
      '[values...]',
      `values of the first fields of its key, or lists such as '{"in":[1,2]}'; a date is ISO text`
    )
  for (const [name, does] of Object.entries(BOUNDS))
    command.option(`--${name} <value>`, `list only entries whose next key field ${does}`)
  command
    .option(
      '--filter <json>',
      'list only entries that meet these conditions, such as \'{"price":{"lt":20}}\''
    )
    .option('--reverse', 'list in descending key order')
    .integer('--limit <entries>', 'number of entries per page', [1, 1_000], '100')
    .option('--after <cursor>', 'continue after the page that printed this cursor')
    .option('--all', 'list all entries, not just the first page')
    .option('--count', 'print only the number of entries')
    .withNode()
    .examples(
      'halley index lot',
      'halley index lot ending --lt 2026-02-01 --limit 20',
      'halley index lot bids ann --count',
      `halley index lot ending --filter '{"price":{"lt":20}}'`
    )
    .action(
      async (name: string, index: string | undefined, values: string[], options: IndexCommand) => {
        const retries = new Retries(options, terminal)
        if (!index) {
          const body = await retries.get(`/v1/indexes/${name}`)
          const lines = showIndexes(body.indexes as IndexStatus[])
          return terminal.out(
            options.json ? JSON.stringify(body) : lines.join('\n') || `${name} has no indexes`
          )
        }
        const definition = await definitionOf(name, index, retries)
        // The node explains an unknown class or index.
        const where = definition === undefined ? {} : whereOf(command, definition, values)
        const filter =
          options.filter === undefined
            ? undefined
            : parsedValue(command, '--filter', options.filter)
        const query = { where: jsonParameter(where), filter: jsonParameter(filter) }
        const path = `/v1/indexes/${name}/${encodeURIComponent(index)}`
        if (options.count) {
          const body = await retries.get(withQuery(`${path}/count`, query))
          terminal.out(options.json ? JSON.stringify(body) : String(body.count))
          return noteGaps(terminal, name, body)
        }
        const range = {
          limit: options.limit ?? (options.all ? 1_000 : 100),
          reverse: options.reverse === true
        }
        const read = (after?: string) =>
          retries.get<IndexPage>(withQuery(path, { ...query, ...range, after }))
        for await (const page of pagesOf(read, options.after)) {
          const { items, isPartial, next } = page
          // A partial page has ended at the scan limit. If it is empty, "no entries" would mislead.
          if (items.length > 0 || !isPartial) printPage(terminal, page, options.json === true)
          if (next !== undefined && !options.all) {
            const why = isPartial
              ? 'the filter has scanned as many entries as one page may'
              : 'there are more'
            terminal.err(`${why}; add --all, or --after ${next}`)
          }
          if (next === undefined || !options.all) return noteGaps(terminal, name, page)
          if (!(await outputDrained())) return
        }
      }
    )
}

/** The index as the latest version of the class that has it defines it. */
async function definitionOf(
  name: string,
  index: string,
  retries: Retries
): Promise<IndexDefinition | undefined> {
  const { classes } = await retries.get<ClassList>('/v1/classes')
  const view = classes.find((one) => one.name === name)
  const version = view?.versions.findLast(({ indexes = {} }) => Object.hasOwn(indexes, index))
  return version?.indexes?.[index]
}

/** Says why a result of an index may lack instances of the class `name`. */
function noteGaps(
  terminal: Terminal,
  name: string,
  { unindexed, isProvisional }: Omit<IndexPage, 'items'>
): void {
  if (isProvisional) terminal.err(PROVISIONAL)
  if (unindexed)
    terminal.err(
      `note: the index cannot hold ${plural(unindexed, 'instance')}; "halley index ${name}" says why`
    )
}

/**
 * The `where` of an index query, from the values and from bounds such as `--lt`. For the key [city,
 * price], `Oslo --lt 20` becomes {city: 'Oslo', price: {lt: 20}}.
 */
function whereOf(
  command: Command,
  { key, types = {} }: IndexDefinition,
  values: readonly string[]
): Value {
  const bounds = Object.keys(BOUNDS).flatMap((name) => {
    const text: string | undefined = command.getOptionValue(name)
    return text === undefined ? [] : [[name, text] as const]
  })
  // The values fix the first fields of the key, and all bounds apply to the field after them.
  if (values.length + (bounds.length > 0 ? 1 : 0) > key.length)
    command.error(
      printableLine(`error: the key has only ${plural(key.length, 'field')}: ${key.join(', ')}`)
    )
  const read = (field: string, text: string): Value => {
    // A field that is declared as text takes 12 as text.
    if (text === '' || (types[field] === 'string' && !/^(?:"|null$|\{\s*"in"\s*:)/.test(text)))
      return text
    if (types[field] === 'bigint' && /^-?\d+$/.test(text)) return BigInt(text)
    return parsedValue(command, field, text)
  }
  const where = Object.fromEntries(
    key.slice(0, values.length).map((field, at) => [field, read(field, values[at] as string)])
  )
  const next = key[values.length] as string
  if (bounds.length > 0)
    where[next] = Object.fromEntries(
      bounds.map(([name, text]) => [name, name === 'prefix' ? text : read(next, text)])
    )
  return where
}

function parsedValue(command: Command, name: string, text: string): Value {
  const refuse = (reason: string) =>
    command.error(printableLine(`error: the value of ${name}: ${reason}`))
  return parseOr(() => typedValue(text) ?? null, refuse)
}

function printPage(terminal: Terminal, { items }: IndexPage, isJson: boolean): void {
  if (isJson) {
    for (const item of items) terminal.out(JSON.stringify(item))
    return
  }
  const names = [...new Set(items.flatMap(({ fields }) => Object.keys(fields)))]
  const rows = items.map(({ id, fields }) => [id, ...names.map((name) => cellOf(fields[name]))])
  const table = [['id', ...names], ...rows]
  terminal.out(items.length === 0 ? 'no entries' : columns(table))
}

/** A date is shown as the command takes it. */
function cellOf(json: Value | undefined): string {
  const value = json === undefined ? undefined : fromJson(json)
  return value instanceof Date ? value.toISOString() : (JSON.stringify(json) ?? '')
}
