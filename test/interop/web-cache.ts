// curl, dig and Chromium against the web cache (examples/web-cache) on three machines, one of which dies. The site is nginx, whose log
// shows the requests that reached it.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Programs } from '../support/program.ts'
import { startServed } from '../support/served.ts'
import { until } from '../support/wait.ts'
import { hostAt } from './namespace.ts'

const PORT = 8_080
const DNS_PORT = 5_300
const NAME = 'www.example'
const SITE = 9
const CLIENTS = 1_000

/** The needed programs that are not installed. */
export function missingForWebCache(): string[] {
  return ['nginx', 'curl', 'dig'].filter(
    (name) => spawnSync(name, ['-v'], { stdio: 'ignore' }).error !== undefined
  )
}

/** @throws Error if a client gets a wrong page, or the site is asked too often */
export async function runWebCache(): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'halley-web-cache-'))
  const programs = new Programs()
  const run = (command: string, ...args: readonly string[]) =>
    programs.start(command, args, { stdin: 'ignore' }).succeeds()
  const start = (host: number, bootstrap: readonly string[] = []) => {
    const site = ['--site', `${NAME}=http://${hostAt(SITE)}`]
    const dns = ['--dns', `${hostAt(host)}:${DNS_PORT}`]
    return startServed(programs, 'web-cache', `${hostAt(host)}:${PORT}`, ...site, ...dns, ...bootstrap)
  }
  const curl = (host: number, path: string, ...args: readonly string[]) =>
    run('curl', '-sSf', '-H', `Host: ${NAME}`, ...args, `http://${hostAt(host)}:${PORT}${path}`)
  const check = (what: string, got: unknown, wanted: unknown) => {
    if (`${got}` !== `${wanted}`) throw new Error(`${what}: ${got}, and not ${wanted}`)
    console.log(`${what}: ${got}`)
  }
  try {
    const log = join(folder, 'access.log')
    const asked = () => readFileSync(log, 'utf8').split('\n').length - 1
    writeFileSync(join(folder, 'page.html'), '<p>first</p>')
    writeFileSync(
      join(folder, 'nginx.conf'),
      `daemon off; master_process off; pid ${folder}/pid; error_log ${folder}/error.log; user root;
      events {}
      http { access_log ${log}; server { listen ${hostAt(SITE)}:80; root ${folder}; expires 10m; } }`
    )
    programs.start('nginx', ['-c', join(folder, 'nginx.conf'), '-p', folder], { stderr: 'inherit' })
    const first = await start(1)
    await Promise.all([start(2, first.bootstrap), start(3, first.bootstrap)])

    // The first lease creates the groups of ordered objects, and a proxy does not wait long for that.
    await until(async () => {
      const [before, path] = [asked(), `/page.html?${asked()}`]
      for (const host of [1, 2, 3]) await curl(host, path)
      return asked() === before + 1
    }, 'the proxies to share a page')
    const before = asked()

    const urls = Array.from(
      { length: CLIENTS },
      (_, at) => `url = "http://${hostAt((at % 3) + 1)}:${PORT}/page.html"`
    )
    writeFileSync(join(folder, 'clients'), urls.join('\n'))
    const parallel = ['-Z', '--parallel-immediate', '--parallel-max', '300', '-K', join(folder, 'clients')]
    const pages = await run('curl', '-sSf', '--no-progress-meter', '-H', `Host: ${NAME}`, ...parallel)
    check('curl: right pages', pages.split('<p>first</p>').length - 1, CLIENTS)
    check('nginx: requests for them', asked() - before, 1)

    writeFileSync(join(folder, 'page.html'), '<p>second</p>')
    await curl(1, '/page.html', '-X', 'PURGE', '--interface', hostAt(SITE))
    for (const host of [1, 2, 3])
      check(`curl: page of machine ${host} after a purge`, await curl(host, '/page.html'), '<p>second</p>')
    check('nginx: requests', asked() - before, 2)

    // The same requests through the proxy and to the site itself get the same answers.
    const tag = await curl(1, '/page.html', '-o', '/dev/null', '-w', '%header{etag}')
    for (const [path, ...args] of [
      ['/page.html', '-r', '3-8'],
      ['/page.html', '-r', '-4', '-H', `If-Range: ${tag}`],
      ['/page.html', '-r', '3-8', '-H', 'If-Range: "other"'],
      ['/page.html', '-H', `If-None-Match: ${tag}`],
      ['/page.html', '-d', 'posted'],
      ['/page.html', '--http1.0'],
      ['/absent']
    ]) {
      const shown = ' %{http_code} %header{content-range} %header{etag} %header{cache-control}'
      const ask = (host: string) =>
        run('curl', '-sS', '-H', `Host: ${NAME}`, '-w', shown, ...args, `http://${host}${path}`)
      const [got, wanted] = [await ask(`${hostAt(2)}:${PORT}`), await ask(hostAt(SITE))]
      check(`curl ${args.join(' ')} ${path}: the same as from nginx`, got === wanted || got, true)
    }
    const dig = (...args: readonly string[]) =>
      run('dig', '+short', `@${hostAt(2)}`, '-p', `${DNS_PORT}`, ...args)
    check('dig: the name server, by TCP', (await dig('+tcp', NAME, 'NS')).trim(), `ns.${NAME}.`)
    check('dig: the start of authority', (await dig(NAME, 'SOA')).split(' ')[0], `ns.${NAME}.`)

    await first.program.stop('SIGKILL')
    let addresses = ''
    const isDropped = async () => {
      addresses = (await dig(NAME)).trim().split('\n').sort().join(' ')
      return addresses === `${hostAt(2)} ${hostAt(3)}`
    }
    await until(isDropped, () => `DNS to name only the machines that are up, and not ${addresses}`, 90_000)
    check('dig: machines that are up', addresses, `${hostAt(2)} ${hostAt(3)}`)
    if (spawnSync('chromium', ['--version'], { stdio: 'ignore' }).status === 0) {
      const rules = `--host-resolver-rules=MAP ${NAME} ${hostAt(3)}`
      const options = [
        '--headless',
        '--no-sandbox',
        '--disable-gpu',
        `--user-data-dir=${folder}/chromium`,
        rules
      ]
      const shown = await run('chromium', ...options, '--dump-dom', `http://${NAME}:${PORT}/page.html`)
      check('chromium: page', /<p>.*<\/p>/.exec(shown)?.[0], '<p>second</p>')
    }
  } finally {
    await programs.stop()
    rmSync(folder, { recursive: true, force: true, maxRetries: 10 })
  }
}
