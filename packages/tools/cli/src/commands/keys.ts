// halley keys [PREFIX]: lists the objects that a node has copies of.
// halley rows KEY [PREFIX]: lists the rows of an ordered object, without running a handler.

import {
  type Command,
  grouped,
  keyArgument,
  keyPages,
  type ObjectOptions,
  objectPath,
  oneNode,
  outputDrained,
  pagesOf,
  plural,
  printableLine,
  quoted,
  Retries,
  resumable,
  showKey,
  type Terminal,
  withQuery
} from '@halley/cli-kit'
import type { KeysPage, ListedKey, ListedRows } from 'halley'

interface ListCommand extends ObjectOptions {
  readonly after?: string
  readonly all?: boolean
}

/** Keys that are listed without --all. */
const DEFAULT_COUNT = 100

export function addKeys(program: Command, terminal: Terminal): void {
  program
    .command('keys')
    .description('List the keys that a node stores. Other nodes may store additional keys.')
    .argument('[prefix]', 'list only keys that begin with this text')
    .option('--after <key>', 'list only keys after this one, in byte order', keyArgument)
    .option('--all', `list all keys, not only the first ${DEFAULT_COUNT}`)
    .withOrdered('list the ordered objects of the whole cluster instead')
    .withNode()
    .examples('halley keys', 'halley keys photos/ --all')
    .action(async (prefix = '', options: ListCommand) => {
      const { after, all, json, ordered = false } = options
      const unread: string[] = []
      let listed = 0
      let isComplete = true
      // Nodes hold different always-writable objects, so all pages must come from one node. Any
      // node lists the same ordered ones.
      const retries = new Retries(ordered ? options : await oneNode(options, terminal), terminal)
      const pages = keyPages(retries, prefix, after, all ? undefined : DEFAULT_COUNT, ordered)
      for await (const page of withResumeHint(pages)) {
        if (listed === 0 && page.keys.length > 0 && !json) terminal.out(row('bytes', 'code', 'key'))
        for (const key of page.keys) terminal.out(json ? JSON.stringify(key) : show(key))
        if (!(await outputDrained())) return
        listed += page.keys.length
        unread.push(...page.unread)
        isComplete = page.next === undefined
      }
      if (!json) terminal.out(summary(listed, isComplete, prefix, ordered))
      if (unread.length > 0)
        terminal.err(
          `halley: not listed, because ${ordered ? 'they' : 'their copies at this node'} are damaged: ${unread.map(showKey).join(', ')}`
        )
    })
}

/** Adds to an error where the listing can be resumed. */
async function* withResumeHint(pages: AsyncIterable<KeysPage>): AsyncGenerator<KeysPage> {
  let after: string | undefined
  try {
    for await (const page of pages) {
      yield page
      after = page.next
    }
  } catch (error) {
    throw after === undefined
      ? error
      : resumable(error, `to resume, add --after ${quoted(after)}`, { after })
  }
}

function show({ key, stateBytes, codeHash = '' }: ListedKey): string {
  return row(grouped(stateBytes), codeHash.slice(0, HASH_DIGITS), showKey(key))
}

const HASH_DIGITS = 8

/** The key is last, because it may be long, and have characters of any width. */
function row(bytes: string, code: string, key: string): string {
  return `  ${bytes.padStart('102,400'.length)}  ${code.padEnd(HASH_DIGITS)}  ${key}`
}

function summary(listed: number, isComplete: boolean, prefix: string, isOrdered: boolean): string {
  const which = prefix === '' ? '' : ` whose keys begin with ${JSON.stringify(prefix)}`
  if (isOrdered)
    return isComplete
      ? `the cluster has ${plural(listed, 'ordered object')}${which}`
      : `the cluster has more ordered objects${which}: --all lists them`
  if (listed === 0) return `this node has no copies of objects${which}`
  if (isComplete) return `this node has copies of ${plural(listed, 'object')}${which}`
  return `this node has copies of more objects${which}: --all lists them`
}

export function addRows(program: Command, terminal: Terminal): void {
  program
    .command('rows')
    .description('List the rows of an ordered object or an instance.')
    .argument('<key>', 'key of the object; CLASS/ID for an instance', keyArgument)
    .argument('[prefix]', 'list only rows whose keys begin with this text')
    .option('--after <key>', 'list only the rows after this key')
    .option('--reverse', 'list in descending key order')
    .option('--all', 'list all rows, not just the first page')
    .withNode()
    .examples('halley rows board/plans', 'halley rows board/plans card/ --all --json')
    .action(
      async (key: string, prefix = '', options: ListCommand & { readonly reverse?: boolean }) => {
        const retries = new Retries(options, terminal)
        const path = objectPath(key, '/rows', true)
        const range = {
          prefix,
          reverse: options.reverse === true,
          limit: options.all ? 1_000 : undefined
        }
        const read = (after?: string) =>
          retries.get<ListedRows>(withQuery(path, { ...range, after }))
        let listed = 0
        for await (const { rows, count, bytes, next } of pagesOf(read, options.after)) {
          for (const row of rows)
            terminal.out(
              options.json
                ? JSON.stringify(row)
                : printableLine(`${row.key}  ${JSON.stringify(row.value)}`)
            )
          if (!(await outputDrained())) return
          listed += rows.length
          if (next !== undefined && options.all) continue
          // This is the last page to print.
          const more = next === undefined ? '' : '; --all lists the rest'
          const summary = `${grouped(listed)} of ${plural(count, 'row')}, which take ${grouped(bytes)} bytes in all`
          return options.json ? undefined : terminal.out(summary + more)
        }
      }
    )
}
