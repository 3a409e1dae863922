// halley rows KEY [PREFIX]: lists the rows of an ordered object, without running a handler.

import {
  type Command,
  grouped,
  keyArgument,
  type ObjectOptions,
  objectPath,
  outputDrained,
  pagesOf,
  plural,
  printableLine,
  Retries,
  type Terminal,
  withQuery
} from '@halley/cli-kit'
import type { ListedRows } from 'halley'

interface RowsCommand extends ObjectOptions {
  readonly after?: string
  readonly reverse?: boolean
  readonly all?: boolean
}

export function addRows(program: Command, terminal: Terminal): void {
  program
    .command('rows')
    .description('List the rows of an ordered object or an instance.')
    .argument('<key>', 'name of the object; CLASS/ID for an instance', keyArgument)
    .argument('[prefix]', 'only rows whose keys begin with this text')
    .option('--after <key>', 'only the rows that follow this one')
    .option('--reverse', 'from the highest key to the lowest')
    .option('--all', 'all rows, not only the first page')
    .withNode()
    .examples('halley rows board/plans', 'halley rows board/plans card/ --all --json')
    .action(async (key: string, prefix = '', options: RowsCommand) => {
      const retries = new Retries(options, terminal)
      const path = objectPath(key, '/rows', true)
      const range = { prefix, reverse: options.reverse === true, limit: options.all ? 1_000 : undefined }
      const read = (after?: string) => retries.get<ListedRows>(withQuery(path, { ...range, after }))
      let listed = 0
      for await (const { rows, count, bytes, next } of pagesOf(read, options.after)) {
        for (const row of rows)
          terminal.out(
            options.json ? JSON.stringify(row) : printableLine(`${row.key}  ${JSON.stringify(row.value)}`)
          )
        if (!(await outputDrained())) return
        listed += rows.length
        if (next !== undefined && options.all) continue
        const more = next === undefined ? '' : '; --all lists the rest'
        const summary = `${grouped(listed)} of ${plural(count, 'row')}, which take ${grouped(bytes)} bytes in all`
        return options.json ? undefined : terminal.out(summary + more)
      }
    })
}
