// Tests servers whose public ports are closed: one behind the manual's nginx, one with an opening
// for only IPv4, and a cluster in a private network.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Status } from 'halley'
import { type Internet, ip4 } from '../../support/internet.ts'
import { LAUNCHER } from '../../support/program.ts'
import { eventually, until } from '../../support/wait.ts'
import { newFolder, quote, startHalley } from './commands.ts'
import { ANY, addressOf, homeOf, startAt } from './scenes.ts'

const PAGE = 'operate/connecting.md'
const NAME = 'node1.example.org'

export async function runFirewalls(internet: Internet): Promise<void> {
  await behindProxy(internet)
  await halfOpen(internet)
  await inPrivateNetwork(internet)
}

async function behindProxy(internet: Internet): Promise<void> {
  const server = await internet.server('proxy', 11)
  const { router, laptop } = await homeOf(internet, 101)
  internet.name(NAME, ip4(11))
  internet.filter('tcp dport != 443 drop', [server])
  internet.throttle(router)
  internet.tunnel(router)

  const folder = newFolder()
  const [key, certificate] = [join(folder, 'node1.key'), join(folder, 'node1.pem')]
  const subject = ['-subj', `/CN=${NAME}`, '-addext', `subjectAltName=DNS:${NAME}`]
  execFileSync(
    'openssl',
    [
      'req',
      '-x509',
      '-nodes',
      '-newkey',
      'rsa:2048',
      ...subject,
      '-keyout',
      key,
      '-out',
      certificate
    ],
    { stdio: 'pipe' }
  )
  process.env.NODE_EXTRA_CA_CERTS = certificate
  const site = quote(PAGE, /```nginx\n(.*?)```/s).replaceAll('/etc/ssl', folder)
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (kind) => `${kind}_temp_path ${kind};`
  )
  const configuration = `user root; daemon off; master_process off; pid nginx.pid; events {}
    http { access_log off; ${temporary.join(' ')} ${site} }`
  writeFileSync(join(folder, 'nginx.conf'), configuration)
  internet.start(server, ['-e', 'stderr', '-p', folder, '-c', 'nginx.conf'], 'nginx')

  for (const [machine, flag] of [
    [server, '--announce'],
    [laptop, '--bootstrap']
  ] as const) {
    const own = newFolder()
    writeFileSync(join(own, 'secret'), 'a secret that is long enough for a cluster')
    const words = quote(PAGE, new RegExp(`^npx halley (start .*${flag} .*/wss)$`, 'm'))
    await startHalley(internet, machine, words, ['127.0.0.1:7070'], own)
  }
  const halley = (at: typeof server, words: string) =>
    internet.run(at, `${process.execPath} ${LAUNCHER} ${words}`)
  await until(
    () => halley(laptop, 'status').includes('through 1 relay'),
    'a relay behind the proxy'
  )
  await eventually(async () => halley(laptop, `put colour --value '"blue"'`))
  assert.match(halley(server, 'get colour'), /blue/)
  console.log('a laptop has joined through nginx')
}

async function halfOpen(internet: Internet): Promise<void> {
  const machine = await internet.server('half open', 12, [4, 6])
  internet.filter('meta nfproto ipv6 tcp dport 4001 drop', [machine])
  await startAt(internet, await internet.server('open', 13, [4, 6]), { listen: [ANY[4], ANY[6]] })
  const command = quote(PAGE, /^npx halley (start .*\/ip6\/::.*)$/m)
  await startHalley(internet, machine, `${command} --bootstrap ${addressOf(4, 13)}`, [
    '127.0.0.1:7070'
  ])
  const status = () => internet.run(machine, `${process.execPath} ${LAUNCHER} status`)
  await eventually(async () =>
    assert.match(status(), /others can dial this node.*\n *but not with IPv6/)
  )
  console.log('the status names the IP version that is closed')
}

/**
 * Nodes whose public addresses are blocked must not advertise them. Peers would dial those first,
 * and wait for the timeouts.
 */
async function inPrivateNetwork(internet: Internet): Promise<void> {
  const lan = await internet.router('private network', 'port-restricted', 102)
  const start = async (host: number, bootstrap: readonly string[]) => {
    const machine = await internet.server(`server ${host}`, host)
    internet.filter('drop', [machine])
    internet.run(machine, 'ip route delete default')
    internet.connect(machine, lan, host, 'eth1')
    return startAt(internet, machine, { bootstrap })
  }
  const first = await start(21, [])
  const second = await start(22, ['/ip4/192.168.1.21/tcp/4001'])
  for (const [node, host] of [
    [first, 21],
    [second, 22]
  ] as const) {
    await until(
      async () => (await node.ask<Status>('status')).reach?.reachable === 'yes',
      'the verdict'
    )
    const { addresses } = await node.ask<Status>('status')
    assert.deepEqual(addresses.map((one) => one.split('/')[2]).sort(), [
      '127.0.0.1',
      `192.168.1.${host}`
    ])
  }
  console.log('a cluster in a private network advertises no public address')
}
