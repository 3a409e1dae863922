// halley cancel KEY [ID]: gives up messages and webhooks that wait in the outbox of an ordered object.

import {
  type Command,
  keyArgument,
  type NodeOptions,
  objectPath,
  plural,
  postJson,
  type Terminal
} from '@halley/cli-kit'

export function addCancel(program: Command, terminal: Terminal): void {
  program
    .command('cancel')
    .description('Give up the webhooks and messages of an ordered object that wait.')
    .argument('<key>', 'name of the sender; CLASS/ID for an instance', keyArgument)
    .argument('[id]', 'only this one, as halley inspect names it')
    .option('--force', 'also messages without an answer, which may have taken effect')
    .withNode()
    .examples('halley cancel order/7', 'halley cancel account/ann --force')
    .action(async (key: string, id: string | undefined, options: NodeOptions & { force?: boolean }) => {
      const { force = false, json } = options
      const path = objectPath(key, '/cancel', true)
      const body = await postJson<{ cancelled: number }>(options, path, { id, force })
      const note = force ? '' : '; messages without an answer need --force'
      terminal.out(json ? JSON.stringify(body) : `cancelled ${plural(body.cancelled, 'send')}${note}`)
    })
}
