// The entry point of `halley serve web-cache`, a caching reverse proxy whose machines share pages:
// its options, its node's defaults and its HTTP handlers.
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Duplex } from 'node:stream'
import { hostOf } from '../common/forwarded.ts'
import { addressOf, fail } from '../common/front-end.ts'
import { inOrder } from '../common/http.ts'
import { defineApplication } from '../common/serving.ts'
import { Directory } from './directory.ts'
import { serveDns } from './dns.ts'
import { Pages, PURGE_MS } from './pages.ts'
import { LEAST_BYTES, Shelves } from './shelves.ts'
import { refuse, Site } from './site.ts'
import { fail as answerError, WebCache } from './web-cache.ts'

/** Milliseconds of CPU a minute for the lists of purges, changes and proxies. */
const CPU_MS = 60_000
const MEGABYTES = '2000'
const TIMEOUT_MS = 60_000

export const application = defineApplication(
  'web-cache',
  { ownerCpuMs: CPU_MS, objectCpuMs: CPU_MS / 2 },
  async (node, server, stopping, { site = [], dns, megabytes = MEGABYTES, ...given }) => {
    if (site.length === 0) fail('--site is missing: which web site is served?', 2)
    const bytes = Number(megabytes) * 1e6
    if (!(bytes >= LEAST_BYTES && Number.isFinite(bytes)))
      fail(
        `--megabytes ${megabytes}: this is not a number of at least ${Math.ceil(LEAST_BYTES / 1e6)}`,
        2
      )
    const purgeMs = millisecondsOf('purge-seconds', given['purge-seconds'], PURGE_MS)
    const timeoutMs = millisecondsOf('timeout-seconds', given['timeout-seconds'], TIMEOUT_MS)
    const shelves = new Shelves(node, bytes)
    const sites = new Map<string, { site: Site; cache: WebCache }>()
    for (const one of site.map((text) => siteOf(text, timeoutMs))) {
      const pages = new Pages(one.name, node, shelves, stopping, purgeMs)
      sites.set(one.name, { site: one, cache: new WebCache(one, pages) })
    }
    const named = (host = '') => sites.get(host.replace(/\.?(?::\d*)?$/, '').toLowerCase())
    // A proxy in front of this one may have put its own name for it into `Host`.
    const find = (request: IncomingMessage) => named(request.headers.host) ?? named(hostOf(request))
    server.on(
      'request',
      inOrder((request, response) => {
        const found = find(request)
        if (found === undefined)
          answerError(response, 421, `this proxy does not serve ${request.headers.host}`)
        else if (!request.url?.startsWith('/'))
          answerError(response, 400, 'the path has to begin with /')
        else found.cache.answer(request, response)
      })
    )
    const tunnels = new Set<Duplex>()
    server.on('upgrade', (request, socket, early) => {
      tunnels.add(
        socket.on('error', () => socket.destroy()).on('close', () => tunnels.delete(socket))
      )
      const found = request.url?.startsWith('/') ? find(request) : undefined
      if (found === undefined) refuse(socket, 421, 'Misdirected Request')
      else found.site.tunnel(request, socket, early)
    })
    stopping.addEventListener('abort', () => {
      for (const socket of tunnels) socket.destroy()
    })
    await once(server, 'listening')
    const { address } = server.address() as AddressInfo
    const proxies = new Directory(node, 'web-cache/proxies', address, stopping)
    if (dns === undefined) return
    const listen = await addressOf(dns)
    const servers = new Directory(node, 'web-cache/name-servers', listen.address, stopping)
    await serveDns(listen, { names: [...sites.keys()], proxies, servers }, stopping).catch(fail)
  },
  {
    lacks: 'users',
    options: {
      site: {
        type: 'string',
        multiple: true,
        value: 'NAME=URL',
        about: 'a site and its origin server; required, and repeatable'
      },
      dns: {
        type: 'string',
        value: 'HOST:PORT',
        about: 'answer DNS queries here with the nearest proxies'
      },
      megabytes: {
        type: 'string',
        value: 'COUNT',
        about: `size of the cache that all proxies share (default: ${MEGABYTES})`
      },
      'purge-seconds': {
        type: 'string',
        value: 'COUNT',
        about: `how long a purge waits for the network (default: ${PURGE_MS / 1_000})`
      },
      'timeout-seconds': {
        type: 'string',
        value: 'COUNT',
        about: `how long to wait for a site to start responding (default: ${TIMEOUT_MS / 1_000})`
      }
    }
  }
)

function millisecondsOf(option: string, seconds: string | undefined, unsetMs: number): number {
  const ms = seconds === undefined ? unsetMs : Number(seconds) * 1_000
  if (ms > 0 && ms <= 3_600_000) return Math.ceil(ms)
  return fail(`--${option} ${seconds}: this is not a number above 0 and up to 3600`, 2)
}

/** `www.example.org=http://10.0.0.9:8080`, or the URL alone, whose host is the name then. */
function siteOf(text: string, timeoutMs: number): Site {
  const [, name, url = ''] = /^(?:([^=/:]+)=)?(https?:\/\/.+)$/i.exec(text.trim()) ?? []
  if (!URL.canParse(url)) return fail(`--site ${text}: this is not NAME=URL`, 2)
  const origin = new URL(url)
  if (origin.pathname !== '/') return fail(`--site ${text}: the URL of a site has no path`, 2)
  return new Site((name ?? origin.hostname).toLowerCase().replace(/\.$/, ''), origin, timeoutMs)
}
