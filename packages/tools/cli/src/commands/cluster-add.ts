// halley cluster add [HOST]: prepares a further node for a cluster that `halley cluster init` made, and says what to copy and to restart.
// ../cluster/addition.ts has the contents of the files.
import { dirname, join } from 'node:path'
import { type Command, quoted, type Terminal } from '@halley/cli-kit'
import { wallMs } from '@halley/clock'
import { type Addition, addition } from '../cluster/addition.ts'
import { hostArgument, PORTS, type Ports } from '../cluster/files.ts'
import { writeFolder } from '../cluster/write.ts'

const NEXT_FREE = 'that of the other nodes, or the next free one'

export function addClusterAdd(parent: Command, terminal: Terminal): void {
  parent
    .command('add')
    .description(
      'Prepare a further node: write its folder, and add it to the files of the other nodes, of your commands and of your page.'
    )
    .argument(
      '[host]',
      'name or IP address of its machine (default: this one, if all nodes are here)',
      hostArgument
    )
    .option('--folder <folder>', 'folder that halley cluster init has made', 'cluster')
    .integer('--port <port>', 'HTTP port of the node', PORTS, NEXT_FREE)
    .integer('--peer-port <port>', 'port at which other nodes reach it', PORTS, NEXT_FREE)
    .integer('--page-port <port>', 'port of the page, if the nodes serve one', PORTS, NEXT_FREE)
    .examples('halley cluster add', 'halley cluster add d.example.org')
    .action(async (host: string | undefined, { folder, ...ports }: { folder: string } & Partial<Ports>) => {
      const added = await addition(folder, host, ports, wallMs())
      const replaced = new Map([...added.changes].map(([path, text]) => [join(folder, path), text]))
      await writeFolder(join(folder, added.folder), added.files, replaced)
      terminal.out(showSteps(folder, added))
    })
}

function showSteps(cluster: string, { folder, host, changes, addresses, notes }: Addition): string {
  const path = (...parts: string[]): string => quoted(join(cluster, ...parts))
  const [ofNodes, ofClients] = [false, true].map((isTop) =>
    [...changes.keys()]
      .filter((file) => (dirname(file) === '.') === isTop)
      .map((file) => path(file))
      .join(', ')
  )
  const health = `npx halley health --before-stop --config ${path('client.json')}`
  return [
    `wrote ${path(folder)} for the node at ${addresses.url}. It holds secrets, so keep it private.`,
    `1. Copy that folder to ${host}, and start the node there. It joins by itself:`,
    `     npx halley start --config ${path(folder, 'node.json')}`,
    `2. Copy the changed files of the other nodes to their machines: ${ofNodes}.`,
    ...(addresses.page === undefined
      ? ['   These nodes need no restart.']
      : [
          "   Restart these nodes one at a time, so that the new node's page may call them. Before each, wait until this succeeds:",
          `     ${health}`
        ]),
    ...(ofClients ? [`3. Replace any copies that your commands or your page have of ${ofClients}.`] : []),
    ...notes
  ].join('\n')
}
