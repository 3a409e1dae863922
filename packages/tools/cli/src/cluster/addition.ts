// Computes what `halley cluster add` writes: the files of a further node, and the changes to the
// files of its cluster.
//
// The folder that `halley cluster init` made is the only record of the cluster, and people edit its
// files. So the new node gets the present settings of the newest node (`model` below), and in the
// other files only the lists of addresses grow.
import { existsSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { isAbsolute, join, normalize } from 'node:path'
import { CliError, invalidInput, readText } from '@halley/cli-kit'
import { parseSettings } from '@halley/cli-kit/settings'
import { selfSigned } from './certificate.ts'
import { addressesOf, isLoopback, json, LOOPBACK, type NodeAddresses, type Ports } from './files.ts'

type Settings = Readonly<Record<string, unknown>>

interface Member extends Ports {
  readonly folder: string
  readonly settings: Settings
  readonly host: string
  /** The address at which the other nodes reach it. */
  readonly dialled: string
}

export interface Addition {
  readonly folder: string
  readonly host: string
  /** The text of each file of the new node, by its path in that folder. */
  readonly files: ReadonlyMap<string, string>
  /** The new text of existing files, by their path in the cluster's folder. */
  readonly changes: ReadonlyMap<string, string>
  readonly addresses: NodeAddresses
  /** Sentences that tell the user what remains to be done by hand. */
  readonly notes: readonly string[]
}

/** Settings that would be wrong at another node, and that only the user can choose. */
const OWN = ['zone', 'weight', 'http-admin', 'http-host', 'bittorrent', 'pkarr', 'tracker']
/** Settings for one start of one node. */
const ONCE = ['moved', 'refill', 'rejoin', 'compact']
/** Settings that name files which all nodes have. */
const SHARED_FILES = [
  'secret-file',
  'tokens',
  'jwt-keys',
  'page-options',
  'webhooks',
  'tracker-object'
]

/**
 * @param given the new node's host; undefined for this machine
 * @throws CliError FILE_UNREADABLE, FILE_INVALID, REQUEST_INVALID
 */
export async function addition(
  cluster: string,
  given: string | undefined,
  ports: Partial<Ports>,
  now: number
): Promise<Addition> {
  const members = await readMembers(cluster)
  const model = members.at(-1) as Member
  const host = given ?? LOOPBACK
  if (isLoopback(host) !== isLoopback(model.host)) {
    const why = isLoopback(host)
      ? 'name the machine of the new node'
      : `${host} could not reach them`
    const message = `the nodes in ${cluster} have addresses such as ${model.host}, so ${why}`
    throw new CliError('REQUEST_INVALID', message)
  }
  const folder = `node-${numberOf(model.folder) + 1}`
  const tls = 'tls-cert' in model.settings
  const ipv6 = members.some(({ dialled }) => dialled.startsWith('/dns6/'))
  const addresses = addressesOf(host, freePorts(members, host, ports), { tls, ipv6 })
  const { dialled, url, page } = addresses
  // Without TLS, clients use a proxy, whose address only the user knows.
  const isDirect = tls || isLoopback(host)
  const urls = isDirect ? [url] : []
  const origins = (isDirect && page?.origins) || []

  const changes = new Map<string, string>()
  const extend = async (
    path: string,
    lists: Readonly<Record<string, readonly string[]>>
  ): Promise<void> => {
    const file = join(cluster, path)
    if (!existsSync(file)) return
    const text = await readText(file)
    const longer = Object.entries(lists).reduce(
      (before, [name, items]) => withItems(before, file, name, items),
      text
    )
    if (longer !== text) changes.set(path, longer)
  }
  await extend('client.json', { node: urls })
  await extend('halley.json', { nodes: urls })
  for (const member of members) {
    await extend(join(member.folder, 'node.json'), {
      bootstrap: [dialled],
      'allow-origin': origins
    })
    await extend(join(member.folder, 'halley.json'), { nodes: urls })
  }

  const files = new Map([['node.json', json(settingsFor(addresses, members, origins))]])
  for (const name of SHARED_FILES.flatMap((setting) => listOf(model.settings[setting])).filter(
    isInFolder
  )) {
    const path = join(model.folder, name)
    files.set(name, changes.get(path) ?? (await readText(join(cluster, path))))
  }
  if (tls) {
    const { cert, key } = await selfSigned(
      `${model.settings.cluster ?? 'halley'} ${folder}`,
      host,
      now
    )
    files.set('cert.pem', cert).set('key.pem', key)
    const trusted = join(cluster, 'certificates.pem')
    const earlier = existsSync(trusted) ? `${(await readText(trusted)).trimEnd()}\n` : ''
    changes.set('certificates.pem', earlier + cert)
  }
  const proxyNote =
    "Add the address of the new node's proxy to the files client.json and halley.json."
  const notes = [...(isDirect ? [] : [proxyNote]), ...notesOn(model, members.length + 1)]
  return { folder, host, files, changes, addresses, notes }
}

/** The settings of the new node: those of the newest member, with its own addresses and files. */
function settingsFor(
  { listen, dialled, http, page }: NodeAddresses,
  members: readonly Member[],
  origins: readonly string[]
): Settings {
  const { settings } = members.at(-1) as Member
  const shared = Object.entries(settings).filter(
    ([name]) => !OWN.includes(name) && !ONCE.includes(name)
  )
  return {
    ...Object.fromEntries(shared),
    data: 'data',
    listen: [listen],
    announce: dialled === listen ? undefined : [dialled],
    bootstrap: members.map((member) => member.dialled),
    http,
    ...('tls-cert' in settings && { 'tls-cert': 'cert.pem', 'tls-key': 'key.pem' }),
    ...('backup-folder' in settings && { 'backup-folder': 'backups' }),
    'http-page': page?.at,
    'allow-origin': [...listOf(settings['allow-origin']), ...origins]
  }
}

function notesOn({ folder, settings }: Member, count: number): string[] {
  const own = OWN.filter((name) => name in settings)
  const outside = SHARED_FILES.flatMap((name) => listOf(settings[name])).filter(
    (path) => !isInFolder(path) && !isUrl(path)
  )
  const notes = [
    own.length > 0 &&
      `These settings of ${folder} were not copied, so choose them yourself: ${own.join(', ')}.`,
    outside.length > 0 && `The new node also needs these files: ${outside.join(', ')}.`,
    Number(settings.n) < Math.min(count, 3) &&
      `The cluster keeps its n of ${settings.n}. For more copies, change n, r and w in each node.json; without them, there are three.`
  ]
  return notes.filter((note) => note !== false)
}

/** In the order of their numbers. There is at least one. */
async function readMembers(cluster: string): Promise<Member[]> {
  const folders = (existsSync(cluster) ? await readdir(cluster) : []).filter(
    (name) => /^node-\d+$/.test(name) && existsSync(join(cluster, name, 'node.json'))
  )
  if (folders.length === 0) {
    const message = `${cluster} has no folder of a node, such as node-1; --folder names the one that "halley cluster init" made`
    throw new CliError('FILE_UNREADABLE', message, { file: cluster })
  }
  folders.sort((a, b) => numberOf(a) - numberOf(b))
  return Promise.all(
    folders.map((folder) => readMember(join(cluster, folder, 'node.json'), folder))
  )
}

async function readMember(file: string, folder: string): Promise<Member> {
  const given = parseSettings(await readText(file), file).filter(({ value }) => value !== null)
  const settings: Settings = Object.fromEntries(given.map(({ name, value }) => [name, value]))
  const [dialled = ''] = [...listOf(settings.announce), ...listOf(settings.listen)]
  // `dialled` is a multiaddr such as /dns4/a.example.org/tcp/4001. Its host must not be 0.0.0.0 or
  // ::, which other nodes cannot dial.
  const [, host, peerPort] = /^\/\w+\/([^/]+)\/tcp\/(\d+)/.exec(dialled) ?? []
  const [port, pagePort] = [settings.http, settings['http-page']].map(
    (at) => Number(/:(\d+)\/?$/.exec(String(at))?.[1]) || undefined
  )
  if (host === undefined || /^[0.:]+$/.test(host) || port === undefined)
    throw invalidInput(
      file,
      'has to say where its node is reached: in "http", and in "announce" or "listen"'
    )
  return { folder, settings, host, dialled, port, peerPort: Number(peerPort), pagePort }
}

/**
 * The ports of the new node. Each is the one that the user wants, or else the lowest port of its
 * kind in the cluster, raised until no node on the same machine has it.
 */
function freePorts(members: readonly Member[], host: string, wanted: Partial<Ports>): Ports {
  const neighbours = members.filter((member) => member.host === host)
  const taken = new Set(
    neighbours.flatMap(({ port, peerPort, pagePort }) => [port, peerPort, pagePort])
  )
  const choose = (kind: keyof Ports): number => {
    let port = wanted[kind] ?? Math.min(...members.flatMap((member) => member[kind] ?? []))
    if (wanted[kind] !== undefined && taken.has(port))
      throw new CliError('REQUEST_INVALID', `the port ${port} is taken on ${host}`)
    while (taken.has(port)) port++
    taken.add(port)
    return port
  }
  const hasPage = members.at(-1)?.pagePort !== undefined
  return {
    port: choose('port'),
    peerPort: choose('peerPort'),
    pagePort: hasPage ? choose('pagePort') : undefined
  }
}

/**
 * The text of a settings file with more items in one list. The rest of the text stays, with its
 * comments.
 */
function withItems(text: string, file: string, name: string, items: readonly string[]): string {
  const settings = parseSettings(text, file)
  const setting = settings.find((one) => one.name === name)
  const before = listOf(setting?.value)
  if (items.every((item) => before.includes(item))) return text
  const list = JSON.stringify([...new Set([...before, ...items])], null, 2).replaceAll('\n', '\n  ')
  if (setting !== undefined) return text.slice(0, setting.start) + list + text.slice(setting.end)
  const end = settings.at(-1)?.end
  return end === undefined
    ? json({ [name]: items })
    : `${text.slice(0, end)},\n  "${name}": ${list}${text.slice(end)}`
}

function listOf(value: unknown): string[] {
  return [value ?? []].flat().map(String)
}

function numberOf(folder: string): number {
  return Number(folder.slice('node-'.length))
}

function isUrl(path: string): boolean {
  return /^\w+:\/\//.test(path)
}

function isInFolder(path: string): boolean {
  return !isUrl(path) && !isAbsolute(path) && !/^(?:~|\.\.)/.test(normalize(path))
}
