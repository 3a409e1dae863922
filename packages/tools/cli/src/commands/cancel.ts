// halley cancel KEY [ID]: gives up messages and webhooks that wait in the outbox of an ordered object.

import {
  example,
  keyArgument,
  type NodeOptions,
  objectPath,
  plural,
  postJson,
  type Terminal,
  withNode
} from '@halley/cli-kit'
import type { Command } from 'commander'

export function addCancel(program: Command, terminal: Terminal): void {
  const command = program
    .command('cancel')
    .description('Give up the webhooks and messages of an ordered object that wait.')
    .argument('<key>', 'name of the sender; CLASS/ID for an instance', keyArgument)
    .argument('[id]', 'only this one, as halley inspect names it')
    .option('--force', 'also messages without an answer, which may have taken effect')
    .action(async (key: string, id: string | undefined, options: NodeOptions & { force?: boolean }) => {
      const { force = false, json } = options
      const body = await postJson<{ cancelled: number }>(options, objectPath(key, '/cancel', true), {
        id,
        force
      })
      const note = force ? '' : '; messages without an answer need --force'
      terminal.out(json ? JSON.stringify(body) : `cancelled ${plural(body.cancelled, 'send')}${note}`)
    })
  example(withNode(command), 'halley cancel order/7', 'halley cancel account/ann --force')
}
