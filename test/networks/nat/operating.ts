// Follows "Starting and stopping" of docs/operate/operating.md. The servers have public addresses,
// and a private network between them.
import assert from 'node:assert/strict'
import { type Internet, ip4 } from '../../support/internet.ts'
import { quote } from './commands.ts'
import { cloudMachine } from './scenes.ts'
import { Terminal } from './terminal.ts'

const PAGE = 'operate/operating.md'
const FIRST = quote(PAGE, /^(npx halley start .*)$/m)
const SECOND = quote(PAGE, /^(npx halley start .* --bootstrap .*)$/m)

export async function runOperating(internet: Internet): Promise<void> {
  const rent = async (host: number, command: string): Promise<Terminal> => {
    const machine = await internet.server(`server ${host}`, host, [4, 6])
    internet.addAddress(machine, /--listen \/ip4\/([^/]+)/.exec(command)![1]!, 24)
    return new Terminal(machine)
  }
  const [first, second] = [await rent(11, FIRST), await rent(12, SECOND)]
  const founder = await first.startNode(FIRST)
  const [id] = /12D3Koo\w+/.exec(founder.out)!
  const joiner = await second.startNode(SECOND.replace('12D3Koo…', id))
  await second.run(`npx halley put colour --value '"blue"'`)

  assert.equal(await joiner.stop('SIGTERM'), 0, joiner.err)
  await second.startNode(SECOND.replace(/ --bootstrap .*/, ''))
  assert.match(await first.run('npx halley get colour'), /blue/)
  console.log(
    'two nodes have met in the private network, and again after a restart without --bootstrap'
  )

  const announce = quote(PAGE, /`(--announce .*?)`/)
  const [, name] = /\/dns4\/([^/]+)/.exec(announce)!
  internet.name(name!, ip4(21))
  const forwarded = new Terminal(await cloudMachine(internet, 21))
  const listening = 'npx halley start --data /var/lib/halley --listen /ip4/0.0.0.0/tcp/4001'
  await forwarded.startNode(`${listening} ${announce}`)
  const other = new Terminal(await internet.server('server 22', 22))
  const onIpv4 = await other.startNode(`${listening} --bootstrap /dns4/${name}/tcp/4001`)
  await other.run(`npx halley put shape --value '"round"'`)
  await forwarded.runUntil('npx halley status', /reachable +yes/)
  await other.runUntil(
    'npx halley status',
    new RegExp(`others can dial this node at /ip4/${ip4(22)}/`)
  )
  for (const probe of ['/readyz', '/readyz?ordered=true', '/metrics'])
    await other.runUntil(`curl --fail --silent '127.0.0.1:7070${probe}'`)
  await other.run(quote(PAGE, /`(halley health --check)`/))
  console.log('a node behind port forwarding is reached by its name')

  const only6 = new Terminal(await internet.server('server 23', 23, [6]))
  await (await only6.startNode(listening)).says('--listen /ip6/::/tcp/4001')
  assert.doesNotMatch(onIpv4.out, /\/ip6\/::/)
  console.log('a node that listens only by IPv4, on a machine without it, says so')
}
