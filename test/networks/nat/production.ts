// Follows "On three machines" and "Adding a node" of docs/start/production.md. The operator's
// laptop is behind a router.
//
//   npm run nat -- production-ipv4    the machines have only IPv4, or both versions with a firewall
//                                     that is opened for IPv4
//   npm run nat -- production-ipv6    the same with IPv6
import assert from 'node:assert/strict'
import { copyFileSync, cpSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT } from '../../manual/pages/blocks.ts'
import { type Internet, type IpVersion, publicIp } from '../../support/internet.ts'
import type { Program } from '../../support/program.ts'
import { quote } from './commands.ts'
import { homeOf } from './scenes.ts'
import { Terminal } from './terminal.ts'

const PAGE = 'start/production.md'

export async function runProduction(internet: Internet, version: IpVersion): Promise<void> {
  const { router, laptop: machine } = await homeOf(internet, 101, 'port-restricted', [4, 6])
  internet.tunnel(router)
  const laptop = new Terminal(machine)
  copyFileSync(
    join(ROOT, 'packages/tools/cli/template/app/board.ts'),
    join(laptop.folder, 'board.ts')
  )
  const init = quote(PAGE, /^(npx halley cluster init \S+\.org .*)$/m)
  const add = quote(PAGE, /^(npx halley cluster add .*)$/m)
  const names = `${init} ${add}`.match(/\w+\.example\.org/g)!
  await laptop.run(version === 4 ? init : `${init} ${quote(PAGE, /`(--ipv6)`/)}`)

  const setUp = async (number: number, versions: readonly IpVersion[]): Promise<Program> => {
    const host = 10 + number
    const server = new Terminal(await internet.server(`server ${host}`, host, versions))
    internet.name(names[number - 1]!, ...versions.map((one) => publicIp(one, host)))
    internet.filter(`meta nfproto != ipv${version} meta l4proto { tcp, udp } drop`, [
      server.machine
    ])
    const folder = `cluster/node-${number}`
    cpSync(join(laptop.folder, folder), join(server.folder, folder), { recursive: true })
    return server.startNode(
      quote(PAGE, /^(npx halley start .*)$/m).replace('cluster/node-1', folder)
    )
  }
  const [first] = await Promise.all([setUp(1, [4, 6]), setUp(2, [version]), setUp(3, [4, 6])])
  await laptop.run(quote(PAGE, /^(npx halley deploy .*)$/m))
  laptop.env.HALLEY_CLIENT_CONFIG = quote(PAGE, /^export HALLEY_CLIENT_CONFIG=(.*)$/m).replace(
    '$PWD',
    laptop.folder
  )
  await laptop.runUntil(quote(PAGE, /^(npx halley health)$/m), /another node may be stopped/)
  assert.match(await laptop.run(quote(PAGE, /^(npx halley class list)$/m)), /board +ordered/)
  console.log('three machines serve the class')

  await laptop.run(add)
  await setUp(4, [version])
  await laptop.runUntil(`npx halley status --node https://${names[3]}:7070`, /3 connected/)
  await laptop.runUntil(quote(PAGE, /`(halley health --before-stop)`/))
  await first.stop('SIGKILL')
  await laptop.run('npx halley call board one list')
  console.log('a fourth has joined, and the cluster outlives the first')
}
