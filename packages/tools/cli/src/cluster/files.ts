// The files of a new cluster, as `halley cluster init` writes them (docs/start/production.md). Each
// node's folder has all that the node needs, so that it can be copied to its machine.
import { randomBytes } from 'node:crypto'
import { isIP } from 'node:net'
import { domainToASCII } from 'node:url'
import { InvalidArgumentError } from 'commander'
import { selfSigned } from './certificate.ts'

export const LOOPBACK = '127.0.0.1'

/**
 * The allowed range of `--port` and its like. It ends below 65,535, because further nodes on the
 * same machine get the following ports.
 */
export const PORTS = [1, 65_000] as const

export interface Ports {
  readonly port: number
  readonly peerPort: number
  /** Absent if the nodes serve no page. */
  readonly pagePort: number | undefined
}

export interface NodeAddresses {
  /** For other nodes: where it listens, and what they dial. */
  readonly listen: string
  readonly dialled: string
  /** For clients: where the node listens, and the URL that they use. */
  readonly http: string
  readonly url: string
  readonly page: { readonly at: string; readonly origins: readonly string[] } | undefined
}

export interface Transports {
  readonly tls: boolean
  /** Whether a host name stands for its IPv6 address, instead of its IPv4 address. */
  readonly ipv6: boolean
}

export interface ClusterPlan extends Ports, Transports {
  readonly name: string
  /** One for each node. The nodes of one host get consecutive ports. */
  readonly hosts: readonly string[]
  /** The origins of pages that are served elsewhere. */
  readonly origins: readonly string[]
  /** The classes that the token of the page may call. */
  readonly classes: readonly string[]
  /** Further settings of all nodes. */
  readonly settings: Readonly<Record<string, unknown>>
  readonly schema: string
  readonly now: number
}

/** The text of each file, by its path in the cluster's folder. */
export async function clusterFiles(plan: ClusterPlan): Promise<Map<string, string>> {
  const { name, hosts, tls, classes, pagePort } = plan
  const certificates = tls
    ? await Promise.all(
        hosts.map((host, at) => selfSigned(`${name} node-${at + 1}`, host, plan.now))
      )
    : []
  const nodes = hosts.map((host, at) => {
    const offset = hosts.slice(0, at).filter((other) => other === host).length
    const ports = {
      port: plan.port + offset,
      peerPort: plan.peerPort + offset,
      pagePort: pagePort && pagePort + offset
    }
    return {
      folder: `node-${at + 1}`,
      certificate: certificates[at],
      ...addressesOf(host, ports, plan)
    }
  })
  const [secret, operate, monitor, call] = [32, 24, 24, 24].map((bytes) =>
    randomBytes(bytes).toString('hex')
  )
  const tokens = [
    `operate ${operate}`,
    `monitor ${monitor}    # for Prometheus`,
    `${classes.length === 0 ? '# call:CLASS,CLASS' : `call:${classes}`} ${call}    # for the page`
  ]
  const urls = nodes.map(({ url }) => url)
  const pageOptions = json({ nodes: urls, token: call })
  const files = new Map([
    ['.gitignore', '*\n'],
    ['settings.schema.json', plan.schema],
    ['client.json', json({ node: urls, token: operate, ...(tls && { ca: 'certificates.pem' }) })],
    ['halley.json', pageOptions]
  ])
  if (tls) files.set('certificates.pem', nodes.map(({ certificate }) => certificate?.cert).join(''))
  for (const { folder, listen, dialled, http, page, certificate } of nodes) {
    const settings = {
      $schema: '../settings.schema.json',
      cluster: name,
      data: 'data',
      listen: [listen],
      ...(dialled !== listen && { announce: [dialled] }),
      // Each node names all others, so that they may start in any order, and any of them may lose
      // its disk.
      bootstrap: nodes.map((other) => other.dialled).filter((other) => other !== dialled),
      // The default quorums need three nodes. With fewer, a write goes to all, so any one can
      // answer a read.
      ...(nodes.length < 3 && { n: nodes.length, r: 1, w: nodes.length }),
      'secret-file': 'secret',
      http,
      tokens: 'tokens',
      ...(tls && { 'tls-cert': 'cert.pem', 'tls-key': 'key.pem' }),
      'backup-every': '6h',
      'backup-folder': 'backups',
      ...(page && { 'http-page': page.at, 'page-options': 'halley.json' }),
      // The page of any node uses all of them.
      'allow-origin': [...plan.origins, ...nodes.flatMap((node) => node.page?.origins ?? [])],
      ...plan.settings
    }
    files.set(`${folder}/node.json`, json(settings))
    files.set(`${folder}/secret`, `${secret}\n`)
    files.set(`${folder}/tokens`, `${tokens.join('\n')}\n`)
    if (page) files.set(`${folder}/halley.json`, pageOptions)
    if (certificate)
      files.set(`${folder}/cert.pem`, certificate.cert).set(`${folder}/key.pem`, certificate.key)
  }
  return files
}

/**
 * The addresses of the node on this host. A node listens on all addresses of its machine, because
 * in a cloud the public address belongs to none of its interfaces. Without TLS, only a proxy on
 * that machine may reach its HTTP interface.
 */
export function addressesOf(
  host: string,
  { port, peerPort, pagePort }: Ports,
  { tls, ipv6 }: Transports
): NodeAddresses {
  const isName = isIP(host) === 0
  const family = isIP(host) || (ipv6 ? 6 : 4)
  const bracketed = (address: string): string => (address.includes(':') ? `[${address}]` : address)
  const bound = isLoopback(host) ? host : family === 6 ? '::' : '0.0.0.0'
  const http = bracketed(tls || isLoopback(host) ? bound : LOOPBACK)
  const url = tls ? `https://${bracketed(host)}` : `http://${http}`
  return {
    dialled: `/${isName ? 'dns' : 'ip'}${family}/${host}/tcp/${peerPort}`,
    listen: `/ip${family}/${bound}/tcp/${peerPort}`,
    http: `${http}:${port}`,
    url: `${url}:${port}`,
    page:
      pagePort === undefined
        ? undefined
        : { at: `${http}:${pagePort}`, origins: originsOf(`${url}:${pagePort}`) }
  }
}

export function isLoopback(host: string): boolean {
  return isIP(host) !== 0 && /^(?:127\.|::1$)/.test(host)
}

export function hostArgument(typed: string): string {
  const bare = typed.replace(/^\[(.*)\]$/, '$1')
  const host = isIP(bare) === 0 ? domainToASCII(typed) : bare
  if (host === 'localhost') return LOOPBACK
  const isValid = isIP(host) === 0 ? /^[\w.-]{1,253}$/.test(host) : !/%|^[0.:]+$/.test(host)
  if (isValid && !typed.includes('/')) return host
  throw new InvalidArgumentError(
    'Write the name or the address at which others reach the machine, such as a.example.org or 10.0.0.1, without a port.'
  )
}

/** The origin of a page at this URL. On loopback, a browser may also call it localhost. */
function originsOf(url: string): string[] {
  return [
    ...new Set([url, url.replace('//127.0.0.1:', '//localhost:')].map((one) => new URL(one).origin))
  ]
}

export function json(value: object): string {
  return `${JSON.stringify(value, null, 2)}\n`
}
