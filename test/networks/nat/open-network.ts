// Follows docs/operate/open-network.md from top to bottom, on rented servers with both IP versions,
// with only IPv4 and with only IPv6.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Internet, type IpVersion, ip4, ip6 } from '../../support/internet.ts'
import type { Program } from '../../support/program.ts'
import { eventually } from '../../support/wait.ts'
import { quote } from './commands.ts'
import { homeOf } from './scenes.ts'
import { Terminal } from './terminal.ts'

const PAGE = 'operate/open-network.md'
const FIRST = quote(PAGE, /^(halley start .*)$/m)
const FURTHER = quote(PAGE, /^(halley start .* --bootstrap .*)$/m)
const HEALTH = quote(PAGE, /^(halley health)$/m)
const BEFORE_STOP = quote(PAGE, /`(halley health --before-stop)`/)

/** A server, and the node that runs there. */
class Server extends Terminal {
  command = FURTHER
  node!: Program

  async up(...flags: string[]): Promise<void> {
    this.node = await this.startNode([this.command, ...flags].join(' '))
  }

  async restart(...flags: string[]): Promise<void> {
    await this.runUntil(BEFORE_STOP)
    assert.equal(await this.node.stop('SIGTERM'), 0, this.node.err)
    await this.up(...flags)
  }
}

export async function runOpenNetwork(internet: Internet): Promise<void> {
  const rent = async (host: number, versions: readonly IpVersion[]) =>
    new Server(await internet.server(`server ${host}`, host, versions))
  const [first, only4, only6, added] = [
    await rent(11, [4, 6]),
    await rent(12, [4]),
    await rent(13, [6]),
    await rent(14, [4, 6])
  ]
  internet.name(quote(PAGE, /--bootstrap \/dns\/([^/]+)/), ip4(11), ip6(11))
  first.command = FIRST
  await first.up()
  await Promise.all([only4.up(), only6.up()])
  for (const server of [first, only4, only6])
    await server.runUntil(HEALTH, /another node may be stopped/)
  await only4.run(`halley put colour --value '"blue"' --w 3`)
  assert.match(await only6.run('halley get colour'), /blue/)
  console.log('three servers form one network')

  for (const version of [4, 6] as const) await visit(internet, version)
  console.log('programs on laptops use it by either IP version')

  await added.up()
  assert.match(await added.run('halley get colour'), /blue/)
  assert.doesNotMatch(await first.run('halley peers'), /127\.0\.0\.1/)
  const [id] = /12D3Koo\w+/.exec(await first.run('halley status'))!
  const allowing = quote(PAGE, /`(--allow-export ID)`/).replace('ID', id)
  for (const server of [first, only4, only6, added]) await server.restart(allowing)
  await eventually(async () => {
    const { out, err } = await first.attempt('halley export')
    assert.deepEqual([out.includes('colour'), err], [true, ''])
  })
  console.log('after a rolling restart, the named node can export')

  await only6.restart(allowing, quote(PAGE, /`(--leave-on-stop)`/))
  await only6.runUntil(BEFORE_STOP)
  assert.equal(await only6.node.stop('SIGTERM'), 0, only6.node.err)
  assert.match(await only4.run('halley get colour'), /blue/)
  console.log('a node has retired')

  await Promise.all([only4, added].map(({ node }) => node.stop('SIGKILL')))
  assert.match((await first.attempt('halley get colour')).err, /READ_QUORUM_UNMET/)
  await first.runUntil(HEALTH, /are down/)
  // Without a terminal, it cannot ask.
  await first.run(`${quote(PAGE, /^(halley recover) +#/m)} --yes`)
  console.log('the lost nodes are named, and given up')
}

async function visit(internet: Internet, version: IpVersion): Promise<void> {
  const { laptop } = await homeOf(internet, 100 + version, 'port-restricted', [version])
  const terminal = new Terminal(laptop)
  const program = `import { createNode } from '${import.meta.resolve('halley')}'
    ${quote(PAGE, /```js\n(.*?)```/s)}
    await node.put('shape ${version}', { value: 'round' })
    console.log(JSON.stringify(await node.get('colour')))
    await node.stop()`
  writeFileSync(join(terminal.folder, 'program.mjs'), program)
  assert.match(await terminal.run(`${process.execPath} program.mjs`), /blue/)
}
