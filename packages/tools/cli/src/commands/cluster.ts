// halley cluster init HOST…: writes the files for a production cluster, with a secret, tokens and
// TLS. ../cluster/files.ts has their contents.
//
// halley cluster add [HOST]: prepares a further node (../cluster/addition.ts), and says what to
// copy and to restart.
import { randomBytes } from 'node:crypto'
import { dirname, join } from 'node:path'
import {
  Command,
  columns,
  eachArgument,
  nameOfFile,
  plural,
  quoted,
  readText,
  settingsSchema,
  type Terminal
} from '@halley/cli-kit'
import { wallMs } from '@halley/clock'
import { NODE_OPTIONS, TUNING_OPTIONS } from '@halley/model'
import { codeFilesOf, settingsOf } from '@halley/project'
import { type Addition, addition } from '../cluster/addition.ts'
import { clusterFiles, hostArgument, LOOPBACK, PORTS, type Ports } from '../cluster/files.ts'
import { writeFolder } from '../cluster/write.ts'
import { withPageFlags, withStartFlags } from './start.ts'

interface InitCommand {
  readonly out: string
  readonly port?: number
  readonly peerPort?: number
  readonly pagePort?: number
  readonly growTo?: number
  readonly tls: boolean
  readonly ipv6?: boolean
  readonly allowOrigin?: readonly string[]
  readonly jwtKeys?: string
  readonly jwtIssuer?: string
  readonly jwtAudience?: readonly string[]
  readonly placement: string
}

export function addCluster(program: Command, terminal: Terminal): void {
  const parent = program.command('cluster').description('Set up a cluster, and add nodes to it.')
  const command = parent
    .command('init')
    .description(
      'Generate the configuration of a secure cluster. Each node gets a folder with its settings, the cluster secret, access tokens and a certificate. A separate file configures your halley commands.'
    )
    .argument(
      '[hosts...]',
      'host name or IP address of each node (default: three nodes on this machine)',
      eachArgument(hostArgument)
    )
    .option('--out <folder>', 'folder to create for the files', 'cluster')
    .integer(
      '--port <port>',
      'HTTP port of each node; nodes on the same machine use consecutive ports',
      PORTS,
      7070
    )
    .integer(
      '--peer-port <port>',
      'port for connections between nodes, assigned like --port',
      PORTS,
      4001
    )
    .integer(
      '--page-port <port>',
      'port for the project’s web page, if it has one, assigned like --port',
      PORTS,
      7080
    )
    .integer(
      '--grow-to <nodes>',
      'number of nodes that the cluster may grow to; this sets the number of Raft groups, which cannot be changed later',
      [1, 100_000],
      'the number of hosts'
    )
    .option('--ipv6', 'reach the host names by IPv6 instead of IPv4')
    .option('--no-tls', 'serve plain HTTP on loopback, for use behind a TLS proxy')
    .action((hosts: readonly string[], options: InitCommand) => {
      const provider = [options.jwtKeys, options.jwtIssuer, options.jwtAudience]
      if (provider.some(Boolean) && !provider.every(Boolean))
        command.error(
          'error: an identity provider needs all of --jwt-keys, --jwt-issuer and --jwt-audience'
        )
      return init(hosts.length === 0 ? [LOOPBACK, LOOPBACK, LOOPBACK] : hosts, options, terminal)
    })
  const examples = [
    'halley cluster init',
    'halley cluster init a.example.org b.example.org c.example.org --allow-origin https://app.example'
  ]
  withPageFlags(command)
    .withFlags({ placement: NODE_OPTIONS.placement })
    .examples(...examples)
  addClusterAdd(parent, terminal)
  parent.examples(...examples, 'halley cluster add d.example.org')
}

/**
 * The number of Raft groups for a cluster of this size. Only the leader of a group runs its
 * objects' code, and five groups for each node spread the leaders evenly (docs/operate/layout.md).
 */
function groupsFor(nodes: number): number {
  const { default: fewest, range } = TUNING_OPTIONS.orderedGroups
  return Math.min(Math.max(5 * nodes, fewest), range[1])
}

