// halley delete KEY: deletes an object, unless its onDelete handler refuses.

import {
  aligned,
  askObject,
  type Command,
  checkContext,
  jsonArgument,
  jsonParameter,
  keyArgument,
  type ObjectOptions,
  type OptionValue,
  showUsage,
  type Terminal,
  tokenArgument,
  versionRow,
  withQuery
} from '@halley/cli-kit'
import type { Usage } from '@halley/model'

interface DeleteCommand extends ObjectOptions {
  readonly payload?: OptionValue
  readonly context?: string
  readonly ifMatch?: string
}

export function addDelete(program: Command, terminal: Terminal): void {
  const command = program
    .command('delete')
    .description('Delete an object, unless its onDelete refuses.')
    .argument('<key>', 'name of the object', keyArgument)
    .option('--payload <json>', 'argument for onDelete, which reads it as caller.payload', jsonArgument)
    .option('--context <token>', 'context of a get: delete only the versions that it answered', tokenArgument)
    .option('--if-match <token>', 'delete only if the object is unchanged since this context', tokenArgument)
    .withOrdered()
    .withSignIn()
    .withNode()
    .examples('halley delete greeting', `halley delete safe --payload '"sesame"'`)
    .action(async (key: string, options: DeleteCommand) => {
      const { json, payload, context: seen, ifMatch } = options
      checkContext(command, key, seen)
      checkContext(command, key, ifMatch, '--if-match')
      const path = withQuery('', { payload: jsonParameter(payload?.value), ifMatch })
      const { body, context } = await askObject(options, key, { method: 'DELETE', path, context: seen })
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
