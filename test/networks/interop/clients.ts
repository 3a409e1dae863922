// The BitTorrent clients, and how each is started: at a machine of its own, with the address of a
// DHT node, and with no other way to find peers.
//
// webtorrent runs in a browser (webtorrent.ts).
import { type ChildProcess, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync, openSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { compactOf, encode } from '@halley/mainline'
import type { Machine } from '../../support/internet.ts'
import { fail, type Need } from '../../support/parts.ts'
import { at } from './hosts.ts'

/** How a client can find peers. */
const WAYS = ['dht', 'http', 'udp'] as const
export type Way = (typeof WAYS)[number]

export interface Start {
  /** The .torrent file. */
  readonly torrent: string
  /** The folder for the download. */
  readonly downloads: string
  /** The folder for all other files of the client. */
  readonly own: string
  readonly machine: Machine
  readonly port: number
  /** HOST:PORT of the Mainline node that the client knows. */
  readonly gateway: string
  /** HOST:PORT of all Mainline nodes. */
  readonly gateways: readonly string[]
  readonly infoHash: Buffer
}

export interface ForeignClient extends Need {
  readonly name: string
  /** Whether the client downloads nothing, and has to print the HOST:PORT of the seeder instead. */
  readonly findsOnly?: true
  /** The ways in which it can find peers. Default: all. */
  readonly ways?: readonly Way[]
  /**
   * Known faults of the client, by way. It then need not download the file, but still has to
   * announce itself.
   */
  readonly faults?: Partial<Record<Way, string>>
  /**
   * Whether it asks a UDP tracker by IPv6 alone if it can. It then cannot be told of an IPv4 seeder
   * (BEP 15).
   */
  readonly prefersUdp6?: true
  start(start: Start): ChildProcess
}

/** Debian's Python, which has Debian's modules, even if the path has another one. */
export const PYTHON = '/usr/bin/python3'

export const LIBTORRENT_MODULE: Need = {
  probe: [PYTHON, '-c', 'import libtorrent'],
  install: 'apt install python3-libtorrent'
}

export const LIBTORRENT: ForeignClient = {
  name: 'libtorrent',
  ...LIBTORRENT_MODULE,
  start: ({ torrent, downloads, own, machine, port, gateway }) =>
    run(
      machine,
      PYTHON,
      ['-c', SESSION, torrent, downloads, `0.0.0.0:${port},[::]:${port}`, gateway],
      own
    )
}

export const ARIA2: ForeignClient = {
  name: 'aria2',
  probe: ['aria2c', '--version'],
  install: 'apt install aria2',
  start: ({ torrent, downloads, own, machine, port, gateway }) => {
    const ports = [`--listen-port=${port}`, `--dht-listen-port=${port}`]
    const dht = [
      '--enable-dht=true',
      `--dht-entry-point=${gateway}`,
      `--dht-file-path=${join(own, 'dht.dat')}`
    ]
    return run(
      machine,
      'aria2c',
      [...ports, ...dht, `--dir=${downloads}`, '--bt-enable-lpd=false', torrent],
      own
    )
  }
}

export const TRANSMISSION: ForeignClient = {
  name: 'transmission',
  probe: ['transmission-cli', '--version'],
  install: 'apt install transmission-cli',
  start: ({ torrent, downloads, own, machine, port, gateways }) => {
    // The seeder speaks TCP only, and Transmission would try µTP first for a long time.
    writeFileSync(
      join(own, 'settings.json'),
      JSON.stringify({ 'lpd-enabled': false, 'utp-enabled': false })
    )
    // Transmission needs ten DHT nodes before it announces anything. It would take minutes to find
    // them from a single one.
    const nodes = gateways
      .map((gateway) => gateway.split(':'))
      .map(([ip, number]) => compactOf({ ip: ip!, port: Number(number) }))
    writeFileSync(
      join(own, 'dht.dat'),
      encode({ id: randomBytes(20), nodes: Buffer.concat(nodes) })
    )
    return run(
      machine,
      'transmission-cli',
      ['-g', own, '-w', downloads, '-p', String(port), '-M', torrent],
      own
    )
  }
}

const CLIENTS: readonly ForeignClient[] = [
  LIBTORRENT,
  ARIA2,
  TRANSMISSION,
  {
    name: 'rtorrent',
    // libtorrent 0.13.8 reads the length prefix `6:` of each address as a part of the address.
    // Later versions do not.
    faults: { dht: 'it misreads the peers that the DHT gives it' },
    prefersUdp6: true,
    probe: ['sh', '-c', 'command -v rtorrent && command -v script'],
    install: 'apt install rtorrent bsdutils',
    start: ({ torrent, downloads, own, machine, port, gateway }) => {
      const settings = [
        `network.port_range.set=${port}-${port}`,
        'network.port_random.set=no',
        `dht.port.set=${port}`,
        'dht.mode.set=on',
        `session.path.set=${own}`,
        `directory.default.set=${downloads}`,
        `schedule2=entry,1,5,"dht.add_node=${gateway}"`
      ]
      writeFileSync(join(own, 'rc'), `${settings.join('\n')}\n`)
      // It wants a terminal.
      return run(
        machine,
        'script',
        ['-qc', `rtorrent -n -o import=${join(own, 'rc')} ${torrent}`, '/dev/null'],
        own
      )
    }
  },
  {
    name: 'qbittorrent',
    probe: ['qbittorrent-nox', '--version'],
    install: 'apt install qbittorrent-nox',
    // It knows no DHT nodes but public ones, and those that a torrent names.
    start: ({ torrent, downloads, own, machine, port }) => {
      const folder = join(own, 'qBittorrent', 'config')
      mkdirSync(folder, { recursive: true })
      const settings = [
        '[LegalNotice]\nAccepted=true\n[BitTorrent]',
        'Session\\BTProtocol=TCP\nSession\\LSDEnabled=false',
        '[Network]\nPortForwardingEnabled=false\n'
      ]
      writeFileSync(join(folder, 'qBittorrent.conf'), settings.join('\n'))
      const options = [`--profile=${own}`, `--save-path=${downloads}`, `--torrenting-port=${port}`]
      return run(machine, 'qbittorrent-nox', [...options, '--skip-dialog=true', torrent], own)
    }
  },
  {
    name: 'deluge',
    probe: ['sh', '-c', 'command -v deluged && command -v deluge-console'],
    install: 'apt install deluged deluge-console',
    start: ({ torrent, downloads, own, machine, port }) => {
      const core = { listen_ports: [port, port], random_port: false, download_location: downloads }
      const quiet = { lsd: false, upnp: false, natpmp: false, new_release_check: false }
      writeFileSync(
        join(own, 'core.conf'),
        `{"file": 1, "format": 1}${JSON.stringify({ ...core, ...quiet, dht: true })}`
      )
      writeFileSync(join(own, 'auth'), 'interop:interop:10\n')
      const daemon = `deluged -d -c ${own}`
      const add = `deluge-console -c ${own} -d 127.0.0.1 -U interop -P interop "add ${torrent}"`
      // Each start of the console costs a second of CPU time.
      const listens = 'until ss -Hltn src :58846 | grep -q .; do sleep 0.2; done'
      return run(
        machine,
        'sh',
        ['-c', `${daemon} & ${listens}; until ${add} | grep added; do sleep 1; done; wait`],
        own
      )
    }
  },
  {
    name: 'bittorrent-dht',
    probe: [process.execPath, '--version'],
    install: 'npm ci',
    ways: ['dht'],
    findsOnly: true,
    start: ({ own, machine, port, gateway, infoHash }) =>
      run(
        machine,
        process.execPath,
        [
          join(import.meta.dirname, 'registry-client.ts'),
          infoHash.toString('hex'),
          `0.0.0.0:${port}`,
          gateway
        ],
        own
      )
  }
]

export interface Choice {
  readonly client: ForeignClient
  readonly way: Way
}

/** Each named client in each named way. Without names of one kind, all are meant. */
export function chooseRows(words: readonly string[]): Choice[] {
  const known = [...WAYS, ...CLIENTS.map(({ name }) => name)]
  const unknown = words.filter((word) => !known.includes(word))
  if (unknown.length > 0)
    fail(`no such client or way: ${unknown.join(', ')}; there are ${known.join(', ')}`)
  const clients = CLIENTS.filter(({ name }) => words.includes(name))
  const ways = WAYS.filter((way) => words.includes(way))
  const rows = (clients.length > 0 ? clients : CLIENTS).flatMap((client) =>
    (client.ways ?? WAYS)
      .filter((way) => ways.length === 0 || ways.includes(way))
      .map((way) => ({ client, way }))
  )
  return rows.length > 0 ? rows : fail('these clients cannot find peers in these ways')
}

/** The file with a client's output, in its own folder. */
export const LOG = 'printed'

function run(
  machine: Machine,
  command: string,
  args: readonly string[],
  own: string
): ChildProcess {
  const log = openSync(join(own, LOG), 'w')
  return spawn(...at(machine, command, args), {
    cwd: own,
    env: { ...process.env, HOME: own, TERM: 'xterm' },
    stdio: ['ignore', log, log],
    detached: true
  })
}

const SESSION = `
import sys, time, libtorrent as lt
torrent, downloads, listen, gateway = sys.argv[1:]
session = lt.session({'listen_interfaces': listen, 'dht_bootstrap_nodes': gateway, 'enable_dht': True,
                      'enable_lsd': False, 'enable_upnp': False, 'enable_natpmp': False})
params = lt.add_torrent_params()
params.ti = lt.torrent_info(torrent)
params.save_path = downloads
session.add_torrent(params)
while True: time.sleep(1)
`
