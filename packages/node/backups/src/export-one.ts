// Exports one always-writable object. An inspection finds the nodes that hold it, and `collect`
// reads and merges their copies.

import type { Millis } from '@halley/basics'
import { type Client, type ExportPage, exportPage } from '@halley/local-client'
import { parseKey } from '@halley/model'
import type { Collected, Collection } from '@halley/node/cores'

export async function exportOne(
  client: Client,
  collect: (wanted: Collection) => Promise<Collected>,
  key: string,
  now: Millis
): Promise<ExportPage> {
  const { replicas } = await client.inspect(key)
  const holders = replicas
    .filter(({ versions = [] }) => versions.length > 0)
    .map(({ node }) => node)
  // An empty page: no objects, no unreadable keys, and no nodes that failed to answer.
  if (holders.length === 0) return { objects: [], unread: [], silent: [] }
  // `ns` selects objects by their number of copies, which is needless with `only`.
  const page = await collect({ nodes: holders, ns: [], only: parseKey(key) })
  return exportPage(page, undefined, now)
}
