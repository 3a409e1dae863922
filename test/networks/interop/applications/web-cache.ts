// Tests curl, dig and Chromium against the web cache (`halley serve web-cache`) on three machines,
// one of which dies. One site is nginx, whose log shows the requests that reached it. The other is
// a program that streams, and that nginx caches too.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { ip4 } from '../../../support/internet.ts'
import { until } from '../../../support/wait.ts'
import { nameOf } from '../hosts.ts'
import { answerCase, compareWithNginx, SITE_NAME } from './nginx.ts'
import { check, HESITATION_MS, type Scene } from './scene.ts'

const NAME = 'www.example'
const [SITE, NGINX] = [9, 10]
const [DNS_PORT, PROGRAM_PORT] = [5_300, 8_081]
const CLIENTS = 1_000

export async function runWebCache(scene: Scene): Promise<void> {
  const program = createServer(async (request, response) => {
    if (request.url !== '/slow') return answerCase(request, response)
    // The site pauses before it sends the headers, and then echoes the request's body as it
    // arrives.
    await pause(HESITATION_MS)
    request.pipe(response.writeHead(200, { 'content-type': 'text/event-stream' }))
  }).listen(PROGRAM_PORT, ip4(SITE))
  await once(program, 'listening')
  await run(scene).finally(() => program.close().closeAllConnections())
}

async function run(scene: Scene): Promise<void> {
  const curl = (host: number, path: string, ...args: readonly string[]) =>
    scene.run('curl', '-sSf', '-H', `Host: ${NAME}`, ...args, scene.url(host, path))
  const asked = () => readFileSync(join(scene.folder, 'access.log'), 'utf8').split('\n').length - 1
  const program = `http://${nameOf(SITE)}:${PROGRAM_PORT}`
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (use) => `${use}_temp_path ${use};`
  )
  scene.write('page.html', '<p>first</p>')
  const settings = scene.write(
    'nginx.conf',
    `daemon off; master_process off; pid pid; error_log error.log; user root; events {}
    http {
      ${temporary.join(' ')} access_log off; proxy_cache_path cache keys_zone=pages:1m;
      server { listen ${ip4(SITE)}:80; root .; expires 10m; access_log access.log; }
      server { listen ${ip4(NGINX)}:80; proxy_cache pages; proxy_set_header Host $host; location / { proxy_pass ${program}; } }
    }`
  )
  scene.start('nginx', '-c', settings, '-p', scene.folder)
  const sites = ['--site', `${NAME}=http://${nameOf(SITE)}`, '--site', `${SITE_NAME}=${program}`]
  // On busy cores, a purge can take longer than the five seconds of the default.
  const flags = [...sites, '--purge-seconds', '30']
  const [first] = await scene.machines((host) => [...flags, '--dns', `${nameOf(host)}:${DNS_PORT}`])

  // The first lease creates the groups of ordered objects, and a proxy does not wait long for that.
  await until(async () => {
    const [before, path] = [asked(), `/page.html?${asked()}`]
    for (const host of [1, 2, 3]) await curl(host, path)
    return asked() === before + 1
  }, 'the proxies to share a page')
  const before = asked()
  const clients = Array.from({ length: CLIENTS }, (_, at) => ({
    header: `Host: ${NAME}`,
    url: scene.url((at % 3) + 1, '/page.html')
  }))
  check(`${CLIENTS} clients at once`, await scene.burst(clients), '<p>first</p>'.repeat(CLIENTS))
  check('the site is asked once for them', asked() - before, 1)

  scene.write('page.html', '<p>second</p>')
  await curl(1, '/page.html', '-X', 'PURGE', '--interface', ip4(SITE))
  for (const host of [1, 2, 3])
    check(`machine ${host} after a purge`, await curl(host, '/page.html'), '<p>second</p>')
  check('the site is asked once more', asked() - before, 2)
  await compareWithNginx(scene.url(2), `http://${nameOf(NGINX)}`)

  const dig = async (...args: readonly string[]) =>
    (await scene.run('dig', '+short', `@${nameOf(2)}`, '-p', `${DNS_PORT}`, ...args)).trim()
  check('dig: the name server, by TCP', await dig('+tcp', NAME, 'NS'), `ns.${NAME}.`)
  check('dig: the start of authority', (await dig(NAME, 'SOA')).split(' ')[0], `ns.${NAME}.`)

  await first.program.stop('SIGKILL')
  let addresses = ''
  const isDropped = async () => {
    addresses = (await dig(NAME)).split('\n').sort().join(' ')
    return addresses === `${ip4(2)} ${ip4(3)}`
  }
  await Promise.all([
    until(
      isDropped,
      () => `DNS to name only the machines that are up, and not ${addresses}`,
      90_000
    ),
    slowly(scene)
  ])
  console.log('ok: dig: only the machines that are up')
  const options = [
    '--headless',
    '--no-sandbox',
    '--disable-gpu',
    `--host-resolver-rules=MAP ${NAME} ${ip4(3)}`
  ]
  const shown = await scene.run(
    'chromium',
    ...options,
    '--user-data-dir=chromium',
    '--dump-dom',
    scene.url(3, '/page.html').replace(nameOf(3), NAME)
  )
  check('chromium', /<p>.*<\/p>/.exec(shown)?.[0], '<p>second</p>')
}

/** A stream in both directions, with a pause before the response and one in the middle. */
async function slowly(scene: Scene): Promise<void> {
  const client = scene.start(
    'curl',
    '-sSfN',
    '-H',
    `Host: ${SITE_NAME}`,
    '-T',
    '.',
    '--no-progress-meter',
    scene.url(3, '/slow')
  )
  client.child.stdin?.write('data: one\n')
  await client.says('one')
  await pause(HESITATION_MS)
  client.child.stdin?.end('data: two\n')
  check('a slow stream', await client.succeeds(), 'data: one\ndata: two\n')
}