async function init(
  hosts: readonly string[],
  options: InitCommand,
  terminal: Terminal
): Promise<void> {
  const { out, port = 7070, peerPort = 4001, tls, jwtKeys } = options
  const classes = (await codeFilesOf({ folder: '.', files: [] })).flatMap(
    (file) => nameOfFile(file) ?? []
  )
  const pagePort =
    (await settingsOf('.')).page === undefined ? undefined : (options.pagePort ?? 7080)
  const hasKeysFile = jwtKeys !== undefined && !/^\w+:\/\//.test(jwtKeys)
  const size = Math.max(hosts.length, options.growTo ?? 0)
  const groups = groupsFor(size)
  const settings = {
    placement: options.placement,
    groups,
    // When a node has been down for this long, a stand-in node receives all its copies. Two minutes
    // allow for a reboot, after which only the missed writes have to be sent. A ring has no
    // stand-ins.
    ...(options.placement !== 'ring' && { 'stand-in-after': '2m' }),
    ...(!tls && { 'http-proxy': [LOOPBACK] }),
    'jwt-keys': hasKeysFile ? 'jwks.json' : jwtKeys,
    'jwt-issuer': options.jwtIssuer,
    'jwt-audience': options.jwtAudience
  }
  const name = `halley-${randomBytes(4).toString('hex')}`
  const schema = settingsSchema(withStartFlags(new Command()))
  const files = await clusterFiles({
    name,
    hosts,
    port,
    peerPort,
    pagePort,
    origins: options.allowOrigin ?? [],
    tls,
    ipv6: options.ipv6 === true,
    classes,
    settings,
    schema,
    now: wallMs()
  })
  const folders = hosts.map((_, at) => `node-${at + 1}`)
  if (hasKeysFile)
    for (const folder of folders) files.set(`${folder}/jwks.json`, await readText(jwtKeys))
  await writeFolder(out, files)

  const path = (...parts: string[]): string => quoted(join(out, ...parts))
  const starts = hosts.map((host, at) => [
    `  on ${host}`,
    `npx halley start --config ${path(folders[at] as string, 'node.json')}`
  ])
  const page =
    classes.length === 0
      ? 'once you name its classes in the files "tokens"'
      : `for ${classes.join(', ')}`
  terminal.out(
    [
      `wrote the files of ${plural(hosts.length, 'node')} to ${out}. They hold secrets, so keep them private.`,
      `The cluster has ${groups} Raft groups, chosen for ${plural(size, 'node')}. That cannot change later; --grow-to chooses for more.`,
      "Copy each node's folder to its machine, start the nodes in any order, and deploy:",
      columns([...starts, ['  here', `npx halley deploy --config ${path('client.json')}`]]),
      `${path('halley.json')} has the addresses and the token of your page, ${page}.`,
      ...(pagePort === undefined
        ? []
        : [`Each node serves the page, the first one on port ${pagePort}.`])
    ].join('\n')
  )
}

const NEXT_FREE = 'the same as the other nodes, or the next free port'

function addClusterAdd(parent: Command, terminal: Terminal): void {
  parent
    .command('add')
    .description(
      'Generate the configuration of an additional node. This creates the node’s folder, and adds its address to the files for the other nodes, your commands and your web page.'
    )
    .argument(
      '[host]',
      'host name or IP address of the new node (default: this machine, if all nodes run on it)',
      hostArgument
    )
    .option('--folder <folder>', 'folder created by halley cluster init', 'cluster')
    .integer('--port <port>', 'HTTP port of the node', PORTS, NEXT_FREE)
    .integer(
      '--peer-port <port>',
      'port on which other nodes connect to the new node',
      PORTS,
      NEXT_FREE
    )
    .integer('--page-port <port>', 'port of the page, if the nodes serve one', PORTS, NEXT_FREE)
    .examples('halley cluster add', 'halley cluster add d.example.org')
    .action(
      async (
        host: string | undefined,
        { folder, ...ports }: { folder: string } & Partial<Ports>
      ) => {
        const added = await addition(folder, host, ports, wallMs())
        const replaced = new Map(
          [...added.changes].map(([path, text]) => [join(folder, path), text])
        )
        await writeFolder(join(folder, added.folder), added.files, replaced)
        terminal.out(showSteps(folder, added))
      }
    )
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
    ...(ofClients
      ? [`3. Replace any copies that your commands or your page have of ${ofClients}.`]
      : []),
    ...notes
  ].join('\n')
}
