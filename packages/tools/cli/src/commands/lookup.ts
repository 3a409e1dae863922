// halley lookup KEY: lists the nodes that are responsible for a key, whether or not there is an
// object.

import {
  type Command,
  columns,
  getJson,
  keyArgument,
  type ObjectOptions,
  type Terminal,
  withQuery
} from '@halley/cli-kit'

export function addLookup(program: Command, terminal: Terminal): void {
  program
    .command('lookup')
    .description('List the nodes responsible for a key, in order of preference.')
    .argument('<key>', 'key of an object, which need not exist', keyArgument)
    .withOrdered('list the members of the key’s Raft group, beginning with the leader')
    .withNode()
    .examples('halley lookup greeting')
    .action(async (key: string, { json, ordered, ...target }: ObjectOptions) => {
      const path = withQuery(`/v1/lookup/${encodeURIComponent(key)}`, { ordered })
      const body = await getJson<{ nodes: string[] }>(target, path)
      terminal.out(
        json ? JSON.stringify(body) : columns(body.nodes.map((id, at) => [String(at + 1), id]))
      )
    })
}
