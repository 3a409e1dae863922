// halley rows KEY [PREFIX]: lists the rows of an ordered object, without running a handler.

import {
  example,
  grouped,
  keyArgument,
  type ObjectOptions,
  outputDrained,
  plural,
  printableLine,
  Retries,
  type Terminal,
  withNode
} from '@halley/cli-kit'
import type { Command } from 'commander'
import type { ListedRows } from 'halley'

interface RowsCommand extends ObjectOptions {
  readonly after?: string
  readonly reverse?: boolean
  readonly all?: boolean
}

export function addRows(program: Command, terminal: Terminal): void {
  const command = program
    .command('rows')
    .description('List the rows of an ordered object or an instance.')
    .argument('<key>', 'name of the object; CLASS/ID for an instance', keyArgument)
    .argument('[prefix]', 'only rows whose keys begin with this text')
    .option('--after <key>', 'only the rows that follow this one')
    .option('--reverse', 'from the highest key to the lowest')
    .option('--all', 'all rows, not only the first page')
    .action(async (key: string, prefix = '', options: RowsCommand) => {
      const retries = new Retries(options, terminal)
      const range = {
        prefix,
        reverse: String(options.reverse === true),
        ...(options.all && { limit: '1000' })
      }
      let { after } = options
      for (let listed = 0; ; ) {
        const query = new URLSearchParams({ ...range, ...(after !== undefined && { after }) })
        const { body } = await retries.ask({
          method: 'GET',
          path: `/v1/ordered/${encodeURIComponent(key)}/rows?${query}`
        })
        const { rows, count, bytes, next } = body as unknown as ListedRows
        for (const row of rows)
          terminal.out(
            options.json ? JSON.stringify(row) : printableLine(`${row.key}  ${JSON.stringify(row.value)}`)
          )
        if (!(await outputDrained())) return
        listed += rows.length
        after = next
        if (next !== undefined && options.all) continue
        const more = next === undefined ? '' : '; --all lists the rest'
        if (!options.json)
          terminal.out(
            `${grouped(listed)} of ${plural(count, 'row')}, which take ${grouped(bytes)} bytes in all${more}`
          )
        return
      }
    })
  example(withNode(command), 'halley rows board/plans', 'halley rows board/plans card/ --all --json')
}
