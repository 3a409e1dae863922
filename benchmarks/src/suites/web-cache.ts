// Compares `halley serve web-cache` with nginx as a caching proxy: requests a second for a page
// that is cached, and for one that may not be.

import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { freePort, Programs } from '../../../test/support/program.ts'
import { startServed } from '../../../test/support/served.ts'
import { eventually } from '../../../test/support/wait.ts'
import { count, type Medians, ratio, showMedian, table } from '../figures.ts'
import { temporaryFolder } from '../nodes.ts'
import { inTurns } from '../requests.ts'
import { isInstalled } from '../systems/program.ts'

const PAGE_BYTES = 10_000
const CLIENTS = 64
const PATHS = { hits: '/page', uncacheable: '/private/page' }

/**
 * Requests a second. nginx runs with its defaults, and `tuned` to keep its connections to the site
 * open.
 */
type Rates = Medians<'halley' | 'nginx' | 'tuned'>

export type WebCacheResult = Readonly<Record<keyof typeof PATHS, Rates>>

export async function bench(_input?: string, isShort = false): Promise<WebCacheResult> {
  if (!isInstalled('wrk') || !isInstalled('nginx'))
    throw new RangeError(
      'This suite needs wrk and nginx. Debian has them in the packages wrk and nginx-light.'
    )
  const [rounds, seconds] = isShort ? [1, 1] : [3, 2]
  await using temporary = await temporaryFolder()
  const folder = temporary.path
  await using programs = new Programs()
  const startNginx = async (name: string, server: string, more = ''): Promise<string> => {
    const address = `127.0.0.1:${await freePort()}`
    const file = join(folder, `${name}.conf`)
    const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
      (use) => `${use}_temp_path ${use};`
    )
    await writeFile(
      file,
      `daemon off; master_process off; pid ${name}.pid; error_log stderr; events {}
      http { access_log off; ${paths.join(' ')} ${more} server { listen ${address}; ${server} } }`
    )
    programs.start('nginx', ['-c', file, '-p', folder], { stderr: 'inherit' })
    return address
  }
  const rate = async (url: string): Promise<number> => {
    const said = await programs
      .start('wrk', ['-t1', `-c${CLIENTS}`, `-d${seconds}s`, url])
      .succeeds()
    if (/Non-2xx|Socket errors/.test(said)) throw new Error(`requests have failed:\n${said}`)
    return Number(/Requests\/sec:\s*([\d.]+)/.exec(said)?.[1])
  }
  await writeFile(join(folder, 'page'), 'x'.repeat(PAGE_BYTES))
  const site = await startNginx(
    'site',
    `root ${folder}; expires 10m; location /private/ { alias ${folder}/; expires off; add_header Cache-Control private; }`
  )
  const nginx = await startNginx(
    'proxy',
    `location / { proxy_pass http://${site}; proxy_cache pages; }`,
    'proxy_cache_path cache keys_zone=pages:1m;'
  )
  const tuned = await startNginx(
    'tuned',
    'location / { proxy_pass http://site; proxy_cache pages; proxy_http_version 1.1; proxy_set_header Connection ""; }',
    `proxy_cache_path more keys_zone=pages:1m; upstream site { server ${site}; keepalive ${CLIENTS}; }`
  )
  const halley = `127.0.0.1:${await freePort()}`
  await startServed(programs, 'web-cache', halley, '--n', '1', '--site', `127.0.0.1=http://${site}`)
  const ratesOf = async (path: string) => {
    const urlOf = (proxy: string) => `http://${proxy}${path}`
    for (const proxy of [halley, nginx, tuned])
      await eventually(async () => (await fetch(urlOf(proxy))).arrayBuffer())
    return inTurns({ rounds }, { halley, nginx, tuned }, (proxy) => rate(urlOf(proxy)))
  }
  const [hits, uncacheable] = [await ratesOf(PATHS.hits), await ratesOf(PATHS.uncacheable)]
  return { hits, uncacheable }
}

export function show({ hits, uncacheable }: WebCacheResult): string {
  const row = (name: string, rates: Rates) => [
    name,
    showMedian(rates, 'halley'),
    ...(['nginx', 'tuned'] as const).flatMap((peer) => [
      showMedian(rates, peer),
      ratio(rates.halley, rates[peer])
    ])
  ]
  return [
    `These are the requests a second from \`wrk\` with ${CLIENTS} clients, for a page of ${count(PAGE_BYTES)} bytes, as medians of 3 rounds. The [web cache](../../examples/web-cache/README.md) and nginx each have one process. The site is another nginx.`,
    table(
      ['', 'Halley', 'nginx', 'ratio', 'nginx with `keepalive` to the site', 'ratio'],
      [row('hits', hits), row('a private page', uncacheable)]
    )
  ].join('\n\n')
}
